//! The commands for share groups, their replies, and why they are refused.

use crate::effect::Ticket;
use crate::groups::command::consumer::MemberStatus;
use crate::groups::membership::MembershipError;
use crate::memory::NO_MEMORY_FOR_GROUPS;
use crate::refusal::{Rejection, words};
use ottla_types::record::DeliveryRange;
use ottla_types::{Millis, Offset, TopicId, TopicPartition};
use std::collections::BTreeMap;
use std::fmt::{self, Display};

/// A command for share groups, with the ticket of its reply.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ShareCommand {
    /// See [`ShareHeartbeat`].
    ShareHeartbeat(ShareHeartbeat, Ticket<ShareHeartbeatReply>),
    /// See [`Acquire`].
    Acquire(Acquire, Ticket<AcquireReply>),
    /// See [`Acknowledge`].
    Acknowledge(Acknowledge, Ticket<AcknowledgeReply>),
    /// See [`ArchiveDeadLetters`].
    ArchiveDeadLetters(ArchiveDeadLetters, Ticket<ArchiveDeadLettersReply>),
    /// See [`SetStartOffsets`].
    SetStartOffsets(SetStartOffsets, Ticket<SetStartOffsetsReply>),
    /// See [`DeleteShareOffsets`].
    DeleteShareOffsets(DeleteShareOffsets, Ticket<DeleteShareOffsetsReply>),
}

/// Joins a share group, keeps the session of a member, or leaves. A field that is none keeps its value.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ShareHeartbeat {
    /// The group.
    pub group_id: String,
    /// The id that the client has chosen.
    pub member_id: String,
    /// The member's epoch; 0 to join, -1 to leave.
    pub member_epoch: i32,
    /// The client's rack.
    pub rack_id: Option<String>,
    /// Client id of the connection.
    pub client_id: String,
    /// Address of the connection.
    pub client_host: String,
    /// The subscribed topic names, sorted and distinct.
    pub topics: Option<Vec<String>>,
}

/// The reply to [`ShareHeartbeat`].
pub type ShareHeartbeatReply = Result<MemberStatus, Rejection<MembershipError>>;

/// Locks available records for a member. The caller has read the batches, and sends those with acquired records.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Acquire {
    /// The group.
    pub group_id: String,
    /// The holder of the locks. It need not be a member of the group (G-111).
    pub member_id: String,
    /// How much it wants.
    pub limits: AcquireLimits,
    /// What was read, of distinct partitions. Earlier ones are served first.
    pub partitions: Vec<PartitionBatches>,
}

/// How many records a fetch acquires (G-116).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct AcquireLimits {
    /// The number of offsets over all partitions.
    pub max_records: i64,
    /// If true, the limit may split a batch (KIP-1206). If false, the last batch is acquired whole.
    pub is_strict: bool,
    /// A range of the reply ends with the first batch that brings it to this number of offsets.
    pub batch_size: i64,
}

/// Consecutive batches of a partition.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PartitionBatches {
    /// The partition.
    pub partition: TopicPartition,
    /// The start of its log.
    pub log_start: Offset,
    /// Where the read began. Offsets from here on that lie before or between the batches have no records.
    pub from: Offset,
    /// In offset order.
    pub batches: Vec<LogBatch>,
}

/// The offsets of a record batch.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LogBatch {
    /// Its base offset.
    pub first: Offset,
    /// Its last offset.
    pub last: Offset,
    /// Its transaction was aborted, and the group reads committed records only (G-129).
    pub is_aborted: bool,
}

/// The acquired offsets of each partition of [`Acquire`], in order.
pub type AcquireReply = Vec<Vec<DeliveryRange>>;

/// Ends or extends the locks of a member.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Acknowledge {
    /// The group.
    pub group_id: String,
    /// The holder of the locks.
    pub member_id: String,
    /// Those of one partition succeed or fail together (G-120).
    pub partitions: BTreeMap<TopicPartition, Vec<Acknowledgement>>,
    /// The member's session ends, so all its other records are released (G-112).
    pub is_final: bool,
}

/// What a member has done with consecutive offsets.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Acknowledgement {
    /// The first offset.
    pub first: Offset,
    /// The last offset, included.
    pub last: Offset,
    /// One type for all offsets, or one for each.
    pub types: Vec<AcknowledgeType>,
}

/// What a member has done with a record (G-119).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AcknowledgeType {
    /// The offset has no record, or a control record.
    Gap,
    /// It has processed the record.
    Accept,
    /// It has failed, and another attempt may succeed.
    Release,
    /// The record cannot be processed.
    Reject,
    /// It needs more time (KIP-1222).
    Renew,
}

/// The reply to [`Acknowledge`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AcknowledgeReply {
    /// A result for each partition.
    pub results: Vec<(TopicPartition, Result<(), Rejection<AcknowledgeError>>)>,
    /// How long a new or renewed lock of the group lasts.
    pub lock_duration: Millis,
}

/// Why the acknowledgements of a partition are refused.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[expect(missing_docs, reason = "the text of each variant says what it means")]
pub enum AcknowledgeError {
    Malformed,
    UnknownTopic,
    UnknownPartition,
    NeverDelivered,
    NotAcquired,
    RenewDisabled,
}

words! { AcknowledgeError:
    AcknowledgeError::Malformed => {
        "acknowledgements must be in ascending order without overlaps, and have either one valid type or one per offset"
    },
    AcknowledgeError::UnknownTopic => "there is no such topic",
    AcknowledgeError::UnknownPartition => "the share group has not fetched from this partition",
    AcknowledgeError::NeverDelivered => "an offset is beyond the records that the group has delivered",
    AcknowledgeError::NotAcquired => "the member has no lock on a record; the lock may have expired",
    AcknowledgeError::RenewDisabled => "the group's share.renew.acknowledge.enable is false",
}

/// Archives records after the attempt to write them to the dead-letter queue (G-146).
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ArchiveDeadLetters {
    /// The group.
    pub group_id: String,
    /// The partition.
    pub partition: TopicPartition,
    /// The offsets. Those that are not being archived any more are ignored.
    pub ranges: Vec<DeliveryRange>,
}

/// [`ArchiveDeadLetters`] cannot fail.
pub type ArchiveDeadLettersReply = ();

/// Sets the start offsets of partitions. Partitions that do not exist are ignored.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SetStartOffsets {
    /// The group.
    pub group_id: String,
    /// The offsets; -1 lets the next fetch choose.
    pub starts: Vec<(TopicPartition, Offset)>,
    /// If true, the group is created or must be empty, and loses the records in flight (G-141). If false, only
    /// partitions without a start offset change (G-128).
    pub is_reset: bool,
}

/// The reply to [`SetStartOffsets`].
pub type SetStartOffsetsReply = Result<(), Rejection<ShareOffsetsError>>;

/// Deletes the state that an empty share group has of topics (G-142).
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DeleteShareOffsets {
    /// The group.
    pub group_id: String,
    /// The names of the topics.
    pub topics: Vec<String>,
}

/// For each topic of [`DeleteShareOffsets`] its id; none if the group has no state of it.
pub type DeleteShareOffsetsReply = Result<Vec<Option<TopicId>>, Rejection<ShareOffsetsError>>;

/// Why the offsets of a share group cannot be changed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[expect(missing_docs, reason = "the text of each variant says what it means")]
pub enum ShareOffsetsError {
    InvalidGroupId,
    UnknownGroup,
    NotEmpty,
    NoMemory,
}

words! { ShareOffsetsError:
    ShareOffsetsError::InvalidGroupId => "the group id is empty",
    ShareOffsetsError::UnknownGroup => "there is no share group with this id",
    ShareOffsetsError::NotEmpty => "the group still has members; they must leave first",
    ShareOffsetsError::NoMemory => NO_MEMORY_FOR_GROUPS,
}
