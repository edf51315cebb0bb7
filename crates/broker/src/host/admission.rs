//! Admission of Produce requests: each is accepted, muted, queued or refused, by the room in the tail and on the disk.

use super::erasure::ErasureContext;
use super::machine::Machine;
use super::space::DiskPressure;
use super::submission::{Pending, ProduceSubmission};
use super::tail::{inline_bytes, tail_growth};
use super::waiting::Waiter;
use super::{Message, NoRoom, reach};
use crate::observe::trace::Stage;
use ottla_core::maintenance::{Conditions, Tail};
use ottla_core::partitions::{PartitionCommand, ProduceBatch};
use ottla_core::transactions::Transaction;
use ottla_core::{Command, Input, Ticket};
use ottla_store::SpaceLevel;
use ottla_store::stalls::{self, StallTimer};
use ottla_types::Millis;
use ottla_types::record::TransactionStatus;
use std::time::Duration;

/// The overhead of a log group beyond its records, rounded up.
const GROUP_OVERHEAD_BYTES: u64 = 8192;
/// The commit may be waiting for any batch of its transaction. Only one that is this old can afford a shared sync.
const LONG_TRANSACTION: Millis = Millis(20);

impl Machine {
    /// Submits a Produce to the core, queues it until the tail has room, or rejects it.
    pub(super) fn produce(&mut self, now: Millis, submission: Box<ProduceSubmission>) {
        let waiter = Waiter { growth: tail_growth(&submission.produce), submission };
        if self.waiting.is_empty() && self.has_room(waiter.growth) {
            self.accept(now, waiter);
        } else if self.rewriter.planner.is_flush_stuck() {
            self.refuse(now, waiter);
        } else {
            self.metrics.waited.add(1);
            self.full_tail.get_or_insert_with(|| StallTimer::start("produce: the tail is full"));
            // Requests that overflow the queue are rejected, and their clients retry.
            self.waiting.push(waiter).into_iter().for_each(|waiter| self.refuse(now, waiter));
        }
    }

    /// Admits as many queued requests as there is room for. If flushing is stuck, the rest are rejected instead of
    /// waiting.
    pub(super) fn admit(&mut self, now: Millis) {
        while !self.has_failed() {
            let tail = self.tail();
            let bound = self.rewriter.planner.tail_bound();
            let stuck = self.rewriter.planner.is_flush_stuck();
            let log = &self.log;
            let waits_for_log = &mut self.waits_for_log;
            let may_leave = |growth: Tail| {
                let has_verdict = stuck || bound.takes(tail, in_log(growth));
                let must_wait = has_verdict && !log.is_ready(growth.bytes);
                *waits_for_log |= must_wait;
                has_verdict && !must_wait
            };
            let Some(waiter) = self.waiting.pop_if(may_leave) else {
                self.full_tail.take_if(|_| self.waiting.is_empty());
                return;
            };
            if bound.takes(tail, in_log(waiter.growth)) {
                self.accept(now, waiter);
            } else {
                self.refuse(now, waiter);
            }
        }
    }

    /// Continues rewriting.
    pub(super) fn rewrite(&mut self, now: Millis) {
        if self.has_failed() {
            return;
        }
        let _timer = StallTimer::start("state machine: planning or installing a job");
        if self.erasure.is_due(now) {
            let context = ErasureContext {
                shard: &self.shard,
                log: &mut self.log,
                planner: &mut self.rewriter.planner,
                housekeeping: &mut self.housekeeping,
                is_full: self.space.pressure(now) == DiskPressure::Full,
            };
            self.erasure.consider(now, context);
        }
        if let Some((job, parts)) = self.rewriter.installs() {
            self.step(now, Input::Partitions(PartitionCommand::InstallParts(parts)));
            if let Some((bytes, took)) = self.rewriter.installed(now, &self.shard, job) {
                self.throttle.record_flush(bytes, took);
            }
            if std::mem::take(&mut self.rewriter.has_deleted) {
                self.erasure.note_compaction(&self.log);
            }
        }
        let (free_bytes, is_scarce) = self.space.for_runs(now);
        let conditions = Conditions {
            end: self.log.end(),
            durable: self.durable,
            written_slots: self.rewriter.reader.written_slots(),
            has_waiting_producers: !self.waiting.is_empty(),
            free_bytes,
            reserve_bytes: if is_scarce { self.space.reserve_bytes() } else { 0 },
            is_scarce,
            keeps_history: self.history.is_kept(),
        };
        if self.rewriter.consider(now, &self.shard, &self.log, conditions) {
            self.housekeeping.pin(self.rewriter.planner.pinned_log());
            self.housekeeping.move_replay_past(self.rewriter.planner.segment_awaiting_snapshots());
        }
        self.admit(now);
    }

    fn tail(&self) -> Tail {
        Tail::of(self.shard.partitions(), self.log.end())
    }

    /// Whether an import may add more batches. It asks before each command, so it exceeds the bound by at most one.
    pub(super) fn tail_has_room(&mut self, now: Millis) -> Result<bool, NoRoom> {
        let tail = self.tail();
        let has_room = self.rewriter.planner.tail_bound().takes(tail, Tail::default());
        let is_full = self.space.pressure(now) == DiskPressure::Full;
        if is_full || (!has_room && self.rewriter.planner.is_flush_stuck()) {
            Err(NoRoom)
        } else {
            Ok(has_room)
        }
    }

    fn has_room(&self, growth: Tail) -> bool {
        self.rewriter.planner.tail_bound().takes(self.tail(), in_log(growth))
    }

    fn is_long_transaction(&self, now: Millis, transactional_id: &str) -> bool {
        self.shard.transactions().get(transactional_id).map(Transaction::state).is_some_and(|state| {
            state.status == TransactionStatus::Ongoing && now.since(state.started) >= LONG_TRANSACTION
        })
    }

    fn accept(&mut self, now: Millis, waiter: Waiter) {
        let full = self.space.pressure(now) == DiskPressure::Full;
        if full || self.log.known_space_for(waiter.growth.bytes) == SpaceLevel::Full {
            return self.refuse(now, waiter);
        }
        // The object may have been deleted (C-24).
        let is_closed = |batch: &ProduceBatch| {
            batch.address.is_some_and(|address| !self.shard.nodes().is_open(address.object()))
        };
        if waiter.submission.produce.batches.iter().any(is_closed) {
            return self.refuse(now, waiter);
        }
        if self.refused_batches.hold_back(now, &self.shard, &waiter.submission.produce) {
            return self.refuse(now, waiter);
        }
        let ProduceSubmission { produce, sender, .. } = &*waiter.submission;
        if sender.unproven.as_ref().is_some_and(|unproven| unproven.hold_back(&self.shard, produce)) {
            return self.refuse(now, waiter);
        }
        let Waiter { submission, growth } = waiter;
        let fill = self.rewriter.planner.tail_bound().fill(self.tail());
        let mut mute = self.throttle.mute(now, fill, growth.bytes);
        if let Some(backlog) = self.rewriter.reader.wal_backlog() {
            mute = mute.max(self.wal_throttle.mute_for_copy(now, backlog, inline_bytes(&submission.produce)));
        }
        if mute > Millis(0) {
            self.metrics.throttled.add(1);
            stalls::report(
                "produce: throttled for the rewriter",
                Duration::from_millis(mute.0.unsigned_abs()),
            );
        }
        let ProduceSubmission { produce, caller, mut sender, sequel, traced } = *submission;
        sender.is_streaming &=
            produce.transactional_id.as_deref().is_none_or(|id| self.is_long_transaction(now, id));
        let ticket = Ticket::new(self.ticket());
        self.submit(
            now,
            produce.into_input(ticket),
            ticket.id(),
            Pending::Produce { ticket, caller, mute, sender },
            traced,
        );
        if let Some(sequel) = sequel.filter(|_| !self.has_failed()) {
            self.handle(now, Message::Submit(sequel, None));
        }
    }

    fn refuse(&mut self, now: Millis, waiter: Waiter) {
        reach(&waiter.submission.traced, Stage::Judged);
        self.refused_batches.note(now, &self.shard, &waiter.submission.produce);
        // A caller that is gone needs no reply.
        let _ = waiter.submission.caller.send(Ok(Err(NoRoom)));
    }
}

/// The worst-case log space for `growth`. A record that does not fit in the rest of a segment leaves that space unused.
fn in_log(growth: Tail) -> Tail {
    let bytes = growth.bytes.saturating_mul(2).saturating_add(GROUP_OVERHEAD_BYTES);
    Tail { bytes, ..growth }
}
