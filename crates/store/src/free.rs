//! Storage that can be freed, and the queue for it. Storage is freed only when the record that released it is durable.

use ottla_types::NeededObjects;
use std::ops::Range;

/// A segment, a run, or a range of a run that no record refers to any more.
#[derive(Clone, Debug)]
pub(crate) enum FreeTarget {
    Segment(u64),
    Run(u64),
    /// A range of a run.
    RunRange(u64, Range<u64>),
    /// The bytes of freed segments below this number in spares, and in files that were spares.
    Remnants(u64),
    /// All data objects but these.
    OtherObjects(NeededObjects),
    /// A message to log once the targets that were queued before it have been freed.
    Report(&'static str),
    /// A number that counts as reached once the targets that were queued before it have been freed.
    Milestone(u64),
}

/// Frees storage after the records that released it are durable.
pub(crate) trait FreeQueue: Send + Sync {
    /// Frees the targets once everything that was appended so far is durable.
    fn free_later(&self, targets: Vec<FreeTarget>);
    /// Whether past states may need storage that the present one does not refer to.
    fn keeps_history(&self) -> bool;
}
