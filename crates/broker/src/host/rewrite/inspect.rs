//! The jobs that read only the footers and tables of runs.

use super::error::JobError;
use super::job::{Job, Output};
use ottla_core::maintenance::{DeadRanges, PartPlace, RunSize};
use ottla_store::{RunSummary, Runs};
use std::collections::{BTreeMap, BTreeSet};

impl Job {
    pub(super) fn survey(&self, runs: &[u64], output: &mut Output) -> Result<(), JobError> {
        for (&run, summary) in runs.iter().zip(self.runs.summaries(runs, !self.reader.is_driven())) {
            match summary {
                Ok(RunSummary { end, parts }) => {
                    _ = output.report().surveyed.insert(run, RunSize { end, parts })
                }
                Err(error) => output.quarantine(PartPlace::metadata(run), error)?,
            }
        }
        Ok(())
    }

    pub(super) fn find_dead_parts(
        &self,
        live: &BTreeMap<u64, BTreeSet<u64>>,
        output: &mut Output,
    ) -> Result<(), JobError> {
        for (&run, places) in live {
            self.pace.check()?;
            let extents: Vec<_> = match self.runs.parts(run) {
                Ok(rows) => rows.iter().map(|row| Runs::extent(&row.part)).collect(),
                Err(error) => {
                    output.quarantine(PartPlace::metadata(run), error)?;
                    continue;
                }
            };
            let neighbours = extents.split(|extent| places.contains(&extent.start));
            let ranges = neighbours.filter_map(|dead| Some(dead.first()?.start..dead.last()?.end)).collect();
            output.report().dead.push(DeadRanges { run, live_parts: places.len() as u64, ranges });
        }
        Ok(())
    }
}
