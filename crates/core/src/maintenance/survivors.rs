//! Takes one segment out of the adopted parts that span it.
//!
//! ```text
//!   segments   │    7    │    8    │    9    │   10    │
//!   before       ├──────────── adopted ──────────────┤
//!   after        ├── adopted ──────┤ in a run├adopted┤
//! ```
//! Copying whole parts instead would leave dead batches in all their other segments, which would have to be evacuated
//! in turn.

use crate::partitions::{Install, MergeRange, TailRange, size};
use ottla_types::record::{AdoptedPlace, RunPart, StoredBatch};
use ottla_types::{LogPosition, Millis};

/// An adopted part that spans the segment. It is the only part of the range.
#[derive(Debug)]
pub struct Survivor(pub(super) MergeRange);

/// What one index lists of a part.
#[derive(Debug)]
pub struct Listed {
    /// The batches and markers, by offset.
    pub batches: Vec<StoredBatch>,
    /// False if the index has been rebuilt, and may have lost some.
    pub is_complete: bool,
}

/// A part in three pieces, any of which may be missing.
#[derive(Debug)]
pub struct Split {
    before: Option<RunPart>,
    /// The batches that have to be written to a run.
    pub copied: Option<TailRange>,
    after: Option<RunPart>,
    whole: Install,
}

impl Survivor {
    /// The part.
    pub fn part(&self) -> &RunPart {
        &self.0.parts[0]
    }

    /// Divides the part around `segment`. `list` reads an index, and is called for as few as possible.
    ///
    /// # Errors
    /// Those of `list`.
    pub fn split<E>(
        &self,
        segment: u64,
        mut list: impl FnMut(u64, AdoptedPlace) -> Result<Listed, E>,
    ) -> Result<Split, E> {
        let MergeRange { class, partition, cut, start, .. } = self.0;
        let part = self.part();
        #[expect(clippy::expect_used, reason = "only adopted parts have batches in a segment")]
        let place = part.adopted().expect("a survivor is adopted");
        let mut passed = RunPart { bytes: 0, max_timestamp: Millis::NONE, appended: Millis::NONE, ..*part };
        let mut is_complete = true;
        let mut before = None;
        let mut copied = Vec::new();
        for number in place.segments().start..=segment {
            let listed = list(number, place)?;
            is_complete &= listed.is_complete;
            for batch in listed.batches {
                append(&mut passed, &batch);
                copied.push(batch);
                // Only a batch gives a part a place, so markers wait for one.
                if let Some(range) = batch.log_range().filter(|_| number < segment) {
                    before = Some(passed.adopted_at(AdoptedPlace { end: LogPosition(range.end), ..place }));
                    copied.clear();
                } else if let Some(before) = before.as_mut().filter(|_| number < segment) {
                    append(before, &batch);
                    copied.clear();
                }
            }
        }
        copied.retain(|batch| batch.last_offset >= start);

        // The rest is usually what the part has beyond that. Otherwise it has to be added up.
        let has_latest = |after: &RunPart| {
            passed.max_timestamp < part.max_timestamp || after.max_timestamp == part.max_timestamp
        };
        let mut after: Option<RunPart> = None;
        for number in segment + 1..place.segments().end {
            let listed = list(number, place)?;
            is_complete &= listed.is_complete;
            for batch in listed.batches {
                let empty = || RunPart::starting_at(&batch).adopted_at(place.from_segment(number));
                append(after.get_or_insert_with(empty), &batch);
            }
            if let Some(after) = after.as_mut().filter(|after| is_complete && has_latest(after)) {
                let RunPart { last_offset, max_timestamp, appended, .. } = *part;
                let bytes = part.bytes.saturating_sub(passed.bytes);
                *after = RunPart { last_offset, bytes, max_timestamp, appended, ..*after };
                break;
            }
        }
        let copied = (!copied.is_empty()).then_some(TailRange { class, partition, cut, batches: copied });
        Ok(Split { before, copied, after, whole: self.0.install() })
    }
}

impl Split {
    /// What replaces the part, given the parts that [`Split::copied`] was written to.
    pub fn install(self, written: Vec<RunPart>) -> Install {
        Install { parts: self.before.into_iter().chain(written).chain(self.after).collect(), ..self.whole }
    }
}

/// Adds a batch or a marker to the end of a part, without changing its place.
pub(super) fn append(part: &mut RunPart, batch: &StoredBatch) {
    part.last_offset = batch.last_offset;
    part.bytes += u64::from(size(batch));
    part.max_timestamp = part.max_timestamp.max(batch.max_timestamp);
    part.appended = part.appended.max(batch.appended);
}
