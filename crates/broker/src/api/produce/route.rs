//! The way of a Produce on a node of a cluster: into the log, or into a data object (decision 56).
//!
//! A leader with a WAL writes data objects too. The uploads of a connection overlap, and its requests are still
//! submitted in their order (C-22):
//!
//! ```text
//!   with the connection's lock:   check ──▶ add to the open object ──▶ take the last place in the queue
//!   without it:                   wait for the object ──▶ wait until the request before is submitted ──▶ submit
//! ```

use crate::api::AnswerError;
use crate::context::{Context, Role};
use crate::peers::handover::{self, EntryNode, Novelty, WrittenPartitions};
use crate::peers::upload_policy::RequestShape;
use crate::peers::uploads::{InlineCharge, KeyedBatch, ObjectInUse, Placement, Uploads};
use crate::peers::window::{ProduceInFlight, Urgency};
use crate::session::{ProduceOrder, Session};
use crate::work::{self, Pool};
use bytes::Bytes;
use ottla_core::catalog::TopicRef;
use ottla_core::config::WritePath;
use ottla_core::partitions::ProduceBatch;
use ottla_store::WriteWaiter;
use ottla_types::{TopicId, TopicPartition};
use ottla_wire::Records;
use ottla_wire::messages::ProduceRequest;
use std::sync::Arc;
use tokio::sync::oneshot::error::TryRecvError;
use tokio::sync::{MutexGuard, oneshot};
use tokio::time::Instant;

/// A larger request does not wait for the rest of the producer's in-flight window, which would be slow to arrive.
const MAX_GATHERED_BYTES: usize = 256 << 10;

/// Where the batches of a request go. Hold it until the request is answered.
pub(crate) struct Route {
    /// Where to add the batches, if they go into an object.
    pub(super) uploads: Option<Arc<Uploads>>,
    /// `None` if the client keeps sending without waiting for the response.
    pub(super) waiter: Option<WriteWaiter>,
    has_response: bool,
    /// On the leader: until then, earlier batches of the producer may arrive through another node.
    handover_ends: Option<Instant>,
    _in_flight: ProduceInFlight,
    _inline: Option<InlineCharge>,
    /// On the leader: the object that the batches are in.
    object: Option<Arc<ObjectInUse>>,
}

/// Keeps the later requests of the connection from being submitted.
pub(super) enum Precedence<'a> {
    Lock(MutexGuard<'a, ProduceOrder>),
    Queue(oneshot::Sender<()>),
}

impl Precedence<'_> {
    /// Call this when the request is submitted.
    pub(super) fn release(self) {
        match self {
            Precedence::Lock(order) => drop(order),
            // The receiver is gone only if the connection is.
            Precedence::Queue(submitted) => submitted.send(()).unwrap_or_default(),
        }
    }
}

impl Route {
    /// Call this when the request arrives. None without a cluster.
    pub(crate) fn choose(ctx: &Context, session: &Session, request: &ProduceRequest) -> Option<Route> {
        let uploads = match &ctx.role {
            Role::Single | Role::Resigned => return None,
            // Without a response, the replica could not tell when it is safe to close the object's number.
            Role::Replica(route) => (request.acks != 0).then_some(&route.uploads),
            // For all other forwarded requests, the replica has already chosen the path.
            Role::Leader(uploads) => {
                uploads.as_ref().filter(|_| session.replica_id().is_none() || request.acks == 0)
            }
        };
        let partitions = request.topic_data.iter().flat_map(|topic| &topic.partition_data);
        let sizes = partitions.flat_map(|one| &one.records).map(Records::len);
        let novelty = note_partitions(ctx, session, request);
        let early_acks = &ctx.host.settings().early_acks;
        let shape = RequestShape {
            write_path: write_path(ctx, request),
            bytes: sizes.clone().sum(),
            largest_batch_bytes: sizes.max().unwrap_or(0),
            is_transactional: request.transactional_id.is_some(),
            has_permit: request.transactional_id.as_ref().is_some_and(|id| early_acks.has_permit(id)),
            is_first_write: novelty != Novelty::None,
        };
        let window = session.produce_window();
        let in_flight = ProduceInFlight::begin(window, shape.bytes, ctx.limits.max_pipelined);
        let inline = uploads.and_then(|uploads| uploads.admit_inline(shape, window));
        let waiter = match in_flight.urgency {
            _ if shape.is_transactional => Some(WriteWaiter::Single),
            Urgency::None => None,
            _ if shape.bytes > MAX_GATHERED_BYTES => Some(WriteWaiter::Single),
            Urgency::Limited | Urgency::Blocked => Some(WriteWaiter::Pipelined),
        };
        Some(Route {
            uploads: uploads.filter(|_| inline.is_none()).cloned(),
            waiter,
            has_response: request.acks != 0,
            handover_ends: (novelty == Novelty::Handover)
                .then(|| Instant::now() + handover::delay(&ctx.given_settings)),
            _in_flight: in_flight,
            _inline: inline,
            object: None,
        })
    }

    /// On the leader: moves the checked batches into their object, if they have one, and waits until they may be
    /// submitted. If the upload fails, they stay as they are.
    pub(super) async fn prepare<'a>(
        &mut self,
        ctx: &Context,
        session: &Session,
        mut order: MutexGuard<'a, ProduceOrder>,
        batches: &mut [ProduceBatch],
    ) -> Result<Precedence<'a>, AnswerError> {
        let upload = self
            .uploads
            .as_ref()
            .and_then(|uploads| Some(uploads.add(keyed(ctx, batches)?, session.produce_window())));
        match order.last_queued.as_mut().map(oneshot::Receiver::try_recv) {
            Some(Ok(())) => order.last_queued = None,
            Some(Err(TryRecvError::Closed)) => return Err(AnswerError::ClientLeft),
            Some(Err(TryRecvError::Empty)) | None => {}
        }
        if upload.is_none() && order.last_queued.is_none() && self.handover_ends.is_none() {
            return Ok(Precedence::Lock(order));
        }
        let (submitted, last) = oneshot::channel();
        let earlier = order.last_queued.replace(last);
        drop(order);
        // The connection polls a request again only when all earlier ones are answered.
        work::move_to(Pool::Batches).await;
        let placement = if let Some(upload) = upload { upload.await.ok() } else { None };
        if let Some(end) = self.handover_ends {
            Box::pin(tokio::time::sleep_until(end)).await;
        }
        if let Some(earlier) = earlier {
            // If an earlier request was dropped, later ones must not be submitted.
            earlier.await.map_err(|_| AnswerError::ClientLeft)?;
        }
        // The client may have sent these batches and later ones again on another connection.
        if self.has_response && session.is_closed() {
            return Err(AnswerError::ClientLeft);
        }
        if let Some(Placement { addresses, object }) = placement.filter(|one| one.object.is_open()) {
            for (batch, address) in batches.iter_mut().zip(addresses) {
                batch.address = Some(address);
                batch.payload = Bytes::new();
            }
            self.object = Some(object);
        }
        Ok(Precedence::Queue(submitted))
    }
}

fn write_path(ctx: &Context, request: &ProduceRequest) -> WritePath {
    let topics = request.topic_data.iter().map(|topic| match topic.topic_id.is_zero() {
        true => TopicRef::Name(String::from(&topic.name)),
        false => TopicRef::Id(TopicId(topic.topic_id.0)),
    });
    topics.map(|topic| ctx.host.settings().batch_rule(&topic).write_path).max().unwrap_or_default()
}

fn note_partitions(ctx: &Context, session: &Session, request: &ProduceRequest) -> Novelty {
    let mut written = session.written_partitions().lock();
    let written = written.get_or_insert_with(|| {
        let node = EntryNode {
            id: session.replica_id().unwrap_or(ctx.node_id),
            writes_data_objects: session.replica_id().is_some() || matches!(ctx.role, Role::Leader(Some(_))),
        };
        WrittenPartitions::new(Arc::clone(&ctx.writers), node, handover::delay(&ctx.given_settings))
    });
    written.note(&session.client_id, request)
}

/// None if the batches must go into the log.
fn keyed(ctx: &Context, batches: &[ProduceBatch]) -> Option<Vec<KeyedBatch>> {
    let keyed = |batch: &ProduceBatch| {
        let key = TopicPartition { topic: topic_id(ctx, &batch.topic)?, partition: batch.partition };
        (!batch.stamped).then(|| (key, batch.payload.clone()))
    };
    // Recompression with the topic's codec may have made the batches larger.
    let bytes: usize = batches.iter().map(|batch| batch.payload.len()).sum();
    (1..=ottla_store::OBJECT_CAPACITY).contains(&bytes).then(|| batches.iter().map(keyed).collect())?
}

pub(super) fn topic_id(ctx: &Context, topic: &TopicRef) -> Option<TopicId> {
    match topic {
        TopicRef::Id(id) => Some(*id),
        TopicRef::Name(name) => ctx.host.settings().access().topic_id(name),
    }
}
