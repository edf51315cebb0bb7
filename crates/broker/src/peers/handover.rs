//! Keeps the records of a producer without idempotence in order when it follows a partition to another node
//! (decision 64).
//!
//! The previous node may still be collecting earlier batches for a data object. So the leader notes through which nodes
//! each client id writes each partition. If a connection begins to write a partition that the same client id also
//! writes through another node, that first request waits until the other node has had time to submit its batches.
//!
//! The leader can only note what has reached it. So a connection's first batch for a partition avoids data objects.

use ottla_core::config::Settings;
use ottla_sync::Mutex;
use ottla_wire::batch::BatchHeader;
use ottla_wire::messages::ProduceRequest;
use ottla_wire::messages::produce_request::PartitionProduceData;
use std::collections::BTreeSet;
use std::collections::btree_map::{BTreeMap, Entry};
use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};
use std::sync::Arc;
use std::time::Duration;

/// The time that a data object gets to reach the bucket after it was cut.
const UPLOAD_TIME: Duration = Duration::from_secs(1);
/// The most partitions that are noted for one connection, and for all together. The latter take about 10 MiB.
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
    /// By key and node id. Only the nodes that write data objects are listed.
    connections: BTreeMap<(WriterKey, i32), usize>,
    /// The partitions of all connections.
    partitions: usize,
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
    /// The connection has written all its partitions before, or is idempotent.
    None,
    /// The connection has not written one of its partitions yet.
    FirstWrite,
    /// Another node may also have earlier batches for that partition.
    Handover,
}

/// The partitions that one connection has written. They count until this is dropped.
#[derive(Debug)]
pub(crate) struct WrittenPartitions {
    writers: Arc<Writers>,
    node: EntryNode,
    keys: BTreeSet<WriterKey>,
}

impl WrittenPartitions {
    pub(crate) fn new(writers: Arc<Writers>, node: EntryNode) -> WrittenPartitions {
        WrittenPartitions { writers, node, keys: BTreeSet::new() }
    }

    /// Notes the partitions of a request.
    pub(crate) fn note(&mut self, client_id: &str, request: &ProduceRequest) -> Novelty {
        // Its keys are fixed, so that a simulation can be repeated.
        let hasher = BuildHasherDefault::<DefaultHasher>::default();
        // Names can be long, so each is hashed once and not for every partition.
        let client = hasher.hash_one(client_id);
        let mut novelty = Novelty::None;
        for topic in &request.topic_data {
            let client_and_topic = hasher.hash_one((client, &*topic.name, topic.topic_id.0));
            for partition in topic.partition_data.iter().filter(|partition| lacks_producer_id(partition)) {
                let key = hasher.hash_one((client_and_topic, partition.index));
                novelty = novelty.max(self.add(key));
            }
        }
        novelty
    }

    fn add(&mut self, key: WriterKey) -> Novelty {
        if self.keys.contains(&key) || self.keys.len() == MAX_PARTITIONS_PER_CONNECTION {
            return Novelty::None;
        }
        let mut table = self.writers.0.lock();
        if table.partitions == MAX_PARTITIONS {
            return Novelty::None;
        }
        self.keys.insert(key);
        table.partitions += 1;
        if self.node.writes_data_objects {
            *table.connections.entry((key, self.node.id)).or_default() += 1;
        }
        let mut nodes =
            table.connections.range((key, i32::MIN)..=(key, i32::MAX)).map(|((_, node), _)| *node);
        if nodes.any(|node| node != self.node.id) { Novelty::Handover } else { Novelty::FirstWrite }
    }
}

impl Drop for WrittenPartitions {
    fn drop(&mut self) {
        let mut table = self.writers.0.lock();
        table.partitions -= self.keys.len();
        for key in &self.keys {
            if let Entry::Occupied(mut connections) = table.connections.entry((*key, self.node.id)) {
                *connections.get_mut() -= 1;
                if *connections.get() == 0 {
                    connections.remove();
                }
            }
        }
    }
}

/// A reference to a batch begins with its header too.
fn lacks_producer_id(partition: &PartitionProduceData) -> bool {
    let bytes = partition.records.as_ref().and_then(|records| records.chunks().first());
    bytes.and_then(|bytes| BatchHeader::parse(bytes).ok()).is_some_and(|header| header.producer_id < 0)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn connection(writers: &Arc<Writers>, id: i32, writes_data_objects: bool) -> WrittenPartitions {
        WrittenPartitions::new(Arc::clone(writers), EntryNode { id, writes_data_objects })
    }

    #[test]
    fn only_the_first_write_beside_an_open_connection_to_a_collecting_node_is_a_handover() {
        let writers = Arc::default();
        let mut on_leader = connection(&writers, 1, false);
        let mut on_replica = connection(&writers, 2, true);
        assert_eq!([on_leader.add(7), on_leader.add(7)], [Novelty::FirstWrite, Novelty::None]);
        assert_eq!(on_replica.add(7), Novelty::FirstWrite);
        assert_eq!(connection(&writers, 2, true).add(7), Novelty::FirstWrite);

        let mut moved = connection(&writers, 3, true);
        assert_eq!(
            [7, 7, 8].map(|key| moved.add(key)),
            [Novelty::Handover, Novelty::None, Novelty::FirstWrite]
        );
        assert_eq!(on_replica.add(7), Novelty::None, "the earlier batches must not wait");
        drop((on_replica, moved));
        assert_eq!(connection(&writers, 3, true).add(7), Novelty::FirstWrite);
    }

    #[test]
    fn the_table_is_bounded_and_empties_with_the_connections() {
        let writers = Arc::default();
        let mut connections: Vec<_> = (0..11).map(|_| connection(&writers, 2, true)).collect();
        for connection in &mut connections {
            let noted = (0..21_000).filter(|key| connection.add(*key) != Novelty::None).count();
            assert!(noted <= MAX_PARTITIONS_PER_CONNECTION);
        }
        assert_eq!(writers.0.lock().partitions, MAX_PARTITIONS);
        drop(connections);
        let table = writers.0.lock();
        assert_eq!((table.partitions, table.connections.len()), (0, 0));
    }
}
