//! Makes a data folder of a past state: the segments and runs that it refers to, and a new snapshot. The identity is
//! written last: no broker starts on an interrupted copy.

use super::HistoryReader;
use super::groups::GroupSource;
use crate::adopted::AdoptedSegments;
use crate::backup::Copier;
use crate::error::OpenError;
use crate::log::Log;
use crate::medium::Medium;
use crate::names::{holes_name, index_name, run_name, segment_name};
use crate::recovery::{continue_copy, write_identity};
use crate::restore::BlobCopy;
use crate::runs::RunError;
use crate::segments::SegmentFiles;
use ottla_disk_format::{BLOCK, GROUP_HEADER, Group, GroupHeader, Identity, SegmentHeader, seal_group};
use ottla_types::LogPosition;
use ottla_types::record::LogRecord;
use std::collections::BTreeSet;
use std::io;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;

const CHUNK_BYTES: usize = 4 << 20;

/// The storage that a state refers to.
pub struct NeededStorage<'a> {
    /// Whether it has a batch between two positions of the log.
    pub log: &'a dyn Fn(LogPosition, LogPosition) -> bool,
    /// The numbers of its runs.
    pub runs: BTreeSet<u64>,
    /// The segments that its adopted parts span.
    pub adopted: BTreeSet<u64>,
}

/// A copy that lacks its snapshot and its identity.
pub struct UnfinishedCopy {
    /// Takes the records by which the copy differs from the past state. It has no threads.
    pub log: Log,
    target: Arc<dyn Medium>,
    identity: Identity,
}

impl HistoryReader {
    /// Copies the storage of the state before the position `until` to an empty medium.
    ///
    /// # Errors
    /// A medium fails, or the state has expired meanwhile.
    pub fn copy(
        &self,
        until: u64,
        needed: &NeededStorage<'_>,
        target: Arc<dyn Medium>,
    ) -> Result<UnfinishedCopy, OpenError> {
        let geometry = self.identity.geometry;
        let last = geometry.replay_segment(until);
        for number in 0..last {
            let end = geometry.end_of(number);
            if (needed.log)(LogPosition(geometry.start_of(number)), LogPosition(end)) {
                match &self.groups {
                    GroupSource::Folder(files) if needed.adopted.contains(&number) => {
                        self.copy_adopted(files, number, &*target)?
                    }
                    _ => _ = self.copy_segment(number, end, &*target)?,
                }
            }
        }
        let reached = self.copy_segment(last, until, &*target)?;
        if reached < until {
            return Err(self.broken_at(reached));
        }
        let count = |bytes| _ = self.progress.fetch_add(bytes, Relaxed);
        let client = match &self.groups {
            GroupSource::Bucket(client, _) => Some(client),
            GroupSource::Folder(_) => None,
        };
        let names: Vec<_> = needed.runs.iter().copied().map(run_name).collect();
        BlobCopy { source: &*self.blobs, client, target: &target, progress: &count }.copy(&names)?;
        let log = continue_copy(Arc::clone(&target), self.identity, last)?;
        Ok(UnfinishedCopy { log, target, identity: self.identity })
    }

    /// The segment may have holes, so it is copied as a file rather than group by group.
    fn copy_adopted(&self, files: &SegmentFiles, number: u64, target: &dyn Medium) -> Result<(), OpenError> {
        let progress = &mut |bytes| _ = self.progress.fetch_add(bytes, Relaxed);
        let mut copier = Copier { source: &files.medium, target, progress };
        copier.copy(&segment_name(number), u64::MAX)?;
        // A rebuilt index may lack parts of the past state. The broker that starts on the copy builds its own.
        if matches!(AdoptedSegments::new(files).is_rebuilt(number), Ok(false) | Err(RunError::Medium { .. }))
        {
            copier.copy(&index_name(number), u64::MAX)?;
        }
        // The list also has later releases, which do not hold for the copy. An empty file only admits that there are
        // holes.
        let name = holes_name(number);
        if AdoptedSegments::new(files).holes(number).map_err(OpenError::medium(&name, "reading"))?.is_punched
        {
            target.create(&name).map_err(OpenError::medium(&name, "creating"))?;
        }
        Ok(())
    }

    /// Copies the entries of a segment before `until`. Returns the position after the last group that was read.
    fn copy_segment(&self, number: u64, until: u64, target: &dyn Medium) -> Result<u64, OpenError> {
        let name = segment_name(number);
        let failed = || OpenError::medium(&name, "copying");
        let file = target.create(&name).map_err(failed())?;
        let mut offset = 0;
        let mut write = |chunk: &mut Vec<u8>| {
            file.write_at(chunk, offset).map_err(failed())?;
            offset += chunk.len() as u64;
            self.progress.fetch_add(chunk.len() as u64, Relaxed);
            chunk.clear();
            Ok(())
        };
        let mut chunk = vec![0; BLOCK as usize];
        SegmentHeader::of(&self.identity, number, 1).encode(&mut chunk);
        let first = self.identity.geometry.first_group(number);
        let reached = self.groups.read(self.identity, first..until, &mut |group, bytes| {
            append_before(until, group, bytes, &mut chunk);
            if chunk.len() < CHUNK_BYTES { Ok(()) } else { write(&mut chunk) }
        })?;
        write(&mut chunk)?;
        file.sync().map_err(failed())?;
        if reached == first { Err(self.broken_at(first)) } else { Ok(reached) }
    }
}

/// Appends a group with its padding, but without the entries from the position `until` on.
fn append_before(until: u64, group: &Group<'_>, bytes: &[u8], out: &mut Vec<u8>) {
    let start = out.len();
    match group.entries().zip(0..).find(|(entry, _)| entry.position >= until) {
        None => out.extend_from_slice(bytes),
        Some((first_dropped, entries)) => {
            let len = (first_dropped.position - group.header.position) as usize;
            out.extend_from_slice(&bytes[..len]);
            let header = GroupHeader { payload: (len - GROUP_HEADER) as u32, entries, ..group.header };
            seal_group(&header, &mut out[start..]);
        }
    }
    out.resize(out.len().next_multiple_of(BLOCK as usize), 0);
}

impl UnfinishedCopy {
    /// Makes the copy a data folder. `rows` are the snapshot of the state at the end of its log.
    ///
    /// # Errors
    /// The medium fails.
    pub fn finish(self, rows: &mut dyn Iterator<Item = LogRecord>) -> Result<(), OpenError> {
        let UnfinishedCopy { mut log, target, identity } = self;
        let failed = || OpenError::medium("the new directory", "writing");
        log.flush().map_err(io::Error::other).map_err(failed())?;
        log.snapshotter().write(log.end(), rows).map_err(io::Error::other).map_err(failed())?;
        log.close().map_err(io::Error::other).map_err(failed())?;
        write_identity(&*target, identity)?;
        target.sync_names().map_err(failed())
    }
}
