//! A snapshot in pieces, taken while the log grows, and how it is restored.
//!
//! ```text
//!   the log     ──┬──── records ────┬── records ──┬──────────▶
//!   the pieces    a                 b             c
//! ```
//!
//! The state is a list of units in a fixed order: the broker, topics, partitions, transactional ids, groups, offsets,
//! and the schema registry's units. Each piece continues where the previous one ended, captures the current state of
//! its units, and records the last unit it reached.
//!
//! On restore, each piece is applied at the log position where it was taken. Until the last piece, log records change
//! only units that have been restored, because a later piece already includes their effect on the others. At every
//! position, the restored state therefore equals the live state at that time, up to the last unit reached. A record
//! that changes a unit may read earlier units, but never later ones.

use super::Shard;
use crate::effect::RecordPosition;
use crate::partitions::PartitionImage;
use crate::reach::Reach;
use ottla_types::record::{
    AclRecord, CatalogRecord, GroupRecord, LogRecord, OffsetRecord, RegistryRecord, SnapshotReached,
    SnapshotUnit, TransactionRecord, UserRecord,
};
use ottla_types::{LogPosition, TopicId, TopicPartition, debug_check};

/// A piece of a snapshot. Later changes of the state do not affect it, so any thread can turn it into rows.
#[derive(Debug)]
pub struct SnapshotPiece {
    /// The rows of the units before the first partition, or of all units if there is none.
    before: Vec<LogRecord>,
    partitions: Vec<PartitionImage>,
    after: Vec<LogRecord>,
    reached: SnapshotUnit,
}

impl SnapshotPiece {
    /// Its last unit; [`SnapshotUnit::All`] if it completes the snapshot.
    pub fn reached(&self) -> &SnapshotUnit {
        &self.reached
    }

    /// Its rows, of which the last is a [`SnapshotReached`].
    pub fn into_rows(self) -> impl Iterator<Item = LogRecord> {
        let partitions = self.partitions.into_iter().flat_map(PartitionImage::into_rows);
        let last = LogRecord::SnapshotReached(SnapshotReached { unit: self.reached });
        self.before.into_iter().chain(partitions).chain(self.after).chain([last])
    }
}

impl Shard {
    /// The next piece of a snapshot. It starts after the unit `after`, or at the first unit, and ends when its rows
    /// hold `most` items or no units remain. The last row, a [`SnapshotReached`], records where it ended.
    pub fn snapshot_piece(
        &self,
        after: Option<&SnapshotUnit>,
        most: usize,
    ) -> (Vec<LogRecord>, SnapshotUnit) {
        let piece = self.capture_piece(after, most);
        let reached = piece.reached.clone();
        (piece.into_rows().collect(), reached)
    }

    /// As [`Shard::snapshot_piece`], in a time that does not depend on the number of parts, batches and aborted
    /// transactions of a partition.
    pub fn capture_piece(&self, after: Option<&SnapshotUnit>, most: usize) -> SnapshotPiece {
        let reached = self.unit_after(after);
        let mut piece =
            SnapshotPiece { before: Vec::new(), partitions: Vec::new(), after: Vec::new(), reached };
        let mut things = 0;
        while piece.reached != SnapshotUnit::All {
            things += self.capture_unit(&mut piece) + 1;
            if things >= most {
                break;
            }
            piece.reached = self.unit_after(Some(&piece.reached));
        }
        piece
    }

    /// A generous estimate of the size of a snapshot, in bytes.
    pub fn snapshot_bytes(&self) -> u64 {
        let memory = self.state_bytes();
        // Most memory of a topic is that of its empty partitions, whose rows are short.
        let others = memory.total() - memory.partitions - memory.topics / 4 * 3;
        others as u64 + self.partitions.snapshot_bytes()
    }

    /// The durable state as records that rebuild it, given one after the other to [`Shard::restore`].
    pub fn snapshot(&self) -> Vec<LogRecord> {
        self.snapshot_piece(None, usize::MAX).0
    }

    /// Applies a snapshot row. Log records that precede a piece must be applied before that piece's rows.
    pub fn restore(&mut self, row: &LogRecord) {
        match row {
            LogRecord::SnapshotReached(reached) => self.reach.advance(reached),
            // The partitions of a topic have rows of their own.
            LogRecord::Catalog(record @ CatalogRecord::TopicCreated(_)) => {
                self.catalog.apply(record, &Reach::ALL);
            }
            row => {
                let reach = std::mem::replace(&mut self.reach, Reach::ALL);
                let nowhere = LogPosition(0);
                self.apply_row(RecordPosition { position: nowhere, payload: nowhere }, row);
                self.reach = reach;
            }
        }
    }

    fn unit_after(&self, after: Option<&SnapshotUnit>) -> SnapshotUnit {
        match after {
            None => SnapshotUnit::Broker,
            Some(SnapshotUnit::Broker) => self.topic_after(None),
            Some(SnapshotUnit::Topic(id)) => self.topic_after(Some(*id)),
            Some(SnapshotUnit::Partition(at)) => self.partition_after(Some(*at)),
            Some(SnapshotUnit::TransactionalId(id)) => self.transactional_id_after(Some(id)),
            Some(SnapshotUnit::Group(id)) => self.group_after(Some(id)),
            Some(SnapshotUnit::Offsets(id)) => self.offsets_after(Some(id)),
            Some(SnapshotUnit::SubjectSettings(scope)) => self.registry.unit_after_settings(Some(scope)),
            Some(SnapshotUnit::Schema(context, id)) => self.registry.unit_after_schema(context, *id),
            Some(SnapshotUnit::SubjectVersion(subject, number)) => {
                self.registry.unit_after_version(subject, *number)
            }
            Some(SnapshotUnit::All) => SnapshotUnit::All,
        }
    }

    fn topic_after(&self, after: Option<TopicId>) -> SnapshotUnit {
        let next = self.catalog.topic_after(after);
        next.map_or_else(|| self.partition_after(None), SnapshotUnit::Topic)
    }

    fn partition_after(&self, after: Option<TopicPartition>) -> SnapshotUnit {
        let next = self.partitions.after(after);
        next.map_or_else(|| self.transactional_id_after(None), SnapshotUnit::Partition)
    }

    fn transactional_id_after(&self, after: Option<&str>) -> SnapshotUnit {
        let next = self.transactions.after(after).map(str::to_owned);
        next.map_or_else(|| self.group_after(None), SnapshotUnit::TransactionalId)
    }

    fn group_after(&self, after: Option<&str>) -> SnapshotUnit {
        let next = self.groups.after(after).map(str::to_owned);
        next.map_or_else(|| self.offsets_after(None), SnapshotUnit::Group)
    }

    fn offsets_after(&self, after: Option<&str>) -> SnapshotUnit {
        let next = self.offsets.after(after).map(str::to_owned);
        next.map_or_else(|| self.registry.unit_after_settings(None), SnapshotUnit::Offsets)
    }

    /// Adds the unit that the piece has reached, and returns how many items it holds.
    fn capture_unit(&self, piece: &mut SnapshotPiece) -> usize {
        let rows = if piece.partitions.is_empty() { &mut piece.before } else { &mut piece.after };
        let first = rows.len();
        match &piece.reached {
            SnapshotUnit::Broker => {
                self.catalog.snapshot_broker(rows);
                self.transactions.snapshot_ids(rows);
                self.transactions.snapshot_witness(rows);
                self.rewinds.snapshot_fence(rows);
                self.acls.snapshot(rows);
                self.users.snapshot(rows);
                self.import.snapshot(rows);
                self.quotas.snapshot(rows);
                self.delegation_tokens.snapshot(rows);
                self.nodes.snapshot(rows);
                self.outboxes.snapshot(rows);
                self.registry.snapshot_contexts(rows);
            }
            SnapshotUnit::Topic(id) => self.catalog.snapshot_topic(*id, rows),
            SnapshotUnit::Partition(at) => {
                debug_check!(piece.after.is_empty(), "the partitions follow each other");
                let image = self.partitions.image_of(*at);
                let items = image.as_ref().map_or(0, PartitionImage::weight);
                piece.partitions.extend(image);
                return items;
            }
            SnapshotUnit::TransactionalId(id) => self.transactions.snapshot_of(id, rows),
            SnapshotUnit::Group(id) => {
                self.groups.snapshot_of(id, rows);
                self.rewinds.snapshot_of(id, rows);
            }
            SnapshotUnit::Offsets(id) => self.offsets.snapshot_of(id, rows),
            SnapshotUnit::SubjectSettings(scope) => rows.extend(self.registry.settings_rows(scope)),
            SnapshotUnit::Schema(context, id) => rows.extend(self.registry.schema_row(context, *id)),
            SnapshotUnit::SubjectVersion(subject, number) => {
                rows.extend(self.registry.version_row(subject, *number))
            }
            SnapshotUnit::All => {}
        }
        rows[first..].iter().map(weight).sum()
    }
}

/// The number of items in a row, not counting the row itself.
fn weight(row: &LogRecord) -> usize {
    match row {
        LogRecord::Catalog(_)
        | LogRecord::Import(_)
        | LogRecord::ChangeNoted(_)
        | LogRecord::Quotas(_)
        | LogRecord::Nodes(_)
        | LogRecord::DelegationTokens(_)
        | LogRecord::SnapshotReached(_)
        | LogRecord::TimeMarked(_) => 0,
        // An item for each KiB, so that a piece holds about one MiB of texts.
        LogRecord::Registry(RegistryRecord::SchemaRestored(row)) => row.schema.content.text.len() >> 10,
        LogRecord::Registry(_) => 0,
        LogRecord::Outboxes(_) | LogRecord::Rewinds(_) => 1,
        LogRecord::Acls(AclRecord::AclsChanged(row)) => row.added.len(),
        LogRecord::Users(UserRecord::ScramChanged(row)) => row.stored.len(),
        // Partition rows are counted by `PartitionImage::weight` instead.
        LogRecord::Partitions(_) => 0,
        LogRecord::Transactions(row) => match row {
            TransactionRecord::TransactionUpdated(row) => row.partitions.len(),
            TransactionRecord::ProducerIdsReserved(_)
            | TransactionRecord::TransactionExtended(_)
            | TransactionRecord::TransactionEnded(_)
            | TransactionRecord::TransactionForgotten(_)
            | TransactionRecord::PermitChanged(_)
            | TransactionRecord::WitnessChanged(_) => 0,
        },
        LogRecord::Groups(row) => match row {
            GroupRecord::ClassicUpdated(row) => row.members.len(),
            GroupRecord::ConsumerUpdated(row) => row.targets.iter().map(|(_, target)| 1 + target.len()).sum(),
            GroupRecord::ShareUpdated(row) => row.members.len() + row.initialized.len(),
            GroupRecord::DeliveriesUpdated(row) => row.partitions.iter().map(|one| one.ranges.len()).sum(),
            GroupRecord::StreamsUpdated(row) => row.targets.iter().map(|(_, target)| 1 + target.len()).sum(),
            GroupRecord::Deleted(_) => 0,
        },
        LogRecord::Offsets(row) => match row {
            OffsetRecord::OffsetsRestored(row) => row.offsets.len(),
            OffsetRecord::StagedRestored(row) => row.offsets.len(),
            OffsetRecord::OffsetsCommitted(_)
            | OffsetRecord::OffsetsStaged(_)
            | OffsetRecord::OffsetsRetained(_)
            | OffsetRecord::OffsetsDeleted(_) => 0,
        },
    }
}
