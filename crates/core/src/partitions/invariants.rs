//! The invariants of partitions and their producers, and the batches that a step may append.

use super::{Partition, Partitions};
use crate::transactions::Transactions;
use ottla_types::record::{BatchAppended, PartitionRecord, ProducerState};
use ottla_types::{TopicPartition, debug_check, debug_check_eq, next_sequence};
use std::collections::BTreeSet;

impl Partitions {
    pub(crate) fn check_state(&self, transactions: &Transactions) {
        let mut admitted = BTreeSet::new();
        for transaction in transactions.open() {
            let producer_id = transaction.state().producer_id;
            admitted.extend(transaction.partitions().iter().map(|at| (producer_id, *at)));
        }
        let mut index_bytes = 0;
        let mut list_bytes = 0;
        for (at, partition) in self.iter() {
            check_partition(at, partition);
            for (_, producer_id) in partition.open.iter() {
                // No timeout would end such a transaction, and it would block readers permanently.
                debug_check!(
                    admitted.contains(&(producer_id, at)),
                    "a partition has a hanging transaction (T-64): {producer_id:?} at {at:?}"
                );
            }
            index_bytes += partition.index_bytes();
            list_bytes += partition.list_bytes();
        }
        debug_check_eq!(self.index_bytes, index_bytes);
        debug_check_eq!(self.list_bytes, list_bytes);
        let evictable = self.iter().map(|(_, partition)| partition.producers.evictable_finished());
        debug_check_eq!(self.evictable_finished, evictable.sum::<usize>());
        self.check_adopted();
    }

    pub(crate) fn check_decision(&self, record: &PartitionRecord) {
        match record {
            PartitionRecord::BatchAppended(batch) => self.check_batch(batch),
            PartitionRecord::BatchReferenced(referenced) => self.check_batch(&referenced.batch),
            PartitionRecord::ProducersExpired(expired) => {
                let partition = self.stored(expired.partition);
                let mut known = expired.producers.iter().filter_map(|id| partition?.producer(*id));
                debug_check!(
                    known.all(|state| state.transaction_start.is_none()),
                    "a producer with an open transaction expires (T-52)"
                );
            }
            _ => {}
        }
    }

    /// A step appends at most one batch per partition, so the batch can be checked against the stored state.
    fn check_batch(&self, batch: &BatchAppended) {
        let partition = self.stored(batch.partition);
        let end = partition.map(Partition::next_offset);
        debug_check_eq!(Some(batch.base_offset), end, "a batch does not begin at the end of its partition");
        let summary = &batch.summary;
        let known = partition.and_then(|partition| partition.producer(summary.producer_id));
        let Some(known) = known.filter(|_| summary.producer_id.is_some()) else { return };
        debug_check!(summary.producer_epoch >= known.epoch, "a batch of a fenced epoch is appended (T-44)");
        let last = known.batches.last().filter(|_| summary.producer_epoch == known.epoch);
        let expected = last.map_or(0, |last| next_sequence(last.last_sequence));
        debug_check_eq!(summary.base_sequence, expected, "a batch is appended out of sequence (T-47)");
        debug_check!(
            summary.transactional || known.transaction_start.is_none(),
            "a plain batch is appended inside its producer's transaction (T-55)"
        );
    }
}

fn check_partition(at: TopicPartition, partition: &Partition) {
    debug_check!(
        partition.log_start.max(partition.high_watermark) <= partition.next_offset,
        "a bound of {at:?} lies beyond its end"
    );
    partition.producers.check_state();
    let mut open = BTreeSet::new();
    for producer in partition.producers() {
        check_producer(at, partition, producer);
        open.extend(producer.transaction_start.map(|start| (start, producer.producer_id)));
    }
    debug_check!(
        partition.open.iter().eq(open),
        "the open transactions of a partition differ from those of its producers: {at:?}"
    );
}

fn check_producer(at: TopicPartition, partition: &Partition, producer: &ProducerState) {
    let id = producer.producer_id;
    debug_check!(
        producer.batches.is_sorted_by(|one, next| one.last_offset < next.first_offset),
        "the remembered batches of {id:?} at {at:?} are out of order"
    );
    let last_offset = producer.batches.last().map(|batch| batch.last_offset);
    debug_check!(
        last_offset.max(producer.transaction_start) < Some(partition.next_offset),
        "{id:?} is remembered beyond the end of {at:?}"
    );
}
