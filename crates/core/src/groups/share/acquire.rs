//! Chooses the records that a ShareFetch acquires from the batches that it has read (G-115, G-116, G-125 to G-130).

use super::ShareGroup;
use super::command::{Acquire, AcquireLimits, AcquireReply, PartitionBatches};
use super::partition::{Lock, SharePartition, length, offsets_of, range, released};
use crate::config::ShareConfig;
use crate::groups::turn::Turn;
use ottla_types::Offset;
use ottla_types::record::{DeliveriesUpdated, Delivery, DeliveryRange, PartitionDeliveries, RecordState};
use std::ops::Range;

impl ShareGroup {
    pub(in crate::groups) fn acquire(&mut self, command: Acquire, turn: &mut Turn) -> AcquireReply {
        let config = turn.catalog.group_config(&self.id).share();
        let lock = Lock { member_id: command.member_id, deadline: self.lock_deadline(turn) };
        let mut acquisition = Acquisition { config, limits: command.limits, count: 0, changes: Vec::new() };
        let mut partitions = Vec::new();
        let reply = command.partitions.iter().map(|read| {
            let partition = self.partitions.get_mut(read.partition).filter(|one| one.start() != Offset::NONE);
            let Some(partition) = partition else { return Vec::new() };
            let ranges = acquisition.choose(partition, read);
            let acquired: Vec<_> = ranges
                .iter()
                .filter(|range| range.delivery.state == RecordState::Acquired)
                .copied()
                .collect();
            acquired.iter().for_each(|range| partition.lock(range, &lock));
            if !ranges.is_empty() || partition.start() < read.log_start {
                partitions.push(PartitionDeliveries {
                    partition: read.partition,
                    start: read.log_start,
                    ranges,
                });
            }
            acquired
        });
        let reply = reply.collect();
        if !partitions.is_empty() {
            turn.out.append(DeliveriesUpdated { group_id: command.group_id, partitions });
        }
        reply
    }
}

/// The choices of one fetch, over all its partitions.
struct Acquisition<'a> {
    config: ShareConfig<'a>,
    limits: AcquireLimits,
    /// The number of offsets acquired so far.
    count: i64,
    /// The new states in the current partition.
    changes: Vec<DeliveryRange>,
}

impl Acquisition<'_> {
    /// The new states of the records of a partition.
    fn choose(&mut self, partition: &SharePartition, read: &PartitionBatches) -> Vec<DeliveryRange> {
        let window_end = partition.window_end(read.log_start, self.config.window);
        let mut next = read.from.max(read.log_start);
        for batch in &read.batches {
            let offsets = batch.first.max(next)..batch.last.plus(1);
            if self.count >= self.limits.max_records || next >= window_end {
                break;
            }
            let without_records = next..if batch.is_aborted { offsets.end } else { offsets.start };
            for (offsets, delivery) in partition.available(without_records) {
                self.push(offsets, Delivery { state: RecordState::Archived, ..delivery });
            }
            next = offsets.end;
            if !batch.is_aborted && !partition.available(offsets).all(|piece| self.take(piece, window_end)) {
                break;
            }
        }
        std::mem::take(&mut self.changes)
    }

    /// Acquires available offsets of one batch, as far as the limits allow. False if no later offset may follow.
    fn take(&mut self, (offsets, delivery): (Range<Offset>, Delivery), window_end: Offset) -> bool {
        let state = released(delivery.count, &self.config);
        if state != RecordState::Available {
            // The delivery limit was lowered after the last attempt.
            self.push(offsets, Delivery { state, ..delivery });
            return true;
        }
        let mut size = length(&offsets);
        if self.limits.is_strict {
            size = size.min(self.limits.max_records - self.count).min(window_end.0 - offsets.start.0);
        }
        let suspect_size = self.suspect_size(delivery.count, size);
        if size <= 0 || (suspect_size.is_some() && self.count > 0) {
            return false;
        }
        let size = suspect_size.unwrap_or(size);
        self.push(
            offsets.start..offsets.start.plus(size),
            Delivery { state: RecordState::Acquired, count: delivery.count + 1 },
        );
        self.count += size;
        if suspect_size.is_some() {
            self.limits.max_records = self.count;
        }
        suspect_size.is_none()
    }

    /// How many records that have failed often are delivered together; none if they have not. One of them may crash
    /// its consumer, so a response has nothing else, and at the last attempt only one (G-127).
    fn suspect_size(&self, failures: i16, available: i64) -> Option<i64> {
        let limit = self.config.delivery_limit;
        let halvings = failures - ((limit + 1) / 2).max(2) + 1;
        (halvings > 0).then(|| if failures + 1 == limit { 1 } else { (available >> halvings).max(1) })
    }

    fn push(&mut self, offsets: Range<Offset>, delivery: Delivery) {
        let is_cut = |last: &DeliveryRange| {
            !self.limits.is_strict && length(&offsets_of(last)) >= self.limits.batch_size
        };
        match self.changes.last_mut() {
            Some(last)
                if last.delivery == delivery && last.last.plus(1) == offsets.start && !is_cut(last) =>
            {
                last.last = offsets.end.plus(-1)
            }
            _ => self.changes.push(range(offsets, delivery)),
        }
    }
}
