//! The table of all partitions, their records that wait to become durable, and the ranges of the log that they use.

mod aborted;
mod adopted;
mod backlog;
mod batch_size;
mod command;
mod delete_records;
mod finished;
mod image;
mod index;
mod invariants;
mod live;
mod lru;
mod open;
mod part_list;
mod partition;
mod produce;
mod producer;
mod retention;
mod rewrite;
mod runs;
mod sweep;
mod table;
mod tail;
mod view;
mod write_txn_markers;

pub use backlog::{BacklogPiece, BacklogRounds};
pub use batch_size::size;
pub use command::{
    AppendResult, DeleteRecords, DeleteRecordsError, DeleteRecordsReply, MarkerError, PartitionCommand,
    Produce, ProduceBatch, ProduceError, ProduceReply, TxnMarker, WriteTxnMarkers, WriteTxnMarkersReply,
};
pub(crate) use image::PartitionImage;
pub use index::Source;
pub use live::BatchTotals;
pub use open::Holder;
pub use partition::Partition;
pub(crate) use retention::{adopted_span, time_of};
pub use rewrite::{
    Deletion, ExactTimes, Install, InstallParts, MergeRange, PartLimits, RetentionClass, TailPlan, TailRange,
    Trimming,
};
pub(crate) use runs::PartKey;
pub use runs::RunUse;
pub(crate) use sweep::{ImportedRecords, Readers};
pub use view::{Isolation, OutOfRange, ReadPlan};

use crate::catalog::Catalog;
use crate::effect::{Effects, RecordPosition};
use crate::memory::PRODUCER_BYTES;
use crate::reach::Reach;
use crate::transactions::Transactions;
use adopted::AdoptedParts;
use finished::FinishedEviction;
use index::ReleasedData;
use live::LiveBytes;
use lru::ProducerLru;
use ottla_types::record::{
    AbortedRestored, BatchAppended, BatchPlace, BatchReferenced, BatchesAdopted, BatchesRestored,
    CatalogRecord, LogStartMoved, Marker, MarkerAppended, PartitionRecord, PartitionRestored, PartsInstalled,
    PartsRestored, ProducerRestored, ProducersExpired, RunPart, SnapshotUnit, TransactionRecord,
};
use ottla_types::{LogPosition, Millis, Offset, TimestampType, TopicId, TopicPartition};
use runs::Runs;
use std::collections::{BTreeSet, VecDeque};
use sweep::Sweeps;
use table::PartitionTable;

/// A partition's end after a record at this position.
#[derive(Debug)]
struct Pending {
    position: LogPosition,
    partition: TopicPartition,
    end: Offset,
}

/// All partitions.
#[derive(Debug, Default)]
pub struct Partitions {
    table: PartitionTable,
    /// The topics that the catalog hides.
    hidden: BTreeSet<TopicId>,
    pending: VecDeque<Pending>,
    live: LiveBytes,
    runs: Runs,
    adopted: AdoptedParts,
    lru: ProducerLru,
    sweeps: Sweeps,
    finished_eviction: FinishedEviction,
    /// The number of producers of finished transactions that the partitions may drop.
    evictable_finished: usize,
    /// The sum of [`Partition::index_bytes`].
    index_bytes: usize,
    /// The sum of [`Partition::list_bytes`].
    pub(crate) list_bytes: usize,
}

/// The other state machines that partition commands need.
#[derive(Clone, Copy)]
pub(crate) struct Others<'a> {
    pub(crate) catalog: &'a Catalog,
    pub(crate) transactions: &'a Transactions,
    /// Wall time, for timestamps.
    pub(crate) wall: Millis,
}

impl Partitions {
    /// Handles a command and replies to it.
    pub(crate) fn step(&self, now: Millis, command: PartitionCommand, others: Others<'_>, out: &mut Effects) {
        match command {
            PartitionCommand::Produce(command, ticket) => {
                let reply = self.produce(now, command, others, out);
                out.reply(ticket, reply);
            }
            PartitionCommand::WriteTxnMarkers(command, ticket) => {
                let reply = self.write_txn_markers(others.wall, &command, out);
                out.reply(ticket, reply);
            }
            PartitionCommand::DeleteRecords(command, ticket) => {
                let reply = self.delete_records(&command, others.catalog, out);
                out.reply(ticket, reply);
            }
            PartitionCommand::InstallParts(command) => self.install_parts(command, out),
        }
    }

    /// The memory used by parts, aborted transactions and transactional producers, in bytes. Other producers and batch
    /// entries have their own limits.
    pub(crate) fn bytes(&self) -> usize {
        self.index_bytes.saturating_sub(self.lru.len() * PRODUCER_BYTES)
    }

    /// The partition, if it exists.
    pub fn get(&self, at: TopicPartition) -> Option<&Partition> {
        self.table.get(at).filter(|_| self.hidden.is_empty() || !self.hidden.contains(&at.topic))
    }

    /// The partition, even if its topic is hidden. Hidden partitions are still rewritten and still receive markers.
    pub fn stored(&self, at: TopicPartition) -> Option<&Partition> {
        self.table.get(at)
    }

    /// All partitions in order, with those of hidden topics.
    pub fn iter(&self) -> impl Iterator<Item = (TopicPartition, &Partition)> {
        self.table.after(None)
    }

    /// A position at or before the first log byte that the tail's batches need, or `None` if they need none.
    pub fn oldest_live(&self) -> Option<LogPosition> {
        self.live.oldest()
    }

    /// False only if no batch needs a byte of the log from `start` up to `end`. Exact for whole segments.
    pub fn needs_log(&self, start: LogPosition, end: LogPosition) -> bool {
        self.live.any_in(start, end) || self.adopted.any_in(start, end)
    }

    /// Like [`Partitions::needs_log`], but only for the batches that belong to no part.
    pub(crate) fn has_batch_entries_in(&self, start: LogPosition, end: LogPosition) -> bool {
        self.live.any_in(start, end)
    }

    /// The runs that hold something readable, by number.
    pub fn runs(&self) -> impl Iterator<Item = (u64, RunUse)> {
        self.runs.iter()
    }

    /// The live data in a run, or `None` if it has none.
    pub fn run(&self, number: u64) -> Option<RunUse> {
        self.runs.get(number)
    }

    /// How many batches and markers the tails of all partitions have: each costs memory.
    pub fn tail_entries(&self) -> u64 {
        self.live.tail_entries
    }

    /// The bytes of those batches of the tail that lie in the log.
    pub(crate) fn tail_bytes(&self) -> u64 {
        self.live.tail_bytes
    }

    /// The unindexed batches of all partitions. Each costs as much memory as one of the tail.
    pub fn unindexed(&self) -> BatchTotals {
        self.live.unindexed
    }

    /// The numbers of the data objects that hold a batch, in order.
    pub fn objects(&self) -> impl ExactSizeIterator<Item = u64> {
        self.live.objects()
    }

    /// Bytes of the batches in data objects.
    pub fn object_bytes(&self) -> u64 {
        self.live.object_bytes
    }

    fn add_part(&mut self, at: TopicPartition, part: &RunPart) {
        match part.adopted() {
            Some(place) => self.adopted.add(at, part, place),
            None => self.runs.add(at, part),
        }
    }

    fn release(&mut self, released: &ReleasedData) {
        released.batches.iter().for_each(|batch| self.live.remove(batch, released.unindexed_end));
        for part in &released.parts {
            match part.adopted() {
                Some(place) => self.adopted.remove(part, place),
                None => self.runs.remove(part),
            }
        }
        released.parts.iter().for_each(|part| self.prune_keys(part.run));
    }

    fn apply_topic_deleted(&mut self, topic: TopicId) {
        self.hidden.remove(&topic);
        for partition in self.table.remove_topic(topic) {
            self.list_bytes -= partition.list_bytes();
            self.index_bytes -= partition.index_bytes();
            self.evictable_finished -= partition.producers.evictable_finished();
            self.release(&partition.release());
        }
    }

    pub(crate) fn apply(&mut self, at: RecordPosition, record: &PartitionRecord) {
        let partition = match record {
            // These count their own bytes, without further lookups.
            PartitionRecord::BatchAppended(_)
            | PartitionRecord::BatchReferenced(_)
            | PartitionRecord::MarkerAppended(_)
            | PartitionRecord::BatchesAdopted(_)
            | PartitionRecord::PartitionRestored(_)
            | PartitionRecord::BatchesRestored(_) => None,
            PartitionRecord::LogStartMoved(LogStartMoved { partition, .. })
            | PartitionRecord::ProducersExpired(ProducersExpired { partition, .. })
            | PartitionRecord::PartsInstalled(PartsInstalled { partition, .. })
            | PartitionRecord::PartsRestored(PartsRestored { partition, .. })
            | PartitionRecord::ProducerRestored(ProducerRestored { partition, .. })
            | PartitionRecord::AbortedRestored(AbortedRestored { partition, .. }) => Some(*partition),
        };
        if let Some(before) = partition.and_then(|at| self.table.get(at)) {
            self.index_bytes -= before.index_bytes();
            self.list_bytes -= before.list_bytes();
            self.evictable_finished -= before.producers.evictable_finished();
        }
        self.apply_record(at, record);
        if let Some(after) = partition.and_then(|at| self.table.get(at)) {
            self.index_bytes += after.index_bytes();
            self.list_bytes += after.list_bytes();
            self.evictable_finished += after.producers.evictable_finished();
        }
    }

    fn apply_record(&mut self, at: RecordPosition, record: &PartitionRecord) {
        match record {
            PartitionRecord::BatchAppended(batch) => {
                let place = BatchPlace::Log { position: at.payload, size: batch.summary.size };
                self.apply_batch(at.position, batch, place);
            }
            PartitionRecord::BatchReferenced(BatchReferenced { batch, address }) => {
                let has_append_time = batch.summary.timestamp_type == TimestampType::LogAppendTime;
                let place =
                    BatchPlace::Object { address: *address, size: batch.summary.size, has_append_time };
                self.apply_batch(at.position, batch, place);
            }
            PartitionRecord::MarkerAppended(MarkerAppended { partition, marker, offset }) => {
                self.apply_marker(at.position, *partition, marker, *offset);
            }
            PartitionRecord::LogStartMoved(moved) => self.apply_log_start(at.position, moved),
            PartitionRecord::ProducersExpired(expired) => self.apply_expired(expired),
            PartitionRecord::PartsInstalled(installed) => self.apply_installed(installed),
            PartitionRecord::BatchesAdopted(adopted) => self.apply_adopted(adopted),
            PartitionRecord::PartitionRestored(row) => self.apply_bounds(row),
            PartitionRecord::PartsRestored(row) => self.apply_parts(row),
            PartitionRecord::BatchesRestored(row) => self.apply_batches(row),
            PartitionRecord::ProducerRestored(row) => self.apply_producer(row),
            PartitionRecord::AbortedRestored(row) => self.apply_aborted(row),
        }
    }

    /// Creates and deletes partitions along with their topic.
    pub(crate) fn apply_catalog(&mut self, record: &CatalogRecord, reach: &Reach) {
        match record {
            CatalogRecord::TopicCreated(created) => self.make(created.id, created.partitions, reach),
            CatalogRecord::PartitionsAdded(added) => self.make(added.id, added.partitions, reach),
            CatalogRecord::TopicDeleted(deleted) => self.apply_topic_deleted(deleted.id),
            CatalogRecord::TopicHidden(hidden) => _ = self.hidden.insert(hidden.id),
            CatalogRecord::HiddenTopicRestored(row) => _ = self.hidden.insert(row.topic.id),
            CatalogRecord::TopicUndeleted(undeleted) => _ = self.hidden.remove(&undeleted.id),
            CatalogRecord::ClusterCreated(_)
            | CatalogRecord::TopicConfigured(_)
            | CatalogRecord::BrokerConfigured(_)
            | CatalogRecord::GroupConfigured(_)
            | CatalogRecord::ClientMetricsConfigured(_) => {}
        }
    }

    /// The end of a transaction writes its markers.
    pub(crate) fn apply_transaction(&mut self, position: LogPosition, record: &TransactionRecord) {
        match record {
            TransactionRecord::TransactionEnded(ended) => {
                for (at, offset) in &ended.partitions {
                    self.apply_marker(position, *at, &ended.marker, *offset);
                }
            }
            TransactionRecord::ProducerIdsReserved(_)
            | TransactionRecord::TransactionUpdated(_)
            | TransactionRecord::TransactionExtended(_)
            | TransactionRecord::TransactionForgotten(_)
            | TransactionRecord::PermitChanged(_)
            | TransactionRecord::WitnessChanged(_) => {}
        }
    }

    fn make(&mut self, topic: TopicId, count: i32, reach: &Reach) {
        let mut partitions = (0..count).rev().map(|partition| TopicPartition { topic, partition });
        if let Some(last) = partitions.find(|at| reach.covers(|| SnapshotUnit::Partition(*at))) {
            self.table.get_or_create(last);
        }
    }

    fn apply_batch(&mut self, position: LogPosition, appended: &BatchAppended, place: BatchPlace) {
        let Some(partition) = self.table.get_mut(appended.partition) else { return };
        let known = partition.producer_count();
        self.evictable_finished -= partition.producers.evictable_finished();
        let stored = partition.apply_batch(appended, place);
        self.evictable_finished += partition.producers.evictable_finished();
        self.live.add(&stored, partition.index.unindexed_end);
        if partition.producer_count() > known
            && let Some(state) = partition.producer(appended.summary.producer_id)
        {
            self.index_bytes += PRODUCER_BYTES;
            self.lru.note(appended.partition, state);
        }
        let end = partition.next_offset();
        self.pending.push_back(Pending { position, partition: appended.partition, end });
    }

    fn apply_marker(&mut self, position: LogPosition, at: TopicPartition, marker: &Marker, offset: Offset) {
        let Some(partition) = self.table.get_mut(at) else { return };
        let before = partition.index_bytes();
        let lists_before = partition.list_bytes();
        self.evictable_finished -= partition.producers.evictable_finished();
        partition.apply_marker(marker, offset);
        self.evictable_finished += partition.producers.evictable_finished();
        self.list_bytes += partition.list_bytes() - lists_before;
        self.index_bytes += partition.index_bytes() - before;
        self.live.tail_entries += 1;
        self.pending.push_back(Pending { position, partition: at, end: partition.next_offset() });
    }

    fn apply_log_start(&mut self, position: LogPosition, moved: &LogStartMoved) {
        let Some(partition) = self.table.get_mut(moved.partition) else { return };
        // An import can move the log start offset past the partition's current end.
        if moved.log_start > partition.next_offset() {
            self.pending.push_back(Pending { position, partition: moved.partition, end: moved.log_start });
        }
        let dropped = partition.apply_log_start(moved.log_start);
        self.release(&dropped);
    }

    /// Ignores parts that belong to a deleted partition or lie below the log start offset.
    fn apply_installed(&mut self, installed: &PartsInstalled) {
        let Some(partition) = self.table.get_mut(installed.partition) else { return };
        let log_start = partition.log_start();
        let Some(released) = partition.apply_installed(installed) else { return };
        let kept = installed.parts.iter().filter(|part| part.last_offset >= log_start);
        kept.for_each(|part| self.add_part(installed.partition, part));
        self.release(&released);
    }

    fn apply_expired(&mut self, expired: &ProducersExpired) {
        let Some(partition) = self.table.get_mut(expired.partition) else { return };
        let gone = expired.producers.iter().filter_map(|id| partition.producer(*id));
        gone.for_each(|state| self.lru.drop(expired.partition, state));
        partition.apply_expired(&expired.producers);
    }

    /// An upper bound on the number of non-transactional producers.
    pub(crate) fn evictable_producers(&self) -> usize {
        self.lru.len()
    }

    /// Whether there may be more than `most` non-transactional producers. It has no false negatives.
    pub(crate) fn has_producers_over(&self, most: usize) -> bool {
        self.lru.len() > most
    }

    fn apply_bounds(&mut self, row: &PartitionRestored) {
        self.table.get_or_create(row.partition).apply_bounds(row);
    }

    fn apply_batches(&mut self, row: &BatchesRestored) {
        let partition = self.table.get_or_create(row.partition);
        row.batches.iter().for_each(|batch| self.live.add(batch, partition.index.unindexed_end));
        partition.apply_batches(&row.batches);
    }

    /// In a snapshot, this record precedes the partition's batches.
    fn apply_adopted(&mut self, BatchesAdopted { partition, end, segment_bytes }: &BatchesAdopted) {
        let Some(partition) = self.table.get_mut(*partition) else { return };
        let old_end = partition.index.unindexed_end;
        let new_end = partition.next_offset().min(*end);
        self.live.segment_bytes = *segment_bytes;
        for batch in partition.index.tail().from(old_end).take_while(|batch| batch.last_offset < new_end) {
            self.live.remove(&batch, old_end);
            self.live.add(&batch, new_end);
        }
        partition.index.unindexed_end = old_end.max(new_end);
    }

    fn apply_parts(&mut self, row: &PartsRestored) {
        row.parts.iter().for_each(|part| self.add_part(row.partition, part));
        self.table.get_or_create(row.partition).apply_parts(&row.parts);
    }

    fn apply_producer(&mut self, row: &ProducerRestored) {
        self.lru.note(row.partition, &row.state);
        self.table.get_or_create(row.partition).apply_producer(&row.state);
    }

    fn apply_aborted(&mut self, row: &AbortedRestored) {
        self.table.get_or_create(row.partition).apply_aborted(&row.aborted);
    }

    /// The partition that follows this one, or the first.
    pub(crate) fn after(&self, after: Option<TopicPartition>) -> Option<TopicPartition> {
        self.table.after(after).next().map(|(at, _)| at)
    }

    /// Advances high watermarks and wakes readers, given that the log is durable up to `durable`.
    pub(crate) fn durable(&mut self, durable: LogPosition, out: &mut Effects) {
        let mut advanced = Vec::new();
        while let Some(pending) = self.pending.pop_front_if(|pending| pending.position < durable) {
            let Some(partition) = self.table.get_mut(pending.partition) else { continue };
            // An import may delete a topic and create it again with the same id.
            if partition.advance(pending.end.min(partition.next_offset())) {
                advanced.push(pending.partition);
            }
        }
        advanced.sort_unstable();
        advanced.dedup();
        advanced.into_iter().for_each(|at| out.advanced(at));
    }
}
