//! Runs without bytes: executes a task by computing the parts that it would write.

use crate::maintenance::segments::Segments;
use ottla_core::compaction::Compactable;
use ottla_core::maintenance::{DeadRanges, JobReport, PartPlace, RunSize, Task};
use ottla_core::partitions::{Install, PartLimits, RetentionClass};
use ottla_disk_format::run::{PAGE, PAGE_ENTRIES, SMALL_DIRECTORY, SMALL_PART, STRETCH};
use ottla_types::record::{BatchPlace, RunPart, StoredBatch};
use ottla_types::{Millis, Offset, TopicPartition};
use std::collections::{BTreeMap, BTreeSet};

const BLOCK: u64 = PAGE as u64;
/// A part has a row in its run's table, and about as many bytes in the record that installs it.
const BYTES_PER_PART: u64 = 2 * 92;

#[derive(Default)]
pub(crate) struct Store {
    /// For each run, where each of its parts begins, and then where the last one ends.
    pub(crate) files: BTreeMap<u64, Vec<u64>>,
    pub(crate) damaged: BTreeSet<PartPlace>,
    /// Partitions whose records compaction cannot parse, with the number of attempts.
    pub(crate) unparsable: BTreeMap<TopicPartition, u32>,
    pub(crate) segments: Segments,
    last_run: u64,
}

#[derive(Default)]
pub(crate) struct Output {
    pub(crate) installs: Vec<Install>,
    pub(crate) report: JobReport,
    class: Option<RetentionClass>,
}

impl Output {
    pub(crate) fn written_bytes(&self) -> u64 {
        self.report.runs.values().map(|size| size.end + size.parts * BYTES_PER_PART + 2 * BLOCK).sum()
    }
}

impl Store {
    pub(crate) fn execute(&mut self, task: Task) -> Output {
        let mut output = Output::default();
        match task {
            Task::Tail(ranges) => {
                for range in ranges {
                    let parts = joined(range.batches.iter().map(as_part), range.cut);
                    self.write(range.class, Install { parts, ..range.install() }, &mut output);
                }
            }
            Task::Adopt(adoption) => {
                self.segments.adopt(&adoption);
                output.installs = adoption.installs;
            }
            Task::Sweep(sweep) => output.report.swept = Some(self.segments.sweep(&sweep)),
            Task::Evacuate(evacuation) => {
                for survivor in &evacuation.survivors {
                    let list = |segment, place| Ok::<_, ()>(self.segments.list(segment, place));
                    let split = survivor.split(evacuation.segment, list).unwrap();
                    let written = split.copied.as_ref().map(|range| {
                        let parts = joined(range.batches.iter().map(as_part), range.cut);
                        self.write(range.class, Install { parts, ..range.install() }, &mut output);
                        output.installs.pop().unwrap().parts
                    });
                    output.installs.push(split.install(written.unwrap_or_default()));
                }
                self.segments.evacuate(evacuation.segment);
            }
            Task::RepairIndex(_) => output.report.is_repaired = true,
            Task::Merge(ranges) => {
                for range in ranges {
                    if self.can_read(&range.parts, &mut output) {
                        let parts =
                            joined(range.parts.iter().map(|part| trimmed(part, range.start)), range.cut);
                        self.write(range.class, Install { parts, ..range.install() }, &mut output);
                    }
                }
            }
            Task::Compact(work) => work.plan.iter().for_each(|range| self.clean(range, &mut output)),
            Task::CollectKeys(mut step) => {
                step.state.collected = step.range.to();
                output.report.pass = self.can_read(&step.range.parts, &mut output).then_some(step.state);
            }
            Task::Clean(step) => {
                self.clean(&step.range, &mut output);
                output.report.pass = Some(step.state);
            }
            Task::Survey(runs) => {
                output.report.surveyed = runs.iter().map(|run| (*run, self.size(*run))).collect()
            }
            Task::FindDeadParts(live) => {
                for (run, places) in live {
                    let extents: Vec<_> = self.files[&run].windows(2).collect();
                    let dead = extents.split(|extent| places.contains(&extent[0]));
                    let ranges = dead.filter_map(|dead| Some(dead.first()?[0]..dead.last()?[1])).collect();
                    output.report.dead.push(DeadRanges { run, live_parts: places.len() as u64, ranges });
                }
            }
        }
        output
    }

    pub(crate) fn size(&self, run: u64) -> RunSize {
        let places = &self.files[&run];
        RunSize { end: *places.last().unwrap(), parts: places.len() as u64 - 1 }
    }

    fn can_read(&self, parts: &[RunPart], output: &mut Output) -> bool {
        assert!(
            parts.iter().all(|part| part.adopted().is_some() || self.files.contains_key(&part.run)),
            "a job reads a removed run"
        );
        let damaged = parts.iter().map(PartPlace::of).find(|place| self.damaged.contains(place));
        output.report.damaged.extend(damaged);
        damaged.is_none()
    }

    /// Half of the records survive, as in the steady state of a fixed set of keys at the default dirty ratio.
    fn clean(&mut self, range: &Compactable, output: &mut Output) {
        if let Some(attempts) = self.unparsable.get_mut(&range.partition) {
            *attempts += 1;
            output.report.uncleanable.insert(range.partition);
        } else if self.can_read(&range.parts, output) {
            let halves = range.parts.iter().map(|part| RunPart {
                bytes: part.bytes.div_ceil(2),
                clean: true,
                ..*part
            });
            self.write(range.class, range.install(range.to(), joined(halves, range.cut)), output);
        }
    }

    fn write(&mut self, class: RetentionClass, mut install: Install, output: &mut Output) {
        if output.class.replace(class) != Some(class) {
            self.last_run += 1;
            self.files.insert(self.last_run, vec![BLOCK]);
        }
        let places = self.files.last_entry().unwrap().into_mut();
        for part in &mut install.parts {
            // Directories have their largest possible size.
            let pages =
                if part.bytes <= SMALL_PART { 0 } else { part.bytes.div_ceil(STRETCH * PAGE_ENTRIES as u64) };
            part.run = self.last_run;
            part.data = *places.last().unwrap();
            part.directory = part.data + part.bytes;
            part.pages = pages as u32;
            places.push(part.directory + (pages * BLOCK).max(SMALL_DIRECTORY as u64));
        }
        let size = RunSize { end: *places.last().unwrap(), parts: places.len() as u64 - 1 };
        output.report.runs.insert(self.last_run, size);
        output.installs.push(install);
    }
}

fn as_part(batch: &StoredBatch) -> RunPart {
    let (BatchPlace::Log { size, .. } | BatchPlace::Object { size, .. }) = batch.place else {
        panic!("the model has no transactions")
    };
    RunPart {
        run: 0,
        base_offset: batch.base_offset,
        last_offset: batch.last_offset,
        bytes: size.into(),
        max_timestamp: batch.max_timestamp,
        appended: batch.appended,
        data: 0,
        directory: 0,
        pages: 0,
        clean: false,
        horizon: Millis::NONE,
    }
}

fn trimmed(part: &RunPart, start: Offset) -> RunPart {
    let base_offset = part.base_offset.max(start);
    let offsets_from = |first: Offset| (part.last_offset.0 - first.0 + 1) as u64;
    RunPart {
        base_offset,
        bytes: part.bytes * offsets_from(base_offset) / offsets_from(part.base_offset),
        ..*part
    }
}

/// Joins pieces as far as `segment.bytes` and `segment.ms` allow.
fn joined(pieces: impl Iterator<Item = RunPart>, cut: PartLimits) -> Vec<RunPart> {
    let mut parts: Vec<RunPart> = Vec::with_capacity(1);
    let mut first_time = Millis(0);
    for piece in pieces {
        let takes = |part: &&mut RunPart| {
            part.bytes + piece.bytes <= cut.bytes
                && piece.max_timestamp.since(first_time) < cut.span
                && part.clean == piece.clean
        };
        if let Some(part) = parts.last_mut().filter(takes) {
            part.bytes += piece.bytes;
            part.last_offset = piece.last_offset;
            part.max_timestamp = piece.max_timestamp;
        } else {
            first_time = piece.max_timestamp;
            parts.push(piece);
        }
    }
    parts
}
