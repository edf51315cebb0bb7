//! How far a snapshot that is read back has come: until it is complete, records change only the units it has reached.

use ottla_types::record::{SnapshotReached, SnapshotUnit};

/// The last unit of the snapshot that was restored; [`SnapshotUnit::All`] except while a snapshot is read back.
#[derive(Debug)]
pub(crate) struct Reach {
    unit: SnapshotUnit,
}

impl Reach {
    /// No snapshot is being read back.
    pub(crate) const ALL: Reach = Reach { unit: SnapshotUnit::All };

    /// A piece of a snapshot is complete.
    pub(crate) fn advance(&mut self, reached: &SnapshotReached) {
        self.unit = reached.unit.clone();
    }

    /// True unless a snapshot is being read back.
    pub(crate) fn is_complete(&self) -> bool {
        self.unit == SnapshotUnit::All
    }

    /// True if a record may create this unit. If the snapshot has not reached the unit yet, a later piece will restore
    /// it with the record's effect already included.
    pub(crate) fn covers(&self, unit: impl FnOnce() -> SnapshotUnit) -> bool {
        self.unit == SnapshotUnit::All || unit() <= self.unit
    }
}
