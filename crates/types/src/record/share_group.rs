//! The records of share groups (KIP-932), whose members acquire and acknowledge single records.

use super::consumer_group::GroupEpochs;
use crate::{Offset, TopicId, TopicPartition};

/// One atomic change of the members or the set of partitions of a share group. It creates the group.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ShareGroupUpdated {
    /// The group.
    pub group_id: String,
    /// The epochs after the change.
    pub epochs: GroupEpochs,
    /// The ids of the members that were removed.
    pub removed: Vec<String>,
    /// Members that were added or changed.
    pub members: Vec<ShareMember>,
    /// Changed target assignments, by member id. The partitions are sorted.
    pub targets: Vec<(String, Vec<TopicPartition>)>,
    /// Partitions that start at an offset, with no record in flight. With -1 the first fetch chooses the offset.
    pub initialized: Vec<(TopicPartition, Offset)>,
    /// Topics whose state the group loses.
    pub deleted: Vec<TopicId>,
}

/// A member of a share group.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ShareMember {
    /// Member id.
    pub member_id: String,
    /// The client's rack. The assignor does not use it.
    pub rack_id: Option<String>,
    /// Client id of its connection.
    pub client_id: String,
    /// Address of its connection.
    pub client_host: String,
    /// The names of the topics that it subscribes to, sorted and distinct.
    pub topics: Vec<String>,
    /// The member epoch.
    pub epoch: i32,
    /// The epoch before it, which a member still uses if a response was lost.
    pub previous_epoch: i32,
    /// The partitions that it fetches from, sorted. Other members may have them too.
    pub assigned: Vec<TopicPartition>,
}

/// New states of records in partitions of a share group.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DeliveriesUpdated {
    /// The group.
    pub group_id: String,
    /// The changes of each partition.
    pub partitions: Vec<PartitionDeliveries>,
}

/// New states of records in one partition.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PartitionDeliveries {
    /// The partition.
    pub partition: TopicPartition,
    /// The start offset is at least this. It also advances over records whose delivery is complete (G-122).
    pub start: Offset,
    /// The offsets that changed.
    pub ranges: Vec<DeliveryRange>,
}

/// Consecutive offsets with the same state and delivery count.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct DeliveryRange {
    /// The first offset.
    pub first: Offset,
    /// The last offset, included.
    pub last: Offset,
    /// The state of each.
    pub delivery: Delivery,
}

/// How far the delivery of a record to a share group has come.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Delivery {
    /// The state of the record.
    pub state: RecordState,
    /// How often it was acquired.
    pub count: i16,
}

/// The state of a record in a share group (G-121). The numbers are part of the log's format.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum RecordState {
    /// A member may acquire it.
    #[default]
    Available = 0,
    /// A member has a lock on it.
    Acquired = 1,
    /// A member has accepted it.
    Acknowledged = 2,
    /// It is not delivered again, although no member has accepted it.
    Archived = 3,
    /// A member has rejected it, and it is not in the dead-letter queue yet.
    ArchivingRejected = 4,
    /// It has reached the delivery limit, and is not in the dead-letter queue yet.
    ArchivingExhausted = 5,
}

impl RecordState {
    /// All states, by number.
    pub const ALL: [RecordState; 6] = {
        use RecordState::{
            Acknowledged, Acquired, Archived, ArchivingExhausted, ArchivingRejected, Available,
        };
        [Available, Acquired, Acknowledged, Archived, ArchivingRejected, ArchivingExhausted]
    };

    /// Kafka's name for it, with the reason of archiving.
    pub fn name(self) -> &'static str {
        match self {
            RecordState::Available => "Available",
            RecordState::Acquired => "Acquired",
            RecordState::Acknowledged => "Acknowledged",
            RecordState::Archived => "Archived",
            RecordState::ArchivingRejected => "Archiving (rejected)",
            RecordState::ArchivingExhausted => "Archiving (delivery limit)",
        }
    }

    /// Whether the state never changes again.
    pub fn is_complete(self) -> bool {
        matches!(self, RecordState::Acknowledged | RecordState::Archived)
    }

    /// Whether the record has to be written to the dead-letter queue.
    pub fn is_archiving(self) -> bool {
        matches!(self, RecordState::ArchivingRejected | RecordState::ArchivingExhausted)
    }
}
