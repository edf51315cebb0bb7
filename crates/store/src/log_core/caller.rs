//! While requests arrive one at a time, the thread that appends a record also writes and syncs it. That saves two
//! hand-overs between threads, each of which wakes a processor from its sleep.
//!
//! That thread reads no requests meanwhile, which would prevent group commit. So callers write only after a series of
//! groups that were fast and during which nothing was appended, and some groups still go to the writer thread to find
//! out whether that has changed. The writer thread also notices a caller that the disk holds up.

use super::LogCore;
use std::sync::{Arc, Weak};
use std::time::Duration;

/// Callers write after this many solitary groups in a row.
const SOLITARY_GROUPS: u32 = 8;
/// One of this many groups still goes to the writer thread.
const PROBE_INTERVAL: u32 = 16;
/// A group that takes longer ends the series.
pub(super) const SLOW_WRITE: Duration = Duration::from_millis(2);
/// How often the writer thread looks at the callers, as long as they write.
const WATCH_INTERVAL: Duration = Duration::from_millis(10);

/// Runs on the writer thread, with the log's lock, when a caller has been writing for [`WATCH_INTERVAL`].
type StallHandler = Arc<dyn Fn() + Send + Sync>;

/// A part of the log's state.
#[derive(Default)]
pub(crate) struct Callers {
    /// A caller will write the next group, or is writing it. The writer thread takes none.
    pub(crate) is_writing: bool,
    /// The length of the current series.
    pub(super) solitary_groups: u32,
    /// How often callers have begun to write.
    turns: u64,
    /// The turns when the writer thread looked last; none while it sleeps without a limit.
    watched_turns: Option<u64>,
    on_stall: Option<StallHandler>,
}

impl std::fmt::Debug for Callers {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Callers").field("is_writing", &self.is_writing).finish_non_exhaustive()
    }
}

impl Callers {
    /// For the writer thread before it sleeps: how long it may do so.
    pub(super) fn watch(&mut self) -> Option<Duration> {
        let has_moved = self.watched_turns != Some(self.turns);
        if self.is_writing && !has_moved {
            self.on_stall.iter().for_each(|on_stall| on_stall());
        }
        let is_active = self.is_writing || (has_moved && self.solitary_groups >= SOLITARY_GROUPS);
        self.watched_turns = is_active.then_some(self.turns);
        is_active.then_some(WATCH_INTERVAL)
    }
}

/// Lets a thread write what it appends. It does not keep the log open.
#[derive(Clone, Debug)]
pub struct CallerWriter {
    core: Weak<LogCore>,
}

/// Hands the log back to the writer thread, also after a panic.
struct Turn(Arc<LogCore>);

impl Drop for Turn {
    fn drop(&mut self) {
        let mut state = self.0.lock();
        state.callers.is_writing = false;
        if state.kicked.is_some() || !state.closed.is_empty() || state.stop {
            self.0.wake_writer(&state);
        }
    }
}

impl CallerWriter {
    pub(crate) fn new(core: &Arc<LogCore>) -> CallerWriter {
        CallerWriter { core: Arc::downgrade(core) }
    }

    /// Sets what happens when the disk holds up a caller, so that another thread takes over its work. The handler must
    /// not block, and must not call the log.
    pub fn on_stall(&self, handler: impl Fn() + Send + Sync + 'static) {
        if let Some(core) = self.core.upgrade() {
            core.lock().callers.on_stall = Some(Arc::new(handler));
        }
    }

    /// Runs `append`, which may append records and kick the log. If the log was idle, this thread then writes them and
    /// runs the log's callback. Otherwise the writer thread does.
    pub fn write_after<T>(&self, append: impl FnOnce() -> T) -> T {
        let turn = self.core.upgrade().filter(|core| core.begin_turn()).map(Turn);
        let result = append();
        if let Some(Turn(core)) = &turn {
            let mut state = core.lock();
            let is_due = state.failed.is_none() && core.spacing_delay(&state).is_none();
            let group = if is_due { core.take_group(&mut state) } else { None };
            drop(state);
            group.into_iter().for_each(|group| core.write_timed(group));
        }
        result
    }
}

impl LogCore {
    fn begin_turn(&self) -> bool {
        let mut state = self.lock();
        let series = state.callers.solitary_groups;
        let is_idle = state.writer_waits && state.open.is_none() && state.closed.is_empty() && !state.stop;
        if !is_idle
            || state.callers.is_writing
            || series < SOLITARY_GROUPS
            || series.is_multiple_of(PROBE_INTERVAL)
        {
            return false;
        }
        state.callers.is_writing = true;
        state.callers.turns += 1;
        if state.callers.watched_turns.is_none() {
            self.work.notify_one();
        }
        true
    }
}
