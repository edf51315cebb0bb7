//! The configuration of TLS, from the properties of Java's client and from those of librdkafka.

use super::{Properties, SecurityError, first_given, value_of};
use ottla_tls::{Identity, Passwords, ServerVerifier, Store, Trust};
use rustls::version::{TLS12, TLS13};
use rustls::{ClientConfig, SupportedProtocolVersion};
use std::path::Path;
use std::sync::Arc;

/// Of each of these lists the first key that is given counts. A key that ends in `.location` names a file.
pub(super) const TRUSTSTORE: &[&str] =
    &["ssl.truststore.location", "ssl.truststore.certificates", "ssl.ca.location", "ssl.ca.pem"];
pub(super) const CHAIN: &[&str] =
    &[KEYSTORE, "ssl.keystore.certificate.chain", "ssl.certificate.location", "ssl.certificate.pem"];
pub(super) const KEY: &[&str] = &[KEYSTORE, "ssl.keystore.key", "ssl.key.location", "ssl.key.pem"];
const KEYSTORE: &str = "ssl.keystore.location";
pub(super) const VERIFICATION: &str = "enable.ssl.certificate.verification";

/// The other keys of TLS. The types need no effect, because the content of a store decides its format.
pub(super) const OTHER_KEYS: &[&str] = &[
    VERIFICATION,
    "ssl.enabled.protocols",
    "ssl.endpoint.identification.algorithm",
    "ssl.key.password",
    "ssl.keystore.password",
    "ssl.keystore.type",
    "ssl.protocol",
    "ssl.truststore.password",
    "ssl.truststore.type",
];

pub(super) fn config(properties: &Properties) -> Result<ClientConfig, SecurityError> {
    let builder =
        ClientConfig::builder_with_provider(Arc::new(rustls::crypto::aws_lc_rs::default_provider()))
            .with_protocol_versions(&versions(properties))
            .map_err(|_| SecurityError::new("ssl.enabled.protocols", "it must allow TLSv1.2 or TLSv1.3"))?
            .dangerous()
            .with_custom_certificate_verifier(Arc::new(verifier(properties)?));
    Ok(match identity(properties)? {
        Some(identity) => builder.with_client_cert_resolver(identity.resolver()),
        None => builder.with_no_client_auth(),
    })
}

/// Whether certificates of brokers are verified. The words are librdkafka's.
pub(super) fn verifies(properties: &Properties) -> Result<bool, SecurityError> {
    match value_of(properties, VERIFICATION).trim().to_ascii_lowercase().as_str() {
        "" | "true" | "t" | "1" => Ok(true),
        "false" | "f" | "0" => Ok(false),
        other => Err(SecurityError::new(VERIFICATION, format!("'{other}' is neither true nor false"))),
    }
}

fn versions(properties: &Properties) -> Vec<&'static SupportedProtocolVersion> {
    let enabled = value_of(properties, "ssl.enabled.protocols").trim();
    let is_enabled =
        |name| enabled.is_empty() || enabled.split(',').any(|one| one.trim().eq_ignore_ascii_case(name));
    // In Java `ssl.protocol` is the highest version.
    let allows_13 = !value_of(properties, "ssl.protocol").trim().eq_ignore_ascii_case("TLSv1.2");
    let tls12 = is_enabled("TLSv1.2").then_some(&TLS12);
    let tls13 = (is_enabled("TLSv1.3") && (allows_13 || tls12.is_none())).then_some(&TLS13);
    tls13.into_iter().chain(tls12).collect()
}

fn verifier(properties: &Properties) -> Result<ServerVerifier, SecurityError> {
    if !verifies(properties)? {
        return Ok(ServerVerifier::Unverified);
    }
    let trust = trust(properties)?;
    // Java's word is the empty one, and librdkafka's is `none`.
    match properties.get("ssl.endpoint.identification.algorithm").map(|name| name.trim()) {
        Some(name) if name.is_empty() || name.eq_ignore_ascii_case("none") => {
            Ok(ServerVerifier::Chain(trust))
        }
        _ => Ok(ServerVerifier::ChainAndHost(trust)),
    }
}

fn trust(properties: &Properties) -> Result<Trust, SecurityError> {
    let key = first_given(properties, TRUSTSTORE);
    let trust = match key.map(|key| (key, value_of(properties, key).trim())) {
        None | Some(("ssl.ca.location", "probe")) => Trust::of_system(),
        Some((key, path)) if is_location(key) && Path::new(path).is_dir() => {
            Trust::of_folder(Path::new(path))
        }
        Some((key, _)) => {
            Trust::of_store(&store(properties, key)?, value_of(properties, "ssl.truststore.password"))
        }
    };
    trust.map_err(|error| SecurityError::new(key.unwrap_or(TRUSTSTORE[0]), error.to_string()))
}

fn identity(properties: &Properties) -> Result<Option<Identity>, SecurityError> {
    let passwords = Passwords {
        store: value_of(properties, "ssl.keystore.password"),
        key: value_of(properties, "ssl.key.password"),
    };
    let (at_fault, identity) = match (first_given(properties, CHAIN), first_given(properties, KEY)) {
        (None, None) => return Ok(None),
        (Some(chain), Some(key)) if chain != key => {
            (key, Identity::of_parts(&store(properties, chain)?, &store(properties, key)?, passwords))
        }
        (Some(only), _) | (_, Some(only)) => (only, Identity::of_store(&store(properties, only)?, passwords)),
    };
    identity.map(Some).map_err(|error| SecurityError::new(at_fault, error.to_string()))
}

fn store(properties: &Properties, key: &'static str) -> Result<Store, SecurityError> {
    let value = value_of(properties, key);
    if !is_location(key) {
        return Ok(Store::new(&format!("the text of {key}"), value.as_bytes()));
    }
    if value.contains("-----BEGIN") {
        // An error about the path would print the key.
        return Err(SecurityError::new(key, "it must be a file path, but contains PEM text"));
    }
    Store::read(Path::new(value.trim())).map_err(|error| SecurityError::new(key, error.to_string()))
}

fn is_location(key: &str) -> bool {
    key.ends_with(".location")
}
