//! The record of consumer groups that the broker assigns partitions to (KIP-848).

use crate::{Millis, TopicPartition};
use bytes::Bytes;

/// One atomic change of a consumer group. It creates the group, or replaces a classic group of the same id; the offsets
/// stay. A snapshot holds a whole group as one such change.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ConsumerGroupUpdated {
    /// The group.
    pub group_id: String,
    /// The epochs after the change.
    pub epochs: GroupEpochs,
    /// The ids of the members that were removed. They are applied first.
    pub removed: Vec<String>,
    /// Members that were added or changed.
    pub members: Vec<ConsumerMember>,
    /// Changed current assignments, by member id.
    pub assignments: Vec<(String, MemberAssignment)>,
    /// Changed target assignments, by member id. The partitions are sorted.
    pub targets: Vec<(String, Vec<TopicPartition>)>,
    /// Regular expressions with the sorted names of the topics that they match now.
    pub regexes: Vec<(String, Vec<String>)>,
}

/// The versions of a group's subscriptions and of its target assignment.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct GroupEpochs {
    /// It increases whenever the input of the assignor changes (G-41).
    pub group_epoch: i32,
    /// The group epoch for which the target assignment was computed.
    pub assignment_epoch: i32,
    /// The wall time of that computation; 0 if the next one need not wait (G-44).
    pub assigned_at: Millis,
    /// A hash of the ids and partition counts of the subscribed topics at the group epoch (G-42).
    pub topics_hash: u64,
}

/// What a member has said about itself.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ConsumerMember {
    /// Member id.
    pub member_id: String,
    /// Static id (KIP-345), if any.
    pub instance_id: Option<String>,
    /// The client's rack. No assignor uses it.
    pub rack_id: Option<String>,
    /// Client id of its connection.
    pub client_id: String,
    /// Address of its connection.
    pub client_host: String,
    /// How long it may take to revoke partitions.
    pub rebalance_timeout: Millis,
    /// The names of the topics that it subscribes to, sorted and distinct.
    pub topics: Vec<String>,
    /// The regular expression that it subscribes to; empty for none.
    pub regex: String,
    /// The assignor that it votes for.
    pub assignor: Option<String>,
    /// Set if it uses JoinGroup and SyncGroup (G-70).
    pub classic: Option<ClassicProtocols>,
}

/// What a member of a consumer group has sent in JoinGroup.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ClassicProtocols {
    /// Its own session timeout.
    pub session_timeout: Millis,
    /// Its client-side assignors in order of preference, each with its subscription.
    pub protocols: Vec<(String, Bytes)>,
}

/// The partitions or tasks that a member owns. Both lists are sorted, and have the member epoch at which each item was
/// assigned (KIP-1251).
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MemberAssignment<T = TopicPartition> {
    /// The member epoch; -2 while a static member is away.
    pub epoch: i32,
    /// The epoch before it, which a member still uses if a response was lost.
    pub previous_epoch: i32,
    /// The partitions that it may consume.
    pub assigned: Vec<(T, i32)>,
    /// The partitions whose revocation it has not confirmed yet.
    pub revoking: Vec<(T, i32)>,
}

impl<T> Default for MemberAssignment<T> {
    fn default() -> Self {
        MemberAssignment { epoch: 0, previous_epoch: 0, assigned: Vec::new(), revoking: Vec::new() }
    }
}
