//! Joins neighbouring ranges into requests.

use crate::range_cache::File;
use std::ops::Range;

const MAX_REQUEST_BYTES: u64 = 8 << 20;
/// A gap of this size is always read: it may be just the padding of a slot, or a directory.
const FREE_GAP_BYTES: u64 = 8 << 10;
const MAX_GAP_BYTES: u64 = 1 << 20;
/// With larger gaps, a request is at most this many times what is wanted. One node of three wants a third of a run.
const MAX_AMPLIFICATION: u64 = 3;
/// Each batch of the log may be in a slot of its own, and a download ends only when its last slot has arrived.
const MAX_LOG_RANGES: usize = 256;

#[derive(Debug)]
pub(super) struct Request {
    pub(super) file: File,
    pub(super) range: Range<u64>,
    /// The index of the first item that needs it.
    pub(super) rank: usize,
    wanted_bytes: u64,
    ranges: usize,
}

impl Request {
    pub(super) fn new(file: File, range: Range<u64>, rank: usize) -> Request {
        Request { file, wanted_bytes: range.end - range.start, range, rank, ranges: 1 }
    }

    fn is_worth_joining(&self, next: &Request, max_bytes: u64) -> bool {
        let gap = next.range.start - self.range.end;
        let length = next.range.end - self.range.start;
        let is_dense =
            gap <= MAX_GAP_BYTES && length <= MAX_AMPLIFICATION * (self.wanted_bytes + next.wanted_bytes);
        let is_full = matches!(self.file, File::Segment(_)) && self.ranges >= MAX_LOG_RANGES;
        (gap <= FREE_GAP_BYTES || is_dense) && length <= max_bytes.min(MAX_REQUEST_BYTES) && !is_full
    }
}

/// Returns disjoint requests that cover the given ones, by rank. `is_absent` says whether a gap may be downloaded.
pub(super) fn coalesce(
    mut wanted: Vec<Request>,
    max_bytes: u64,
    mut is_absent: impl FnMut(File, Range<u64>) -> bool,
) -> Vec<Request> {
    wanted.sort_by_key(|request| (request.file, request.range.start));
    let mut joined: Vec<Request> = Vec::new();
    for mut next in wanted {
        let Some(last) = joined.last_mut().filter(|last| last.file == next.file) else {
            joined.push(next);
            continue;
        };
        if next.range.start < last.range.end {
            last.rank = last.rank.min(next.rank);
            if next.range.end <= last.range.end {
                continue;
            }
            next = Request::new(next.file, last.range.end..next.range.end, next.rank);
        }
        if last.is_worth_joining(&next, max_bytes) && is_absent(last.file, last.range.end..next.range.start) {
            last.range.end = next.range.end;
            last.rank = last.rank.min(next.rank);
            last.wanted_bytes += next.wanted_bytes;
            last.ranges += 1;
        } else {
            joined.push(next);
        }
    }
    joined.sort_by_key(|request| request.rank);
    joined
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The ranges are in KiB.
    fn requests(ranges: &[(u64, u64)], gaps_are_absent: bool) -> Vec<(u64, u64)> {
        let wanted = ranges
            .iter()
            .zip(0..)
            .map(|((start, end), rank)| Request::new(File::Run(1), start << 10..end << 10, rank));
        let joined = coalesce(wanted.collect(), u64::MAX, |_, _| gaps_are_absent);
        joined.iter().map(|request| (request.range.start >> 10, request.range.end >> 10)).collect()
    }

    #[test]
    fn gaps_are_read_while_a_third_is_wanted() {
        let ranges = [(901, 1000), (0, 100), (300, 400)];
        assert_eq!(requests(&ranges, true), [(901, 1000), (0, 400)]);
        assert_eq!(requests(&ranges, false), ranges);
    }

    #[test]
    fn overlapping_ranges_are_requested_once() {
        assert_eq!(requests(&[(0, 6000), (10, 20), (5990, 12_000)], true), [(0, 6000), (6000, 12_000)]);
    }
}
