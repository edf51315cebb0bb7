//! One connection: requests begin in their order, and responses leave in that order.
//!
//! Like Apache Kafka, a connection answers one request after the other. Only requests that may overlap (Produce and
//! OffsetCommit) begin while earlier requests of the same kind wait for the disk. The connection reads ahead meanwhile,
//! so it notices when the client closes the connection and can drop the client's requests.
//!
//! ```text
//!   RequestReader ──▶ queue ──begin──▶ pending ──in order──▶ ResponseWriter
//!   (reads ahead up to READ_AHEAD)     (more than one request only if they may overlap)
//! ```

mod close_reason;
mod suspension;

pub(crate) use close_reason::CloseReason;

use super::request_reader::{InboundRequest, NextRequest, ReadError, RequestReader};
use super::reset::Reset;
use super::response_writer::ResponseWriter;
use super::takeover::Takeover;
use super::{
    BeginError, ConnectionInfo, Overlap, Reply, ReplyFuture, RequestBudget, RequestCharge, RequestHandler,
    SilenceWatch,
};
use crate::Limits;
use crate::observe::trace::{Arrival, Recording};
use bytes::Bytes;
use close_reason::OUT_OF_TIME;
use std::collections::VecDeque;
use std::future::poll_fn;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::sync::watch;
use tokio::time::{Instant, sleep_until, timeout};

/// Time that pending requests get after the client has closed its side of the connection.
const HANG_UP_GRACE: Duration = Duration::from_millis(500);
/// Time that each pending overlapping request gets after its connection has ended.
const LEAVE_GRACE: Duration = Duration::from_secs(30);
/// Bytes that the arrays of a request may take without a charge to the budget.
const UNCHARGED_BYTES: usize = 1 << 10;
/// How often a muted connection checks whether it may resume.
const UNMUTE_INTERVAL: Duration = Duration::from_millis(250);
/// How often a connection checks whether a request that is held back may begin.
const HOLD_INTERVAL: Duration = Duration::from_millis(50);
/// The connection reads ahead while its queued requests total less than this.
const READ_AHEAD: usize = 64 << 10;
/// This many commits count as one request against [`Limits::max_pipelined`].
const COMMITS_PER_PLACE: usize = 8;

type ReadFuture<R> = Pin<Box<dyn Future<Output = (RequestReader<R>, Result<NextRequest, ReadError>)> + Send>>;

/// What the reading half does.
enum ReadState<R> {
    /// It does not read, because enough requests wait.
    Idle(RequestReader<R>),
    /// It has the first bytes of a large request, and reads the rest only once that request may begin.
    Large(RequestReader<R>, Bytes),
    /// It reads.
    Reading(ReadFuture<R>),
    /// The client has closed its side.
    Ended,
}

/// A request that has begun, with its trace record if it has one.
struct PendingRequest {
    progress: Progress,
    /// The request, if the node may answer it again in its next role.
    repeatable: Option<Bytes>,
    recording: Option<Box<Recording>>,
}

/// How far a pending request is. A reply can be ready before the replies of earlier requests are.
enum Progress {
    Running(ReplyFuture),
    Done(Reply),
}

/// A reply that may be sent now, with the trace record of its request.
type CompletedRequest = (Reply, Option<Box<Recording>>);

/// A connection that is served.
pub(crate) struct Connection<H: RequestHandler, R, W> {
    handler: Arc<H>,
    session: H::Session,
    limits: Arc<Limits>,
    info: ConnectionInfo,
    budget: Arc<RequestBudget>,
    read_state: ReadState<R>,
    queue: VecDeque<InboundRequest>,
    pending: VecDeque<PendingRequest>,
    /// The kind of the request that began last, if it may overlap with the next one.
    overlap: Option<Overlap>,
    writer: ResponseWriter<W>,
    /// The deadline of the pending requests, once the client has left or the broker stops.
    deadline: Option<Instant>,
    /// No request begins before this time.
    muted_until: Option<Instant>,
    /// [`RequestHandler::unmutes`] when the connection was muted.
    unmutes: u64,
    silence_watch: Option<SilenceWatch>,
    stopping: bool,
    takeover: Takeover,
    reset: Reset,
}

impl<H, R, W> Connection<H, R, W>
where
    H: RequestHandler,
    R: AsyncRead + Unpin + Send + 'static,
    W: AsyncWrite + Unpin,
{
    pub(crate) fn new(
        handler: Arc<H>,
        limits: Arc<Limits>,
        info: ConnectionInfo,
        reader: RequestReader<R>,
        writer: ResponseWriter<W>,
    ) -> Self {
        let session = handler.open(&info, reader.bounds());
        Connection { limits, ..Connection::with_session(handler, info, session, reader, writer) }
    }

    pub(super) fn with_session(
        handler: Arc<H>,
        info: ConnectionInfo,
        session: H::Session,
        reader: RequestReader<R>,
        writer: ResponseWriter<W>,
    ) -> Self {
        Connection {
            session,
            handler,
            limits: Arc::clone(reader.limits()),
            info,
            budget: Arc::clone(reader.budget()),
            takeover: reader.takeover().clone(),
            read_state: ReadState::Idle(reader),
            queue: VecDeque::new(),
            pending: VecDeque::new(),
            overlap: None,
            writer,
            deadline: None,
            muted_until: None,
            unmutes: 0,
            silence_watch: None,
            stopping: false,
            reset: Reset::default(),
        }
    }

    /// Lets the responses decide how the socket is closed.
    pub(super) fn with_reset(self, reset: Reset) -> Self {
        Connection { reset, ..self }
    }

    /// Serves until the client leaves or violates the protocol, or `stop` becomes true. Returns the reason.
    pub(crate) async fn serve(mut self, stop: watch::Receiver<bool>) -> CloseReason {
        let reason = self.run(stop).await;
        self.close().await;
        reason
    }

    async fn run(&mut self, mut stop: watch::Receiver<bool>) -> CloseReason {
        loop {
            if let Err(reason) = self.step(&mut stop).await {
                return reason;
            }
            if self.takeover.has_begun() {
                self.stopping = true;
                return CloseReason::Takeover;
            }
        }
    }

    /// Ends the session, and waits for pending requests that may overlap. Their data goes to the disk although the
    /// client has left, and must stay charged to the budget until it is there.
    async fn close(self) {
        self.handler.close(&self.session);
        let Connection { pending, overlap, stopping, .. } = self;
        for pending in pending.into_iter().filter(|_| overlap.is_some() && !stopping) {
            if let Progress::Running(reply) = pending.progress {
                drop(timeout(LEAVE_GRACE, reply).await);
            }
        }
    }

    /// Waits for one event and handles it.
    async fn step(&mut self, stop: &mut watch::Receiver<bool>) -> Result<(), CloseReason> {
        self.begin_requests().await?;
        self.continue_reading();
        if self.pending.is_empty() && (self.stopping || matches!(self.read_state, ReadState::Ended)) {
            let why = if self.stopping {
                "the broker is shutting down"
            } else {
                "the client closed the connection"
            };
            return Err(CloseReason::Normal(why));
        }
        let deadline = self.deadline;
        let muted = self.muted_until;
        tokio::select! {
            biased;
            completed = next_replies(&mut self.pending), if !self.pending.is_empty() => self.send(completed).await,
            (reader, next) = read(&mut self.read_state) => self.received(reader, next),
            () = stopped(stop), if !self.stopping => {
                self.stopping = true;
                self.deadline = Some(Instant::now() + self.limits.stop_grace);
                Ok(())
            }
            () = reached(deadline), if deadline.is_some() => {
                Err(CloseReason::Normal(OUT_OF_TIME))
            }
            () = unmuted(&*self.handler, self.unmutes, muted), if muted.is_some() => {
                self.muted_until = None;
                Ok(())
            }
            why = watched(&mut self.silence_watch) => Err(CloseReason::Normal(why)),
        }
    }

    /// Begins the requests at the head of the queue that may begin.
    async fn begin_requests(&mut self) -> Result<(), CloseReason> {
        while let Some(next) = self.queue.front().filter(|next| !self.stopping && self.may_begin(&next.bytes))
        {
            let admission = self.handler.admit_request(&next.bytes);
            if admission.is_none() && !matches!(self.read_state, ReadState::Ended) {
                self.mute(HOLD_INTERVAL);
                break;
            }
            let Some(InboundRequest { bytes, mut charge, received }) = self.queue.pop_front() else { break };
            self.overlap = self.handler.overlap(&bytes);
            self.reset.note_request(&bytes);
            let repeatable = self.handler.may_repeat(&self.session, &bytes).then(|| bytes.clone());
            let recording = received.and_then(|at| self.record(at, &bytes));
            let mut memory = UNCHARGED_BYTES;
            let reply = loop {
                match self.handler.begin(&mut self.session, bytes.clone(), memory, recording.as_deref()) {
                    Ok(reply) => break reply,
                    Err(BeginError::Malformed(why)) => {
                        break Box::pin(std::future::ready(Reply::Close(why)));
                    }
                    Err(BeginError::NeedsMemory) => {
                        self.pay_while_replying(&mut charge, memory * 3).await?;
                        memory *= 4;
                    }
                }
            };
            drop(bytes);
            let mut reply: ReplyFuture = Box::pin(async move {
                let reply = reply.await;
                drop(charge);
                reply
            });
            let first = poll_fn(|cx| Poll::Ready(reply.as_mut().poll(cx))).await;
            let progress = match first {
                Poll::Ready(reply) => Progress::Done(reply),
                Poll::Pending => Progress::Running(reply),
            };
            self.pending.push_back(PendingRequest { progress, repeatable, recording });
        }
        Ok(())
    }

    /// Charges the budget for the memory to decode a request. Earlier requests on this connection may hold that memory,
    /// or the budget's turn, and can only release it if they keep being polled.
    async fn pay_while_replying(
        &mut self,
        charge: &mut RequestCharge,
        bytes: usize,
    ) -> Result<(), CloseReason> {
        loop {
            let completed = tokio::select! {
                biased;
                () = self.budget.pay(charge, bytes) => return Ok(()),
                completed = next_replies(&mut self.pending), if !self.pending.is_empty() => completed,
            };
            // Boxed, so that this rare case does not enlarge every connection.
            Box::pin(self.send(completed)).await?;
        }
    }

    fn record(&self, at: std::time::Instant, frame: &Bytes) -> Option<Box<Recording>> {
        let ConnectionInfo { number: connection, peer, .. } = self.info;
        self.handler.record(&self.session, Arrival { connection, peer, at }, frame)
    }

    fn may_begin(&self, head: &[u8]) -> bool {
        // A client that has left cannot be slowed down by muting.
        if self.muted_until.is_some() && !matches!(self.read_state, ReadState::Ended) {
            return false;
        }
        self.pending.is_empty()
            || (self.overlap.is_some()
                && self.pending.len() < self.max_pending()
                && self.handler.overlap(head) == self.overlap)
    }

    fn max_pending(&self) -> usize {
        self.limits.max_pipelined * if self.overlap == Some(Overlap::Commits) { COMMITS_PER_PLACE } else { 1 }
    }

    /// Starts to read the next request, unless enough requests wait.
    fn continue_reading(&mut self) {
        let state = std::mem::replace(&mut self.read_state, ReadState::Ended);
        self.read_state = match state {
            ReadState::Idle(reader) if self.wants_more() => ReadState::Reading(Box::pin(reader.next())),
            ReadState::Large(reader, head)
                if self.queue.is_empty()
                    && self.muted_until.is_none()
                    && self.may_begin(&head)
                    && !self.stopping =>
            {
                ReadState::Reading(Box::pin(reader.rest()))
            }
            other => other,
        };
    }

    fn wants_more(&self) -> bool {
        let queued: usize = self.queue.iter().map(|request| request.bytes.len()).sum();
        !self.stopping
            && queued < READ_AHEAD
            && self.queue.len() + self.pending.len() < self.max_pending().max(2)
    }

    fn received(
        &mut self,
        reader: RequestReader<R>,
        next: Result<NextRequest, ReadError>,
    ) -> Result<(), CloseReason> {
        self.silence_watch = None;
        match next {
            Ok(NextRequest::Whole(mut request)) => {
                request.received = self.handler.is_recording().then(std::time::Instant::now);
                self.queue.push_back(request);
                self.read_state = ReadState::Idle(reader);
            }
            Ok(NextRequest::Large(head)) => self.read_state = ReadState::Large(reader, head),
            Err(ReadError::HungUp) => {
                self.read_state = ReadState::Ended;
                self.deadline.get_or_insert(Instant::now() + HANG_UP_GRACE);
            }
            Err(ReadError::Takeover) => self.read_state = ReadState::Idle(reader),
            Err(ReadError::Idle(_)) if !self.pending.is_empty() => self.read_state = ReadState::Idle(reader),
            Err(ReadError::Idle(_)) => return Err(CloseReason::Normal("idle for connections.max.idle.ms")),
            Err(other) => return Err(other.into()),
        }
        Ok(())
    }

    /// Notes for how long a reply mutes the connection, and returns the reply inside.
    fn unwrap_muted(&mut self, reply: Reply) -> Reply {
        let Reply::Muted(reply, span) = reply else { return reply };
        self.mute(span);
        *reply
    }

    fn mute(&mut self, span: Duration) {
        self.muted_until = self.muted_until.max(Some(Instant::now() + span));
        self.unmutes = self.handler.unmutes();
    }

    async fn send(&mut self, completed: Vec<CompletedRequest>) -> Result<(), CloseReason> {
        let mut refused = None;
        let mut responses = 0;
        let mut recordings = Vec::new();
        for (reply, recording) in completed {
            let reply = self.unwrap_muted(reply);
            if let Some(mut recording) = recording {
                note_reply(&mut recording, &reply);
                recordings.push(recording);
            }
            responses += usize::from(matches!(
                reply,
                Reply::Send(..) | Reply::SendPacked(..) | Reply::SendAndClose(..)
            ));
            match reply {
                Reply::Send(chunks, charge) => self.writer.push(chunks, charge),
                Reply::SendPacked(response, charge) => {
                    Box::pin(self.writer.write_packed(&response, charge, self.limits.write_stall)).await?;
                }
                Reply::Nothing | Reply::Muted(..) => {}
                Reply::SendAndClose(chunks, why) => {
                    self.writer.push(chunks, None);
                    refused = Some(why);
                    break;
                }
                Reply::Close(why) => {
                    refused = Some(why);
                    break;
                }
            }
        }
        self.writer.flush(self.limits.write_stall).await?;
        self.reset.count_responses(responses);
        self.silence_watch = self.handler.watch_silence(&self.session);
        recordings.into_iter().for_each(|recording| recording.written());
        match refused {
            Some(why) => Err(CloseReason::Refused(why)),
            None => Ok(()),
        }
    }
}

fn note_reply(recording: &mut Recording, reply: &Reply) {
    match reply {
        Reply::Send(chunks, _) | Reply::SendAndClose(chunks, _) => recording.response(chunks),
        Reply::SendPacked(response, _) => {
            recording.long_response(response.chunks().flatten(), response.plain_bytes());
        }
        Reply::Nothing => recording.no_response(),
        Reply::Close(why) => recording.closed(why),
        Reply::Muted(reply, _) => note_reply(recording, reply),
    }
}

/// Waits for the first pending request, then takes all replies that are ready, in order.
async fn next_replies(pending: &mut VecDeque<PendingRequest>) -> Vec<CompletedRequest> {
    poll_fn(|cx| {
        let mut completed = Vec::new();
        while let Some(one) = next_reply(pending, cx) {
            completed.push(one);
        }
        if completed.is_empty() { Poll::Pending } else { Poll::Ready(completed) }
    })
    .await
}

fn next_reply(pending: &mut VecDeque<PendingRequest>, cx: &mut Context<'_>) -> Option<CompletedRequest> {
    let front = pending.front_mut()?;
    if let Progress::Running(future) = &mut front.progress {
        let Poll::Ready(reply) = future.as_mut().poll(cx) else { return None };
        front.progress = Progress::Done(reply);
    }
    match pending.pop_front()? {
        PendingRequest { progress: Progress::Done(reply), recording, .. } => Some((reply, recording)),
        PendingRequest { progress: Progress::Running(_), .. } => None,
    }
}

/// Never completes without a watch.
async fn watched(watch: &mut Option<SilenceWatch>) -> &'static str {
    poll_fn(|cx| watch.as_mut().map_or(Poll::Pending, |watch| watch.as_mut().poll(cx))).await
}

/// Waits for the request that is being read. Never completes if none is.
async fn read<R>(state: &mut ReadState<R>) -> (RequestReader<R>, Result<NextRequest, ReadError>) {
    match state {
        ReadState::Reading(reading) => reading.await,
        ReadState::Idle(_) | ReadState::Large(..) | ReadState::Ended => std::future::pending().await,
    }
}

/// `select!` also evaluates its disabled branches, so this creates its timer only when it is polled.
async fn reached(deadline: Option<Instant>) {
    if let Some(deadline) = deadline {
        sleep_until(deadline).await;
    }
}

/// Waits until a mute expires or is lifted early.
async fn unmuted(handler: &impl RequestHandler, unmutes: u64, until: Option<Instant>) {
    let Some(until) = until else { return };
    while handler.unmutes() == unmutes && Instant::now() < until {
        sleep_until(until.min(Instant::now() + UNMUTE_INTERVAL)).await;
    }
}

/// Waits until the broker stops, or the sender is dropped.
async fn stopped(stop: &mut watch::Receiver<bool>) {
    let _ = stop.wait_for(|stopping| *stopping).await;
}
