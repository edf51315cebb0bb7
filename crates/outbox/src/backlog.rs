//! The transactions that have arrived and are not published yet.

use crate::event::{Event, ITEM_BYTES, InputOffset, Origin, Row};
use ottla_types::record::{Lsn, OutboxPosition};

/// A transaction of the database, or a piece of one that is too large for memory. In a recovery, it may be several.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Transaction {
    /// None in a recovery.
    pub origin: Option<Origin>,
    /// In the order of their insertion.
    pub rows: Vec<Row>,
    /// In the order of their changes.
    pub offsets: Vec<InputOffset>,
    /// Whether another piece follows, so that this one must not commit.
    pub continues: bool,
    /// The position once it has committed. In a recovery, only the last transaction has one.
    pub end: Option<OutboxPosition>,
    /// Whether it is a piece after the first.
    is_continuation: bool,
    bytes: usize,
}

/// The slot has passed the stored position without showing its commit.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Divergence;

/// Groups events into transactions, and drops those that are already published.
#[derive(Debug, Default)]
pub struct Backlog {
    whole: Vec<Transaction>,
    current: Transaction,
    /// Whether the current transaction moves the position. Those of other tables don't, or each would cost a write.
    is_relevant: bool,
    bytes: usize,
    max_bytes: usize,
    /// The stored position.
    start: OutboxPosition,
    awaits_start: bool,
    skipped: Option<Origin>,
    uses_boundaries: bool,
}

impl Backlog {
    /// The backlog of a recovery. It counts as full with `max_bytes`.
    ///
    /// A recovery starts over after a crash, so it may only commit at boundaries if it `deletes` what it has published.
    pub fn of_table(max_bytes: usize, deletes: bool) -> Backlog {
        Backlog { max_bytes, uses_boundaries: deletes, ..Backlog::default() }
    }

    /// The backlog of a slot that starts at `confirmed`. The contents of the transaction `skipped` are left out.
    pub fn of_slot(
        max_bytes: usize,
        confirmed: Lsn,
        start: OutboxPosition,
        skipped: Option<Origin>,
    ) -> Backlog {
        let awaits_start = confirmed < start.lsn && start.commit_micros.is_some();
        Backlog { max_bytes, start, awaits_start, skipped, ..Backlog::default() }
    }

    /// Whether the slot has yet to prove that the database has the commit at the stored position.
    pub fn awaits_start(&self) -> bool {
        self.awaits_start
    }

    /// Whether the relay must publish before it receives more.
    pub fn is_full(&self) -> bool {
        self.bytes >= self.max_bytes
    }

    /// Whether nothing is waiting, not even a part of a transaction.
    pub fn is_idle(&self) -> bool {
        self.bytes == 0 && !self.current.is_continuation
    }

    /// Adds the next event.
    ///
    /// # Errors
    /// The database does not have the commit at the stored position.
    pub fn push(&mut self, event: Event) -> Result<(), Divergence> {
        let origin = self.current.origin;
        let is_published = origin.is_some_and(|origin| origin.commit_lsn < self.start.lsn);
        match event {
            Event::Begin(next) if self.awaits_start && next.commit_lsn >= self.start.lsn => {
                return Err(Divergence);
            }
            Event::Begin(next) => {
                self.current.origin = Some(next);
                self.is_relevant = false;
            }
            Event::Commit(end) if is_published => self.awaits_start &= end != self.start,
            _ if is_published => {}
            Event::Row(_) | Event::Offset(_) if origin.is_some() && origin == self.skipped => {
                self.is_relevant = true
            }
            Event::Row(row) => {
                self.grow(row.bytes());
                self.current.rows.push(row);
            }
            Event::Offset(offset) => {
                self.grow(ITEM_BYTES + offset.group.len() + offset.topic.len());
                self.current.offsets.push(offset);
            }
            Event::Heartbeat => self.is_relevant = true,
            Event::Boundary if self.uses_boundaries => self.finish(None),
            Event::Commit(end) if self.is_relevant || origin.is_none() => self.finish(Some(end)),
            Event::Boundary | Event::Commit(_) | Event::Update => {}
        }
        Ok(())
    }

    fn grow(&mut self, bytes: usize) {
        self.is_relevant = true;
        self.current.bytes += bytes;
        self.bytes += bytes;
    }

    fn finish(&mut self, end: Option<OutboxPosition>) {
        self.grow(ITEM_BYTES);
        self.whole.push(Transaction { end, ..std::mem::take(&mut self.current) });
    }

    /// What can be published next: any prefix of the result. A piece always comes alone, so that a refused row aborts
    /// no transaction but its own.
    pub fn ready(&mut self) -> &[Transaction] {
        if self.whole.is_empty() && self.is_full() {
            let rest =
                Transaction { origin: self.current.origin, is_continuation: true, ..Transaction::default() };
            self.whole.push(Transaction { continues: true, ..std::mem::replace(&mut self.current, rest) });
        }
        match self.whole.first() {
            Some(first) if first.continues || first.is_continuation => &self.whole[..1],
            _ => &self.whole,
        }
    }

    /// Removes the first transactions of [`Backlog::ready`].
    pub fn remove(&mut self, count: usize) {
        self.bytes -= self.whole.drain(..count).map(|transaction| transaction.bytes).sum::<usize>();
    }
}
