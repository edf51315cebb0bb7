//! Reads keys and certificates as keytool and OpenSSL write them, and verifies the certificates of peers.
//!
//! This crate must not know sockets, Kafka's messages, or who may do what.
//!
//! | type | content |
//! | --- | --- |
//! | [`Store`] | the bytes of a file or of a setting: PEM, DER, PKCS12 or JKS, which the content decides |
//! | [`Identity`] | a private key with its certificate chain, to present to peers |
//! | [`Trust`] | the certificates of a truststore or of the system, to verify peers with |
//!
//! Errors name the file or the certificate, the cause and the fix. They never quote a file, which may hold a key.

mod certificate;
mod explain;
mod identity;
mod refusal;
mod restate;
mod server_verifier;
mod signature_checks;
mod store;
mod trust;

pub use explain::explain;
pub use identity::Identity;
pub use refusal::Refusal;
pub use server_verifier::ServerVerifier;
pub use store::{Passwords, Store, StoreError};
pub use trust::{Trust, signature_schemes, verify_tls12_signature, verify_tls13_signature};
