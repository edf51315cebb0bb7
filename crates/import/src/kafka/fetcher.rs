//! Reads ranges of many partitions from their leaders, as raw batches, within a rate and a bounded memory.
//!
//! A *pass* uses one view of the leaders and lasts a few seconds. It retries nothing: a partition whose leader has
//! moved waits for the next pass, before which the caller checks that the new leader has the same log.

use super::legacy;
use super::source::{PartitionPair, check};
use crate::failure::ImportFailure;
use bytes::Bytes;
use ottla_client::{Client, ClientError, Node};
use ottla_wire::batch::{Batch, BatchError};
use ottla_wire::messages::fetch_request::{FetchPartition, FetchTopic};
use ottla_wire::messages::fetch_response::PartitionData;
use ottla_wire::messages::{FetchRequest, FetchResponse};
use ottla_wire::{ErrorCode, Records, Versions};
use std::collections::{BTreeMap, VecDeque};
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{Mutex, mpsc};
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, sleep_until};

/// A pass begins no request after this long.
const PASS_TIME: Duration = Duration::from_secs(10);
const CONNECTIONS_PER_BROKER: usize = 2;
/// Responses that are requested or wait for the caller.
const MAX_RESPONSES: usize = 8;
pub(super) const RESPONSE_BYTES: i32 = 4 << 20;
/// What is requested at first of a partition from which one batch is wanted.
const PROBE_BYTES: i32 = 16 << 10;
const PARTITIONS_PER_REQUEST: usize = 128;
/// The records exist, so the broker waits only if it must get them from remote storage.
const MAX_WAIT_MILLIS: i32 = 500;
/// The last version of Fetch that names topics.
pub(super) const LAST_VERSION_WITH_NAMES: i16 = 12;
const RETRY_PAUSE: Duration = Duration::from_millis(200);

/// The offsets that are still to be read of a partition.
pub(super) struct Cursor {
    pair: PartitionPair,
    offsets: Range<i64>,
    max_bytes: i32,
}

impl Cursor {
    pub(super) fn new(pair: &PartitionPair, offsets: Range<i64>) -> Cursor {
        let max_bytes = if offsets.end - offsets.start == 1 { PROBE_BYTES } else { RESPONSE_BYTES };
        Cursor { pair: pair.clone(), offsets, max_bytes }
    }
}

/// All batches that the source has in a range of offsets. Their checksums are right.
pub(super) struct Chunk {
    pub(super) pair: PartitionPair,
    /// The first batch may begin before it.
    pub(super) offsets: Range<i64>,
    pub(super) batches: Vec<Batch>,
    /// Some of them have record format 0 or 1 in the source.
    pub(super) is_converted: bool,
}

impl Chunk {
    pub(super) fn bytes(&self) -> u64 {
        self.batches.iter().map(|batch| batch.bytes().len() as u64).sum()
    }
}

enum Event {
    Chunks(Vec<Chunk>),
    /// Some partitions wait for the next pass.
    Postponed(ClientError),
    Fatal(ImportFailure),
}

pub(super) struct Fetcher {
    clients: [Client; CONNECTIONS_PER_BROKER],
    limit: Option<Arc<RateLimit>>,
    /// Since when passes have read nothing.
    stalled_since: Option<Instant>,
}

/// Dropping a pass ends its requests.
pub(super) struct Pass {
    events: mpsc::Receiver<Event>,
    _lanes: JoinSet<()>,
    /// It has something to read, and has read nothing.
    is_stalled: bool,
    last_error: Option<ClientError>,
}

impl Fetcher {
    pub(super) fn new(client: &Client, bytes_per_second: Option<u64>) -> Fetcher {
        let limit = |bytes_per_second| {
            Arc::new(RateLimit { bytes_per_second, used_until: Mutex::new(Instant::now()) })
        };
        Fetcher {
            clients: std::array::from_fn(|_| client.apart()),
            limit: bytes_per_second.map(limit),
            stalled_since: None,
        }
    }

    /// Each partition may have one cursor.
    pub(super) fn begin(&self, cursors: Vec<Cursor>) -> Pass {
        let is_stalled = !cursors.is_empty();
        let mut by_leader = BTreeMap::<i32, Vec<Cursor>>::new();
        for cursor in cursors {
            by_leader.entry(cursor.pair.leader).or_default().push(cursor);
        }
        let (sender, events) = mpsc::channel(MAX_RESPONSES);
        let mut lanes = JoinSet::new();
        for (leader, mut cursors) in by_leader {
            let share = cursors.len().div_ceil(CONNECTIONS_PER_BROKER);
            for client in &self.clients {
                let cursors: VecDeque<_> = cursors.drain(..share.min(cursors.len())).collect();
                if !cursors.is_empty() {
                    let limit = self.limit.clone();
                    lanes.spawn(Lane { client: client.clone(), leader, cursors, limit }.run(sender.clone()));
                }
            }
        }
        Pass { events, _lanes: lanes, is_stalled, last_error: None }
    }

    /// Pauses after a pass that has read nothing, and fails if that has lasted for `--timeout`.
    pub(super) async fn end(&mut self, pass: Pass) -> Result<(), ImportFailure> {
        if !pass.is_stalled {
            self.stalled_since = None;
            return Ok(());
        }
        let after = self.stalled_since.get_or_insert_with(Instant::now).elapsed();
        if after >= self.clients[0].options().patience {
            self.stalled_since = None;
            let what = "the records of the source".to_owned();
            return Err(ClientError::Timeout { what, after, last: pass.last_error.map(Box::new) }.into());
        }
        sleep(RETRY_PAUSE).await;
        Ok(())
    }
}

impl Pass {
    /// The chunks of the next response. Those of one partition arrive in order, without a gap.
    pub(super) async fn next(&mut self) -> Result<Option<Vec<Chunk>>, ImportFailure> {
        while let Some(event) = self.events.recv().await {
            match event {
                Event::Chunks(chunks) => {
                    self.is_stalled = false;
                    return Ok(Some(chunks));
                }
                Event::Postponed(error) => self.last_error = Some(error),
                Event::Fatal(failure) => return Err(failure),
            }
        }
        Ok(None)
    }
}

struct RateLimit {
    bytes_per_second: u64,
    /// The bytes so far have used the rate up to this time.
    used_until: Mutex<Instant>,
}

impl RateLimit {
    async fn wait(&self, requested: Instant, bytes: u64) {
        let mut used_until = self.used_until.lock().await;
        *used_until =
            requested.max(*used_until) + Duration::from_secs_f64(bytes as f64 / self.bytes_per_second as f64);
        sleep_until(*used_until).await;
    }
}

/// The partitions that are read over one connection.
struct Lane {
    client: Client,
    leader: i32,
    cursors: VecDeque<Cursor>,
    limit: Option<Arc<RateLimit>>,
}

impl Lane {
    async fn run(mut self, events: mpsc::Sender<Event>) {
        let deadline = Instant::now() + PASS_TIME;
        // This client has its own list of addresses.
        let is_known = self.client.brokers().await.map(|brokers| brokers.contains(&Node::Id(self.leader)));
        let code = |is_known| if is_known { 0 } else { ErrorCode::LEADER_NOT_AVAILABLE.0 };
        if let Err(error) =
            is_known.and_then(|known| check(code(known), "Metadata", || format!("broker {}", self.leader)))
        {
            return drop(events.send(event_of(error)).await);
        }
        while let Ok(room) = events.reserve().await {
            room.send(self.fetch().await);
            if self.cursors.is_empty() || Instant::now() >= deadline {
                return;
            }
        }
    }

    async fn fetch(&mut self) -> Event {
        let cursors: Vec<_> = self.cursors.drain(..PARTITIONS_PER_REQUEST.min(self.cursors.len())).collect();
        let lacks_ids = cursors.iter().any(|cursor| cursor.pair.topic.id.is_zero());
        let versions = Versions::new(0, if lacks_ids { LAST_VERSION_WITH_NAMES } else { i16::MAX });
        let requested = Instant::now();
        let response = self.client.call_within(Node::Id(self.leader), self.request(&cursors), versions).await;
        let checked = response.and_then(|response| {
            check(response.error_code, "Fetch", || format!("broker {}", self.leader)).map(|()| response)
        });
        let response = match checked {
            Ok(response) => response,
            Err(error) => {
                self.cursors.clear();
                return event_of(error);
            }
        };
        let event = self.advance(cursors, &response);
        if let (Some(limit), Event::Chunks(chunks)) = (&self.limit, &event) {
            limit.wait(requested, chunks.iter().map(Chunk::bytes).sum()).await;
        }
        if let Ok(millis @ 1..) = u64::try_from(response.throttle_time_ms) {
            sleep(Duration::from_millis(millis)).await;
        }
        event
    }

    fn request(&self, cursors: &[Cursor]) -> FetchRequest {
        let partition = |cursor: &Cursor| FetchPartition {
            partition: cursor.pair.at.partition,
            current_leader_epoch: cursor.pair.leader_epoch,
            fetch_offset: cursor.offsets.start,
            partition_max_bytes: cursor.max_bytes,
            ..Default::default()
        };
        let topics =
            cursors.chunk_by(|one, next| one.pair.at.topic == next.pair.at.topic).map(|cursors| FetchTopic {
                topic: cursors[0].pair.topic.name.as_str().into(),
                topic_id: cursors[0].pair.topic.id,
                partitions: cursors.iter().map(partition).collect(),
                ..Default::default()
            });
        let burst = self.limit.as_ref().and_then(|limit| i32::try_from(limit.bytes_per_second / 8).ok());
        FetchRequest {
            max_wait_ms: MAX_WAIT_MILLIS,
            min_bytes: 1,
            max_bytes: burst.unwrap_or(RESPONSE_BYTES).min(RESPONSE_BYTES),
            topics: topics.collect(),
            ..Default::default()
        }
    }

    /// Takes the batches of a response, and queues the cursors that can continue.
    fn advance(&mut self, cursors: Vec<Cursor>, response: &FetchResponse) -> Event {
        let mut chunks = Vec::new();
        let mut unserved = Vec::new();
        let mut postponed = None;
        for mut cursor in cursors {
            let Some(data) = find(response, &cursor.pair) else {
                unserved.push(cursor);
                continue;
            };
            if let Err(error) = check(data.error_code, "Fetch", || cursor.pair.to_string()) {
                match event_of(error) {
                    fatal @ Event::Fatal(_) => return fatal,
                    event => postponed = Some(event),
                }
                continue;
            }
            match take_chunk(&mut cursor, data) {
                Err(error) => return Event::Fatal(unreadable(&cursor, &error)),
                Ok(None) => unserved.push(cursor),
                Ok(Some(chunk)) => {
                    chunks.push(chunk);
                    self.cursors.extend(Some(cursor).filter(|cursor| !cursor.offsets.is_empty()));
                }
            }
        }
        if chunks.is_empty() && response.throttle_time_ms <= 0 {
            return postponed.unwrap_or_else(|| Event::Postponed(nothing_at(unserved.first())));
        }
        // The first partition of a request gets a batch of any size.
        unserved.into_iter().rev().for_each(|cursor| self.cursors.push_front(cursor));
        Event::Chunks(chunks)
    }
}

fn find<'a>(response: &'a FetchResponse, pair: &PartitionPair) -> Option<&'a PartitionData> {
    let topics = response.responses.iter().filter(|topic| match topic.topic.is_empty() {
        true => topic.topic_id == pair.topic.id,
        false => topic.topic == *pair.topic.name,
    });
    topics.flat_map(|topic| &topic.partitions).find(|data| data.partition_index == pair.at.partition)
}

/// Takes the first batch, and says whether it was converted. None before an incomplete one, with which a response may
/// end.
pub(super) fn take_batch(records: &mut Bytes) -> Result<Option<(Batch, bool)>, String> {
    match Batch::first(records) {
        Ok(batch) => {
            batch.check_crc().map_err(|error| error.to_string())?;
            *records = records.slice(batch.bytes().len()..);
            Ok(Some((batch, false)))
        }
        Err(BatchError::Short { .. }) => Ok(None),
        Err(BatchError::Magic(0 | 1)) => Ok(legacy::take_converted(records)?.map(|batch| (batch, true))),
        Err(error) => Err(error.to_string()),
    }
}

fn take_chunk(cursor: &mut Cursor, data: &PartitionData) -> Result<Option<Chunk>, String> {
    let from = cursor.offsets.start;
    let mut batches = Vec::new();
    let mut is_converted = false;
    let mut records = data.records.as_ref().map(Records::to_bytes).unwrap_or_default();
    while let Some((batch, is_legacy)) = take_batch(&mut records)? {
        is_converted |= is_legacy;
        if batch.header().last_offset() >= cursor.offsets.start {
            cursor.offsets.start = batch.header().last_offset() + 1;
            batches.push(batch);
        }
    }
    if batches.is_empty() {
        cursor.max_bytes = cursor.max_bytes.saturating_mul(4).min(RESPONSE_BYTES);
        return Ok(None);
    }
    Ok(Some(Chunk { pair: cursor.pair.clone(), offsets: from..cursor.offsets.start, batches, is_converted }))
}

fn event_of(error: ClientError) -> Event {
    // The bounds that the next pass lists say whether retention or truncation has removed the offset.
    match error.is_retriable() || error.is(ErrorCode::OFFSET_OUT_OF_RANGE) {
        true => Event::Postponed(error),
        false => Event::Fatal(error.into()),
    }
}

fn nothing_at(cursor: Option<&Cursor>) -> ClientError {
    let place = |cursor: &Cursor| format!(" from offset {} of {}", cursor.offsets.start, cursor.pair);
    let reason = format!("it has no batch{}", cursor.map(place).unwrap_or_default());
    ClientError::Malformed { what: "response to Fetch".to_owned(), reason }
}

fn unreadable(cursor: &Cursor, why: &str) -> ImportFailure {
    ImportFailure::new(format!(
        "{} has a damaged batch ({why}) at offset {}",
        cursor.pair, cursor.offsets.start
    ))
    .remedy("Delete these records in the source, or exclude the topic with --topics and --recopy.")
}
