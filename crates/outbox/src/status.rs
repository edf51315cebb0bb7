//! What `ottla outbox` and the broker say to each other inside Kafka's requests.
//!
//! A DescribeConfigs for [`RESOURCE_TYPE`] returns a key for each outbox, whose value is its [`Status`] as JSON. An
//! IncrementalAlterConfigs for that type and the name of an outbox sets [`ACTION_KEY`] to an [`Action`] as JSON. For
//! [`Action::Create`] and [`Action::Alter`], it also sets or deletes keys `ottla.outbox.NAME.*`.
//!
//! If the resource of a DescribeConfigs has a name, which is [`GROUP_PREFIX`] or [`OUTBOX_PREFIX`] and the name of one,
//! each value is an [`InputPosition`] instead.

use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// Kafka's own resource types are powers of two.
pub const RESOURCE_TYPE: i8 = 112;
/// The key that carries an [`Action`].
pub const ACTION_KEY: &str = "action";
/// Asks for the positions of a group.
pub const GROUP_PREFIX: &str = "group:";
/// Asks for the positions that an outbox relays.
pub const OUTBOX_PREFIX: &str = "outbox:";

/// What a relay is doing.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum State {
    /// It has not connected yet.
    #[default]
    Starting,
    /// It follows the slot.
    Streaming,
    /// It publishes the rows in the table.
    Recovering,
    /// It waits for something that usually passes, such as a restart of the database.
    Waiting,
    /// A row is refused.
    Blocked,
    /// The setup is wrong, or the operator has to decide how to continue.
    Stopped,
    /// The operator has deleted the outbox, but its startup settings remain.
    Deleted,
    /// It has a position but no settings, so its slot retains WAL without end.
    Unconfigured,
    /// The operator has paused it.
    Paused,
}

impl State {
    /// All states with their names.
    pub const ALL: [(State, &str); 9] = [
        (State::Starting, "starting"),
        (State::Streaming, "streaming"),
        (State::Recovering, "recovering"),
        (State::Waiting, "waiting"),
        (State::Blocked, "blocked"),
        (State::Stopped, "stopped"),
        (State::Deleted, "deleted"),
        (State::Unconfigured, "unconfigured"),
        (State::Paused, "paused"),
    ];

    /// As in JSON and metrics.
    pub fn name(self) -> &'static str {
        State::ALL[self as usize].1
    }

    /// Whether only an operator can get the relay going again.
    pub fn needs_operator(self) -> bool {
        matches!(self, State::Blocked | State::Stopped | State::Unconfigured)
    }
}

/// An outbox as its leader sees it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Status {
    /// The name of the outbox.
    pub name: String,
    /// What its relay is doing.
    pub state: State,
    /// Why it is not publishing, and what to do.
    pub reason: Option<String>,
    /// The id of the database transaction that can be skipped.
    pub blocking_transaction: Option<u32>,
    /// The stored position, as an LSN.
    pub position: Option<String>,
    /// For how long a committed row may have been waiting.
    pub lag_ms: u64,
    /// How far the server's WAL is ahead of what the relay has handled.
    pub lag_bytes: Option<u64>,
    /// The WAL that the server keeps for the slot.
    pub retained_wal_bytes: Option<u64>,
    /// Whether the relay would recover from a lost slot by itself.
    pub can_recover: bool,
    /// How often it has done so.
    pub recoveries: u64,
    /// The records that it has committed since this node began to lead.
    pub records: u64,
    /// Whether this is a working copy, whose relay leaves the database to the original.
    #[serde(default)]
    pub is_held: bool,
    /// Whether the slot was last seen to be the relay's own.
    #[serde(default)]
    pub owns_slot: bool,
    /// Whether the slot was last seen at the stored position, so that its next client would repeat nothing.
    #[serde(default)]
    pub is_slot_current: bool,
    /// How many pairs of a topic and a group wait until their positions match.
    #[serde(default)]
    pub withheld_inputs: u64,
    /// Whether a client has created it, and can alter it.
    #[serde(default)]
    pub is_created: bool,
    /// The settings that were given, except the password, and a URL among the startup settings.
    #[serde(default)]
    pub settings: BTreeMap<String, String>,
}

/// A row of `ottla.offsets`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct InputPosition {
    /// The outbox that relays it.
    pub outbox: String,
    /// The consumer group.
    pub group: String,
    /// The name of the input topic.
    pub topic: String,
    /// Its partition.
    pub partition: i32,
    /// The first offset that the database has not applied.
    pub offset: i64,
    /// If the database has applied records that the log has lost: the offset of the first one.
    pub lost_from: Option<i64>,
}

/// What an operator can tell a relay.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Action {
    /// Store the settings of a new outbox, and start its relay.
    Create,
    /// Change the stored settings, and restart the relay.
    Alter,
    /// Leave out the database transaction with this id, which blocks the relay.
    Skip(u32),
    /// Stop publishing, and move the slot to the stored position.
    Pause,
    /// Move each position in `ottla.offsets` that is beyond the recovered end of its partition back to that end.
    Repair,
    /// Release a paused or held outbox, which then continues from its stored position.
    Resume,
    /// Publish all rows in the table, and continue with a new slot.
    ResumeFromTable,
    /// Continue wherever the slot is.
    ResumeFromSlot,
    /// Continue with a new slot, and leave out the rows in the table.
    ResumeFromNow,
    /// Drop the slot if it is the relay's own, and forget the position and the stored settings.
    Delete,
    /// The same, but without connecting to the database.
    Forget,
}
