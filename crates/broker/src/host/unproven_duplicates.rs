//! The presumed duplicates of one connection whose records have not been found equal to the stored ones (T-59).
//!
//! A connection that its client has given up may still deliver several batches of an aborted transaction. The first
//! then has the sequence numbers of a batch of the next transaction, and the second may follow that batch in sequence.
//! It arrives before the first has been compared. So a batch behind an unproven duplicate is not appended. It is
//! refused with a retriable error, which costs a true retry one more round.

use ottla_core::Shard;
use ottla_core::catalog::TopicRef;
use ottla_core::partitions::{Produce, ProduceBatch, ProduceReply};
use ottla_sync::{Mutex, MutexGuard};
use ottla_types::{ProducerEpoch, ProducerId, TopicPartition};

/// The most that a connection has. Beyond that, the oldest are forgotten.
const MOST: usize = 256;

/// The place of a batch in the sequence of its producer.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct SequencePlace {
    topic: TopicRef,
    partition: i32,
    producer: (ProducerId, ProducerEpoch),
    base_sequence: i32,
}

impl SequencePlace {
    pub(crate) fn of(batch: &ProduceBatch) -> SequencePlace {
        SequencePlace {
            topic: batch.topic.clone(),
            partition: batch.partition,
            producer: (batch.summary.producer_id, batch.summary.producer_epoch),
            base_sequence: batch.summary.base_sequence,
        }
    }

    fn is_in_sequence_of(&self, batch: &ProduceBatch) -> bool {
        self.partition == batch.partition
            && self.producer == (batch.summary.producer_id, batch.summary.producer_epoch)
            && self.topic == batch.topic
    }
}

/// The host adds to them in the order of the requests, and the request that has compared a batch removes it.
#[derive(Debug, Default)]
pub(crate) struct UnprovenDuplicates(Mutex<Vec<SequencePlace>>);

impl UnprovenDuplicates {
    fn places(&self) -> MutexGuard<'_, Vec<SequencePlace>> {
        self.0.lock()
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.places().is_empty()
    }

    /// Adds the presumed duplicates of a reply.
    pub(super) fn note(&self, reply: &ProduceReply) {
        for batch in reply.iter().flatten().filter_map(|result| result.presumed_duplicate.as_deref()) {
            let mut places = self.places();
            let place = SequencePlace::of(batch);
            if !places.contains(&place) {
                if places.len() == MOST {
                    places.remove(0);
                }
                places.push(place);
            }
        }
    }

    /// Removes a batch that has the same records as the stored one.
    pub(crate) fn prove(&self, place: &SequencePlace) {
        self.places().retain(|other| other != place);
    }

    /// Whether the request would append a batch behind one of these.
    pub(super) fn hold_back(&self, shard: &Shard, produce: &Produce) -> bool {
        let places = self.places();
        let would_append = |batch: &ProduceBatch| {
            let topic = shard.catalog().topic_by(&batch.topic)?.id;
            let partition = shard.partitions().get(TopicPartition { topic, partition: batch.partition })?;
            Some(partition.is_next_in_sequence(&batch.summary))
        };
        let follows = |batch: &&ProduceBatch| places.iter().any(|place| place.is_in_sequence_of(batch));
        produce.batches.iter().filter(follows).any(|batch| would_append(batch) == Some(true))
    }
}
