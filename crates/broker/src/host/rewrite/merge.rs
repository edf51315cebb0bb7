//! Copies parts into new runs, and joins those that follow each other.

use super::adopted::AdoptedScan;
use super::error::JobError;
use super::job::{BatchToWrite, Job, Output};
use ottla_core::maintenance::PartPlace;
use ottla_core::partitions::MergeRange;
use ottla_store::{PartCutter, PartsScan};
use ottla_types::record::RunPart;

impl Job {
    pub(super) fn merge(&mut self, ranges: &[MergeRange], output: &mut Output) -> Result<(), JobError> {
        let mut scan = self.scan(ranges.iter().flat_map(parts_in_runs).copied().collect());
        let mut first_part = 0;
        for range in ranges {
            self.merge_range(range, &mut scan, first_part, output)?;
            first_part += parts_in_runs(range).count();
        }
        Ok(())
    }

    /// `first_part` is the index of the range's first part that is in the scan. A range with a damaged part is not
    /// installed.
    fn merge_range(
        &mut self,
        range: &MergeRange,
        scan: &mut PartsScan,
        first_part: usize,
        output: &mut Output,
    ) -> Result<(), JobError> {
        let mut install = range.install();
        let mut open = output.begin(range.class, PartCutter::new(range.cut.bytes, range.cut.span))?;
        let mut next_index = first_part;
        for part in &range.parts {
            let mut adopted = part.adopted().map(|_| AdoptedScan::new(self.reader.clone(), *part));
            let index = next_index;
            next_index += usize::from(adopted.is_none());
            let mut next_batch =
                || adopted.as_mut().map_or_else(|| scan.next_batch(index), AdoptedScan::next_batch);
            output.set_clean(&mut open, &mut install, part.clean, part.horizon)?;
            while let Some(batch) = next_batch().transpose() {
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

fn parts_in_runs(range: &MergeRange) -> impl Iterator<Item = &RunPart> {
    range.parts.iter().filter(|part| part.adopted().is_none())
}
