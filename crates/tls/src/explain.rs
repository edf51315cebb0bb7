//! The errors of a TLS connection in the words of its settings.

use crate::refusal::Refusal;
use rustls::{AlertDescription, CertificateError, Error, PeerIncompatible};
use std::io;

/// The text for an error of a socket, with or without TLS.
pub fn explain(error: &io::Error) -> String {
    let tls = error.get_ref().and_then(|inner| inner.downcast_ref::<Error>());
    let text = match tls {
        Some(Error::InvalidCertificate(CertificateError::Other(other))) => {
            let refusal = other.0.downcast_ref::<Refusal>();
            return refusal
                .map_or_else(|| "the peer's certificate is malformed".to_owned(), Refusal::to_string);
        }
        Some(Error::InvalidCertificate(_)) => {
            Some("the peer's certificate, or the signature made with it, was rejected")
        }
        Some(Error::NoCertificatesPresented) => Some(
            "the client sent no certificate; it needs one with an RSA, ECDSA or Ed25519 key, from an issuer that \
             is in the truststore",
        ),
        Some(Error::AlertReceived(alert)) => alert_text(*alert),
        Some(Error::PeerIncompatible(reason)) => incompatibility_text(reason),
        Some(Error::InvalidMessage(_)) => {
            Some("the peer does not speak TLS; check the port and security.protocol")
        }
        _ => None,
    };
    text.map_or_else(|| error.to_string(), str::to_owned)
}

fn alert_text(alert: AlertDescription) -> Option<&'static str> {
    Some(match alert {
        AlertDescription::CertificateRequired => "the peer requires a certificate; set ssl.keystore.location",
        AlertDescription::UnknownCA => {
            "the peer does not trust our certificate's issuer; check its truststore"
        }
        AlertDescription::CertificateExpired => {
            "the peer says that our certificate has expired or is not valid yet"
        }
        AlertDescription::BadCertificate
        | AlertDescription::CertificateUnknown
        | AlertDescription::UnsupportedCertificate
        | AlertDescription::DecryptError
        | AlertDescription::AccessDenied => {
            "the peer rejected our certificate, or expected one; see its log for the reason"
        }
        AlertDescription::ProtocolVersion => VERSIONS,
        AlertDescription::HandshakeFailure => {
            "the peer supports none of our ciphers or key types; see its log for the reason"
        }
        _ => return None,
    })
}

const VERSIONS: &str = "there is no common TLS version; check ssl.enabled.protocols on both sides";

fn incompatibility_text(reason: &PeerIncompatible) -> Option<&'static str> {
    Some(match reason {
        PeerIncompatible::NoCipherSuitesInCommon => {
            "there is no common cipher suite; the peer must allow ECDHE with AES-GCM or ChaCha20 (ssl.cipher.suites)"
        }
        PeerIncompatible::NoSignatureSchemesInCommon => {
            "the peer does not support our key type; use a certificate with an RSA key"
        }
        PeerIncompatible::Tls12NotOffered
        | PeerIncompatible::Tls12NotOfferedOrEnabled
        | PeerIncompatible::SupportedVersionsExtensionRequired
        | PeerIncompatible::ServerDoesNotSupportTls12Or13
        | PeerIncompatible::ServerTlsVersionIsDisabledByOurConfig => VERSIONS,
        _ => return None,
    })
}
