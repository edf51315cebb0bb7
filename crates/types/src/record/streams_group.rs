//! The record of streams groups (KIP-1071), in which the broker assigns the tasks of a Kafka Streams application.

use super::consumer_group::{GroupEpochs, MemberAssignment};
use crate::Millis;

/// One atomic change of a streams group. A snapshot holds a whole group as one such change.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct StreamsGroupUpdated {
    /// The group.
    pub group_id: String,
    /// Set in the record that creates the group. It replaces an empty classic group of the same id; the offsets stay.
    pub topology: Option<Box<Topology>>,
    /// The epochs after the change. The hash also covers the settings of the assignor.
    pub epochs: GroupEpochs,
    /// All topics of the topology existed with the right partition counts at the group epoch (G-155).
    pub is_ready: bool,
    /// It increases when the endpoints of members or their tasks change (G-161).
    pub endpoints_epoch: i32,
    /// The ids of the members that were removed. They are applied first.
    pub removed: Vec<String>,
    /// Members that were added or changed, each with its current assignment.
    pub members: Vec<(StreamsMember, TaskAssignment)>,
    /// Changed target assignments, by member id. The tasks are sorted.
    pub targets: Vec<(String, Vec<Task>)>,
}

/// What a stream thread has said about itself.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct StreamsMember {
    /// Member id.
    pub member_id: String,
    /// Static id (KIP-345), if any.
    pub instance_id: Option<String>,
    /// The client's rack. The assignor does not use it.
    pub rack_id: Option<String>,
    /// Client id of its connection.
    pub client_id: String,
    /// Address of its connection.
    pub client_host: String,
    /// How long it may take to revoke tasks.
    pub rebalance_timeout: Millis,
    /// The epoch of the topology that it joined with.
    pub topology_epoch: i32,
    /// The instance of the application. Its members share a state directory.
    pub process_id: String,
    /// Host and port for interactive queries.
    pub endpoint: Option<(String, u16)>,
    /// Its `client.tag.*` settings, sorted by key.
    pub tags: Vec<(String, String)>,
}

/// The tasks that a member owns.
pub type TaskAssignment = MemberAssignment<Task>;

/// The work on one partition of each input topic of a subtopology, in one role.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Task {
    /// A standby task only keeps a copy of the state; the active task processes the records.
    pub is_standby: bool,
    /// An index into [`Topology::subtopologies`].
    pub subtopology: u32,
    /// The partition.
    pub partition: i32,
}

/// The topics that an application reads and needs. The topology of a group never changes (G-152).
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Topology {
    /// The version that the application has given it.
    pub epoch: i32,
    /// Sorted by id.
    pub subtopologies: Vec<Subtopology>,
}

/// A part of a topology that is connected to the others only by topics. The lists of topics are sorted by name.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Subtopology {
    /// Its name in the topology.
    pub id: String,
    /// The topics of the user that it reads.
    pub sources: Vec<String>,
    /// The repartition topics that it reads.
    pub repartition_sources: Vec<InternalTopic>,
    /// The repartition topics that it writes.
    pub repartition_sinks: Vec<String>,
    /// The changelogs of its state stores.
    pub changelogs: Vec<InternalTopic>,
    /// Sets of its input topics that need equal partition counts.
    pub copartitioned: Vec<Vec<String>>,
}

/// A topic that the broker creates for an application.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct InternalTopic {
    /// Its name.
    pub name: String,
    /// Its partition count; 0 if the broker derives it (G-157).
    pub partitions: i32,
    /// 0 for the broker's default.
    pub replication_factor: i16,
    /// Its configuration, by Kafka's names.
    pub configs: Vec<(String, String)>,
}
