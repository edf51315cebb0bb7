//! Why the certificate of a peer is refused, in words that say how to reissue it.

use crate::certificate::{self, NEW_KEY, quoted};
use rustls::CertificateError;
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use x509_parser::prelude::X509Certificate;

const REISSUE_CA: &str = "with basicConstraints=CA:TRUE and keyUsage=keyCertSign (keytool: `-ext bc:c`)";

/// A refused certificate. The text names it, the cause and the fix.
#[derive(Clone, Debug, thiserror::Error)]
#[error("{text}")]
pub struct Refusal {
    text: String,
    kind: CertificateError,
}

pub(crate) enum Cause {
    /// The kind of a key that is not supported.
    Key(String),
    KeyUsage,
    /// The extended key usage that is missing.
    Purpose(&'static str),
    /// The name that the client has connected to.
    Host(ServerName<'static>),
    UnknownIssuer {
        is_public: bool,
    },
    TrustedIssuerIsNoCa,
    Path(webpki::Error),
}

impl Refusal {
    /// The error for rustls, which chooses the alert by it (S-29).
    pub fn kind(&self) -> CertificateError {
        self.kind.clone()
    }

    pub(crate) fn malformed() -> Refusal {
        let text = "the certificate is not valid X.509; reissue it".to_owned();
        Refusal { text, kind: CertificateError::BadEncoding }
    }

    pub(crate) fn new(
        cause: Cause,
        leaf: &X509Certificate<'_>,
        issuers: &[CertificateDer<'_>],
        now: UnixTime,
    ) -> Refusal {
        let issuers: Vec<_> = issuers.iter().filter_map(certificate::parse).collect();
        let chain: Vec<_> = std::iter::once(leaf).chain(&issuers).collect();
        let reason = cause.reason(&chain, now);
        let text = format!(
            "the certificate {}, issued by {}, {reason}",
            quoted(leaf.subject()),
            quoted(leaf.issuer())
        );
        Refusal { text, kind: cause.kind() }
    }
}

impl Cause {
    fn kind(&self) -> CertificateError {
        match self {
            Cause::Key(_) => CertificateError::BadEncoding,
            Cause::KeyUsage | Cause::Purpose(_) => CertificateError::InvalidPurpose,
            Cause::Host(_) => CertificateError::NotValidForName,
            Cause::UnknownIssuer { .. } | Cause::TrustedIssuerIsNoCa => CertificateError::UnknownIssuer,
            Cause::Path(webpki::Error::CertExpired { .. }) => CertificateError::Expired,
            Cause::Path(webpki::Error::CertNotValidYet { .. }) => CertificateError::NotValidYet,
            Cause::Path(webpki::Error::InvalidSignatureForPublicKey) => CertificateError::BadSignature,
            Cause::Path(_) => CertificateError::BadEncoding,
        }
    }

    fn reason(&self, chain: &[&X509Certificate<'_>], now: UnixTime) -> String {
        match self {
            Cause::Key(key) => format!("has {key}, which is not supported; {NEW_KEY}"),
            Cause::KeyUsage => "is not allowed to sign; reissue it with keyUsage=digitalSignature".to_owned(),
            Cause::Purpose(purpose) => format!(
                "or one of its intermediate CAs, is for a different purpose; reissue it with extendedKeyUsage={purpose}"
            ),
            Cause::Host(name) => {
                let kind = if matches!(name, ServerName::DnsName(_)) { "DNS" } else { "IP" };
                let name = name.to_str();
                format!(
                    "is not valid for the host {name}; connect using one of its names, reissue it with \
                     subjectAltName={kind}:{name}, or set ssl.endpoint.identification.algorithm to an empty \
                     string"
                )
            }
            Cause::UnknownIssuer { is_public: true } => {
                "does not chain to any of the system's roots; specify its CA with --tls-ca or ssl.truststore.location"
                    .to_owned()
            }
            Cause::UnknownIssuer { is_public: false } => {
                "does not chain to any CA in the truststore; add the CA there, or add the intermediate CAs \
                 to the keystore"
                    .to_owned()
            }
            Cause::TrustedIssuerIsNoCa => {
                format!(
                    "has an issuer that is in the truststore but is not a CA; reissue the issuer {REISSUE_CA}"
                )
            }
            Cause::Path(error) => path_reason(error, chain, now),
        }
    }
}

fn path_reason(error: &webpki::Error, chain: &[&X509Certificate<'_>], now: UnixTime) -> String {
    use webpki::Error;
    let reason = match error {
        Error::CertExpired { .. } | Error::CertNotValidYet { .. } | Error::InvalidCertValidity => {
            return dates_reason(chain, now);
        }
        Error::EndEntityUsedAsCa => {
            return format!(
                "has an issuer that is not a CA and is not in the truststore; reissue the issuer {REISSUE_CA}"
            );
        }
        Error::InvalidSignatureForPublicKey => {
            "does not match its issuer's key; the truststore has a different CA with that name, or the CA \
             has an RSA key shorter than 2048 bits and needs a new one"
        }
        Error::UnsupportedSignatureAlgorithmContext(_)
        | Error::UnsupportedSignatureAlgorithmForPublicKeyContext(_) => {
            "or one of its intermediate CAs, has an unsupported signature, such as SHA-1 or DSA; reissue it \
             with `openssl x509 -req -sha256` (RSA-PSS: `-sigopt rsa_pss_saltlen:digest`), or add it to the \
             truststore"
        }
        Error::UnsupportedCriticalExtension => {
            "or one of its intermediate CAs, has an unsupported critical extension; reissue it without that \
             extension, or add the intermediate CA to the truststore"
        }
        Error::NameConstraintViolation | Error::MalformedNameConstraint | Error::UnsupportedNameType => {
            "has a name that its CA's name constraints do not permit, or the CA constrains directory names; \
             reissue it with a permitted name, or add it to the truststore"
        }
        Error::PathLenConstraintViolated | Error::MaximumPathDepthExceeded => {
            "has more intermediate CAs than a CA permits, or more than 6; have it signed by a CA closer to the root"
        }
        _ => {
            "or its chain, is malformed or too complex; reissue it as X.509 version 3, and send only its own chain"
        }
    };
    reason.to_owned()
}

fn dates_reason(chain: &[&X509Certificate<'_>], now: UnixTime) -> String {
    let now = now.as_secs().cast_signed();
    let is_outside = |certificate: &&&X509Certificate<'_>| {
        let dates = certificate.validity();
        !(dates.not_before.timestamp()..=dates.not_after.timestamp()).contains(&now)
    };
    let certificate = chain.iter().find(is_outside).unwrap_or(&chain[0]);
    let name = quoted(certificate.subject());
    let dates = certificate.validity();
    if now < dates.not_before.timestamp() {
        format!("is not valid yet: {name} becomes valid on {}; check the clocks", dates.not_before)
    } else {
        format!("has expired: {name} was valid until {}; renew it", dates.not_after)
    }
}
