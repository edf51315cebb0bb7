//! Copies parts into new runs, and joins those that follow each other.

use super::error::JobError;
use super::job::{BatchToWrite, Job, Output};
use ottla_core::maintenance::PartPlace;
use ottla_core::partitions::MergeRange;
use ottla_store::{PartCutter, PartsScan};

impl Job {
    pub(super) fn merge(&mut self, ranges: &[MergeRange], output: &mut Output) -> Result<(), JobError> {
        let mut scan = self.scan(ranges.iter().flat_map(|range| &range.parts).copied().collect());
        let mut first_part = 0;
        for range in ranges {
            self.merge_range(range, &mut scan, first_part, output)?;
            first_part += range.parts.len();
        }
        Ok(())
    }

    /// `first_part` is the index of the range's first part in the scan. A range with a damaged part is not installed.
    fn merge_range(
        &mut self,
        range: &MergeRange,
        scan: &mut PartsScan,
        first_part: usize,
        output: &mut Output,
    ) -> Result<(), JobError> {
        let mut install = range.install();
        let mut open = output.begin(range.class, PartCutter::new(range.cut.bytes, range.cut.span))?;
        for (index, part) in (first_part..).zip(&range.parts) {
            output.set_clean(&mut open, &mut install, part.clean, part.horizon)?;
            while let Some(batch) = scan.next_batch(index).transpose() {
                let batch = match batch {
                    Ok(batch) => batch,
                    Err(error) => {
                        output.quarantine(PartPlace::of(part), error)?;
                        return output.end(&mut open, &mut install);
                    }
                };
                if batch.last_offset < range.start {
                    continue;
                }
                let moved = BatchToWrite {
                    bytes: &batch.bytes,
                    base_offset: batch.base_offset,
                    last_offset: batch.last_offset,
                    max_timestamp: batch.max_timestamp,
                    appended: part.appended,
                };
                output.push(&mut open, &mut install, moved)?;
                self.pace.step(batch.bytes.len() as u64)?;
            }
        }
        output.end(&mut open, &mut install)?;
        output.installs(install);
        Ok(())
    }
}
