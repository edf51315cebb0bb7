//! Keeps the records of a producer without idempotence in order when it follows a partition to another node
//! (decision 64).
//!
//! The previous node may still be collecting earlier batches for a data object. So the leader notes when each client id
//! last wrote each partition through each node. If a connection begins or resumes writing a partition that the same
//! client id has recently written through another node, that request waits until the other node has had time to submit
//! its batches.
//!
//! The leader can only track what has reached it. So a connection's first batch for a partition bypasses data objects,
//! as does the first one after a pause.

use ottla_core::config::Settings;
use ottla_sync::Mutex;
use ottla_wire::batch::BatchHeader;
use ottla_wire::messages::ProduceRequest;
use ottla_wire::messages::produce_request::PartitionProduceData;
use std::collections::btree_map::{BTreeMap, Entry};
use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;

/// The time that a data object gets to reach the bucket after it was cut.
const UPLOAD_TIME: Duration = Duration::from_secs(1);
/// After this long without a write, a connection's next batch for the partition counts as a first one.
const PAUSE: Duration = Duration::from_secs(10);
/// The maximum number of tracked partitions, per connection and in total. The total takes about 30 MiB.
const MAX_PARTITIONS_PER_CONNECTION: usize = 20_000;
const MAX_PARTITIONS: usize = 200_000;

/// The hash of a client id and a partition. A collision only delays one request.
type WriterKey = u64;

/// How long the first request through another node waits.
pub(crate) fn delay(settings: &Settings) -> Duration {
    Duration::from_millis(settings.cluster_flush.0.unsigned_abs()) + UPLOAD_TIME
}

/// Which partitions the open connections have written without idempotence.
#[derive(Debug, Default)]
pub(crate) struct Writers(Mutex<WriterTable>);

#[derive(Debug, Default)]
struct WriterTable {
    /// By key and node id.
    streams: BTreeMap<(WriterKey, i32), Stream>,
    /// The partitions of all connections.
    partitions: usize,
}

/// The writes of one client id to one partition through one node.
#[derive(Debug)]
struct Stream {
    connections: usize,
    writes_data_objects: bool,
    /// When a connection last began or resumed writing.
    begun: Instant,
    last_write: Instant,
}

/// The node that a client is connected to.
#[derive(Clone, Copy, Debug)]
pub(crate) struct EntryNode {
    pub(crate) id: i32,
    pub(crate) writes_data_objects: bool,
}

/// What is new about a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Novelty {
    /// The connection has written all its partitions recently, or is idempotent.
    None,
    /// The connection begins or resumes writing one of its partitions.
    FirstWrite,
    /// Another node may also have earlier batches for that partition.
    Handover,
}

/// The partitions that one connection has written. They count until this is dropped.
#[derive(Debug)]
pub(crate) struct WrittenPartitions {
    writers: Arc<Writers>,
    node: EntryNode,
    /// See [`delay`].
    delay: Duration,
    last_writes: BTreeMap<WriterKey, Instant>,
}

impl WrittenPartitions {
    pub(crate) fn new(writers: Arc<Writers>, node: EntryNode, delay: Duration) -> WrittenPartitions {
        WrittenPartitions { writers, node, delay, last_writes: BTreeMap::new() }
    }

    /// Notes the partitions of a request.
    pub(crate) fn note(&mut self, client_id: &str, request: &ProduceRequest) -> Novelty {
        // The hasher's keys are fixed, so that simulations are deterministic.
        let hasher = BuildHasherDefault::<DefaultHasher>::default();
        // Names can be long, so each is hashed once and not for every partition.
        let client = hasher.hash_one(client_id);
        let mut novelty = Novelty::None;
        for topic in &request.topic_data {
            let client_and_topic = hasher.hash_one((client, &*topic.name, topic.topic_id.0));
            for partition in topic.partition_data.iter().filter(|partition| lacks_producer_id(partition)) {
                let key = hasher.hash_one((client_and_topic, partition.index));
                novelty = novelty.max(self.add(key, Instant::now()));
            }
        }
        novelty
    }

    fn add(&mut self, key: WriterKey, now: Instant) -> Novelty {
        let mut table = self.writers.0.lock();
        let is_full =
            self.last_writes.len() == MAX_PARTITIONS_PER_CONNECTION || table.partitions == MAX_PARTITIONS;
        if is_full && !self.last_writes.contains_key(&key) {
            return Novelty::None;
        }
        let previous = self.last_writes.insert(key, now);
        let others = table.streams.range((key, i32::MIN)..=(key, i32::MAX));
        let mut others = others.filter(|((_, node), _)| *node != self.node.id).map(|(_, stream)| stream);
        // Until another node's handover delay has passed, this request may be one of the earlier ones that it is
        // waiting for.
        let has_moved_here = previous.is_none_or(|previous| {
            others.clone().any(|other| (previous..now).contains(&(other.begun + self.delay)))
        });
        // If another node is still collecting a batch, the batch before it was noted within this time.
        let may_collect =
            |other: &Stream| other.writes_data_objects && now <= other.last_write + PAUSE + self.delay;
        let novelty = match has_moved_here {
            true if others.any(may_collect) => Novelty::Handover,
            false if previous.is_some_and(|previous| now <= previous + PAUSE) => Novelty::None,
            _ => Novelty::FirstWrite,
        };
        table.partitions += usize::from(previous.is_none());
        let stream = table.streams.entry((key, self.node.id)).or_insert(Stream {
            connections: 0,
            writes_data_objects: self.node.writes_data_objects,
            begun: now,
            last_write: now,
        });
        stream.connections += usize::from(previous.is_none());
        stream.last_write = now;
        if has_moved_here {
            stream.begun = now;
        }
        novelty
    }
}

impl Drop for WrittenPartitions {
    fn drop(&mut self) {
        let mut table = self.writers.0.lock();
        table.partitions -= self.last_writes.len();
        for key in self.last_writes.keys() {
            if let Entry::Occupied(mut stream) = table.streams.entry((*key, self.node.id)) {
                stream.get_mut().connections -= 1;
                if stream.get().connections == 0 {
                    stream.remove();
                }
            }
        }
    }
}

/// This also works for a batch reference, which starts with the batch's header.
fn lacks_producer_id(partition: &PartitionProduceData) -> bool {
    let bytes = partition.records.as_ref().and_then(|records| records.chunks().first());
    bytes.and_then(|bytes| BatchHeader::parse(bytes).ok()).is_some_and(|header| header.producer_id < 0)
}

#[cfg(test)]
mod tests {
    use super::*;

    use Novelty::{FirstWrite, Handover};

    const SECOND: Duration = Duration::from_secs(1);

    fn connection(writers: &Arc<Writers>, id: i32, writes_data_objects: bool) -> WrittenPartitions {
        WrittenPartitions::new(Arc::clone(writers), EntryNode { id, writes_data_objects }, SECOND)
    }

    #[test]
    fn only_the_first_write_beside_an_open_connection_to_a_collecting_node_is_a_handover() {
        let now = Instant::now();
        let writers = Arc::default();
        let mut on_leader = connection(&writers, 1, false);
        let mut on_replica = connection(&writers, 2, true);
        assert_eq!([on_leader.add(7, now), on_leader.add(7, now)], [FirstWrite, Novelty::None]);
        assert_eq!(on_replica.add(7, now), FirstWrite);
        assert_eq!(connection(&writers, 2, true).add(7, now), FirstWrite);

        let mut moved = connection(&writers, 3, true);
        assert_eq!([7, 7, 8].map(|key| moved.add(key, now)), [Handover, Novelty::None, FirstWrite]);
        assert_eq!(on_replica.add(7, now + SECOND / 2), Novelty::None, "the earlier batches must not wait");
        drop((on_replica, moved));
        assert_eq!(connection(&writers, 3, true).add(7, now), FirstWrite);
    }

    #[test]
    fn a_partition_that_moves_back_waits_each_time() {
        let start = Instant::now();
        let writers = Arc::default();
        let mut on_leader = connection(&writers, 1, false);
        let mut on_replica = connection(&writers, 2, true);
        on_leader.add(7, start);
        for round in 0..3 {
            let at = |seconds: u32| start + SECOND * (2 + 6 * round + seconds);
            assert_eq!(
                [1, 2, 3].map(|second| on_replica.add(7, at(second))),
                [FirstWrite, Novelty::None, Novelty::None]
            );
            assert_eq!(
                [4, 5, 6].map(|second| on_leader.add(7, at(second))),
                [Handover, Novelty::None, Novelty::None]
            );
        }
    }

    #[test]
    fn a_connection_that_has_stopped_writing_the_partition_delays_nobody() {
        let start = Instant::now();
        let writers = Arc::default();
        let mut on_replica = connection(&writers, 2, true);
        on_replica.add(7, start);
        assert_eq!(connection(&writers, 1, false).add(7, start + 11 * SECOND), Handover);
        assert_eq!(connection(&writers, 1, false).add(7, start + 12 * SECOND), FirstWrite);
        assert_eq!(on_replica.add(7, start + 13 * SECOND), FirstWrite, "the leader must learn of it at once");
    }

    #[test]
    fn the_table_is_bounded_and_empties_with_the_connections() {
        let writers = Arc::default();
        let mut connections: Vec<_> = (0..11).map(|_| connection(&writers, 2, true)).collect();
        for connection in &mut connections {
            let noted =
                (0..21_000).filter(|key| connection.add(*key, Instant::now()) != Novelty::None).count();
            assert!(noted <= MAX_PARTITIONS_PER_CONNECTION);
        }
        assert_eq!(writers.0.lock().partitions, MAX_PARTITIONS);
        drop(connections);
        let table = writers.0.lock();
        assert_eq!((table.partitions, table.streams.len()), (0, 0));
    }
}
