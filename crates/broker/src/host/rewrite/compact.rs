//! Compaction: reads the batches of partitions that are due, asks the core for each batch and record whether it stays,
//! and writes those that stay into new runs.
//!
//! It changes no state itself. The host submits its result to the core, which installs the new parts if they still fit.

mod digest;

use super::error::JobError;
use super::job::{BatchToWrite, Job, Output};
use bytes::Bytes;
use digest::Digests;
use ottla_core::compaction::{
    BatchFacts, Compactable, Control, Keys, Outcome, Pass, PassState, RecordFacts, RemainingBatch,
};
use ottla_core::maintenance::{Compaction, CompactionStep, PartPlace};
use ottla_store::{PartCutter, RunError};
use ottla_types::record::RunPart;
use ottla_types::{Millis, Offset, ProducerEpoch, ProducerId, debug_check};
use ottla_wire::batch::{Batch, BatchError, BatchHeader, ControlRecord, Record};

/// A batch may not hold more than this when decompressed, in bytes: none larger was ever taken.
const MOST_RECORDS: usize = 128 << 20;

/// Why a partition was not compacted.
#[derive(Debug, thiserror::Error)]
pub(super) enum Fault {
    /// A part cannot be read.
    #[error("{1}")]
    Unreadable(PartPlace, RunError),
    /// The data is not what was appended.
    #[error("{0}")]
    Broken(String),
    /// One batch has more keys than there is memory for.
    #[error(
        "a batch at offset {0} has more keys than fit in log.cleaner.dedupe.buffer.size: increase that setting"
    )]
    TooManyKeys(i64),
    /// The new run cannot be written, or the broker stops.
    #[error(transparent)]
    Job(#[from] JobError),
}

impl From<BatchError> for Fault {
    fn from(error: BatchError) -> Fault {
        Fault::Broken(error.to_string())
    }
}

impl Job {
    /// A whole pass over a partition. One that cannot be compacted is left as it is.
    pub(super) fn compact(
        &mut self,
        work: &Compaction,
        range: &Compactable,
        output: &mut Output,
    ) -> Result<(), JobError> {
        let mut state = PassState::new(work.memory, range.dirty);
        let cleaner =
            Cleaner { range, now: work.now, digests: Digests::of_pass(&mut state, self.reader.is_driven())? };
        let done =
            cleaner.collect_keys(self, &mut state).and_then(|()| cleaner.clean(self, &mut state, output));
        done.or_else(|fault| report_fault(range, fault, output))
    }

    /// One step of a pass that takes several jobs. The report has the state of the pass if the step has succeeded.
    pub(super) fn continue_pass(
        &mut self,
        step: &mut CompactionStep,
        cleans: bool,
        output: &mut Output,
    ) -> Result<(), JobError> {
        let range = &step.range;
        let mut state = std::mem::replace(&mut step.state, PassState::new(0, range.dirty));
        let cleaner =
            Cleaner { range, now: step.now, digests: Digests::of_pass(&mut state, self.reader.is_driven())? };
        let done = if cleans {
            cleaner.clean(self, &mut state, output)
        } else {
            cleaner.collect_keys(self, &mut state)
        };
        output.report().pass = done.is_ok().then_some(state);
        done.or_else(|fault| report_fault(range, fault, output))
    }

    /// Passes each batch of the parts, with its part, to `visit`, until that returns false.
    fn read_parts(
        &mut self,
        parts: &[RunPart],
        mut visit: impl FnMut(&Batch, &RunPart) -> Result<bool, Fault>,
    ) -> Result<(), Fault> {
        let mut scan = self.scan(parts.to_vec()).cached();
        for (index, part) in parts.iter().enumerate() {
            let unreadable = |error| Fault::Unreadable(PartPlace::of(part), error);
            while let Some(found) = scan.next_batch(index).map_err(unreadable)? {
                self.pace.step(found.bytes.len() as u64)?;
                if !visit(&Batch::only(&found.bytes)?, part)? {
                    return Ok(());
                }
            }
        }
        Ok(())
    }
}

/// A fault of one partition's data does not fail the job, which may have other partitions.
fn report_fault(range: &Compactable, fault: Fault, output: &mut Output) -> Result<(), JobError> {
    let reason = fault.to_string();
    match fault {
        Fault::Job(error) => return Err(error),
        Fault::Unreadable(place, error) => output.quarantine(place, error)?,
        Fault::Broken(_) | Fault::TooManyKeys(_) => _ = output.report().uncleanable.insert(range.partition),
    }
    let at = range.partition;
    tracing::warn!(topic = %at.topic, partition = at.partition, fault = %reason, "a partition was not compacted");
    Ok(())
}

/// What a pass has removed from a range.
#[derive(Default)]
struct Removed {
    records: bool,
    tombstones: bool,
}

/// Works on one range of a pass.
struct Cleaner<'a> {
    range: &'a Compactable,
    now: Millis,
    digests: Digests,
}

impl Cleaner<'_> {
    fn pass<'a>(&self, keys: &'a mut Keys) -> Pass<'a> {
        Pass::new(self.now, self.range.delete_retention, self.range.last, keys)
            .with_aborted(self.range.aborted.iter().copied())
            .with_producers(&self.range.producers)
    }

    /// Adds the keys of the dirty batches to the state, as far as they fit into its memory.
    fn collect_keys(&self, job: &mut Job, state: &mut PassState) -> Result<(), Fault> {
        debug_check!(!state.is_full && !state.has_cleaned);
        let Compactable { parts, dirty, .. } = self.range;
        let mut has_keys = !state.keys.is_empty();
        let mut pass = self.pass(&mut state.keys);
        job.read_parts(&parts[parts.partition_point(|part| part.last_offset < *dirty)..], |batch, _| {
            let facts = facts(batch)?;
            if pass.counts(&facts) {
                for record in batch.records(MOST_RECORDS)?.iter() {
                    let record = self.record(&facts, &record?);
                    state.has_tombstones |= record.tombstone;
                    if !pass.note(&record) {
                        state.is_full = true;
                        return if has_keys {
                            Ok(false)
                        } else {
                            Err(Fault::TooManyKeys(facts.base_offset.0))
                        };
                    }
                }
                has_keys = true;
            }
            state.collected = facts.last_offset;
            Ok(true)
        })?;
        if !state.is_full {
            state.collected = self.range.to();
        }
        Ok(())
    }

    /// Writes what stays of the parts that begin at or before the last collected offset.
    fn clean(&self, job: &mut Job, state: &mut PassState, output: &mut Output) -> Result<(), Fault> {
        let range = self.range;
        let collected = state.collected;
        let parts = &range.parts[..range.parts.partition_point(|part| part.base_offset <= collected)];
        let Some(last) = parts.last() else { return Ok(()) };
        let mut install = range.install(last.last_offset, Vec::new());
        // A partition forgets an aborted transaction only if one entirely clean range holds all that remains of it.
        let kept_aborts = match (install.to > collected, state.has_cleaned) {
            (true, _) => Offset(i64::MAX),
            (false, true) => install.from,
            (false, false) => Offset(0),
        };
        let mut pass = self
            .pass(&mut state.keys)
            .with_open_transactions(std::mem::take(&mut state.open_transactions))
            .keeping_aborts_before(kept_aborts);
        let mut open = output.begin(range.class, PartCutter::new(range.cut.bytes, range.cut.span))?;
        let mut removed = Removed::default();
        let written = job.read_parts(parts, |batch, part| {
            let facts = facts(batch)?;
            let is_collected = facts.last_offset <= collected;
            output.set_clean(&mut open, &mut install, is_collected, Millis::NONE)?;
            let kept = match is_collected {
                true => self.kept(&mut pass, batch, &facts, &mut removed)?,
                // There was no memory for its keys: the batch waits for the next pass.
                false => Some((batch.bytes().clone(), Millis::NONE)),
            };
            let Some((bytes, until)) = kept else { return Ok(true) };
            let moved = BatchToWrite {
                bytes: &bytes,
                base_offset: facts.base_offset,
                last_offset: facts.last_offset,
                max_timestamp: Millis(batch.header().max_timestamp),
                appended: part.appended,
            };
            output.push(&mut open, &mut install, moved)?;
            open.until(until);
            Ok(true)
        });
        // A part that was begun must be ended even after a failure, because other parts follow in the run.
        output.end(&mut open, &mut install)?;
        written?;
        state.open_transactions = pass.into_open_transactions();
        state.has_cleaned = true;
        if removed.tombstones || (removed.records && state.has_tombstones) {
            output.report().deleted_from.insert(range.partition.topic);
        }
        output.installs(install);
        Ok(())
    }

    /// The rest of a batch, and when a later pass can remove more of it.
    fn kept(
        &self,
        pass: &mut Pass<'_>,
        batch: &Batch,
        facts: &BatchFacts,
        removed: &mut Removed,
    ) -> Result<Option<(Bytes, Millis)>, Fault> {
        pass.begin(facts);
        let selection = batch.select(MOST_RECORDS, |record| {
            let record = self.record(facts, record);
            let stays = pass.stays(facts, &record);
            removed.records |= !stays;
            removed.tombstones |= !stays && record.tombstone;
            stays
        })?;
        let left = RemainingBatch {
            records: selection.kept(),
            tombstones: selection.tombstones(),
            whole: selection.is_whole(),
        };
        Ok(match pass.end(facts, left) {
            Outcome::Dropped => None,
            Outcome::Emptied => Some((batch.to_empty()?, Millis::NONE)),
            Outcome::Kept { anew: false, until, .. } => Some((batch.bytes().clone(), until)),
            Outcome::Kept { horizon, until, .. } => Some((selection.build(horizon.map(|at| at.0))?, until)),
        })
    }

    fn record(&self, batch: &BatchFacts, record: &Record<'_>) -> RecordFacts {
        RecordFacts {
            offset: batch.base_offset.plus(i64::from(record.offset_delta)),
            key: record.key.map(|key| self.digests.of(key)),
            tombstone: record.value.is_none(),
        }
    }
}

fn facts(batch: &Batch) -> Result<BatchFacts, BatchError> {
    let header: &BatchHeader = batch.header();
    Ok(BatchFacts {
        base_offset: Offset(header.base_offset),
        last_offset: Offset(header.base_offset).plus(i64::from(header.last_offset_delta)),
        producer_id: ProducerId(header.producer_id),
        producer_epoch: ProducerEpoch(header.producer_epoch),
        transactional: header.is_transactional(),
        control: if header.is_control() { Some(control(batch)?) } else { None },
        horizon: header.delete_horizon().map(Millis),
    })
}

fn control(batch: &Batch) -> Result<Control, BatchError> {
    let set = batch.records(MOST_RECORDS)?;
    let Some(record) = set.iter().next() else { return Ok(Control::End) };
    Ok(match ControlRecord::of(&record?) {
        Some(ControlRecord::End { .. }) => Control::End,
        Some(ControlRecord::Other(_)) | None => Control::Other,
    })
}
