//! The flags of TLS and SASL that commands for a cluster share. They become the properties that Kafka's clients take.

use crate::arguments::bounded;
use crate::failure::Failure;
use crate::output::terminal::say;
use clap::Args;
use ottla_client::{Properties, Security};
use std::fs::File;
use std::io::BufReader;
use std::path::{Path, PathBuf};

/// How to reach a cluster with TLS.
#[derive(Args)]
pub(crate) struct TlsFlags {
    /// Java or librdkafka client config file: bootstrap.servers, client.id, security.protocol, sasl.*, ssl.*.
    #[arg(long, global = true, value_name = "FILE", env = "OTTLA_COMMAND_CONFIG", help_heading = "Security")]
    command_config: Option<PathBuf>,
    /// Use TLS, and verify broker certificates against the system's root certificates.
    #[arg(long, global = true, help_heading = "Security")]
    tls: bool,
    /// Use TLS, and verify broker certificates against the CA certificates in this file (PEM, DER or JKS).
    #[arg(long, global = true, value_name = "FILE", help_heading = "Security")]
    tls_ca: Option<PathBuf>,
    /// Client certificate and its chain (PEM).
    #[arg(long, global = true, value_name = "FILE", requires = "tls_key", help_heading = "Security")]
    tls_cert: Option<PathBuf>,
    /// Client private key (PEM).
    #[arg(long, global = true, value_name = "FILE", requires = "tls_cert", help_heading = "Security")]
    tls_key: Option<PathBuf>,
}

/// How to reach a cluster with TLS and SASL.
#[derive(Args)]
pub(crate) struct SecurityFlags {
    #[command(flatten)]
    tls: TlsFlags,
    /// Log in with SASL as this user.
    #[arg(
        long,
        global = true,
        value_name = "NAME",
        requires = "sasl_password_file",
        help_heading = "Security"
    )]
    sasl_user: Option<String>,
    /// File with the user's password on its first line.
    #[arg(long, global = true, value_name = "FILE", requires = "sasl_user", help_heading = "Security")]
    sasl_password_file: Option<PathBuf>,
    /// Log in with SASL OAUTHBEARER, using the token in this file.
    #[arg(long, global = true, value_name = "FILE", conflicts_with = "sasl_user", help_heading = "Security")]
    sasl_token_file: Option<PathBuf>,
    /// SASL mechanism: PLAIN, SCRAM-SHA-256 or SCRAM-SHA-512.
    #[arg(
        long,
        global = true,
        value_name = "NAME",
        default_value = "SCRAM-SHA-512",
        help_heading = "Security"
    )]
    sasl_mechanism: String,
}

impl TlsFlags {
    /// The properties of the file, overridden by the other flags.
    pub(crate) fn properties(&self) -> Result<Properties, Failure> {
        let mut properties = match &self.command_config {
            Some(path) => ottla_text::read_client_properties(&path.display().to_string(), &read_bytes(path)?)
                .map_err(|error| Failure::new(error.to_string()))?,
            None => Properties::new(),
        };
        if let Some(brokers) = properties.remove("metadata.broker.list") {
            properties.entry("bootstrap.servers".to_owned()).or_insert(brokers);
        }
        if let Some(path) = &self.tls_ca {
            remove(&mut properties, &["ssl.truststore.certificates", "ssl.ca.location", "ssl.ca.pem"]);
            properties.insert("ssl.truststore.location".to_owned(), path.display().to_string());
        }
        if let (Some(chain), Some(key)) = (&self.tls_cert, &self.tls_key) {
            remove(
                &mut properties,
                &["ssl.keystore.location", "ssl.keystore.key", "ssl.keystore.certificate.chain"],
            );
            remove(&mut properties, &["ssl.certificate.pem", "ssl.key.pem"]);
            properties.insert("ssl.certificate.location".to_owned(), chain.display().to_string());
            properties.insert("ssl.key.location".to_owned(), key.display().to_string());
        }
        if self.tls || self.tls_ca.is_some() || self.tls_cert.is_some() {
            let (_, has_sasl) = Security::protocol(&properties)?;
            let protocol = if has_sasl { "SASL_SSL" } else { "SSL" };
            properties.insert("security.protocol".to_owned(), protocol.to_owned());
        }
        Ok(properties)
    }
}

impl SecurityFlags {
    pub(crate) fn command_config(&self) -> Option<&Path> {
        self.tls.command_config.as_deref()
    }

    /// TLS and SASL of the file, overridden by the other flags. A flag never turns off the file's TLS or SASL.
    pub(crate) fn properties(&self) -> Result<Properties, Failure> {
        let mut properties = self.tls.properties()?;
        let (has_tls, _) = Security::protocol(&properties)?;
        if self.sasl_user.is_some() || self.sasl_token_file.is_some() {
            remove(
                &mut properties,
                &["sasl.mechanisms", "sasl.jaas.config", "sasl.username", "sasl.password"],
            );
            let protocol = if has_tls { "SASL_SSL" } else { "SASL_PLAINTEXT" };
            properties.insert("security.protocol".to_owned(), protocol.to_owned());
        }
        let mut set = |key: &str, value: String| drop(properties.insert(key.to_owned(), value));
        if let (Some(user), Some(path)) = (&self.sasl_user, &self.sasl_password_file) {
            set("sasl.mechanism", self.sasl_mechanism.clone());
            set("sasl.username", user.clone());
            set("sasl.password", read_password(path)?);
        }
        if let Some(path) = &self.sasl_token_file {
            set("sasl.mechanism", "OAUTHBEARER".to_owned());
            set("sasl.oauthbearer.token.endpoint.url", format!("file://{}", path.display()));
        }
        Security::warnings(&properties).iter().for_each(say);
        Ok(properties)
    }
}

/// How a broker's ACLs name the client with these properties, as far as they tell.
pub(crate) fn principal(properties: &Properties) -> Option<String> {
    let (has_tls, has_sasl) = Security::protocol(properties).ok()?;
    if !has_sasl {
        let has_certificate =
            properties.keys().any(|key| key.starts_with("ssl.key") || key.starts_with("ssl.certificate"));
        return (!has_tls || !has_certificate).then(|| "User:ANONYMOUS".to_owned());
    }
    let in_jaas = || properties.get("sasl.jaas.config")?.split_once("username=\"")?.1.split('"').next();
    Some(format!("User:{}", properties.get("sasl.username").map(String::as_str).or_else(in_jaas)?))
}

fn remove(properties: &mut Properties, keys: &[&str]) {
    properties.retain(|key, _| !keys.contains(&key.as_str()));
}

/// The first line of a file.
pub(crate) fn read_password(path: &Path) -> Result<String, Failure> {
    let file = File::open(path).map_err(|error| unreadable(path, &error))?;
    ottla_text::first_line(&path.display().to_string(), BufReader::new(file))
        .map_err(|error| Failure::new(error.to_string()))
}

pub(crate) fn read_bytes(path: &Path) -> Result<Vec<u8>, Failure> {
    bounded::read_file(path, bounded::SMALL_FILE_MIB).map_err(|error| unreadable(path, &error))
}

fn unreadable(path: &Path, error: &std::io::Error) -> Failure {
    Failure::new(format!("{}: {error}", path.display()))
}
