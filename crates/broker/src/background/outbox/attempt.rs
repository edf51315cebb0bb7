//! One attempt of a relay: it connects, decides how to start, and then streams or recovers until something changes.

use super::cleaner::{Cleaner, await_recoverable};
use super::halt::Halt;
use super::pump::Pump;
use super::relay::Relay;
use crate::outbox_database::{Connections, DatabaseError, Feed, Queries};
use ottla_doctor::Code;
use ottla_outbox::start::{self, Stop};
use ottla_outbox::status::State;
use ottla_outbox::{Backlog, Divergence, Table};
use ottla_types::record::{OutboxPhase, OutboxState};
use std::sync::Arc;
use std::time::Duration;
use tokio::time::sleep;

/// The most memory for rows that are not published yet. It also bounds a Kafka transaction of several whole ones.
const MAX_BACKLOG_BYTES: u64 = 4 << 20;
/// The server takes a moment to notice that our own connection has left the slot.
const SLOT_RELEASE_PAUSES_MS: [u64; 4] = [20, 100, 500, 2000];

impl Relay {
    /// Returns without an error if the next attempt should follow at once.
    pub(super) async fn attempt(&mut self) -> Result<(), Halt> {
        self.publisher.reset().await?;
        if self.publisher.stored.as_ref().is_some_and(|stored| stored.phase == OutboxPhase::Deleted) {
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
        let mut connections = self.connect().await?;
        let found = self.inspect(&mut connections).await?;
        let mut state = match start::decide(&self.config, self.publisher.stored.as_ref(), &found) {
            Ok(state) => state,
            Err(stop) => return self.stop(stop).await,
        };
        if !self.config.deletes {
            state.first_id_list = self.publisher.id_lists_end().await?;
        }
        if self.publisher.stored.as_ref().is_some_and(|stored| stored.recoveries < state.recoveries) {
            let cause = if found.slot.is_some() {
                "The publication was changed"
            } else {
                "The slot was missing or invalidated"
            };
            self.reporter
                .find(Code::OutboxRecovered, format!("{cause} after the position {}.", state.position.lsn));
        }
        match state.phase {
            OutboxPhase::Recovering => self.recover(connections, found.table, state).await,
            _ => self.stream(connections, found.table, state).await,
        }
    }

    async fn stop(&mut self, stop: Stop) -> Result<(), Halt> {
        if let (Stop::Diverged, Some(stored)) = (stop, self.publisher.stored.clone()) {
            self.publisher.store(&OutboxState { phase: OutboxPhase::Diverged, ..stored }).await?;
        }
        Err(Halt::stopped(stop.explain(&self.config)))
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
        table: Table,
        state: OutboxState,
    ) -> Result<(), Halt> {
        let Connections { replication, mut control, cleanup, .. } = connections;
        let cleaner = self.cleaner(cleanup).await?;
        let mut feed = replication.stream(table.clone(), cleaner.confirmed.subscribe()).await?;
        // Until we held the slot, another client could move it.
        let slot = control.slot().await?.slot.ok_or_else(|| Halt::waiting("the slot was invalidated"))?;
        if slot.confirmed > state.position.lsn {
            return self.stop(Stop::SlotAhead).await;
        }
        // A primary that has restarted shows commits that its standby may not have yet.
        control.heartbeat().await?;
        let mut backlog =
            Backlog::of_slot(self.max_backlog_bytes(), slot.confirmed, state.position, self.skipped);
        if reach_position(&mut *feed, &mut backlog).await?.is_err() {
            return self.stop(Stop::Diverged).await;
        }
        self.publisher.store(&state).await?;
        let pump = Pump::new(self, control, table, state, Arc::clone(&cleaner.cleanup));
        pump.run(feed, backlog, cleaner).await
    }

    async fn recover(
        &mut self,
        connections: Connections,
        table: Table,
        mut state: OutboxState,
    ) -> Result<(), Halt> {
        let Connections { replication, mut control, cleanup, .. } = connections;
        self.publisher.store(&state).await?;
        // Without the phase, a broker would take the new slot for one that something else has advanced.
        await_recoverable(&self.reporter.ctx).await?;
        let mut cleaner = self.cleaner(cleanup).await?;
        if !cleaner.clean().await? {
            return Err(Halt::waiting(
                "published rows must be deleted before a recovery, but they are locked",
            ));
        }
        drop_slot(&mut *control).await?;
        let (_, feed) = self.create_slot(replication, table.clone()).await?;
        state.horizon = control.heartbeat().await?;
        let backlog = Backlog::of_table(self.max_backlog_bytes(), self.config.deletes);
        let pump = Pump::new(self, control, table, state, Arc::clone(&cleaner.cleanup));
        pump.run(feed, backlog, cleaner).await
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

pub(super) async fn drop_slot(queries: &mut dyn Queries) -> Result<(), DatabaseError> {
    for pause in SLOT_RELEASE_PAUSES_MS {
        match queries.drop_slot().await {
            Err(DatabaseError::Busy(_)) => sleep(Duration::from_millis(pause)).await,
            outcome => return outcome,
        }
    }
    queries.drop_slot().await
}
