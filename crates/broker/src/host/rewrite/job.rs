//! One job: writes runs, without the lock of the state machine. If it fails, it removes the files that it has written.

use super::error::{JobError, is_damage};
use super::log_window::SharedWindow;
use super::pace::Steps;
use ottla_core::maintenance::{JobReport, PartPlace};
use ottla_core::partitions::{Install, RetentionClass};
use ottla_store::{CutBatch, LogReader, PartCutter, PartEnd, PartsScan, RunError, RunWriter, Runs};
use ottla_types::record::RunPart;
use ottla_types::{Millis, Offset};

/// What a job has written.
#[derive(Debug, Default)]
pub(in crate::host) struct JobResult {
    /// The parts to be installed.
    pub(super) installs: Vec<Install>,
    /// Bytes of batches that were written.
    pub(super) bytes: u64,
    pub(super) report: JobReport,
}

impl JobResult {
    /// Adds what the next share of the job has written.
    pub(super) fn add(&mut self, share: JobResult) {
        let JobReport {
            runs,
            surveyed,
            installed: _,
            damaged,
            uncleanable,
            deleted_from,
            dead,
            swept,
            is_repaired,
            pass,
        } = share.report;
        self.installs.extend(share.installs);
        self.bytes += share.bytes;
        self.report.runs.extend(runs);
        self.report.surveyed.extend(surveyed);
        self.report.damaged.extend(damaged);
        self.report.uncleanable.extend(uncleanable);
        self.report.deleted_from.extend(deleted_from);
        self.report.dead.extend(dead);
        self.report.swept = swept;
        self.report.is_repaired = is_repaired;
        self.report.pass = pass;
    }
}

/// What a job works with.
#[derive(Clone)]
pub(super) struct Job {
    pub(super) runs: Runs,
    pub(super) reader: LogReader,
    /// The memory that it reads into, in bytes.
    pub(super) buffer: u64,
    /// None unless all its batches from the log fit into memory at once.
    pub(super) window: Option<SharedWindow>,
    pub(super) pace: Steps,
}

impl Job {
    /// Reads parts in large ranges, several at a time.
    pub(super) fn scan(&self, parts: Vec<RunPart>) -> PartsScan {
        self.runs.scan_parts(parts, self.buffer, !self.reader.is_driven()).with_budget(self.pace.budget())
    }
}

/// Writes one run after the other, each of one class.
pub(super) struct Output {
    runs: Runs,
    open: Option<(RetentionClass, RunWriter)>,
    written: JobResult,
}

/// The part that is being written, and what is known of it.
pub(super) struct OpenPart {
    cutter: PartCutter,
    begun: bool,
    /// Last offset of its last batch.
    last: Offset,
    clean: bool,
    horizon: Millis,
    /// As `horizon`, for what was pushed into this part alone.
    until: Millis,
}

impl OpenPart {
    /// From this time on a pass can remove more from the part; -1 for never.
    pub(super) fn until(&mut self, time: Millis) {
        self.until = earliest(self.until, time);
    }
}

fn earliest(one: Millis, other: Millis) -> Millis {
    match (one, other) {
        (Millis::NONE, time) | (time, Millis::NONE) => time,
        (one, other) => one.min(other),
    }
}

/// A batch on its way into a run.
#[derive(Clone, Copy)]
pub(super) struct BatchToWrite<'a> {
    pub(super) bytes: &'a [u8],
    pub(super) base_offset: Offset,
    pub(super) last_offset: Offset,
    pub(super) max_timestamp: Millis,
    pub(super) appended: Millis,
}

impl Output {
    pub(super) fn new(runs: Runs) -> Output {
        Output { runs, open: None, written: JobResult::default() }
    }

    /// The writer for a class; the run of another class is finished.
    fn writer(&mut self, class: RetentionClass) -> Result<&mut RunWriter, JobError> {
        if self.open.as_ref().is_some_and(|(open, _)| *open != class) {
            self.finish_run()?;
        }
        let writer = match self.open.take() {
            Some((_, writer)) => writer,
            // Compaction reads each of its runs twice, and its result again in the next pass.
            None => self.runs.next_writer()?.cached(class.compact),
        };
        Ok(&mut self.open.insert((class, writer)).1)
    }

    /// Begins with the batches of a range of a partition.
    pub(super) fn begin(&mut self, class: RetentionClass, cutter: PartCutter) -> Result<OpenPart, JobError> {
        self.writer(class)?;
        Ok(OpenPart {
            cutter,
            begun: false,
            last: Offset(0),
            clean: false,
            horizon: Millis::NONE,
            until: Millis::NONE,
        })
    }

    /// Adds a batch.
    pub(super) fn push(
        &mut self,
        part: &mut OpenPart,
        install: &mut Install,
        batch: BatchToWrite<'_>,
    ) -> Result<(), JobError> {
        let BatchToWrite { bytes, base_offset, last_offset, max_timestamp, appended } = batch;
        let size = bytes.len() as u64;
        let begins =
            part.cutter.begins(base_offset, CutBatch { bytes: size, last_offset, max_timestamp, appended });
        if begins || !part.begun {
            self.end(part, install)?;
            part.begun = true;
            if let Some((_, writer)) = &mut self.open {
                writer.begin_part(install.partition, base_offset)?;
            }
        }
        part.last = last_offset;
        self.written.bytes += size;
        if let Some((_, writer)) = &mut self.open {
            writer.push(bytes, appended)?;
        }
        Ok(())
    }

    /// Ends the part that is being written, if there is one.
    pub(super) fn end(&mut self, part: &mut OpenPart, install: &mut Install) -> Result<(), JobError> {
        let begun = std::mem::replace(&mut part.begun, false);
        let Some((_, writer)) = self.open.as_mut().filter(|_| begun) else { return Ok(()) };
        let until = std::mem::replace(&mut part.until, Millis::NONE);
        let horizon = earliest(part.horizon, until);
        let end = PartEnd { last_offset: part.last, clean: part.clean, horizon };
        if let Some(part) = writer.end_part(end)? {
            let size = self.written.report.runs.entry(part.run).or_default();
            size.end = Runs::extent(&part).end;
            size.parts += 1;
            install.parts.push(part);
        }
        Ok(())
    }

    /// What compaction knows of the batches that follow: they go into a part of their own.
    pub(super) fn set_clean(
        &mut self,
        part: &mut OpenPart,
        install: &mut Install,
        clean: bool,
        horizon: Millis,
    ) -> Result<(), JobError> {
        if part.clean != clean || part.horizon != horizon {
            self.end(part, install)?;
            part.clean = clean;
            part.horizon = horizon;
        }
        Ok(())
    }

    pub(super) fn installs(&mut self, install: Install) {
        self.written.installs.push(install);
    }

    /// Takes back the installs so far, in the order in which they were added.
    pub(super) fn take_installs(&mut self) -> Vec<Install> {
        std::mem::take(&mut self.written.installs)
    }

    pub(super) fn report(&mut self) -> &mut JobReport {
        &mut self.written.report
    }

    /// Reports a place that cannot be read as damaged, so that the job can continue without it.
    ///
    /// # Errors
    /// `error` itself, if another attempt may succeed.
    pub(super) fn quarantine(&mut self, place: PartPlace, error: RunError) -> Result<(), JobError> {
        if !is_damage(&error) {
            return Err(error.into());
        }
        let damaged = &mut self.written.report.damaged;
        if damaged.range(PartPlace::metadata(place.run)..PartPlace::metadata(place.run + 1)).next().is_none()
        {
            tracing::error!(
                run = place.run,
                %error,
                "quarantined a damaged run; `ottla log verify` shows which records are affected"
            );
        }
        damaged.insert(place);
        Ok(())
    }

    /// Removes what has been written.
    pub(super) fn discard(&mut self) {
        self.open = None;
        self.runs.remove(&Vec::from_iter(std::mem::take(&mut self.written).report.runs.into_keys()));
    }

    fn finish_run(&mut self) -> Result<(), JobError> {
        if let Some((_, writer)) = self.open.take().filter(|(_, writer)| !writer.is_empty()) {
            writer.finish()?;
        }
        Ok(())
    }

    /// Finishes the last run: all of them are durable.
    pub(super) fn finish(&mut self) -> Result<JobResult, JobError> {
        self.finish_run()?;
        Ok(std::mem::take(&mut self.written))
    }
}
