//! Who a client is and what it may do: listeners, TLS, the SASL login, the authorizer and the audit log.

pub(crate) mod audit;
pub(crate) mod authorizer;
pub(crate) mod caller;
pub(crate) mod crypto;
pub(crate) mod listeners;
pub(crate) mod login;
pub(crate) mod protocol;
mod text_file;

#[cfg(feature = "tls")]
mod aws_lc;
#[cfg(feature = "tls")]
mod oauth;
#[cfg(feature = "tls")]
mod password_encoder;
#[cfg(feature = "tls")]
mod peer_tls;
#[cfg(feature = "tls")]
mod tls;

use crypto::{Crypto, MissingFeature};

/// The cryptography of this build. No other file of the crate depends on the feature.
///
/// # Errors
/// The build lacks the feature `tls`.
pub(crate) fn crypto() -> Result<&'static dyn Crypto, MissingFeature> {
    #[cfg(feature = "tls")]
    return Ok(&aws_lc::AwsLc);
    #[cfg(not(feature = "tls"))]
    Err(MissingFeature)
}
