//! Moves transactions from a feed to the topics. Each Kafka transaction takes all that arrived during the previous one.

use super::checkup;
use super::cleaner::{Cleaner, Cleanup};
use super::halt::{Halt, Refusal, Subject};
use super::relay::Relay;
use crate::outbox_database::{Feed, OtherServers, Queries};
use ottla_doctor::Code;
use ottla_outbox::status::State;
use ottla_outbox::{Backlog, Event, Snapshot, Table, Transaction};
use ottla_sync::Mutex;
use ottla_types::record::{Lsn, OutboxPhase, OutboxState, TableContent};
use std::sync::Arc;
use std::time::Duration;
use tokio::time::{Instant, sleep, timeout_at};

/// How often progress without records is stored.
const TICK_INTERVAL: Duration = Duration::from_secs(1);
/// How often the publication and the slot are checked.
const INSPECTION_INTERVAL: Duration = Duration::from_secs(5);
/// The rows of other tables can keep a feed busy without ever filling the backlog.
const MAX_READS_PER_ROUND: usize = 64;
/// Beyond this much memory for ids, the relay waits for its deletions.
const MAX_ID_BYTES: usize = 16 << 20;
/// A transaction that stays invisible for longer ends the attempt, in case the server is a former primary.
const MAX_INVISIBLE_TIME: Duration = Duration::from_secs(15);
/// A recovery holds a lock on the table. If an ALTER TABLE waits for that, so do the deletions, and the application.
const MAX_RECOVERY_STALL: Duration = Duration::from_secs(60);

pub(super) struct Pump<'a> {
    relay: &'a mut Relay,
    control: Box<dyn Queries>,
    table: Table,
    /// It may be ahead of the stored state, but never by a row.
    state: OutboxState,
    cleanup: Arc<Mutex<Cleanup>>,
    snapshot: Option<Snapshot>,
    next_tick: Instant,
    next_inspection: Instant,
    /// For a table that was replaced: the heartbeat after its last row.
    drains_until: Option<Lsn>,
}

impl Pump<'_> {
    pub(super) fn new(
        relay: &mut Relay,
        control: Box<dyn Queries>,
        table: Table,
        state: OutboxState,
        cleanup: Arc<Mutex<Cleanup>>,
    ) -> Pump<'_> {
        let next_tick = Instant::now() + TICK_INTERVAL;
        Pump {
            relay,
            control,
            table,
            state,
            cleanup,
            snapshot: None,
            next_tick,
            next_inspection: next_tick,
            drains_until: None,
        }
    }

    /// Returns without an error when a recovery is complete, or when a refused transaction is worth another attempt.
    pub(super) async fn run(
        mut self,
        feed: Box<dyn Feed>,
        backlog: Backlog,
        mut cleaner: Cleaner,
        other_servers: Box<dyn OtherServers>,
    ) -> Result<(), Halt> {
        self.relay.reporter.update(|status| status.owns_slot = true);
        let watching = checkup::watch_servers(self.relay.reporter.clone(), other_servers);
        let publishing = async {
            match self.publish_all(feed, backlog).await {
                Err(Halt::Refused(refusal)) => self.await_fix(refusal).await,
                outcome => outcome,
            }
        };
        let outcome = tokio::select! {
            biased;
            Err(halt) = cleaner.run() => Err(halt),
            Err(halt) = watching => Err(halt),
            outcome = publishing => outcome,
        };
        // The next attempt could not find out again that rows were missing.
        self.relay.publisher.reset().await?;
        if let Some(mut stored) = self.relay.publisher.stored.clone() {
            self.cleanup.lock().apply_to(&mut stored);
            self.relay.publisher.store(&stored).await?;
        }
        outcome
    }

    /// Publishes what the slot has for a table that was replaced. It deletes nothing, because that table may be gone.
    pub(super) async fn drain(mut self, feed: Box<dyn Feed>, backlog: Backlog) -> Result<(), Halt> {
        self.drains_until = Some(self.control.heartbeat().await?);
        self.publish_all(feed, backlog).await
    }

    fn report_progress(&self) {
        let state =
            if self.state.phase == OutboxPhase::Recovering { State::Recovering } else { State::Streaming };
        self.relay.reporter.enter(state, None);
    }

    async fn publish_all(&mut self, mut feed: Box<dyn Feed>, mut backlog: Backlog) -> Result<(), Halt> {
        self.await_deletions().await?;
        let phase = self.state.phase;
        while self.state.phase == phase && self.drains_until.is_none_or(|end| self.state.position.lsn <= end)
        {
            if Instant::now() >= self.next_tick {
                self.tick().await?;
                self.await_deletions().await?;
            }
            self.gather(&mut *feed, &mut backlog).await?;
            let ready = backlog.ready();
            if ready.is_empty() {
                if backlog.is_idle() {
                    self.relay.reporter.behind(None);
                    self.cleanup.lock().idle_until = feed.received().unwrap_or_default();
                }
                if let Ok(events) = timeout_at(self.next_tick, feed.receive()).await {
                    self.add(events?, &mut backlog);
                }
                continue;
            }
            self.relay.reporter.behind(ready[0].origin);
            let visible = self.await_visible(ready).await?;
            let published = self.publish(&ready[..visible]).await?;
            backlog.remove(published);
        }
        Ok(())
    }

    /// Adds what has already arrived.
    async fn gather(&mut self, feed: &mut dyn Feed, backlog: &mut Backlog) -> Result<(), Halt> {
        for _ in 0..MAX_READS_PER_ROUND {
            tokio::select! {
                biased;
                events = feed.receive(), if !backlog.is_full() => self.add(events?, backlog),
                () = std::future::ready(()) => break,
            }
            // This thread also serves clients.
            tokio::task::yield_now().await;
        }
        Ok(())
    }

    fn add(&self, events: Vec<Event>, backlog: &mut Backlog) {
        if events.contains(&Event::Update) {
            let evidence = "A row of the outbox table was updated, but only inserts are published.";
            self.relay.reporter.find(Code::OutboxIgnoredChange, evidence.to_owned());
        }
        let outcome = events.into_iter().try_for_each(|event| backlog.push(event));
        assert!(outcome.is_ok(), "the slot has already shown the stored position");
    }

    /// The server sends a transaction before its standby has it. Returns how many are visible, which is at least one.
    async fn await_visible(&mut self, transactions: &[Transaction]) -> Result<usize, Halt> {
        let count_in = |snapshot: Option<&Snapshot>| {
            let is_visible = |xid| snapshot.is_some_and(|snapshot| snapshot.shows(xid));
            transactions
                .iter()
                .take_while(|one| one.origin.is_none_or(|origin| is_visible(origin.xid)))
                .count()
        };
        if count_in(self.snapshot.as_ref()) == transactions.len() {
            return Ok(transactions.len());
        }
        let begun = Instant::now();
        while begun.elapsed() < MAX_INVISIBLE_TIME {
            self.snapshot = Some(self.control.snapshot().await?);
            match count_in(self.snapshot.as_ref()) {
                0 => sleep(begun.elapsed() / 4).await,
                count => return Ok(count),
            }
        }
        Err(Halt::waiting(
            "a committed transaction is not visible yet: PostgreSQL is waiting for its synchronous standby",
        ))
    }

    /// Publishes the transactions up to the first refused one, and returns their number.
    async fn publish(&mut self, mut transactions: &[Transaction]) -> Result<usize, Halt> {
        loop {
            let Relay { publisher, config, skipped, .. } = &mut *self.relay;
            let mut next = self.state.clone();
            if let Some(end) = transactions.last().and_then(|last| last.end) {
                next.phase = OutboxPhase::Streaming;
                next.position = end;
                next.horizon = next.horizon.max(end.lsn);
            }
            // Heartbeats can wait for the next tick, so that they delay no record. A skipped transaction cannot,
            // because the next skip replaces it.
            let can_wait = transactions.iter().all(|one| {
                one.origin.is_some()
                    && one.origin != *skipped
                    && one.rows.is_empty()
                    && one.offsets.is_empty()
            });
            let outcome = match can_wait && publisher.is_between_transactions() {
                true => Ok(()),
                false => publisher.publish(config, transactions, &next, self.table.is_cleaned).await,
            };
            match outcome {
                Err(Halt::Refused(refusal)) if refusal.index > 0 => {
                    transactions = &transactions[..refusal.index]
                }
                Err(halt) => return Err(halt),
                Ok(()) => {
                    if !can_wait {
                        self.cleanup.lock().content_until = next.position.lsn;
                    }
                    self.relay.reporter.lag(|lag| lag.reach(next.position.lsn));
                    self.state = next;
                    return Ok(transactions.len());
                }
            }
        }
    }

    async fn tick(&mut self) -> Result<(), Halt> {
        self.cleanup.lock().apply_to(&mut self.state);
        if self.relay.publisher.is_between_transactions() {
            self.relay.publisher.store(&self.state).await?;
        }
        if Instant::now() >= self.next_inspection && self.drains_until.is_none() {
            self.inspect().await?;
            self.next_inspection = Instant::now() + INSPECTION_INTERVAL;
        }
        self.next_tick = Instant::now() + TICK_INTERVAL;
        Ok(())
    }

    async fn inspect(&mut self) -> Result<(), Halt> {
        let report = self.control.slot().await?;
        let handled = self.cleanup.lock().idle_until.max(self.state.position.lsn);
        self.relay.reporter.slot(&report, (self.state.phase == OutboxPhase::Streaming).then_some(handled));
        if self.state.table == TableContent::LosesRows {
            let evidence = "Some published rows were already gone when the relay came to delete them.";
            self.relay.reporter.find(Code::OutboxRowsDeleted, evidence.to_owned());
        }
        if self.control.table().await? != self.table {
            return Err(Halt::waiting("the table or its publication has changed"));
        }
        let Relay { reporter, config, .. } = &*self.relay;
        reporter.show(Code::OutboxUnprotected, checkup::risk(config, &self.table, &self.state, &report));
        checkup::check_sole_deleter(reporter, config, &self.table, &self.state).await
    }

    async fn await_deletions(&mut self) -> Result<(), Halt> {
        let max_bytes = MAX_ID_BYTES.min(self.relay.reporter.ctx.given_settings.memory.state / 8);
        let begun = Instant::now();
        while self.relay.publisher.is_between_transactions()
            && self.drains_until.is_none()
            && self.relay.publisher.look(|outbox| outbox.id_bytes).await? > max_bytes
        {
            let why = "published rows must be deleted first. If this lasts, check for locks on the table, for findings, and for a bucket that is unavailable";
            if self.state.phase == OutboxPhase::Recovering && begun.elapsed() > MAX_RECOVERY_STALL {
                return Err(Halt::waiting(why));
            }
            self.relay.reporter.enter(State::Waiting, Some(why.to_owned()));
            sleep(TICK_INTERVAL).await;
            self.tick().await?;
        }
        self.report_progress();
        Ok(())
    }

    /// Tries only the refused row again, because each attempt at a large transaction leaves aborted records behind.
    async fn await_fix(&mut self, mut refusal: Box<Refusal>) -> Result<(), Halt> {
        self.relay.publisher.reset().await?;
        self.relay.refused = refusal.origin;
        loop {
            self.relay.reporter.blocked(&refusal);
            sleep(TICK_INTERVAL).await;
            self.tick().await?;
            let mut probe = Transaction::default();
            probe.origin = refusal.origin;
            match &refusal.subject {
                // Only a recovery sees the changes that the operator makes to a row.
                Subject::Row(row) if refusal.origin.is_none() => {
                    probe.rows.extend(self.control.row(&self.table, &row.id).await?)
                }
                Subject::Row(row) => probe.rows.push(row.clone()),
                Subject::Memory(bytes) => {
                    let ctx = &self.relay.reporter.ctx;
                    let used = ctx.host.peek(|shard, _, _| shard.state_bytes().total()).await?;
                    if used + bytes > ctx.given_settings.memory.state {
                        continue;
                    }
                }
            }
            match self.relay.publisher.check(&self.relay.config, &[probe]).await {
                Err(Halt::Refused(again)) => refusal = again,
                outcome => return outcome,
            }
        }
    }
}
