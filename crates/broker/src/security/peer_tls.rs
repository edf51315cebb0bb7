//! TLS between the nodes of a cluster. Both ends of a connection present an Ed25519 key as a raw public key (RFC 7250).
//! The handshake proves that each end owns its key, and the caller decides whether to trust that key.
//!
//! A node that cannot read [`ottla_core::nodes::NODE_KEYS_LEVEL`] knows only the *shared key*, which is derived from
//! the secret in the bucket, so it is shown that one. Other nodes announce themselves: a client with ALPN, and a server
//! with a hint in its request for the client's key.

use super::crypto::{Handshake, KeyId, NodeConnection, NodeKey, PeerKey};
use aws_lc_rs::{digest, hmac, pbkdf2};
use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use data_encoding::HEXLOWER;
use rustls::client::ResolvesClientCert;
use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::crypto::{CryptoProvider, WebPkiSupportedAlgorithms, verify_tls13_signature_with_raw_key};
use rustls::pki_types::{CertificateDer, PrivatePkcs8KeyDer, ServerName, SubjectPublicKeyInfoDer, UnixTime};
use rustls::server::danger::{ClientCertVerified, ClientCertVerifier};
use rustls::server::{ClientHello, ResolvesServerCert};
use rustls::sign::CertifiedKey;
use rustls::{ClientConfig, DigitallySignedStruct, DistinguishedName, Error, ServerConfig, SignatureScheme};
use std::io;
use std::num::NonZeroU32;
use std::sync::Arc;
use tokio::net::TcpStream;
use tokio_rustls::{TlsAcceptor, TlsConnector, TlsStream};

/// The DER of an Ed25519 private key in PKCS #8, up to its 32 bytes (RFC 8410).
const PKCS8_PREFIX: [u8; 16] = [0x30, 0x2e, 2, 1, 0, 0x30, 5, 6, 3, 0x2b, 0x65, 0x70, 4, 0x22, 4, 0x20];
/// A reader of the bucket has both the digests of the settings and their salt, so each guess must be expensive.
const DIGEST_ITERATIONS: NonZeroU32 = NonZeroU32::new(100_000).expect("it is not zero");

/// A node's own key. Its private half exists only in the memory of this process.
pub(super) struct TlsKey {
    id: KeyId,
    secret: [u8; 32],
    keys: Arc<Keys>,
    connector: TlsConnector,
    acceptor: TlsAcceptor,
}

impl std::fmt::Debug for TlsKey {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("TlsKey").field("id", &self.id).finish_non_exhaustive()
    }
}

impl TlsKey {
    /// Generates a key for the cluster that has this secret.
    pub(super) fn new(secret: &[u8; 32]) -> Result<TlsKey, Error> {
        let provider = Arc::new(rustls::crypto::aws_lc_rs::default_provider());
        let mut seed = [0; 32];
        provider.secure_random.fill(&mut seed)?;
        let keys =
            Arc::new(Keys { own: derive_key(&provider, &seed)?, shared: derive_key(&provider, secret)? });
        let verifier = Arc::new(AnyKey {
            algorithms: provider.signature_verification_algorithms,
            hint: [DistinguishedName::in_sequence(&[])],
        });
        // With this, the handshake fails if a node of another cluster has taken over an address.
        let protocols = vec![format!("ottla/{}", label(secret, "cluster")).into_bytes()];
        let mut client = ClientConfig::builder_with_provider(Arc::clone(&provider))
            .with_protocol_versions(&[&rustls::version::TLS13])?
            .dangerous()
            .with_custom_certificate_verifier(verifier.clone())
            .with_client_cert_resolver(keys.clone());
        client.alpn_protocols.clone_from(&protocols);
        let mut server = ServerConfig::builder_with_provider(provider)
            .with_protocol_versions(&[&rustls::version::TLS13])?
            .with_client_cert_verifier(verifier)
            .with_cert_resolver(keys.clone());
        server.alpn_protocols = protocols;
        server.send_tls13_tickets = 0;
        Ok(TlsKey {
            id: key_id(&keys.own.cert[0]),
            secret: *secret,
            keys,
            connector: Arc::new(client).into(),
            acceptor: Arc::new(server).into(),
        })
    }

    fn identify_peer(&self, stream: TlsStream<TcpStream>) -> io::Result<NodeConnection> {
        let (_, state) = stream.get_ref();
        let peer = match state.peer_certificates() {
            Some([key]) if state.alpn_protocol().is_some() => PeerKey::Own(key_id(key)),
            Some([key]) if *key == self.keys.shared.cert[0] => PeerKey::Shared,
            _ => return Err(io::Error::other("the other end is not a node of this cluster")),
        };
        Ok(NodeConnection { stream: Box::new(stream), peer })
    }
}

impl NodeKey for TlsKey {
    fn id(&self) -> &KeyId {
        &self.id
    }

    fn renew(&self) -> io::Result<Arc<dyn NodeKey>> {
        Ok(Arc::new(TlsKey::new(&self.secret).map_err(io::Error::other)?))
    }

    fn digest(&self, text: &str) -> String {
        let mut digest = [0; 32];
        let algorithm = pbkdf2::PBKDF2_HMAC_SHA256;
        pbkdf2::derive(algorithm, DIGEST_ITERATIONS, &self.secret, text.as_bytes(), &mut digest);
        format!("{}:{}", label(&self.secret, "salt"), URL_SAFE_NO_PAD.encode(digest))
    }

    fn connect(&self, socket: TcpStream) -> Handshake<'_, NodeConnection> {
        Box::pin(async move {
            let name = ServerName::from(socket.peer_addr()?.ip());
            self.identify_peer(self.connector.connect(name, socket).await?.into())
        })
    }

    fn accept(&self, socket: TcpStream) -> Handshake<'_, NodeConnection> {
        Box::pin(async move { self.identify_peer(self.acceptor.accept(socket).await?.into()) })
    }
}

fn derive_key(provider: &CryptoProvider, seed: &[u8; 32]) -> Result<Arc<CertifiedKey>, Error> {
    let private = PrivatePkcs8KeyDer::from([&PKCS8_PREFIX[..], seed].concat());
    let signer = provider.key_provider.load_private_key(private.into())?;
    let public = signer.public_key().ok_or_else(|| Error::General("no public key".to_owned()))?.to_vec();
    Ok(Arc::new(CertifiedKey::new(vec![public.into()], signer)))
}

fn key_id(public_key: &[u8]) -> KeyId {
    HEXLOWER.encode(digest::digest(&digest::SHA256, public_key).as_ref())
}

/// Eight characters that tell secrets apart without revealing them.
fn label(secret: &[u8; 32], purpose: &str) -> String {
    let tag = hmac::sign(&hmac::Key::new(hmac::HMAC_SHA256, secret), purpose.as_bytes());
    URL_SAFE_NO_PAD.encode(&tag.as_ref()[..6])
}

/// Chooses the key to present.
#[derive(Debug)]
struct Keys {
    own: Arc<CertifiedKey>,
    shared: Arc<CertifiedKey>,
}

impl ResolvesClientCert for Keys {
    fn resolve(&self, hints: &[&[u8]], _: &[SignatureScheme]) -> Option<Arc<CertifiedKey>> {
        Some(Arc::clone(if hints.is_empty() { &self.shared } else { &self.own }))
    }

    fn only_raw_public_keys(&self) -> bool {
        true
    }

    fn has_certs(&self) -> bool {
        true
    }
}

impl ResolvesServerCert for Keys {
    fn resolve(&self, hello: ClientHello<'_>) -> Option<Arc<CertifiedKey>> {
        Some(Arc::clone(if hello.alpn().is_none() { &self.shared } else { &self.own }))
    }

    fn only_raw_public_keys(&self) -> bool {
        true
    }
}

/// Accepts every peer that owns the key that it presents.
#[derive(Debug)]
struct AnyKey {
    algorithms: WebPkiSupportedAlgorithms,
    hint: [DistinguishedName; 1],
}

/// The methods that the verifiers of clients and of servers have in common.
macro_rules! signature_checks {
    () => {
        fn verify_tls12_signature(
            &self,
            _: &[u8],
            _: &CertificateDer<'_>,
            _: &DigitallySignedStruct,
        ) -> Result<HandshakeSignatureValid, Error> {
            Err(rustls::PeerIncompatible::Tls12NotOffered.into())
        }

        fn verify_tls13_signature(
            &self,
            message: &[u8],
            key: &CertificateDer<'_>,
            signature: &DigitallySignedStruct,
        ) -> Result<HandshakeSignatureValid, Error> {
            let key = SubjectPublicKeyInfoDer::from(&key[..]);
            verify_tls13_signature_with_raw_key(message, &key, signature, &self.algorithms)
        }

        fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
            vec![SignatureScheme::ED25519]
        }

        fn requires_raw_public_keys(&self) -> bool {
            true
        }
    };
}

impl ServerCertVerifier for AnyKey {
    fn verify_server_cert(
        &self,
        _: &CertificateDer<'_>,
        _: &[CertificateDer<'_>],
        _: &ServerName<'_>,
        _: &[u8],
        _: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        Ok(ServerCertVerified::assertion())
    }

    signature_checks!();
}

impl ClientCertVerifier for AnyKey {
    fn root_hint_subjects(&self) -> &[DistinguishedName] {
        &self.hint
    }

    fn verify_client_cert(
        &self,
        _: &CertificateDer<'_>,
        _: &[CertificateDer<'_>],
        _: UnixTime,
    ) -> Result<ClientCertVerified, Error> {
        Ok(ClientCertVerified::assertion())
    }

    signature_checks!();
}

#[cfg(test)]
mod tests {
    use super::*;
    use tokio::net::TcpListener;

    fn key(secret: u8) -> TlsKey {
        TlsKey::new(&[secret; 32]).unwrap()
    }

    /// What the client and the server learn about each other's keys.
    async fn handshake(client: &TlsKey, server: &TlsKey) -> [Option<PeerKey>; 2] {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let socket = TcpStream::connect(listener.local_addr().unwrap()).await.unwrap();
        let accepted = listener.accept().await.unwrap().0;
        let (client, server) = tokio::join!(client.connect(socket), server.accept(accepted));
        [client, server].map(|connection| Some(connection.ok()?.peer))
    }

    #[tokio::test]
    async fn c_33_nodes_of_different_clusters_do_not_connect() {
        assert_eq!(handshake(&key(1), &key(2)).await, [None, None]);
    }

    #[tokio::test]
    async fn c_52_each_end_learns_the_id_of_the_other_key() {
        let own = |key: &TlsKey| Some(PeerKey::Own(key.id.clone()));
        let client = key(1);
        let server = key(1);
        assert_ne!(client.id, server.id);
        assert_eq!(handshake(&client, &server).await, [own(&server), own(&client)]);
    }

    #[tokio::test]
    async fn c_52_a_public_key_is_of_no_use_without_its_private_half() {
        let [node, server, other] = [(); 3].map(|()| key(1));
        let borrowed =
            Arc::new(CertifiedKey::new(node.keys.own.cert.clone(), Arc::clone(&other.keys.own.key)));
        let mut config = ClientConfig::clone(other.connector.config());
        config.client_auth_cert_resolver = Arc::new(Keys { own: Arc::clone(&borrowed), shared: borrowed });
        let other = TlsKey { connector: Arc::new(config).into(), ..other };
        assert_eq!(handshake(&other, &server).await[1], None);
    }
}
