//! What the planner knows about each run, beyond its live parts: its size, its losses, its damage and who reads it.

use super::classes::Classes;
use super::job::{PartPlace, RunSize};
use super::limits::Storage;
use super::windows::{Generation, Windows};
use crate::partitions::{RetentionClass, RunUse};
use crate::shard::Shard;
use ottla_types::record::RunPart;
use ottla_types::{Millis, TopicId, debug_check};
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

/// A run whose parts have this size on average is not merged. Readers and the index would gain little.
const LARGE_PART_BYTES: u64 = 8 << 20;
/// On a disk, parts of this size are already read at the device's full speed, and a merge would only save memory.
const READABLE_PART_BYTES: u64 = 256 << 10;
/// Up to this many parts, that memory is not worth moving their bytes across the device twice more.
const AFFORDABLE_PARTS: u64 = 512 << 10;

#[derive(Debug)]
pub(super) struct RunState {
    /// None for a run from before the start, until it has been surveyed.
    pub(super) size: Option<RunSize>,
    /// The exact class of its first part; none if it never had a live one.
    pub(super) class: Option<RetentionClass>,
    pub(super) generation: Generation,
    /// How many copies have it as an input. Each of them would release it in the end.
    pub(super) copies: u32,
    /// The ranges that have been punched, in order.
    pub(super) holes: Vec<Range<u64>>,
}

/// The dead parts that a run's file still contains.
#[derive(Debug, Default)]
pub(super) struct Losses {
    pub(super) since: Millis,
    pub(super) bytes: u64,
    pub(super) topics: BTreeSet<TopicId>,
    /// Some of them were dead before the planner knew the run, so they may belong to any topic.
    pub(super) has_unknown: bool,
}

#[derive(Debug, Default)]
pub(super) struct RunTable {
    has_bucket: bool,
    states: BTreeMap<u64, RunState>,
    pub(super) windows: Windows,
    pub(super) losses: BTreeMap<u64, Losses>,
    /// Runs that may have become dead or sparse since they were last reviewed.
    pub(super) changed: BTreeSet<u64>,
    pub(super) unsurveyed: BTreeSet<u64>,
    claimed: BTreeSet<u64>,
    damaged: BTreeSet<PartPlace>,
}

impl RunTable {
    pub(super) fn new(storage: Storage) -> RunTable {
        RunTable { has_bucket: storage.has_bucket, ..RunTable::default() }
    }

    pub(super) fn len(&self) -> usize {
        self.states.len()
    }

    pub(super) fn get(&self, run: u64) -> Option<&RunState> {
        self.states.get(&run)
    }

    pub(super) fn get_mut(&mut self, run: u64) -> Option<&mut RunState> {
        self.states.get_mut(&run)
    }

    /// Adds a run whose parts have all been installed or refused.
    pub(super) fn insert(&mut self, shard: &Shard, classes: &Classes, run: u64, generation: Generation) {
        let first = shard.partitions().parts_of_run(run).next();
        let topic = first.and_then(|(at, _)| shard.catalog().stored_topic(at.topic));
        let class = topic.map(|topic| classes.exact(topic));
        let state = RunState { size: None, class, generation, copies: 0, holes: Vec::new() };
        let earlier = self.states.insert(run, state);
        debug_check!(earlier.is_none(), "run {run} was written twice");
        self.unsurveyed.insert(run);
    }

    pub(super) fn set_size(&mut self, now: Millis, run: u64, size: RunSize, live: RunUse) {
        let Some(state) = self.states.get_mut(&run) else { return };
        debug_check!(live.parts <= size.parts, "run {run} has more live parts than it was written with");
        state.size = Some(size);
        self.unsurveyed.remove(&run);
        if live.parts < size.parts || live.parts == 0 {
            let losses = self.losses_of(now, run);
            losses.bytes = size.end.saturating_sub(live.bytes);
            losses.has_unknown = true;
        }
    }

    /// Moves a run to a generation, where it waits for a merge if its parts are small.
    pub(super) fn enqueue(&mut self, shard: &Shard, run: u64, generation: Generation) {
        let Some(state) = self.states.get_mut(&run) else { return };
        let Some((class, live)) = state.class.zip(shard.partitions().run(run)) else { return };
        self.windows.remove(class, state.generation, run);
        state.generation = generation;
        let is_affordable =
            !self.has_bucket && shard.partitions().run_parts() < AFFORDABLE_PARTS && !is_crowded(shard);
        if live.bytes / live.parts < if is_affordable { READABLE_PART_BYTES } else { LARGE_PART_BYTES } {
            self.windows.insert(class, generation, run, live.bytes);
        }
    }

    pub(super) fn remove(&mut self, run: u64) {
        debug_check!(!self.claimed.contains(&run), "run {run} is removed while a job reads it");
        if let Some(RunState { class: Some(class), generation, .. }) = self.states.remove(&run) {
            self.windows.remove(class, generation, run);
        }
        self.losses.remove(&run);
        self.unsurveyed.remove(&run);
        self.damaged.retain(|place| place.run != run);
    }

    /// Notes that a partition of `topic` releases a part.
    pub(super) fn note_loss(&mut self, now: Millis, topic: TopicId, part: &RunPart) {
        let losses = self.losses_of(now, part.run);
        losses.bytes += part.bytes;
        losses.topics.insert(topic);
    }

    fn losses_of(&mut self, now: Millis, run: u64) -> &mut Losses {
        self.changed.insert(run);
        self.losses.entry(run).or_insert_with(|| Losses { since: now, ..Losses::default() })
    }

    /// Whether a job reads the run, or is still installing its parts.
    pub(super) fn is_busy(&self, run: u64) -> bool {
        self.claimed.contains(&run) || !self.states.contains_key(&run)
    }

    pub(super) fn claim(&mut self, runs: &BTreeSet<u64>) {
        debug_check!(self.claimed.is_disjoint(runs), "two jobs read the same run");
        self.claimed.extend(runs);
    }

    pub(super) fn release(&mut self, runs: &BTreeSet<u64>) {
        for run in runs {
            self.claimed.remove(run);
            // A review passes over a claimed run.
            if self.losses.contains_key(run) {
                self.changed.insert(*run);
            }
        }
    }

    /// No job reads this place again. The other parts of its run can still be moved out.
    pub(super) fn quarantine(&mut self, place: PartPlace) {
        self.damaged.insert(place);
        if place == PartPlace::metadata(place.run) {
            self.unsurveyed.remove(&place.run);
        }
    }

    /// An adopted part has no run whose removal would end its quarantine.
    pub(super) fn forget_damage(&mut self, part: &RunPart) {
        self.damaged.remove(&PartPlace::of(part));
    }

    pub(super) fn is_damaged(&self, place: PartPlace) -> bool {
        self.damaged.contains(&place)
    }

    pub(super) fn quarantined(&self) -> Vec<u64> {
        let mut runs: Vec<u64> = self.damaged.iter().map(|place| place.run).collect();
        runs.dedup();
        runs
    }
}

/// Whether the part index is short of memory.
pub(super) fn is_crowded(shard: &Shard) -> bool {
    shard.partitions().bytes() > shard.catalog().settings().memory.state / 2
}
