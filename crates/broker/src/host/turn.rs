//! A turn of the state machine: which messages it takes, when it ends, and when the next one is due.

use super::Message;
use super::machine::{Machine, Phase};
use super::tail::tail_growth;
use crate::observe::reached_limits::Limit;
use ottla_core::Input;
use ottla_store::stalls::StallTimer;
use ottla_types::Millis;
use std::time::Duration;

/// Commands handled before the appended records are given to the log's writer.
const MESSAGES_PER_TURN: usize = 256;
/// How soon the log is asked again when it was not ready for records.
const LOG_POLL_INTERVAL: Millis = Millis(2);
/// The maximum time that the thread sleeps without checking its timers.
const LONGEST_SLEEP: Millis = Millis(60_000);
/// How long timers pause after the log refused a record. Timers that are due stay due.
const PAUSE_AFTER_REFUSAL: Millis = Millis(200);

impl Machine {
    /// Runs a turn without a time limit, so that simulations are deterministic. Returns false if the host should stop.
    pub(super) fn run_at(&mut self, now: Millis) -> bool {
        let continues = self.run_while(now, || true);
        self.follow_up()();
        continues
    }

    /// Returns the part of a turn that runs after the lock is released.
    pub(super) fn follow_up(&mut self) -> impl FnOnce() + use<> {
        let unwritten = Some(self.log.reply_position()).filter(|end| *end > self.durable);
        self.deliveries.take(self.linger.end_turn(self.last_turn, unwritten))
    }

    /// Handles queued commands and any work that is due. The caller then makes the deliveries. Returns false if the
    /// host should stop.
    pub(super) fn run_while(&mut self, now: Millis, has_time: impl Fn() -> bool) -> bool {
        self.shard.withdraw();
        self.live.ran_at(self.shard.wall(now));
        self.history.begin_turn(now, &self.shard, &mut self.housekeeping);
        self.last_turn = now;
        self.waits_for_log = false;
        for _ in 0..MESSAGES_PER_TURN {
            let message = self.inbox.next();
            let resumed = self
                .deferred
                .pop_if(|bytes| self.phase != Phase::AwaitingWitness && self.log.is_ready(bytes));
            if message.is_none() && resumed.is_none() {
                break;
            }
            // One of each, so that reads do not wait for a long queue of commands.
            let continues = resumed.is_none_or(|command| self.handle(now, command))
                && message.is_none_or(|message| self.handle_or_defer(now, message));
            if !continues {
                return false;
            }
            if !has_time() {
                break;
            }
        }
        if matches!(self.phase, Phase::Serving | Phase::Offline) {
            self.do_due_work(now);
        }
        !self.has_failed()
    }

    fn do_due_work(&mut self, now: Millis) {
        let is_serving = self.phase == Phase::Serving;
        self.serve_witness();
        if !self.deferred.is_empty() {
            self.continue_with_deferred();
        }
        if !self.log.has_reserved(0) {
            self.waits_for_log = true;
        } else if is_serving {
            self.store_protections(now);
            self.run_timers(now);
            self.rewrite(now);
            self.history.consider(now, &self.shard, &self.log, &mut self.housekeeping);
        } else if self.shard.import().is_unfinished() {
            self.rewrite(now);
        }
        let _timer = StallTimer::start("state machine: beginning a snapshot");
        if is_serving {
            self.housekeeping.size_reserve(&self.shard, &self.log);
        }
        self.housekeeping.consider(now, &self.shard, &self.log, &mut self.space);
        if !self.has_failed() {
            self.shard.lend(now, self.catalog_end <= self.durable);
        }
    }

    fn run_timers(&mut self, now: Millis) {
        if self.shard.deadline().is_some_and(|deadline| deadline <= now) {
            let _timer = StallTimer::start("state machine: timers");
            let evictions = self.shard.partitions().active_evictions();
            self.step(now, Input::Tick);
            self.metrics
                .limits
                .reached(Limit::Producers, self.shard.partitions().active_evictions() - evictions);
        }
    }

    /// Defers a command if the log is not ready for it or an earlier command is deferred. Returns false if the host
    /// should stop.
    fn handle_or_defer(&mut self, now: Millis, message: Message) -> bool {
        let bytes = match &message {
            // A poll must not overtake the appointment of its witness.
            Message::Submit(..) | Message::Witness(_) | Message::WitnessPoll(_) => 0,
            Message::Produce(submission) => tail_growth(&submission.produce).bytes,
            _ => return self.handle(now, message),
        };
        if self.deferred.is_empty() && self.phase != Phase::AwaitingWitness && self.log.is_ready(bytes) {
            return self.handle(now, message);
        }
        self.deferred.push(now, message, bytes);
        true
    }

    fn continue_with_deferred(&mut self) {
        self.waits_for_log = true;
        if self.deferred.first_bytes().is_some_and(|bytes| self.log.is_ready(bytes)) {
            // The inbox exists as long as the machine does.
            let _ = self.mailbox.send(Message::Continue);
        }
    }

    /// When the next timer is due.
    pub(super) fn next_timer(&self) -> Option<Millis> {
        match self.phase {
            Phase::Serving | Phase::Offline if self.waits_for_log => {
                Some(self.last_turn.after(LOG_POLL_INTERVAL))
            }
            Phase::Serving => self.earliest_deadline(),
            Phase::Offline | Phase::AwaitingWitness | Phase::Failed => None,
        }
    }

    fn earliest_deadline(&self) -> Option<Millis> {
        let deadlines = [
            self.shard.deadline(),
            Some(self.rewriter.planner.deadline()),
            self.linger.deadline(),
            self.erasure.deadline(),
            self.history.deadline(),
            self.protections.deadline(),
            self.housekeeping.deadline(),
        ];
        deadlines.into_iter().flatten().min()
    }

    /// How long the host may sleep if no command arrives.
    pub(super) fn idle_time(&mut self, now: Millis) -> Duration {
        let until = self.next_timer().map_or(LONGEST_SLEEP, |deadline| deadline.since(now));
        let least = if std::mem::take(&mut self.refused) { PAUSE_AFTER_REFUSAL } else { Millis(0) };
        let until = until.max(least);
        Duration::from_millis(u64::try_from(until.min(LONGEST_SLEEP).0).unwrap_or(0))
    }
}
