//! The flags of TLS and SASL that commands for a cluster share. They become the properties that Kafka's clients take.

use super::failure::Failure;
use clap::Args;
use ottla_client::{Properties, Security};
use std::fs;
use std::path::{Path, PathBuf};

/// How to reach a cluster with TLS.
#[derive(Args)]
pub(super) struct TlsFlags {
    /// Kafka's client properties: bootstrap.servers, client.id, security.protocol, sasl.*, ssl.* (PEM only).
    #[arg(long, global = true, value_name = "FILE", env = "OTTLA_COMMAND_CONFIG", help_heading = "Security")]
    command_config: Option<PathBuf>,
    /// Use TLS, and trust brokers whose certificates these sign (PEM).
    #[arg(long, global = true, value_name = "FILE", help_heading = "Security")]
    tls_ca: Option<PathBuf>,
    /// Certificate of this client, with those that signed it (PEM).
    #[arg(long, global = true, value_name = "FILE", requires = "tls_key", help_heading = "Security")]
    tls_cert: Option<PathBuf>,
    /// Private key of this client (PEM).
    #[arg(long, global = true, value_name = "FILE", requires = "tls_cert", help_heading = "Security")]
    tls_key: Option<PathBuf>,
}

/// How to reach a cluster with TLS and SASL.
#[derive(Args)]
pub(super) struct SecurityFlags {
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
    /// File with the password of the user, in its first line.
    #[arg(long, global = true, value_name = "FILE", requires = "sasl_user", help_heading = "Security")]
    sasl_password_file: Option<PathBuf>,
    /// Log in with SASL OAUTHBEARER and the token in this file.
    #[arg(long, global = true, value_name = "FILE", conflicts_with = "sasl_user", help_heading = "Security")]
    sasl_token_file: Option<PathBuf>,
    /// Mechanism of the login: PLAIN, SCRAM-SHA-256 or SCRAM-SHA-512.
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
    pub(super) fn properties(&self) -> Result<Properties, Failure> {
        let mut properties = match &self.command_config {
            Some(path) => ottla::parse_properties(&path.display().to_string(), &read(path)?)
                .map_err(|error| Failure::new(error.to_string()))?,
            None => Properties::new(),
        };
        if let Some(path) = &self.tls_ca {
            properties.insert("ssl.truststore.location".to_owned(), path.display().to_string());
        }
        if let (Some(chain), Some(key)) = (&self.tls_cert, &self.tls_key) {
            properties.remove("ssl.keystore.location");
            properties.insert("ssl.keystore.certificate.chain".to_owned(), read(chain)?);
            properties.insert("ssl.keystore.key".to_owned(), read(key)?);
        }
        if self.tls_ca.is_some() || self.tls_cert.is_some() {
            let (_, has_sasl) = Security::protocol(&properties)?;
            let protocol = if has_sasl { "SASL_SSL" } else { "SSL" };
            properties.insert("security.protocol".to_owned(), protocol.to_owned());
        }
        Ok(properties)
    }
}

impl SecurityFlags {
    /// TLS and SASL of the file, overridden by the other flags. A flag never turns off the file's TLS or SASL.
    pub(super) fn properties(&self) -> Result<Properties, Failure> {
        let mut properties = self.tls.properties()?;
        let (has_tls, _) = Security::protocol(&properties)?;
        let mut set = |key: &str, value: String| drop(properties.insert(key.to_owned(), value));
        if let (Some(user), Some(path)) = (&self.sasl_user, &self.sasl_password_file) {
            let password = read(path)?;
            let password = password.lines().next().unwrap_or_default();
            set("sasl.mechanism", self.sasl_mechanism.clone());
            set("sasl.jaas.config", login_line(&self.sasl_mechanism, user, password));
        }
        if let Some(path) = &self.sasl_token_file {
            set("sasl.mechanism", "OAUTHBEARER".to_owned());
            set("sasl.oauthbearer.token.endpoint.url", format!("file://{}", path.display()));
        }
        if self.sasl_user.is_some() || self.sasl_token_file.is_some() {
            set("security.protocol", if has_tls { "SASL_SSL" } else { "SASL_PLAINTEXT" }.to_owned());
        }
        Ok(properties)
    }
}

/// The login module line of Kafka's clients.
fn login_line(mechanism: &str, user: &str, password: &str) -> String {
    let module = if mechanism == "PLAIN" { "plain.PlainLoginModule" } else { "scram.ScramLoginModule" };
    let quoted = |text: &str| text.replace('\\', "\\\\").replace('"', "\\\"");
    format!(
        "org.apache.kafka.common.security.{module} required username=\"{}\" password=\"{}\";",
        quoted(user),
        quoted(password)
    )
}

pub(super) fn read(path: &Path) -> Result<String, Failure> {
    fs::read_to_string(path).map_err(|error| Failure::new(format!("{}: {error}", path.display())))
}
