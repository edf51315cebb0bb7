//! The records of outboxes: how far each table in PostgreSQL has been relayed.

use crate::{Offset, ProducerId, TopicId};
use bytes::Bytes;
use std::fmt::{self, Display};

/// A record of an outbox. All kinds are also snapshot rows.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum OutboxRecord {
    /// A change that takes effect at once.
    Updated(OutboxUpdated),
    /// A change that takes effect if its transaction commits.
    Staged(OutboxStaged),
    /// A group begins or ceases to keep its positions in an outbox's database.
    LinkChanged(OutboxLinkChanged),
    /// The operator has paused or resumed an outbox.
    Paused(OutboxPaused),
    /// A client has created or altered an outbox.
    Declared(OutboxDeclared),
}

/// All settings of an outbox that a client has created. They last until its phase becomes [`OutboxPhase::Deleted`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct OutboxDeclared {
    /// The name of the outbox.
    pub name: String,
    /// The keys lack the prefix `ottla.outbox.NAME.`, and the password is encrypted.
    pub settings: Vec<(String, String)>,
}

/// The new link of a group and one of its input topics.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct OutboxLinkChanged {
    /// The name of the topic. Like the rows of `ottla.offsets`, a link outlives the topic.
    pub topic: String,
    /// The group.
    pub group_id: String,
    /// None removes the link.
    pub link: Option<Box<OutboxLink>>,
}

/// Says that a database has the authority over a group's positions in a topic.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct OutboxLink {
    /// The outbox that relays them.
    pub outbox: String,
    /// The topic that they refer to.
    pub topic_id: TopicId,
    /// Whether they may have gone back, so that the group and its members may be ahead of them.
    pub is_stale: bool,
    /// The end of each partition when the log was found to lack records. Empty once no position is beyond it.
    pub recovered_ends: Vec<Offset>,
}

/// Whether an outbox is paused.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct OutboxPaused {
    /// The name of the outbox.
    pub name: String,
    /// False once it is resumed.
    pub is_paused: bool,
}

/// The new state of an outbox.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct OutboxUpdated {
    /// The name of the outbox.
    pub name: String,
    /// It replaces the previous state. The box keeps all records small.
    pub state: Box<OutboxState>,
    /// The ids of published rows that must still be deleted. Unless it is empty, it becomes the next *id list*.
    pub ids: Bytes,
}

/// A change that belongs to the transaction which publishes its rows.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct OutboxStaged {
    /// The producer of that transaction.
    pub producer_id: ProducerId,
    /// The change.
    pub update: OutboxUpdated,
}

/// Where an outbox stands in its database.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct OutboxState {
    /// The table that the other fields refer to.
    pub source: OutboxSource,
    /// The server's timeline, which changes with each promotion.
    pub timeline: u32,
    /// A fingerprint of the publication. If it changes, the slot may have skipped rows.
    pub publication: String,
    /// What the relay does next.
    pub phase: OutboxPhase,
    /// Every transaction up to here is published.
    pub position: OutboxPosition,
    /// A server whose WAL reaches this point has all published rows, and all deletions whose ids are forgotten.
    pub horizon: Lsn,
    /// Whether the table can replace a lost slot.
    pub table: TableContent,
    /// Id lists are numbered from 0. Those below this number are forgotten.
    pub first_id_list: u64,
    /// How often the table has replaced a lost slot.
    pub recoveries: u64,
}

/// Identifies an outbox table by numbers that survive a rename and a failover.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct OutboxSource {
    /// PostgreSQL's system identifier.
    pub system_id: u64,
    /// The OID of the database.
    pub database: u32,
    /// The OID of the table.
    pub table: u32,
    /// The number of the id column.
    pub id_column: i16,
}

/// A point between two transactions of the database.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct OutboxPosition {
    /// The end of a commit, or the point at which a slot started.
    pub lsn: Lsn,
    /// The time of that commit in microseconds since 1970, which tells it from another one at the same LSN.
    pub commit_micros: Option<i64>,
}

/// What the relay of an outbox does next.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum OutboxPhase {
    /// It replaces the slot and publishes the rows in the table.
    #[default]
    Recovering,
    /// It follows the slot.
    Streaming,
    /// It waits for the operator, because the database has lost commits that the state relies on.
    Diverged,
    /// It does nothing until a client creates it again. Without this phase, its startup settings would do that.
    Deleted,
    /// Recovering, but held.
    HeldRecovering,
    /// Streaming, but held.
    HeldStreaming,
    /// Diverged, but held.
    HeldDiverged,
}

impl OutboxPhase {
    /// The phase in a working copy. A held relay leaves the database alone, because the original may still use it.
    #[must_use]
    pub fn held(self) -> OutboxPhase {
        match self {
            OutboxPhase::Recovering => OutboxPhase::HeldRecovering,
            OutboxPhase::Streaming => OutboxPhase::HeldStreaming,
            OutboxPhase::Diverged => OutboxPhase::HeldDiverged,
            other => other,
        }
    }

    /// The phase once the operator has resumed a held outbox.
    #[must_use]
    pub fn released(self) -> OutboxPhase {
        match self {
            OutboxPhase::HeldRecovering => OutboxPhase::Recovering,
            OutboxPhase::HeldStreaming => OutboxPhase::Streaming,
            OutboxPhase::HeldDiverged => OutboxPhase::Diverged,
            other => other,
        }
    }

    /// Whether this is the result of [`OutboxPhase::held`].
    pub fn is_held(self) -> bool {
        self.released() != self
    }
}

/// How the rows in the table, without those in the id lists, relate to the unpublished rows.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum TableContent {
    /// They are the same.
    Exact,
    /// The table may also have published rows.
    #[default]
    HasOldRows,
    /// The table may lack unpublished rows, because something else deletes from it.
    LosesRows,
}

/// A log sequence number: a position in PostgreSQL's WAL, in bytes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Lsn(pub u64);

impl std::str::FromStr for Lsn {
    type Err = std::num::ParseIntError;

    fn from_str(text: &str) -> Result<Lsn, Self::Err> {
        let (high, low) = text.split_once('/').unwrap_or_default();
        let half = |digits| u32::from_str_radix(digits, 16).map(u64::from);
        Ok(Lsn(half(high)? << 32 | half(low)?))
    }
}

impl Display for Lsn {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:X}/{:X}", self.0 >> 32, self.0 as u32)
    }
}
