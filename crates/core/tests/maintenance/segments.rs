//! Adopted segments without bytes: what writing their indexes and sweeping them costs.

use ottla_core::maintenance::{Adoption, Sweep, SweptSegment};
use ottla_types::LogPosition;
use std::collections::BTreeMap;

const BLOCK: u64 = 4096;
const INDEX_ENTRY_BYTES: u64 = 46;
/// The record that installs a part, and its row in a page of the index.
const BYTES_PER_PART: u64 = 140;

struct Part {
    start: LogPosition,
    bytes: u64,
    is_punched: bool,
}

struct Segment {
    /// The first one stands for the batches that were not adopted.
    parts: Vec<Part>,
    /// The part of each batch, in the order of the log.
    order: Vec<u16>,
}

#[derive(Default)]
pub(crate) struct Segments {
    all: BTreeMap<u64, Segment>,
    pub(crate) holes: u64,
    pub(crate) read_bytes: u64,
    pub(crate) written_bytes: u64,
}

impl Segments {
    pub(crate) fn adopt(&mut self, adoption: &Adoption) {
        let adopted = adoption.batches.iter().map(|(start, batches)| {
            (*start, Vec::from_iter(batches.iter().filter_map(|batch| batch.log_range())))
        });
        let mut parts = Vec::new();
        let mut order = Vec::new();
        for (start, ranges) in [(LogPosition(u64::MAX), adoption.others.clone())].into_iter().chain(adopted) {
            order.extend(ranges.iter().map(|range| (range.start, parts.len() as u16)));
            parts.push(Part {
                start,
                bytes: ranges.iter().map(|range| range.end - range.start).sum(),
                is_punched: false,
            });
        }
        order.sort_unstable();
        self.written_bytes +=
            order.len() as u64 * INDEX_ENTRY_BYTES + parts.len() as u64 * BYTES_PER_PART + 2 * BLOCK;
        let segment = Segment { parts, order: order.iter().map(|(_, part)| *part).collect() };
        assert!(self.all.insert(adoption.segment, segment).is_none(), "a segment gets a second index");
    }

    pub(crate) fn sweep(&mut self, sweep: &Sweep) -> SweptSegment {
        let Segment { parts, order } = self.all.get_mut(&sweep.segment).unwrap();
        let is_live: Vec<bool> = parts.iter().map(|part| sweep.live.contains(&part.start)).collect();
        let dead = order.split(|part| is_live[usize::from(*part)]);
        let holes =
            dead.filter(|dead| dead.iter().any(|part| !parts[usize::from(*part)].is_punched)).count() as u64;
        for (part, is_live) in parts.iter_mut().zip(is_live) {
            assert!(!(is_live && part.is_punched), "a live part has been punched out");
            part.is_punched = !is_live;
        }
        // The file system rewrites the block at each end of a hole. One more block is charged for its metadata.
        self.holes += holes;
        self.read_bytes += order.len() as u64 * INDEX_ENTRY_BYTES + holes * 2 * BLOCK;
        self.written_bytes += holes * 3 * BLOCK;
        let used_bytes = parts.iter().map(|part| part.bytes).sum();
        SweptSegment {
            segment: sweep.segment,
            live_bytes: self.stored_bytes(sweep.segment),
            used_bytes,
            kept_since: None,
        }
    }

    /// The bytes of the batches that have not been punched out.
    pub(crate) fn stored_bytes(&self, segment: u64) -> u64 {
        self.all[&segment].parts.iter().filter(|part| !part.is_punched).map(|part| part.bytes).sum()
    }
}
