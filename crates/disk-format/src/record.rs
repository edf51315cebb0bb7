//! Records as entries of a group: a tag byte, a version byte, the fields. One file per family.
//!
//! Tags and versions are frozen. To change a record, give it the next version and keep reading the old one.

mod access;
mod catalog;
mod deletion;
pub(crate) mod field;
mod group;
mod import;
mod node;
mod offsets;
mod outbox;
mod partition;
mod registry;
mod restored;
mod rewind;
mod share_group;
mod streams_group;
mod time;
mod transaction;

pub use field::DecodeError;
pub use partition::{patch_batch, patch_header};

pub(crate) use field::Reader;

use crate::span::FieldValue;
use field::Field;
use ottla_types::record::{
    AclRecord, CatalogRecord, DelegationTokenRecord, GroupRecord, LogRecord, NodeRecord, OffsetRecord,
    OutboxRecord, PartitionRecord, QuotaRecord, RegistryRecord, RewindRecord, TransactionRecord, UserRecord,
};

/// Every kind of record with its frozen tag, the version that is written, its frozen name, and its place in
/// [`LogRecord`].
macro_rules! kinds {
    ($($tag:literal $version:literal $name:ident = $machine:ident $(($record:ident::$kind:ident))?;)*) => {
        fn put(record: &LogRecord, out: &mut Vec<u8>) {
            match record {
                $(kinds!(@place fields $machine $($record $kind)?) => {
                    out.extend([$tag, $version]);
                    fields.put(out);
                })*
            }
        }

        fn take(tag: u8, version: u8, input: &mut Reader<'_>) -> Result<LogRecord, DecodeError> {
            match (tag, version) {
                $(($tag, $version) => {
                    Field::take(input).map(|fields| kinds!(@place fields $machine $($record $kind)?))
                })*
                (kind, version) => Err(DecodeError::Unknown { kind, version }),
            }
        }

        /// Tag and name of every kind of record, by tag.
        pub const KINDS: &[(u8, &str)] = &[$(($tag, stringify!($name))),*];
    };
    (@place $fields:ident $machine:ident) => { LogRecord::$machine($fields) };
    (@place $fields:ident $machine:ident $record:ident $kind:ident) => {
        LogRecord::$machine($record::$kind($fields))
    };
}

kinds! {
    1 0 ClusterCreated = Catalog(CatalogRecord::ClusterCreated);
    2 0 TopicCreated = Catalog(CatalogRecord::TopicCreated);
    3 0 TopicDeleted = Catalog(CatalogRecord::TopicDeleted);
    4 0 PartitionsAdded = Catalog(CatalogRecord::PartitionsAdded);
    5 0 TopicConfigured = Catalog(CatalogRecord::TopicConfigured);
    6 0 BrokerConfigured = Catalog(CatalogRecord::BrokerConfigured);
    7 0 ProducerIdsReserved = Transactions(TransactionRecord::ProducerIdsReserved);
    8 0 AclsChanged = Acls(AclRecord::AclsChanged);
    9 0 ScramChanged = Users(UserRecord::ScramChanged);
    10 0 QuotasChanged = Quotas(QuotaRecord::QuotasChanged);
    11 0 DelegationTokenStored = DelegationTokens(DelegationTokenRecord::Stored);
    12 0 DelegationTokensRemoved = DelegationTokens(DelegationTokenRecord::Removed);
    13 0 ClientMetricsConfigured = Catalog(CatalogRecord::ClientMetricsConfigured);
    14 0 GroupConfigured = Catalog(CatalogRecord::GroupConfigured);
    15 0 NodeUpdated = Nodes(NodeRecord::Updated);
    16 0 BatchAppended = Partitions(PartitionRecord::BatchAppended);
    17 0 MarkerAppended = Partitions(PartitionRecord::MarkerAppended);
    18 0 LogStartMoved = Partitions(PartitionRecord::LogStartMoved);
    19 0 ProducersExpired = Partitions(PartitionRecord::ProducersExpired);
    20 0 PartsInstalled = Partitions(PartitionRecord::PartsInstalled);
    21 0 BatchesAdopted = Partitions(PartitionRecord::BatchesAdopted);
    22 0 BatchReferenced = Partitions(PartitionRecord::BatchReferenced);
    23 0 ImportUpdated = Import;
    24 0 LevelRaised = Nodes(NodeRecord::LevelRaised);
    25 0 ObjectsReserved = Nodes(NodeRecord::ObjectsReserved);
    26 0 SettingsAccepted = Nodes(NodeRecord::SettingsAccepted);
    32 0 TransactionUpdated = Transactions(TransactionRecord::TransactionUpdated);
    33 0 TransactionExtended = Transactions(TransactionRecord::TransactionExtended);
    34 0 TransactionEnded = Transactions(TransactionRecord::TransactionEnded);
    35 0 TransactionForgotten = Transactions(TransactionRecord::TransactionForgotten);
    36 0 TimeMarked = TimeMarked;
    37 0 PermitChanged = Transactions(TransactionRecord::PermitChanged);
    38 0 WitnessChanged = Transactions(TransactionRecord::WitnessChanged);
    40 0 ChangeNoted = ChangeNoted;
    41 0 TopicHidden = Catalog(CatalogRecord::TopicHidden);
    42 0 TopicUndeleted = Catalog(CatalogRecord::TopicUndeleted);
    43 0 ProducersFenced = Rewinds(RewindRecord::ProducersFenced);
    44 0 ProducersLinked = Rewinds(RewindRecord::ProducersLinked);
    45 0 RewindChanged = Rewinds(RewindRecord::RewindChanged);
    48 0 GroupUpdated = Groups(GroupRecord::ClassicUpdated);
    49 0 GroupDeleted = Groups(GroupRecord::Deleted);
    50 0 ConsumerGroupUpdated = Groups(GroupRecord::ConsumerUpdated);
    51 0 ShareGroupUpdated = Groups(GroupRecord::ShareUpdated);
    52 0 DeliveriesUpdated = Groups(GroupRecord::DeliveriesUpdated);
    53 0 StreamsGroupUpdated = Groups(GroupRecord::StreamsUpdated);
    64 0 OffsetsCommitted = Offsets(OffsetRecord::OffsetsCommitted);
    65 0 OffsetsStaged = Offsets(OffsetRecord::OffsetsStaged);
    66 0 OffsetsDeleted = Offsets(OffsetRecord::OffsetsDeleted);
    67 0 OffsetsRetained = Offsets(OffsetRecord::OffsetsRetained);
    68 0 OutboxUpdated = Outboxes(OutboxRecord::Updated);
    69 0 OutboxStaged = Outboxes(OutboxRecord::Staged);
    70 0 OutboxLinkChanged = Outboxes(OutboxRecord::LinkChanged);
    71 0 OutboxPaused = Outboxes(OutboxRecord::Paused);
    72 0 VersionRegistered = Registry(RegistryRecord::VersionRegistered);
    73 0 VersionsDeleted = Registry(RegistryRecord::VersionsDeleted);
    74 0 VersionsRemoved = Registry(RegistryRecord::VersionsRemoved);
    75 0 SubjectConfigured = Registry(RegistryRecord::SubjectConfigured);
    76 0 ContractConfigured = Registry(RegistryRecord::ContractConfigured);
    77 0 OutboxDeclared = Outboxes(OutboxRecord::Declared);
    80 0 PartitionRestored = Partitions(PartitionRecord::PartitionRestored);
    81 0 BatchesRestored = Partitions(PartitionRecord::BatchesRestored);
    82 0 ProducerRestored = Partitions(PartitionRecord::ProducerRestored);
    83 0 AbortedRestored = Partitions(PartitionRecord::AbortedRestored);
    84 0 OffsetsRestored = Offsets(OffsetRecord::OffsetsRestored);
    85 0 StagedRestored = Offsets(OffsetRecord::StagedRestored);
    86 0 PartsRestored = Partitions(PartitionRecord::PartsRestored);
    87 0 SnapshotReached = SnapshotReached;
    88 0 SchemaRestored = Registry(RegistryRecord::SchemaRestored);
    89 0 ContextRestored = Registry(RegistryRecord::ContextRestored);
    90 0 HiddenTopicRestored = Catalog(CatalogRecord::HiddenTopicRestored);
}

/// Appends a record's tag, version and fields to `out`, and returns the remaining bytes of the entry. For a batch,
/// these are its payload, which the caller copies and then passes to [`patch_batch`]. Other records have none.
///
/// The payload's length must match the batch summary, or the entry cannot be read back.
pub fn encode<'a>(record: &'a LogRecord, out: &mut Vec<u8>) -> &'a [u8] {
    put(record, out);
    match record {
        LogRecord::Partitions(PartitionRecord::BatchAppended(batch)) => &batch.payload,
        _ => &[],
    }
}

/// A decoded record.
#[derive(Clone, Debug, PartialEq)]
pub struct DecodedRecord {
    /// The record; the payload of a batch is left empty.
    pub record: LogRecord,
    /// For a batch, the offset of its bytes within the entry. They extend to the end of the entry.
    pub payload: Option<usize>,
}

/// The name of a kind of record.
pub fn kind_name(tag: u8) -> Option<&'static str> {
    KINDS.iter().find(|(known, _)| *known == tag).map(|(_, name)| *name)
}

/// Reads a whole entry.
pub(crate) fn read(input: &mut Reader<'_>) -> Result<LogRecord, DecodeError> {
    let tag = input.span("kind", None, "u8", |input| {
        let tag = u8::take(input)?;
        input.set_value(|| FieldValue::Named(i64::from(tag), kind_name(tag).unwrap_or("unknown")));
        Ok(tag)
    })?;
    let version = input.field::<u8>("version")?;
    let record = take(tag, version, input)?;
    input.finish()?;
    Ok(record)
}

/// If the entry ends with a batch, returns its partition and its size in bytes. Other entries are not decoded.
pub(crate) fn batch_in(entry: &[u8]) -> Option<(ottla_types::TopicPartition, usize)> {
    const BATCH_APPENDED: u8 = 16;
    match entry.starts_with(&[BATCH_APPENDED]).then(|| decode(entry))?.ok()?.record {
        LogRecord::Partitions(PartitionRecord::BatchAppended(batch)) => {
            Some((batch.partition, batch.summary.size as usize))
        }
        _ => None,
    }
}

/// Reads the entry that [`encode`] and [`patch_batch`] made.
pub fn decode(entry: &[u8]) -> Result<DecodedRecord, DecodeError> {
    let mut input = Reader::new(entry);
    let record = read(&mut input)?;
    let payload = match &record {
        LogRecord::Partitions(PartitionRecord::BatchAppended(batch)) => {
            Some(entry.len() - batch.summary.size as usize)
        }
        _ => None,
    };
    Ok(DecodedRecord { record, payload })
}

#[cfg(test)]
pub(crate) mod generators;
#[cfg(test)]
pub(crate) mod tests;
