//! The row that ends a piece of a snapshot.

use crate::registry::SchemaId;
use crate::{TopicId, TopicPartition};

/// The last row of a piece of a snapshot. Pieces are taken one after the other while the log grows: at the position
/// of this piece everything up to `unit`, inclusive, is in the snapshot, and nothing of later records.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SnapshotReached {
    /// The last unit that the snapshot covers so far.
    pub unit: SnapshotUnit,
}

/// A unit of the state. A snapshot takes a unit as a whole, and the units in this order.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum SnapshotUnit {
    /// The cluster id, the broker's configuration, the producer ids that were assigned, ACLs, users, quotas, and the
    /// contexts of the schema registry.
    Broker,
    /// A topic, without its partitions.
    Topic(TopicId),
    /// A partition.
    Partition(TopicPartition),
    /// A transactional id.
    TransactionalId(String),
    /// A group, without its offsets.
    Group(String),
    /// The offsets of a group.
    Offsets(String),
    /// The settings of a subject, a context or the schema registry.
    SubjectSettings(String),
    /// A schema, by its context and its id.
    Schema(String, SchemaId),
    /// A version of a subject.
    SubjectVersion(String, i32),
    /// Everything: the snapshot is complete.
    All,
}
