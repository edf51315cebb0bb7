//! A partition: its bounds, where its batches lie, its producers and its transactions.
//!
//! ```text
//!   log start        last stable        high watermark      next offset
//!      │ read by all      │ read uncommitted   │ not durable yet  │
//!      ├──────────────────┼────────────────────┼──────────────────┤
//! ```
//!
//! The high watermark is volatile: it follows the position that the host reports as durable. Everything else is derived
//! from records alone.

use super::aborted::AbortedIndex;
use super::index::{Index, ReleasedData};
use super::open::{Holder, OpenTransactions};
use super::producer::{ProducerRefusal, Producers, Verdict};
use crate::memory::PRODUCER_BYTES;
use crate::refusal::Rejection;
use ottla_types::record::{
    AbortedTransaction, BatchAppended, BatchPlace, Marker, PartitionRestored, PartsInstalled, ProducerState,
    RunPart, StoredBatch,
};
use ottla_types::{BatchSummary, Millis, Offset, ProducerId, debug_check};

/// The memory of a part in the index from runs to their parts, in bytes.
const REVERSE_INDEX_BYTES: usize = 32;

/// One partition.
#[derive(Debug, Default)]
pub struct Partition {
    pub(super) log_start: Offset,
    pub(super) next_offset: Offset,
    pub(super) high_watermark: Offset,
    pub(super) index: Index,
    pub(super) producers: Producers,
    pub(super) open: OpenTransactions,
    pub(super) aborted: AbortedIndex,
    last_append: LastAppend,
}

/// Only a hint for planning, so snapshots leave it out.
#[derive(Debug, Default)]
struct LastAppend {
    at: Millis,
    max_timestamp: Millis,
}

impl Partition {
    /// Estimates when a record with this timestamp was appended, assuming the same delay as for the last batch.
    pub(crate) fn estimate_arrival(&self, timestamp: Millis) -> Millis {
        let LastAppend { at, max_timestamp } = self.last_append;
        let lateness = if max_timestamp < Millis(0) { Millis(0) } else { at.since(max_timestamp) };
        timestamp.after(lateness).min(at).max(timestamp)
    }

    /// The first offset that can be read.
    pub fn log_start(&self) -> Offset {
        self.log_start
    }

    /// The offset the next record takes.
    pub fn next_offset(&self) -> Offset {
        self.next_offset
    }

    /// The end of the durable records, which is the end for every reader.
    pub fn high_watermark(&self) -> Offset {
        self.high_watermark
    }

    /// The last stable offset. Every transaction below it has ended, and its marker is durable (T-200, T-213).
    pub fn last_stable(&self) -> Offset {
        let unstable = self.open.first().unwrap_or(self.high_watermark).max(self.log_start);
        unstable.min(self.high_watermark)
    }

    /// What holds the last stable offset below the high watermark; none if nothing does.
    pub fn holder(&self) -> Option<Holder> {
        self.open.earliest().filter(|holder| holder.first_offset() < self.high_watermark)
    }

    /// Bytes of all batches that can be read.
    pub fn bytes(&self) -> u64 {
        self.index.bytes()
    }

    /// Its older batches, which are in runs or adopted, in offset order.
    pub fn parts(&self) -> &[RunPart] {
        self.index.parts()
    }

    /// Its batches that are not in parts, in offset order: the unindexed ones, and then those of the tail.
    pub fn tail(&self) -> impl Iterator<Item = StoredBatch> {
        self.index.tail().iter()
    }

    /// Its parts, starting with the first that contains or follows `offset`.
    pub(crate) fn parts_from(&self, offset: Offset) -> &[RunPart] {
        self.index.parts_from(offset)
    }

    /// Like [`Partition::tail`], starting with the first batch that contains or follows `offset`.
    pub(crate) fn tail_from(&self, offset: Offset) -> impl Iterator<Item = StoredBatch> {
        self.index.tail().from(offset)
    }

    /// Whether some of its batches have left the tail, but are still in the log.
    pub fn has_adopted(&self) -> bool {
        self.index.adopted_parts > 0 || self.index.has_unindexed()
    }

    /// The number of batches and markers that are not in parts.
    pub fn tail_entries(&self) -> usize {
        self.index.tail().len()
    }

    /// The size of the batches and markers that are not in parts, in bytes.
    pub fn tail_bytes(&self) -> u64 {
        self.index.tail().bytes()
    }

    /// Whether the parts can replace the contents of the range. The range must not split a part or batch, no tail batch
    /// may precede it, and the parts must lie within it in order. Otherwise the record has no effect.
    pub fn takes(&self, installed: &PartsInstalled) -> bool {
        self.index.takes(installed)
    }

    /// The memory of its parts, producers and aborted transactions, in bytes.
    pub(super) fn index_bytes(&self) -> usize {
        self.list_bytes() + self.producers.count() * PRODUCER_BYTES
    }

    /// The memory used by its parts and aborted transactions, in bytes. A list allocates at most twice what it holds.
    pub(super) fn list_bytes(&self) -> usize {
        let content = size_of_val(self.parts()) + self.aborted.len() * size_of::<AbortedTransaction>();
        2 * content + self.parts().len() * REVERSE_INDEX_BYTES
    }

    /// How many producers are known.
    pub fn producer_count(&self) -> usize {
        self.producers.count()
    }

    /// All known producers, by id (T-230).
    pub fn producers(&self) -> impl Iterator<Item = &ProducerState> {
        self.producers.iter()
    }

    /// What the partition knows of a producer.
    pub fn producer(&self, id: ProducerId) -> Option<&ProducerState> {
        self.producers.get(id)
    }

    /// Whether the epoch and the sequence number of a batch would let it be appended.
    pub fn is_next_in_sequence(&self, summary: &BatchSummary) -> bool {
        matches!(self.judge_batch(summary, false), Ok(Verdict::Append))
    }

    pub(crate) fn judge_batch(
        &self,
        summary: &BatchSummary,
        first_must_be_zero: bool,
    ) -> Result<Verdict, Rejection<ProducerRefusal>> {
        self.producers.judge(summary, first_must_be_zero)
    }

    /// Applies a batch without validating it (T-58).
    pub(crate) fn apply_batch(&mut self, appended: &BatchAppended, place: BatchPlace) -> StoredBatch {
        let stored = StoredBatch::of(appended, place);
        let last_offset = stored.last_offset;
        self.index.push(&stored);
        self.next_offset = last_offset.plus(1);
        self.last_append = LastAppend { at: appended.at, max_timestamp: appended.summary.max_timestamp };
        if let Some(opened) = self.producers.append(appended, last_offset) {
            self.open.begin(opened, appended.summary.producer_id);
        }
        stored
    }

    /// Applies a transaction marker (T-128).
    pub(crate) fn apply_marker(&mut self, marker: &Marker, offset: Offset) {
        self.index.push(&StoredBatch::marker(*marker, offset));
        self.next_offset = offset.plus(1);
        let Some(first_offset) = self.producers.mark(marker) else { return };
        self.open.end(first_offset, marker.producer_id, offset);
        if !marker.commit && first_offset < offset {
            let producer_id = marker.producer_id;
            self.aborted.push(AbortedTransaction { producer_id, first_offset, marker_offset: offset });
        }
    }

    /// Drops whole parts and batches below the new start and everything else that no client can request; returns what
    /// was dropped.
    pub(crate) fn apply_log_start(&mut self, log_start: Offset) -> ReleasedData {
        self.log_start = self.log_start.max(log_start);
        self.next_offset = self.next_offset.max(self.log_start);
        self.aborted.remove_within(None, self.log_start.plus(-1));
        self.index.drop_below(self.log_start)
    }

    /// Replaces the contents of a range with new parts. Returns the replaced data, or `None` if the parts do not fit.
    pub(crate) fn apply_installed(&mut self, installed: &PartsInstalled) -> Option<ReleasedData> {
        let released = self.index.install(installed, self.log_start)?;
        if installed.parts.iter().all(|part| part.clean) {
            self.forget_aborted(installed);
        }
        Some(released)
    }

    /// Forgets the aborted transactions whose data lay entirely in a compacted range, because compaction has removed
    /// that data. A transaction that ends after the range is kept, since it may have more data there (T-212).
    fn forget_aborted(&mut self, PartsInstalled { from, to, .. }: &PartsInstalled) {
        let nothing_before = self.index.parts().first().is_none_or(|part| part.base_offset >= *from);
        let nothing_before = nothing_before && !self.index.has_unindexed();
        self.aborted.remove_within((!nothing_before).then_some(*from), *to);
    }

    pub(crate) fn apply_expired(&mut self, producers: &[ProducerId]) {
        for id in producers {
            // Only an import forgets a producer with an open transaction.
            if let Some(first_offset) = self.producers.get(*id).and_then(|state| state.transaction_start) {
                self.open.forget(first_offset, *id);
            }
            self.producers.forget(*id);
        }
    }

    /// Marks everything below `end` as durable. Returns true if the high watermark moved.
    pub(crate) fn advance(&mut self, end: Offset) -> bool {
        debug_check!(end <= self.next_offset, "only appended records become durable");
        if end <= self.high_watermark {
            return false;
        }
        self.high_watermark = end;
        self.open.settle(end);
        true
    }

    pub(crate) fn apply_bounds(&mut self, row: &PartitionRestored) {
        self.log_start = row.log_start;
        self.next_offset = row.next_offset;
        self.high_watermark = row.next_offset;
    }

    pub(crate) fn apply_batches(&mut self, batches: &[StoredBatch]) {
        batches.iter().for_each(|batch| self.index.push(batch));
    }

    pub(crate) fn apply_parts(&mut self, parts: &[RunPart]) {
        self.index.restore(parts);
    }

    pub(crate) fn apply_producer(&mut self, state: &ProducerState) {
        if let Some(first_offset) = state.transaction_start {
            self.open.begin(first_offset, state.producer_id);
        }
        self.producers.put(state.clone());
    }

    pub(crate) fn apply_aborted(&mut self, aborted: &[AbortedTransaction]) {
        aborted.iter().for_each(|one| self.aborted.push(*one));
    }

    /// All the data to release when the partition is deleted.
    pub(crate) fn release(&self) -> ReleasedData {
        self.index.release()
    }
}
