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
//!
//! What finished transactions have left behind is evicted from three quarters of the limit on, and a request for new
//! state may already count on that room. Abandoned groups cannot be evicted, because their offsets may be needed again.
//! Instead, an application that generates group ids is refused before the others are.

use std::collections::BTreeMap;
use std::fmt::{self, Display};

/// The sentence of a refusal for lack of memory.
pub(crate) const NO_MEMORY: &str = "the stored state has used up its share of ottla.memory.limit.bytes; \
    the broker's log says what takes the most";

/// The sentence of each refusal of a group request for lack of memory.
pub(crate) const NO_MEMORY_FOR_GROUPS: &str = "the stored state has used up its share of ottla.memory.limit.bytes, or \
    group members have reached ottla.group.bytes if that is set; the broker's log says what takes the most";

/// A command would take more memory than there is room for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct NoMemory;

impl Display for NoMemory {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(NO_MEMORY)
    }
}

/// The part of the state that takes the most memory. It is displayed as a refusal that says how to free that part.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MemoryCause {
    /// [`StateBytes::topics`].
    Topics,
    /// [`StateBytes::partitions`].
    Partitions,
    /// [`StateBytes::transactions`].
    Transactions,
    /// [`StateBytes::groups`] and [`StateBytes::offsets`].
    Groups,
    /// [`StateBytes::share_groups`].
    ShareGroups,
    /// [`StateBytes::access`].
    Access,
    /// [`StateBytes::schemas`].
    Schemas,
    /// [`StateBytes::outboxes`].
    Outboxes,
}

impl Display for MemoryCause {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (part, remedy) = match self {
            MemoryCause::Topics => ("topics and their partitions", "delete unused topics"),
            MemoryCause::Partitions => {
                ("the partitions' indexes, producers and aborted transactions", "shorten retention")
            }
            MemoryCause::Transactions => ("transactional ids", "lower transactional.id.expiration.ms"),
            MemoryCause::Groups => ("groups and their offsets", "delete unused groups"),
            MemoryCause::ShareGroups => ("share groups, which never expire", "delete unused ones"),
            MemoryCause::Access => ("ACLs, users, quotas and tokens", "delete unused ones"),
            MemoryCause::Schemas => ("schemas", "permanently delete unused subjects"),
            MemoryCause::Outboxes => ("outbox rows that await deletion", "let the relay delete them"),
        };
        write!(
            f,
            "the stored state has no room for this within ottla.memory.limit.bytes; its largest part is {part}; \
             {remedy}, or raise the limit"
        )
    }
}

/// Why the state grows.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Growth {
    /// A new topic, partition, group, transactional id, token, subject or configuration.
    New,
    /// A new group of an application that has many already. It leaves a sixth of the limit to other applications.
    OneOfMany,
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
    /// Groups other than share groups, with their members and assignments.
    pub groups: usize,
    /// Share groups, with their members and their progress in each partition.
    pub share_groups: usize,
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
    pub fn parts(&self) -> [(&'static str, usize); 9] {
        [
            ("topics", self.topics),
            ("partitions", self.partitions),
            ("transactions", self.transactions),
            ("groups", self.groups),
            ("share_groups", self.share_groups),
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
            + self.share_groups
            + self.offsets
            + self.access
            + self.schemas
            + self.outboxes
    }

    /// What to tell the operator if this state leaves no room.
    pub fn cause(&self) -> MemoryCause {
        let parts = [
            (MemoryCause::Outboxes, self.outboxes),
            (MemoryCause::Schemas, self.schemas),
            (MemoryCause::Access, self.access),
            (MemoryCause::ShareGroups, self.share_groups),
            (MemoryCause::Groups, self.groups + self.offsets),
            (MemoryCause::Transactions, self.transactions),
            (MemoryCause::Partitions, self.partitions),
            (MemoryCause::Topics, self.topics),
        ];
        parts.into_iter().max_by_key(|(_, bytes)| *bytes).map_or(MemoryCause::Topics, |(cause, _)| cause)
    }
}

/// What the current step may still add, in bytes.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Room {
    new: usize,
    existing: usize,
    /// The part of `new` that [`Growth::OneOfMany`] may not take.
    reserved: usize,
    /// The state before the step.
    used: StateBytes,
    /// Whether the step was refused something.
    pub(crate) has_refused: bool,
}

impl Default for Room {
    fn default() -> Room {
        Room {
            new: usize::MAX,
            existing: usize::MAX,
            reserved: 0,
            used: StateBytes::default(),
            has_refused: false,
        }
    }
}

/// The bytes of the state without its lists, at the last step within the limit, or else at the first step.
#[derive(Debug, Default)]
pub(crate) struct Baseline(Option<usize>);

impl Baseline {
    /// The room of a step. Of the bytes of the state, `lists` are those of parts and aborted transactions, and
    /// `evictable` those that the next ticks free if they must.
    pub(crate) fn room(&mut self, limit: usize, state: &StateBytes, lists: usize, evictable: usize) -> Room {
        let used = state.total();
        let baseline = self.0.filter(|_| used > limit).unwrap_or(used.saturating_sub(lists));
        self.0 = Some(baseline);
        let ceiling = limit.max(baseline + lists).saturating_add(limit / 4);
        let new = limit.saturating_add(evictable.min(limit / 4)).saturating_sub(used);
        Room {
            new,
            existing: ceiling.saturating_sub(used),
            reserved: limit / 6,
            used: *state,
            has_refused: false,
        }
    }
}

impl Room {
    /// Takes `bytes` of the room. No bytes are never refused.
    pub(crate) fn take(&mut self, growth: Growth, bytes: usize) -> Result<(), NoMemory> {
        let room = match growth {
            Growth::New => self.new,
            Growth::OneOfMany => self.new.saturating_sub(self.reserved),
            Growth::Existing => self.existing,
        };
        if bytes > room {
            self.has_refused = true;
            return Err(NoMemory);
        }
        self.new = self.new.saturating_sub(bytes);
        self.existing -= bytes;
        Ok(())
    }

    /// The growth by a new group. `is_one_of_many` compares names, so it is called only when memory is short.
    pub(crate) fn growth_of_new_group(&self, is_one_of_many: impl FnOnce() -> bool) -> Growth {
        if self.new / 2 < self.reserved && is_one_of_many() { Growth::OneOfMany } else { Growth::New }
    }

    /// Why this room is no larger.
    pub(crate) fn cause(&self) -> MemoryCause {
        self.used.cause()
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
