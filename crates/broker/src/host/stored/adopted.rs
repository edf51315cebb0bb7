//! Reads the batches of adopted parts. The indexes of their segments say where they are, and from there on they are
//! read like those of the tail.

use super::{PlanReader, read_batches};
use bytes::Bytes;
use ottla_core::partitions::size;
use ottla_store::{BatchHead, LogReader, ReadMode};
use ottla_types::record::{RunPart, StoredBatch};
use ottla_types::{LogPosition, Millis, Offset};
use std::io;

impl PlanReader {
    /// Reads as much of an adopted part as fits. False if the part holds more.
    pub(super) fn adopted_part(
        &mut self,
        part: &RunPart,
        from: Offset,
        to: Offset,
        mode: ReadMode,
    ) -> io::Result<bool> {
        if mode == ReadMode::NonBlocking {
            return Err(io::ErrorKind::WouldBlock.into());
        }
        let mut batches = Vec::new();
        let mut bytes = 0;
        let mut following = None;
        let listed = self.reader.adopted()?.visit_part(part, from, &mut |batch| {
            bytes += u64::from(size(&batch));
            let fits = bytes <= self.left() || (self.must() && batches.is_empty());
            if batch.last_offset >= to {
                return false;
            }
            if fits {
                batches.push(batch);
            } else {
                following = Some(batch.place);
            }
            fits
        });
        let mut is_complete = listed.is_ok() && following.is_none();
        // The batches before a damaged index are returned first.
        if batches.is_empty() {
            listed?;
        }
        let all = match read_listed(&self.reader, &batches) {
            Ok(all) => all,
            // So are those before a damaged batch.
            Err(_) if batches.len() > 1 => {
                is_complete = false;
                read_listed(&self.reader, &batches[..1])?
            }
            Err(error) => return Err(error),
        };
        for (batch, bytes) in batches.iter().zip(all) {
            self.push(bytes, batch.base_offset, batch.last_offset);
        }
        self.following = following.or(self.following);
        if is_complete {
            self.stored.last = Some(part.last_offset.min(to.plus(-1)));
        }
        Ok(is_complete)
    }
}

/// The first batch from offset `from` on, ending before `to`, that has a timestamp of `time` or later.
pub(super) fn find_time(
    reader: &LogReader,
    part: &RunPart,
    time: Millis,
    from: Offset,
    to: Offset,
) -> io::Result<Option<Bytes>> {
    let mut found = None;
    reader.adopted()?.visit_part(part, from, &mut |batch| {
        found = (batch.last_offset < to && batch.max_timestamp >= time).then_some(batch);
        found.is_none() && batch.last_offset < to
    })?;
    Ok(read_listed(reader, found.as_slice())?.pop())
}

/// A client verifies the checksum of a batch, but that covers neither its length nor its base offset.
fn read_listed(reader: &LogReader, batches: &[StoredBatch]) -> io::Result<Vec<Bytes>> {
    let all = read_batches(reader, &Vec::from_iter(batches), ReadMode::Blocking)?;
    for (batch, bytes) in batches.iter().zip(&all) {
        check_head(batch, bytes)
            .map_err(|what| io::Error::new(io::ErrorKind::InvalidData, describe(reader, batch, &what)))?;
    }
    Ok(all)
}

/// A batch may be deleted or moved, and then punched out, while a reader still has its old place. Call this after the
/// read, and plan again if it fails with `NotFound`.
pub(super) fn check_not_punched(
    reader: &LogReader,
    batches: &[&StoredBatch],
    all: &[Bytes],
) -> io::Result<()> {
    let mut whole_segment = None;
    for (batch, bytes) in batches.iter().zip(all) {
        let Some(position) = batch.log_range().map(|range| LogPosition(range.start)) else { continue };
        let segment = Some(reader.segment_of(position));
        if segment == whole_segment || !reader.may_have_holes(position) {
            whole_segment = segment;
        } else if let Err(what) = check_batch(batch, bytes) {
            return Err(io::Error::new(io::ErrorKind::NotFound, describe(reader, batch, &what)));
        }
    }
    Ok(())
}

fn describe(reader: &LogReader, batch: &StoredBatch, what: &str) -> String {
    let position = LogPosition(batch.log_range().map_or(0, |range| range.start));
    format!("segment {} of the log, at position {}: {what}", reader.segment_of(position), position.0)
}

fn check_head(batch: &StoredBatch, bytes: &[u8]) -> Result<BatchHead, String> {
    let head = BatchHead::read(bytes).map_err(|fault| fault.to_string())?;
    let is_it = head.size == bytes.len()
        && (head.base_offset, head.last_offset) == (batch.base_offset, batch.last_offset);
    if is_it {
        Ok(head)
    } else {
        Err(format!("it does not contain the batch at offset {}", batch.base_offset.0))
    }
}

/// Checks that these are the bytes of the batch, whole.
pub(in crate::host) fn check_batch(batch: &StoredBatch, bytes: &[u8]) -> Result<(), String> {
    if check_head(batch, bytes)?.matches(bytes) {
        Ok(())
    } else {
        Err("the checksum of a batch does not match".to_owned())
    }
}
