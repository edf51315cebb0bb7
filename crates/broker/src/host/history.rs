//! Keeps the history of `ottla.history.ms`: marks the time in the log, asks for checkpoints, and lets them expire.
//!
//! Checkpoints age by the steady clock, and a stop counts as one interval between them at most. So neither a wrong
//! wall clock nor a long stop after a mistake ends the history.

use super::housekeeping::Housekeeping;
use ottla_core::Shard;
use ottla_store::{AppendError, Log};
use ottla_types::Millis;
use ottla_types::record::{LogRecord, TimeMarked};
use std::ops::RangeInclusive;

/// A restore replays one such part of the window, and storage is kept for that much longer than the window.
const CHECKPOINTS_PER_WINDOW: i64 = 16;
const MIN_CHECKPOINT_INTERVAL: Millis = Millis(1000);
/// The bounds of the time between two looks at the checkpoints.
const LOOK_INTERVAL: RangeInclusive<Millis> = Millis(250)..=Millis(10_000);

#[derive(Clone, Copy, Debug)]
enum Stage {
    /// Nothing is added or given up. A command without the broker's settings stays here.
    Idle,
    /// The setting is 0, and the history of an earlier start is being deleted.
    Ending,
    /// `origin` is the steady time at which [`ottla_store::Checkpoint::elapsed`] was 0.
    Running { window: Millis, origin: Millis },
}

#[derive(Debug)]
pub(super) struct HistoryTimer {
    stage: Stage,
    next_look: Millis,
    /// The wall time of this turn. None if the log has no history.
    wall: Option<Millis>,
    /// The time of the last mark of this process.
    marked: Option<Millis>,
}

impl HistoryTimer {
    /// Call this before any storage is released.
    pub(super) fn new(now: Millis, shard: &Shard, log: &Log, is_offline: bool) -> HistoryTimer {
        let stage = match shard.catalog().settings().history {
            _ if is_offline || log.is_in_memory() => Stage::Idle,
            Some(window) => begin(now, window, shard, log),
            None if !log.keeps_history() && log.end_history() => Stage::Idle,
            None => {
                tracing::warn!(
                    "ottla.history.ms is 0, so the history kept before this restart is being deleted"
                );
                log.end_history();
                Stage::Ending
            }
        };
        HistoryTimer {
            stage,
            next_look: now,
            wall: log.keeps_history().then(|| shard.wall(now)),
            marked: None,
        }
    }

    /// Whether released storage is kept for the history.
    pub(super) fn is_kept(&self) -> bool {
        self.wall.is_some()
    }

    pub(super) fn begin_turn(&mut self, now: Millis, shard: &Shard, housekeeping: &mut Housekeeping) {
        if let Some(wall) = &mut self.wall {
            *wall = shard.wall(now);
            if let Stage::Running { origin, .. } = self.stage {
                housekeeping.set_history_time(*wall, now.since(origin));
            }
        }
    }

    /// Call this before each record. The time is constant in a turn, so a mark never divides a step.
    #[inline]
    pub(super) fn mark_time(&mut self, log: &mut Log) -> Result<(), AppendError> {
        if let Some(at) = self.wall
            && self.marked != self.wall
        {
            log.append(&LogRecord::TimeMarked(TimeMarked { at }))?;
            self.marked = self.wall;
        }
        Ok(())
    }

    /// When [`HistoryTimer::consider`] has something to do.
    pub(super) fn deadline(&self) -> Option<Millis> {
        matches!(self.stage, Stage::Ending | Stage::Running { .. }).then_some(self.next_look)
    }

    /// Call this after the last step of a turn.
    #[inline]
    pub(super) fn consider(
        &mut self,
        now: Millis,
        shard: &Shard,
        log: &Log,
        housekeeping: &mut Housekeeping,
    ) {
        if !matches!(self.stage, Stage::Idle) && self.next_look <= now {
            self.look(now, shard, log, housekeeping);
        }
    }

    fn look(&mut self, now: Millis, shard: &Shard, log: &Log, housekeeping: &mut Housekeeping) {
        match self.stage {
            Stage::Idle => {}
            Stage::Ending if log.end_history() && !housekeeping.is_checkpoint_under_way() => {
                self.stage = Stage::Idle
            }
            Stage::Ending => self.next_look = now.after(*LOOK_INTERVAL.start()),
            Stage::Running { window, origin } => {
                let interval = checkpoint_interval(window);
                let elapsed = now.since(origin);
                self.next_look = now.after(Millis(interval.0 / 4).min(*LOOK_INTERVAL.end()));
                log.expire_history(elapsed.since(window));
                let is_due = log.last_checkpoint().is_none_or(|last| {
                    let precedes_archive = last.position < log.reader().archive_start().0;
                    elapsed.since(last.elapsed) >= interval || shard.wall(now) < last.wall || precedes_archive
                });
                if is_due && housekeeping.request_checkpoint() {
                    // Each checkpoint needs a position of its own, also in an idle log.
                    log.mark();
                }
            }
        }
        self.wall = log.keeps_history().then(|| shard.wall(now));
        self.begin_turn(now, shard, housekeeping);
    }
}

fn checkpoint_interval(window: Millis) -> Millis {
    Millis(window.0 / CHECKPOINTS_PER_WINDOW).max(MIN_CHECKPOINT_INTERVAL)
}

fn begin(now: Millis, window: Millis, shard: &Shard, log: &Log) -> Stage {
    log.begin_history();
    let elapsed = log.last_checkpoint().map_or(Millis(0), |last| {
        last.elapsed.after(shard.wall(now).since(last.wall).clamp(Millis(0), checkpoint_interval(window)))
    });
    Stage::Running { window, origin: now.since(elapsed) }
}
