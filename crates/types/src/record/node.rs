//! The records of the nodes that share a log in a bucket.

/// A record of the nodes of a cluster.
#[derive(Clone, Debug, PartialEq)]
pub enum NodeRecord {
    /// A node has joined, has left, or has begun to lead. The record replaces everything known of the node.
    Updated(Node),
    /// Every node can read the records of a higher level, so they may be written from here on (C-37).
    LevelRaised(LevelRaised),
    /// A replica has received numbers for its data objects (C-23).
    ObjectsReserved(ObjectsReserved),
    /// Nodes must have these settings from here on. The record replaces the previous one.
    SettingsAccepted(SettingsAccepted),
}

/// The settings with which a node may serve and lead.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SettingsAccepted {
    /// In ascending order. There are several while a change rolls through the nodes.
    pub versions: Vec<SharedSettings>,
}

/// The settings that must be equal on all nodes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SharedSettings {
    /// The operator raises it with each change.
    pub version: i32,
    /// Keys that do not have their default, in ascending order. A secret is a keyed digest.
    pub values: Vec<(String, String)>,
}

/// The level of a cluster. A log without this record has level 1.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LevelRaised {
    /// The new level.
    pub level: i16,
}

/// The numbers of data objects that have been handed out.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ObjectsReserved {
    /// The first free number.
    pub next: u64,
}

/// A node of a cluster.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Node {
    /// The broker id that clients see. It belongs to the node's [`Node::address`] permanently.
    pub id: i32,
    /// Whether clients are sent to the node.
    pub is_live: bool,
    /// Its availability zone, which clients see as its rack.
    pub zone: Option<String>,
    /// The name and the advertised address of each listener.
    pub listeners: Vec<(String, NodeAddress)>,
    /// The address that other nodes connect to. Only the leader has one.
    pub internal: Option<NodeAddress>,
}

impl Node {
    /// The address of its first listener, which identifies the node.
    pub fn address(&self) -> Option<&NodeAddress> {
        self.listeners.first().map(|(_, address)| address)
    }
}

/// A TCP address.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct NodeAddress {
    /// A host name or an IP address.
    pub host: String,
    /// The port.
    pub port: u16,
}
