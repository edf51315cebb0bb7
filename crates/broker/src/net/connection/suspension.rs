//! Decides whether a connection survives a takeover, and takes it apart if it does.
//!
//! A connection survives unless it has a pending request that must not run twice. The outcome of such a request is
//! unknown, so the client has to handle it as it would a crash.

use super::{CloseReason, Connection, ReadState};
use crate::net::RequestHandler;
use crate::net::request_reader::{ReadError, RequestReader};
use crate::net::takeover::KeptState;
use bytes::{BufMut, BytesMut};
use std::sync::Arc;
use std::task::{Context, Poll, Waker};
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::sync::watch;

/// The maximum bytes of pending requests that a connection carries into the next role. They are not charged to any
/// budget in between. Requests that have not begun need no limit here, because at most one of them is large.
const MAX_KEPT_BYTES: usize = 128 << 10;

impl<H, R, W> Connection<H, R, W>
where
    H: RequestHandler,
    R: AsyncRead + Unpin + Send + 'static,
    W: AsyncWrite + Unpin,
{
    /// As [`Connection::serve`], but returns the source and the state if a takeover keeps the connection.
    pub(in crate::net) async fn serve_or_keep(
        mut self,
        stop: watch::Receiver<bool>,
    ) -> Result<(R, KeptState<H::Session>), CloseReason> {
        let reason = self.run(stop).await;
        if matches!(reason, CloseReason::Takeover)
            && let Some(kept) = self.suspend()
        {
            self.handler.close(&self.session);
            return Ok(kept);
        }
        self.close().await;
        Err(reason)
    }

    /// Must be called between two steps, when no response is half written.
    fn suspend(&mut self) -> Option<(R, KeptState<H::Session>)> {
        let mut unanswered = self.unanswered_frames()?;
        let session = self.handler.detach(&self.session)?;
        let reader = self.take_reader()?;
        let bounds = Arc::clone(reader.bounds());
        let (source, unread) = reader.into_unread();
        unanswered.extend_from_slice(&unread);
        Some((source, KeptState { info: self.info.clone(), session, bounds, unanswered }))
    }

    /// The pending and queued requests as the client has sent them. None if one of them must not begin again.
    fn unanswered_frames(&self) -> Option<BytesMut> {
        let pending: Vec<_> =
            self.pending.iter().map(|request| request.repeatable.as_ref()).collect::<Option<_>>()?;
        if pending.iter().map(|request| request.len()).sum::<usize>() > MAX_KEPT_BYTES {
            return None;
        }
        let mut frames = BytesMut::new();
        for request in pending.into_iter().chain(self.queue.iter().map(|request| &request.bytes)) {
            frames.put_u32(request.len() as u32);
            frames.extend_from_slice(request);
        }
        Some(frames)
    }

    fn take_reader(&mut self) -> Option<RequestReader<R>> {
        match std::mem::replace(&mut self.read_state, ReadState::Ended) {
            ReadState::Idle(reader) | ReadState::Large(reader, _) => Some(reader),
            ReadState::Reading(mut reading) => {
                match reading.as_mut().poll(&mut Context::from_waker(Waker::noop())) {
                    Poll::Ready((reader, Err(ReadError::Takeover))) => Some(reader),
                    Poll::Ready(_) | Poll::Pending => None,
                }
            }
            ReadState::Ended => None,
        }
    }
}
