//! The runs that may still be merged, and the choice of the next window of them.
//!
//! A log is written and expires in time order, so only runs of one class that are neighbours in time are merged. The
//! runs of one flush form a *generation* of level 0. Consecutive generations form a *window*, and the runs that a
//! window is merged into form one generation of the next level.
//!
//! ```text
//!   level 0   32 flushes ──merge──▶ level 1   64 windows ──merge──▶ level 2, which stays
//! ```
//! So a byte is merged at most twice, however much is stored.

use crate::partitions::RetentionClass;
use ottla_types::{Millis, debug_check};
use std::collections::BTreeMap;

/// Generations of this level are merged only when the part index is short of memory.
const FINAL_LEVEL: u8 = 2;
/// The generations in a full window of level 1.
const SECOND_FAN_IN: usize = 64;
/// A window that is closed before it is full is merged only if it has this many generations.
const MIN_FAN_IN: usize = 8;
/// A window spans at most this fraction of the retention, because a part is deleted only when all of it has expired.
const WINDOWS_PER_RETENTION: i64 = 8;

/// A place in the order of merging.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Generation {
    pub(super) level: u8,
    /// When its oldest records were flushed.
    pub(super) flushed: Millis,
    /// Tells apart generations of the same time.
    pub(super) sequence: u64,
}

/// Consecutive generations that are due to be merged.
#[derive(Debug)]
pub(super) struct Window {
    pub(super) first: Generation,
    pub(super) generations: usize,
    pub(super) runs: Vec<u64>,
}

/// When a window is due.
#[derive(Clone, Copy, Debug)]
pub(super) struct WindowRules {
    pub(super) now: Millis,
    /// `ottla.runs.max`.
    pub(super) unmerged_runs: usize,
    /// The part index is short of memory, so fewer parts are worth more writing.
    pub(super) is_crowded: bool,
}

impl WindowRules {
    fn fan_in(&self, level: u8) -> usize {
        let usual = match level {
            0 => (self.unmerged_runs / 4).max(2),
            1..FINAL_LEVEL => SECOND_FAN_IN,
            _ => usize::MAX,
        };
        if self.is_crowded { usual.min(MIN_FAN_IN) } else { usual }
    }
}

/// The generations of one class and level, with the bytes of each of their runs.
#[derive(Debug, Default)]
struct Queue {
    generations: BTreeMap<Generation, BTreeMap<u64, u64>>,
    runs: usize,
    bytes: u64,
}

impl Queue {
    fn pop(&mut self) -> impl Iterator<Item = u64> + use<> {
        let runs = self.generations.pop_first().map(|(_, runs)| runs).unwrap_or_default();
        self.runs -= runs.len();
        self.bytes -= runs.values().sum::<u64>();
        runs.into_keys()
    }

    /// The first generation and the length of a window that is due. Drops generations that will never be in one.
    fn due(&mut self, now: Millis, retention: Millis, fan_in: usize) -> Option<(Generation, usize)> {
        let span = Millis(retention.0 / WINDOWS_PER_RETENTION);
        loop {
            let first = *self.generations.keys().next()?;
            let age = now.since(first.flushed);
            if age <= span && self.generations.len() < fan_in {
                return None;
            }
            let within = self.generations.keys().take_while(|next| next.flushed.since(first.flushed) <= span);
            let length = within.take(fan_in).count();
            let expires_soon = age.0 > retention.0 / 2;
            if !expires_soon && length >= fan_in.min(MIN_FAN_IN) {
                return Some((first, length));
            }
            drop(self.pop());
        }
    }
}

#[derive(Debug, Default)]
pub(super) struct Windows {
    queues: BTreeMap<(u8, RetentionClass), Queue>,
}

fn key(class: RetentionClass, level: u8) -> (u8, RetentionClass) {
    // The runs of a flush mix the topics of a coarse class.
    (level, if level == 0 { RetentionClass { exact: None, ..class } } else { class })
}

impl Windows {
    pub(super) fn insert(&mut self, class: RetentionClass, generation: Generation, run: u64, bytes: u64) {
        let queue = self.queues.entry(key(class, generation.level)).or_default();
        let earlier = queue.generations.entry(generation).or_default().insert(run, bytes);
        debug_check!(earlier.is_none(), "run {run} is queued twice");
        queue.runs += 1;
        queue.bytes += bytes;
    }

    /// Does nothing if the run has left its queue already.
    pub(super) fn remove(&mut self, class: RetentionClass, generation: Generation, run: u64) {
        let Some(queue) = self.queues.get_mut(&key(class, generation.level)) else { return };
        let Some(runs) = queue.generations.get_mut(&generation) else { return };
        let Some(bytes) = runs.remove(&run) else { return };
        if runs.is_empty() {
            queue.generations.remove(&generation);
        }
        queue.runs -= 1;
        queue.bytes -= bytes;
    }

    /// Takes the oldest window that is due, among the levels that `is_open` accepts.
    pub(super) fn take_due(&mut self, rules: WindowRules, is_open: impl Fn(u8) -> bool) -> Option<Window> {
        self.queues.retain(|_, queue| queue.runs > 0);
        let unmerged = || self.queues.iter().take_while(|((level, _), _)| *level == 0);
        let has_too_many = unmerged().map(|(_, queue)| queue.runs).sum::<usize>() > rules.unmerged_runs;
        let longest = unmerged().map(|(_, queue)| queue.generations.len()).max().unwrap_or(0);
        let due = self.queues.iter_mut().filter_map(|((level, class), queue)| {
            if !is_open(*level) || (*level >= FINAL_LEVEL && !rules.is_crowded) {
                return None;
            }
            let mut fan_in = rules.fan_in(*level);
            if *level == 0 && has_too_many {
                fan_in = fan_in.min(longest.max(2));
            }
            let (first, length) = queue.due(rules.now, class.shortest_retention(), fan_in)?;
            Some((first, length, queue))
        });
        let (first, generations, queue) = due.min_by_key(|(first, ..)| *first)?;
        let runs = (0..generations).flat_map(|_| queue.pop()).collect();
        Some(Window { first, generations, runs })
    }

    /// The bytes in queues that hold a full window.
    pub(super) fn due_bytes(&self, rules: WindowRules) -> u64 {
        let full =
            self.queues.iter().filter(|((level, _), queue)| queue.generations.len() >= rules.fan_in(*level));
        full.map(|(_, queue)| queue.bytes).sum()
    }
}
