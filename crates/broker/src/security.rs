//! Who a client is and what it may do: listeners, TLS, the SASL login, the authorizer and the audit log.

pub(crate) mod audit;
pub(crate) mod authorizer;
pub(crate) mod caller;
pub(crate) mod listeners;
pub(crate) mod login;
#[cfg(feature = "tls")]
mod oauth;
#[cfg(feature = "tls")]
pub(crate) mod password_encoder;
#[cfg(feature = "tls")]
pub(crate) mod peer_tls;
pub(crate) mod protocol;
mod text_file;
#[cfg(feature = "tls")]
pub(crate) mod tls;
#[cfg(not(feature = "tls"))]
pub(crate) mod without_tls;

#[cfg(not(feature = "tls"))]
pub(crate) use without_tls::{oauth, password_encoder, peer_tls, tls};
