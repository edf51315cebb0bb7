//! A replica forwards the requests that only the leader can answer. Each connection of a client has a connection to the
//! leader of its own, which carries the client's frames unchanged. So the leader orders, authorizes, meters and
//! throttles them exactly like those of its own clients. Only the batches of a Produce may be replaced by their
//! addresses in a data object; later requests then wait for that upload.
//!
//! ```text
//!   idle ──a request──▶ connecting ──▶ relaying ──the connection ends──┬─ all were answered ──▶ idle
//!                           │ no leader in time                        └─ otherwise ──────────▶ ended
//!                           └─────────────────────────────────────────────────────────────────▶ ended
//! ```
//! A request is never sent twice (C-25). If its outcome is unknown, the replica closes the client's connection, as a
//! broker that crashes does, and forwards no later request of it.

use super::network::{ClusterKey, PeerStream};
use super::requests::{self, PeerRequest};
use super::uploads::{ObjectInUse, Uploads};
use crate::net::{LEADER_LOST, Reply, ResponseBudget};
use crate::observe::log_limit::LogLimit;
use crate::security::login::SaslMechanism;
use bytes::Bytes;
use ottla_sync::Mutex;
use ottla_types::record::NodeAddress;
use ottla_wire::messages::{DefaultPrincipalData, EnvelopeRequest};
use ottla_wire::{Message, Reader, Text};
use std::collections::VecDeque;
use std::convert::Infallible;
use std::io;
use std::net::SocketAddr;
use std::pin::Pin;
use std::sync::Arc;
use std::time::{Duration, Instant};
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use tokio::sync::{mpsc, oneshot};

/// Operators set log levels by this name, so it does not follow the path of the module.
const LOGGER: &str = "ottla_broker::forwarding";
/// How long a request waits for a leader. A takeover takes about 3 s.
pub(crate) const LEADER_TIMEOUT: Duration = Duration::from_secs(10);
/// The pause between two attempts to reach the leader.
pub(crate) const RECONNECT_PAUSE: Duration = Duration::from_millis(50);
/// A frame of up to this many bytes is copied, so that it leaves in one TLS record with its length prefix.
const MAX_COPIED_BYTES: usize = 16 << 10;
/// A larger response is read only when the response budget has room. Smaller ones are charged like local responses.
const MAX_UNCHARGED_BYTES: u32 = 4 << 10;
/// The tagged field of the Envelope with the client library. A leader that does not know it skips it.
const SOFTWARE_TAG: u32 = 10_000;

/// How a replica reaches the leader.
#[derive(Debug)]
pub(crate) struct LeaderRoute {
    pub(crate) key: ClusterKey,
    pub(crate) nodes: requests::LiveNodes,
    pub(crate) uploads: Arc<Uploads>,
    /// Limits the warnings that the leader cannot be reached.
    pub(crate) warnings: LogLimit,
}

/// Gives a frame with addresses in place of batches when their object is written; none if the original must be sent.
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
        requests::call(stream, Some(&origin), &envelope, 0).await.map(drop)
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

/// The connection to the leader of one client connection. Dropping it closes that connection.
#[derive(Debug)]
pub(crate) struct Upstream {
    requests: mpsc::UnboundedSender<QueuedRequest>,
    /// As the leader knows it.
    pub(crate) has_token_login: bool,
}

/// The request budget of the client's connection limits how many are queued.
struct QueuedRequest {
    /// Without its length prefix.
    frame: Bytes,
    replacement: Option<Replacement>,
    has_response: bool,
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
                tracing::debug!(target: LOGGER, %error, client = %client.address, "forwarding has stopped");
            }
        });
        Upstream { requests, has_token_login }
    }

    /// Queues the request at once, so that requests keep their order.
    pub(crate) fn forward(
        &self,
        frame: Bytes,
        replacement: Option<Replacement>,
        has_response: bool,
    ) -> impl Future<Output = Reply> + use<> {
        let (reply, replied) = oneshot::channel();
        // If the task has ended, the sender of the reply is dropped here.
        let _ = self.requests.send(QueuedRequest { frame, replacement, has_response, reply });
        async { replied.await.unwrap_or_else(|_| Reply::Close(LEADER_LOST.to_owned())) }
    }
}

/// The sender of a reply that the leader still owes, and the object that its request refers to.
type PendingReply = (oneshot::Sender<Reply>, Option<Arc<ObjectInUse>>);
/// Oldest first.
type PendingReplies = Mutex<VecDeque<PendingReply>>;

async fn run(
    route: &LeaderRoute,
    client: &ForwardedClient,
    budget: &ResponseBudget,
    mut queue: mpsc::UnboundedReceiver<QueuedRequest>,
) -> io::Result<()> {
    while let Some(first) = queue.recv().await {
        let (leader, stream) = connect(route, client).await?;
        let (source, sink) = tokio::io::split(stream);
        let pending = PendingReplies::default();
        // The requests are polled first, so `first` is pending before the connection can count as idle.
        let error = tokio::select! {
            biased;
            result = relay_requests(sink, first, &mut queue, &pending) => return result,
            Err(error) = relay_responses(source, &pending, budget) => error,
            error = requests::leader_change(route.nodes.clone(), &leader) => error,
        };
        if !pending.lock().is_empty() {
            return Err(error);
        }
    }
    Ok(())
}

/// Tries until a leader has accepted the client, or for [`LEADER_TIMEOUT`].
async fn connect(route: &LeaderRoute, client: &ForwardedClient) -> io::Result<(NodeAddress, PeerStream)> {
    let mut error = io::Error::from(io::ErrorKind::TimedOut);
    let attempts = async {
        loop {
            match try_connect(route, client).await {
                Ok(connected) => return connected,
                Err(failure) => error = failure,
            }
            tokio::time::sleep(RECONNECT_PAUSE).await;
        }
    };
    if let Ok(connected) = tokio::time::timeout(LEADER_TIMEOUT, attempts).await {
        return Ok(connected);
    }
    if let Some(suppressed) = route.warnings.admit(Instant::now()) {
        tracing::warn!(
            target: LOGGER,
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
        Err(error) => {
            Err(io::Error::other(format!("the leader at {}:{}: {error}", leader.host, leader.port)))
        }
    }
}

/// Returns when the client has left.
async fn relay_requests(
    mut sink: impl AsyncWrite + Unpin,
    first: QueuedRequest,
    queue: &mut mpsc::UnboundedReceiver<QueuedRequest>,
    pending: &PendingReplies,
) -> io::Result<()> {
    let mut next = Some(first);
    while let Some(QueuedRequest { mut frame, replacement, has_response, reply }) = next {
        // It is pending during the upload too: if it is dropped then, no later request may follow it.
        let mut reply = Some(reply);
        pending.lock().extend(reply.take_if(|_| has_response).map(|reply| (reply, None)));
        if let Some(replacement) = replacement
            && let Some((addresses, object)) = replacement.await.filter(|(_, object)| object.is_open())
            && let Some((_, held)) = pending.lock().back_mut()
        {
            frame = addresses;
            *held = Some(object);
        }
        let (head, rest) = frame.split_at(frame.len().min(MAX_COPIED_BYTES));
        sink.write_all(&[&(frame.len() as u32).to_be_bytes(), head].concat()).await?;
        sink.write_all(rest).await?;
        sink.flush().await?;
        drop((frame, reply.map(|reply| reply.send(Reply::Nothing))));
        next = queue.recv().await;
    }
    sink.shutdown().await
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
        let (reply, _object) = pending.lock().pop_front().ok_or(io::ErrorKind::InvalidData)?;
        // A client that has left needs no response.
        let _ = reply.send(Reply::Send(vec![response], charge));
    }
}
