//! What the relay of an outbox needs from its database. The node implements it for PostgreSQL, and the simulator with
//! a model.

use ottla_outbox::{Event, InputOffset, OutboxConfig, Row, ServerHistory, SlotReport, Snapshot, Table};
use ottla_types::record::Lsn;
use std::fmt::Debug;
use std::pin::Pin;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;

/// A call to the database.
pub type Call<'a, T> = Pin<Box<dyn Future<Output = Result<T, DatabaseError>> + Send + 'a>>;

/// Why a call has failed. Each text is for the operator, and contains no password.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum DatabaseError {
    /// A lock or the slot is held by another session. The call had no effect, and may be repeated.
    #[error("{0}")]
    Busy(String),
    /// The connection is lost, and the outcome is unknown.
    #[error("{0}")]
    Unavailable(String),
    /// A setting, a privilege or the schema is wrong.
    #[error("{0}")]
    Setup(String),
}

/// Connects to the databases of outboxes.
pub trait Database: Debug + Send + Sync {
    /// Checks the URL without connecting.
    ///
    /// # Errors
    /// What is wrong with it.
    fn check(&self, config: &OutboxConfig) -> Result<(), DatabaseError>;

    /// Finds the primary.
    fn connect(&self, config: Arc<OutboxConfig>) -> Call<'_, Connections>;
}

/// Connections to one run of one server.
pub struct Connections {
    /// That server's WAL at the time of connecting.
    pub history: ServerHistory,
    /// It delivers the rows.
    pub replication: Box<dyn Replication>,
    /// For the quick questions that publishing waits for.
    pub control: Box<dyn Queries>,
    /// For deletions and heartbeats, which may wait for locks and standbys.
    pub cleanup: Box<dyn Queries>,
    /// The standbys and former primaries.
    pub other_servers: Box<dyn OtherServers>,
}

/// The servers in an outbox's URL that it is not connected to.
pub trait OtherServers: Send + Sync {
    /// Connects to each, and describes those that respond.
    fn survey(&self) -> Call<'_, Vec<OtherServer>>;
}

/// What a survey has found on one server.
#[derive(Clone, Debug)]
pub struct OtherServer {
    /// Its address.
    pub name: String,
    /// Whether it takes writes on a later timeline than the relay's server.
    pub is_later_primary: bool,
    /// The WAL that it keeps for a slot which has not moved since it ceased to be the primary.
    pub stale_slot_bytes: Option<u64>,
}

/// An ordinary connection.
pub trait Queries: Send {
    /// Checks the table, its publication and the privileges on it.
    fn table(&mut self) -> Call<'_, Table>;

    /// Looks at the slot.
    fn slot(&mut self) -> Call<'_, SlotReport>;

    /// Drops the slot, if it exists.
    fn drop_slot(&mut self) -> Call<'_, ()>;

    /// Moves the slot, which must not be in use.
    fn advance_slot(&mut self, to: Lsn) -> Call<'_, ()>;

    /// Which transactions are visible.
    fn snapshot(&mut self) -> Call<'_, Snapshot>;

    /// Commits a heartbeat, and returns once the synchronous standbys have it. The LSN follows all earlier commits.
    fn heartbeat(&mut self) -> Call<'_, Lsn>;

    /// Deletes the rows with these ids, and returns how many there were.
    fn delete(&mut self, ids: Vec<String>) -> Call<'_, usize>;

    /// The id of some row, optionally of one that was written by a transaction before this one.
    fn any_id(&mut self, before: Option<u32>) -> Call<'_, Option<String>>;

    /// All rows of `ottla.offsets`.
    fn positions(&mut self) -> Call<'_, Vec<InputOffset>>;

    /// Adds or replaces at least one row of `ottla.offsets`.
    fn store_positions(&mut self, positions: Vec<InputOffset>) -> Call<'_, ()>;

    /// Deletes at least one row of `ottla.offsets`.
    fn delete_positions(&mut self, positions: Vec<InputOffset>) -> Call<'_, ()>;

    /// The current version of a row.
    fn row<'a>(&'a mut self, table: &'a Table, id: &'a str) -> Call<'a, Option<Row>>;
}

/// A replication connection.
pub trait Replication: Send {
    /// Creates the slot, and returns its starting point. The feed has what was committed before that point: the rows
    /// in order, with a boundary wherever no transaction is split, then the offsets, and finally one commit.
    ///
    /// It gives up on a transaction that stays open for longer than `patience`.
    fn create_slot(self: Box<Self>, table: Table, patience: Duration) -> Call<'static, (Lsn, Box<dyn Feed>)>;

    /// Acquires the slot, and streams from wherever it is. Each LSN in `confirmed` advances it.
    fn stream(self: Box<Self>, table: Table, confirmed: watch::Receiver<u64>)
    -> Call<'static, Box<dyn Feed>>;
}

/// The input of a relay.
pub trait Feed: Send {
    /// Waits for a bounded amount of input, which may have no events. Cancelling this call loses nothing.
    fn receive(&mut self) -> Call<'_, Vec<Event>>;

    /// The slot has sent everything before this LSN. None for a read of the table.
    fn received(&self) -> Option<Lsn>;
}
