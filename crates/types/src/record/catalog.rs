//! The records of the catalog: the cluster's identity, topics, configuration.

use crate::{Millis, TopicId};

/// A record of the catalog.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum CatalogRecord {
    /// The data folder got its identity.
    ClusterCreated(ClusterCreated),
    /// A topic exists from here on.
    TopicCreated(TopicCreated),
    /// A topic was deleted, with its data and its committed and staged offsets (T-191).
    TopicDeleted(TopicDeleted),
    /// A topic was deleted for clients. Its data and offsets stay until `TopicDeleted`.
    TopicHidden(TopicHidden),
    /// A hidden topic exists again.
    TopicUndeleted(TopicUndeleted),
    /// Snapshot row: a hidden topic.
    HiddenTopicRestored(HiddenTopicRestored),
    /// A topic has more partitions.
    PartitionsAdded(PartitionsAdded),
    /// A topic's own configuration was replaced.
    TopicConfigured(TopicConfigured),
    /// The broker's dynamic configuration was replaced.
    BrokerConfigured(BrokerConfigured),
    /// A subscription to client metrics was replaced or removed.
    ClientMetricsConfigured(ClientMetricsConfigured),
    /// A group's own configuration was replaced or removed.
    GroupConfigured(GroupConfigured),
}

/// The identity of a data folder.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ClusterCreated {
    /// The cluster id shown to clients, 22 characters of URL-safe base64.
    pub cluster_id: String,
}

/// A new topic.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TopicCreated {
    /// Its id.
    pub id: TopicId,
    /// Its name.
    pub name: String,
    /// Number of partitions.
    pub partitions: i32,
    /// Configuration given for this topic, by Kafka's names, sorted by name.
    pub configs: Vec<(String, String)>,
    /// When.
    pub at: Millis,
}

/// A deleted topic.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TopicDeleted {
    /// Its id.
    pub id: TopicId,
    /// When.
    pub at: Millis,
}

/// A deleted topic that can be undeleted. Its name is free.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TopicHidden {
    /// Its id.
    pub id: TopicId,
    /// Wall time.
    pub at: Millis,
}

/// A hidden topic that clients see again.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TopicUndeleted {
    /// Its id.
    pub id: TopicId,
    /// Its name from here on.
    pub name: String,
}

/// A hidden topic in a snapshot. Another topic may have its name.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct HiddenTopicRestored {
    /// The topic as it was deleted.
    pub topic: TopicCreated,
    /// The wall time of its deletion.
    pub deleted: Millis,
}

/// A topic that grew.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PartitionsAdded {
    /// The topic.
    pub id: TopicId,
    /// Number of partitions from here on.
    pub partitions: i32,
}

/// A topic's configuration, replaced whole.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TopicConfigured {
    /// The topic.
    pub id: TopicId,
    /// All configuration given for this topic, sorted by name.
    pub configs: Vec<(String, String)>,
}

/// The broker's dynamic configuration, replaced whole.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BrokerConfigured {
    /// The default of the cluster; then, for each broker, the pair of `~broker` and its id, and its own keys.
    pub configs: Vec<(String, String)>,
}

/// A subscription to client metrics (KIP-714), replaced whole.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ClientMetricsConfigured {
    /// The name of the subscription.
    pub name: String,
    /// Its configuration, sorted by key. An empty list removes the subscription.
    pub configs: Vec<(String, String)>,
}

/// A group's configuration, replaced whole. The group need not exist (G-12).
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GroupConfigured {
    /// The group.
    pub group_id: String,
    /// All configuration given for this group, sorted by key.
    pub configs: Vec<(String, String)>,
}
