//! The errors in the configuration of listeners.

use crate::security::crypto::TlsError;
use ottla_auth::jaas::JaasError;
use thiserror::Error;

/// Why the listeners of a configuration are refused.
#[derive(Debug, Error)]
pub enum ListenerError {
    /// An entry of a list of listeners is not `NAME://host:port`.
    #[error("{key}: '{entry}' is not NAME://host:port")]
    Entry {
        /// The key.
        key: &'static str,
        /// The entry.
        entry: String,
    },
    /// Two listeners have the same name, or the same port.
    #[error("listeners: {0}")]
    Clash(String),
    /// A listener has no security protocol, or one that does not exist.
    #[error("listener.security.protocol.map: {0}")]
    Protocol(String),
    /// An advertised address cannot be used by clients, or belongs to no listener.
    #[error("advertised.listeners: {0}")]
    Advertised(String),
    /// The mechanisms of a listener with SASL.
    #[error("listener {listener}: {why}")]
    Mechanisms {
        /// The listener.
        listener: String,
        /// What is wrong.
        why: String,
    },
    /// The users of PLAIN.
    #[error("listener {listener}, sasl.jaas.config: {source}")]
    Jaas {
        /// The listener.
        listener: String,
        /// What is wrong.
        source: JaasError,
    },
    /// The keys and certificates of a listener.
    #[error(transparent)]
    Tls(#[from] TlsError),
    /// Every client of a listener off loopback would be a super user (S-16).
    #[error(
        "listener {0} accepts anonymous clients from the network, and User:ANONYMOUS is in super.users; \
         remove it from that list, or set ottla.allow.anonymous.super.user=true"
    )]
    AnonymousSuperUser(String),
}
