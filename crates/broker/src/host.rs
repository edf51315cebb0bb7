//! Runs the state machine and the log, one thread at a time, and sends no reply before it is durable.
//!
//! Each reply is stamped with the log's end position at the time it is computed, and is sent once the log is durable up
//! to there. So neither writes nor reads expose state that a crash could undo, and no API handler has to wait for
//! durability itself. The only exception is a transaction step whose reply the core has marked as early, which
//! waits for the witness instead.

mod admission;
mod clock;
mod cluster_view;
mod deferred;
mod deliveries;
pub(crate) mod doctor;
mod driven;
mod erasure;
mod events;
mod fencing;
mod following;
mod former_leaders;
mod history;
mod housekeeping;
mod import;
mod leader;
mod lease_waiters;
mod linger;
mod live_access;
mod live_settings;
mod live_state;
mod live_tokens;
mod lock;
mod machine;
mod mailbox;
mod node_shares;
mod past_state;
mod protections;
pub(crate) mod randomness;
mod recall;
mod recent_changes;
mod recovered;
mod refused_batches;
mod replica;
mod requested_erasure;
mod restore;
mod rewrite;
mod role_end;
mod segment_export;
pub(crate) mod served_partitions;
mod shared_shard;
mod snapshots;
mod space;
mod start;
pub(crate) mod stored;
mod submission;
mod tail;
mod timeline;
mod turn;
mod unproven_duplicates;
mod waiting;
mod watch;
mod witness_feed;

pub(crate) use erasure::{ErasureReply, ErasureRequest};
pub(crate) use live_access::LiveAccess;
pub(crate) use live_settings::{BatchRule, LiveSettings};
pub(crate) use replica::Replica;
pub(crate) use rewrite::{Delegation, JobAssignment, JobOutcome, Workers, run_for_leader};
pub(crate) use space::is_disk_full;
pub(crate) use unproven_duplicates::{SequencePlace, UnprovenDuplicates};
pub(crate) use witness_feed::Shipment;

/// The synchronisation primitives of the lock of the state machine.
mod sync {
    pub(super) use std::sync::atomic::{AtomicBool, AtomicI64, AtomicUsize, Ordering, fence};
    pub(super) use std::sync::{Arc, Mutex, MutexGuard, OnceLock};
    pub(super) use std::thread::{Thread, current as current_thread, park_timeout};
}

pub use clock::SkippedTime;
pub use driven::{DrivenHost, DrivenNode, DrivenReplica, drive, drive_on_bucket};
pub use fencing::{adapt_to_origin, needs_declaration};
pub use following::start_on_bucket;
pub use import::{imported_record, marker_of};
pub use machine::HostOptions;
pub use past_state::PastState;
pub use recovered::{LastWrite, RecoveredLog, end_recovered_log};
pub use replica::replay;
pub use restore::import_data_objects;
pub use role_end::RoleEnd;
pub use segment_export::export_segments;
pub use snapshots::Snapshots;
pub use start::{HostThread, RunningHost, StartError, start, start_ahead};
pub(crate) use submission::BatchSender;
pub use timeline::{RestorePoint, Timeline, TimelineError};
pub use watch::{Watch, Watchers};

use crate::Metrics;
use crate::observe::trace::{Notes, Stage};
use cluster_view::ClusterView;
use leader::Leader;
use live_state::LiveState;
use ottla_core::config::ThreadPlan;
use ottla_core::maintenance::JobId;
use ottla_core::partitions::{Produce, ProduceReply};
use ottla_core::transactions::WitnessCommand;
use ottla_core::{Command, Shard};
use ottla_sync::Mutex;
use ottla_types::record::LogRecord;
use ottla_types::{LogPosition, Millis};
use shared_shard::SharedShard;
use std::sync::Arc;
use submission::{LateSubmission, ProduceSubmission, Submission, Submitted};
use tokio::sync::oneshot;
use witness_feed::WitnessPoll;

/// Why the host gives no answer.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum HostError {
    /// The host has stopped, or this node is not the leader.
    #[error("the shard is not responding: it is shutting down, or its log has failed")]
    Gone,
    /// The log has refused a record of this command. The host continues, and another try may succeed.
    #[error("the log has no room for the change: the disk is full, or the record is too large")]
    RecordRefused,
}

/// The disk has no room for more data. Commands that free space or end transactions are still accepted. A Produce that
/// refers to a closed data object is rejected with the same error.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("the disk has no room for more data")]
pub struct NoRoom;

/// The outcome of a Produce that was submitted to the core.
#[derive(Debug)]
pub struct ProduceOutcome {
    /// A result for each batch, in order.
    pub results: ProduceReply,
    /// How long the connection should send no more data.
    pub mute: Millis,
}

type Deliver = Box<dyn FnOnce() + Send>;
type ReadShard = Box<dyn FnOnce(&Shard, Millis) -> Deliver + Send>;
type PeekShard = Box<dyn FnOnce(&Shard, Millis, &mut Watchers) + Send>;

/// Records the stages of a request, if it is traced.
type TraceNotes = Option<Arc<Notes>>;

/// The part of the state that a read sees. The read need not wait for unrelated records to become durable.
#[derive(Clone, Copy, Debug)]
enum ReadScope {
    All,
    /// See [`Host::read_catalog`].
    Catalog,
    /// See [`Host::read_bounds`].
    Bounds,
    /// See [`Host::confirm_leadership`].
    Nothing,
}

/// Everything that reaches the state machine.
enum Message {
    Submit(Box<dyn Submission>, TraceNotes),
    Witness(Box<WitnessCommand>),
    WitnessPoll(WitnessPoll),
    /// See [`Host::append_recalled`].
    Recalled(Option<Vec<LogRecord>>),
    Produce(Box<ProduceSubmission>),
    Read(ReadScope, ReadShard, TraceNotes),
    Peek(PeekShard),
    /// Asks whether the tail is within its bound.
    TailRoom(oneshot::Sender<Result<bool, NoRoom>>),
    Erase(Box<ErasureRequest>, oneshot::Sender<ErasureReply>),
    Durable(LogPosition),
    LogFailed(String),
    Snapshot(oneshot::Sender<()>),
    /// The snapshot writer wants the next piece of the snapshot.
    SnapshotPiece,
    /// The size in bytes of the snapshot that was written, or the error.
    SnapshotWritten(Result<u64, String>),
    RunsWritten(JobId, Box<Result<rewrite::JobResult, rewrite::JobError>>),
    /// There is more to do than fitted into a turn.
    Continue,
    Stop,
}

impl Message {
    /// Its name in the log of stalls.
    fn stall_cause(&self) -> &'static str {
        match self {
            Message::Produce(_) => "state machine: produce",
            Message::Read(..) | Message::Peek(_) => "state machine: read",
            Message::Durable(_) => "state machine: replies",
            Message::Snapshot(_) | Message::SnapshotPiece => "state machine: piece of a snapshot",
            Message::SnapshotWritten(_) => "state machine: freeing segments",
            _ => "state machine: command",
        }
    }
}

/// The role of a [`Host`], which decides where its messages go.
#[derive(Clone, Debug)]
enum Backend {
    Leader(Arc<Leader>),
    Replica(Arc<Replica>),
}

/// A handle to the host. Commands take effect in the order of their first poll.
#[derive(Clone, Debug)]
pub struct Host {
    backend: Backend,
    metrics: Arc<Metrics>,
    live: Arc<LiveState>,
    traced: TraceNotes,
}

impl Host {
    /// Returns a handle to the same host that records the stages of a traced request.
    pub(crate) fn traced(&self, notes: Arc<Notes>) -> Host {
        Host { traced: Some(notes), ..self.clone() }
    }

    /// Submits a command to the core. Its reply arrives when everything that the reply rests on is durable.
    ///
    /// # Errors
    /// The host is gone, or the log refuses a record.
    pub async fn submit<C: Command>(&self, command: C) -> Result<C::Reply, HostError> {
        let (caller, reply) = oneshot::channel();
        self.send(Message::Submit(Box::new(Submitted { command, caller }), self.asked()))?;
        reply.await.map_err(|_| HostError::Gone)?
    }

    /// Like [`Host::submit`], but builds the command from the state just before it runs. Unlike a read followed by a
    /// command, its order among other commands is fixed by its first poll. Also returns the second value from `make`.
    pub(crate) async fn submit_with<C: Command, T: Send + 'static>(
        &self,
        make: impl FnOnce(&Shard) -> (C, T) + Send + 'static,
    ) -> Result<(C::Reply, T), HostError> {
        let (caller, reply) = oneshot::channel();
        let (observer, seen) = oneshot::channel();
        let submission = LateSubmission(move |shard: &Shard| {
            let (command, seen) = make(shard);
            drop(observer.send(seen));
            Submitted { command, caller }
        });
        self.send(Message::Submit(Box::new(submission), self.asked()))?;
        let reply = reply.await.map_err(|_| HostError::Gone)??;
        Ok((reply, seen.await.map_err(|_| HostError::Gone)?))
    }

    /// Submits a command whose reply is not needed. A host that is gone ignores it.
    pub(crate) fn submit_detached(&self, command: impl Command) {
        let (caller, _) = oneshot::channel();
        let _ = self.send(Message::Submit(Box::new(Submitted { command, caller }), None));
    }

    /// Appoints or dismisses a witness. A host that is gone ignores it.
    pub(crate) fn change_witness(&self, command: WitnessCommand) {
        let _ = self.send(Message::Witness(Box::new(command)));
    }

    /// Notes that the witness of this term holds the records before the number `confirmed`, and waits until an early
    /// reply needs further ones. Fails if that term has ended.
    pub(crate) async fn next_shipment(&self, term: u64, confirmed: u64) -> Result<Shipment, HostError> {
        let (ship, shipment) = oneshot::channel();
        self.send(Message::WitnessPoll(WitnessPoll { term, confirmed, ship }))?;
        shipment.await.map_err(|_| HostError::Gone)
    }

    /// Gives a new leader the records of its predecessor's witness, or none if they are lost. If the state has a
    /// witness to recall, the host runs no command, timer or job before this call.
    pub(crate) fn append_recalled(&self, records: Option<Vec<LogRecord>>) -> Result<(), HostError> {
        self.send(Message::Recalled(records))
    }

    /// Submits a Produce to the core. Unlike [`Host::submit`], it waits for room in the tail of the log, and fails with
    /// [`NoRoom`] when the disk is full.
    ///
    /// # Errors
    /// The host is gone, or the log refuses a record.
    pub async fn produce(&self, produce: Produce) -> Result<Result<ProduceOutcome, NoRoom>, HostError> {
        self.produce_from(produce, BatchSender::default()).await
    }

    /// As [`Host::produce`], for the request of a client.
    pub(crate) async fn produce_from(
        &self,
        produce: Produce,
        sender: BatchSender,
    ) -> Result<Result<ProduceOutcome, NoRoom>, HostError> {
        let (caller, outcome) = oneshot::channel();
        let submission = ProduceSubmission { produce, caller, sender, sequel: None, traced: self.asked() };
        self.send(Message::Produce(Box::new(submission)))?;
        outcome.await.map_err(|_| HostError::Gone)?
    }

    /// As [`Host::produce`], followed by `command` in the same turn, so that both share one write of the log.
    pub(crate) async fn produce_then<C: Command>(
        &self,
        produce: Produce,
        command: C,
    ) -> Result<Result<(ProduceOutcome, C::Reply), NoRoom>, HostError> {
        let (caller, reply) = oneshot::channel();
        let sequel: Option<Box<dyn Submission>> = Some(Box::new(Submitted { command, caller }));
        let (caller, outcome) = oneshot::channel();
        let submission =
            ProduceSubmission { produce, caller, sender: BatchSender::default(), sequel, traced: None };
        self.send(Message::Produce(Box::new(submission)))?;
        let Ok(outcome) = outcome.await.map_err(|_| HostError::Gone)?? else { return Ok(Err(NoRoom)) };
        Ok(Ok((outcome, reply.await.map_err(|_| HostError::Gone)??)))
    }

    /// Reads the core's state. The result arrives once everything it depends on is durable.
    ///
    /// # Errors
    /// The host is gone.
    pub async fn read<R: Send + 'static>(
        &self,
        look: impl FnOnce(&Shard, Millis) -> R + Send + 'static,
    ) -> Result<R, HostError> {
        self.read_as(ReadScope::All, look).await
    }

    /// Like [`Host::read`], but only for topics, configuration, permissions and nodes. It does not wait for partition,
    /// transaction, group or offset records. Between turns it needs no lock, and `look` gets the time of the last turn.
    ///
    /// # Errors
    /// The host is gone.
    pub async fn read_catalog<R: Send + 'static>(
        &self,
        look: impl FnOnce(&Shard, Millis) -> R + Send + 'static,
    ) -> Result<R, HostError> {
        let mut look = Some(look);
        let seen = self.shared_shard().and_then(|shared| {
            shared.try_read(|view| Some(look.take_if(|_| view.may_show_catalog())?(&view.shard, view.now)))?
        });
        let Some(look) = look else { return seen.ok_or(HostError::Gone) };
        self.read_as(ReadScope::Catalog, look).await
    }

    /// Like [`Host::read`], but only for the catalog, log start offsets and data below the high watermarks. It
    /// completes even while the WAL is stalled.
    pub(crate) async fn read_bounds<R: Send + 'static>(
        &self,
        look: impl FnOnce(&Shard, Millis) -> R + Send + 'static,
    ) -> Result<R, HostError> {
        self.read_as(ReadScope::Bounds, look).await
    }

    /// Like [`Host::settled`], but while the WAL is stalled, it only waits for proof that no other node had taken over
    /// before the call.
    pub(crate) async fn confirm_leadership(&self) -> Result<(), HostError> {
        self.read_as(ReadScope::Nothing, |_, _| ()).await
    }

    async fn read_as<R: Send + 'static>(
        &self,
        scope: ReadScope,
        look: impl FnOnce(&Shard, Millis) -> R + Send + 'static,
    ) -> Result<R, HostError> {
        let (seen, arrived) = oneshot::channel();
        let look: ReadShard = Box::new(move |shard, now| {
            let result = look(shard, now);
            Box::new(move || drop(seen.send(result)))
        });
        self.send(Message::Read(scope, look, self.asked()))?;
        arrived.await.map_err(|_| HostError::Gone)
    }

    /// Reads the core's state without waiting for the disk. Use it only for data below the high watermarks, which is
    /// already durable. The closure may register a [`Watch`] on partitions that had too little data.
    ///
    /// # Errors
    /// The host is gone.
    pub async fn peek<R: Send + 'static>(
        &self,
        look: impl FnOnce(&Shard, Millis, &mut Watchers) -> R + Send + 'static,
    ) -> Result<R, HostError> {
        let (seen, arrived) = oneshot::channel();
        let traced = self.asked();
        self.send(Message::Peek(Box::new(move |shard, now, watchers| {
            let result = look(shard, now, watchers);
            reach(&traced, Stage::Judged);
            drop(seen.send(result));
        })))?;
        arrived.await.map_err(|_| HostError::Gone)
    }

    /// As [`Host::peek`], on this thread and in parallel with other readers. None if that is not possible at the
    /// moment; the caller then peeks.
    pub(crate) fn try_peek<R>(&self, look: impl FnOnce(&Shard, &Mutex<Watchers>) -> R) -> Option<R> {
        let shared = self.shared_shard()?;
        shared.try_read(|view| look(&view.shard, &shared.watchers))
    }

    /// Returns `None` for a traced request, which must go through messages so that its stages are recorded.
    fn shared_shard(&self) -> Option<&SharedShard> {
        match &self.backend {
            Backend::Leader(leader) if self.traced.is_none() => leader.shared_shard(),
            Backend::Leader(_) | Backend::Replica(_) => None,
        }
    }

    /// Waits until everything currently in the log is durable. The results of earlier peeks may then be sent to
    /// clients.
    ///
    /// # Errors
    /// The host is gone.
    pub async fn settled(&self) -> Result<(), HostError> {
        self.read(|_, _| ()).await
    }

    /// Writes a snapshot of the state once it is durable, so that the next start replays less. Returns when it is on
    /// disk.
    ///
    /// # Errors
    /// The host is gone.
    pub async fn snapshot(&self) -> Result<(), HostError> {
        let (done, written) = oneshot::channel();
        self.send(Message::Snapshot(done))?;
        written.await.map_err(|_| HostError::Gone)
    }

    /// Whether another node writes the log.
    pub fn is_replica(&self) -> bool {
        self.replica().is_some()
    }

    /// The replica, if another node writes the log. A replica takes no commands.
    pub(crate) fn replica(&self) -> Option<&Arc<Replica>> {
        match &self.backend {
            Backend::Replica(replica) => Some(replica),
            Backend::Leader(_) => None,
        }
    }

    /// The replicas that wait for a job; none on a replica.
    pub(crate) fn workers(&self) -> Option<&Workers> {
        match &self.backend {
            Backend::Leader(leader) => Some(&leader.workers),
            Backend::Replica(_) => None,
        }
    }

    /// Lets the tasks of this runtime write and sync their own commands while the log is idle. The runtime must have
    /// several threads.
    pub fn write_on(&self, runtime: &tokio::runtime::Handle) {
        if let Backend::Leader(leader) = &self.backend {
            leader.write_on(runtime);
        }
    }

    /// The settings that can be read without a command.
    pub(crate) fn settings(&self) -> &LiveSettings {
        &self.live.settings
    }

    /// The nodes that can be read without a command.
    pub(crate) fn cluster(&self) -> &ClusterView {
        &self.live.cluster
    }

    /// The doctor, the time and the signals for background tasks.
    pub(crate) fn live(&self) -> &LiveState {
        &self.live
    }

    /// The numbers of threads, by the settings that were in force when the host started.
    pub fn threads(&self) -> ThreadPlan {
        self.live.settings.threads
    }

    /// The metrics collected since startup.
    pub fn metrics(&self) -> &Metrics {
        &self.metrics
    }

    /// Asks the host to stop. It makes all appended records durable and sends the pending replies before its thread
    /// exits.
    pub fn stop(&self) {
        // If the host is gone, it has already stopped.
        let _ = self.send(Message::Stop);
    }

    /// Records that a traced request is about to call the host.
    fn asked(&self) -> TraceNotes {
        reach(&self.traced, Stage::Asked);
        self.traced.clone()
    }

    fn send(&self, message: Message) -> Result<(), HostError> {
        match &self.backend {
            Backend::Leader(leader) => leader.send(message),
            Backend::Replica(replica) => replica.handle(message),
        }
    }
}

fn reach(traced: &TraceNotes, stage: Stage) {
    if let Some(notes) = traced {
        notes.reach(stage);
    }
}
