//! A node collects the batches of all its producers, and writes them to the bucket as data objects. The log then gets
//! only their addresses (C-22). A leader does so only with a WAL.
//!
//! ```text
//!   request ──by the policy, or no numbers───────────────────────────────────────────▶ inline, to the leader
//!      │                                      ┌─ it has remained small, or the upload fails ──▲
//!      └──▶ open object ──full, or its time──▶┴─ upload ──▶ addresses, to the leader ──response──▶ number closed
//! ```
//! Sending a request inline is always correct, so every failure here ends in that.

use super::upload_policy::{RequestShape, UploadPolicy};
use super::window::ProduceWindow;
use crate::host::Host;
use bytes::Bytes;
use ottla_core::catalog::TopicRef;
use ottla_core::config::{Settings, WritePath};
use ottla_store::{DataObjects, OBJECT_CAPACITY};
use ottla_sync::{Mutex, MutexGuard};
use ottla_types::{ObjectAddress, TopicPartition};
use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::{Arc, Weak};
use std::time::Duration;
use tokio::runtime::Handle;
use tokio::sync::oneshot;
use tokio::time::Instant;

/// After a failed upload, all requests are sent inline for this long.
const PAUSE_AFTER_FAILURE: Duration = Duration::from_secs(30);
/// An upload fails after this time plus its transfer time at 4 MB/s. A lost response is hedged before then.
const UPLOAD_TIMEOUT: Duration = Duration::from_millis(1250);
const MIN_BYTES_PER_MILLI: usize = 4000;
/// An object number is closed after this long even if a request is still waiting, because it keeps all later numbers
/// open.
const MAX_OPEN_TIME: Duration = Duration::from_secs(30);

/// A batch and its partition. Objects are sorted by partition, so that a job needs few range reads.
pub(crate) type KeyedBatch = (TopicPartition, Bytes);

/// The requests waiting for an upload. The upload and its timeout race to take them, which decides the outcome.
type Replies = Mutex<Vec<oneshot::Sender<Placement>>>;

/// The uploads of a node.
#[derive(Debug)]
pub(crate) struct Uploads {
    objects: Arc<DataObjects>,
    host: Host,
    /// Runs the timers, which must not wait for the pool of batches.
    runtime: Handle,
    /// The node is simulated, and starts no threads.
    is_driven: bool,
    state: Mutex<State>,
}

#[derive(Debug)]
struct State {
    /// The numbers that the leader holds open for this node; empty without a connection to it.
    block: Range<u64>,
    /// The allocated numbers that a request may still refer to, and when each object was cut. `block.start` is
    /// allocated next.
    in_use: BTreeMap<u64, Instant>,
    paused_until: Option<Instant>,
    open: OpenObject,
    /// Counts the objects cut so far, so that a timer can tell whether its object is still open.
    cuts: u64,
    policy: UploadPolicy,
}

#[derive(Debug, Default)]
struct OpenObject {
    requests: Vec<(Vec<KeyedBatch>, oneshot::Sender<Placement>)>,
    bytes: usize,
    /// It has a batch of a cheap topic, so it is written however small it is.
    is_cheap: bool,
    /// The time of its earliest timer.
    due: Option<Instant>,
}

/// Counts the bytes of a request as in flight to the log. Hold it until the leader has answered.
#[derive(Debug)]
pub(crate) struct InlineCharge {
    uploads: Arc<Uploads>,
    bytes: usize,
}

impl Drop for InlineCharge {
    fn drop(&mut self) {
        self.uploads.state().policy.inline_in_flight_bytes -= self.bytes;
    }
}

/// Where the batches of a request are, in their order.
#[derive(Debug)]
pub(crate) struct Placement {
    pub(crate) addresses: Vec<ObjectAddress>,
    pub(crate) object: Arc<ObjectInUse>,
}

/// Keeps the number of an object open. Hold it until the leader has answered.
#[derive(Debug)]
pub(crate) struct ObjectInUse {
    uploads: Arc<Uploads>,
    number: u64,
}

impl ObjectInUse {
    /// False if the leader has closed the number, as far as this node knows.
    pub(crate) fn is_open(&self) -> bool {
        self.uploads.state().in_use.contains_key(&self.number)
    }
}

impl Drop for ObjectInUse {
    fn drop(&mut self) {
        self.uploads.state().in_use.remove(&self.number);
    }
}

impl Uploads {
    pub(crate) fn new(
        objects: Arc<DataObjects>,
        host: Host,
        settings: &Settings,
        is_driven: bool,
    ) -> Uploads {
        let state = State {
            block: 0..0,
            in_use: BTreeMap::new(),
            paused_until: None,
            open: OpenObject::default(),
            cuts: 0,
            policy: UploadPolicy::new(settings, objects.has_wal()),
        };
        Uploads { objects, host, runtime: Handle::current(), is_driven, state: Mutex::new(state) }
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock()
    }

    /// Replaces the numbers. All earlier ones count as closed.
    pub(crate) fn set_block(&self, block: Range<u64>) {
        let mut state = self.state();
        state.block = block;
        state.in_use.clear();
    }

    /// The numbers that the leader must keep open.
    pub(crate) fn remaining_numbers(&self) -> Range<u64> {
        let mut state = self.state();
        state.in_use.retain(|_, since| since.elapsed() < MAX_OPEN_TIME);
        state.in_use.keys().next().copied().unwrap_or(state.block.start)..state.block.end
    }

    /// Decides on the request that `window` has noted last. None if it should go into an object.
    pub(crate) fn admit_inline(
        self: &Arc<Self>,
        request: RequestShape,
        window: &Mutex<ProduceWindow>,
    ) -> Option<InlineCharge> {
        let mut state = self.state();
        let mut window = window.lock();
        let now = Instant::now();
        let can_upload = !state.block.is_empty()
            && state.paused_until.is_none_or(|end| end <= now)
            && request.bytes <= OBJECT_CAPACITY;
        if can_upload && state.policy.wants(now, request, &mut window) {
            return None;
        }
        // This request is queued behind earlier ones from its connection that are in the open object, so cut that
        // sooner.
        if window.last_object == Some(state.cuts)
            && let Some(due) = state.policy.urgent_time(now, window.urgency)
        {
            self.cut_by(&mut state, due);
        }
        state.policy.inline_in_flight_bytes += request.bytes;
        Some(InlineCharge { uploads: Arc::clone(self), bytes: request.bytes })
    }

    /// Adds the batches of a request to the open object. The receiver fails if the request must be sent inline.
    pub(crate) fn add(
        self: &Arc<Self>,
        batches: Vec<KeyedBatch>,
        window: &Mutex<ProduceWindow>,
    ) -> oneshot::Receiver<Placement> {
        let bytes = batches.iter().map(|(_, batch)| batch.len()).sum::<usize>();
        let path = |(at, _): &KeyedBatch| self.host.settings().batch_rule(&TopicRef::Id(at.topic)).write_path;
        let is_cheap = batches.iter().any(|batch| path(batch) == WritePath::Cheap);
        let (sender, receiver) = oneshot::channel();
        let now = Instant::now();
        let mut state = self.state();
        let mut window = window.lock();
        let full = (state.open.bytes + bytes > OBJECT_CAPACITY).then(|| self.cut(&mut state)).flatten();
        let flush = state.open.due.unwrap_or_else(|| state.policy.flush_time(now, bytes));
        let due = state.policy.urgent_time(now, window.urgency).map_or(flush, |urgent| urgent.min(flush));
        self.cut_by(&mut state, due);
        window.last_object = Some(state.cuts);
        state.policy.is_collecting = true;
        state.open.bytes += bytes;
        state.open.is_cheap |= is_cheap;
        state.open.requests.push((batches, sender));
        drop(window);
        drop(state);
        self.upload(full);
        receiver
    }

    /// Starts a timer for the open object, unless one already fires by `due`.
    fn cut_by(self: &Arc<Self>, state: &mut State, due: Instant) {
        if state.open.due.is_none_or(|earlier| due < earlier) {
            state.open.due = Some(due);
            self.runtime.spawn(Arc::clone(self).cut_at(due, state.cuts));
        }
    }

    async fn cut_at(self: Arc<Self>, due: Instant, cuts: u64) {
        tokio::time::sleep_until(due).await;
        let object =
            Some(self.state()).filter(|state| state.cuts == cuts).and_then(|mut state| self.cut(&mut state));
        self.upload(object);
    }

    /// Ends the open object. Returns it with its number, unless its requests are to be sent inline.
    fn cut(&self, state: &mut State) -> Option<(u64, OpenObject)> {
        state.cuts += 1;
        state.policy.is_collecting = false;
        let object = Some(std::mem::take(&mut state.open))
            .filter(|object| object.is_cheap || object.bytes > state.policy.inline_max_bytes)?;
        let number = state.block.next()?;
        state.in_use.insert(number, Instant::now());
        state.policy.last_upload = Some(Instant::now());
        Some((number, object))
    }

    fn upload(self: &Arc<Self>, object: Option<(u64, OpenObject)>) {
        let Some((number, object)) = object else { return };
        let in_use = Arc::new(ObjectInUse { uploads: Arc::clone(self), number });
        let (batches, replies): (Vec<_>, Vec<_>) = object.requests.into_iter().unzip();
        let replies = Arc::new(Mutex::new(replies));
        if !self.is_driven {
            let limit = UPLOAD_TIMEOUT + Duration::from_millis((object.bytes / MIN_BYTES_PER_MILLI) as u64);
            self.runtime.spawn(Arc::clone(self).give_up_after(limit, Arc::downgrade(&replies)));
        }
        let write = move || {
            if let Err(error) = write_object(&batches, &replies, &in_use) {
                in_use.uploads.pause_after(&error);
            }
        };
        if self.is_driven {
            return write();
        }
        // If the thread cannot be spawned, the senders are dropped and the requests go inline.
        if let Err(error) = std::thread::Builder::new().name("ottla-upload".to_owned()).spawn(write) {
            self.pause_after(&error);
        }
    }

    /// Lets the requests of an upload go inline. The object may still arrive, and is then an orphan.
    async fn give_up_after(self: Arc<Self>, limit: Duration, replies: Weak<Replies>) {
        tokio::time::sleep(limit).await;
        if replies.upgrade().is_some_and(|replies| !std::mem::take(&mut *replies.lock()).is_empty()) {
            self.pause_after(&std::io::Error::other(format!("the upload took more than {limit:?}")));
        }
    }

    fn pause_after(&self, error: &std::io::Error) {
        self.state().paused_until = Some(Instant::now() + PAUSE_AFTER_FAILURE);
        tracing::warn!(%error, "a data object was not written; writing its batches to the log instead");
    }
}

/// `requests` has the batches of each request, in the order of `replies`.
fn write_object(
    requests: &[Vec<KeyedBatch>],
    replies: &Replies,
    in_use: &Arc<ObjectInUse>,
) -> std::io::Result<()> {
    let mut sorted: Vec<_> = requests.iter().flatten().enumerate().collect();
    sorted.sort_by_key(|(_, (key, _))| *key);
    let batches: Vec<&[u8]> = sorted.iter().map(|(_, (_, batch))| &batch[..]).collect();
    let addresses = in_use.uploads.objects.create(in_use.number, &batches)?;
    in_use.uploads.host.metrics().uploaded.add(batches.iter().map(|batch| batch.len() as u64).sum());
    let mut addresses: Vec<_> = sorted.iter().map(|(arrival, _)| *arrival).zip(addresses).collect();
    addresses.sort_unstable();
    let mut addresses = addresses.into_iter().map(|(_, address)| address);
    let replies = std::mem::take(&mut *replies.lock());
    for (batches, sender) in requests.iter().zip(replies) {
        let addresses = addresses.by_ref().take(batches.len()).collect();
        // A client that has left needs no addresses.
        let _ = sender.send(Placement { addresses, object: Arc::clone(in_use) });
    }
    Ok(())
}
