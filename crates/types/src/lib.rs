//! Ids, numbers and the records of the log, shared by every crate. It must not know how any of them is encoded,
//! decided, stored or sent.
#![forbid(unsafe_code)]

pub mod acl;
mod batch;
mod debug_check;
pub mod erasure;
pub mod generated_name;
mod ids;
pub mod library;
mod murmur;
mod object;
pub mod record;
pub mod registry;
pub mod spare;
mod split_mix;
pub mod undelete;

pub use batch::{BatchSummary, TimestampType};
pub use debug_check::DEBUG_CHECKS;
pub use ids::{
    LogPosition, Millis, Offset, ProducerEpoch, ProducerId, REDRIVE_GROUP_PREFIX, TopicId, TopicPartition,
    next_sequence, sequence_after,
};
pub use murmur::partition_of;
pub use object::{NeededObjects, ObjectAddress};
pub use split_mix::SplitMix64;
