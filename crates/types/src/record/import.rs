//! The record of a log that is a copy of another cluster.

use crate::Millis;

/// The state of an import, replaced whole. Also a snapshot row.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ImportUpdated {
    /// How far the import is.
    pub stage: ImportStage,
    /// The pattern that chooses the topics; none for all.
    pub topics: Option<String>,
    /// The copy has everything that the source had at this wall time. At first it is the start of the import. In a
    /// finished one, it is also the commit time of the copied offsets, which tells them from those of the copy's
    /// clients.
    pub caught_up: Millis,
    /// The topics of which the source may have compacted tombstones or markers away before they were copied.
    pub late_topics: Vec<String>,
}

/// How far an import is.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ImportStage {
    /// Each partition is a prefix of the source's.
    Copying,
    /// Open transactions get markers that the source does not have, so nothing more can be copied.
    Closing,
    /// A broker may serve the log.
    Finished,
}
