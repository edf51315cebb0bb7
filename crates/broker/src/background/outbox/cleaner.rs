//! Lets the database forget what is published: it confirms positions, deletes rows and commits heartbeats.
//!
//! It works from the stored state, and only once that would survive a power failure, or the loss of a WAL or of a
//! directory with an archive. It runs next to publishing, which does not wait for it.

use super::halt::Halt;
use super::leftovers::LeftoverSearch;
use super::reporter::Reporter;
use super::slot::when_slot_is_free;
use crate::context::Context;
use crate::outbox_database::{DatabaseError, Queries};
use bytes::Bytes;
use ottla_core::Shard;
use ottla_doctor::Code;
use ottla_outbox::id_list;
use ottla_sync::Mutex;
use ottla_types::record::{Lsn, OutboxPhase, OutboxState, TableContent};
use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;
use tokio::task::spawn_blocking;
use tokio::time::{Instant, sleep};

const INTERVAL: Duration = Duration::from_secs(1);
const COPY_POLL_INTERVAL: Duration = Duration::from_millis(100);
/// Even an idle relay commits this often, which reveals a former primary that has lost its standby.
const HEARTBEAT_INTERVAL: Duration = Duration::from_secs(60);
/// The WAL of other tables that the slot may retain before a heartbeat moves it on.
const HEARTBEAT_BYTES: u64 = 16 << 20;
/// A DELETE takes no further id list once it has this many ids.
const IDS_PER_DELETE: usize = 2000;

/// What the cleaner and the publishing side tell each other.
#[derive(Debug, Default)]
pub(super) struct Cleanup {
    /// The rows of the id lists below this number are deleted.
    first_id_list: u64,
    /// Those deletions committed before this LSN.
    horizon: Lsn,
    has_missed_rows: bool,
    /// The slot has nothing to publish before this LSN.
    pub(super) idle_until: Lsn,
    /// The end of the last published transaction that was more than a heartbeat.
    pub(super) content_until: Lsn,
}

impl Cleanup {
    pub(super) fn apply_to(&self, state: &mut OutboxState) {
        state.first_id_list = state.first_id_list.max(self.first_id_list);
        state.horizon = state.horizon.max(self.horizon);
        if self.has_missed_rows {
            state.table = TableContent::LosesRows;
        }
    }
}

pub(super) struct Cleaner {
    reporter: Reporter,
    queries: Box<dyn Queries>,
    pub(super) confirmed: watch::Sender<u64>,
    pub(super) cleanup: Arc<Mutex<Cleanup>>,
    /// An earlier attempt may already have deleted the rows of the id lists below this number.
    first_own_list: u64,
    next_list: u64,
    last_heartbeat: Instant,
    /// A position that no recovery of the broker can lose.
    recoverable: Lsn,
    /// The LSN of the last heartbeat, which the synchronous standbys have.
    replicated: Lsn,
    leftovers: LeftoverSearch,
}

impl Cleaner {
    pub(super) fn new(reporter: Reporter, queries: Box<dyn Queries>, first_own_list: u64) -> Cleaner {
        Cleaner {
            reporter,
            queries,
            confirmed: watch::Sender::new(0),
            cleanup: Arc::default(),
            first_own_list,
            next_list: 0,
            last_heartbeat: Instant::now(),
            recoverable: Lsn(0),
            replicated: Lsn(0),
            leftovers: LeftoverSearch::default(),
        }
    }

    pub(super) async fn run(&mut self) -> Result<Infallible, Halt> {
        loop {
            sleep(INTERVAL).await;
            self.clean().await?;
        }
    }

    /// Catches up with the stored state. Returns false if some rows could not be deleted.
    pub(super) async fn clean(&mut self) -> Result<bool, Halt> {
        let name = self.reporter.name.clone();
        let next_list = self.next_list;
        let pending = self.reporter.ctx.host.peek(move |shard, _, _| pending(shard, &name, next_list));
        let (state, lists) = pending.await?.unwrap_or_default();
        let position = state.position.lsn;
        if position > self.recoverable || !lists.is_empty() {
            await_recoverable(&self.reporter.ctx).await?;
            self.recoverable = position;
        }
        let is_complete = self.delete(&lists).await?;
        let is_exact = state.phase == OutboxPhase::Streaming && state.table == TableContent::Exact;
        if is_complete && is_exact {
            self.leftovers.finish(&self.reporter, &mut *self.queries, position).await?;
        }
        // A DELETE that finds nothing does not wait for the standby, which may lack the earlier one.
        if self.next_list > next_list || self.needs_heartbeat(position) {
            if is_exact {
                self.leftovers.begin(&mut *self.queries).await?;
            }
            self.heartbeat().await?;
        }
        // With `synchronous_standby_names='*'`, PostgreSQL takes a confirmation for that of a standby. So it must not
        // go beyond what the real ones have.
        let confirmable = position.min(self.replicated).0;
        if confirmable > *self.confirmed.borrow() {
            self.confirmed.send_replace(confirmable);
        }
        Ok(is_complete)
    }

    fn needs_heartbeat(&self, position: Lsn) -> bool {
        let cleanup = self.cleanup.lock();
        self.replicated == Lsn(0)
            || self.replicated < cleanup.content_until
            || cleanup.idle_until.0.saturating_sub(position.0) >= HEARTBEAT_BYTES
            || self.last_heartbeat.elapsed() >= HEARTBEAT_INTERVAL
    }

    async fn heartbeat(&mut self) -> Result<(), Halt> {
        let sent = self.reporter.ctx.host.live().now();
        let horizon = self.queries.heartbeat().await?;
        self.last_heartbeat = Instant::now();
        self.replicated = horizon;
        self.leftovers.note_heartbeat(horizon);
        self.reporter.lag(|lag| lag.note_heartbeat(horizon, sent));
        let mut cleanup = self.cleanup.lock();
        cleanup.first_id_list = self.next_list;
        cleanup.horizon = horizon;
        Ok(())
    }

    /// Moves the slot, which must be free, to the stored position.
    pub(super) async fn finish(mut self) -> Result<(), Halt> {
        self.clean().await?;
        let position = Lsn(*self.confirmed.borrow());
        Ok(when_slot_is_free(&mut *self.queries, |queries| queries.advance_slot(position)).await?)
    }

    async fn delete(&mut self, lists: &[(u64, Bytes)]) -> Result<bool, Halt> {
        let mut ids = Vec::new();
        for (index, (number, list)) in lists.iter().enumerate() {
            ids.extend(id_list::unpack(list));
            if ids.len() < IDS_PER_DELETE && index + 1 < lists.len() && number + 1 != self.first_own_list {
                continue;
            }
            let expected = ids.len();
            match self.queries.delete(std::mem::take(&mut ids)).await {
                Ok(count) => {
                    self.cleanup.lock().has_missed_rows |= count != expected && *number >= self.first_own_list
                }
                Err(DatabaseError::Busy(_)) => return Ok(false),
                // Starting over would not help, and would abort a large transaction again and again.
                Err(DatabaseError::Setup(why)) => {
                    self.reporter.find(Code::OutboxCleanupFails, format!("{why}."));
                    return Ok(false);
                }
                Err(error) => return Err(error.into()),
            }
            self.reporter.show(Code::OutboxCleanupFails, None);
            self.next_list = number + 1;
        }
        Ok(true)
    }
}

/// The state, and the id lists from the number `first` on.
fn pending(shard: &Shard, name: &str, first: u64) -> Option<(OutboxState, Vec<(u64, Bytes)>)> {
    let outbox = shard.outboxes().get(name)?;
    let lists = (outbox.state.first_id_list..).zip(&outbox.id_lists).filter(|(number, _)| *number >= first);
    Some((outbox.state.clone(), lists.map(|(number, ids)| (number, ids.clone())).collect()))
}

/// Waits until no recovery of the broker can lose what is in the log.
pub(super) async fn await_recoverable(ctx: &Context) -> Result<(), Halt> {
    ctx.host.settled().await?;
    let reader = ctx.reader.clone();
    let end = reader.durable();
    let sync = move || reader.sync_through(end).map_err(Halt::waiting);
    if ctx.reader.is_driven() { sync() } else { spawn_blocking(sync).await.map_err(Halt::waiting)? }?;
    while ctx.reader.copy_end().is_some_and(|copied| copied < end) {
        sleep(COPY_POLL_INTERVAL).await;
    }
    Ok(())
}
