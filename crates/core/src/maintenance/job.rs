//! What the planner asks the host to do, and what the host reports back.

use super::budget::JobCost;
use super::limits::Limits;
use super::survivors::Survivor;
use super::waste::{HolePolicy, Waste};
use crate::compaction::{Compactable, PassState};
use crate::partitions::{Install, MergeRange, TailRange};
use ottla_types::record::{AbortedTransaction, RunPart, StoredBatch};
use ottla_types::{LogPosition, Millis, TopicId, TopicPartition};
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

/// An instruction to the host.
#[derive(Debug)]
pub enum Action {
    /// Run the job, install its parts, and then call [`super::Planner::finish`].
    Start(Box<Job>),
    /// Remove these runs once the log is durable up to its present end.
    RemoveRuns(Vec<u64>),
    /// Free a range of a run once the log is durable up to its present end.
    Punch(u64, Range<u64>),
    /// Poll again soon: there is more to plan than fits into one turn.
    Continue,
}

/// Identifies a job. A later job has a larger id.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct JobId(pub u64);

/// The purpose of a job, as metrics show it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum JobKind {
    /// Adopts the tail of the log, or copies it into runs.
    Flush,
    /// Joins small parts into larger ones.
    Merge,
    /// Keeps the last record of each key.
    Compaction,
    /// Frees dead space in runs and in segments with adopted batches.
    Reclaim,
    /// Removes deleted records from files that they share with live ones.
    Erasure,
}

impl JobKind {
    /// Every kind.
    pub const ALL: [JobKind; 5] =
        [JobKind::Flush, JobKind::Merge, JobKind::Compaction, JobKind::Reclaim, JobKind::Erasure];
}

/// A bounded piece of background work.
#[derive(Debug)]
pub struct Job {
    /// The id to report its end under.
    pub id: JobId,
    /// Its purpose.
    pub kind: JobKind,
    /// Its planned size.
    pub cost: JobCost,
    /// The memory that it may read into, in bytes.
    pub memory_bytes: u64,
    /// If its batches in the log have at most this many bytes, it may hold them all at once.
    pub log_memory_bytes: u64,
    /// Its output may fit only with [`super::Conditions::reserve_bytes`].
    pub borrows_reserve: bool,
    /// What it does.
    pub task: Task,
}

/// What a job does. Ranges are sorted by class, partition and offset, and each class gets a run of its own.
#[derive(Debug)]
pub enum Task {
    /// Copy batches from the log or from data objects into runs.
    Tail(Vec<TailRange>),
    /// Write the index of a segment.
    Adopt(Adoption),
    /// Erase the dead batches of an adopted segment in place.
    Sweep(Sweep),
    /// Copy the live batches of an adopted segment into runs.
    Evacuate(Evacuation),
    /// Rebuild the index of an adopted segment from its records.
    RepairIndex(IndexRepair),
    /// Copy parts into new runs.
    Merge(Vec<MergeRange>),
    /// Make a whole compaction pass over each partition.
    Compact(Compaction),
    /// Add the keys of a range to a pass that takes several jobs.
    CollectKeys(Box<CompactionStep>),
    /// Compact a range with the keys that the pass has collected.
    Clean(Box<CompactionStep>),
    /// Read the sizes of these runs from their footers.
    Survey(Vec<u64>),
    /// Search the tables of these runs for parts that begin at none of these places.
    FindDeadParts(BTreeMap<u64, BTreeSet<u64>>),
}

impl Task {
    /// Whether it copies batches out of segments that it then leaves empty.
    pub(super) fn empties_segments(&self) -> bool {
        matches!(self, Task::Tail(_) | Task::Evacuate(_))
    }

    /// The range of the log that the task depends on, if any.
    pub(super) fn log_range(&self, limits: &Limits) -> Option<Range<LogPosition>> {
        let of_part = |part: &RunPart| {
            part.adopted().map(|place| limits.segment(place.segments().start).start.0..place.end.0)
        };
        match self {
            Task::Tail(ranges) => {
                hull(ranges.iter().flat_map(|range| &range.batches).filter_map(StoredBatch::log_range))
            }
            Task::Merge(ranges) => hull(ranges.iter().flat_map(|range| &range.parts).filter_map(of_part)),
            Task::Adopt(adoption) => {
                hull(adoption.installs.iter().flat_map(|install| &install.parts).filter_map(of_part))
            }
            Task::Sweep(sweep) => Some(limits.segment(sweep.segment)),
            // These two also read the indexes of the parts' other segments.
            Task::Evacuate(evacuation) => {
                hull(evacuation.survivors.iter().map(Survivor::part).filter_map(of_part))
            }
            Task::RepairIndex(repair) => hull(repair.parts.iter().map(|live| &live.part).filter_map(of_part)),
            Task::Compact(_)
            | Task::CollectKeys(_)
            | Task::Clean(_)
            | Task::Survey(_)
            | Task::FindDeadParts(_) => None,
        }
    }
}

fn hull(ranges: impl Iterator<Item = Range<u64>>) -> Option<Range<LogPosition>> {
    let all = ranges.reduce(|all, one| all.start.min(one.start)..all.end.max(one.end))?;
    Some(LogPosition(all.start)..LogPosition(all.end))
}

/// The content of a segment's index, and the parts to install once that is durable.
#[derive(Debug, Default)]
pub struct Adoption {
    /// The segment's number.
    pub segment: u64,
    /// The batches and markers that it adds to each part, by the start of the part.
    pub batches: BTreeMap<LogPosition, Vec<StoredBatch>>,
    /// The positions of all its other batches, in order. Neighbours form one range.
    pub others: Vec<Range<u64>>,
    /// The new and the grown parts.
    pub installs: Vec<Install>,
}

/// What has to stay in an adopted segment.
#[derive(Debug)]
pub struct Sweep {
    /// The segment's number.
    pub segment: u64,
    /// The start of each live part that spans it.
    pub live: BTreeSet<LogPosition>,
    /// No state from this position on refers to any other batch in it.
    pub position: LogPosition,
    /// Which dead stretches become holes.
    pub holes: HolePolicy,
    /// If the waste is excessive, the sweep erases nothing, because an evacuation follows.
    pub may_evacuate: bool,
}

/// The parts that have to leave a segment.
#[derive(Debug)]
pub struct Evacuation {
    /// The segment's number.
    pub segment: u64,
    /// By class and partition.
    pub survivors: Vec<Survivor>,
}

/// What the new index of a segment has to list.
#[derive(Debug)]
pub struct IndexRepair {
    /// The segment's number.
    pub segment: u64,
    /// The live parts that span it.
    pub parts: Vec<RepairedPart>,
    /// No state from this position on refers to any other batch in it.
    pub position: LogPosition,
}

/// A part whose batches are looked for in a segment.
#[derive(Debug)]
pub struct RepairedPart {
    /// Its partition.
    pub partition: TopicPartition,
    /// The part.
    pub part: RunPart,
    /// Consumers need the markers of these, even if their records are gone.
    pub aborted: Vec<AbortedTransaction>,
}

/// The result of [`Task::Sweep`].
#[derive(Clone, Copy, Debug)]
pub struct SweptSegment {
    /// What it has found.
    pub waste: Waste,
    /// If the history keeps some dead batches: the position at which the first of them were released.
    pub kept_since: Option<LogPosition>,
}

/// Compaction passes that fit into one job.
#[derive(Debug)]
pub struct Compaction {
    /// The partitions, each from its first part on.
    pub plan: Vec<Compactable>,
    /// The wall time by which delete horizons are set and judged.
    pub now: Millis,
    /// Memory for keys, in bytes.
    pub memory: usize,
}

/// One job of a pass over a large partition.
#[derive(Debug)]
pub struct CompactionStep {
    /// The parts that this job reads.
    pub range: Compactable,
    /// See [`Compaction::now`].
    pub now: Millis,
    /// What the pass has learned so far. The job returns it in [`JobReport::pass`].
    pub state: PassState,
}

/// The size that a run was written with.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct RunSize {
    /// Where its last part ends in the file.
    pub end: u64,
    /// The number of its parts, live or not.
    pub parts: u64,
}

/// Identifies a part by where it is stored.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct PartPlace {
    /// The run.
    pub run: u64,
    /// [`RunPart::data`], or 0 for the run's header, table and footer.
    pub data: u64,
}

impl PartPlace {
    /// The place of a part.
    pub fn of(part: &RunPart) -> PartPlace {
        PartPlace { run: part.run, data: part.data }
    }

    /// The place that stands for the header, table and footer of a run.
    pub fn metadata(run: u64) -> PartPlace {
        PartPlace { run, data: 0 }
    }
}

/// The result of [`Task::FindDeadParts`] for one run.
#[derive(Debug)]
pub struct DeadRanges {
    /// The run.
    pub run: u64,
    /// How many places the task listed as live.
    pub live_parts: u64,
    /// The bytes of the other parts, in order. Neighbours form one range.
    pub ranges: Vec<Range<u64>>,
}

/// The result of a job whose parts have been installed.
#[derive(Debug, Default)]
pub struct JobReport {
    /// The runs that it has written.
    pub runs: BTreeMap<u64, RunSize>,
    /// See [`Task::Survey`].
    pub surveyed: BTreeMap<u64, RunSize>,
    /// How many of its ranges the partitions have accepted.
    pub installed: usize,
    /// Damaged parts. The job has left out the ranges that contain them.
    pub damaged: BTreeSet<PartPlace>,
    /// Partitions that no further attempt could compact.
    pub uncleanable: BTreeSet<TopicPartition>,
    /// The topics from which it has removed tombstones, or records that a tombstone may have deleted.
    pub deleted_from: BTreeSet<TopicId>,
    /// See [`Task::FindDeadParts`].
    pub dead: Vec<DeadRanges>,
    /// See [`Task::Sweep`]; none if the sweep has to wait, for example for a backup.
    pub swept: Option<SweptSegment>,
    /// See [`Task::RepairIndex`]; false if the repair has to wait.
    pub is_repaired: bool,
    /// See [`CompactionStep::state`]; none if the step could not be done.
    pub pass: Option<PassState>,
}

/// A job has ended without a result, and has left no run behind.
#[derive(Clone, Copy, Debug, Default)]
pub struct JobFailure {
    /// The position of a damaged batch in the log, if that was the cause.
    pub damaged_at: Option<LogPosition>,
}
