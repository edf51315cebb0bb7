//! The index of a partition, from offsets to batches. Parts and unindexed batches come first, in any mix, and
//! then the batches of the tail.
//!
//! ```text
//!   log start                                  unindexed end                 next offset
//!      ├── part ──┼ batch ┼ batch ┼── part ──┼ batch ┼── part ──┼ batch ┼ batch ┤
//! ```

use super::part_list::PartList;
use super::tail::Tail;
use ottla_types::record::{PartsInstalled, RunPart, StoredBatch};
use ottla_types::{Millis, Offset, debug_check, debug_check_eq};
use std::cmp::Reverse;
use std::ops::Range;

/// A piece of what a reader gets.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Source {
    /// One batch, whole.
    Batch(StoredBatch),
    /// The batches of a part from the one that holds `from`, or else follows it, that end before `to`.
    Part {
        /// The part.
        part: RunPart,
        /// Where the reader begins.
        from: Offset,
        /// The end, exclusive.
        to: Offset,
    },
}

/// What a partition releases.
#[derive(Debug, Default)]
pub(crate) struct ReleasedData {
    pub(super) parts: Vec<RunPart>,
    pub(super) batches: Vec<StoredBatch>,
    /// Those of the batches that end before it were unindexed.
    pub(super) unindexed_end: Offset,
}

/// The batches of a partition in offset order. A clone shares the lists.
#[derive(Clone, Debug, Default)]
pub(super) struct Index {
    parts: PartList,
    /// The unindexed batches, and the tail.
    tail: Tail,
    /// The batches before this offset are unindexed.
    pub(super) unindexed_end: Offset,
    /// Bytes of the parts.
    bytes: u64,
    /// How many of the parts are adopted.
    pub(super) adopted_parts: u32,
}

impl Index {
    pub(super) fn push(&mut self, batch: &StoredBatch) {
        self.tail.push(batch);
    }

    pub(super) fn bytes(&self) -> u64 {
        self.bytes + self.tail.bytes()
    }

    pub(super) fn parts(&self) -> &[RunPart] {
        self.parts.as_slice()
    }

    pub(super) fn tail(&self) -> &Tail {
        &self.tail
    }

    pub(super) fn into_tail(self) -> Tail {
        self.tail
    }

    /// The parts from the one that holds `offset`, or else follows it, onwards.
    pub(super) fn parts_from(&self, offset: Offset) -> &[RunPart] {
        let first = self.parts().partition_point(|part| part.last_offset < offset);
        self.parts().get(first..).unwrap_or_default()
    }

    /// Whether an unindexed batch is still readable.
    pub(super) fn has_unindexed(&self) -> bool {
        self.unindexed_end > Offset(0)
            && self.tail.iter().next().is_some_and(|batch| batch.last_offset < self.unindexed_end)
    }

    /// The parts and batches in order, from the one that holds `from`, or else follows it. `to` is the end of a part's
    /// [`Source`].
    pub(super) fn sources(&self, from: Offset, to: Offset) -> impl Iterator<Item = Source> {
        let mut parts = self.parts_from(from);
        let mut batches = self.tail.from(from).peekable();
        std::iter::from_fn(move || {
            let part = parts.first();
            match batches.next_if(|batch| part.is_none_or(|part| batch.base_offset < part.base_offset)) {
                Some(batch) => Some(Source::Batch(batch)),
                None => parts.split_off_first().map(|part| Source::Part { part: *part, from, to }),
            }
        })
    }

    /// What may hold the first record from `from` on, of this time or later.
    pub(super) fn at_time(&self, time: Millis, from: Offset, to: Offset) -> Option<Source> {
        let part = self.parts_from(from).iter().find(|part| part.max_timestamp >= time);
        let part = part.map(|part| Source::Part { part: *part, from, to });
        part.into_iter()
            .chain(self.tail.at_time(time, from).map(Source::Batch))
            .min_by_key(Source::base_offset)
    }

    /// What holds the first record with the largest timestamp of all, which is -1 if no record has any; none if there
    /// is nothing.
    pub(super) fn latest_time(&self, to: Offset) -> Option<Source> {
        let parts = self.parts().iter().map(|part| Source::Part { part: *part, from: part.base_offset, to });
        let candidates = parts.chain(self.tail.latest_time().map(Source::Batch));
        candidates.min_by_key(|source| (Reverse(source.max_timestamp()), source.base_offset()))
    }

    /// Takes out the parts and batches that end before `offset`.
    pub(super) fn drop_below(&mut self, offset: Offset) -> ReleasedData {
        let count = self.parts().partition_point(|part| part.last_offset < offset);
        let parts = self.replace_parts(0..count, &[]);
        ReleasedData {
            parts,
            batches: self.tail.remove(Offset(0), offset),
            unindexed_end: self.unindexed_end,
        }
    }

    /// Whether a range can be replaced by these parts: it cuts no part and no batch, no batch of the tail lies before
    /// it, and the parts lie in it one after the other.
    pub(super) fn takes(&self, installed: &PartsInstalled) -> bool {
        self.range(installed).is_some() && in_order(installed)
    }

    /// Replaces what a range holds with parts that begin at or after `log_start` or hold it. Returns what the range
    /// held; none, without any change, if the parts do not fit.
    pub(super) fn install(&mut self, installed: &PartsInstalled, log_start: Offset) -> Option<ReleasedData> {
        let parts = self.range(installed).filter(|_| in_order(installed))?;
        let expired = installed.parts.partition_point(|part| part.last_offset < log_start);
        let parts = self.replace_parts(parts, &installed.parts[expired..]);
        debug_check!(
            parts.iter().all(|part| installed.from <= part.base_offset && part.last_offset <= installed.to)
        );
        let batches = self.tail.remove(installed.from, installed.to.plus(1));
        Some(ReleasedData { parts, batches, unindexed_end: self.unindexed_end })
    }

    /// The parts that a range holds.
    fn range(&self, PartsInstalled { from, to, .. }: &PartsInstalled) -> Option<Range<usize>> {
        let first = self.parts().partition_point(|part| part.last_offset < *from);
        let end = self.parts().partition_point(|part| part.base_offset <= *to).max(first);
        let inside = |part: &RunPart| part.base_offset >= *from && part.last_offset <= *to;
        let begins_before = |searched: Offset, limit: Offset| {
            self.tail.from(searched).next().is_some_and(|batch| batch.base_offset < limit)
        };
        let before = begins_before(self.unindexed_end.min(*from), *from);
        let cut = begins_before(to.plus(1), to.plus(1));
        let whole = self.parts().get(first..end)?.iter().all(inside) && !before && !cut;
        (from <= to && whole).then_some(first..end)
    }

    pub(super) fn restore(&mut self, parts: &[RunPart]) {
        let end = self.parts().len();
        self.replace_parts(end..end, parts);
    }

    fn replace_parts(&mut self, range: Range<usize>, new: &[RunPart]) -> Vec<RunPart> {
        let old = self.parts.replace(range, new);
        self.bytes = self.bytes + bytes(new) - bytes(&old);
        let adopted = |parts: &[RunPart]| parts.iter().filter_map(RunPart::adopted).count() as u32;
        self.adopted_parts = self.adopted_parts + adopted(new) - adopted(&old);
        debug_check!(self.parts().len() > 1 || self.bytes == bytes(self.parts()));
        old
    }

    /// Everything.
    pub(super) fn release(&self) -> ReleasedData {
        debug_check_eq!(self.bytes, bytes(self.parts()));
        ReleasedData {
            parts: self.parts().to_vec(),
            batches: self.tail.iter().collect(),
            unindexed_end: self.unindexed_end,
        }
    }
}

fn in_order(PartsInstalled { from, to, parts, .. }: &PartsInstalled) -> bool {
    let apart = parts.is_sorted_by(|one, next| one.last_offset < next.base_offset);
    let inside = |part: &RunPart| part.base_offset <= part.last_offset && part.last_offset <= *to;
    apart && parts.iter().all(inside) && parts.first().is_none_or(|part| part.base_offset >= *from)
}

fn bytes(parts: &[RunPart]) -> u64 {
    parts.iter().map(|part| part.bytes).sum()
}
