//! The backups of a broker's disk, which can replace that disk.

use crate::lock::hold;
use crate::world::{World, count};
use ottla_store::testing::FaultMedium;
use ottla_store::{Medium, OpenError, back_up, mark_as_copy, record_backup_end};
use ottla_types::Millis;
use std::sync::Arc;

/// A backup, which is never served itself.
pub(crate) struct Backup {
    medium: FaultMedium,
    /// When it was made, as a time of the history.
    stamp: u64,
}

impl Backup {
    /// Does what `ottla backup` does.
    pub(crate) fn of(disk: &FaultMedium, world: &World, now: Millis) -> Result<Backup, OpenError> {
        let stamp = world.stamp();
        let medium = FaultMedium::new(0);
        let source: Arc<dyn Medium> = Arc::new(disk.fork(0));
        let target: Arc<dyn Medium> = Arc::new(medium.clone());
        mark_as_copy(&*target)?;
        back_up(&source, &*target, &mut |_| {})?;
        record_backup_end(&target, now)?;
        Ok(Backup { medium, stamp })
    }

    /// A new disk with this content. The broker must have ended.
    pub(crate) fn restore(&self, world: &World, seed: u64) -> FaultMedium {
        hold(&world.recoveries).lost_times.push(self.stamp..world.stamp());
        count(&world.figures.recoveries);
        self.medium.fork(seed)
    }
}
