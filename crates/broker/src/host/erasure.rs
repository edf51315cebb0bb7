//! Erases deleted records from all files. Freeing space is not enough for that: the records remain in the open segment,
//! in segments and runs that they share with live ones, and in files that are kept for reuse.
//!
//! ```text
//!   deletion ──delay──▶ ending the segment ──▶ rewriting what shares a file ──▶ freeing segments ──▶ remnants
//! ```
//! One pass covers all deletions before it. The log does not say whether a pass has finished, so each start has one.
//! docs/decisions/0026-deleted-records-are-erased-in-passes.md has the reasons.

use super::housekeeping::Housekeeping;
use ottla_core::Shard;
use ottla_core::maintenance::{ErasureGoal, Planner};
use ottla_store::{Log, RecoveryReport};
use ottla_types::erasure::ErasureStage;
use ottla_types::record::{LogRecord, PartitionRecord};
use ottla_types::{LogPosition, Millis, Offset};
use std::collections::BTreeMap;

/// How often a pass checks whether its current stage has finished.
const POLL_INTERVAL: Millis = Millis(50);
/// How often a pass asks for a snapshot while a dead segment remains, for example during a backup.
const SNAPSHOT_INTERVAL: Millis = Millis(60_000);
/// How long a pass lets a busy log overwrite the files that it reuses. Removing them and writing new ones would cost
/// the disk as much as several segments.
const REUSE_TIME: Millis = Millis(45_000);
/// A pass that fails is repeated no earlier than this.
const MIN_RETRY_DELAY: Millis = Millis(5000);
/// With a bucket, the time between passes as a multiple of the erase delay. Each pass fills a segment and may rewrite
/// whole runs.
const DELAYS_BETWEEN_BUCKET_PASSES: i64 = 30;
/// The positions of runs are thinned out when this many are known.
const MAX_RUN_POSITIONS: usize = 4096;

/// See [`ottla_types::erasure`].
#[derive(Debug)]
pub(crate) struct ErasureRequest {
    /// The topic, the partition, and the offset before which it must be compacted.
    pub(crate) ends: Vec<(String, i32, Offset)>,
    pub(crate) since: Option<LogPosition>,
    /// Only checks that the broker can erase from these partitions.
    pub(crate) validate_only: bool,
}

/// The stage, and whether the call has started any work. The error says why the records cannot be erased.
pub(crate) type ErasureReply = Result<(ErasureStage, bool), String>;

/// Deletions that no pass has picked up yet.
#[derive(Clone, Copy, Debug)]
struct Request {
    due: Millis,
    /// The end of the last segment that may contain the deleted records. `None` if an earlier pass has freed it.
    tail: Option<LogPosition>,
    /// The end of the log when a client last asked for this pass.
    asked_at: Option<LogPosition>,
}

#[derive(Clone, Copy, Debug)]
enum Stage {
    EndingSegment,
    Rewriting,
    /// Dead segments before `below` remain.
    Freeing {
        below: LogPosition,
        next_snapshot: Millis,
    },
    /// The files of the segments before `below` are being reused.
    Reusing {
        below: LogPosition,
        until: Millis,
    },
}

#[derive(Clone, Copy, Debug)]
struct Pass {
    tail: Option<LogPosition>,
    asked_at: Option<LogPosition>,
    stage: Stage,
    next_look: Millis,
    has_failed: bool,
}

/// What a pass works with.
pub(super) struct ErasureContext<'a> {
    pub(super) shard: &'a Shard,
    pub(super) log: &'a mut Log,
    pub(super) planner: &'a mut Planner,
    pub(super) housekeeping: &'a mut Housekeeping,
    /// The disk has no room for copies.
    pub(super) is_full: bool,
}

/// Decides when a pass begins, and takes it through its stages.
#[derive(Debug)]
pub(super) struct Erasure {
    /// `None` if erasure is disabled.
    delay: Option<Millis>,
    /// The log may contain deleted records up to this position. Set by a deletion, and cleared at the end of its turn.
    deleted: Option<LogPosition>,
    request: Option<Request>,
    pass: Option<Pass>,
    /// A pass has freed all segments before this position, except for the adopted ones, which are swept instead.
    freed_below: LogPosition,
    /// Maps a run to an upper bound on the original log positions of its batches and those of all lower-numbered runs.
    run_positions: BTreeMap<u64, LogPosition>,
    /// A client, a tombstone or retention has deleted something since the start.
    has_deleted: bool,
    not_before: Millis,
    /// The end of the log when a client last asked for a pass.
    last_asked_at: Option<LogPosition>,
    /// The same for the last such pass that has succeeded, and the time at which it ended.
    last_fulfilled: Option<(LogPosition, Millis)>,
}

impl Erasure {
    pub(super) fn new(shard: &Shard, recovered: &RecoveryReport) -> Erasure {
        let delay = shard.catalog().settings().erase_delay;
        let is_new_log = recovered.snapshot.is_none() && recovered.records == 0;
        Erasure {
            delay,
            deleted: (delay.is_some() && !is_new_log).then_some(recovered.end),
            request: None,
            pass: None,
            freed_below: LogPosition(0),
            run_positions: shard
                .partitions()
                .runs()
                .map(|(run, _)| run)
                .max()
                .map(|run| (run, recovered.end))
                .into_iter()
                .collect(),
            has_deleted: false,
            not_before: Millis(0),
            last_asked_at: None,
            last_fulfilled: None,
        }
    }

    /// Takes note of a record before it is applied.
    pub(super) fn note(&mut self, shard: &Shard, log: &Log, record: &LogRecord) {
        if self.delay.is_none() {
            return;
        }
        if let LogRecord::Partitions(PartitionRecord::PartsInstalled(installed)) = record {
            installed.parts.iter().for_each(|part| self.note_run(log, part.run));
        }
        let Some(deletion) = shard.partitions().deletion(shard.catalog(), record) else { return };
        let position_of =
            |run| self.run_positions.range(run..).next().map_or(log.end(), |(_, position)| *position);
        let originals = deletion.last_run.map_or(LogPosition(0), position_of);
        self.has_deleted = true;
        self.deleted = self.deleted.max(Some(if deletion.touches_tail { log.end() } else { originals }));
        self.deleted = self.deleted.max(deletion.last_in_log);
    }

    /// Takes note that compaction has applied tombstones. Older values of their keys may be anywhere in the log.
    pub(super) fn note_compaction(&mut self, log: &Log) {
        if self.delay.is_some() {
            self.has_deleted = true;
            self.deleted = Some(log.end());
        }
    }

    /// Makes a pass over the whole log due at once, because a client is waiting for it.
    pub(super) fn request_now(&mut self, now: Millis, log: &Log) {
        let end = log.end();
        let tail = Some(LogPosition(end.0.next_multiple_of(log.segment_size())));
        self.has_deleted = true;
        self.last_asked_at = Some(end);
        self.add_request(Request { due: now, tail, asked_at: Some(end) });
    }

    /// Whether a client has asked for a pass that covers the deletions before this position.
    pub(super) fn is_requested(&self, position: LogPosition) -> bool {
        self.last_asked_at >= Some(position)
    }

    /// When such a pass has ended.
    pub(super) fn end_of_pass_for(&self, position: LogPosition) -> Option<Millis> {
        self.last_fulfilled.filter(|(asked_at, _)| *asked_at >= position).map(|(_, ended)| ended)
    }

    fn note_run(&mut self, log: &Log, run: u64) {
        if self.run_positions.last_key_value().is_none_or(|(last, _)| *last < run) {
            if self.run_positions.len() >= MAX_RUN_POSITIONS {
                // A run without a position of its own takes that of the next one, which is later and therefore safe.
                self.run_positions =
                    std::mem::take(&mut self.run_positions).into_iter().skip(1).step_by(2).collect();
            }
            self.run_positions.insert(run, log.end());
        }
    }

    /// When [`Erasure::consider`] has something to do.
    pub(super) fn deadline(&self) -> Option<Millis> {
        let due = |request: Request| match request.asked_at {
            Some(_) => request.due,
            None => request.due.max(self.not_before),
        };
        self.pass.map(|pass| pass.next_look).or_else(|| self.request.map(due))
    }

    /// Whether [`Erasure::consider`] has something to do now.
    pub(super) fn is_due(&self, now: Millis) -> bool {
        self.deleted.is_some() || self.deadline().is_some_and(|deadline| deadline <= now)
    }

    pub(super) fn consider(&mut self, now: Millis, mut context: ErasureContext<'_>) {
        let Some(delay) = self.delay else { return };
        if let Some(position) = self.deleted.take() {
            let end = LogPosition(position.0.next_multiple_of(context.log.segment_size()));
            let tail = (end > self.freed_below).then_some(end);
            self.add_request(Request { due: now.after(delay), tail, asked_at: None });
        }
        if self.deadline().is_none_or(|deadline| now < deadline) {
            return;
        }
        if self.pass.is_none() && context.is_full {
            self.request.iter_mut().for_each(|request| request.due = now.after(MIN_RETRY_DELAY));
        } else if let Some(pass) = self.pass.or_else(|| self.begin(now, delay, context.log)) {
            self.pass = self.advance(now, Pass { next_look: now.after(POLL_INTERVAL), ..pass }, &mut context);
        }
    }

    fn add_request(&mut self, new: Request) {
        let old = self.request.unwrap_or(new);
        self.request = Some(Request {
            due: old.due.min(new.due),
            tail: old.tail.max(new.tail),
            asked_at: old.asked_at.max(new.asked_at),
        });
    }

    fn begin(&mut self, now: Millis, delay: Millis, log: &Log) -> Option<Pass> {
        let Request { tail, asked_at, .. } = self.request.take()?;
        if self.has_deleted && log.reader().has_bucket() {
            self.not_before = now.after(Millis(delay.0 * DELAYS_BETWEEN_BUCKET_PASSES));
        }
        Some(Pass { tail, asked_at, stage: Stage::EndingSegment, next_look: now, has_failed: false })
    }

    /// Returns none when the pass has ended.
    fn advance(&mut self, now: Millis, mut pass: Pass, context: &mut ErasureContext<'_>) -> Option<Pass> {
        let partitions = context.shard.partitions();
        let log = &mut *context.log;
        let size = log.segment_size();
        match pass.stage {
            Stage::EndingSegment if pass.tail.is_some_and(|tail| !log.advance_to(tail)) => {}
            Stage::EndingSegment => {
                context.planner.begin_erasure(
                    now,
                    ErasureGoal {
                        tail_below: pass.tail,
                        objects: pass.tail.iter().flat_map(|_| partitions.objects()).collect(),
                    },
                );
                pass.stage = Stage::Rewriting;
            }
            Stage::Rewriting => {
                if context.planner.segment_awaiting_snapshots().is_some() {
                    context.housekeeping.look_for_dead_segments();
                }
                if let Some(has_succeeded) = context.planner.take_erasure_outcome() {
                    let segment = log.segment_of(LogPosition(log.durable().0.saturating_sub(1)));
                    pass.stage = Stage::Freeing { below: LogPosition(segment * size), next_snapshot: now };
                    pass.has_failed = !has_succeeded;
                }
            }
            Stage::Freeing { below, next_snapshot } => {
                let starts = log.segments().into_iter().map(|segment| LogPosition(segment * size));
                let is_dead = |start: LogPosition| !partitions.needs_log(start, LogPosition(start.0 + size));
                if log.knows_all_segments() && !starts.take_while(|start| *start < below).any(is_dead) {
                    pass.stage = Stage::Reusing { below, until: now.after(REUSE_TIME) };
                    return self.advance(now, pass, context);
                }
                if next_snapshot <= now {
                    context.housekeeping.look_for_dead_segments();
                    pass.stage = Stage::Freeing { below, next_snapshot: now.after(SNAPSHOT_INTERVAL) };
                }
            }
            Stage::Reusing { below, until } if now < until && log.is_overwriting_remnants(below) => {}
            Stage::Reusing { below, .. } => {
                log.erase_remnants(below);
                self.finish(now, pass, log);
                if let Some(due) = context.planner.end_of_erasure_grace() {
                    self.add_request(Request { due, tail: None, asked_at: None });
                }
                return None;
            }
        }
        Some(pass)
    }

    fn finish(&mut self, now: Millis, pass: Pass, log: &Log) {
        if pass.has_failed {
            tracing::warn!("deleted records remain in files because a job failed; it will be retried");
            let due = now.after(self.delay.unwrap_or_default().max(MIN_RETRY_DELAY));
            return self.add_request(Request { due, tail: pass.tail, asked_at: pass.asked_at });
        }
        self.freed_below = self.freed_below.max(pass.tail.unwrap_or(self.freed_below));
        self.last_fulfilled = pass.asked_at.map(|asked_at| (asked_at, now)).or(self.last_fulfilled);
        if self.has_deleted && log.keeps_history() {
            log.report_when_freed(
                "erasure pass complete: records deleted before it began remain only in the history",
            );
        } else if self.has_deleted {
            log.report_when_freed("erasure pass complete: records deleted before it began have been erased");
        }
    }
}
