//! A socket with or without TLS, blocking or not. Unlike the stream of rustls, it reads while a write is blocked, and
//! it reads many TLS records with one system call, so that the load program uses little CPU.

use rustls::crypto::{CryptoProvider, aws_lc_rs};
use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject;
use rustls::{ClientConfig, ClientConnection, RootCertStore};
use std::error::Error;
use std::io::{self, BufReader, ErrorKind, Read, Write};
use std::net::TcpStream;
use std::sync::Arc;

/// The size of the buffer for encrypted bytes, in each direction.
const BUFFER_BYTES: usize = 256 << 10;

pub(crate) enum Stream {
    Plain(TcpStream),
    Tls(Box<TlsStream>),
}

pub(crate) struct TlsStream {
    session: ClientConnection,
    socket: BufReader<TcpStream>,
}

impl Stream {
    /// Makes the TLS handshake on a blocking socket. It offers one cipher suite, so that all brokers do the same work.
    pub(crate) fn encrypt(mut socket: TcpStream, ca_file: &str) -> Result<Stream, Box<dyn Error>> {
        let mut roots = RootCertStore::empty();
        roots.add(CertificateDer::from_pem_file(ca_file)?)?;
        let cipher_suites = vec![aws_lc_rs::cipher_suite::TLS13_AES_256_GCM_SHA384];
        let provider = CryptoProvider { cipher_suites, ..aws_lc_rs::default_provider() };
        let config = ClientConfig::builder_with_provider(Arc::new(provider))
            .with_protocol_versions(&[&rustls::version::TLS13])?
            .with_root_certificates(roots)
            .with_no_client_auth();
        let mut session = ClientConnection::new(Arc::new(config), socket.peer_addr()?.ip().into())?;
        session.set_buffer_limit(Some(BUFFER_BYTES));
        session.complete_io(&mut socket)?;
        let socket = BufReader::with_capacity(BUFFER_BYTES, socket);
        Ok(Stream::Tls(Box::new(TlsStream { session, socket })))
    }

    pub(crate) fn socket(&self) -> &TcpStream {
        match self {
            Stream::Plain(socket) => socket,
            Stream::Tls(tls) => tls.socket.get_ref(),
        }
    }

    /// Whether a write left encrypted bytes that the non-blocking socket did not accept. A flush sends them.
    pub(crate) fn has_unsent_bytes(&self) -> bool {
        matches!(self, Stream::Tls(tls) if tls.session.wants_write())
    }
}

impl Read for Stream {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        match self {
            Stream::Plain(socket) => socket.read(buffer),
            Stream::Tls(tls) => tls.read(buffer),
        }
    }
}

impl Write for Stream {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        match self {
            Stream::Plain(socket) => socket.write(bytes),
            Stream::Tls(tls) => tls.write(bytes),
        }
    }

    fn flush(&mut self) -> io::Result<()> {
        match self {
            Stream::Plain(_) => Ok(()),
            Stream::Tls(tls) => tls.flush(),
        }
    }
}

impl TlsStream {
    /// If the result is less than the length of the buffer, no complete record remains buffered.
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let mut filled = 0;
        while filled < buffer.len() {
            match self.session.reader().read(&mut buffer[filled..]) {
                Ok(0) => break,
                Ok(count) => filled += count,
                Err(e) if e.kind() != ErrorKind::WouldBlock => return Err(e),
                Err(_) if filled > 0 && self.socket.buffer().is_empty() => break,
                Err(_) => {
                    self.session.read_tls(&mut self.socket)?;
                    self.session.process_new_packets().map_err(io::Error::other)?;
                }
            }
        }
        Ok(filled)
    }

    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.flush()?;
        let count = self.session.writer().write(bytes)?;
        match self.flush() {
            Err(e) if e.kind() != ErrorKind::WouldBlock => Err(e),
            _ => Ok(count),
        }
    }

    fn flush(&mut self) -> io::Result<()> {
        while self.session.wants_write() {
            self.session.write_tls(self.socket.get_mut())?;
        }
        Ok(())
    }
}
