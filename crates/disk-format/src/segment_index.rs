//! The two files that accompany an adopted segment: the index of its batches, and the list of its holes.
//!
//! ```text
//!   index   prefix │ length of the head │ head: the last key of each page │ page │ page │ …
//!   holes   prefix │ list
//! ```
//! The head, each page and the list end with a checksum, which also covers the log, the segment and their own offset.

use crate::read::u32_at;
use crate::record::Reader;
use crate::record::field::{Field, fields};
use ottla_types::record::{BatchPlace, StoredBatch};
use ottla_types::{LogPosition, Millis, Offset};
use std::collections::BTreeMap;
use std::ops::Range;

/// Magic and format.
const INDEX_PREFIX: &[u8; 10] = b"OTTLAIDX\0\0";
const HOLES_PREFIX: &[u8; 10] = b"OTTLAHOL\0\0";
const HEAD_START: usize = INDEX_PREFIX.len() + 4;
/// This many entries take about a block.
const PAGE_ENTRIES: usize = 88;

/// The key of the ranges that belong to no part. No batch begins at this position.
pub const NO_PART: LogPosition = LogPosition(0);

/// The segment that a file belongs to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SegmentId {
    /// The folder's random number.
    pub log_id: u64,
    /// The segment's number.
    pub segment: u64,
}

/// The start of an adopted part, and one of its batches or markers.
pub type IndexEntry = (LogPosition, StoredBatch);

/// A page as it is stored: the start of each part, and its batches.
type Page = Vec<(LogPosition, Vec<StoredBatch>)>;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct PageRow {
    last_part: LogPosition,
    last_offset: Offset,
    /// Where the page ends, counted from the end of the head.
    end: u32,
}

/// The head of an index. Entries are sorted by part and offset.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct IndexHead {
    rows: Vec<PageRow>,
    end: u64,
}

/// Dead bytes of a segment.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Hole {
    /// The position of the first byte.
    pub start: u64,
    /// The position after the last byte.
    pub end: u64,
    /// Set until it has been punched. The states before this position still need the bytes.
    pub released: Option<LogPosition>,
}

/// The content of a file `holes-NUMBER`.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct HoleList {
    /// Some groups of the segment may no longer match their checksums.
    pub is_punched: bool,
    /// A hole that has not been punched yet may contain older ones.
    pub holes: Vec<Hole>,
}

fields! {
    PageRow { last_part, last_offset, end }
    Hole { start, end, released }
    HoleList { is_punched, holes }
}

impl IndexHead {
    /// Where the head ends, according to the first bytes of the file. None if they do not begin an index.
    pub fn end(first: &[u8]) -> Option<u64> {
        let length = u32_at(first.strip_prefix(INDEX_PREFIX)?, 0)?;
        Some(HEAD_START as u64 + u64::from(length))
    }

    /// Where the pages are in the file, from the first one that can list this offset of a part or anything after it.
    pub fn pages_from(&self, part: LogPosition, offset: Offset) -> impl Iterator<Item = Range<u64>> {
        let first = self.rows.partition_point(|row| (row.last_part, row.last_offset) < (part, offset));
        let end_of = |page: usize| self.end + u64::from(self.rows[page].end);
        (first..self.rows.len()).map(move |page| page.checked_sub(1).map_or(self.end, end_of)..end_of(page))
    }
}

impl SegmentId {
    /// The index of a segment with these parts. `others` are the positions of all its other batches.
    pub fn encode_index(
        &self,
        parts: &BTreeMap<LogPosition, Vec<StoredBatch>>,
        others: &[Range<u64>],
    ) -> Vec<u8> {
        let adopted = parts.iter().flat_map(|(part, batches)| batches.iter().map(|batch| (*part, *batch)));
        let entries: Vec<IndexEntry> = others.iter().map(entry_without_part).chain(adopted).collect();
        let mut pages = Vec::new();
        let mut rows = Vec::new();
        for entries in entries.chunks(PAGE_ENTRIES) {
            let by_part = entries.chunk_by(|one, next| one.0 == next.0);
            let page: Page =
                by_part.map(|same| (same[0].0, same.iter().map(|entry| entry.1).collect())).collect();
            self.put_frame(&page, &mut pages);
            let (last_part, last) = entries[entries.len() - 1];
            rows.push(PageRow { last_part, last_offset: last.last_offset, end: pages.len() as u32 });
        }
        let mut head = Vec::new();
        self.put_frame(&rows, &mut head);
        [INDEX_PREFIX.as_slice(), &(head.len() as u32).to_le_bytes(), &head, &pages].concat()
    }

    /// None unless the bytes begin with an intact head of this segment's index.
    pub fn decode_head(&self, first: &[u8]) -> Option<IndexHead> {
        let end = IndexHead::end(first)?;
        let rows: Vec<PageRow> = self.take_frame(first.get(HEAD_START..usize::try_from(end).ok()?)?, 0)?;
        rows.is_sorted_by_key(|row| row.end).then_some(IndexHead { rows, end })
    }

    /// None unless the bytes are the intact page that begins at offset `start` of this segment's index.
    pub fn decode_page(&self, head: &IndexHead, start: u64, bytes: &[u8]) -> Option<Vec<IndexEntry>> {
        let page: Page = self.take_frame(bytes, start.checked_sub(head.end)?)?;
        Some(
            page.into_iter()
                .flat_map(|(part, batches)| batches.into_iter().map(move |batch| (part, batch)))
                .collect(),
        )
    }

    /// The file with a list of holes.
    pub fn encode_holes(&self, list: &HoleList) -> Vec<u8> {
        let mut frame = Vec::new();
        self.put_frame(list, &mut frame);
        [HOLES_PREFIX.as_slice(), &frame].concat()
    }

    /// An empty or damaged file means that there may be holes anywhere.
    pub fn decode_holes(&self, bytes: &[u8]) -> HoleList {
        let list = bytes.strip_prefix(HOLES_PREFIX).and_then(|frame| self.take_frame(frame, 0));
        list.unwrap_or(HoleList { is_punched: true, holes: Vec::new() })
    }

    fn put_frame(&self, value: &impl Field, out: &mut Vec<u8>) {
        let start = out.len();
        value.put(out);
        let checksum = self.checksum(start as u64, &out[start..]);
        out.extend(checksum.to_le_bytes());
    }

    fn take_frame<T: Field>(&self, bytes: &[u8], start: u64) -> Option<T> {
        let (content, checksum) = bytes.split_last_chunk()?;
        if self.checksum(start, content) != u32::from_le_bytes(*checksum) {
            return None;
        }
        let mut input = Reader::new(content);
        T::take(&mut input).ok().filter(|_| input.remaining() == 0)
    }

    fn checksum(&self, start: u64, content: &[u8]) -> u32 {
        let seed = [self.log_id, self.segment, start].map(u64::to_le_bytes);
        crc32c::crc32c_append(crc32c::crc32c(seed.as_flattened()), content)
    }
}

fn entry_without_part(range: &Range<u64>) -> IndexEntry {
    let batch = StoredBatch {
        base_offset: Offset(0),
        last_offset: Offset(0),
        max_timestamp: Millis::NONE,
        appended: Millis::NONE,
        place: BatchPlace::Log { position: LogPosition(range.start), size: (range.end - range.start) as u32 },
    };
    (NO_PART, batch)
}

#[cfg(test)]
mod tests {
    use super::*;

    const ID: SegmentId = SegmentId { log_id: 7, segment: 3 };

    fn index() -> Vec<u8> {
        let batch = |offset| StoredBatch { last_offset: Offset(offset), ..entry_without_part(&(500..600)).1 };
        let parts = [(10, 100), (20, 1), (30, 100)];
        let parts = parts.map(|(part, count)| (LogPosition(part), (0..count).map(batch).collect()));
        ID.encode_index(&parts.into(), &[1..2, 5..9])
    }

    fn read(id: SegmentId, file: &[u8], part: u64, offset: i64) -> Option<Vec<(u64, i64)>> {
        let head = id.decode_head(file)?;
        let mut keys = Vec::new();
        for page in head.pages_from(LogPosition(part), Offset(offset)) {
            let entries =
                id.decode_page(&head, page.start, file.get(page.start as usize..page.end as usize)?)?;
            keys.extend(entries.iter().map(|(part, batch)| (part.0, batch.last_offset.0)));
        }
        Some(keys)
    }

    #[test]
    fn every_entry_is_in_the_first_page_that_a_search_reads() {
        let file = index();
        let all = read(ID, &file, 0, 0).unwrap();
        assert_eq!(all.len(), 203);
        for key in all {
            let found = read(ID, &file, key.0, key.1).unwrap();
            assert!(found.iter().take(PAGE_ENTRIES).any(|other| *other == key), "{key:?}");
        }
        assert_eq!(read(ID, &file, 30, 100), Some(Vec::new()));
    }

    #[test]
    fn a_changed_byte_a_cut_and_the_file_of_another_segment_are_noticed() {
        let file = index();
        for at in (0..100).chain((100..file.len()).step_by(23)) {
            let mut changed = file.clone();
            changed[at] ^= 4;
            assert_eq!((read(ID, &changed, 0, 0), read(ID, &file[..at], 0, 0)), (None, None), "{at}");
        }
        assert_eq!(read(SegmentId { segment: 4, ..ID }, &file, 0, 0), None);
        assert_eq!(read(SegmentId { log_id: 8, ..ID }, &file, 0, 0), None);
    }

    #[test]
    fn an_incomplete_list_admits_holes_but_names_none() {
        let holes = vec![Hole { start: 1, end: 2, released: Some(LogPosition(9)) }];
        let list = HoleList { is_punched: false, holes };
        let file = ID.encode_holes(&list);
        assert_eq!(ID.decode_holes(&file), list);
        for length in 0..file.len() {
            assert_eq!(ID.decode_holes(&file[..length]), HoleList { is_punched: true, holes: Vec::new() });
        }
    }
}
