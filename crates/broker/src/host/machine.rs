//! The state machine with its log: handles commands one after the other. The core judges a command, the log stores its
//! records, and its reply is sent when they are durable.

use super::clock::ConfirmedOffset;
use super::deferred::DeferredCommands;
use super::deliveries::{DelayedSend, Deliveries};
use super::erasure::Erasure;
use super::events::EventLog;
use super::fencing::settle_origin;
use super::history::HistoryTimer;
use super::housekeeping::Housekeeping;
use super::import::check_servable;
use super::lease_waiters::LeaseWaiters;
use super::linger::Linger;
use super::live_state::LiveState;
use super::mailbox::{Inbox, Mailbox, Wakeup, mailbox};
use super::protections::{ProtectionTimer, warn_of_clock_jump};
use super::refused_batches::RefusedBatches;
use super::replica::record_position;
use super::rewrite::Rewriter;
use super::shared_shard::OwnedShard;
use super::snapshots::Snapshots;
use super::space::Space;
use super::submission::{BatchSender, Pending};
use super::tail::Throttle;
use super::waiting::WaitingProduces;
use super::witness_feed::WitnessFeed;
use super::{Backend, Host, Leader, Message, ReadScope, ReadShard, RoleEnd, TraceNotes, reach};
use crate::Metrics;
use crate::observe::trace::Stage;
use ottla_core::config::Settings;
use ottla_core::transactions::{TransactionCommand, WitnessCommand};
use ottla_core::{Effect, Effects, Input, Reply, Shard, TicketId};
use ottla_store::stalls::StallTimer;
use ottla_store::{AppendError, Callbacks, Kick, Log, OpenError, OpenLog, Options, RecoveryReport};
use ottla_types::record::{CatalogRecord, ClusterCreated, LogRecord, PartitionRecord};
use ottla_types::{LogPosition, Millis};
use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use tokio::sync::watch;

/// Replies are sent early only while at most this many log bytes are not yet durable. At 50 ms per write, this allows
/// 300 MB/s.
const MAX_EARLY_BYTES: u64 = 16 << 20;

/// How a host runs.
#[derive(Clone, Debug)]
pub struct HostOptions {
    /// The settings, as given at start.
    pub settings: Settings,
    /// How the log is kept.
    pub log: Options,
    /// The cluster id that a new log gets.
    pub cluster_id: String,
    /// When snapshots are written.
    pub snapshots: Snapshots,
}

/// Opens a log for appending, and brings the shard to the state at its end.
pub(super) trait OpenLogFn: FnOnce(&mut Shard, Callbacks) -> Result<OpenLog, OpenError> {}

impl<F: FnOnce(&mut Shard, Callbacks) -> Result<OpenLog, OpenError>> OpenLogFn for F {}

/// A host that has replayed its log and does nothing yet.
pub(super) struct Ready {
    pub(super) machine: Machine,
    pub(super) host: Host,
    pub(super) ended: watch::Receiver<Option<RoleEnd>>,
    pub(super) recovered: RecoveryReport,
}

/// Opens the log. `wakeup` runs the machine when there are messages.
pub(super) fn prepare(
    mut shard: Shard,
    open: impl OpenLogFn,
    options: HostOptions,
    now: &dyn Fn() -> Millis,
    wakeup: Wakeup,
) -> Result<Ready, OpenError> {
    let (mailbox, inbox) = mailbox(wakeup);
    let OpenLog { mut log, recovery: recovered, marks } = open(&mut shard, log_callbacks(&mailbox))?;
    if !options.log.is_offline {
        check_servable(&shard)?;
        // The node of a cluster has checked its settings before it claimed the log.
        if let Some(marks) = marks {
            shard.check_access_control().map_err(OpenError::Refused)?;
            let nonce = marks.nonce;
            settle_origin(&mut shard, &mut log, now(), marks)?;
            if options.log.may_be_rolled_back && recovered.epoch > 1 {
                shard.skip_producer_ids(nonce);
            }
        }
    }
    let protections = match options.log.is_offline || log.is_in_memory() {
        true => ProtectionTimer::default(),
        false => ProtectionTimer::start(now(), &mut shard, &log),
    };
    let (ended, end_seen) = watch::channel(None);
    let metrics = Arc::new(Metrics::new());
    let live = Arc::new(LiveState::new(&shard));
    let history = HistoryTimer::new(now(), &shard, &log, options.log.is_offline);
    let rewriter = Rewriter::new(now(), &shard, &log, &recovered, Arc::clone(&metrics), mailbox.clone())?;
    let mut machine = Machine {
        metrics: Arc::clone(&metrics),
        live: Arc::clone(&live),
        rewriter,
        history,
        protections,
        confirmed_offset: ConfirmedOffset::default(),
        throttle: Throttle::default(),
        wal_throttle: Throttle::default(),
        waiting: WaitingProduces::new(max_waiting_bytes(&shard)),
        full_tail: None,
        refused_batches: RefusedBatches::default(),
        space: Space::new(log.reader()),
        durable: log.durable(),
        housekeeping: Housekeeping::new(
            &log,
            &recovered,
            options.snapshots,
            mailbox.clone(),
            Arc::clone(&metrics),
        ),
        erasure: Erasure::new(&shard, &recovered),
        deferred: DeferredCommands::default(),
        waits_for_log: false,
        last_turn: Millis(0),
        catalog_end: LogPosition(0),
        log_start_end: LogPosition(0),
        phase: if options.log.is_offline { Phase::Offline } else { Phase::Serving },
        mailbox: mailbox.clone(),
        shard: OwnedShard::new(shard, log.reader()),
        deliveries: Deliveries::new(log.assembler()),
        log,
        inbox,
        ended,
        effects: Effects::default(),
        tickets: BTreeMap::new(),
        next_ticket: 0,
        held: VecDeque::new(),
        lease_waiters: LeaseWaiters::default(),
        linger: Linger::default(),
        witness: WitnessFeed::default(),
        events: EventLog::default(),
        refused: false,
    };
    if machine.phase == Phase::Serving {
        machine.events.check_size_limits(&machine.shard, &machine.log);
    }
    machine.begin(now(), options.cluster_id);
    let workers = Arc::clone(&machine.rewriter.workers);
    let leader = Leader::new(mailbox, machine.shard.shared(), workers, machine.log.caller_writer());
    let host = Host { backend: Backend::Leader(Arc::new(leader)), metrics, live, traced: None };
    Ok(Ready { machine, host, ended: end_seen, recovered })
}

fn log_callbacks(mailbox: &Mailbox) -> Callbacks {
    let durable = mailbox.clone();
    let failed = mailbox.clone();
    Callbacks {
        on_durable: Box::new(move |position| durable.report(Message::Durable(position))),
        on_failure: Box::new(move |why| failed.report(Message::LogFailed(why.to_string()))),
    }
}

/// The maximum bytes of Produce requests waiting for room in the tail: most of the shared request memory, with some
/// left over for other requests.
fn max_waiting_bytes(shard: &Shard) -> u64 {
    let io = &shard.catalog().settings().io;
    io.queued_request_bytes.saturating_sub(io.max_request_bytes) as u64 / 12 * 11
}

/// What the machine may do.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Phase {
    /// It runs a command's changes to a stopped log, and no timers. See [`Options::is_offline`].
    Offline,
    /// The log must get nothing until the witness of the previous leader has been recalled.
    AwaitingWitness,
    Serving,
    /// Memory may hold records that the log does not, so no more replies may be sent.
    Failed,
}

/// The shard, its log, and the callers that wait. One thread at a time runs it.
pub(super) struct Machine {
    pub(super) shard: OwnedShard,
    pub(super) log: Log,
    pub(super) inbox: Inbox,
    pub(super) mailbox: Mailbox,
    pub(super) deferred: DeferredCommands,
    /// The last turn has left something undone because the log was not ready for it.
    pub(super) waits_for_log: bool,
    pub(super) last_turn: Millis,
    /// The end of the last record that [`Host::read_catalog`] may see.
    pub(super) catalog_end: LogPosition,
    /// The end of the last record that has moved the start of a partition.
    log_start_end: LogPosition,
    pub(super) phase: Phase,
    pub(super) erasure: Erasure,
    ended: watch::Sender<Option<RoleEnd>>,
    effects: Effects,
    tickets: BTreeMap<TicketId, (Pending, TraceNotes)>,
    next_ticket: u64,
    /// Replies waiting for the log to become durable up to a position, sorted by that position.
    held: VecDeque<(LogPosition, DelayedSend)>,
    lease_waiters: LeaseWaiters,
    pub(super) durable: LogPosition,
    pub(super) deliveries: Deliveries,
    pub(super) linger: Linger,
    witness: WitnessFeed,
    events: EventLog,
    pub(super) history: HistoryTimer,
    pub(super) protections: ProtectionTimer,
    pub(super) housekeeping: Housekeeping,
    pub(super) rewriter: Rewriter,
    confirmed_offset: ConfirmedOffset,
    pub(super) throttle: Throttle,
    /// Throttles producers when the WAL's copy in the bucket falls behind.
    pub(super) wal_throttle: Throttle,
    pub(super) waiting: WaitingProduces,
    /// Runs while requests wait for room in the tail.
    pub(super) full_tail: Option<StallTimer>,
    pub(super) refused_batches: RefusedBatches,
    pub(super) space: Space,
    pub(super) metrics: Arc<Metrics>,
    pub(super) live: Arc<LiveState>,
    /// The log refused a record since the last look at the timers.
    pub(super) refused: bool,
}

impl Machine {
    pub(super) fn has_failed(&self) -> bool {
        self.phase == Phase::Failed
    }

    /// Writes the cluster id as the first record of a new log. Replayed state is durable, so readers may see it
    /// immediately.
    fn begin(&mut self, now: Millis, cluster_id: String) {
        self.step(now, Input::Durable(self.durable));
        let joins_cluster = self.phase == Phase::Serving && self.rewriter.reader.is_shared();
        if joins_cluster && self.shard.transactions().witness_to_recall().is_some() {
            self.phase = Phase::AwaitingWitness;
            return;
        }
        self.end_inherited_witness(now, None);
        if self.shard.cluster_id().is_none() {
            self.effects
                .append(LogRecord::Catalog(CatalogRecord::ClusterCreated(ClusterCreated { cluster_id })));
            self.carry_out();
        }
        self.store_protections(now);
        self.log.kick();
    }

    pub(super) fn store_protections(&mut self, now: Millis) {
        let Some(record) = self.protections.consider(now, &self.shard) else { return };
        let window = self.shard.catalog().settings().history;
        self.effects.append(record);
        self.carry_out();
        if self.shard.catalog().settings().history != window {
            self.history = HistoryTimer::new(now, &self.shard, &self.log, self.phase == Phase::Offline);
        }
    }

    /// Makes all appended records durable and sends the replies that were waiting for them.
    pub(super) fn finish(&mut self) {
        self.shard.withdraw();
        self.log.limit_retries();
        self.rewriter.stop();
        if !self.has_failed() {
            self.step(self.last_turn, Input::Transactions(TransactionCommand::Witness(WitnessCommand::Stop)));
        }
        if let Err(failure) = self.log.flush() {
            self.fail(failure.to_string());
        }
        self.durable = self.log.durable();
        self.release();
        self.deliveries.take(Some(Kick::Urgent))();
    }

    /// Sets how far the wall clock is ahead of the time passed to each turn.
    pub(super) fn set_wall_offset(&mut self, now: Millis, offset: Millis) {
        let offset =
            self.confirmed_offset.choose(offset, || self.rewriter.reader.noticeboard()?.clock_skew());
        if let Some(jump) = self.shard.set_wall_offset(now, offset) {
            warn_of_clock_jump(&self.shard, jump);
        }
    }

    /// Handles one command. Returns false if the host should stop.
    pub(super) fn handle(&mut self, now: Millis, command: Message) -> bool {
        let _timer = StallTimer::start(command.stall_cause());
        match command {
            Message::Submit(submission, traced) => {
                let id = self.ticket();
                let (input, caller) = submission.begin(id, &self.shard);
                self.submit(now, input, id, Pending::Command(caller), traced);
            }
            Message::Witness(command) => {
                self.step(now, Input::Transactions(TransactionCommand::Witness(*command)));
            }
            Message::WitnessPoll(poll) => self.witness.poll(poll),
            Message::Recalled(records) => self.end_inherited_witness(now, records),
            Message::Produce(submission) => self.produce(now, submission),
            Message::Read(scope, look, traced) => self.read(now, scope, look, traced),
            Message::Peek(look) => look(&self.shard, now, &mut self.shard.watchers()),
            Message::TailRoom(caller) => drop(caller.send(self.tail_has_room(now))),
            Message::Erase(request, caller) => drop(caller.send(self.continue_erasure(now, &request))),
            Message::Durable(position) => self.became_durable(now, position),
            Message::Snapshot(done) => self.housekeeping.begin_snapshot(&self.shard, &self.log, Some(done)),
            Message::SnapshotPiece => self.housekeeping.next_piece(&self.shard, &self.log),
            Message::SnapshotWritten(result) => {
                self.housekeeping.snapshot_written(result, &self.shard, &self.log)
            }
            Message::RunsWritten(id, result) => self.rewriter.written(now, &self.shard, id, *result),
            Message::Continue => {}
            Message::LogFailed(why) => self.fail(why),
            Message::Stop => return false,
        }
        !self.has_failed()
    }

    fn read(&mut self, now: Millis, scope: ReadScope, look: ReadShard, traced: TraceNotes) {
        let deliver = look(&self.shard, now);
        reach(&traced, Stage::Judged);
        let send = DelayedSend::Read(match traced {
            None => deliver,
            Some(notes) => Box::new(move || {
                notes.reach(Stage::Durable);
                deliver();
            }),
        });
        // The end of the last record that the read may see.
        let (needed, stamp) = match scope {
            ReadScope::All => return self.hold(send, Kick::Urgent),
            ReadScope::Catalog => (self.catalog_end, self.log.reply_position_for(self.catalog_end)),
            ReadScope::Bounds => {
                let needed = self.catalog_end.max(self.log_start_end);
                (needed, self.log.reply_position_for(needed))
            }
            ReadScope::Nothing => (LogPosition(0), self.log.reply_position()),
        };
        if stamp > self.durable {
            self.linger.request(Kick::Urgent);
        }
        match self.log.next_check().filter(|_| needed <= self.durable) {
            _ if stamp <= self.durable => self.deliveries.answers.push(send),
            Some(check) => self.lease_waiters.push(stamp, check, send),
            None => self.held.insert(self.held.partition_point(|(held, _)| *held <= stamp), (stamp, send)),
        }
    }

    pub(super) fn ticket(&mut self) -> TicketId {
        let id = TicketId(self.next_ticket);
        self.next_ticket += 1;
        id
    }

    /// Submits a command's input to the core.
    pub(super) fn submit(
        &mut self,
        now: Millis,
        input: Input,
        id: TicketId,
        pending: Pending,
        traced: TraceNotes,
    ) {
        self.tickets.insert(id, (pending, traced));
        self.step(now, input);
    }

    pub(super) fn step(&mut self, now: Millis, input: Input) {
        self.events.is_timer = matches!(input, Input::Tick);
        self.shard.step(now, input, &mut self.effects);
        self.events.log_memory_refusal(&self.shard);
        self.carry_out();
    }

    /// Carries out the effects of a step in order: append and apply records, hold replies, wake readers.
    ///
    /// If the log rejects a record because the disk is full or the record is too large, the rest of the step is
    /// dropped: nothing more is appended, and the step's callers get an error. The state then reflects a prefix of the
    /// step's records, as it would after a crash. Every such state is consistent, so the host continues. Inputs with
    /// data only reach the core when there is room, so this happens only when the half segment reserved for small
    /// records is also used up.
    fn carry_out(&mut self) {
        let mut effects = std::mem::take(&mut self.effects);
        let mut refused = false;
        let mut needs_write = false;
        for effect in effects.drain() {
            match effect {
                _ if self.has_failed() => break,
                Effect::Append(record) if !refused => {
                    refused = !self.append(&record);
                    needs_write = true;
                }
                Effect::Append(_) => {}
                Effect::Reply(reply) if refused => self.refuse_caller(reply.ticket()),
                Effect::Reply(reply) => {
                    needs_write &= !reply.is_early();
                    self.reply(reply);
                }
                Effect::Advanced(partition) => {
                    self.deliveries.readers.extend(self.shard.watchers().take(partition))
                }
            }
        }
        self.effects = effects;
        if needs_write {
            self.linger.request(Kick::Shareable);
        }
        if refused && !self.has_failed() {
            self.refused = true;
            for ticket in self.shard.refused() {
                self.refuse_caller(ticket);
            }
        }
    }

    fn refuse_caller(&mut self, ticket: TicketId) {
        if let Some((pending, _)) = self.tickets.remove(&ticket) {
            pending.refuse();
        }
    }

    /// Appends and applies; false if the log refuses the record.
    pub(super) fn append(&mut self, record: &LogRecord) -> bool {
        match self.history.mark_time(&mut self.log).and_then(|()| self.log.append(record)) {
            Ok(at) => {
                self.events.log(&self.shard, record);
                self.erasure.note(&self.shard, &self.log, record);
                self.rewriter.note(self.last_turn, &self.shard, record, self.events.is_timer);
                if is_of_catalog(record) {
                    self.catalog_end = at.end;
                } else if let LogRecord::Partitions(PartitionRecord::LogStartMoved(_)) = record {
                    self.log_start_end = at.end;
                }
                self.shard.apply(record_position(at), record);
                if let LogRecord::Catalog(record) = record {
                    self.events.check_configured(&self.shard, &self.log, record);
                }
                self.witness.appended(record, at.end);
                self.housekeeping.applied(record);
                self.metrics.appended(record);
                self.live.applied(&self.shard, record);
                self.shard.watchers().applied(record);
                return true;
            }
            Err(AppendError::Ended(failure)) => self.fail(failure.to_string()),
            Err(error) => {
                tracing::warn!(%error, "a request was not processed; its connection will get no response");
            }
        }
        false
    }

    fn reply(&mut self, reply: Reply) {
        let Some((pending, traced)) = self.tickets.remove(&reply.ticket()) else { return };
        reach(&traced, Stage::Judged);
        if let Pending::Produce { ticket, sender: BatchSender { unproven: Some(unproven), .. }, .. } =
            &pending
            && let Some(results) = ticket.peek(&reply)
        {
            unproven.note(results);
        }
        if reply.is_early() && self.log_keeps_up() {
            let stamp = self.log.end();
            self.linger.note_early_reply(self.last_turn, stamp);
            return self.witness.hold(self.last_turn, stamp, DelayedSend::Reply(pending, reply, traced));
        }
        let kick = pending.kick();
        self.hold(DelayedSend::Reply(pending, reply, traced), kick);
    }

    /// While this is false, early replies wait like any other, which slows their producers down (T-305).
    fn log_keeps_up(&self) -> bool {
        self.log.end().0.saturating_sub(self.durable.0) <= MAX_EARLY_BYTES
            && self.rewriter.reader.holds_lease()
    }

    /// Sends a reply once the log is durable up to its current end, which may be immediately.
    fn hold(&mut self, held: DelayedSend, kick: Kick) {
        let stamp = self.log.reply_position();
        if stamp <= self.durable {
            self.deliveries.answers.push(held);
        } else {
            self.linger.request(kick);
            self.held.push_back((stamp, held));
        }
    }

    /// Sends the early replies whose records the witness holds, and sends it those that further replies wait for.
    pub(super) fn serve_witness(&mut self) {
        let early = self.witness.release(self.durable, &mut self.deliveries.answers);
        self.metrics.early_acks.add(early);
        self.linger.note_confirmations(self.witness.oldest_reply());
    }

    fn release(&mut self) {
        self.serve_witness();
        while self.held.front().is_some_and(|(stamp, _)| *stamp <= self.durable) {
            if let Some((_, held)) = self.held.pop_front() {
                self.deliveries.answers.push(held);
            }
        }
        while let Some(waiter) = self.lease_waiters.pop(self.durable, || self.log.confirmed_check()) {
            self.deliveries.answers.push(waiter);
        }
    }

    fn became_durable(&mut self, now: Millis, position: LogPosition) {
        if position <= self.durable {
            // The log also reports a check of the bucket's claims in this way.
            return self.release();
        }
        self.durable = position;
        self.witness.became_durable(position);
        self.linger.became_durable(now, position);
        self.step(now, Input::Durable(position));
        self.shard.watchers().log_advanced();
        self.release();
    }

    fn fail(&mut self, why: String) {
        if std::mem::replace(&mut self.phase, Phase::Failed) == Phase::Failed {
            return;
        }
        self.held.clear();
        self.witness = WitnessFeed::default();
        self.lease_waiters.clear();
        self.waiting.clear();
        self.deferred.clear();
        self.tickets.clear();
        let is_deposed = self.log.reader().is_deposed();
        let end = if is_deposed { RoleEnd::Deposed(why) } else { RoleEnd::LogFailed(why) };
        self.ended.send_replace(Some(end));
    }
}

/// Whether [`Host::read_catalog`] may see the effect of a record.
fn is_of_catalog(record: &LogRecord) -> bool {
    use LogRecord::{Groups, Offsets, Outboxes, Partitions, Transactions};
    !matches!(record, Partitions(_) | Transactions(_) | Groups(_) | Offsets(_) | Outboxes(_))
}
