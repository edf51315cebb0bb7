//! Copies the folder of a broker that may be running. The copy is what a crash at one moment would have left.
//!
//! The broker frees nothing meanwhile ([`Medium::permit_freeing`]), and no byte before the end of the log ever changes.
//! So the order of the steps makes the copy consistent:
//!
//! 1. The history's checkpoints and the newest snapshot. The log already extends to their last pieces.
//! 2. The segments, up to the current end of the log.
//! 3. The runs, and the indexes and holes of adopted segments. Each is complete before a record refers to it.
//! 4. The identity. An interrupted copy lacks this file, so no broker starts on it.

use crate::backup_end;
use crate::blob::FileBlobs;
use crate::buffer::Pool;
use crate::closed_end;
use crate::error::OpenError;
use crate::history::read_manifest;
use crate::medium::{Medium, MediumFile};
use crate::names::{IDENTITY, Listing, manifest_name, run_name, segment_name, snapshot_name};
use crate::recovery::{current_end, list, read_identity};
use ottla_types::Millis;
use std::io::{self, ErrorKind};
use std::ops::Range;
use std::sync::Arc;

const CHUNK_BYTES: usize = 1 << 20;
/// Shorter stretches of zeros are copied. Each hole would cost the copy another write, and fragment its volume.
const MIN_HOLE_BYTES: usize = 256 << 10;

/// Copies a log to an empty medium, with everything that was acknowledged before the call. `progress` receives the
/// number of bytes of each chunk. If the source is a backup itself, its time is returned.
///
/// # Errors
/// A medium fails, the log is damaged after its newest snapshot, or the source is an incomplete backup.
pub fn back_up(
    source: &Arc<dyn Medium>,
    target: &dyn Medium,
    progress: &mut dyn FnMut(u64),
) -> Result<Option<Millis>, OpenError> {
    let identity = read_identity(source.as_ref(), 0)?;
    let mut copier = Copier { source, target, progress };
    copier.copy_checkpoints(identity.log_id)?;
    // List before finding the end, because a broker that stops during the backup records a later end.
    let before = copier.list()?;
    let end = current_end(source, identity, copier.copy_snapshot()?)?;
    closed_end::check(&before, end)?;
    let listing = copier.list()?;
    let time = backup_end::check(&**source, &listing, end)?;
    for &number in listing.segments.range(..=identity.geometry.replay_segment(end)) {
        copier.copy(&segment_name(number), end - identity.geometry.start_of(number))?;
    }
    // A segment that the copy's log continues in must not get the index of what the original has put there.
    let is_sealed =
        |number: u64| number < identity.geometry.replay_segment(end) && listing.segments.contains(&number);
    for companion in listing.companions.iter().filter(|companion| is_sealed(companion.segment())) {
        copier.copy(&companion.name(), u64::MAX)?;
    }
    for &number in &listing.runs {
        copier.copy(&run_name(number), u64::MAX)?;
    }
    let sync_names = || target.sync_names().map_err(OpenError::medium(&target.describe(), "syncing"));
    sync_names()?;
    copier.copy(IDENTITY, u64::MAX)?;
    sync_names().map(|()| time)
}

/// Whether a folder is a backup, or a copy on which no broker has started yet.
///
/// # Errors
/// The medium fails.
pub fn has_backup_end(medium: &dyn Medium) -> Result<bool, OpenError> {
    let names = medium.list().map_err(OpenError::medium(&medium.describe(), "listing"))?;
    Ok(Listing::of(names).has_backup_end)
}

/// Records in a finished copy where it ends, and that it has everything from before `time`.
///
/// # Errors
/// The medium fails, or the log is damaged after its newest snapshot.
pub fn record_backup_end(copy: &Arc<dyn Medium>, time: Millis) -> Result<(), OpenError> {
    let listing = list(&**copy, &FileBlobs::new(Arc::clone(copy)))?;
    let end = current_end(copy, read_identity(&**copy, 0)?, listing.snapshots.last().copied().unwrap_or(0))?;
    backup_end::write(&**copy, &listing, end, time)
        .map_err(OpenError::medium(&copy.describe(), "recording the end of"))
}

pub(crate) struct Copier<'a> {
    pub(crate) source: &'a Arc<dyn Medium>,
    pub(crate) target: &'a dyn Medium,
    pub(crate) progress: &'a mut dyn FnMut(u64),
}

impl Copier<'_> {
    fn list(&self) -> Result<Listing, OpenError> {
        list(self.source.as_ref(), &FileBlobs::new(Arc::clone(self.source)))
    }

    fn copy_checkpoints(&mut self, log_id: u64) -> Result<(), OpenError> {
        let manifest = read_manifest(&FileBlobs::new(Arc::clone(self.source)), &self.list()?, log_id)?;
        for checkpoint in manifest.checkpoints {
            self.copy(&snapshot_name(checkpoint.position), u64::MAX)?;
            self.copy(&manifest_name(checkpoint.position), u64::MAX)?;
        }
        Ok(())
    }

    /// Returns the position of the snapshot, or 0 if there is none.
    fn copy_snapshot(&mut self) -> Result<u64, OpenError> {
        let mut missing = None;
        while let Some(&position) = self.list()?.snapshots.last() {
            match self.copy(&snapshot_name(position), u64::MAX) {
                // Newer snapshots have replaced it since the listing.
                Err(OpenError::Medium { source, .. })
                    if source.kind() == ErrorKind::NotFound && missing != Some(position) =>
                {
                    missing = Some(position)
                }
                result => return result.map(|()| position),
            }
        }
        Ok(0)
    }

    pub(crate) fn copy(&mut self, name: &str, max_bytes: u64) -> Result<(), OpenError> {
        let from = self.source.open(name).map_err(OpenError::medium(name, "opening"))?;
        let copied = self.target.create(name).and_then(|to| self.copy_bytes(&*from, &*to, max_bytes));
        copied.map_err(OpenError::medium(name, "copying"))
    }

    fn copy_bytes(&mut self, from: &dyn MediumFile, to: &dyn MediumFile, max_bytes: u64) -> io::Result<()> {
        let size = from.size()?.min(max_bytes);
        let mut buffer = Pool::new(0).take(CHUNK_BYTES);
        for offset in (0..size).step_by(CHUNK_BYTES) {
            let length = (size - offset).min(CHUNK_BYTES as u64);
            buffer.resize_for_read(length as usize);
            if from.read_at(buffer.as_mut(), offset)? < buffer.len() {
                return Err(ErrorKind::UnexpectedEof.into());
            }
            write_sparse(to, buffer.as_ref(), offset, size)?;
            (self.progress)(length);
        }
        to.sync()
    }
}

/// Skips long stretches of zeros so that holes stay holes, but writes the end of the file to set its `size`.
fn write_sparse(to: &dyn MediumFile, bytes: &[u8], offset: u64, size: u64) -> io::Result<()> {
    let starts = (0..bytes.len()).step_by(MIN_HOLE_BYTES);
    let blocks: Vec<_> = starts.map(|start| start..bytes.len().min(start + MIN_HOLE_BYTES)).collect();
    let is_hole = |block: &Range<usize>| {
        offset + (block.end as u64) < size && bytes[block.clone()].iter().all(|byte| *byte == 0)
    };
    let mut ranges = blocks.split(is_hole).filter_map(|data| Some(data.first()?.start..data.last()?.end));
    ranges.try_for_each(|range| to.write_at(&bytes[range.clone()], offset + range.start as u64))
}
