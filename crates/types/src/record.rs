//! The records of the log: every durable effect, as plain data.
//!
//! A record holds a decision, not the request that led to it, so replay applies records and decides nothing. `core`
//! makes and applies them, `disk-format` encodes them. A snapshot is a list of these records that rebuilds the state;
//! the kinds named `…Restored` occur only there.
//!
//! Each state machine has its own enum of records, in a file of its own. [`LogRecord`] joins them.

mod acl;
mod adopted;
mod catalog;
mod change;
mod consumer_group;
mod delegation_token;
mod group;
mod import;
mod node;
mod offsets;
mod outbox;
mod partition;
mod quota;
mod registry;
mod rewind;
mod share_group;
mod snapshot;
mod streams_group;
mod time;
mod transaction;
mod user;

pub use acl::{AclRecord, AclsChanged};
pub use adopted::AdoptedPlace;
pub use catalog::{
    BrokerConfigured, CatalogRecord, ClientMetricsConfigured, ClusterCreated, GroupConfigured,
    HiddenTopicRestored, PartitionsAdded, TopicConfigured, TopicCreated, TopicDeleted, TopicHidden,
    TopicUndeleted,
};
pub use change::ChangeNoted;
pub use consumer_group::{
    ClassicProtocols, ConsumerGroupUpdated, ConsumerMember, GroupEpochs, MemberAssignment,
};
pub use delegation_token::{DelegationToken, DelegationTokenRecord, DelegationTokensRemoved};
pub use group::{ClassicGroupUpdated, ClassicMember, GroupDeleted, GroupRecord};
pub use import::{ImportStage, ImportUpdated};
pub use node::{
    LevelRaised, Node, NodeAddress, NodeRecord, ObjectsReserved, SettingsAccepted, SharedSettings,
};
pub use offsets::{
    CommittedOffset, OffsetRecord, OffsetsCommitted, OffsetsDeleted, OffsetsRestored, OffsetsRetained,
    OffsetsStaged, StagedRestored,
};
pub use outbox::{
    Lsn, OutboxDeclared, OutboxLink, OutboxLinkChanged, OutboxPaused, OutboxPhase, OutboxPosition,
    OutboxRecord, OutboxSource, OutboxStaged, OutboxState, OutboxUpdated, TableContent,
};
pub use partition::{
    AbortedRestored, AbortedTransaction, BatchAppended, BatchPlace, BatchReferenced, BatchesAdopted,
    BatchesRestored, LogStartMoved, Marker, MarkerAppended, PartitionRecord, PartitionRestored,
    PartsInstalled, PartsRestored, ProducerBatch, ProducerRestored, ProducerState, ProducersExpired, RunPart,
    StoredBatch,
};
pub use quota::{QuotaRecord, QuotasChanged};
pub use registry::{
    ContextRestored, Contract, ContractConfigured, RegistryRecord, SchemaContent, SchemaDigest,
    SchemaRestored, StoredSchema, SubjectConfigured, SubjectSettings, VersionRegistered, VersionsDeleted,
    VersionsRemoved,
};
pub use rewind::{ProducersFenced, ProducersLinked, RewindChanged, RewindRecord};
pub use share_group::{
    DeliveriesUpdated, Delivery, DeliveryRange, PartitionDeliveries, RecordState, ShareGroupUpdated,
    ShareMember,
};
pub use snapshot::{SnapshotReached, SnapshotUnit};
pub use streams_group::{
    InternalTopic, StreamsGroupUpdated, StreamsMember, Subtopology, Task, TaskAssignment, Topology,
};
pub use time::TimeMarked;
pub use transaction::{
    Permit, PermitChanged, ProducerIdsReserved, TransactionEnded, TransactionExtended, TransactionForgotten,
    TransactionRecord, TransactionState, TransactionStatus, TransactionUpdated, Witness, WitnessChanged,
};
pub use user::{ScramChanged, ScramCredential, ScramMechanism, UserRecord};

/// One durable effect, by the state machine that it belongs to.
#[derive(Clone, Debug, PartialEq)]
pub enum LogRecord {
    /// A change to the catalog.
    Catalog(CatalogRecord),
    /// When the following records were appended.
    TimeMarked(TimeMarked),
    /// A change to a partition.
    Partitions(PartitionRecord),
    /// A change to transactional ids or producer ids.
    Transactions(TransactionRecord),
    /// A change to a group.
    Groups(GroupRecord),
    /// A change to a group's offsets.
    Offsets(OffsetRecord),
    /// A change to what rewinds a group.
    Rewinds(RewindRecord),
    /// A change to an outbox.
    Outboxes(OutboxRecord),
    /// Who makes the destructive change that follows.
    ChangeNoted(ChangeNoted),
    /// A change to ACLs.
    Acls(AclRecord),
    /// A change to users.
    Users(UserRecord),
    /// A change to client quotas.
    Quotas(QuotaRecord),
    /// A change to delegation tokens.
    DelegationTokens(DelegationTokenRecord),
    /// The progress of an import from another cluster.
    Import(ImportUpdated),
    /// A change to a cluster's nodes.
    Nodes(NodeRecord),
    /// A change to the schema registry.
    Registry(RegistryRecord),
    /// Snapshot row: the last unit that the snapshot contained when its next piece was taken.
    SnapshotReached(SnapshotReached),
}

impl LogRecord {
    /// Whether a [`Witness`] gets this record, and the state counts it. No later record depends on the others.
    pub fn is_witnessed(&self) -> bool {
        match self {
            // These bypass the leader's state machine, so counting them would put a replica ahead of the leader.
            LogRecord::TimeMarked(_) => false,
            LogRecord::Partitions(PartitionRecord::ProducersExpired(expired)) => !expired.is_filler(),
            // The next leader deletes the runs that its state does not name, and repeats the job.
            LogRecord::Partitions(
                PartitionRecord::PartsInstalled(_) | PartitionRecord::BatchesAdopted(_),
            ) => false,
            _ => true,
        }
    }
}

impl From<SnapshotReached> for LogRecord {
    fn from(reached: SnapshotReached) -> LogRecord {
        LogRecord::SnapshotReached(reached)
    }
}

impl From<ImportUpdated> for LogRecord {
    fn from(import: ImportUpdated) -> LogRecord {
        LogRecord::Import(import)
    }
}

/// Implements the conversion of each record into a [`LogRecord`] through its state machine's enum.
macro_rules! records {
    ($($variant:ident($record:ident) { $($kind:ident($fields:ident),)* })*) => {$(
        impl From<$record> for LogRecord {
            fn from(record: $record) -> LogRecord {
                LogRecord::$variant(record)
            }
        }

        $(impl From<$fields> for LogRecord {
            fn from(fields: $fields) -> LogRecord {
                LogRecord::$variant($record::$kind(fields))
            }
        })*
    )*};
}

records! {
    Catalog(CatalogRecord) {
        ClusterCreated(ClusterCreated),
        TopicCreated(TopicCreated),
        TopicDeleted(TopicDeleted),
        TopicHidden(TopicHidden),
        TopicUndeleted(TopicUndeleted),
        HiddenTopicRestored(HiddenTopicRestored),
        PartitionsAdded(PartitionsAdded),
        TopicConfigured(TopicConfigured),
        BrokerConfigured(BrokerConfigured),
        GroupConfigured(GroupConfigured),
        ClientMetricsConfigured(ClientMetricsConfigured),
    }
    Partitions(PartitionRecord) {
        BatchAppended(BatchAppended),
        BatchReferenced(BatchReferenced),
        BatchesAdopted(BatchesAdopted),
        MarkerAppended(MarkerAppended),
        LogStartMoved(LogStartMoved),
        ProducersExpired(ProducersExpired),
        PartsInstalled(PartsInstalled),
        PartitionRestored(PartitionRestored),
        PartsRestored(PartsRestored),
        BatchesRestored(BatchesRestored),
        ProducerRestored(ProducerRestored),
        AbortedRestored(AbortedRestored),
    }
    Transactions(TransactionRecord) {
        ProducerIdsReserved(ProducerIdsReserved),
        TransactionUpdated(TransactionUpdated),
        TransactionExtended(TransactionExtended),
        TransactionEnded(TransactionEnded),
        TransactionForgotten(TransactionForgotten),
        PermitChanged(PermitChanged),
        WitnessChanged(WitnessChanged),
    }
    Groups(GroupRecord) {
        ClassicUpdated(ClassicGroupUpdated),
        ConsumerUpdated(ConsumerGroupUpdated),
        ShareUpdated(ShareGroupUpdated),
        DeliveriesUpdated(DeliveriesUpdated),
        StreamsUpdated(StreamsGroupUpdated),
        Deleted(GroupDeleted),
    }
    Offsets(OffsetRecord) {
        OffsetsCommitted(OffsetsCommitted),
        OffsetsStaged(OffsetsStaged),
        OffsetsDeleted(OffsetsDeleted),
        OffsetsRetained(OffsetsRetained),
        OffsetsRestored(OffsetsRestored),
        StagedRestored(StagedRestored),
    }
    Rewinds(RewindRecord) {
        ProducersFenced(ProducersFenced),
        ProducersLinked(ProducersLinked),
        RewindChanged(RewindChanged),
    }
    Outboxes(OutboxRecord) {
        Updated(OutboxUpdated),
        Staged(OutboxStaged),
        LinkChanged(OutboxLinkChanged),
        Paused(OutboxPaused),
        Declared(OutboxDeclared),
    }
    Acls(AclRecord) {
        AclsChanged(AclsChanged),
    }
    Users(UserRecord) {
        ScramChanged(ScramChanged),
    }
    Quotas(QuotaRecord) {
        QuotasChanged(QuotasChanged),
    }
    DelegationTokens(DelegationTokenRecord) {
        Stored(DelegationToken),
        Removed(DelegationTokensRemoved),
    }
    Nodes(NodeRecord) {
        Updated(Node),
        LevelRaised(LevelRaised),
        ObjectsReserved(ObjectsReserved),
        SettingsAccepted(SettingsAccepted),
    }
    Registry(RegistryRecord) {
        VersionRegistered(VersionRegistered),
        VersionsDeleted(VersionsDeleted),
        VersionsRemoved(VersionsRemoved),
        SubjectConfigured(SubjectConfigured),
        ContractConfigured(ContractConfigured),
        SchemaRestored(SchemaRestored),
        ContextRestored(ContextRestored),
    }
}
