//! One attempt of a relay: it connects, decides how to start, and then streams or recovers until something changes.

use super::checkup::check_sole_deleter;
use super::cleaner::{Cleaner, await_recoverable};
use super::halt::Halt;
use super::pump::Pump;
use super::relay::Relay;
use super::slot::drop_slot;
use crate::outbox_database::{Connections, Feed, Queries, Replication};
use crate::outbox_positions::{links_of_outbox, mark_as_stale};
use ottla_doctor::Code;
use ottla_outbox::start::{self, Stop};
use ottla_outbox::status::State;
use ottla_outbox::{Backlog, Divergence, FirstStart, Inspection, Table};
use ottla_types::record::{OutboxPhase, OutboxState};
use std::sync::Arc;
use tokio::sync::watch;

/// The most memory for rows that are not published yet. It also bounds a Kafka transaction of several whole ones.
const MAX_BACKLOG_BYTES: u64 = 4 << 20;

impl Relay {
    /// Returns without an error if the next attempt should follow at once.
    pub(super) async fn attempt(&mut self) -> Result<(), Halt> {
        self.publisher.reset().await?;
        // A deletion removes the stored settings, so an outbox that has them was created again.
        let is_deleted =
            self.publisher.stored.as_ref().is_some_and(|stored| stored.phase == OutboxPhase::Deleted);
        if is_deleted && !self.config.is_created {
            let why = format!(
                "remove its settings, or start it again with `ottla outbox resume {} --from table`",
                self.config.name
            );
            return Err(Halt::Pause(State::Deleted, why));
        }
        if self.is_held() {
            return Err(Halt::stopped(format!(
                "this is a working copy, so the slot and the table belong to the original. If the original will \
                 never run again, take them over with `ottla outbox resume {}`",
                self.config.name
            )));
        }
        if self.is_paused().await? {
            return Err(self.stay_paused().await);
        }
        let mut connections = self.connect().await?;
        let found = self.inspect(&mut connections).await?;
        let mut state = match start::decide(&self.config, self.publisher.stored.as_ref(), &found) {
            Ok(state) => state,
            Err(stop) => return self.stop(stop, &found).await,
        };
        check_sole_deleter(&self.reporter, &self.config, &found.table, &state).await?;
        if self.publisher.position().is_none() && self.config.first_start == FirstStart::Now {
            let deleted = self.publisher.stored.clone();
            let state = self.state_from_now(connections, deleted.as_ref(), &found).await?;
            return self.publisher.store(&state).await;
        }
        if !found.table.is_cleaned {
            state.first_id_list = self.publisher.id_lists_end().await?;
        }
        if self.publisher.stored.as_ref().is_some_and(|stored| stored.recoveries < state.recoveries) {
            let cause = if found.slot.is_some() {
                "The publication was changed"
            } else {
                "The slot was missing or invalidated"
            };
            let claim = if found.table.has_guard {
                "The table has a guard against deletions"
            } else {
                "If anything else has deleted from the table since, those rows are lost"
            };
            let evidence = format!("{cause} after the position {}. {claim}.", state.position.lsn);
            self.reporter.find(Code::OutboxRecovered, evidence);
        }
        match state.phase {
            OutboxPhase::Recovering => self.recover(connections, found.table, state).await,
            _ => self.stream(connections, &found, state).await,
        }
    }

    /// The slot retains WAL meanwhile, so the relay keeps looking at it.
    pub(super) async fn stay_paused(&self) -> Halt {
        let look = async { self.inspect(&mut self.connect().await?).await };
        if self.publisher.position().is_none() || look.await.is_err() {
            self.reporter.update(|status| status.is_slot_current = false);
        }
        Halt::Pause(State::Paused, format!("continue with `ottla outbox resume {}`", self.config.name))
    }

    async fn stop<T>(&mut self, stop: Stop, found: &Inspection) -> Result<T, Halt> {
        if stop.has_gone_back() {
            for input in links_of_outbox(&self.reporter.ctx, &self.config.name).await? {
                mark_as_stale(&self.reporter.ctx, &input).await?;
            }
        }
        if let (Stop::Diverged, Some(stored)) = (stop, self.publisher.stored.clone()) {
            self.publisher.store(&OutboxState { phase: OutboxPhase::Diverged, ..stored }).await?;
        }
        Err(Halt::stopped(stop.explain(&self.config, found)))
    }

    /// Creates the slot, and returns the state that leaves out the rows in the table.
    pub(super) async fn state_from_now(
        &mut self,
        mut connections: Connections,
        stored: Option<&OutboxState>,
        found: &Inspection,
    ) -> Result<OutboxState, Halt> {
        let (start, _) = self.create_slot(connections.replication, found.table.clone()).await?;
        connections.control.heartbeat().await?;
        Ok(start::from_slot(stored, found, start))
    }

    pub(super) async fn cleaner(&self, queries: Box<dyn Queries>) -> Result<Cleaner, Halt> {
        Ok(Cleaner::new(self.reporter.clone(), queries, self.publisher.id_lists_end().await?))
    }

    fn max_backlog_bytes(&self) -> usize {
        let ctx = &self.reporter.ctx;
        MAX_BACKLOG_BYTES.min(ctx.reader.largest_record()).min(ctx.given_settings.memory.limit / 128) as usize
    }

    async fn stream(
        &mut self,
        connections: Connections,
        found: &Inspection,
        state: OutboxState,
    ) -> Result<(), Halt> {
        let Connections { replication, mut control, cleanup, other_servers, .. } = connections;
        let cleaner = self.cleaner(cleanup).await?;
        let confirmed = cleaner.confirmed.subscribe();
        let (feed, backlog) = self.open_slot(replication, &mut *control, confirmed, found, &state).await?;
        self.publisher.store(&state).await?;
        let pump = Pump::new(self, control, found.table.clone(), state, Arc::clone(&cleaner.cleanup));
        pump.run(feed, backlog, cleaner, other_servers).await
    }

    /// Publishes the rows that the slot still has for the table of `stored`, which was replaced.
    pub(super) async fn drain_former_table(
        &mut self,
        found: &Inspection,
        stored: OutboxState,
    ) -> Result<(), Halt> {
        let Connections { replication, mut control, .. } = self.connect().await?;
        let former =
            Inspection { table: Table { oid: stored.source.table, ..found.table.clone() }, ..found.clone() };
        let (_, nothing_confirmed) = watch::channel(0);
        let (feed, backlog) =
            self.open_slot(replication, &mut *control, nothing_confirmed, &former, &stored).await?;
        Pump::new(self, control, former.table, stored, Arc::default()).drain(feed, backlog).await
    }

    /// Acquires the slot, and reads up to the position of `state`.
    async fn open_slot(
        &mut self,
        replication: Box<dyn Replication>,
        control: &mut dyn Queries,
        confirmed: watch::Receiver<u64>,
        found: &Inspection,
        state: &OutboxState,
    ) -> Result<(Box<dyn Feed>, Backlog), Halt> {
        let mut feed = replication.stream(found.table.clone(), confirmed).await?;
        // Until we held the slot, another client could move it.
        let slot = control.slot().await?.slot.ok_or_else(|| Halt::waiting("the slot was invalidated"))?;
        if slot.confirmed > state.position.lsn {
            return self.stop(Stop::SlotAhead, found).await;
        }
        // A primary that has restarted shows commits that its standby may not have yet.
        control.heartbeat().await?;
        let mut backlog =
            Backlog::of_slot(self.max_backlog_bytes(), slot.confirmed, state.position, self.skipped);
        if reach_position(&mut *feed, &mut backlog).await?.is_err() {
            return self.stop(Stop::Diverged, found).await;
        }
        Ok((feed, backlog))
    }

    async fn recover(
        &mut self,
        connections: Connections,
        table: Table,
        mut state: OutboxState,
    ) -> Result<(), Halt> {
        let Connections { replication, mut control, cleanup, other_servers, .. } = connections;
        self.publisher.store(&state).await?;
        // Without the phase, a broker would take the new slot for one that something else has advanced.
        await_recoverable(&self.reporter.ctx).await?;
        let mut cleaner = self.cleaner(cleanup).await?;
        if !cleaner.clean().await? {
            return Err(Halt::waiting(
                "published rows must be deleted before a recovery, but they are locked, or the deletion fails",
            ));
        }
        drop_slot(&mut *control).await?;
        let (_, feed) = self.create_slot(replication, table.clone()).await?;
        state.horizon = control.heartbeat().await?;
        let backlog = Backlog::of_table(self.max_backlog_bytes(), table.is_cleaned);
        let pump = Pump::new(self, control, table, state, Arc::clone(&cleaner.cleanup));
        pump.run(feed, backlog, cleaner, other_servers).await
    }
}

/// Reads past what is already published. Until that has succeeded, nothing may be confirmed or deleted.
async fn reach_position(feed: &mut dyn Feed, backlog: &mut Backlog) -> Result<Result<(), Divergence>, Halt> {
    while backlog.awaits_start() {
        if feed.receive().await?.into_iter().try_for_each(|event| backlog.push(event)).is_err() {
            return Ok(Err(Divergence));
        }
        tokio::task::yield_now().await;
    }
    Ok(Ok(()))
}
