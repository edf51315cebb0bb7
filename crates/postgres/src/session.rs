//! An asynchronous connection that speaks only the simple query protocol, so that it can also replicate.

mod error;
mod frames;
mod login;
mod replication;

pub use error::SessionError;
pub use replication::{ReplicationStream, WalMessage};

use crate::address::Address;
use crate::server::Server;
use crate::transport::{Peer, Socket, Transport};
use bytes::{Buf, Bytes, BytesMut};
use error::malformed;
use frames::{Frame, FrameReader};
use postgres_protocol::message::frontend;
use std::io;
use std::sync::Arc;
use std::time::Duration;
use tokio::io::{AsyncWriteExt, WriteHalf};
use tokio::time::timeout;

const CANCEL_TIMEOUT: Duration = Duration::from_secs(1);

/// How a session is opened.
#[derive(Clone, Copy, Debug)]
pub struct SessionOptions {
    /// The index in [`Address::servers`].
    pub server: usize,
    /// Whether the session also takes the commands of logical replication.
    pub replicates: bool,
    /// Refuses a server that lets the session in without its password, because it trusts this machine.
    pub needs_password: bool,
    /// Of a larger message, only the beginning is kept.
    pub max_message_bytes: usize,
}

/// A connection. After an error that is not the server's, or after a cancelled call, it must be dropped.
pub struct Session {
    reader: FrameReader,
    writer: WriteHalf<Box<dyn Socket>>,
    address: Arc<Address>,
    server: usize,
    peer: Peer,
    /// The process id and the secret that a cancellation needs.
    backend_key: [i32; 2],
    /// The error of the current query, which is reported when the server is ready again.
    refusal: Option<SessionError>,
    /// The last warning of the current query.
    warning: Option<String>,
    column_types: Vec<u32>,
}

/// A part of the response to a query.
#[derive(Debug)]
pub enum Response {
    /// The rows of the next statement follow, with new [`Session::column_types`].
    Columns,
    /// One row.
    Row(DataRow),
    /// All statements have succeeded.
    End,
}

/// A row in text format.
#[derive(Debug)]
pub struct DataRow {
    body: Bytes,
    /// Whether it exceeded [`SessionOptions::max_message_bytes`], and so has only its first values.
    pub is_truncated: bool,
}

impl Session {
    /// Connects and logs in.
    pub async fn open(address: &Arc<Address>, options: SessionOptions) -> Result<Session, SessionError> {
        let limit = address.connect_timeout;
        let opened = timeout(limit, login::log_in(address, options)).await;
        opened.map_err(|_| io::Error::other(format!("no connection within {limit:?}")))?
    }

    /// Runs statements whose result is small. After `limit`, the server is told to cancel them.
    pub async fn query(&mut self, sql: &str, limit: Duration) -> Result<Vec<DataRow>, SessionError> {
        let exchange = async {
            self.send_query(sql).await?;
            let mut rows = Vec::new();
            loop {
                match self.response().await? {
                    Response::Columns => {}
                    Response::Row(row) => rows.push(row),
                    Response::End => return Ok(rows),
                }
            }
        };
        if let Ok(result) = timeout(limit, exchange).await {
            return result;
        }
        // A backend that waits for its standby does not notice a closed connection, so such backends would pile up.
        drop(timeout(CANCEL_TIMEOUT, self.cancel()).await);
        Err(io::Error::other(format!("no response within {limit:?}; it may be waiting for its standby"))
            .into())
    }

    /// The last warning of the last query. A commit with a warning may not have reached the standby.
    pub fn warning(&self) -> Option<&str> {
        self.warning.as_deref()
    }

    /// The type OIDs of the latest result. A domain appears as its base type.
    pub fn column_types(&self) -> &[u32] {
        &self.column_types
    }

    /// Sends statements. The caller then reads each [`Session::response`], and so decides how fast rows arrive.
    pub async fn send_query(&mut self, sql: &str) -> Result<(), SessionError> {
        self.warning = None;
        Ok(send(&mut self.writer, |out| frontend::query(sql, out)).await?)
    }

    /// Waits for the next part of the response. Cancelling this call loses nothing.
    pub async fn response(&mut self) -> Result<Response, SessionError> {
        loop {
            if let Some(response) = self.buffered_response()? {
                return Ok(response);
            }
            if let Err(error) = self.reader.fill().await {
                return Err(self.refusal.take().unwrap_or(error.into()));
            }
        }
    }

    /// As [`Session::response`], if that has already been received.
    pub fn buffered_response(&mut self) -> Result<Option<Response>, SessionError> {
        while let Some(Frame { tag, body, is_truncated }) = self.reader.buffered()? {
            match tag {
                b'T' => {
                    self.column_types = column_types(&body).ok_or_else(malformed)?;
                    return Ok(Some(Response::Columns));
                }
                b'D' => return Ok(Some(Response::Row(DataRow { body, is_truncated }))),
                b'Z' => return self.refusal.take().map_or(Ok(Some(Response::End)), Err),
                b'E' => self.refusal = Some(SessionError::of_server(&body)),
                b'N' if error::is_warning(&body) => {
                    self.warning = Some(SessionError::of_server(&body).to_string())
                }
                _ => {}
            }
        }
        Ok(None)
    }

    fn server(&self) -> &Server {
        &self.address.servers[self.server]
    }

    async fn cancel(&mut self) -> io::Result<()> {
        let transport = Transport::for_cancellation(&self.peer).await?;
        let (mut socket, _) =
            login::secure(&self.address, &self.address.servers[self.server], transport).await?;
        let [process_id, secret] = self.backend_key;
        let mut request = BytesMut::new();
        frontend::cancel_request(process_id, secret, &mut request);
        socket.write_all(&request).await?;
        socket.flush().await?;
        socket.shutdown().await
    }
}

impl std::fmt::Debug for Session {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "Session({})", self.server())
    }
}

impl DataRow {
    /// The text of each column; none for a null.
    pub fn values(&self) -> io::Result<Vec<Option<&str>>> {
        let mut rest = &self.body[..];
        let count = usize::from(rest.try_get_u16()?);
        let value = |_| match usize::try_from(rest.try_get_i32().ok()?) {
            Ok(length) => str::from_utf8(rest.split_off(..length)?).ok().map(Some),
            Err(_) => Some(None),
        };
        let values = Vec::from_iter((0..count).map_while(value));
        if values.len() == count || self.is_truncated { Ok(values) } else { Err(malformed()) }
    }
}

/// Reads a RowDescription.
fn column_types(mut rest: &[u8]) -> Option<Vec<u32>> {
    let count = rest.try_get_u16().ok()?;
    let column = |_| {
        let _name = rest.split_off(..rest.iter().position(|byte| *byte == 0)?)?;
        let _terminator_table_and_number = rest.split_off(..7)?;
        let type_oid = rest.try_get_u32().ok()?;
        let _size_modifier_and_format = rest.split_off(..8)?;
        Some(type_oid)
    };
    (0..count).map(column).collect()
}

async fn send(
    writer: &mut WriteHalf<Box<dyn Socket>>,
    encode: impl FnOnce(&mut BytesMut) -> io::Result<()>,
) -> io::Result<()> {
    let mut message = BytesMut::new();
    encode(&mut message)?;
    writer.write_all(&message).await?;
    writer.flush().await
}
