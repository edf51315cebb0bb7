//! Negotiates TLS and logs in. `tokio-postgres` does the same for SQL, but cannot ask for a replication connection.

use super::error::{SessionError, malformed};
use super::frames::{Frame, FrameReader};
use super::{Session, SessionOptions, send};
use crate::address::Address;
use crate::error::invalid;
use crate::server::Server;
use crate::transport::{Socket, Transport};
use bytes::{Buf, Bytes, BytesMut};
use postgres_protocol::authentication::md5_hash;
use postgres_protocol::authentication::sasl::{self, SCRAM_SHA_256, SCRAM_SHA_256_PLUS, ScramSha256};
use postgres_protocol::message::frontend;
use std::io::{self, ErrorKind};
use std::sync::Arc;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio_postgres::config::{ChannelBinding, SslMode, SslNegotiation};
use tokio_postgres::tls::TlsConnect;

// The kinds of authentication requests.
const OK: i32 = 0;
const CLEARTEXT: i32 = 3;
const MD5: i32 = 5;
const SASL: i32 = 10;
const SASL_CONTINUE: i32 = 11;
const SASL_FINAL: i32 = 12;

pub(super) async fn log_in(address: &Arc<Address>, options: SessionOptions) -> Result<Session, SessionError> {
    let server = &address.servers[options.server];
    let (transport, peer) = Transport::connect(server, address.socket)
        .await
        .map_err(|error| io::Error::other(format!("cannot connect: {error}")))?;
    let (socket, certificate_hash) = secure(address, server, transport).await?;
    let (reader, writer) = tokio::io::split(socket);
    let mut session = Session {
        reader: FrameReader::new(reader, options.max_message_bytes),
        writer,
        address: Arc::clone(address),
        server: options.server,
        peer,
        backend_key: [0; 2],
        refusal: None,
        warning: None,
        column_types: Vec::new(),
    };
    let parameters = [
        ("user", server.config.get_user()),
        ("database", server.config.get_dbname()),
        ("application_name", server.config.get_application_name()),
        ("options", server.config.get_options()),
        ("client_encoding", Some("UTF8")),
        ("replication", options.replicates.then_some("database")),
    ];
    let parameters = Vec::from_iter(parameters.into_iter().filter_map(|(name, value)| Some((name, value?))));
    send(&mut session.writer, |out| frontend::startup_message(parameters, out)).await?;
    session.authenticate(certificate_hash, options.needs_password).await?;
    loop {
        let Frame { tag, mut body, .. } = session.next_unless_error().await?;
        match tag {
            b'K' if body.len() == 8 => session.backend_key = [body.get_i32(), body.get_i32()],
            b'Z' => return Ok(session),
            _ => {}
        }
    }
}

/// Applies `sslmode`. Also returns the hash of the server's certificate, for channel binding.
pub(super) async fn secure(
    address: &Address,
    server: &Server,
    mut transport: Transport,
) -> io::Result<(Box<dyn Socket>, Option<Vec<u8>>)> {
    let mode = server.config.get_ssl_mode();
    if mode == SslMode::Disable {
        return Ok((Box::new(transport), None));
    }
    if server.config.get_ssl_negotiation() != SslNegotiation::Direct {
        let mut request = BytesMut::new();
        frontend::ssl_request(&mut request);
        transport.write_all(&request).await?;
        // Exactly one byte is read, so nothing from before the handshake can pass for encrypted data.
        match transport.read_u8().await? {
            b'S' => {}
            b'N' if mode == SslMode::Prefer => return Ok((Box::new(transport), None)),
            b'N' => return Err(invalid("the server does not offer TLS; check sslmode")),
            _ => return Err(malformed()),
        }
    }
    let stream =
        address.tls.handshake(&server.host).connect(transport).await.map_err(|error| match error.kind() {
            ErrorKind::InvalidData => invalid(format!("{error}; check sslmode and sslrootcert")),
            _ => error,
        })?;
    let hash = stream.certificate_hash();
    Ok((Box::new(stream), hash))
}

impl Session {
    pub(super) async fn next_unless_error(&mut self) -> Result<Frame, SessionError> {
        loop {
            match self.reader.next().await? {
                Frame { tag: b'E', body, .. } => return Err(SessionError::of_server(&body)),
                Frame { tag: b'N', .. } => {}
                frame => return Ok(frame),
            }
        }
    }

    async fn authenticate(
        &mut self,
        certificate_hash: Option<Vec<u8>>,
        needs_password: bool,
    ) -> Result<(), SessionError> {
        let (kind, body) = self.authentication_request().await?;
        let wish = self.server().config.get_channel_binding();
        let offers =
            |name: &str| kind == SASL && body.split(|byte| *byte == 0).any(|one| one == name.as_bytes());
        let (mechanism, binding) = match certificate_hash.filter(|_| wish != ChannelBinding::Disable) {
            Some(hash) if offers(SCRAM_SHA_256_PLUS) => {
                (SCRAM_SHA_256_PLUS, sasl::ChannelBinding::tls_server_end_point(hash))
            }
            _ if wish == ChannelBinding::Require => {
                return Err(invalid("channel_binding=require needs TLS and SCRAM authentication").into());
            }
            Some(_) => (SCRAM_SHA_256, sasl::ChannelBinding::unrequested()),
            None => (SCRAM_SHA_256, sasl::ChannelBinding::unsupported()),
        };
        match kind {
            OK if needs_password => {
                return Err(io::Error::new(
                    ErrorKind::Unsupported,
                    "the server has not asked for the password",
                )
                .into());
            }
            OK => return Ok(()),
            CLEARTEXT | MD5 => {
                let mut password = self.password()?;
                if kind == MD5 {
                    let user = self.server().config.get_user().unwrap_or_default();
                    let salt = body[..].try_into().map_err(|_| malformed())?;
                    password = md5_hash(user.as_bytes(), password.as_bytes(), salt);
                }
                send(&mut self.writer, |out| frontend::password_message(password.as_bytes(), out)).await?;
            }
            SASL if offers(mechanism) => self.scram(mechanism, binding).await?,
            _ => {
                return Err(invalid(
                    "pg_hba.conf asks for an unsupported login method: use scram-sha-256 or cert",
                )
                .into());
            }
        }
        self.expect_request(OK).await.map(drop)
    }

    async fn scram(&mut self, mechanism: &str, binding: sasl::ChannelBinding) -> Result<(), SessionError> {
        let mut scram = ScramSha256::new(self.password()?.as_bytes(), binding);
        send(&mut self.writer, |out| frontend::sasl_initial_response(mechanism, scram.message(), out))
            .await?;
        let challenge = self.expect_request(SASL_CONTINUE).await?;
        // The server chooses how long hashing the password takes.
        let hashing = tokio::task::spawn_blocking(move || scram.update(&challenge).map(|()| scram));
        let mut scram = hashing.await.map_err(io::Error::other)??;
        send(&mut self.writer, |out| frontend::sasl_response(scram.message(), out)).await?;
        Ok(scram.finish(&self.expect_request(SASL_FINAL).await?)?)
    }

    fn password(&self) -> io::Result<String> {
        let password = self.address.password_for(self.server())?;
        password.ok_or_else(|| io::Error::new(ErrorKind::PermissionDenied, "the server asks for a password"))
    }

    async fn authentication_request(&mut self) -> Result<(i32, Bytes), SessionError> {
        match self.next_unless_error().await? {
            Frame { tag: b'R', mut body, .. } if body.len() >= 4 => Ok((body.get_i32(), body)),
            _ => Err(malformed().into()),
        }
    }

    async fn expect_request(&mut self, expected: i32) -> Result<Bytes, SessionError> {
        let (kind, body) = self.authentication_request().await?;
        if kind == expected { Ok(body) } else { Err(malformed().into()) }
    }
}
