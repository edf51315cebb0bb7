//! Finds the transactions whose end may have been in a damaged range of the log.
//!
//! Replay would give such a transaction the outcome of its producer's next one, so readers with read_committed would
//! see aborted records or miss committed ones. Its batches are therefore left out, and are reported as lost.

use crate::lost_offsets::LostOffsets;
use ottla_core::Shard;
use ottla_types::record::{LogRecord, TransactionEnded, TransactionRecord, TransactionStatus};
use ottla_types::{Millis, Offset, ProducerId, TopicPartition};
use ottla_wire::batch::BatchHeader;
use std::collections::BTreeMap;
use std::ops::Range;

/// A transaction that was open in a partition after a damaged range.
#[derive(Debug)]
struct Suspect {
    partition: TopicPartition,
    producer_id: ProducerId,
    /// From its first offset to the offset that the partition expected next.
    offsets: Range<i64>,
}

/// Follows the transactions that were open during damage, until their next record shows whether they went on.
#[derive(Debug, Default)]
pub(crate) struct Suspects {
    /// By transactional id, each with the start time of the transaction that the id had open.
    watched: BTreeMap<String, (Millis, Vec<Suspect>)>,
    /// Those that no later record can clear.
    uncleared: Vec<Suspect>,
}

impl Suspects {
    /// Call this after a damaged range, once its intact entries have been applied.
    pub(crate) fn note_damage(&mut self, shard: &Shard, offsets: &LostOffsets) {
        let open = shard.transactions().open().map(|open| (open.state().producer_id, open.state()));
        let open: BTreeMap<_, _> = open.collect();
        for (at, partition) in shard.partitions().iter() {
            for producer in partition.producers() {
                let Some(first) = producer.transaction_start else { continue };
                let end = offsets.next(at).unwrap_or(partition.next_offset().0);
                let suspect =
                    Suspect { partition: at, producer_id: producer.producer_id, offsets: first.0..end };
                let Some(state) = open.get(&producer.producer_id) else {
                    self.uncleared.push(suspect);
                    continue;
                };
                let entry = self.watched.entry(state.transactional_id.clone());
                entry.or_insert((state.started, Vec::new())).1.push(suspect);
            }
        }
    }

    /// Clears a transaction if this is its own end.
    pub(crate) fn apply(&mut self, record: &LogRecord) {
        let (state, is_end) = match record {
            LogRecord::Transactions(TransactionRecord::TransactionUpdated(updated)) => {
                (&updated.state, false)
            }
            LogRecord::Transactions(TransactionRecord::TransactionEnded(ended)) => (&ended.state, true),
            _ => return,
        };
        if let Some((started, suspects)) = self.watched.remove(&state.transactional_id)
            && !(is_end && started == state.started)
        {
            self.uncleared.extend(suspects);
        }
    }

    /// After the replay: the suspects whose partition has a place at which their marker may have been.
    pub(crate) fn into_undecided(self, offsets: &LostOffsets) -> Undecided {
        let mut undecided = Undecided::default();
        let watched = self.watched.into_values().flat_map(|(_, suspects)| suspects);
        for Suspect { partition: at, producer_id, offsets: known } in watched.chain(self.uncleared) {
            let gaps = offsets.of(at).iter().filter(|(from, to)| *from <= known.end && *to >= known.start);
            let is_last = offsets.next(at).is_none_or(|next| next <= known.end);
            if let Some(end) =
                gaps.map(|(_, to)| known.end.max(to + 1)).max().or(is_last.then_some(known.end))
            {
                undecided.0.entry(at).or_default().push((producer_id, known.start..end));
            }
        }
        undecided
    }
}

/// The offsets of each partition within which a producer's batches have an unknown outcome.
#[derive(Debug, Default)]
pub(crate) struct Undecided(BTreeMap<TopicPartition, Vec<(ProducerId, Range<i64>)>>);

impl Undecided {
    pub(crate) fn has_batch(&self, at: TopicPartition, header: &BatchHeader) -> bool {
        let mut ranges = self.0.get(&at).into_iter().flatten();
        ranges.any(|(producer_id, range)| {
            producer_id.0 == header.producer_id && range.contains(&header.base_offset)
        })
    }

    /// Whether such a batch may lie between two offsets, inclusive.
    pub(crate) fn overlaps(&self, at: TopicPartition, from: Offset, to: Offset) -> bool {
        self.0.get(&at).into_iter().flatten().any(|(_, range)| range.start <= to.0 && from.0 < range.end)
    }
}

/// Whether the end of a transaction from a damaged group can be trusted without a checksum. The record has the outcome
/// and the producer twice, and its markers must take exactly the next offset of each partition.
pub(crate) fn is_consistent(ended: &TransactionEnded, shard: &Shard, offsets: &LostOffsets) -> bool {
    let TransactionEnded { state, marker, partitions } = ended;
    let status =
        if marker.commit { TransactionStatus::CompleteCommit } else { TransactionStatus::CompleteAbort };
    let known = shard.transactions().get(&state.transactional_id).map(|known| known.state());
    let is_known =
        known.is_some_and(|known| known.producer_id == marker.producer_id && known.epoch <= state.epoch);
    is_known
        && (state.status, state.producer_id, state.epoch)
            == (status, marker.producer_id, marker.producer_epoch)
        && !partitions.is_empty()
        && partitions.iter().all(|(at, offset)| offsets.next(*at) == Some(offset.0))
}
