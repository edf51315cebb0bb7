//! A log that is being filled with the state of another cluster, at the same offsets.
//!
//! ```text
//!   (empty log) ──begin──▶ copying ──finish──▶ closing ──open transactions aborted──▶ finished
//! ```
//!
//! The source has made the decisions, so its batches are not judged again: they may have gaps, no records, and any
//! sequence number. The end of a partition is the only checkpoint of its copy. No broker serves an unfinished import.

use crate::effect::{Effects, Ticket};
use crate::partitions::{Partition, Partitions};
use ottla_types::record::{
    ImportStage, ImportUpdated, LogRecord, Marker, MarkerAppended, OffsetRecord, PartitionRecord,
    ProducerIdsReserved, ProducerState, ProducersExpired, TransactionRecord,
};
use ottla_types::{Millis, Offset, ProducerId, TopicPartition};

/// New producer ids begin at least this far above the imported ones, because the source has also handed out ids that
/// have left no trace.
const PRODUCER_ID_DISTANCE: i64 = 1 << 30;
/// No broker counts up to here, so a higher id is one that a client has invented.
const HIGHEST_COUNTED_ID: i64 = 1 << 52;
/// A partition with more producers forgets those without an open transaction. Its history may have millions.
const MAX_PRODUCERS: usize = 16;

/// Appends records as they are. The first record of an import is its [`ImportUpdated`]. A finished import takes only
/// the offsets that groups have committed in the source since.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct ImportRecords {
    /// Where each partition that gets batches must end. So no batch can follow one that the log has refused.
    pub ends: Vec<(TopicPartition, Offset)>,
    /// The records.
    pub records: Vec<LogRecord>,
}

/// Aborts the open transactions, and lets brokers serve the log. After a crash, the same command completes it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct FinishImport;

/// The reply to a command of an import.
pub type ImportReply = Result<(), ImportError>;

/// Why a command of an import is refused.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ImportError {
    /// No import is in progress.
    NotImporting,
    /// The partition does not end where the command expects it.
    WrongEnd(TopicPartition),
}

/// A command of an import, with the ticket of its reply.
#[derive(Clone, Debug, PartialEq)]
pub enum ImportCommand {
    /// See [`ImportRecords`].
    ImportRecords(ImportRecords, Ticket<ImportReply>),
    /// See [`FinishImport`].
    FinishImport(FinishImport, Ticket<ImportReply>),
}

/// The other machines, as far as an import needs them.
#[derive(Clone, Copy)]
pub(crate) struct Others<'a> {
    pub(crate) partitions: &'a Partitions,
    pub(crate) next_producer_id: ProducerId,
    pub(crate) wall: Millis,
}

/// The import that has filled this log, if one has.
#[derive(Debug, Default)]
pub struct Import(Option<ImportUpdated>);

impl Import {
    /// None for a log that was not imported.
    pub fn state(&self) -> Option<&ImportUpdated> {
        self.0.as_ref()
    }

    /// Whether the log must not be served, compacted or expired yet.
    pub fn is_unfinished(&self) -> bool {
        self.0.as_ref().is_some_and(|state| state.stage != ImportStage::Finished)
    }

    pub(crate) fn step(&self, command: ImportCommand, others: Others<'_>, out: &mut Effects) {
        let (reply, ticket) = match command {
            ImportCommand::ImportRecords(command, ticket) => (self.append(command, others, out), ticket),
            ImportCommand::FinishImport(FinishImport, ticket) => (self.finish(others, out), ticket),
        };
        out.reply(ticket, reply);
    }

    pub(crate) fn apply(&mut self, record: &ImportUpdated) {
        self.0 = Some(record.clone());
    }

    pub(crate) fn snapshot(&self, rows: &mut Vec<LogRecord>) {
        rows.extend(self.0.clone().map(LogRecord::Import));
    }

    fn append(&self, command: ImportRecords, others: Others<'_>, out: &mut Effects) -> ImportReply {
        let is_commit =
            |record: &LogRecord| matches!(record, LogRecord::Offsets(OffsetRecord::OffsetsCommitted(_)));
        let is_allowed = match &self.0 {
            Some(state) => state.stage == ImportStage::Copying || command.records.iter().all(is_commit),
            None => matches!(command.records.first(), Some(LogRecord::Import(_))),
        };
        if !is_allowed {
            return Err(ImportError::NotImporting);
        }
        for (at, end) in command.ends {
            let partition = others.partitions.get(at).filter(|partition| partition.next_offset() == end);
            forget_producers(at, partition.ok_or(ImportError::WrongEnd(at))?, out);
        }
        let ids = command.records.iter().filter_map(producer_of).filter(|id| id.0 <= HIGHEST_COUNTED_ID);
        let highest = ids.max().map_or(0, |id| id.0);
        if highest + PRODUCER_ID_DISTANCE > others.next_producer_id.0 {
            out.append(ProducerIdsReserved { next: ProducerId(highest + 2 * PRODUCER_ID_DISTANCE) });
        }
        command.records.into_iter().for_each(|record| out.append(record));
        Ok(())
    }

    fn finish(&self, others: Others<'_>, out: &mut Effects) -> ImportReply {
        let state = self.0.as_ref().filter(|_| self.is_unfinished()).ok_or(ImportError::NotImporting)?;
        out.append(ImportUpdated { stage: ImportStage::Closing, ..state.clone() });
        for (at, partition) in others.partitions.iter() {
            forget_producers(at, partition, out);
            for (index, producer) in (0..).zip(open_transactions(partition)) {
                let marker = Marker {
                    commit: false,
                    producer_id: producer.producer_id,
                    producer_epoch: producer.epoch,
                    coordinator_epoch: producer.coordinator_epoch.max(0),
                    at: others.wall,
                };
                out.append(MarkerAppended {
                    partition: at,
                    marker,
                    offset: partition.next_offset().plus(index),
                });
            }
        }
        out.append(ImportUpdated { stage: ImportStage::Finished, ..state.clone() });
        Ok(())
    }
}

/// The producers whose marker the copy of a partition lacks.
pub fn open_transactions(partition: &Partition) -> impl Iterator<Item = &ProducerState> {
    partition.producers().filter(|producer| awaits_marker(partition, producer))
}

/// If the start of the source has overtaken the copy, the marker may be gone, and so are all records that it decides.
fn awaits_marker(partition: &Partition, producer: &ProducerState) -> bool {
    producer.transaction_start.is_some() && !is_empty(partition)
}

fn is_empty(partition: &Partition) -> bool {
    partition.log_start() == partition.next_offset()
}

fn forget_producers(at: TopicPartition, partition: &Partition, out: &mut Effects) {
    if partition.producer_count() <= MAX_PRODUCERS && !is_empty(partition) {
        return;
    }
    let producers = partition.producers().filter(|producer| !awaits_marker(partition, producer));
    let producers: Vec<_> = producers.map(|producer| producer.producer_id).collect();
    if !producers.is_empty() {
        out.append(ProducersExpired { partition: at, producers });
    }
}

fn producer_of(record: &LogRecord) -> Option<ProducerId> {
    match record {
        LogRecord::Partitions(PartitionRecord::BatchAppended(batch)) => Some(batch.summary.producer_id),
        LogRecord::Partitions(PartitionRecord::MarkerAppended(end)) => Some(end.marker.producer_id),
        LogRecord::Transactions(TransactionRecord::TransactionUpdated(id)) => Some(id.state.producer_id),
        _ => None,
    }
}
