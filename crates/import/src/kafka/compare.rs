//! Compares batches of the source with the copy, which is read back from its storage.
//!
//! The source continues to compact and the copy does not, so the copy of a compacted topic may have more records.

use super::fetcher::Chunk;
use crate::failure::ImportFailure;
use crate::target::Target;
use ottla_broker::host::marker_of;
use ottla_wire::batch::{Batch, BatchError};
use std::collections::VecDeque;

/// A batch is the same in both clusters from its checksum on. The leader epoch before it is not.
const CHECKSUM_AT: usize = 17;
const MAX_DECOMPRESSED_BYTES: usize = 256 << 20;

/// Fails if the copy differs from the chunk, as far as it reaches.
pub(super) async fn compare(target: &Target, chunk: &Chunk) -> Result<(), ImportFailure> {
    let pair = &chunk.pair;
    let is_compacted = pair.tombstone_millis.is_some();
    let mut copies = VecDeque::<Batch>::new();
    let mut next = chunk.offsets.start;
    for batch in chunk.batches.iter().take_while(|batch| batch.header().base_offset < pair.copy.end) {
        let base = batch.header().base_offset;
        if is_compacted {
            next = next.max(base);
        }
        while copies.pop_front_if(|copy| copy.header().last_offset() < next).is_some() {}
        if copies.is_empty() {
            copies.extend(target.batches(pair.at, next, chunk.bytes()).await?);
        }
        let is_equal = copies.front().map_or(Ok(false), |copy| is_copy(copy, batch, is_compacted));
        match is_equal {
            Ok(true) => {}
            // Each replica compacts by itself, so a new leader may have what the former one had removed.
            Ok(false) if is_compacted && copies.front().is_some_and(|copy| follows(copy, batch)) => {}
            Ok(false) => return Err(pair.diverged(&format!("it has a different batch at offset {base}"))),
            Err(error) => return Err(pair.diverged(&format!("at offset {base}: {error}"))),
        }
        next = batch.header().last_offset() + 1;
    }
    Ok(())
}

fn follows(copy: &Batch, source: &Batch) -> bool {
    copy.header().base_offset > source.header().last_offset()
}

fn is_copy(copy: &Batch, source: &Batch, is_compacted: bool) -> Result<bool, BatchError> {
    let place = |batch: &Batch| (batch.header().base_offset, batch.header().last_offset());
    if place(copy) != place(source) {
        return Ok(false);
    }
    if copy.bytes()[CHECKSUM_AT..] == source.bytes()[CHECKSUM_AT..] {
        return Ok(true);
    }
    copy.check_crc()?;
    if source.header().is_control() {
        let is_placeholder = copy.header().record_count == 0;
        return Ok(match (marker_of(copy)?, marker_of(source)?) {
            (Some(copy), Some(source)) => copy == source,
            (Some(_), None) => is_compacted,
            (None, Some(_)) => is_compacted && is_placeholder,
            (None, None) => is_placeholder,
        });
    }
    let producer = |batch: &Batch| {
        let header = batch.header();
        (header.producer_id, header.producer_epoch, header.base_sequence, header.is_control())
    };
    Ok(is_compacted && producer(copy) == producer(source) && common_records_are_equal(copy, source)?)
}

fn common_records_are_equal(copy: &Batch, source: &Batch) -> Result<bool, BatchError> {
    let copies = copy.records(MAX_DECOMPRESSED_BYTES)?;
    let copies = copies.iter().collect::<Result<Vec<_>, _>>()?;
    for record in source.records(MAX_DECOMPRESSED_BYTES)?.iter() {
        let record = record?;
        let Ok(index) = copies.binary_search_by_key(&record.offset_delta, |copy| copy.offset_delta) else {
            continue;
        };
        let other = &copies[index];
        let is_equal = (record.key, record.value) == (other.key, other.value)
            && source.header().timestamp(record.timestamp_delta)
                == copy.header().timestamp(other.timestamp_delta)
            && Iterator::eq(record.headers, other.headers.clone());
        if !is_equal {
            return Ok(false);
        }
    }
    Ok(true)
}
