//! Copies the live batches of an adopted segment into runs, so that the segment can be freed.

use super::error::JobError;
use super::job::{Job, Output};
use super::log_window::preload;
use ottla_core::maintenance::{Evacuation, Listed};
use ottla_core::partitions::TailRange;
use ottla_store::RunError;
use ottla_types::Offset;
use ottla_types::record::AdoptedPlace;

impl Job {
    pub(super) fn evacuate(&mut self, evacuation: &Evacuation, output: &mut Output) -> Result<(), JobError> {
        let adopted = self.reader.adopted()?;
        let list = |segment: u64, place: AdoptedPlace| -> Result<Listed, RunError> {
            let mut batches = Vec::new();
            adopted.visit_segment(segment, place, Offset(0), &mut |batch| {
                batches.push(batch);
                true
            })?;
            Ok(Listed { batches, is_complete: !adopted.is_rebuilt(segment)? })
        };
        let mut splits = Vec::new();
        for survivor in &evacuation.survivors {
            self.pace.check()?;
            splits.push(survivor.split(evacuation.segment, list)?);
        }
        let ranges: Vec<TailRange> = splits.iter().filter_map(|split| split.copied.clone()).collect();
        if ranges.iter().map(TailRange::log_bytes).sum::<u64>() > self.buffer {
            // Each pass takes a few partitions, and would need an operation for every batch.
            preload(&self.reader, &ranges, &mut self.pace)?;
        }
        self.write_tail(&ranges, output)?;
        let mut written = output.take_installs().into_iter();
        assert_eq!(written.len(), ranges.len(), "each range has one install");
        for split in splits {
            let parts = split.copied.as_ref().and_then(|_| written.next()).map(|install| install.parts);
            output.installs(split.install(parts.unwrap_or_default()));
        }
        Ok(())
    }
}
