//! The durable state of each outbox, and the commands of its relay.
//!
//! ```text
//!   (unknown) ──▶ Recovering ◀── the slot is lost ── Streaming ── the database went back ──▶ Diverged
//!                     └──── the table is published ──────▲
//! ```
//!
//! An operator can move an outbox from any phase to Recovering, Streaming or Deleted. A working copy of the log holds
//! its outboxes in their phases. The relay decides on all other changes, because only it sees the database. This module
//! makes sure that a position commits together with its records.
//!
//! The settings of an outbox are either among the broker's startup settings, or in a *declaration* here.
//!
//! A *link* says that a group keeps its positions in a topic in an outbox's database. It decides how that topic is
//! [served](Serving).

mod declarations;
mod links;

pub use declarations::{Declarations, DeclareError, DeclareOutbox, DeclareReply, MAX_DECLARATIONS};
pub use links::{LinkedInput, Links};

use crate::catalog::Topic;
use crate::effect::Ticket;
use crate::offsets::TopicOffsets;
use bytes::Bytes;
use ottla_types::record::{
    LogRecord, OutboxLink, OutboxPaused, OutboxPhase, OutboxRecord, OutboxStaged, OutboxState, OutboxUpdated,
    TransactionRecord,
};
use ottla_types::{Offset, ProducerEpoch, ProducerId, TopicPartition};
use std::collections::{BTreeMap, BTreeSet, VecDeque};

/// The memory of an id list without its ids, in bytes. It covers the state that accompanies a staged list.
const ID_LIST_BYTES: usize = 256;

/// A command of a relay, with the ticket of its reply.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum OutboxCommand {
    /// See [`ClaimOutbox`].
    ClaimOutbox(ClaimOutbox, Ticket<OutboxReply>),
    /// See [`AdvanceOutbox`].
    AdvanceOutbox(AdvanceOutbox, Ticket<OutboxReply>),
    /// See [`DeclareOutbox`].
    DeclareOutbox(DeclareOutbox, Ticket<DeclareReply>),
    /// See [`PauseOutbox`].
    PauseOutbox(PauseOutbox, Ticket<OutboxChangeReply>),
    /// See [`LinkInputs`].
    LinkInputs(LinkInputs, Ticket<OutboxChangeReply>),
    /// See [`ChangeLink`].
    ChangeLink(ChangeLink, Ticket<OutboxChangeReply>),
}

/// Pauses or resumes an outbox.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PauseOutbox(pub OutboxPaused);

/// Makes the links that these offsets would make in an [`AdvanceOutbox`], without committing them.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LinkInputs {
    /// The name of the outbox.
    pub name: String,
    /// By group.
    pub offsets: BTreeMap<String, Vec<TopicOffsets>>,
}

/// Replaces or removes a link, unless it has changed since the caller saw it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ChangeLink {
    /// What the caller saw.
    pub from: Box<LinkedInput>,
    /// None removes it.
    pub to: Option<OutboxLink>,
    /// Also moves the group to these positions, or to 0 in other partitions, and makes its members reload them.
    pub rewind: Option<BTreeMap<i32, Offset>>,
}

/// Whether a change was made.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum OutboxChangeReply {
    /// It is in the log.
    Done,
    /// The cluster's level is too low for it, or the caller's view is outdated.
    Refused,
}

/// How consumers get the records of a topic. Fetch names no group, so this applies to all of them.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Serving {
    /// No database applies them.
    AtOnce,
    /// A database cannot take back what it has applied, so an archive must have them first.
    OnceArchived,
    /// A database's positions may not match the topic, so its consumer would skip records.
    Withheld,
}

/// Aborts the outbox's open transaction, and fences all commands that are still on their way.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ClaimOutbox {
    /// The name of the outbox.
    pub name: String,
}

/// Adds the relay's progress to its transaction, and optionally commits. It may directly follow the Produce with the
/// transaction's batches, because it checks that they were appended.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AdvanceOutbox {
    /// The name of the outbox.
    pub name: String,
    /// From the previous reply.
    pub producer: (ProducerId, ProducerEpoch),
    /// The last sequence number that the transaction has sent to each partition.
    pub sequences: Vec<(TopicPartition, i32)>,
    /// Input offsets by group. Those that no group or partition can take are left out.
    pub offsets: BTreeMap<String, Vec<TopicOffsets>>,
    /// New id lists.
    pub id_lists: Vec<Bytes>,
    /// The state after the commit.
    pub state: Box<OutboxState>,
    /// False if the transaction stays open.
    pub commits: bool,
}

/// The producer id and epoch for the next command.
pub type OutboxReply = Result<(ProducerId, ProducerEpoch), OutboxError>;

/// Why a command of a relay was refused.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum OutboxError {
    /// The transaction was aborted or lacks a batch, or its transactional id has expired.
    Interrupted,
    /// The stored state has no room for the ids or offsets.
    NoMemory,
}

/// The committed state of an outbox.
#[derive(Clone, Debug, Default)]
pub struct Outbox {
    /// Where it stands.
    pub state: OutboxState,
    /// The id lists from [`OutboxState::first_id_list`] on.
    pub id_lists: VecDeque<Bytes>,
    /// The memory of those lists.
    pub id_bytes: usize,
}

/// All outboxes that a client has created, or that have ever started.
#[derive(Debug, Default)]
pub struct Outboxes {
    table: BTreeMap<String, Outbox>,
    staged: BTreeMap<ProducerId, Vec<OutboxUpdated>>,
    declarations: Declarations,
    links: Links,
    paused: BTreeSet<String>,
    bytes: usize,
}

/// The memory of an id list, in bytes.
pub fn id_list_bytes(ids: &Bytes) -> usize {
    ID_LIST_BYTES + ids.len()
}

impl Outboxes {
    /// The outbox with this name.
    pub fn get(&self, name: &str) -> Option<&Outbox> {
        self.table.get(name)
    }

    /// All outboxes, by name.
    pub fn iter(&self) -> impl Iterator<Item = (&String, &Outbox)> {
        self.table.iter()
    }

    /// The settings of the outboxes that clients have created.
    pub fn declarations(&self) -> &Declarations {
        &self.declarations
    }

    /// The groups whose positions are in a database.
    pub fn links(&self) -> &Links {
        &self.links
    }

    /// Whether this outbox has started, and has not been deleted since.
    pub fn has_position(&self, name: &str) -> bool {
        self.get(name).is_some_and(|outbox| outbox.state.phase != OutboxPhase::Deleted)
    }

    /// Whether the operator has paused this outbox.
    pub fn is_paused(&self, name: &str) -> bool {
        self.paused.contains(name)
    }

    /// False in a working copy, where the database and its consumers belong to the original.
    pub fn is_in_force(&self, input: &LinkedInput) -> bool {
        self.get(&input.link.outbox).is_none_or(|outbox| !outbox.state.phase.is_held())
    }

    /// How one link wants its topic to be served.
    pub fn serving_for(&self, input: &LinkedInput, topic: &Topic) -> Serving {
        let OutboxLink { topic_id, is_stale, recovered_ends, .. } = &input.link;
        if !self.is_in_force(input) {
            Serving::AtOnce
        } else if *is_stale || *topic_id != topic.id || !recovered_ends.is_empty() {
            Serving::Withheld
        } else {
            Serving::OnceArchived
        }
    }

    /// How a topic is served.
    pub fn serving(&self, topic: &Topic) -> Serving {
        let wishes = self.links.of_topic(&topic.name).map(|input| self.serving_for(input, topic));
        wishes.max().unwrap_or(Serving::AtOnce)
    }

    /// The records that make each outbox [held](ottla_types::record::OutboxPhase::held), or pause it if it has yet to
    /// start.
    pub fn hold_all(&self) -> Vec<LogRecord> {
        let changed = self.table.iter().filter(|(_, outbox)| outbox.state.phase.held() != outbox.state.phase);
        let record = |(name, outbox): (&String, &Outbox)| {
            let state = OutboxState { phase: outbox.state.phase.held(), ..outbox.state.clone() };
            OutboxUpdated { name: name.clone(), state: Box::new(state), ids: Bytes::new() }.into()
        };
        let unstarted = self.declarations.names().filter(|name| !self.has_position(name));
        let pauses = unstarted.map(|name| OutboxPaused { name: name.clone(), is_paused: true }.into());
        changed.map(record).chain(pauses).collect()
    }

    pub(crate) fn bytes(&self) -> usize {
        self.bytes + self.declarations.bytes() + self.links.bytes()
    }

    pub(crate) fn apply(&mut self, record: &OutboxRecord) {
        match record {
            OutboxRecord::Updated(update) => self.update(update.clone()),
            OutboxRecord::Staged(OutboxStaged { producer_id, update }) => {
                self.bytes += id_list_bytes(&update.ids);
                self.staged.entry(*producer_id).or_default().push(update.clone());
            }
            OutboxRecord::Declared(declared) => self.declarations.apply(declared),
            OutboxRecord::LinkChanged(change) => self.links.apply(change),
            OutboxRecord::Paused(OutboxPaused { name, is_paused: true }) => {
                _ = self.paused.insert(name.clone())
            }
            OutboxRecord::Paused(OutboxPaused { name, is_paused: false }) => _ = self.paused.remove(name),
        }
    }

    pub(crate) fn apply_transaction(&mut self, record: &TransactionRecord) {
        let TransactionRecord::TransactionEnded(ended) = record else { return };
        let Some(updates) = self.staged.remove(&ended.marker.producer_id) else { return };
        for update in updates {
            self.bytes -= id_list_bytes(&update.ids);
            if ended.marker.commit {
                self.update(update);
            }
        }
    }

    fn update(&mut self, OutboxUpdated { name, state, ids }: OutboxUpdated) {
        if state.phase == OutboxPhase::Deleted {
            self.declarations.remove(&name);
            self.links.remove_outbox(&name);
            self.paused.remove(&name);
        }
        let outbox = self.table.entry(name).or_default();
        self.bytes -= outbox.id_bytes;
        let forgotten = state.first_id_list.saturating_sub(outbox.state.first_id_list);
        let forgotten = forgotten.min(outbox.id_lists.len() as u64) as usize;
        outbox.id_bytes -= outbox.id_lists.drain(..forgotten).map(|ids| id_list_bytes(&ids)).sum::<usize>();
        if !ids.is_empty() {
            outbox.id_bytes += id_list_bytes(&ids);
            outbox.id_lists.push_back(ids);
        }
        outbox.state = *state;
        self.bytes += outbox.id_bytes;
    }

    pub(crate) fn snapshot(&self, rows: &mut Vec<LogRecord>) {
        for (name, outbox) in &self.table {
            for ids in std::iter::once(Bytes::new()).chain(outbox.id_lists.iter().cloned()) {
                rows.push(
                    OutboxUpdated { name: name.clone(), state: Box::new(outbox.state.clone()), ids }.into(),
                );
            }
        }
        // These follow the states, because the state of a deleted outbox removes them.
        rows.extend(self.declarations.records().map(LogRecord::from));
        rows.extend(self.links.iter().map(|input| input.clone().into_record().into()));
        rows.extend(
            self.paused.iter().map(|name| OutboxPaused { name: name.clone(), is_paused: true }.into()),
        );
        for (&producer_id, updates) in &self.staged {
            rows.extend(
                updates.iter().cloned().map(|update| LogRecord::from(OutboxStaged { producer_id, update })),
            );
        }
    }

    /// The producers whose transactions have staged a change.
    pub(crate) fn stagers(&self) -> impl Iterator<Item = ProducerId> {
        self.staged.keys().copied()
    }
}
