//! Finds the batches and markers of a segment without its index, and without the checksums of its groups.
//!
//! Holes and damage interrupt the chain of length fields. The search then goes on byte by byte, until a length is
//! followed by a record of exactly that size.

use crate::geometry::BLOCK;
use crate::group::{GROUP_CAP, GROUP_HEADER, peek_group};
use crate::read::u32_at;
use crate::record::{DecodedRecord, decode};
use ottla_types::record::{BatchPlace, LogRecord, Marker, PartitionRecord, StoredBatch, TransactionRecord};
use ottla_types::{LogPosition, Offset, TopicPartition};
use std::collections::BTreeMap;
use std::ops::Range;

const LENGTH_BYTES: usize = 4;

/// What the records of a segment append.
#[derive(Debug, Default)]
pub struct SegmentContents {
    /// The batches and markers of each partition, in the order of the log. Their own checksums are not verified.
    pub partitions: BTreeMap<TopicPartition, Vec<StoredBatch>>,
    /// The positions of bytes that are neither zeros nor part of a record, in order.
    pub unreadable: Vec<Range<u64>>,
}

/// Searches these positions of one segment. `read` fills a buffer from a position on.
///
/// # Errors
/// Those of `read`.
pub fn search_segment<E>(
    range: Range<u64>,
    read: impl FnMut(u64, &mut [u8]) -> Result<(), E>,
) -> Result<SegmentContents, E> {
    let mut window = Window { start: range.start, end: range.end, bytes: Vec::new(), read };
    let mut contents = SegmentContents::default();
    let mut position = range.start;
    let mut max_entry_bytes = GROUP_CAP;
    let mut is_in_damage = false;
    while position < range.end {
        let head = window.at(position, GROUP_HEADER)?;
        if position.is_multiple_of(BLOCK)
            && let Some(group) = peek_group(head).ok().filter(|group| group.position == position)
        {
            // Only the first entry of a group can be larger than the usual limit.
            max_entry_bytes = GROUP_CAP.max(group.payload as usize);
            position += GROUP_HEADER as u64;
            continue;
        }
        let max_bytes = std::mem::replace(&mut max_entry_bytes, GROUP_CAP);
        let length = u32_at(head, 0).map_or(0, |length| length as usize);
        let zeros = head.iter().take_while(|byte| **byte == 0).count();
        if zeros >= LENGTH_BYTES {
            // A length may begin with zeros, and so may the checksum of a group.
            position += (zeros + 1 - LENGTH_BYTES) as u64;
            continue;
        }
        let entry = match length {
            1.. if length <= max_bytes => window.at(position, LENGTH_BYTES + length)?,
            _ => &[],
        };
        let entry = entry.get(LENGTH_BYTES..LENGTH_BYTES + length);
        if let Some(decoded) = entry.and_then(|entry| decode(entry).ok()) {
            contents.add(position + LENGTH_BYTES as u64, decoded);
            position += (LENGTH_BYTES + length) as u64;
            is_in_damage = false;
            continue;
        }
        if zeros == 0 {
            let begun = contents.unreadable.pop_if(|_| is_in_damage).map_or(position, |range| range.start);
            contents.unreadable.push(begun..position + 1);
            is_in_damage = true;
        }
        position += 1;
    }
    Ok(contents)
}

impl SegmentContents {
    /// `position` is that of the record's first byte.
    fn add(&mut self, position: u64, decoded: DecodedRecord) {
        match (decoded.record, decoded.payload) {
            (LogRecord::Partitions(PartitionRecord::BatchAppended(batch)), Some(payload)) => {
                let place = BatchPlace::Log {
                    position: LogPosition(position + payload as u64),
                    size: batch.summary.size,
                };
                self.partitions.entry(batch.partition).or_default().push(StoredBatch::of(&batch, place));
            }
            (LogRecord::Partitions(PartitionRecord::MarkerAppended(one)), _) => {
                self.add_marker(one.partition, one.marker, one.offset);
            }
            (LogRecord::Transactions(TransactionRecord::TransactionEnded(ended)), _) => {
                for (at, offset) in &ended.partitions {
                    self.add_marker(*at, ended.marker, *offset);
                }
            }
            _ => {}
        }
    }

    fn add_marker(&mut self, at: TopicPartition, marker: Marker, offset: Offset) {
        self.partitions.entry(at).or_default().push(StoredBatch::marker(marker, offset));
    }
}

/// Some megabytes of the segment, so that the search needs little memory.
struct Window<R> {
    start: u64,
    /// The end of the search.
    end: u64,
    bytes: Vec<u8>,
    read: R,
}

impl<E, R: FnMut(u64, &mut [u8]) -> Result<(), E>> Window<R> {
    /// `len` bytes from `position` on, or fewer at the end. Positions must not decrease.
    fn at(&mut self, position: u64, len: usize) -> Result<&[u8], E> {
        let rest = usize::try_from(self.end - position).unwrap_or(usize::MAX);
        let len = len.min(rest);
        if position + len as u64 > self.start + self.bytes.len() as u64 {
            self.start = position;
            self.bytes.resize(len.max(2 * GROUP_CAP).min(rest), 0);
            (self.read)(position, &mut self.bytes)?;
        }
        Ok(&self.bytes[(position - self.start) as usize..][..len])
    }
}
