//! The nodes that share a log in a bucket: which of them serve clients, and which one leads (C-12, C-23, C-24).
//!
//! ```text
//!   (unknown) ──register──▶ replica ──register as the leader──▶ leader
//!                            ▲   │ unregister                     │ another node registers as the leader
//!                   register │   ▼                                │
//!                            absent ◀─────────────────────────────┘
//! ```
//! A node is identified by the address of its first listener. An absent node keeps its id, because clients remember
//! the address of an id. The host decides when a session has ended.
//!
//! A replica writes data objects under numbers that the leader has reserved for it. A number is *open* until the
//! replica closes it, or its connection or the leadership ends. A batch may refer only to an open number, and only a
//! closed one may be deleted. Which numbers are open is volatile, so a new leader begins with none.

mod places;
mod shared_settings;

pub use shared_settings::{Difference, SettingsMismatch, check_settings, is_shared, shared_settings};

use crate::effect::{Effects, Ticket};
use ottla_types::record::{
    LevelRaised, LogRecord, Node, NodeAddress, NodeRecord, ObjectsReserved, SettingsAccepted, SharedSettings,
};
use ottla_types::{NeededObjects, ObjectAddress};
use places::Places;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt::{self, Display};
use std::ops::Range;

/// The level of a log that has no record of its level.
pub const FIRST_LEVEL: i16 = 1;
/// The lowest level at which a cluster runs. This version reads the lower ones, and raises them when it leads.
pub const BASE_LEVEL: i16 = 11;
/// The level from which a node is trusted only with a key of its own, which it has published in the bucket.
pub const NODE_KEYS_LEVEL: i16 = 12;
/// The level that has the records of rewinds, without which no step is acknowledged early.
pub const REWINDS_LEVEL: i16 = 12;
/// The level that has the records of links and pauses of outboxes.
pub const OUTBOX_LINKS_LEVEL: i16 = 12;
/// The highest level that this version can read.
pub const MAX_LEVEL: i16 = NODE_KEYS_LEVEL;

/// How many data object numbers one record reserves.
const OBJECTS_PER_BLOCK: u64 = 1 << 16;

/// Tells the leader the settings of the node with this address, before the node registers.
#[derive(Clone, Debug, PartialEq)]
pub struct DeclareSettings(pub NodeAddress, pub SharedSettings);

/// The leader knows the settings.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct DeclareSettingsReply;

/// Makes a node live.
#[derive(Clone, Debug, PartialEq)]
pub struct RegisterNode {
    /// See [`Node::zone`].
    pub zone: Option<String>,
    /// See [`Node::listeners`].
    pub listeners: Vec<(String, NodeAddress)>,
    /// The address for other nodes, if the node leads. The previous leader then becomes absent.
    pub internal: Option<NodeAddress>,
    /// The highest level that the node can read. The first node of a cluster raises the level to it, and any later
    /// leader to at least [`BASE_LEVEL`].
    pub max_level: i16,
}

/// The id of the node.
pub type RegisterNodeReply = Result<i32, LevelError>;

/// Raises the level of the cluster (C-37).
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct RaiseLevel {
    /// The new level.
    pub level: i16,
    /// Only checks whether that is possible.
    pub validate_only: bool,
}

/// `Ok` if the cluster is at the requested level or, with `validate_only`, could be raised to it.
pub type RaiseLevelReply = Result<(), LevelError>;

/// A level that does not fit the cluster.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum LevelError {
    /// The cluster is already at this higher level.
    BelowCluster(i16),
    /// The node with this id is live, and has not said that it can read the level.
    AboveNode(i32),
}

impl Display for LevelError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            LevelError::BelowCluster(level) => {
                write!(f, "the cluster is at level {level}, and the level cannot be lowered")
            }
            LevelError::AboveNode(id) => {
                write!(f, "node {id} does not support this level; upgrade or stop that node first")
            }
        }
    }
}

/// Reserves and opens a block of unused data object numbers (C-23).
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct ReserveObjects;

/// The numbers; none if all numbers are used.
pub type ReserveObjectsReply = Option<Range<u64>>;

/// Permanently closes a block's numbers, except those in `remaining` (C-24).
#[derive(Clone, Debug, PartialEq)]
pub struct CloseObjects {
    /// The numbers that stay open. The range ends at the end of the block, and an empty range closes the whole block.
    pub remaining: Range<u64>,
}

/// The numbers are closed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct CloseObjectsReply;

/// Makes the node with this address absent, if it is live.
#[derive(Clone, Debug, PartialEq)]
pub struct UnregisterNode(pub NodeAddress);

/// The node is absent.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct UnregisterNodeReply;

/// A command for nodes, with the ticket of its reply.
#[derive(Clone, Debug, PartialEq)]
pub enum NodeCommand {
    /// See [`DeclareSettings`].
    DeclareSettings(DeclareSettings, Ticket<DeclareSettingsReply>),
    /// See [`RegisterNode`].
    RegisterNode(RegisterNode, Ticket<RegisterNodeReply>),
    /// See [`UnregisterNode`].
    UnregisterNode(UnregisterNode, Ticket<UnregisterNodeReply>),
    /// See [`RaiseLevel`].
    RaiseLevel(RaiseLevel, Ticket<RaiseLevelReply>),
    /// See [`ReserveObjects`].
    ReserveObjects(ReserveObjects, Ticket<ReserveObjectsReply>),
    /// See [`CloseObjects`].
    CloseObjects(CloseObjects, Ticket<CloseObjectsReply>),
}

/// All nodes that have ever registered. A log on a disk has none.
#[derive(Clone, Debug, Default)]
pub struct Nodes {
    table: BTreeMap<i32, Node>,
    places: Places,
    level: Option<i16>,
    /// The first unreserved data object number.
    next_object: u64,
    accepted_settings: Vec<SharedSettings>,
    /// Whether other nodes read what this process writes. A directory may name the nodes of a former cluster. Volatile.
    pub(crate) is_shared: bool,
    /// The highest level of each node that has registered with this leader. Volatile.
    max_levels: BTreeMap<i32, i16>,
    /// The settings of each node that has declared them to this leader. Volatile.
    declared_settings: BTreeMap<NodeAddress, SharedSettings>,
    /// The first open number of each block, by the end of the block. Volatile.
    open_objects: BTreeMap<u64, u64>,
}

impl Nodes {
    /// Which kinds of records may be written (C-37).
    pub fn level(&self) -> i16 {
        self.level.unwrap_or(FIRST_LEVEL)
    }

    /// Whether records of this level may be written. A single broker writes them all.
    pub(crate) fn allows(&self, level: i16) -> bool {
        !self.is_shared || self.level() >= level
    }

    /// The record that raises a log below [`BASE_LEVEL`], for a command that writes to it without registering.
    pub fn raise_to_base_level(&self) -> Option<LogRecord> {
        (self.level() < BASE_LEVEL).then(|| LevelRaised { level: BASE_LEVEL }.into())
    }

    /// The settings with which a node may serve and lead, for [`check_settings`].
    pub fn accepted_settings(&self) -> &[SharedSettings] {
        &self.accepted_settings
    }

    /// Whether a batch may refer to the data object with this number.
    pub fn is_open(&self, object: u64) -> bool {
        self.open_objects.range(object.saturating_add(1)..).next().is_some_and(|(_, first)| *first <= object)
    }

    pub(crate) fn needed_objects(&self, referenced: BTreeSet<u64>) -> NeededObjects {
        let open = self.open_objects.iter().map(|(end, first)| *first..*end).collect();
        NeededObjects { referenced, open, next: self.next_object }
    }

    /// The live nodes, and the absent ones that no other node has replaced, in the order of their places.
    pub fn placed(&self) -> impl Iterator<Item = &Node> {
        self.places.holders(&self.table)
    }

    /// The nodes that serve clients, by id.
    pub fn live(&self) -> impl Iterator<Item = &Node> {
        self.table.values().filter(|node| node.is_live)
    }

    /// Handles a command and replies to it. The first node gets `first_id`.
    pub(crate) fn step(&mut self, command: NodeCommand, first_id: i32, out: &mut Effects) {
        match command {
            NodeCommand::DeclareSettings(DeclareSettings(address, settings), ticket) => {
                self.declared_settings.insert(address, settings);
                out.reply(ticket, DeclareSettingsReply);
            }
            NodeCommand::RegisterNode(command, ticket) => {
                let id = self.register(command, first_id, out);
                out.reply(ticket, id);
            }
            NodeCommand::UnregisterNode(UnregisterNode(address), ticket) => {
                if let Some(node) = self.live().find(|node| node.address() == Some(&address)) {
                    out.append(absent(node));
                    self.accept_settings(self.live().filter(|other| other.id != node.id), out);
                }
                self.declared_settings.remove(&address);
                out.reply(ticket, UnregisterNodeReply);
            }
            NodeCommand::RaiseLevel(command, ticket) => {
                let reply = self.raise_level(command, out);
                out.reply(ticket, reply);
            }
            NodeCommand::ReserveObjects(ReserveObjects, ticket) => {
                let reply = self.reserve_objects(out);
                out.reply(ticket, reply);
            }
            NodeCommand::CloseObjects(CloseObjects { remaining }, ticket) => {
                if remaining.is_empty() {
                    self.open_objects.remove(&remaining.end);
                } else if let Some(first) = self.open_objects.get_mut(&remaining.end) {
                    *first = remaining.start.max(*first);
                }
                out.reply(ticket, CloseObjectsReply);
            }
        }
    }

    fn raise_level(
        &self,
        RaiseLevel { level, validate_only }: RaiseLevel,
        out: &mut Effects,
    ) -> RaiseLevelReply {
        if level <= self.level() {
            return if level == self.level() { Ok(()) } else { Err(LevelError::BelowCluster(self.level())) };
        }
        if let Some(node) =
            self.live().find(|node| self.max_levels.get(&node.id).is_none_or(|max| *max < level))
        {
            return Err(LevelError::AboveNode(node.id));
        }
        if !validate_only {
            out.append(LevelRaised { level });
        }
        Ok(())
    }

    fn settings_of(&self, node: &Node) -> Option<&SharedSettings> {
        self.declared_settings.get(node.address()?)
    }

    /// Records the settings for a cluster that has these nodes after the current command.
    fn accept_settings<'a>(&self, live: impl Iterator<Item = &'a Node>, out: &mut Effects) {
        let declared: Vec<_> = live.map(|node| self.settings_of(node)).collect();
        let versions = shared_settings::next_accepted(&self.accepted_settings, &declared);
        if versions != self.accepted_settings {
            out.append(SettingsAccepted { versions });
        }
    }

    fn reserve_objects(&mut self, out: &mut Effects) -> ReserveObjectsReply {
        let numbers = self.next_object..self.next_object + OBJECTS_PER_BLOCK;
        if numbers.end > ObjectAddress::NUMBERS {
            return None;
        }
        out.append(ObjectsReserved { next: numbers.end });
        self.open_objects.insert(numbers.end, numbers.start);
        Some(numbers)
    }

    fn register(&mut self, command: RegisterNode, first_id: i32, out: &mut Effects) -> RegisterNodeReply {
        let RegisterNode { zone, listeners, internal, max_level } = command;
        self.is_shared = true;
        if max_level < self.level() {
            return Err(LevelError::BelowCluster(self.level()));
        }
        // Unlike the operator's command, this doesn't wait for the other live nodes, because they may have crashed.
        let level = match internal {
            _ if self.table.is_empty() => max_level,
            Some(_) => BASE_LEVEL.min(max_level),
            None => self.level(),
        };
        if level > self.level() {
            out.append(LevelRaised { level });
        }
        let mut node = Node { id: first_id, is_live: true, zone, listeners, internal };
        let known = self.table.values().find(|known| known.address() == node.address());
        let free_id = || (first_id..=i32::MAX).chain(0..first_id).find(|id| !self.table.contains_key(id));
        node.id = known.map(|known| known.id).or_else(free_id).unwrap_or(first_id);
        let others = self.live().filter(|other| other.id != node.id);
        let (deposed, staying): (Vec<&Node>, Vec<&Node>) =
            others.partition(|other| other.internal.is_some() && node.internal.is_some());
        deposed.into_iter().for_each(|leader| out.append(absent(leader)));
        self.accept_settings(staying.into_iter().chain([&node]), out);
        let id = node.id;
        if known != Some(&node) {
            out.append(node);
        }
        self.max_levels.insert(id, max_level);
        Ok(id)
    }

    /// Applies a record.
    pub(crate) fn apply(&mut self, record: &NodeRecord) {
        match record {
            NodeRecord::Updated(node) => {
                self.places.update(node, &self.table);
                self.table.insert(node.id, node.clone());
            }
            NodeRecord::LevelRaised(raised) => self.level = Some(raised.level),
            NodeRecord::ObjectsReserved(reserved) => self.next_object = reserved.next,
            NodeRecord::SettingsAccepted(accepted) => self.accepted_settings.clone_from(&accepted.versions),
        }
    }

    pub(crate) fn snapshot(&self, rows: &mut Vec<LogRecord>) {
        rows.extend(self.level.map(|level| LevelRaised { level }.into()));
        rows.extend((self.next_object > 0).then(|| ObjectsReserved { next: self.next_object }.into()));
        let versions = Some(self.accepted_settings.clone()).filter(|versions| !versions.is_empty());
        rows.extend(versions.map(|versions| SettingsAccepted { versions }.into()));
        rows.extend(self.places.snapshot(&self.table).map(LogRecord::from));
    }
}

fn absent(node: &Node) -> Node {
    Node { is_live: false, internal: None, ..node.clone() }
}
