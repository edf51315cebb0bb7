//! Decides which topics share runs. A run is cheapest to keep if all of its records are deleted at the same time.

use crate::catalog::Topic;
use crate::partitions::{ExactTimes, RetentionClass, Trimming};
use crate::shard::Shard;
use ottla_types::{Millis, TopicId, TopicPartition};
use std::collections::BTreeMap;

/// A purge writes a record for each partition, so the topic is not measured for each of them.
const MEASURE_INTERVAL: Millis = Millis(60_000);
/// Topics up to this size have the same magnitude.
const SMALL_TOPIC_BYTES: u64 = 16 << 20;

#[derive(Clone, Copy, Debug)]
struct PurgedTopic {
    magnitude: u8,
    measured: Millis,
}

/// The topics from which clients delete records, as Kafka Streams does with its repartition topics.
#[derive(Debug, Default)]
pub(super) struct Classes {
    purged: BTreeMap<TopicId, PurgedTopic>,
}

impl Classes {
    /// Call this before the records are deleted.
    pub(super) fn note_purge(&mut self, now: Millis, shard: &Shard, topic: TopicId) {
        if self.purged.get(&topic).is_some_and(|known| now.since(known.measured) < MEASURE_INTERVAL) {
            return;
        }
        let partitions =
            (0..).map_while(|partition| shard.partitions().stored(TopicPartition { topic, partition }));
        let bytes = partitions.map(|partition| partition.bytes()).sum();
        self.purged.insert(topic, PurgedTopic { magnitude: magnitude(bytes), measured: now });
    }

    pub(super) fn forget(&mut self, topic: TopicId) {
        self.purged.remove(&topic);
    }

    /// The class for a flush. There are few of these, because each costs a file in every flush.
    pub(super) fn coarse(&self, topic: &Topic) -> RetentionClass {
        let size_limit = topic.settings.retention_bytes.filter(|_| topic.settings.delete);
        let trimming = match (self.purged.get(&topic.id), size_limit) {
            (Some(purged), _) => Trimming::ByClients(purged.magnitude),
            (None, Some(bytes)) => Trimming::BySize(magnitude(bytes.unsigned_abs())),
            (None, None) => Trimming::None,
        };
        RetentionClass { trimming, ..RetentionClass::of(&topic.settings) }
    }

    /// The class for a copy of parts, whose run may stay until it expires.
    pub(super) fn exact(&self, topic: &Topic) -> RetentionClass {
        let times =
            ExactTimes { retention: retention(topic), segment_ms: topic.settings.compaction.segment_ms };
        RetentionClass { exact: Some(times), ..self.coarse(topic) }
    }
}

/// How long a topic keeps its records; the largest value if time deletes none.
pub(super) fn retention(topic: &Topic) -> Millis {
    topic.settings.retention.filter(|_| topic.settings.delete).unwrap_or(Millis(i64::MAX))
}

/// Sizes of the same magnitude are within a factor of 16.
fn magnitude(bytes: u64) -> u8 {
    (bytes.max(SMALL_TOPIC_BYTES).ilog2() / 4) as u8
}
