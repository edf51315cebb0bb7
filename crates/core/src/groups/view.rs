//! What can be seen of groups: DescribeGroups and ListGroups.

use bytes::Bytes;
use ottla_types::TopicPartition;
use ottla_types::record::ConsumerMember;
use std::fmt;

/// The protocol by which a group is coordinated.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum GroupType {
    /// JoinGroup and SyncGroup: a member assigns the partitions.
    Classic,
    /// ConsumerGroupHeartbeat (KIP-848): the broker assigns them.
    Consumer,
    /// ShareGroupHeartbeat (KIP-932): members share partitions and acknowledge single records.
    Share,
    /// StreamsGroupHeartbeat (KIP-1071): the broker assigns the tasks of a Kafka Streams application.
    Streams,
}

impl GroupType {
    /// Kafka's name for it.
    pub fn name(self) -> &'static str {
        match self {
            GroupType::Classic => "classic",
            GroupType::Consumer => "consumer",
            GroupType::Share => "share",
            GroupType::Streams => "streams",
        }
    }
}

/// The state of a group, as Kafka names it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum GroupState {
    /// No members.
    Empty,
    /// Members (re)join.
    PreparingRebalance,
    /// The leader's assignment is awaited.
    CompletingRebalance,
    /// Topics of a streams group are missing or have wrong partition counts.
    NotReady,
    /// The target assignment of a consumer group is out of date.
    Assigning,
    /// Members of a consumer group have not reached their target assignment.
    Reconciling,
    /// Assigned.
    Stable,
}

impl GroupState {
    /// Kafka's name for it.
    pub fn name(self) -> &'static str {
        match self {
            GroupState::Empty => "Empty",
            GroupState::NotReady => "NotReady",
            GroupState::PreparingRebalance => "PreparingRebalance",
            GroupState::CompletingRebalance => "CompletingRebalance",
            GroupState::Assigning => "Assigning",
            GroupState::Reconciling => "Reconciling",
            GroupState::Stable => "Stable",
        }
    }
}

impl fmt::Display for GroupState {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

/// A group as DescribeGroups shows it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GroupView {
    /// Its state.
    pub state: GroupState,
    /// Protocol type, empty if it never had one.
    pub protocol_type: String,
    /// The chosen protocol; empty unless the group is stable.
    pub protocol: String,
    /// Its members.
    pub members: Vec<MemberView>,
}

/// A member as DescribeGroups shows it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MemberView {
    /// Its id.
    pub member_id: String,
    /// Its static id, if any.
    pub instance_id: Option<String>,
    /// Client id of its connection.
    pub client_id: String,
    /// Address of its connection.
    pub client_host: String,
    /// Its metadata for the chosen protocol; empty unless the group is stable.
    pub metadata: Bytes,
    /// Its assignment.
    pub assignment: Bytes,
}

/// A group as ListGroups shows it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GroupListing<'a> {
    /// The group.
    pub group_id: &'a str,
    /// Its type.
    pub group_type: GroupType,
    /// Protocol type, empty if it never had one.
    pub protocol_type: &'a str,
    /// Its state.
    pub state: GroupState,
    /// How many members it has.
    pub members: usize,
}

/// A consumer group as ConsumerGroupDescribe shows it (G-92).
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ConsumerGroupView<'a> {
    /// Its state.
    pub state: GroupState,
    /// The version of its subscriptions.
    pub group_epoch: i32,
    /// The group epoch of its target assignment.
    pub assignment_epoch: i32,
    /// The assignor that most members vote for.
    pub assignor: &'a str,
    /// Its members, by id.
    pub members: Vec<ConsumerView<'a>>,
}

/// A member of a consumer group. The lists are sorted, and may have partitions of deleted topics.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ConsumerView<'a> {
    /// What it has said about itself.
    pub metadata: &'a ConsumerMember,
    /// Its epoch.
    pub epoch: i32,
    /// The partitions that it may consume.
    pub assigned: Vec<TopicPartition>,
    /// The partitions whose revocation it has not confirmed.
    pub revoking: Vec<TopicPartition>,
    /// The partitions that the assignor has chosen for it.
    pub target: &'a [TopicPartition],
}
