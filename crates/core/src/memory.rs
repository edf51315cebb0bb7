//! The memory of the stored state, and the room that a step has for more.
//!
//! Each state machine estimates its own bytes as it applies records. The estimates include what the broker derives from
//! the state, such as indexes and the copies that connections read, and the waste of half-empty nodes of B-trees.
//!
//! ```text
//!   0                                   limit                      ceiling
//!   ├──────── everything is allowed ──────┼── what exists may grow ───┼── nothing grows ──▶
//! ```
//!
//! The ceiling is a quarter of the limit above the limit, or above the state that the broker started with, if that is
//! larger. So existing topics and groups keep working when no new one can be created.
//!
//! The lists of parts and aborted transactions grow with the data, and nothing refuses that. They count towards the
//! limit, but what they add beyond it raises the ceiling, so they never use up that quarter.

use std::collections::BTreeMap;
use std::fmt::{self, Display};

/// The sentence of each refusal for lack of memory.
pub(crate) const NO_MEMORY: &str = "the stored state has used up its share of ottla.memory.limit.bytes; \
    delete topics or groups, or raise the limit";

/// The sentence of each refusal of a group request for lack of memory.
pub(crate) const NO_MEMORY_FOR_GROUPS: &str = "the stored state has used its share of ottla.memory.limit.bytes, or group members have reached \
     ottla.group.bytes if that is set; delete topics or groups, or raise the limit";

/// A command would take more memory than there is room for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct NoMemory;

impl Display for NoMemory {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(NO_MEMORY)
    }
}

/// Why the state grows.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Growth {
    /// A new topic, partition, group, transactional id, token, subject or configuration.
    New,
    /// More members, offsets or transactions of what exists; and access control, with which an operator stops the
    /// client that takes the memory.
    Existing,
}

/// The estimated bytes of each part of the stored state.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct StateBytes {
    /// Topics, their partitions, and all configuration.
    pub topics: usize,
    /// What partitions know of their data: parts of runs, transactional producers, aborted transactions.
    pub partitions: usize,
    /// Transactional ids and open transactions.
    pub transactions: usize,
    /// Groups, their members and assignments, and share partitions.
    pub groups: usize,
    /// Committed and staged offsets.
    pub offsets: usize,
    /// ACLs, users, quotas and delegation tokens.
    pub access: usize,
    /// The schema registry.
    pub schemas: usize,
    /// The ids of outbox rows that must still be deleted.
    pub outboxes: usize,
}

impl StateBytes {
    /// Each part with its name.
    pub fn parts(&self) -> [(&'static str, usize); 8] {
        [
            ("topics", self.topics),
            ("partitions", self.partitions),
            ("transactions", self.transactions),
            ("groups", self.groups),
            ("offsets", self.offsets),
            ("access", self.access),
            ("schemas", self.schemas),
            ("outboxes", self.outboxes),
        ]
    }

    /// The sum of the parts.
    pub fn total(&self) -> usize {
        self.topics
            + self.partitions
            + self.transactions
            + self.groups
            + self.offsets
            + self.access
            + self.schemas
            + self.outboxes
    }
}

/// What the current step may still add, in bytes.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Room {
    new: usize,
    existing: usize,
    /// Whether the step was refused something.
    pub(crate) has_refused: bool,
}

impl Default for Room {
    fn default() -> Room {
        Room { new: usize::MAX, existing: usize::MAX, has_refused: false }
    }
}

/// The bytes of the state without its lists, at the last step within the limit, or else at the first step.
#[derive(Debug, Default)]
pub(crate) struct Baseline(Option<usize>);

impl Baseline {
    /// The room of a step. Of the `used` bytes, `lists` are those of parts and aborted transactions.
    pub(crate) fn room(&mut self, limit: usize, used: usize, lists: usize) -> Room {
        let baseline = self.0.filter(|_| used > limit).unwrap_or(used.saturating_sub(lists));
        self.0 = Some(baseline);
        let ceiling = limit.max(baseline + lists).saturating_add(limit / 4);
        Room { new: limit.saturating_sub(used), existing: ceiling.saturating_sub(used), has_refused: false }
    }
}

impl Room {
    /// Takes `bytes` of the room. No bytes are never refused.
    pub(crate) fn take(&mut self, growth: Growth, bytes: usize) -> Result<(), NoMemory> {
        if bytes > if growth == Growth::New { self.new } else { self.existing } {
            self.has_refused = true;
            return Err(NoMemory);
        }
        self.new = self.new.saturating_sub(bytes);
        self.existing -= bytes;
        Ok(())
    }
}

/// The memory of a producer with transactions in one partition, in bytes.
pub(crate) const PRODUCER_BYTES: usize = 512;
/// The memory of a string in a list or a tree, without its text, in bytes.
pub(crate) const TEXT_BYTES: usize = 64;
/// The memory of a partition or a task that a member is to own, in its target and its assignment, in bytes.
pub(crate) const TARGET_BYTES: usize = 112;
/// The memory of the first nodes of the trees that hold the members of a group and their timers, in bytes.
pub(crate) const TREES_BYTES: usize = 6144;
/// The memory of the first node of a tree with strings as keys and values, in bytes.
const MAP_BYTES: usize = 640;

/// The memory of strings, in bytes.
pub(crate) fn text_bytes<'a>(texts: impl IntoIterator<Item = &'a String>) -> usize {
    texts.into_iter().map(|text| TEXT_BYTES + text.len()).sum()
}

/// The memory of a configuration, in bytes.
pub(crate) fn config_bytes(configs: &BTreeMap<String, String>) -> usize {
    let texts = configs.iter().flat_map(|(key, value)| [key, value]);
    if configs.is_empty() { 0 } else { MAP_BYTES + text_bytes(texts) }
}
