//! The command behind ConsumerGroupHeartbeat (KIP-848), and its reply.

use crate::groups::membership::MembershipError;
use crate::refusal::Rejection;
use ottla_types::{Millis, TopicId, TopicPartition};
use std::collections::BTreeMap;

/// Joins a consumer group, keeps the session of a member, or leaves. A field that is none keeps its value (G-28).
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ConsumerHeartbeat {
    /// The group.
    pub group_id: String,
    /// The id that the client has chosen.
    pub member_id: String,
    /// The member's epoch, or a constant of [`crate::groups::member_epoch`].
    pub member_epoch: i32,
    /// Static id (KIP-345).
    pub instance_id: Option<String>,
    /// The client's rack.
    pub rack_id: Option<String>,
    /// Client id of the connection.
    pub client_id: String,
    /// Address of the connection.
    pub client_host: String,
    /// How long the member may take to revoke partitions.
    pub rebalance_timeout: Option<Millis>,
    /// The subscribed topic names, sorted and distinct.
    pub topics: Option<Vec<String>>,
    /// The subscribed regular expression; empty for none.
    pub regex: Option<String>,
    /// The assignor that the member votes for.
    pub assignor: Option<String>,
    /// The partitions that the member owns, sorted, by topic.
    pub owned: Option<BTreeMap<TopicId, Vec<i32>>>,
    /// A number that changes whenever a regular expression may match other topics.
    pub topics_version: u64,
    /// The answer to [`HeartbeatOutcome::ResolveRegex`]: the expression, and the sorted names that it matches.
    pub resolution: Option<(String, Vec<String>)>,
}

impl ConsumerHeartbeat {
    /// Whether the request has all fields, as it has after a failure. Its response has the assignment (G-30).
    pub(in crate::groups) fn is_full(&self) -> bool {
        self.rebalance_timeout.is_some()
            && (self.topics.is_some() || self.regex.is_some())
            && self.owned.is_some()
    }

    /// False only if the member says that it does not own the partition.
    pub(in crate::groups) fn may_own(&self, at: &TopicPartition) -> bool {
        let lists = |owned: &Vec<i32>| owned.binary_search(&at.partition).is_ok();
        self.owned.as_ref().is_none_or(|owned| owned.get(&at.topic).is_some_and(lists))
    }
}

/// The reply to [`ConsumerHeartbeat`].
pub type ConsumerHeartbeatReply = Result<HeartbeatOutcome, Rejection<MembershipError>>;

/// The result of a heartbeat that is not refused.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum HeartbeatOutcome {
    /// The heartbeat was accepted.
    Accepted(MemberStatus),
    /// Nothing has changed. The caller matches this expression against the topics that the client may describe, and
    /// submits the heartbeat again with the result. So a client's pattern never runs in the state machine (G-56, G-57).
    ResolveRegex(String),
}

/// What a member learns from a heartbeat.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MemberStatus {
    /// Its epoch.
    pub member_epoch: i32,
    /// When the next heartbeat is due; 0 after it has left.
    pub heartbeat_interval: Millis,
    /// The partitions that it may consume, sorted; none if it knows them.
    pub assignment: Option<Vec<TopicPartition>>,
}
