//! What the relay knows about its database.

use ottla_types::record::{Lsn, OutboxSource};
use std::collections::{BTreeMap, BTreeSet};

/// Everything that decides how a relay starts.
#[derive(Clone, Debug, Default)]
pub struct Inspection {
    /// The primary.
    pub history: ServerHistory,
    /// The outbox table.
    pub table: Table,
    /// None if the slot is missing, or if PostgreSQL has invalidated it.
    pub slot: Option<Slot>,
    /// At a first start: whether the table has rows.
    pub has_rows: bool,
    /// As in [`SlotReport::other_slot`].
    pub other_slot: Option<String>,
}

/// Which WAL a server has.
#[derive(Clone, Debug, Default)]
pub struct ServerHistory {
    /// The system identifier, which standbys and physical backups share with their original.
    pub system_id: u64,
    /// The current timeline.
    pub timeline: u32,
    /// Where the server left each earlier timeline.
    pub forks: BTreeMap<u32, Lsn>,
    /// The end of the flushed WAL.
    pub end: Lsn,
}

/// An outbox table that is set up correctly.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Table {
    /// The OID of its database.
    pub database: u32,
    /// Its own OID.
    pub oid: u32,
    /// The number of its id column.
    pub id_column: i16,
    /// Changes whenever the publication is altered in a way that could skip rows, even if that is undone.
    pub publication: String,
    /// The columns that are declared `NOT NULL`.
    pub not_null_columns: BTreeSet<String>,
    /// Whether it has the column that orders a recovery.
    pub has_order_column: bool,
    /// Whether the publication also contains `ottla.offsets`.
    pub has_offsets: bool,
    /// Whether a trigger keeps others from deleting its rows.
    pub has_guard: bool,
    /// Whether the relay deletes the published rows. Unless the settings decide that, it does if it has the guard.
    pub is_cleaned: bool,
    /// The role that the relay has logged in with.
    pub role: String,
}

/// A usable replication slot.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Slot {
    /// The slot sends only the transactions after this point.
    pub confirmed: Lsn,
    /// Whether a connection is using it.
    pub is_active: bool,
    /// The WAL that the server keeps for it.
    pub retained_bytes: u64,
}

/// The result of a periodic look at the slot.
#[derive(Clone, Debug, Default)]
pub struct SlotReport {
    /// As in [`Inspection::slot`].
    pub slot: Option<Slot>,
    /// The end of the server's flushed WAL.
    pub wal_end: Lsn,
    /// Whether `max_slot_wal_keep_size` lets a slot fill the disk.
    pub is_wal_unlimited: bool,
    /// Whether standbys can keep a copy of the slot.
    pub can_fail_over: bool,
    /// A logical slot of the same database that is not named like an outbox's.
    pub other_slot: Option<String>,
}

/// Which transactions were visible at one moment.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Snapshot {
    /// This transaction id and all later ones had not finished.
    pub xmax: u32,
    /// The earlier transactions that had not finished.
    pub running: BTreeSet<u32>,
}

impl Inspection {
    /// The identity of the table.
    pub fn source(&self) -> OutboxSource {
        let Table { database, oid, id_column, .. } = self.table;
        OutboxSource { system_id: self.history.system_id, database, table: oid, id_column }
    }
}

impl ServerHistory {
    /// Reads a timeline history file. Each line has a timeline, the LSN of its end, and a reason.
    pub fn parse_forks(file: &str) -> BTreeMap<u32, Lsn> {
        let fork = |line: &str| {
            let mut words = line.split_whitespace();
            Some((words.next()?.parse().ok()?, words.next()?.parse().ok()?))
        };
        file.lines().filter_map(fork).collect()
    }
}

impl Snapshot {
    /// Reads the text of `pg_current_snapshot()`.
    pub fn parse(text: &str) -> Option<Snapshot> {
        // The slot sends transaction ids without their epoch.
        let xid = |digits: &str| digits.parse::<u64>().ok().map(|xid| xid as u32);
        let (_xmin, rest) = text.split_once(':')?;
        let (xmax, running) = rest.split_once(':')?;
        Some(Snapshot {
            xmax: xid(xmax)?,
            running: running.split_terminator(',').map(xid).collect::<Option<_>>()?,
        })
    }

    /// All transactions before this one had finished.
    pub fn xmin(&self) -> u32 {
        let oldest = self.running.iter().min_by_key(|xid| xid.wrapping_sub(self.xmax).cast_signed());
        oldest.copied().unwrap_or(self.xmax)
    }

    /// Whether a committed transaction was visible. Ids wrap around, but a slot keeps its own within half the range.
    pub fn shows(&self, xid: u32) -> bool {
        xid.wrapping_sub(self.xmax).cast_signed() < 0 && !self.running.contains(&xid)
    }
}
