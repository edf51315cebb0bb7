//! TLS to the server, by libpq's `sslmode`.

use super::error::invalid;
use futures_util::future::BoxFuture;
use ottla_tls::{Identity, Passwords, ServerVerifier, Store, Trust};
use rustls::ClientConfig;
use rustls::pki_types::ServerName;
use sha2::{Digest, Sha256, Sha384, Sha512};
use std::io;
use std::path::{Path, PathBuf};
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio_postgres::Socket;
use tokio_postgres::config::SslMode;
use tokio_postgres::tls::{ChannelBinding, MakeTlsConnect, TlsConnect, TlsStream};
use tokio_rustls::TlsConnector;
use x509_parser::oid_registry as oid;

/// `sslmode`, `sslrootcert`, `sslcert`, `sslkey`, and the home folder.
pub(super) struct TlsSettings {
    pub(super) mode: Option<String>,
    pub(super) roots: Option<String>,
    pub(super) certificate: Option<String>,
    pub(super) key: Option<String>,
    pub(super) home: Option<String>,
}

#[derive(Clone)]
pub(super) struct Tls {
    pub(super) mode: SslMode,
    connector: TlsConnector,
}

impl Tls {
    pub(super) fn new(settings: &TlsSettings) -> io::Result<Tls> {
        let (mode, verifier) = settings.verification()?;
        let provider = Arc::new(rustls::crypto::aws_lc_rs::default_provider());
        let builder = ClientConfig::builder_with_provider(provider).with_safe_default_protocol_versions();
        let builder =
            builder.map_err(invalid)?.dangerous().with_custom_certificate_verifier(Arc::new(verifier));
        let mut config = match settings.identity()? {
            Some(identity) => builder.with_client_cert_resolver(identity.resolver()),
            None => builder.with_no_client_auth(),
        };
        config.alpn_protocols = vec![b"postgresql".to_vec()];
        Ok(Tls { mode, connector: Arc::new(config).into() })
    }
}

impl TlsSettings {
    fn verification(&self) -> io::Result<(SslMode, ServerVerifier)> {
        let uses_system = self.roots.as_deref() == Some("system");
        let chain_if_known =
            || io::Result::Ok(self.trust()?.map_or(ServerVerifier::Unverified, ServerVerifier::Chain));
        let trust = || {
            self.trust()?.ok_or_else(|| invalid("this sslmode needs sslrootcert=FILE with the certificate of the CA, or sslrootcert=system"))
        };
        Ok(match self.mode.as_deref() {
            None | Some("verify-full") if uses_system => {
                (SslMode::Require, ServerVerifier::ChainAndHost(Trust::of_system().map_err(invalid)?))
            }
            _ if uses_system => return Err(invalid("sslrootcert=system needs sslmode=verify-full")),
            Some("disable") => (SslMode::Disable, ServerVerifier::Unverified),
            None | Some("allow" | "prefer") => (SslMode::Prefer, chain_if_known()?),
            Some("require") => (SslMode::Require, chain_if_known()?),
            Some("verify-ca") => (SslMode::Require, ServerVerifier::Chain(trust()?)),
            Some("verify-full") => (SslMode::Require, ServerVerifier::ChainAndHost(trust()?)),
            Some(_) => {
                return Err(invalid(
                    "sslmode must be disable, allow, prefer, require, verify-ca or verify-full",
                ));
            }
        })
    }

    /// The file that a parameter names, or else libpq's default if that exists.
    fn read(&self, given: Option<&String>, default: &str) -> io::Result<Option<Store>> {
        let in_home = self.home.as_ref().map(|home| Path::new(home).join(".postgresql").join(default));
        let path = given.map(PathBuf::from).or(in_home.filter(|path| path.is_file()));
        path.map(|path| Store::read(&path).map_err(invalid)).transpose()
    }

    fn trust(&self) -> io::Result<Option<Trust>> {
        let store = self.read(self.roots.as_ref(), "root.crt")?;
        store.map(|store| Trust::of_store(&store, "").map_err(invalid)).transpose()
    }

    fn identity(&self) -> io::Result<Option<Identity>> {
        let Some(chain) = self.read(self.certificate.as_ref(), "postgresql.crt")? else { return Ok(None) };
        let key =
            self.read(self.key.as_ref(), "postgresql.key")?.ok_or_else(|| invalid("sslcert needs sslkey"))?;
        Identity::of_parts(&chain, &key, Passwords { store: "", key: "" }).map(Some).map_err(invalid)
    }
}

impl MakeTlsConnect<Socket> for Tls {
    type Stream = Stream;
    type TlsConnect = Handshake;
    type Error = io::Error;

    fn make_tls_connect(&mut self, host: &str) -> io::Result<Handshake> {
        Ok(Handshake { connector: self.connector.clone(), host: host.to_owned() })
    }
}

pub(super) struct Handshake {
    connector: TlsConnector,
    host: String,
}

impl TlsConnect<Socket> for Handshake {
    type Stream = Stream;
    type Error = io::Error;
    type Future = BoxFuture<'static, io::Result<Stream>>;

    fn connect(self, socket: Socket) -> Self::Future {
        Box::pin(async move {
            let name = ServerName::try_from(self.host).map_err(invalid)?;
            let stream = self.connector.connect(name, socket).await;
            stream.map(Stream).map_err(|error| io::Error::new(error.kind(), ottla_tls::explain(&error)))
        })
    }
}

pub(super) struct Stream(tokio_rustls::client::TlsStream<Socket>);

impl TlsStream for Stream {
    fn channel_binding(&self) -> ChannelBinding {
        let hash = self.0.get_ref().1.peer_certificates().and_then(|chain| end_point_hash(chain.first()?));
        hash.map_or_else(ChannelBinding::none, ChannelBinding::tls_server_end_point)
    }
}

/// The hash of a certificate with the function of its signature (RFC 5929). None for a signature without one.
fn end_point_hash(certificate: &[u8]) -> Option<Vec<u8>> {
    let signature = x509_parser::parse_x509_certificate(certificate).ok()?.1.signature_algorithm.algorithm;
    if [oid::OID_PKCS1_SHA256WITHRSA, oid::OID_SIG_ECDSA_WITH_SHA256].contains(&signature) {
        Some(Sha256::digest(certificate).to_vec())
    } else if [oid::OID_PKCS1_SHA384WITHRSA, oid::OID_SIG_ECDSA_WITH_SHA384].contains(&signature) {
        Some(Sha384::digest(certificate).to_vec())
    } else if [oid::OID_PKCS1_SHA512WITHRSA, oid::OID_SIG_ECDSA_WITH_SHA512].contains(&signature) {
        Some(Sha512::digest(certificate).to_vec())
    } else {
        None
    }
}

impl AsyncRead for Stream {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buf: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        Pin::new(&mut self.0).poll_read(cx, buf)
    }
}

impl AsyncWrite for Stream {
    fn poll_write(mut self: Pin<&mut Self>, cx: &mut Context<'_>, buf: &[u8]) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.0).poll_write(cx, buf)
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.0).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.0).poll_shutdown(cx)
    }
}
