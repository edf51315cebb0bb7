//! Plans the background work of storage: flushes, merges, compaction, reclaiming space and erasure.
//!
//! The [`Planner`] decides and the host executes. The planner never sees a byte of a record, so a test can run it over
//! months and terabytes.
//!
//! ```text
//!   note(record) ──▶ poll ──▶ Action::Start(job) ──▶ the host writes runs and installs their parts ──▶ finish(job)
//! ```
//!
//! - The flush has a lane of its own. It reads only the tail, which no other job reads, so it never waits for one.
//! - The other lanes take turns in a few slots. A job claims the runs that it reads, and a claimed run is not read by
//!   another job, punched or removed.
//! - Every job fits a budget of bytes, parts and requests. Larger work is a sequence of jobs, each installed by itself.
//! - The planner's state is volatile. A new leader derives it from the partitions.

mod adopter;
mod adoption;
mod budget;
mod classes;
mod compaction;
mod context;
mod conversion;
mod copy;
mod erasure;
mod flush;
mod holes;
mod job;
mod lanes;
mod limits;
mod merge;
mod planner;
mod reclaim;
mod run_table;
mod survivors;
mod sweeps;
mod tail_bound;
mod unindexed;
mod waste;
mod windows;

pub use budget::{JobCost, MAX_JOB_PARTS, MAX_JOB_REQUESTS};
pub use compaction::CompactionObstacle;
pub use erasure::ErasureGoal;
pub use job::{
    Action, Adoption, Compaction, CompactionStep, DeadRanges, Evacuation, IndexRepair, Job, JobFailure,
    JobId, JobKind, JobReport, PartPlace, RepairedPart, RunSize, Sweep, SweptSegment, Task,
};
pub use limits::{Conditions, ReplayBounds, Storage};
pub use planner::Planner;
pub use survivors::{Listed, Split, Survivor};
pub use tail_bound::{Tail, TailBound, TailFill};
pub use waste::{HolePolicy, Waste};
