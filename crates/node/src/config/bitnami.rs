//! What the start script of the image bitnami/kafka derives from its variables. Its default passwords are left out:
//! they are public.

use super::BadConfig;
use super::images::{Image, read_commented_text, read_text, source};
use ottla_auth::jaas::{LoginModule, quote};
use std::collections::BTreeMap;
use std::path::PathBuf;

const CONFIG_FOLDER: &str = "KAFKA_MOUNTED_CONF_DIR";
const DEFAULT_CONFIG_FOLDERS: [&str; 2] = ["/bitnami/kafka/config", "/opt/bitnami/kafka/config"];
const USERS: &str = "KAFKA_CLIENT_USERS";
const PASSWORDS: &str = "KAFKA_CLIENT_PASSWORDS";
const CERTIFICATE_PASSWORD: &str = "KAFKA_CERTIFICATE_PASSWORD";
const CLIENT_AUTH: &str = "KAFKA_TLS_CLIENT_AUTH";

/// The variables of the script, without those that begin with `KAFKA_TLS_`.
const SCRIPT_VARIABLES: [&str; 14] = [
    "ALLOW_PLAINTEXT_LISTENER",
    CERTIFICATE_PASSWORD,
    "KAFKA_CLIENT_LISTENER_NAME",
    PASSWORDS,
    USERS,
    "KAFKA_CONTROLLER_PASSWORD",
    "KAFKA_CONTROLLER_USER",
    "KAFKA_ENABLE_KRAFT",
    "KAFKA_INITIAL_CONTROLLERS",
    "KAFKA_INTER_BROKER_PASSWORD",
    "KAFKA_INTER_BROKER_USER",
    "KAFKA_KRAFT_CLUSTER_ID",
    CONFIG_FOLDER,
    "KAFKA_SKIP_KRAFT_STORAGE_INIT",
];

pub(super) fn is_script_variable(variable: &str) -> bool {
    SCRIPT_VARIABLES.contains(&variable.strip_suffix("_FILE").unwrap_or(variable))
        || ["KAFKA_TLS_TYPE", "KAFKA_TLS_TRUSTSTORE_FILE"].contains(&variable)
        || (variable.starts_with("KAFKA_TLS_") && variable.ends_with("_CLIENT_AUTH"))
}

pub(super) fn is_used(variables: &BTreeMap<String, String>) -> bool {
    variables.keys().any(|name| name.starts_with("KAFKA_CFG_") || is_script_variable(name))
}

/// With `KAFKA_ENABLE_KRAFT`, the name of the controller's listener has a default.
pub(super) fn complete_listeners(image: &mut Image<'_>) -> Result<(), BadConfig> {
    let variable = "KAFKA_ENABLE_KRAFT";
    match image.variable(variable) {
        Some("yes" | "true" | "1") => image.set_default(variable, "controller.listener.names", "CONTROLLER"),
        _ => Ok(()),
    }
}

pub(super) fn complete_security(image: &mut Image<'_>) -> Result<(), BadConfig> {
    if !image.listeners_with("SSL").is_empty() {
        read_stores(image)?;
    }
    if !image.listeners_with("SASL").is_empty() {
        if let Some(path) = mounted(image, "kafka_jaas.conf") {
            image.read_jaas_file(CONFIG_FOLDER, &path)?;
        }
        read_users(image)?;
        if image.config.broker.keys().any(|key| key.ends_with("sasl.jaas.config")) {
            image.set_default(USERS, "sasl.enabled.mechanisms", "PLAIN,SCRAM-SHA-256,SCRAM-SHA-512")?;
        }
    }
    Ok(())
}

/// A file in the folder of the configuration, if it exists.
fn mounted(image: &Image<'_>, name: &str) -> Option<PathBuf> {
    let folders = image.variable(CONFIG_FOLDER).into_iter().chain(DEFAULT_CONFIG_FOLDERS);
    folders.map(|folder| PathBuf::from(folder).join(name)).find(|path| path.exists())
}

/// The value of a variable, or the content of the file that it names with the ending `_FILE`.
fn secret(image: &Image<'_>, variable: &str) -> Result<Option<String>, BadConfig> {
    let of_file = format!("{variable}_FILE");
    match image.variable(&of_file) {
        Some(path) => Ok(Some(read_text(&of_file, path.as_ref())?.trim().to_owned())),
        None => Ok(image.variable(variable).map(str::to_owned)),
    }
}

fn read_stores(image: &mut Image<'_>) -> Result<(), BadConfig> {
    let is_pem = image.variable("KAFKA_TLS_TYPE").is_some_and(|name| name.eq_ignore_ascii_case("PEM"));
    let ending = if is_pem { "pem" } else { "jks" };
    let has_keystore =
        ["ssl.keystore.location", "ssl.keystore.key"].iter().any(|key| !image.key(key).is_empty());
    let keystore = mounted(image, &format!("certs/kafka.keystore.{ending}")).filter(|_| !has_keystore);
    let truststore = image.variable("KAFKA_TLS_TRUSTSTORE_FILE").map(PathBuf::from);
    let truststore = truststore.or_else(|| mounted(image, &format!("certs/kafka.truststore.{ending}")));
    if let Some(keystore) = &keystore {
        if is_pem {
            let key = read_commented_text(CONFIG_FOLDER, &keystore.with_extension("key"))?;
            image.set_default(CONFIG_FOLDER, "ssl.keystore.type", "PEM")?;
            image.set_default(CONFIG_FOLDER, "ssl.keystore.key", &key)?;
            image.set_default(
                CONFIG_FOLDER,
                "ssl.keystore.certificate.chain",
                &read_commented_text(CONFIG_FOLDER, keystore)?,
            )?;
        } else {
            image.set_default(CONFIG_FOLDER, "ssl.keystore.location", &keystore.to_string_lossy())?;
        }
    }
    if let Some(path) = truststore.filter(|_| image.key("ssl.truststore.certificates").is_empty()) {
        image.set_default(CONFIG_FOLDER, "ssl.truststore.location", &path.to_string_lossy())?;
    }
    if let Some(password) = secret(image, CERTIFICATE_PASSWORD)? {
        let keys = ["ssl.key.password", "ssl.keystore.password", "ssl.truststore.password"];
        for key in &keys[..if is_pem { 1 } else { 3 }] {
            image.set_default(CERTIFICATE_PASSWORD, key, &password)?;
        }
    }
    if let Some(value) = image.variable(CLIENT_AUTH).or(keystore.map(|_| "required")) {
        image.set_default(CLIENT_AUTH, "ssl.client.auth", value)?;
    }
    for listener in image.listeners_with("SSL") {
        let variable = format!("KAFKA_TLS_{}_CLIENT_AUTH", listener.to_uppercase());
        if let Some(value) = image.variable(&variable) {
            image.set_default(&variable, &format!("listener.name.{listener}.ssl.client.auth"), value)?;
        }
    }
    Ok(())
}

fn read_users(image: &mut Image<'_>) -> Result<(), BadConfig> {
    let users = secret(image, USERS)?;
    let passwords = secret(image, PASSWORDS)?;
    if users.is_none() && passwords.is_none() {
        return Ok(());
    }
    let split = |list: &str| {
        let items = list.split(|letter: char| ",;".contains(letter) || letter.is_whitespace());
        items.filter(|item| !item.is_empty()).map(str::to_owned).collect::<Vec<_>>()
    };
    let users = split(users.as_deref().unwrap_or("user"));
    let passwords = split(passwords.as_deref().unwrap_or_default());
    if users.len() != passwords.len() {
        let users = users.len();
        let passwords = passwords.len();
        let why = format!("specify one password for each of the {users} users in {USERS}, not {passwords}");
        return Err(BadConfig::new(source(PASSWORDS), why));
    }
    let mut users: BTreeMap<String, String> = users.into_iter().zip(passwords).collect();
    let has_other_users = !image.key("sasl.jaas.config").is_empty();
    image.set_default(USERS, "sasl.jaas.config", &jaas_line(&users))?;
    image.config.first_users.clone_from(&users);
    // Administrators often log in as the user of the brokers, at the listener of the brokers.
    let variable = "KAFKA_INTER_BROKER_PASSWORD";
    let listener = image.key("inter.broker.listener.name").to_lowercase();
    if let Some(password) = secret(image, variable)?.filter(|_| !listener.is_empty() && !has_other_users) {
        users
            .entry(image.variable("KAFKA_INTER_BROKER_USER").unwrap_or("user").to_owned())
            .or_insert(password);
        image.set_default(
            variable,
            &format!("listener.name.{listener}.plain.sasl.jaas.config"),
            &jaas_line(&users),
        )?;
    }
    Ok(())
}

fn jaas_line(users: &BTreeMap<String, String>) -> String {
    let options = users
        .iter()
        .map(|(name, password)| format!("{}={}", quote(&format!("user_{name}")), quote(password)));
    format!("{} required {};", LoginModule::Plain.class(), Vec::from_iter(options).join(" "))
}
