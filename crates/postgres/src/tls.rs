//! TLS to the server, by libpq's `sslmode`.

use crate::error::invalid;
use crate::parameters::Settings;
use crate::transport::Transport;
use futures_util::future::BoxFuture;
use ottla_tls::{Identity, Passwords, ServerVerifier, Store, Trust};
use rustls::ClientConfig;
use rustls::pki_types::ServerName;
use sha2::{Digest, Sha256, Sha384, Sha512};
use std::io;
use std::path::PathBuf;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio_postgres::config::SslMode;
use tokio_postgres::tls::{ChannelBinding, TlsConnect, TlsStream};
use tokio_rustls::TlsConnector;
use x509_parser::oid_registry as oid;

/// The advice of `ottla_tls` names the settings of Kafka's clients. These are the ones of libpq.
const ADVICE: [(&str, &str); 4] = [
    ("set ssl.endpoint.identification.algorithm to an empty string", "use sslmode=verify-ca"),
    ("--tls-ca or ssl.truststore.location", "sslrootcert"),
    ("the truststore", "sslrootcert"),
    ("the keystore", "the server's ssl_cert_file"),
];

#[derive(Clone)]
pub(crate) struct Tls {
    pub(crate) mode: SslMode,
    connector: TlsConnector,
}

impl Tls {
    pub(crate) fn new(settings: &Settings) -> io::Result<Tls> {
        let (mode, verifier) = verification(settings)?;
        if let Some(list) =
            default_file(settings, "root.crl").filter(|_| !matches!(verifier, ServerVerifier::Unverified))
        {
            let list = list.display();
            return Err(invalid(format!(
                "{list} is not supported: remove it; certificates are not checked for revocation"
            )));
        }
        let versions = [
            (&rustls::version::TLS12, settings.get("ssl_min_protocol_version") != Some("TLSv1.3")),
            (&rustls::version::TLS13, settings.get("ssl_max_protocol_version") != Some("TLSv1.2")),
        ];
        let versions = Vec::from_iter(
            versions.into_iter().filter_map(|(version, is_allowed)| is_allowed.then_some(version)),
        );
        let provider = Arc::new(rustls::crypto::aws_lc_rs::default_provider());
        let builder = ClientConfig::builder_with_provider(provider)
            .with_protocol_versions(&versions)
            .map_err(|_| invalid("ssl_min_protocol_version is above ssl_max_protocol_version"))?;
        let builder = builder.dangerous().with_custom_certificate_verifier(Arc::new(verifier));
        let mut config = match identity(settings)? {
            Some(identity) => builder.with_client_cert_resolver(identity.resolver()),
            None => builder.with_no_client_auth(),
        };
        config.alpn_protocols = vec![b"postgresql".to_vec()];
        config.enable_sni = settings.get("sslsni") != Some("0");
        Ok(Tls { mode, connector: Arc::new(config).into() })
    }

    pub(crate) fn handshake(&self, host: &str) -> Handshake {
        Handshake { connector: self.connector.clone(), host: host.to_owned() }
    }
}

fn verification(settings: &Settings) -> io::Result<(SslMode, ServerVerifier)> {
    let uses_system = settings.get("sslrootcert") == Some("system");
    let chain_if_known =
        || io::Result::Ok(trust(settings)?.map_or(ServerVerifier::Unverified, ServerVerifier::Chain));
    let required_trust = || {
        trust(settings)?.ok_or_else(|| {
            invalid("this sslmode requires sslrootcert=FILE with the CA certificate, or sslrootcert=system")
        })
    };
    // `requiressl` is the former name. Where the two disagree, the stricter one counts.
    let mode = match (settings.get("sslmode"), settings.get("requiressl")) {
        (None | Some("disable" | "allow" | "prefer"), Some("1")) if !uses_system => Some("require"),
        (mode, _) => mode,
    };
    Ok(match mode {
        None | Some("verify-full") if uses_system => {
            (SslMode::Require, ServerVerifier::ChainAndHost(Trust::of_system().map_err(invalid)?))
        }
        _ if uses_system => return Err(invalid("sslrootcert=system requires sslmode=verify-full")),
        Some("disable") => (SslMode::Disable, ServerVerifier::Unverified),
        None | Some("allow" | "prefer") => (SslMode::Prefer, chain_if_known()?),
        Some("require") => (SslMode::Require, chain_if_known()?),
        Some("verify-ca") => (SslMode::Require, ServerVerifier::Chain(required_trust()?)),
        Some(_) => (SslMode::Require, ServerVerifier::ChainAndHost(required_trust()?)),
    })
}

fn default_file(settings: &Settings, name: &str) -> Option<PathBuf> {
    Some(settings.home.as_ref()?.join(".postgresql").join(name)).filter(|path| path.is_file())
}

/// The file that a parameter names, or else libpq's default if that exists.
fn read(settings: &Settings, keyword: &str, default: &str) -> io::Result<Option<Store>> {
    let path = settings.get(keyword).map(PathBuf::from).or_else(|| default_file(settings, default));
    path.map(|path| Store::read(&path).map_err(invalid)).transpose()
}

fn trust(settings: &Settings) -> io::Result<Option<Trust>> {
    let store = read(settings, "sslrootcert", "root.crt")?;
    store.map(|store| Trust::of_store(&store, "").map_err(invalid)).transpose()
}

fn identity(settings: &Settings) -> io::Result<Option<Identity>> {
    if settings.get("sslcertmode") == Some("disable") {
        return Ok(None);
    }
    let Some(chain) = read(settings, "sslcert", "postgresql.crt")? else { return Ok(None) };
    let key =
        read(settings, "sslkey", "postgresql.key")?.ok_or_else(|| invalid("sslcert requires sslkey"))?;
    Identity::of_parts(&chain, &key, Passwords { store: "", key: "" }).map(Some).map_err(invalid)
}

fn explain(error: &io::Error) -> io::Error {
    let text = ADVICE
        .iter()
        .fold(ottla_tls::explain(error), |text, (of_kafka, of_libpq)| text.replace(of_kafka, of_libpq));
    io::Error::new(error.kind(), text)
}

pub(crate) struct Handshake {
    connector: TlsConnector,
    host: String,
}

impl TlsConnect<Transport> for Handshake {
    type Stream = Stream;
    type Error = io::Error;
    type Future = BoxFuture<'static, io::Result<Stream>>;

    fn connect(self, socket: Transport) -> Self::Future {
        Box::pin(async move {
            let name = ServerName::try_from(self.host).map_err(invalid)?;
            let stream = self.connector.connect(name, socket).await;
            stream.map(Stream).map_err(|error| explain(&error))
        })
    }
}

pub(crate) struct Stream(tokio_rustls::client::TlsStream<Transport>);

impl Stream {
    pub(crate) fn certificate_hash(&self) -> Option<Vec<u8>> {
        end_point_hash(self.0.get_ref().1.peer_certificates()?.first()?)
    }
}

impl TlsStream for Stream {
    fn channel_binding(&self) -> ChannelBinding {
        self.certificate_hash().map_or_else(ChannelBinding::none, ChannelBinding::tls_server_end_point)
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
        let (transport, _) = self.0.get_mut();
        // A server takes the alert `close_notify` for the end of the connection.
        if transport.awaits_close {
            return Pin::new(transport).poll_shutdown(cx);
        }
        Pin::new(&mut self.0).poll_shutdown(cx)
    }
}
