//! The listeners that the broker's configuration describes (S-10 to S-14): names, protocols, addresses, and how their
//! clients authenticate.

mod addresses;
mod error;
mod sasl;
mod served;

pub use error::ListenerError;
pub use served::ServedListener;

use super::authorizer::Authorizer;
use super::crypto::{ListenerTls, TlsError};
use super::login::{LoginOptions, SaslMechanism};
use super::protocol::SecurityProtocol;
use crate::observe::metrics::ListenerMetrics;
use ottla_core::config::Settings;
use ottla_wire::Text;
use std::fmt;
use std::net::SocketAddr;
use std::sync::Arc;

/// A listener as it is configured.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ListenerConfig {
    /// Its name.
    pub name: String,
    /// How clients connect.
    pub protocol: SecurityProtocol,
    /// The address to listen on, as `host:port`; port 0 takes a free port.
    pub bind: String,
    /// The address that clients connect to, if it is not the one listened on.
    pub advertised: Option<AdvertisedAddress>,
}

/// The address that clients connect to (`advertised.listeners`).
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AdvertisedAddress {
    /// A host name or an IP address.
    pub host: String,
    /// The port. 0 is for a listener that is not bound yet.
    pub port: u16,
}

impl AdvertisedAddress {
    /// The same host, with the port of the bound address if the port is 0.
    #[must_use]
    pub fn bound_to(self, address: SocketAddr) -> AdvertisedAddress {
        let port = if self.port == 0 { address.port() } else { self.port };
        AdvertisedAddress { port, ..self }
    }
}

impl fmt::Display for AdvertisedAddress {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let AdvertisedAddress { host, port } = self;
        if host.contains(':') { write!(f, "[{host}]:{port}") } else { write!(f, "{host}:{port}") }
    }
}

/// A listener as its clients see it.
#[derive(Clone, Debug)]
pub(crate) struct Listener {
    /// Its name in `listeners`.
    pub(crate) name: Text,
    pub(crate) protocol: SecurityProtocol,
    /// The address that clients of this listener connect to (S-13).
    pub(crate) advertised: AdvertisedAddress,
    /// Whether only this machine can reach it.
    pub(crate) is_loopback: bool,
    /// How clients authenticate with SASL, if they do.
    pub(crate) login: Option<Arc<LoginOptions>>,
    pub(crate) metrics: Arc<ListenerMetrics>,
}

impl Listener {
    /// A listener without encryption and authentication.
    pub(crate) fn plaintext(advertised: AdvertisedAddress) -> Listener {
        let protocol = SecurityProtocol::Plaintext;
        Listener {
            name: Text::from_static(protocol.name()),
            protocol,
            advertised,
            is_loopback: false,
            login: None,
            metrics: Arc::default(),
        }
    }
}

impl ListenerConfig {
    /// The listener, once it is bound to an address.
    ///
    /// # Errors
    /// The settings of TLS or SASL are not legal, or a file cannot be read.
    pub fn serve(&self, settings: &Settings, bound: SocketAddr) -> Result<ServedListener, ListenerError> {
        self.serve_after(settings, bound, &[])
    }

    /// Like [`ListenerConfig::serve`], for a node that changes its role. It keeps the users and signing keys of the
    /// `previous` listeners, because their sources may be unavailable now.
    ///
    /// # Errors
    /// As for [`ListenerConfig::serve`].
    pub fn serve_after(
        &self,
        settings: &Settings,
        bound: SocketAddr,
        previous: &[ServedListener],
    ) -> Result<ServedListener, ListenerError> {
        let is_loopback = bound.ip().to_canonical().is_loopback();
        let login = match previous.iter().find(|served| served.name() == self.name) {
            Some(served) => served.listener.login.clone(),
            None if self.protocol.has_sasl() => Some(Arc::new(self.login_options(settings, is_loopback)?)),
            None => None,
        };
        let tls =
            self.protocol.has_tls().then(|| load_tls(settings, &self.name, self.protocol)).transpose()?;
        if !is_loopback {
            self.check_exposure(settings, login.as_deref())?;
        }
        let listener = Listener {
            name: Text::from(self.name.as_str()),
            protocol: self.protocol,
            advertised: self.advertised(bound),
            is_loopback,
            login,
            metrics: Arc::default(),
        };
        Ok(ServedListener { listener: Arc::new(listener), tls })
    }

    /// Checks a listener that other machines can reach (S-16, S-123).
    fn check_exposure(&self, settings: &Settings, login: Option<&LoginOptions>) -> Result<(), ListenerError> {
        let listener = &self.name;
        let is = |key: &str, expected: &str| {
            settings
                .value_for(listener, None, key)
                .is_some_and(|value| value.trim().eq_ignore_ascii_case(expected))
        };
        let authenticates = login.is_some() || (self.protocol.has_tls() && is("ssl.client.auth", "required"));
        if !authenticates
            && Authorizer::of(settings).anonymous_is_super_user()
            && !is("ottla.allow.anonymous.super.user", "true")
        {
            return Err(ListenerError::AnonymousSuperUser(listener.clone()));
        }
        let sends_secret = |mechanism: &SaslMechanism| !matches!(mechanism, SaslMechanism::Scram(_));
        match login {
            _ if self.protocol.has_tls() => {}
            None => {
                tracing::warn!(listener, "this listener uses neither encryption nor client authentication")
            }
            Some(login) if login.mechanisms.keys().any(sends_secret) => {
                tracing::warn!(
                    listener,
                    "passwords or tokens are sent over the network in clear text; use SASL_SSL"
                );
            }
            Some(_) => {}
        }
        Ok(())
    }

    /// The address that clients connect to: the configured one, else the address that is listened on. For a wildcard
    /// address it is `localhost`, since no other name is known.
    fn advertised(&self, bound: SocketAddr) -> AdvertisedAddress {
        if let Some(given) = &self.advertised {
            return given.clone().bound_to(bound);
        }
        let host = match bound.ip() {
            ip if ip.is_unspecified() => {
                tracing::warn!(
                    listener = self.name,
                    "the advertised address is localhost, so clients on other machines or in containers \
                     cannot connect; set --advertise or advertised.listeners"
                );
                "localhost".to_owned()
            }
            ip => ip.to_string(),
        };
        AdvertisedAddress { host, port: bound.port() }
    }
}

/// Reads the keys and certificates of a listener.
///
/// # Errors
/// The build has no TLS, the settings contradict each other, or a file cannot be read or used.
pub(crate) fn load_tls(
    settings: &Settings,
    listener: &str,
    protocol: SecurityProtocol,
) -> Result<Arc<dyn ListenerTls>, TlsError> {
    let crypto = super::crypto()
        .map_err(|missing| TlsError { listener: listener.to_owned(), why: missing.to_string() })?;
    crypto.listener_tls(settings, listener, protocol)
}
