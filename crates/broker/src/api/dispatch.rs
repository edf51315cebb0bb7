//! Serves requests by the dispatch table: reads the header, finds the row, decodes the request, has it
//! answered, and charges the response budget.

mod any_api;
mod charge;
mod draining;
mod local;
mod replica;
mod resigned;
mod serve;
mod throttle;

pub use local::{LocalRequestError, answer_locally};

use super::common::illegal_sasl_state;
use super::{APIS, Api, Order, Repeat, api_versions, sasl_authenticate};
use crate::context::{Context, Role};
use crate::limits::FrameBounds;
use crate::net::SilenceWatch;
use crate::net::WriteInFlight;
use crate::net::{BeginError, ConnectionEvent, ConnectionInfo, Overlap, Reply, ReplyFuture, RequestHandler};
use crate::observe::trace::{Arrival, Recording};
use crate::peers::forwarding::ForwardedClient;
use crate::quota::{Admission, OpenCounts};
use crate::security::listeners::Listener;
use crate::security::login::Inadmissible;
use crate::session::Session;
use crate::session::connections::ListedSession;
use crate::work::AnswerCharge;
use bytes::Bytes;
use charge::RepeatableRequest;
use ottla_wire::frame::{self, RequestHeader};
use ottla_wire::{ApiKey, DecodeError, DecodeProblem, Reader, Versions};
use std::net::IpAddr;
use std::sync::Arc;
use std::time::{Duration, Instant};

/// The maximum memory for a request's decoded arrays, on top of its frame: about ten thousand partitions.
const MAX_DECODED_BYTES: usize = 4 << 20;
/// A request is large if its frame, or the memory that it was given for its arrays, exceeds this many bytes.
const LARGE_REQUEST: usize = 256 << 10;
/// An OffsetCommit above this size, about a thousand partitions, does not overlap with other requests, so it can be
/// moved off the network thread.
const MAX_OVERLAP_COMMIT_BYTES: usize = 16 << 10;
/// Bytes of the length prefix of a frame.
const PREFIX: u64 = 4;

/// An API that is served.
pub(super) struct ApiRow {
    pub(super) key: ApiKey,
    repeat: Repeat,
    order: Order,
    decode: any_api::Decode,
}

impl ApiRow {
    pub(super) const fn of<A: Api>() -> ApiRow {
        ApiRow { key: A::KEY, repeat: A::REPEAT, order: A::ORDER, decode: any_api::decode::<A> }
    }

    pub(super) fn find(key: ApiKey) -> Option<&'static ApiRow> {
        let position = *ROWS.get(usize::try_from(key.0).ok()?)?;
        APIS.get(usize::from(position))
    }

    /// Whether a request interrupted by a takeover can be restarted. A Fetch changes only its fetch session, which does
    /// not survive the role change.
    fn survives_takeover(&self) -> bool {
        self.repeat == Repeat::Repeats || self.key == ApiKey::FETCH
    }

    fn overlap(&self, frame_bytes: usize) -> Option<Overlap> {
        match self.order {
            Order::InOrder => None,
            Order::Overlaps if self.key == ApiKey::PRODUCE => Some(Overlap::Records),
            Order::Overlaps => (frame_bytes <= MAX_OVERLAP_COMMIT_BYTES).then_some(Overlap::Commits),
        }
    }

    /// The versions that are served: all stable ones of Apache Kafka 4.4.
    pub(super) fn served(&self) -> Versions {
        self.key.info().map_or(Versions::NONE, |info| info.stable_versions())
    }

    /// The versions that ApiVersions shows. Produce starts at 0 there (T-08), because older librdkafka turns
    /// compression off otherwise.
    pub(super) fn advertised(&self) -> Versions {
        let served = self.served();
        if self.key == ApiKey::PRODUCE { Versions::new(0, served.max) } else { served }
    }
}

/// All API keys are below this value.
const KEYS: usize = 128;

/// Maps an API key to its index in [`APIS`], or to an out-of-range index if the API is not served. It is read several
/// times per request.
static ROWS: [u8; KEYS] = {
    let mut rows = [u8::MAX; KEYS];
    let mut position = 0;
    while position < APIS.len() {
        rows[APIS[position].key.0 as usize] = position as u8;
        position += 1;
    }
    rows
};

/// A request whose header has been read.
pub(super) struct Call {
    row: &'static ApiRow,
    begun: Instant,
    ctx: Arc<Context>,
    session: Arc<Session>,
    version: i16,
    correlation_id: i32,
    /// Whether the request is too large to handle on a network thread. An overlapping request stays there regardless,
    /// because its order must be fixed first.
    needs_pool: bool,
}

impl Call {
    /// Decodes the request. `frame` is the whole request without its length prefix, and `body` its part after the
    /// header.
    fn begin(self, frame: Bytes, mut body: Reader) -> Result<ReplyFuture, DecodeError> {
        let request = (self.row.decode)(&mut body, self.version)?;
        if let Some(refusal) = draining::refusal(&*request, &self) {
            return Ok(draining::respond(refusal, self));
        }
        Ok(match self.ctx.role {
            Role::Single | Role::Leader(_) => serve::begin(request, self),
            Role::Replica(_) => replica::begin(request, self, frame),
            Role::Resigned => resigned::begin(request, self),
        })
    }
}

/// A line for the log: the client, the API, and why its connection is closed.
fn log_line(session: &Session, key: ApiKey, version: i16, why: impl std::fmt::Display) -> String {
    format!("client {:?}, {key} version {version}: {why}", session.client_id)
}

fn row(head: &[u8]) -> Option<&'static ApiRow> {
    head.first_chunk().and_then(|key| ApiRow::find(ApiKey(i16::from_be_bytes(*key))))
}

/// Answers the requests of connections with the APIs of the table.
#[derive(Clone)]
pub(crate) struct Dispatch {
    context: Arc<Context>,
    /// The listener whose connections are answered.
    listener: Arc<Listener>,
    /// The forwarded client, if this dispatch serves a single connection from a replica.
    origin: Option<Arc<ForwardedClient>>,
}

impl RequestHandler for Dispatch {
    type Session = ListedSession;

    fn open(&self, info: &ConnectionInfo, bounds: &Arc<FrameBounds>) -> ListedSession {
        if let Some(client) = &self.origin {
            return ListedSession::unlisted(Session::forwarded(
                Arc::clone(&self.listener),
                Arc::clone(client),
            ));
        }
        let mut session = Session::before_login(Arc::clone(&self.listener), info.peer, bounds);
        if let Some(certificate) = &info.certificate {
            session.set_certificate(Arc::clone(certificate));
        }
        self.context.open_connections.add(session)
    }

    fn close(&self, listed: &ListedSession) {
        listed.session.close();
    }

    fn watch_silence(&self, listed: &ListedSession) -> Option<SilenceWatch> {
        super::add_offsets_to_txn::watch_offsets(&self.context, &listed.session)
    }

    fn detach(&self, listed: &ListedSession) -> Option<ListedSession> {
        Some(ListedSession::unlisted(listed.session.for_next_role()))
    }

    fn reopen(&self, detached: ListedSession) -> ListedSession {
        self.context.open_connections.add(Session::clone(&detached.session))
    }

    fn may_repeat(&self, listed: &ListedSession, frame: &Bytes) -> bool {
        self.context.is_replica()
            && replica::may_begin_again(frame)
            && !listed.session.login().is_some_and(|login| login.expects_raw_token())
    }

    fn admit_request(&self, frame: &[u8]) -> Option<WriteInFlight> {
        match self.context.role.leader_route() {
            Some(route) if !row(frame).is_some_and(ApiRow::survives_takeover) => {
                route.hold.admit(&route.nodes)
            }
            _ => Some(WriteInFlight::default()),
        }
    }

    fn frame_bounds(&self) -> FrameBounds {
        let login = self.listener.login.as_ref();
        login.map_or_else(FrameBounds::of_requests, |login| FrameBounds::before_login(login.max_receive))
    }

    fn begin(
        &self,
        listed: &mut ListedSession,
        frame: Bytes,
        memory: usize,
        recording: Option<&Recording>,
    ) -> Result<ReplyFuture, BeginError> {
        listed.update(Session::take_principal);
        let session = &listed.session;
        if session.login().is_some_and(|login| login.expects_raw_token()) {
            let ctx = self.context(recording);
            let session = Arc::clone(session);
            return Ok(Box::pin(async move { sasl_authenticate::answer_raw(&ctx, &session, &frame).await }));
        }
        let row = row(&frame);
        let repeated = row.is_some_and(|row| row.repeat == Repeat::Repeats).then(|| (frame.clone(), memory));
        let overlaps = row.is_some_and(|row| row.overlap(frame.len()).is_some());
        let begun = listed.update(|session| self.decode(session, frame, memory, recording));
        if let Err(BeginError::Malformed(_)) = begun {
            self.context.metrics().malformed.add(1);
        }
        let begun = begun?;
        if overlaps {
            // The responses are smaller than the requests, which are charged.
            let work = self.context.work.clone();
            return Ok(Box::pin(async move { work.run(begun, AnswerCharge::default()).await.0 }));
        }
        let repeated = repeated.map(|(frame, memory)| RepeatableRequest {
            session: Arc::clone(&listed.session),
            frame,
            memory,
        });
        let dispatch = self.clone();
        // A fetch may wait for as long as the client likes, and must not deliver records after a revocation.
        let is_fetch = row.is_some_and(|row| [ApiKey::FETCH, ApiKey::SHARE_FETCH].contains(&row.key));
        let consumer = is_fetch.then(|| Arc::clone(&listed.session));
        let answer = Box::pin(async move {
            let reply = dispatch.answer_and_charge(begun, repeated).await;
            if consumer.is_some_and(|session| dispatch.context.has_revoked(&session)) {
                dispatch.listener.metrics.expired_connections.add(1);
                return Reply::Close(Inadmissible::Expired.to_string());
            }
            reply
        });
        if self.context.is_replica() && row.is_some_and(ApiRow::survives_takeover) {
            return Ok(Box::pin(replica::outlast_role(answer)));
        }
        Ok(answer)
    }

    fn connection_event(&self, event: ConnectionEvent) {
        let metrics = self.context.metrics();
        match event {
            ConnectionEvent::Accepted => {
                metrics.accepted.add(1);
                self.listener.metrics.accepted.add(1);
            }
            ConnectionEvent::Closed => {
                metrics.closed.add(1);
                self.listener.metrics.closed.add(1);
            }
            ConnectionEvent::HandshakeFailed => self.listener.metrics.failed_handshakes.add(1),
            ConnectionEvent::Rejected => metrics.turned_away.add(1),
        }
    }

    fn admit(&self, address: IpAddr, open: OpenCounts) -> Admission {
        let settings = self.context.host.settings();
        match settings.connections().admit(&self.listener.name, address, open) {
            Admission::Served => match settings.quotas().connect(address) {
                Duration::ZERO => Admission::Served,
                span => Admission::Held(span),
            },
            other => other,
        }
    }

    fn accept_pause(&self) -> Duration {
        self.context.host.settings().connections().accept_pause(&self.listener.name)
    }

    fn unmutes(&self) -> u64 {
        self.context.host.settings().quotas().raises()
    }

    fn is_recording(&self) -> bool {
        self.context.trace.is_on()
    }

    fn record(&self, listed: &ListedSession, arrival: Arrival, frame: &Bytes) -> Option<Box<Recording>> {
        // A raw SASL token, which has no request header, is a secret and must not be traced.
        let is_token = listed.session.login().is_some_and(|login| login.expects_raw_token());
        if is_token { None } else { self.context.trace.record(arrival, frame) }
    }

    fn overlap(&self, head: &[u8]) -> Option<Overlap> {
        row(head)?.overlap(head.len())
    }
}

impl Dispatch {
    /// Answers requests with this context, and starts to count them.
    pub(crate) fn new(context: Arc<Context>, listener: Arc<Listener>) -> Dispatch {
        context.metrics().serve(APIS.iter().map(|api| api.key));
        Dispatch { context, listener, origin: None }
    }

    /// Answers the requests that a replica forwards for one client.
    pub(crate) fn for_client(self, client: ForwardedClient) -> Dispatch {
        Dispatch { origin: Some(Arc::new(client)), ..self }
    }

    /// Decodes a request. The future answers it.
    fn decode(
        &self,
        session: &mut Arc<Session>,
        frame: Bytes,
        memory: usize,
        recording: Option<&Recording>,
    ) -> Result<ReplyFuture, BeginError> {
        let bad = |error: DecodeError| BeginError::Malformed(error.to_string());
        let (header, body) = frame::read_request_header(&frame).map_err(bad)?;
        let RequestHeader { api_key: key, api_version: version, correlation_id, client_id, .. } = header;
        Session::set_client_id(session, client_id.as_ref());
        if let Err(why) = self.check_login(session, key) {
            if why == Inadmissible::Expired {
                self.listener.metrics.expired_connections.add(1);
            }
            let reason = log_line(session, key, version, why);
            let response = illegal_sasl_state::response(
                why,
                key,
                version,
                correlation_id,
                body.with_memory_limit(memory),
            );
            let Some(response) = response else { return Err(BeginError::Malformed(reason)) };
            return Ok(Box::pin(std::future::ready(Reply::SendAndClose(response, reason))));
        }
        let Some(row) = ApiRow::find(key) else {
            let why = "byte 4, field RequestApiKey: this API is not supported";
            return Err(BeginError::Malformed(log_line(session, key, version, why)));
        };
        if !row.served().contains(version) {
            if key == ApiKey::API_VERSIONS {
                let frame = frame::response(correlation_id, &api_versions::unknown_version(), 0);
                let reply = match frame {
                    Ok(frame) => Reply::Send(frame.into_chunks(), None),
                    Err(error) => Reply::Close(log_line(session, key, version, error)),
                };
                return Ok(Box::pin(std::future::ready(reply)));
            }
            let why = format!("byte 6, field RequestApiVersion: the supported versions are {}", row.served());
            return Err(BeginError::Malformed(log_line(session, key, version, why)));
        }
        let bytes = PREFIX + frame.len() as u64;
        let call = Call {
            row,
            begun: Instant::now(),
            ctx: self.context(recording),
            session: Arc::clone(session),
            version,
            correlation_id,
            needs_pool: frame.len().max(memory) > LARGE_REQUEST && row.overlap(frame.len()).is_none(),
        };
        let begun =
            call.begin(frame, body.with_memory_limit(memory)).map_err(|error| match error.problem() {
                DecodeProblem::MemoryLimit(_) if memory < MAX_DECODED_BYTES => BeginError::NeedsMemory,
                _ => BeginError::Malformed(log_line(session, key, version, error)),
            });
        // A request that needs more memory is decoded again.
        if !matches!(begun, Err(BeginError::NeedsMemory)) {
            self.count_bytes(key, bytes);
        }
        begun
    }

    /// Whether the client's credentials admit a request of this API now.
    fn check_login(&self, session: &Session, key: ApiKey) -> Result<(), Inadmissible> {
        if self.context.distrusts(session) {
            return Err(Inadmissible::Expired);
        }
        session.login().map_or(Ok(()), |login| login.admit(key, &*self.context, tokio::time::Instant::now()))
    }

    fn count_bytes(&self, key: ApiKey, bytes: u64) {
        let Some(metrics) = self.context.metrics().api(key) else { return };
        metrics.bytes_in.add(bytes);
        if self.origin.is_some() {
            metrics.bytes_from_replicas.add(bytes);
        }
    }

    fn context(&self, recording: Option<&Recording>) -> Arc<Context> {
        match recording {
            None => Arc::clone(&self.context),
            Some(recording) => Arc::new(self.context.traced(recording.notes())),
        }
    }
}
