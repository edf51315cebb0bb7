//! Everything that needs the cargo feature `tls`, as traits.
//!
//! The rest of the broker knows only these traits, so it is the same code with and without the feature. Without it
//! [`super::crypto()`] fails, and a listener or a cluster that needs it is refused at start.

use super::protocol::SecurityProtocol;
use ottla_core::config::Settings;
use std::collections::BTreeMap;
use std::fmt::Debug;
use std::io;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpStream;

/// Bytes in both directions.
pub trait DuplexStream: AsyncRead + AsyncWrite + Send + Unpin {}

impl<S: AsyncRead + AsyncWrite + Send + Unpin> DuplexStream for S {}

/// A handshake in progress.
pub(crate) type Handshake<'a, T> = Pin<Box<dyn Future<Output = io::Result<T>> + Send + 'a>>;

/// Puts a keystore and a truststore that were loaded in force for new connections.
pub(crate) type InstallStores = Box<dyn FnOnce() + Send>;

/// The build lacks the feature.
#[derive(Debug, thiserror::Error)]
#[error("TLS and OAUTHBEARER require the cargo feature `tls`")]
pub(crate) struct MissingFeature;

/// Why the keys and certificates of a listener cannot be used.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("listener {listener}: {why}")]
pub struct TlsError {
    pub(super) listener: String,
    pub(super) why: String,
}

/// Makes the objects that need cryptography.
pub(crate) trait Crypto: Sync {
    /// Reads the keys and certificates of a listener.
    ///
    /// # Errors
    /// The settings contradict each other, or a file cannot be read or used.
    fn listener_tls(
        &self,
        settings: &Settings,
        listener: &str,
        protocol: SecurityProtocol,
    ) -> Result<Arc<dyn ListenerTls>, TlsError>;

    /// Reads the OAUTHBEARER settings of a listener, and its keys. `is_loopback` tells whether only this machine
    /// reaches the listener.
    ///
    /// # Errors
    /// The settings are not legal, or the file of the keys cannot be used.
    fn token_verifier(
        &self,
        settings: &Settings,
        listener: &str,
        is_loopback: bool,
    ) -> Result<Arc<dyn TokenVerifier>, String>;

    /// Generates a key for a node of the cluster that has this secret.
    fn node_key(&self, secret: &[u8; 32]) -> io::Result<Arc<dyn NodeKey>>;

    /// A value of the dynamic configuration as it is stored: encrypted if the key is a password.
    ///
    /// # Errors
    /// A text for the operator.
    fn encode_password(&self, given: &Settings, key: &str, value: &str) -> Result<String, String>;

    /// The inverse of [`Crypto::encode_password`].
    ///
    /// # Errors
    /// A text for the operator.
    fn decode_password(&self, given: &Settings, key: &str, stored: &str) -> Result<String, String>;
}

/// The TLS of one listener.
pub(crate) trait ListenerTls: Debug + Send + Sync {
    /// Makes the handshake with a client. The text of an error says what the client must change.
    fn accept(&self, socket: Box<dyn DuplexStream>) -> Handshake<'_, TlsConnection>;

    /// When the first certificate of the chain expires, in seconds since the Unix epoch.
    fn expiry(&self) -> Option<i64>;

    /// How often the stores were replaced.
    fn generation(&self) -> u64;

    /// Whether clients can log in with a certificate.
    fn names_clients(&self) -> bool;

    /// Whether the current truststore would have accepted a certificate at the time of its handshake (S-43).
    fn trusts(&self, certificate: &ClientCertificate) -> bool;

    /// Whether a configuration key belongs to the keystore or truststore of this listener.
    fn has_store_key(&self, key: &str) -> bool;

    /// Loads the stores that the settings of the start and a dynamic configuration describe, without using them (S-40).
    ///
    /// # Errors
    /// As for [`Crypto::listener_tls`], or a password cannot be decrypted.
    fn prepare(
        self: Arc<Self>,
        given: &Settings,
        dynamic: &BTreeMap<String, String>,
    ) -> Result<InstallStores, TlsError>;

    /// Reads the files again if one has changed, or in any case (S-42). Files that cannot be used are logged.
    fn reload(&self, in_any_case: bool);
}

/// A connection after its handshake.
pub(crate) struct TlsConnection {
    pub(crate) stream: Box<dyn DuplexStream>,
    pub(crate) certificate: Option<Arc<ClientCertificate>>,
}

/// The certificate that a client presented in its handshake.
#[derive(Debug)]
#[cfg_attr(not(feature = "tls"), expect(dead_code, reason = "only a handshake uses the chain"))]
pub struct ClientCertificate {
    pub(super) name: Option<String>,
    /// In DER, beginning with the client's own certificate.
    pub(super) chain: Vec<Vec<u8>>,
    /// The time of the handshake, in seconds since the Unix epoch.
    pub(super) presented_seconds: u64,
    /// The id of the last truststore that accepted the chain.
    pub(super) trusted_by: AtomicU64,
}

impl ClientCertificate {
    /// The client's name; none on a listener with SASL, where the login names the client (S-27).
    pub fn name(&self) -> Option<&str> {
        self.name.as_deref()
    }
}

/// Ends when the signing keys are fresh enough to judge a token, or with the reason why they are not.
pub(crate) type KeyWait<'a> = Pin<Box<dyn Future<Output = Result<(), String>> + Send + 'a>>;

/// Verifies the tokens of OAUTHBEARER.
pub(crate) trait TokenVerifier: Debug + Send + Sync {
    /// Verifies a token at this time, in seconds since the Unix epoch.
    ///
    /// # Errors
    /// Why the token is refused, for the log.
    fn verify(&self, token: &str, now: f64) -> Result<TokenClaims, String>;

    /// Waits for a refresh of the keys if the token names an unknown one (S-159).
    fn await_key<'a>(&'a self, token: &'a str) -> KeyWait<'a>;

    /// Fails with the reason until the keys have been read once (S-163).
    fn check_ready(&self) -> Result<(), String>;

    /// Whether the key set still has the key with this fingerprint.
    fn has_key(&self, fingerprint: &[u8; 32]) -> bool;
}

/// What a valid token says.
pub(crate) struct TokenClaims {
    /// The name of the user.
    pub(crate) subject: String,
    /// When the token ends, in seconds since the Unix epoch.
    pub(crate) expires: f64,
    /// The fingerprint of the key that signed the token, if it is signed.
    pub(crate) signer: Option<[u8; 32]>,
}

/// The name under which a node publishes its key in the bucket: a digest of the public half.
pub(crate) type KeyId = String;

/// The key with which a node authenticates itself to the other nodes of its cluster.
pub(crate) trait NodeKey: Debug + Send + Sync {
    fn id(&self) -> &KeyId;

    /// Generates another key for the same cluster.
    fn renew(&self) -> io::Result<Arc<dyn NodeKey>>;

    /// An id of the cluster's salt, a colon, and a slow, salted digest of a text. The log holds it in place of a
    /// secret.
    fn digest(&self, text: &str) -> String;

    /// Makes the handshake with a node that this one has connected to.
    fn connect(&self, socket: TcpStream) -> Handshake<'_, NodeConnection>;

    /// Makes the handshake with a node that has connected to this one.
    fn accept(&self, socket: TcpStream) -> Handshake<'_, NodeConnection>;
}

/// A connection whose other end has proven that it owns a key. That key may not deserve any trust.
pub(crate) struct NodeConnection {
    pub(crate) stream: Box<dyn DuplexStream>,
    pub(crate) peer: PeerKey,
}

/// The key of the other end of a connection.
#[derive(Debug, PartialEq, Eq)]
#[cfg_attr(not(feature = "tls"), expect(dead_code, reason = "only a TLS handshake yields a key"))]
pub(crate) enum PeerKey {
    /// The key that every reader of the bucket can derive from the cluster's secret.
    Shared,
    /// A key of its own.
    Own(KeyId),
}
