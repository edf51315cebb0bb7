//! The command behind StreamsGroupHeartbeat (KIP-1071), and its reply.

use crate::groups::membership::MembershipError;
use crate::refusal::Rejection;
use ottla_types::record::{InternalTopic, Topology};
use ottla_types::{Millis, Offset};

/// Joins a streams group, keeps the session of a member, or leaves. It is boxed to keep all commands small.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StreamsHeartbeat(pub Box<StreamsRequest>);

/// The fields of a [`StreamsHeartbeat`]. A field that is none keeps its value.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct StreamsRequest {
    /// The group: the id of the application.
    pub group_id: String,
    /// The id that the client has chosen.
    pub member_id: String,
    /// The member's epoch, or a constant of [`crate::groups::member_epoch`].
    pub member_epoch: i32,
    /// The version of the endpoints that the member knows.
    pub endpoints_epoch: i32,
    /// Static id (KIP-345).
    pub instance_id: Option<String>,
    /// The client's rack.
    pub rack_id: Option<String>,
    /// Client id of the connection.
    pub client_id: String,
    /// Address of the connection.
    pub client_host: String,
    /// How long the member may take to revoke tasks.
    pub rebalance_timeout: Option<Millis>,
    /// Set in a join, and only there.
    pub topology: Option<Topology>,
    /// The tasks that the member runs.
    pub owned: Option<OwnedTasks>,
    /// The instance of the application.
    pub process_id: Option<String>,
    /// Host and port for interactive queries.
    pub endpoint: Option<(String, u16)>,
    /// Client tags, sorted by key.
    pub tags: Option<Vec<(String, String)>>,
    /// How far the member's local state has come in the changelogs.
    pub task_offsets: Option<Vec<TaskOffset>>,
    /// The ends of those changelogs.
    pub task_end_offsets: Option<Vec<TaskOffset>>,
    /// All members of the application should stop.
    pub requests_shutdown: bool,
}

/// Partition numbers by the id of a subtopology or the name of a topic.
pub type NamedPartitions = Vec<(String, Vec<i32>)>;

/// Tasks as clients name them. As in Kafka 4.4, no warm-up tasks are assigned (G-159).
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct OwnedTasks {
    /// The tasks that process records.
    pub active: NamedPartitions,
    /// The tasks that keep a copy of the state.
    pub standby: NamedPartitions,
}

/// The sum of offsets over the changelogs of a task.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TaskOffset {
    /// The id of the subtopology.
    pub subtopology: String,
    /// The partition.
    pub partition: i32,
    /// The sum.
    pub offset: Offset,
}

/// The reply to [`StreamsHeartbeat`].
pub type StreamsHeartbeatReply = Result<StreamsResponse, Rejection<MembershipError>>;

/// What a member of a streams group learns from a heartbeat.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct StreamsResponse {
    /// Its epoch.
    pub member_epoch: i32,
    /// When the next heartbeat is due; 0 after it has left.
    pub heartbeat_interval: Millis,
    /// Conditions that the application should know of, each with a text.
    pub statuses: Vec<(StatusCode, String)>,
    /// The tasks that it may run; none if it knows them.
    pub tasks: Option<OwnedTasks>,
    /// The version of the endpoints.
    pub endpoints_epoch: i32,
    /// The members with an endpoint; none if the member knows them (G-161).
    pub endpoints: Option<Vec<EndpointPartitions>>,
    /// The internal topics that the caller creates, with the rights of the client (G-157).
    pub missing_topics: Vec<InternalTopic>,
}

/// The input partitions whose state can be queried at an endpoint.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct EndpointPartitions {
    /// Host and port.
    pub endpoint: (String, u16),
    /// Those of active tasks, by topic.
    pub active: NamedPartitions,
    /// Those of standby tasks, by topic.
    pub standby: NamedPartitions,
}

/// A condition of a streams group or its member, with its number in KIP-1071 (G-154).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum StatusCode {
    /// The member has an older topology than the group.
    StaleTopology = 0,
    /// A topic that the application reads does not exist.
    MissingSourceTopics = 1,
    /// Partition counts contradict each other.
    IncorrectlyPartitionedTopics = 2,
    /// A repartition topic or changelog does not exist yet.
    MissingInternalTopics = 3,
    /// A member has requested that all members stop.
    ShutdownApplication = 4,
    /// The target assignment is computed later.
    AssignmentDelayed = 5,
    /// The member lacks a tag of `streams.rack.aware.assignment.tags`.
    MissingClientTags = 6,
}
