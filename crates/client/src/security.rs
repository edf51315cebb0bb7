//! How a client reaches brokers with TLS and SASL, from the properties that Kafka's clients take.

mod tls;
mod warnings;

use crate::error::ClientError;
use data_encoding::HEXLOWER;
use ottla_auth::jaas::JaasConfig;
use ottla_auth::oauthbearer;
use ottla_auth::scram::{ClientExchange, Mechanism};
use ottla_auth::secret::Secret;
use rustls::ClientConfig;
use rustls::pki_types::ServerName;
use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;
use thiserror::Error;
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;
use tokio_rustls::client::TlsStream;

/// Java's name, and librdkafka's.
const MECHANISM: &[&str] = &["sasl.mechanism", "sasl.mechanisms"];
const JAAS: &str = "sasl.jaas.config";
const TOKEN_URL: &str = "sasl.oauthbearer.token.endpoint.url";

/// How a client reaches brokers. The default is without encryption and without a login.
#[derive(Clone, Default)]
pub struct Security {
    tls: Option<Arc<ClientConfig>>,
    login: Option<Login>,
}

/// Who a client is to a broker with SASL.
#[derive(Clone)]
pub(crate) struct Login {
    mechanism: LoginMechanism,
    user: String,
    /// With OAUTHBEARER the token.
    password: Secret,
    is_token: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum LoginMechanism {
    Plain,
    Scram(Mechanism),
    OauthBearer,
}

/// Why properties of a client are refused. No text shows a secret.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
#[error("{property}: {why}")]
pub struct SecurityError {
    /// The property.
    pub property: &'static str,
    /// What is wrong.
    pub why: String,
}

impl SecurityError {
    fn new(property: &'static str, why: impl Into<String>) -> SecurityError {
        SecurityError { property, why: why.into() }
    }
}

impl fmt::Debug for Security {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let login = self.login.as_ref().map(|login| login.mechanism);
        f.debug_struct("Security").field("tls", &self.tls.is_some()).field("login", &login).finish()
    }
}

/// Client properties by Kafka's names.
pub type Properties = BTreeMap<String, String>;

impl Security {
    /// Reads `security.protocol`, `sasl.*` and `ssl.*` as Java's client and librdkafka do. Stores are PEM, PKCS12 or
    /// JKS. Without a truststore the system's roots are trusted. [`Security::warnings`] names what is not used.
    ///
    /// # Errors
    /// A property is not legal, or a file cannot be read.
    pub fn from_properties(properties: &Properties) -> Result<Security, SecurityError> {
        let tls = Security::tls_from_properties(properties)?;
        let (_, has_sasl) = Security::protocol(properties)?;
        let login = if has_sasl { Some(login(properties)?) } else { None };
        Ok(Security { tls, login })
    }

    /// A sentence for each security property that has no effect or that turns a check off. None shows a secret.
    pub fn warnings(properties: &Properties) -> Vec<String> {
        warnings::warnings(properties)
    }

    /// Only the TLS part of [`Security::from_properties`], for a proxy whose clients log in themselves.
    ///
    /// # Errors
    /// A property is not legal, or a file cannot be read.
    pub fn tls_from_properties(properties: &Properties) -> Result<Option<Arc<ClientConfig>>, SecurityError> {
        let (has_tls, _) = Security::protocol(properties)?;
        has_tls.then(|| tls::config(properties).map(Arc::new)).transpose()
    }

    /// Whether `security.protocol` has TLS, and whether it has SASL.
    ///
    /// # Errors
    /// The protocol is unknown.
    pub fn protocol(properties: &Properties) -> Result<(bool, bool), SecurityError> {
        let name = properties.get("security.protocol").map(|value| value.trim()).unwrap_or_default();
        match name.to_ascii_uppercase().as_str() {
            "" | "PLAINTEXT" => Ok((false, false)),
            "SSL" => Ok((true, false)),
            "SASL_PLAINTEXT" => Ok((false, true)),
            "SASL_SSL" => Ok((true, true)),
            _ => {
                let why = format!("'{name}' is not one of PLAINTEXT, SSL, SASL_PLAINTEXT, SASL_SSL");
                Err(SecurityError::new("security.protocol", why))
            }
        }
    }

    /// Makes the TLS handshake with a broker; none if the connection is not encrypted.
    pub(crate) async fn encrypt(
        &self,
        peer: &str,
        socket: TcpStream,
    ) -> Result<Result<TlsStream<TcpStream>, TcpStream>, ClientError> {
        let Some(config) = &self.tls else { return Ok(Err(socket)) };
        let unusable = |reason: String| ClientError::Incompatible { peer: peer.to_owned(), reason };
        let host = peer.rsplit_once(':').map_or(peer, |(host, _)| host).trim_matches(['[', ']']);
        let name = ServerName::try_from(host.to_owned()).map_err(|error| unusable(error.to_string()))?;
        let connecting = TlsConnector::from(Arc::clone(config)).connect(name, socket);
        connecting.await.map(Ok).map_err(|error| {
            let reason = format!("the TLS handshake failed: {}", ottla_tls::explain(&error));
            ClientError::of_socket(peer, error.kind(), reason)
        })
    }

    /// The user and the password of the login, for a service that has the broker's users. With OAUTHBEARER there is no
    /// user, and the password is the token.
    pub fn credentials(&self) -> Option<(Option<&str>, &[u8])> {
        let login = self.login.as_ref()?;
        let user = (login.mechanism != LoginMechanism::OauthBearer).then_some(login.user.as_str());
        Some((user, login.password.bytes()))
    }

    /// Whether the client proves who it is, with a login or a certificate.
    pub fn authenticates(&self) -> bool {
        self.login.is_some() || self.tls.as_ref().is_some_and(|tls| tls.client_auth_cert_resolver.has_certs())
    }

    /// SASL's name of the mechanism of the login.
    pub fn mechanism(&self) -> Option<&'static str> {
        self.login.as_ref().map(Login::mechanism)
    }

    pub(crate) fn login(&self) -> Option<&Login> {
        self.login.as_ref()
    }
}

/// The client's side of a SASL exchange.
pub(crate) enum Exchange {
    Plain,
    Scram(Box<ClientExchange>),
    Bearer,
}

impl Login {
    /// SASL's name of the mechanism.
    pub(crate) fn mechanism(&self) -> &'static str {
        match self.mechanism {
            LoginMechanism::Plain => "PLAIN",
            LoginMechanism::Scram(scram) => scram.name(),
            LoginMechanism::OauthBearer => "OAUTHBEARER",
        }
    }

    /// The first token, and the exchange that answers the broker's.
    pub(crate) fn begin(&self) -> Result<(Exchange, Vec<u8>), ClientError> {
        let scram = match self.mechanism {
            LoginMechanism::Plain => {
                let token = ottla_auth::plain::initial_response(&self.user, &self.password);
                return Ok((Exchange::Plain, token));
            }
            LoginMechanism::OauthBearer => {
                let token = String::from_utf8_lossy(self.password.bytes());
                return Ok((Exchange::Bearer, oauthbearer::initial_response(token.trim())));
            }
            LoginMechanism::Scram(scram) => scram,
        };
        let mut random = [0; 16];
        getrandom::fill(&mut random).map_err(|error| ClientError::Misuse(error.to_string()))?;
        let nonce = HEXLOWER.encode(&random);
        let password = self.password.clone();
        let (exchange, token) = ClientExchange::begin(scram, &self.user, password, &nonce, self.is_token);
        Ok((Exchange::Scram(Box::new(exchange)), token))
    }
}

/// Empty if the property is not given.
fn value_of<'a>(properties: &'a Properties, key: &str) -> &'a str {
    properties.get(key).map_or("", String::as_str)
}

fn first_given(properties: &Properties, keys: &[&'static str]) -> Option<&'static str> {
    keys.iter().copied().find(|key| !value_of(properties, key).trim().is_empty())
}

fn mechanism_name(properties: &Properties) -> String {
    first_given(properties, MECHANISM).map_or("", |key| value_of(properties, key)).trim().to_ascii_uppercase()
}

fn login(properties: &Properties) -> Result<Login, SecurityError> {
    let text = |key: &str| value_of(properties, key).trim();
    let mechanism = match mechanism_name(properties).as_str() {
        "PLAIN" => LoginMechanism::Plain,
        "SCRAM-SHA-256" => LoginMechanism::Scram(Mechanism::Sha256),
        "SCRAM-SHA-512" => LoginMechanism::Scram(Mechanism::Sha512),
        "OAUTHBEARER" => return bearer(text(TOKEN_URL)),
        other => {
            let why = format!("'{other}' is not one of PLAIN, SCRAM-SHA-256, SCRAM-SHA-512, OAUTHBEARER");
            return Err(SecurityError::new(first_given(properties, MECHANISM).unwrap_or(MECHANISM[0]), why));
        }
    };
    if text(JAAS).is_empty() {
        let missing = |key| {
            SecurityError::new(key, format!("a login requires sasl.username and sasl.password, or {JAAS}"))
        };
        let given = |key| properties.get(key).ok_or_else(|| missing(key));
        let user = given("sasl.username")?.clone();
        return Ok(Login {
            mechanism,
            user,
            password: Secret::new(given("sasl.password")?.as_str()),
            is_token: false,
        });
    }
    let jaas = JaasConfig::parse(text("sasl.jaas.config"))
        .map_err(|error| SecurityError::new("sasl.jaas.config", error.to_string()))?;
    let option = |name: &str| {
        let missing = || SecurityError::new("sasl.jaas.config", format!("the option {name} is missing"));
        jaas.option(name).cloned().ok_or_else(missing)
    };
    let user = String::from_utf8(option("username")?.bytes().to_vec());
    let user = user.map_err(|_| SecurityError::new("sasl.jaas.config", "the user name is not UTF-8"))?;
    let is_token = jaas.option("tokenauth").is_some_and(|value| value.bytes() == b"true");
    Ok(Login { mechanism, user, password: option("password")?, is_token })
}

/// The login with the token in a file.
fn bearer(url: &str) -> Result<Login, SecurityError> {
    let wrong = |why: String| SecurityError::new(TOKEN_URL, why);
    let path = url.strip_prefix("file://").or(url.strip_prefix("file:"));
    let path =
        path.ok_or_else(|| wrong(format!("{url:?} must be a file:// URL that points to a token file")))?;
    let token = std::fs::read(path).map_err(|error| wrong(format!("{path}: {error}")))?;
    let token = ottla_text::decode(path, &token).map_err(|error| wrong(error.to_string()))?;
    let mechanism = LoginMechanism::OauthBearer;
    Ok(Login { mechanism, user: String::new(), password: Secret::new(token), is_token: false })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn refused(given: &[(&str, &str)]) -> String {
        let given = given.iter().map(|(key, value)| ((*key).to_owned(), (*value).to_owned())).collect();
        Security::from_properties(&given).map_or_else(|error| error.to_string(), |_| String::new())
    }

    #[test]
    fn properties_are_refused_by_name_and_without_secrets() {
        let jaas = "org.apache.kafka.common.security.scram.ScramLoginModule required username=\"u\";";
        for (given, expected) in [
            (vec![("security.protocol", "TLS")], "security.protocol: 'TLS'"),
            (
                vec![("security.protocol", "sasl_plaintext"), ("sasl.mechanisms", "GSSAPI")],
                "sasl.mechanisms: 'GSSAPI'",
            ),
            (
                vec![("security.protocol", "SASL_PLAINTEXT"), ("sasl.mechanisms", "plain")],
                "requires sasl.username",
            ),
            (vec![("security.protocol", "SASL_PLAINTEXT")], "sasl.mechanism"),
            (
                vec![
                    ("security.protocol", "SASL_PLAINTEXT"),
                    ("sasl.mechanism", "SCRAM-SHA-256"),
                    ("sasl.jaas.config", jaas),
                ],
                "the option password is missing",
            ),
            (
                vec![("security.protocol", "SSL"), ("ssl.truststore.location", "/no/such/file")],
                "/no/such/file",
            ),
            (vec![("security.protocol", "SSL"), ("ssl.ca.pem", "none")], "the truststore has no certificate"),
            (
                vec![("security.protocol", "SSL"), ("ssl.ca.location", "-----BEGIN x")],
                "but contains PEM text",
            ),
            (vec![("security.protocol", "SSL"), ("ssl.enabled.protocols", "TLSv1.1")], "must allow TLSv1.2"),
            (
                vec![("security.protocol", "SSL"), ("enable.ssl.certificate.verification", "no")],
                "neither true",
            ),
        ] {
            let refused = refused(&given);
            assert!(refused.contains(expected), "{expected}: {refused}");
        }
        assert_eq!(refused(&[]), "");
    }
}
