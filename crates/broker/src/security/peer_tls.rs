//! TLS between the nodes of a cluster. All nodes derive one Ed25519 key from the secret in the bucket, and both ends
//! of a connection present it as a raw public key (RFC 7250). So a node can connect exactly if it can read the bucket.

use super::crypto::{DuplexStream, Handshake, NodeKey};
use aws_lc_rs::hmac;
use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use rustls::client::AlwaysResolvesClientRawPublicKeys;
use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::crypto::{WebPkiSupportedAlgorithms, verify_tls13_signature_with_raw_key};
use rustls::pki_types::{CertificateDer, PrivatePkcs8KeyDer, ServerName, SubjectPublicKeyInfoDer, UnixTime};
use rustls::server::AlwaysResolvesServerRawPublicKeys;
use rustls::server::danger::{ClientCertVerified, ClientCertVerifier};
use rustls::sign::CertifiedKey;
use rustls::{
    CertificateError, ClientConfig, DigitallySignedStruct, DistinguishedName, Error, ServerConfig,
    SignatureScheme,
};
use std::sync::Arc;
use tokio::net::TcpStream;
use tokio_rustls::{TlsAcceptor, TlsConnector, TlsStream};

/// The DER of an Ed25519 private key in PKCS #8, up to its 32 bytes (RFC 8410).
const PKCS8_PREFIX: [u8; 16] = [0x30, 0x2e, 2, 1, 0, 0x30, 5, 6, 3, 0x2b, 0x65, 0x70, 4, 0x22, 4, 0x20];

/// The key with which the nodes of a cluster authenticate each other.
pub(super) struct TlsKey {
    connector: TlsConnector,
    acceptor: TlsAcceptor,
    digest_key: hmac::Key,
}

impl std::fmt::Debug for TlsKey {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("TlsKey").finish_non_exhaustive()
    }
}

impl TlsKey {
    /// Derives the key from the cluster's secret.
    pub(super) fn new(secret: &[u8; 32]) -> Result<TlsKey, Error> {
        let provider = Arc::new(rustls::crypto::aws_lc_rs::default_provider());
        let private = PrivatePkcs8KeyDer::from([&PKCS8_PREFIX[..], secret].concat());
        let signer = provider.key_provider.load_private_key(private.into())?;
        let public = signer.public_key().ok_or_else(|| Error::General("no public key".to_owned()))?.to_vec();
        let key = Arc::new(CertifiedKey::new(vec![public.clone().into()], signer));
        let verifier = Arc::new(SameKey { public, algorithms: provider.signature_verification_algorithms });
        let client = ClientConfig::builder_with_provider(Arc::clone(&provider))
            .with_protocol_versions(&[&rustls::version::TLS13])?
            .dangerous()
            .with_custom_certificate_verifier(verifier.clone())
            .with_client_cert_resolver(Arc::new(AlwaysResolvesClientRawPublicKeys::new(Arc::clone(&key))));
        let mut server = ServerConfig::builder_with_provider(provider)
            .with_protocol_versions(&[&rustls::version::TLS13])?
            .with_client_cert_verifier(verifier)
            .with_cert_resolver(Arc::new(AlwaysResolvesServerRawPublicKeys::new(key)));
        server.send_tls13_tickets = 0;
        let derived = hmac::sign(&hmac::Key::new(hmac::HMAC_SHA256, secret), b"digests of settings");
        let digest_key = hmac::Key::new(hmac::HMAC_SHA256, derived.as_ref());
        Ok(TlsKey { connector: Arc::new(client).into(), acceptor: Arc::new(server).into(), digest_key })
    }
}

impl NodeKey for TlsKey {
    fn digest(&self, text: &str) -> String {
        let sign = |text: &str| URL_SAFE_NO_PAD.encode(hmac::sign(&self.digest_key, text.as_bytes()));
        format!("{}:{}", &sign("")[..8], sign(text))
    }

    fn connect(&self, socket: TcpStream) -> Handshake<'_, Box<dyn DuplexStream>> {
        Box::pin(async move {
            let name = ServerName::from(socket.peer_addr()?.ip());
            Ok(boxed(self.connector.connect(name, socket).await?.into()))
        })
    }

    fn accept(&self, socket: TcpStream) -> Handshake<'_, Box<dyn DuplexStream>> {
        Box::pin(async move { Ok(boxed(self.acceptor.accept(socket).await?.into())) })
    }
}

fn boxed(stream: TlsStream<TcpStream>) -> Box<dyn DuplexStream> {
    Box::new(stream)
}

/// Accepts only a peer that has this node's own key.
#[derive(Debug)]
struct SameKey {
    public: Vec<u8>,
    algorithms: WebPkiSupportedAlgorithms,
}

impl SameKey {
    fn check(&self, key: &[u8]) -> Result<(), Error> {
        if key == self.public { Ok(()) } else { Err(CertificateError::UnknownIssuer.into()) }
    }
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
            _: &CertificateDer<'_>,
            signature: &DigitallySignedStruct,
        ) -> Result<HandshakeSignatureValid, Error> {
            let key = SubjectPublicKeyInfoDer::from(&self.public[..]);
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

impl ServerCertVerifier for SameKey {
    fn verify_server_cert(
        &self,
        key: &CertificateDer<'_>,
        _: &[CertificateDer<'_>],
        _: &ServerName<'_>,
        _: &[u8],
        _: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        self.check(key).map(|()| ServerCertVerified::assertion())
    }

    signature_checks!();
}

impl ClientCertVerifier for SameKey {
    fn root_hint_subjects(&self) -> &[DistinguishedName] {
        &[]
    }

    fn verify_client_cert(
        &self,
        key: &CertificateDer<'_>,
        _: &[CertificateDer<'_>],
        _: UnixTime,
    ) -> Result<ClientCertVerified, Error> {
        self.check(key).map(|()| ClientCertVerified::assertion())
    }

    signature_checks!();
}

#[cfg(test)]
mod tests {
    use super::*;
    use tokio::net::TcpListener;

    /// Whether the client and the server complete their handshakes.
    async fn handshake(client: TlsKey, server: TlsKey) -> (bool, bool) {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let socket = TcpStream::connect(listener.local_addr().unwrap()).await.unwrap();
        let accepted = listener.accept().await.unwrap().0;
        let (client, server) = tokio::join!(client.connect(socket), server.accept(accepted));
        (client.is_ok(), server.is_ok())
    }

    #[tokio::test]
    async fn c_33_both_ends_need_the_secret_of_the_cluster() {
        let key = |byte| TlsKey::new(&[byte; 32]).unwrap();
        assert_eq!(handshake(key(1), key(1)).await, (true, true));
        assert_eq!(handshake(key(1), key(2)).await, (false, false));

        // An intruder that trusts the cluster's public key, and presents a key of its own.
        let mut intruder = ClientConfig::clone(key(1).connector.config());
        intruder.client_auth_cert_resolver = Arc::clone(&key(2).connector.config().client_auth_cert_resolver);
        let intruder = TlsKey { connector: Arc::new(intruder).into(), ..key(2) };
        assert!(!handshake(intruder, key(1)).await.1);
    }
}
