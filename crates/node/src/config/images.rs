//! What the start scripts of the images apache/kafka and confluentinc/cp-kafka derive from their variables. A key that
//! is set itself always stands.

use super::{BadConfig, Config, kafka};
use ottla_auth::jaas::{JaasFile, JaasSection, LoginModule};
use ottla_core::config::list_items;
use std::collections::BTreeMap;
use std::path::Path;

/// The folder of the files that the variables of [`STORE_VARIABLES`] name.
const SECRETS_FOLDER: &str = "/etc/kafka/secrets";
/// The variables that name a store or the file with its password, each with its key.
const STORE_VARIABLES: [(&str, &str); 5] = [
    ("KAFKA_SSL_KEYSTORE_FILENAME", "ssl.keystore.location"),
    ("KAFKA_SSL_KEYSTORE_CREDENTIALS", "ssl.keystore.password"),
    ("KAFKA_SSL_KEY_CREDENTIALS", "ssl.key.password"),
    ("KAFKA_SSL_TRUSTSTORE_FILENAME", "ssl.truststore.location"),
    ("KAFKA_SSL_TRUSTSTORE_CREDENTIALS", "ssl.truststore.password"),
];
/// The variables with options of the JVM. A later one overrides an earlier one.
const JAVA_OPTIONS: [&str; 3] = ["JAVA_TOOL_OPTIONS", "KAFKA_OPTS", "EXTRA_ARGS"];
const ALLOWED_URLS_PROPERTY: &str = "org.apache.kafka.sasl.oauthbearer.allowed.urls";
const JAAS_PROPERTY: &str = "java.security.auth.login.config";

pub(super) fn source(variable: &str) -> String {
    format!("environment variable {variable}")
}

pub(super) fn is_script_variable(variable: &str) -> bool {
    STORE_VARIABLES.iter().any(|(name, _)| *name == variable)
}

/// The text of a file that a variable names. Errors name both.
pub(super) fn read_text(variable: &str, path: &Path) -> Result<String, BadConfig> {
    read_with(ottla_text::decode, variable, path)
}

/// Like [`read_text`], for a file that may have comments in another encoding, such as the text between PEM blocks.
pub(super) fn read_commented_text(variable: &str, path: &Path) -> Result<String, BadConfig> {
    read_with(ottla_text::decode_lossy, variable, path)
}

fn read_with(
    decode: fn(&str, &[u8]) -> Result<String, ottla_text::TextError>,
    variable: &str,
    path: &Path,
) -> Result<String, BadConfig> {
    let name = path.display().to_string();
    let bytes = std::fs::read(path).map_err(|error| format!("{name}: {error}"));
    let text = bytes.and_then(|bytes| decode(&name, &bytes).map_err(|error| error.to_string()));
    text.map_err(|why| BadConfig::new(source(variable), why))
}

/// A configuration, and the variables that complete it.
pub(super) struct Image<'a> {
    pub(super) config: &'a mut Config,
    pub(super) variables: &'a BTreeMap<String, String>,
}

impl<'a> Image<'a> {
    /// None for an empty variable too.
    pub(super) fn variable(&self, name: &str) -> Option<&'a str> {
        self.variables.get(name).map(|value| value.trim()).filter(|value| !value.is_empty())
    }

    /// The value of a key; empty if it is not set.
    pub(super) fn key(&self, name: &str) -> &str {
        self.config.broker.get(name).or(self.config.ignored.get(name)).map_or("", |value| value.trim())
    }

    /// Sets a key on behalf of a variable, unless it is set.
    pub(super) fn set_default(&mut self, variable: &str, name: &str, value: &str) -> Result<(), BadConfig> {
        if self.key(name).is_empty() { self.config.set(&source(variable), name, value) } else { Ok(()) }
    }

    /// The listeners for clients whose protocol has `part` in its name, in lower case.
    pub(super) fn listeners_with(&self, part: &str) -> Vec<String> {
        let keys = kafka::without_controller(&self.config.broker, &self.config.ignored);
        let has_part = |name: &&str| {
            let mut map = list_items(self.key("listener.security.protocol.map"))
                .filter_map(|entry| entry.split_once(':'));
            let mapped = map.find(|(other, _)| other.trim().eq_ignore_ascii_case(name));
            mapped.map_or(*name, |(_, protocol)| protocol).to_uppercase().contains(part)
        };
        names(keys.get("listeners").map_or("", String::as_str))
            .filter(has_part)
            .map(str::to_lowercase)
            .collect()
    }

    /// Without `listeners`, the broker listens on all addresses at each advertised port. One listener named PLAINTEXT
    /// keeps the address of `--listen`, unless the variables are those of a node of Kafka.
    pub(super) fn complete_listeners(&mut self, is_bitnami: bool) -> Result<(), BadConfig> {
        let variables = ["KAFKA_ADVERTISED_LISTENERS", "KAFKA_CFG_ADVERTISED_LISTENERS"];
        let Some(variable) = variables.into_iter().find(|name| self.variable(name).is_some()) else {
            return Ok(());
        };
        let advertised = self.key("advertised.listeners");
        let is_kafkas = ["zookeeper.connect", "process.roles"].iter().any(|key| !self.key(key).is_empty());
        // The default listener of bitnami/kafka does not follow the advertised port.
        if (is_bitnami || !is_kafkas) && names(advertised).all(|name| name.eq_ignore_ascii_case("PLAINTEXT"))
        {
            return Ok(());
        }
        let listener = |entry: &str| {
            let (name, address) = entry.split_once("://")?;
            Some(format!("{name}://0.0.0.0:{}", address.rsplit_once(':')?.1))
        };
        let listeners = Vec::from_iter(list_items(advertised).filter_map(listener)).join(",");
        self.set_default(variable, "listeners", &listeners)
    }

    /// Other programs use the name `CLUSTER_ID` too, so it counts only with the role of a node of Kafka.
    pub(super) fn read_cluster_id(&mut self) -> Result<(), BadConfig> {
        let has_role = !self.key("process.roles").is_empty();
        let variables = ["KAFKA_KRAFT_CLUSTER_ID"].into_iter().chain(has_role.then_some("CLUSTER_ID"));
        for variable in variables {
            if let Some(id) = self.variable(variable) {
                self.set_default(variable, "cluster.id", id)?;
            }
        }
        Ok(())
    }

    pub(super) fn read_stores(&mut self) -> Result<(), BadConfig> {
        if self.listeners_with("SSL").is_empty() {
            return Ok(());
        }
        let checks_clients = self
            .config
            .broker
            .iter()
            .any(|(key, value)| key.ends_with("ssl.client.auth") && value.trim() != "none");
        for (variable, key) in STORE_VARIABLES {
            let is_needed = self.key(key).is_empty() && (checks_clients || !key.contains("truststore"));
            let Some(name) = self.variable(variable).filter(|_| is_needed) else { continue };
            let path = Path::new(SECRETS_FOLDER).join(name);
            let value = match key.ends_with(".location") {
                true => path.display().to_string(),
                false => read_text(variable, &path)?.trim().to_owned(),
            };
            self.set_default(variable, key, &value)?;
        }
        Ok(())
    }

    /// Allows http for the keys of tokens if Kafka's list of allowed URLs has each such address.
    pub(super) fn read_allowed_urls(&mut self) -> Result<(), BadConfig> {
        let Some(allowed) = self.system_properties().remove(ALLOWED_URLS_PROPERTY) else { return Ok(()) };
        let urls = self.config.broker.iter().filter(|(key, _)| key.ends_with("jwks.endpoint.url"));
        let is_http = |url: &&str| url.to_ascii_lowercase().starts_with("http:");
        let by_http: Vec<&str> = urls.map(|(_, url)| url.trim()).filter(is_http).collect();
        if !by_http.is_empty() && by_http.iter().all(|url| allowed.split(',').any(|one| one == *url)) {
            self.set_default("KAFKA_OPTS", "ottla.sasl.oauthbearer.jwks.allow.http", "true")?;
        }
        Ok(())
    }

    /// Reads the JAAS file that the options of the JVM name. If that fails, returns their variable and the error,
    /// which matters only if [`Image::needs_jaas_file`].
    pub(super) fn read_jaas_option(&mut self) -> Option<(&'static str, BadConfig)> {
        let has_file =
            |variable: &&str| self.variable(variable).is_some_and(|options| options.contains(JAAS_PROPERTY));
        let variable = JAVA_OPTIONS.into_iter().rfind(has_file)?;
        let path = self.system_properties().remove(JAAS_PROPERTY)?;
        // With a second equals sign, Java reads no other file.
        let path = path.trim_start_matches('=');
        let path = path.strip_prefix("file://").or(path.strip_prefix("file:")).unwrap_or(path);
        Some((variable, self.read_jaas_file(variable, path.as_ref()).err()?))
    }

    /// Whether a listener offers PLAIN, and no key gives it users.
    pub(super) fn needs_jaas_file(&self) -> bool {
        self.listeners_with("SASL").iter().any(|listener| {
            let value = |key: &str| match self.key(&format!("listener.name.{listener}.{key}")) {
                "" => self.key(key),
                own => own,
            };
            value("sasl.enabled.mechanisms").contains("PLAIN")
                && !["plain.sasl.jaas.config", "sasl.jaas.config"]
                    .iter()
                    .any(|key| value(key).contains("user_"))
                && value("ottla.sasl.plain.users.location").is_empty()
        })
    }

    /// Takes the users of PLAIN from the sections `KafkaServer` and `<listener>.KafkaServer`.
    pub(super) fn read_jaas_file(&mut self, variable: &str, path: &Path) -> Result<(), BadConfig> {
        // Java also reads this file as UTF-8, and replaces what is malformed.
        let text = read_commented_text(variable, path)?;
        let file = JaasFile::parse(&text, &self.system_properties())
            .map_err(|error| BadConfig::new(source(variable), format!("{}: {error}", path.display())))?;
        let line = |section: &JaasSection| match section.module(LoginModule::Plain) {
            Some(module) => module.to_line(),
            None => format!("{} required;", LoginModule::Plain.class()),
        };
        let general = file.server("").map(line);
        // The sections name the listeners, because flags are applied later and may add some.
        for listener in file.listeners().map(str::to_lowercase) {
            let prefix = format!("listener.name.{listener}.");
            let own = file.server(&listener).map(line).filter(|own| Some(own) != general.as_ref());
            if let Some(own) = own.filter(|_| self.key(&format!("{prefix}sasl.jaas.config")).is_empty()) {
                self.set_default(variable, &format!("{prefix}plain.sasl.jaas.config"), &own)?;
            }
        }
        // Kafka's listeners do not read this key without a prefix, so it often has only the broker's own login.
        match general.filter(|_| !self.key("sasl.jaas.config").contains("user_")) {
            Some(line) => self.config.set(&source(variable), "sasl.jaas.config", &line),
            None => Ok(()),
        }
    }

    /// The options `-DNAME=VALUE`.
    fn system_properties(&self) -> BTreeMap<String, String> {
        let options =
            JAVA_OPTIONS.into_iter().filter_map(|name| self.variable(name)).flat_map(str::split_whitespace);
        let property = |option: &str| {
            let (name, value) = option.trim_matches(['"', '\'']).strip_prefix("-D")?.split_once('=')?;
            Some((name.to_owned(), value.trim_matches(['"', '\'']).to_owned()))
        };
        options.filter_map(property).collect()
    }
}

/// The names in a list of listeners, or in their map of protocols.
fn names(list: &str) -> impl Iterator<Item = &str> {
    list_items(list).filter_map(|entry| Some(entry.split_once(':')?.0.trim()))
}
