//! Adopted segments without bytes: what writing their indexes, sweeping them and evacuating them costs.

use ottla_core::maintenance::{Adoption, Listed, Sweep, SweptSegment};
use ottla_types::LogPosition;
use ottla_types::record::{AdoptedPlace, BatchPlace, StoredBatch};
use std::collections::BTreeMap;
use std::ops::Range;

const BLOCK: u64 = 4096;
const INDEX_ENTRY_BYTES: u64 = 46;
/// The record that installs a part, and its row in a page of the index.
const BYTES_PER_PART: u64 = 140;

struct Part {
    start: LogPosition,
    /// All its batches in the segment as one, which ends where the last of them does.
    summary: Option<StoredBatch>,
    is_erased: bool,
}

struct Segment {
    /// The first one stands for the batches that were not adopted.
    parts: Vec<Part>,
    /// The part and the size of each batch, in the order of the log.
    order: Vec<(u16, u32)>,
    /// The bytes that have not been punched out.
    stored_bytes: u64,
}

#[derive(Default)]
pub(crate) struct Segments {
    all: BTreeMap<u64, Segment>,
    /// The stretches that were punched out, and those that were overwritten.
    pub(crate) holes: u64,
    pub(crate) overwrites: u64,
    pub(crate) evacuations: u64,
    pub(crate) read_bytes: u64,
    pub(crate) written_bytes: u64,
}

fn summary(batches: &[StoredBatch]) -> Option<StoredBatch> {
    let last = batches.last()?;
    let bytes: u64 = batches.iter().filter_map(StoredBatch::log_range).map(|at| at.end - at.start).sum();
    Some(StoredBatch {
        base_offset: batches.first()?.base_offset,
        max_timestamp: batches.iter().map(|batch| batch.max_timestamp).max()?,
        place: BatchPlace::Log { position: LogPosition(last.log_range()?.end - bytes), size: bytes as u32 },
        ..*last
    })
}

impl Segments {
    pub(crate) fn adopt(&mut self, adoption: &Adoption) {
        let mut parts = vec![Part { start: LogPosition(u64::MAX), summary: None, is_erased: false }];
        let mut order: Vec<(Range<u64>, u16)> =
            adoption.others.iter().map(|range| (range.clone(), 0)).collect();
        for (start, batches) in &adoption.batches {
            order
                .extend(batches.iter().filter_map(StoredBatch::log_range).map(|at| (at, parts.len() as u16)));
            parts.push(Part { start: *start, summary: summary(batches), is_erased: false });
        }
        order.sort_unstable_by_key(|(range, _)| range.start);
        self.written_bytes +=
            order.len() as u64 * INDEX_ENTRY_BYTES + parts.len() as u64 * BYTES_PER_PART + 2 * BLOCK;
        let order =
            Vec::from_iter(order.iter().map(|(range, part)| (*part, (range.end - range.start) as u32)));
        let stored_bytes = order.iter().map(|(_, size)| u64::from(*size)).sum();
        let segment = Segment { parts, order, stored_bytes };
        assert!(self.all.insert(adoption.segment, segment).is_none(), "a segment gets a second index");
    }

    pub(crate) fn list(&self, segment: u64, place: AdoptedPlace) -> Listed {
        let part = self.all[&segment].parts.iter().find(|part| part.start == place.start);
        assert!(part.is_none_or(|part| !part.is_erased), "a live part has been erased");
        Listed { batches: Vec::from_iter(part.and_then(|part| part.summary)), is_complete: true }
    }

    /// The whole segment is read, and never again.
    pub(crate) fn evacuate(&mut self, segment: u64) {
        self.evacuations += 1;
        self.read_bytes += self.all[&segment].stored_bytes;
    }

    pub(crate) fn sweep(&mut self, sweep: &Sweep) -> SweptSegment {
        let Segment { parts, order, stored_bytes } = self.all.get_mut(&sweep.segment).unwrap();
        let is_live: Vec<bool> = parts.iter().map(|part| sweep.live.contains(&part.start)).collect();
        let bytes = |batches: &[(u16, u32)]| batches.iter().map(|(_, size)| u64::from(*size)).sum::<u64>();
        let dead = || order.split(|(part, _)| is_live[usize::from(*part)]).filter(|dead| !dead.is_empty());
        let ranges = Vec::from_iter(dead().map(|dead| 0..bytes(dead)));
        let waste = sweep.holes.waste(&ranges, bytes(order) - dead().map(bytes).sum::<u64>());
        self.read_bytes += order.len() as u64 * INDEX_ENTRY_BYTES;
        if sweep.may_evacuate && waste.is_excessive() {
            return SweptSegment { waste, kept_since: None };
        }
        for dead in dead().filter(|dead| dead.iter().any(|(part, _)| !parts[usize::from(*part)].is_erased)) {
            // The block at each end is rewritten. One more block is charged for the metadata of a hole.
            let is_hole = bytes(dead) >= sweep.holes.min_punched_bytes;
            *if is_hole { &mut self.holes } else { &mut self.overwrites } += 1;
            self.read_bytes += if is_hole { 2 * BLOCK } else { bytes(dead) + BLOCK };
            self.written_bytes += if is_hole { 3 * BLOCK } else { bytes(dead) + BLOCK };
        }
        *stored_bytes =
            bytes(order) - dead().map(bytes).filter(|bytes| sweep.holes.frees(*bytes)).sum::<u64>();
        for (part, is_live) in parts.iter_mut().zip(is_live) {
            assert!(!(is_live && part.is_erased), "a live part has been erased");
            part.is_erased = !is_live;
        }
        SweptSegment { waste, kept_since: None }
    }

    /// The bytes of the batches that have not been punched out.
    pub(crate) fn stored_bytes(&self, segment: u64) -> u64 {
        self.all[&segment].stored_bytes
    }
}
