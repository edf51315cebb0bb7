//! Facts about one certificate.

use rustls::pki_types::CertificateDer;
use x509_parser::prelude::{X509Certificate, X509Name, X509Version};
use x509_parser::public_key::PublicKey;

/// A peer chooses the names in its certificate, and they appear in log lines.
const LONGEST_NAME_CHARS: usize = 200;

/// The fix for a key that [`unsupported_key`] names.
pub(crate) const NEW_KEY: &str = "create a new key with `keytool -genkeypair -keyalg RSA -keysize 2048` or \
    `openssl req -newkey rsa:2048`, and have it signed";

pub(crate) fn parse<'a>(certificate: &'a CertificateDer<'_>) -> Option<X509Certificate<'a>> {
    x509_parser::parse_x509_certificate(certificate).ok().map(|(_, certificate)| certificate)
}

/// A name in quotes, for a message.
pub(crate) fn quoted(name: &X509Name<'_>) -> String {
    format!("{:?}", name.to_string().chars().take(LONGEST_NAME_CHARS).collect::<String>())
}

/// Whether its key usage, if it has one, allows to sign certificates.
pub(crate) fn has_certificate_signing(certificate: &X509Certificate<'_>) -> bool {
    certificate.key_usage().is_ok_and(|usage| usage.is_none_or(|usage| usage.value.key_cert_sign()))
}

/// Whether a certificate of a truststore may sign others. This is Java's rule. Version 1 has no extensions that could
/// mark a CA.
pub(crate) fn is_trust_anchor(certificate: &X509Certificate<'_>) -> bool {
    certificate.version() == X509Version::V1 || (certificate.is_ca() && has_certificate_signing(certificate))
}

/// The kind of its key, if rustls can neither sign nor verify with it.
pub(crate) fn unsupported_key(certificate: &X509Certificate<'_>) -> Option<String> {
    const CURVES: [&str; 3] = ["1.2.840.10045.3.1.7", "1.3.132.0.34", "1.3.132.0.35"];
    let key = certificate.public_key();
    match key.algorithm.algorithm.to_id_string().as_str() {
        "1.2.840.113549.1.1.1" => {
            let Ok(PublicKey::RSA(rsa)) = key.parsed() else { return Some("a damaged RSA key".to_owned()) };
            let bits = 8 * rsa.modulus.iter().skip_while(|byte| **byte == 0).count();
            (!(2048..=8192).contains(&bits)).then(|| format!("an RSA key of {bits} bits"))
        }
        "1.2.840.10045.2.1" => {
            let curve = key.algorithm.parameters.as_ref().and_then(|curve| curve.as_oid().ok());
            let is_known = curve.is_some_and(|curve| CURVES.contains(&curve.to_id_string().as_str()));
            (!is_known).then(|| "an EC key on a curve other than P-256, P-384 or P-521".to_owned())
        }
        "1.3.101.112" => None,
        "1.3.101.113" => Some("an Ed448 key".to_owned()),
        "1.2.840.113549.1.1.10" => Some("an RSA-PSS key".to_owned()),
        "1.2.840.10040.4.1" => Some("a DSA key".to_owned()),
        _ => Some("a key of an unknown type".to_owned()),
    }
}

/// The host name in its common name, if it has no DNS name among its alternative names (RFC 2818, section 3.1).
pub(crate) fn host_in_common_name<'a>(certificate: &'a X509Certificate<'_>) -> Option<&'a str> {
    let alternatives = certificate.subject_alternative_name().ok()?;
    let mut alternatives = alternatives.iter().flat_map(|names| &names.value.general_names);
    if alternatives.any(|name| matches!(name, x509_parser::prelude::GeneralName::DNSName(_))) {
        return None;
    }
    let name = certificate.subject().iter_common_name().last()?.as_str().ok()?;
    name.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_.*".contains(&byte)).then_some(name)
}
