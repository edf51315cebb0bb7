//! A session after START_REPLICATION: the server sends WAL, and the client reports its progress.

use super::error::{SessionError, is_warning, malformed};
use super::frames::{Frame, FrameReader};
use super::{Session, send};
use crate::transport::Socket;
use bytes::{Buf, BufMut, Bytes, BytesMut};
use postgres_protocol::message::frontend::CopyData;
use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::time::Duration;
use tokio::io::WriteHalf;
use tokio::sync::{Notify, watch};
use tokio::task::AbortHandle;
use tokio::time::{Instant, sleep, timeout, timeout_at};

/// It must be well below the connection's `wal_sender_timeout`.
const STATUS_INTERVAL: Duration = Duration::from_secs(2);
/// Each periodic status asks for a reply, but a server that is decoding a huge transaction is slow to send it.
const MAX_SILENCE: Duration = Duration::from_secs(120);
/// The SQLSTATE of the warning with which PostgreSQL 18 skips the rows of a missing publication.
const NOT_IN_PREREQUISITE_STATE: &str = "55000";

/// A message of the output plugin.
#[derive(Debug)]
pub struct WalMessage {
    /// Its bytes, or only the first ones.
    pub data: Bytes,
    /// Whether it exceeded [`super::SessionOptions::max_message_bytes`].
    pub is_truncated: bool,
}

/// Receives WAL. A task of its own reports to the server, so the connection survives while the caller is not reading.
pub struct ReplicationStream {
    reader: FrameReader,
    last_read: Instant,
    progress: Arc<Progress>,
    reporter: AbortHandle,
}

#[derive(Default)]
struct Progress {
    received: AtomicU64,
    reply_requested: Notify,
}

impl Session {
    /// Sends a START_REPLICATION command. Each LSN that arrives in `confirmed` advances the slot.
    pub async fn replicate(
        mut self,
        command: &str,
        confirmed: watch::Receiver<u64>,
    ) -> Result<ReplicationStream, SessionError> {
        self.send_query(command).await?;
        while timeout(MAX_SILENCE, self.next_unless_error()).await.map_err(|_| silent())??.tag != b'W' {}
        let progress = Arc::<Progress>::default();
        let reporter = tokio::spawn(report(self.writer, Arc::clone(&progress), confirmed)).abort_handle();
        Ok(ReplicationStream { reader: self.reader, last_read: Instant::now(), progress, reporter })
    }
}

impl ReplicationStream {
    /// The server has sent everything before this LSN.
    pub fn received(&self) -> u64 {
        self.progress.received.load(Relaxed)
    }

    /// Waits for more bytes. Cancelling this call loses nothing.
    pub async fn fill(&mut self) -> Result<(), SessionError> {
        timeout_at(self.last_read + MAX_SILENCE, self.reader.fill()).await.map_err(|_| silent())??;
        self.last_read = Instant::now();
        Ok(())
    }

    /// The next message, if it has been received.
    pub fn buffered(&mut self) -> Result<Option<WalMessage>, SessionError> {
        while let Some(Frame { tag, body, is_truncated }) = self.reader.buffered()? {
            match (tag, &body[..]) {
                // XLogData has two LSNs and a time before its data.
                (b'd', [b'w', rest @ ..]) if rest.len() >= 24 => {
                    self.note_received(rest);
                    return Ok(Some(WalMessage { data: body.slice(25..), is_truncated }));
                }
                // A keepalive has one LSN and a time.
                (b'd', [b'k', rest @ .., wants_reply]) if rest.len() == 16 => {
                    self.note_received(rest);
                    if *wants_reply != 0 {
                        self.progress.reply_requested.notify_one();
                    }
                }
                (b'E', _) => return Err(SessionError::of_server(&body)),
                (b'N', _) => {
                    let notice = SessionError::of_server(&body);
                    if is_warning(&body) && notice.code() == Some(NOT_IN_PREREQUISITE_STATE) {
                        return Err(notice);
                    }
                }
                (b'S', _) => {}
                (b'c' | b'C', _) => return Err(io::Error::other("the server is shutting down").into()),
                _ => return Err(malformed().into()),
            }
        }
        Ok(None)
    }

    fn note_received(&self, mut fields: &[u8]) {
        self.progress.received.fetch_max(fields.get_u64(), Relaxed);
    }
}

impl Drop for ReplicationStream {
    fn drop(&mut self) {
        self.reporter.abort();
    }
}

fn silent() -> io::Error {
    io::Error::other(format!("the server has sent nothing for {MAX_SILENCE:?}"))
}

/// Ends when the connection fails, which the reader notices too.
async fn report(
    mut writer: WriteHalf<Box<dyn Socket>>,
    progress: Arc<Progress>,
    mut confirmed: watch::Receiver<u64>,
) -> io::Result<()> {
    loop {
        let (confirmation, wants_reply) = tokio::select! {
            Ok(()) = confirmed.changed() => (Some(*confirmed.borrow_and_update()), false),
            () = progress.reply_requested.notified() => (None, false),
            () = sleep(STATUS_INTERVAL) => (None, true),
        };
        let statuses = |out: &mut BytesMut| {
            if let Some(lsn) = confirmation {
                put_status(lsn, lsn, false, out)?;
            }
            // A client without a flush position neither delays a shutdown nor counts as a synchronous standby.
            put_status(progress.received.load(Relaxed), 0, wants_reply, out)
        };
        send(&mut writer, statuses).await?;
    }
}

/// Encodes a standby status update, without an applied position or a time.
fn put_status(written: u64, flushed: u64, wants_reply: bool, out: &mut BytesMut) -> io::Result<()> {
    let mut status = vec![b'r'];
    for number in [written, flushed, 0, 0] {
        status.put_u64(number);
    }
    status.put_u8(wants_reply.into());
    CopyData::new(&status[..])?.write(out);
    Ok(())
}
