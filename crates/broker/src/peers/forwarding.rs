//! A replica forwards the requests that only the leader can answer. Each connection of a client has a connection to the
//! leader of its own, which carries the client's frames unchanged. So the leader orders, authorizes, meters and
//! throttles them exactly like those of its own clients. Only the batches of a Produce may be replaced by their
//! addresses in a data object; later requests then wait for that upload.
//!
//! ```text
//!   idle ──a request──▶ connecting ──▶ relaying ──the connection ends──┬─ all were answered ──▶ idle
//!                           │                                          ├─ the others may be repeated ──▶ connecting
//!                           │ no leader in time                        └─ otherwise ──▶ ended
//!                           └─────────────────────────────────────────────────────────▶ ended
//! ```
//! A request is sent again only if that cannot repeat its effect (C-25). If the outcome of any other one is unknown,
//! the replica closes the client's connection, as a broker that crashes does, and forwards no later request of it.

use super::network::{ClusterKey, PeerStream};
use super::requests::{self, PeerRequest};
use super::uploads::{ObjectInUse, Uploads};
use super::write_hold::WriteHold;
use crate::host::Host;
use crate::net::{LEADER_LOST, Reply, ResponseBudget};
use crate::observe::log_limit::LogLimit;
use crate::security::login::SaslMechanism;
use crate::timing::FORWARDING_TIMEOUT;
use bytes::Bytes;
use ottla_sync::Mutex;
use ottla_types::record::NodeAddress;
use ottla_wire::messages::{DefaultPrincipalData, EnvelopeRequest};
use ottla_wire::{ErrorCode, Message, Reader, Text};
use std::collections::VecDeque;
use std::convert::Infallible;
use std::io;
use std::net::SocketAddr;
use std::pin::Pin;
use std::sync::Arc;
use std::time::{Duration, Instant};
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use tokio::sync::{Semaphore, mpsc, oneshot};

/// Bounds the retries of a request that makes the leader itself close the connection.
const MAX_ATTEMPTS: u8 = 3;
/// The pause between two attempts to reach the leader.
pub(crate) const RECONNECT_PAUSE: Duration = Duration::from_millis(50);
/// A frame of up to this many bytes is copied, so that it leaves in one TLS record with its length prefix.
const MAX_COPIED_BYTES: usize = 16 << 10;
/// A larger response is read only when the response budget has room. Smaller ones are charged like local responses.
const MAX_UNCHARGED_BYTES: u32 = 4 << 10;
/// The tagged field of the Envelope with the client library. A leader that does not know it skips it.
const SOFTWARE_TAG: u32 = 10_000;
/// The leader's response to the Envelope if it accepts no further forwarded connection.
pub(crate) const LEADER_IS_FULL: ErrorCode = ErrorCode::THROTTLING_QUOTA_EXCEEDED;
/// The maximum number of concurrent connection attempts on behalf of clients. Others queue, so that a burst neither
/// exceeds the leader's handshake limit nor delays the handshakes of node sessions.
const MAX_DIALS: usize = 8;

/// How a replica reaches the leader.
#[derive(Debug)]
pub(crate) struct LeaderRoute {
    pub(crate) key: ClusterKey,
    pub(crate) nodes: requests::LiveNodes,
    pub(crate) uploads: Arc<Uploads>,
    pub(crate) hold: WriteHold,
    /// Limits the warnings that the leader cannot be reached.
    pub(crate) warnings: LogLimit,
    host: Host,
    dials: Semaphore,
}

impl LeaderRoute {
    pub(crate) fn new(
        host: Host,
        key: ClusterKey,
        nodes: requests::LiveNodes,
        uploads: Arc<Uploads>,
    ) -> LeaderRoute {
        LeaderRoute {
            key,
            nodes,
            uploads,
            hold: WriteHold::default(),
            warnings: LogLimit::default(),
            host,
            dials: Semaphore::new(MAX_DIALS),
        }
    }
}

/// Resolves to a frame with addresses in place of batches once their data object is written, or to `None` if the
/// original frame must be sent.
pub(crate) type Replacement = Pin<Box<dyn Future<Output = Option<(Bytes, Arc<ObjectInUse>)>> + Send>>;

/// A client that is connected to a replica, which has authenticated it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct ForwardedClient {
    /// The id of the replica.
    pub(crate) node_id: i32,
    pub(crate) listener: Text,
    pub(crate) address: SocketAddr,
    /// `Type:name`.
    pub(crate) principal: Text,
    pub(crate) has_token_login: bool,
    /// None without SASL, and from a replica of a version that does not send it.
    pub(crate) mechanism: Option<SaslMechanism>,
    /// The name and the version of the client library, neither of which has a space.
    pub(crate) software: Option<[String; 2]>,
}

impl ForwardedClient {
    /// Sends the Envelope that opens a connection. Its client id is `NODE:LISTENER`, and in place of a request it
    /// contains the name of the SASL mechanism.
    async fn introduce(&self, stream: &mut PeerStream) -> io::Result<()> {
        let (kind, name) = self.principal.split_once(':').unwrap_or(("User", &self.principal));
        let principal = DefaultPrincipalData {
            r#type: kind.into(),
            name: name.into(),
            token_authenticated: self.has_token_login,
            ..Default::default()
        };
        let mut envelope = EnvelopeRequest {
            request_principal: Some(principal.to_bytes(0).map_err(io::Error::other)?),
            request_data: self.mechanism.map_or("", SaslMechanism::name).into(),
            client_host_address: self.address.to_string().into(),
            ..Default::default()
        };
        if let Some(software) = &self.software {
            envelope.unknown_tags.push(SOFTWARE_TAG, software.join(" ").into());
        }
        let origin = Text::from(format!("{}:{}", self.node_id, self.listener));
        if requests::call(stream, Some(&origin), &envelope, 0).await?.error_code == LEADER_IS_FULL.0 {
            let why = "it has reached ottla.cluster.forwarded.connections.max, or its limit of open files";
            return Err(io::Error::new(io::ErrorKind::QuotaExceeded, why));
        }
        Ok(())
    }

    /// Reads the Envelope on the leader.
    pub(crate) fn decode(request: &mut PeerRequest) -> io::Result<ForwardedClient> {
        let envelope: EnvelopeRequest = request.decode()?;
        let software =
            envelope.unknown_tags.iter().find(|(tag, _)| *tag == SOFTWARE_TAG).and_then(|(_, text)| {
                let (name, version) = std::str::from_utf8(&text[..]).ok()?.split_once(' ')?;
                Some([name, version].map(str::to_owned))
            });
        let parse = || {
            let (node_id, listener) = request.header.client_id.as_ref()?.split_once(':')?;
            let principal =
                DefaultPrincipalData::decode(&mut Reader::new(envelope.request_principal?), 0).ok()?;
            Some(ForwardedClient {
                node_id: node_id.parse().ok()?,
                listener: listener.into(),
                address: std::str::from_utf8(&envelope.client_host_address).ok()?.parse().ok()?,
                principal: format!("{}:{}", principal.r#type, principal.name).into(),
                has_token_login: principal.token_authenticated,
                mechanism: SaslMechanism::ALL.into_iter().find(|one| one.name() == envelope.request_data),
                software,
            })
        };
        parse().ok_or_else(|| io::Error::other("the Envelope does not describe a client"))
    }
}

/// The connection to the leader on behalf of one client connection. Dropping this closes the connection to the leader.
#[derive(Debug)]
pub(crate) struct Upstream {
    requests: mpsc::UnboundedSender<QueuedRequest>,
    /// The value that was sent to the leader.
    pub(crate) has_token_login: bool,
}

/// How a request is forwarded.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Delivery {
    /// It has no response.
    OneWay,
    /// It must not run twice.
    Once,
    /// It is sent again if its response is lost.
    Repeatable,
}

/// The request budget of the client's connection limits how many are queued.
struct QueuedRequest {
    /// Without its length prefix.
    frame: Bytes,
    replacement: Option<Replacement>,
    delivery: Delivery,
    /// How often it has been sent.
    attempts: u8,
    reply: oneshot::Sender<Reply>,
}

impl Upstream {
    pub(crate) fn start(
        route: Arc<LeaderRoute>,
        client: ForwardedClient,
        budget: ResponseBudget,
    ) -> Upstream {
        let has_token_login = client.has_token_login;
        let (requests, queue) = mpsc::unbounded_channel();
        tokio::spawn(async move {
            if let Err(error) = run(&route, &client, &budget, queue).await {
                tracing::debug!(%error, client = %client.address, "forwarding has stopped");
            }
        });
        Upstream { requests, has_token_login }
    }

    /// Queues the request at once, so that requests keep their order.
    pub(crate) fn forward(
        &self,
        frame: Bytes,
        replacement: Option<Replacement>,
        delivery: Delivery,
    ) -> impl Future<Output = Reply> + use<> {
        let (reply, replied) = oneshot::channel();
        // If the task has ended, the sender of the reply is dropped here.
        let _ = self.requests.send(QueuedRequest { frame, replacement, delivery, attempts: 0, reply });
        async { replied.await.unwrap_or_else(|_| Reply::Close(LEADER_LOST.to_owned())) }
    }
}

/// A reply that the leader still owes.
struct PendingReply {
    reply: oneshot::Sender<Reply>,
    /// The request as the client has sent it, if it may be sent once more.
    repeatable: Option<Bytes>,
    attempts: u8,
    /// The object that the request refers to.
    object: Option<Arc<ObjectInUse>>,
}

impl PendingReply {
    /// A retry carries the batches themselves, because a new leader does not accept its predecessor's objects.
    fn into_repetition(self) -> Option<QueuedRequest> {
        let PendingReply { reply, repeatable, attempts, .. } = self;
        let delivery = Delivery::Repeatable;
        Some(QueuedRequest { frame: repeatable?, replacement: None, delivery, attempts, reply })
    }
}

/// Oldest first.
type PendingReplies = Mutex<VecDeque<PendingReply>>;

async fn run(
    route: &LeaderRoute,
    client: &ForwardedClient,
    budget: &ResponseBudget,
    mut queue: mpsc::UnboundedReceiver<QueuedRequest>,
) -> io::Result<()> {
    // The requests that go before those in the queue.
    let mut due = VecDeque::new();
    loop {
        if due.is_empty() {
            let Some(first) = queue.recv().await else { return Ok(()) };
            due.push_back(first);
        }
        let counted = route.host.settings().connections().admit_forwarded(route.host.metrics());
        let _counted = counted.ok_or(io::ErrorKind::QuotaExceeded)?;
        let (leader, stream) = connect(route, client).await?;
        let (source, sink) = tokio::io::split(stream);
        let pending = PendingReplies::default();
        // The requests are polled first, so one is pending before the connection can count as idle.
        let error = tokio::select! {
            biased;
            result = relay_requests(sink, &mut due, &mut queue, &pending) => match result {
                Ok(()) => return Ok(()),
                Err(error) => error,
            },
            Err(error) = relay_responses(source, &pending, budget) => error,
            error = requests::leader_change(route.nodes.clone(), &leader) => error,
        };
        let unanswered = std::mem::take(&mut *pending.lock());
        for request in unanswered.into_iter().rev() {
            match request.into_repetition() {
                Some(repetition) => due.push_front(repetition),
                None => return Err(error),
            }
        }
    }
}

/// Tries until a leader has accepted or refused the client, or for [`FORWARDING_TIMEOUT`].
async fn connect(route: &LeaderRoute, client: &ForwardedClient) -> io::Result<(NodeAddress, PeerStream)> {
    let mut error = io::Error::from(io::ErrorKind::TimedOut);
    let attempts = async {
        // The permit is held across the pauses, which limits the rate of attempts while there is no leader.
        let _turn = route.dials.acquire().await;
        loop {
            match try_connect(route, client).await {
                Ok(connected) => return Some(connected),
                Err(failure) => error = failure,
            }
            if error.kind() == io::ErrorKind::QuotaExceeded {
                return None;
            }
            tokio::time::sleep(RECONNECT_PAUSE).await;
        }
    };
    if let Ok(Some(connected)) = tokio::time::timeout(FORWARDING_TIMEOUT, attempts).await {
        return Ok(connected);
    }
    if let Some(suppressed) = route.warnings.admit(Instant::now()) {
        tracing::warn!(
            %error,
            client = %client.address,
            suppressed,
            "cannot forward a request; closing its connection"
        );
    }
    Err(error)
}

async fn try_connect(route: &LeaderRoute, client: &ForwardedClient) -> io::Result<(NodeAddress, PeerStream)> {
    let leader = requests::leader_address(&route.nodes.borrow());
    let leader = leader.ok_or_else(|| io::Error::other("the log does not name a leader"))?;
    let attempt = async {
        let mut stream = requests::connect(&route.key, &leader).await?;
        client.introduce(&mut stream).await.map(|()| stream)
    };
    let result = tokio::select! {
        biased;
        error = requests::leader_change(route.nodes.clone(), &leader) => Err(error),
        result = attempt => result,
    };
    match result {
        Ok(stream) => Ok((leader, stream)),
        Err(error) => Err(io::Error::new(
            error.kind(),
            format!("the leader at {}:{}: {error}", leader.host, leader.port),
        )),
    }
}

/// Returns when the client has left.
async fn relay_requests(
    mut sink: impl AsyncWrite + Unpin,
    due: &mut VecDeque<QueuedRequest>,
    queue: &mut mpsc::UnboundedReceiver<QueuedRequest>,
    pending: &PendingReplies,
) -> io::Result<()> {
    loop {
        let next = if due.is_empty() { queue.recv().await } else { due.pop_front() };
        let Some(QueuedRequest { mut frame, replacement, delivery, attempts, reply }) = next else {
            return sink.shutdown().await;
        };
        let attempts = attempts + 1;
        let repeatable = (delivery == Delivery::Repeatable && attempts < MAX_ATTEMPTS).then(|| frame.clone());
        // Mark the request as pending before the upload and the write. If it is dropped during either, no later request
        // may be sent.
        pending.lock().push_back(PendingReply { reply, repeatable, attempts, object: None });
        if let Some(replacement) = replacement
            && let Some((addresses, object)) = replacement.await.filter(|(_, object)| object.is_open())
            && let Some(last) = pending.lock().back_mut()
        {
            frame = addresses;
            last.object = Some(object);
        }
        let (head, rest) = frame.split_at(frame.len().min(MAX_COPIED_BYTES));
        sink.write_all(&[&(frame.len() as u32).to_be_bytes(), head].concat()).await?;
        sink.write_all(rest).await?;
        sink.flush().await?;
        if delivery == Delivery::OneWay
            && let Some(last) = pending.lock().pop_back()
        {
            // A client that has left needs no reply.
            let _ = last.reply.send(Reply::Nothing);
        }
    }
}

async fn relay_responses(
    mut source: impl AsyncRead + Unpin,
    pending: &PendingReplies,
    budget: &ResponseBudget,
) -> io::Result<Infallible> {
    loop {
        let len = source.read_u32().await?;
        let charge = if len > MAX_UNCHARGED_BYTES { Some(budget.charge(len.into()).await) } else { None };
        let response = requests::read_frame_of(&mut source, len).await?;
        let oldest = pending.lock().pop_front().ok_or(io::ErrorKind::InvalidData)?;
        // A client that has left needs no response.
        let _ = oldest.reply.send(Reply::Send(vec![response], charge));
    }
}
