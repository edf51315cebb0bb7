//! The file that records where a backup ends. A log that was cut short looks like one that a crash has ended, so only
//! this file tells the two apart.

use crate::error::OpenError;
use crate::medium::Medium;
use crate::names::{BACKUP_END, Listing, manifest_name, run_name, segment_name, snapshot_name, temporary};
use ottla_disk_format::backup::BackupEnd;
use ottla_types::Millis;
use std::io::{self, ErrorKind};

/// It has a line for each file.
const MAX_BYTES: u64 = 256 << 20;

pub(crate) fn write(medium: &dyn Medium, listing: &Listing, position: u64, time: Millis) -> io::Result<()> {
    let names = (listing.segments.iter().copied().map(segment_name))
        .chain(listing.snapshots.iter().copied().map(snapshot_name))
        .chain(listing.manifests.iter().copied().map(manifest_name))
        .chain(listing.companions.iter().map(|companion| companion.name()))
        .chain(listing.runs.iter().copied().map(run_name));
    let files =
        names.map(|name| medium.open(&name)?.size().map(|size| (name, size))).collect::<io::Result<_>>()?;
    let file = medium.create(&temporary(BACKUP_END))?;
    file.write_at(BackupEnd { time, position, files }.encode().as_bytes(), 0)?;
    file.sync()?;
    medium.rename(&temporary(BACKUP_END), BACKUP_END)?;
    medium.sync_names()
}

/// Checks a folder whose log ends at `end`. Returns the time of the backup; none if the folder is no backup, is one of
/// a version that records no end, or has been continued since.
pub(crate) fn check(medium: &dyn Medium, listing: &Listing, end: u64) -> Result<Option<Millis>, OpenError> {
    if !listing.has_backup_end {
        return Ok(None);
    }
    let incomplete = |what: String| OpenError::IncompleteBackup { what };
    let bytes = read(medium).map_err(OpenError::medium(BACKUP_END, "reading"))?;
    let recorded =
        BackupEnd::decode(&bytes).ok_or_else(|| incomplete(format!("its file `{BACKUP_END}` is damaged")))?;
    if end > recorded.position {
        return Ok(None);
    }
    for (name, size) in &recorded.files {
        match medium.open(name).and_then(|file| file.size()) {
            Ok(found) if found >= *size => {}
            Ok(found) => return Err(incomplete(format!("{name} has {found} of {size} bytes"))),
            Err(error) if error.kind() == ErrorKind::NotFound => {
                return Err(incomplete(format!("{name} is missing")));
            }
            Err(error) => return Err(OpenError::medium(name, "opening")(error)),
        }
    }
    if end < recorded.position {
        return Err(incomplete(format!(
            "its log ends at position {end}, but had reached {}",
            recorded.position
        )));
    }
    Ok(Some(recorded.time))
}

fn read(medium: &dyn Medium) -> io::Result<Vec<u8>> {
    let file = medium.open(BACKUP_END)?;
    let mut bytes = vec![0; file.size()?.min(MAX_BYTES) as usize];
    file.read_at(&mut bytes, 0)?;
    Ok(bytes)
}
