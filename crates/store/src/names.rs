//! Names of the files in a data folder, and a listing of the folder sorted by kind of file.

use ottla_disk_format::Geometry;
use std::collections::BTreeSet;

pub(crate) const IDENTITY: &str = "identity";
/// An empty file that marks a data directory whose snapshots and runs are in a bucket.
pub(crate) const ARCHIVED: &str = "archived";
/// Records where a backup or a working copy ends. It is removed when a broker starts on the copy.
pub(crate) const BACKUP_END: &str = "backup";
/// An empty file that marks a copy on which no broker has served yet.
pub(crate) const COPY_MARK: &str = "copied";
/// An empty file that marks a backup.
pub(crate) const BACKUP_MARK: &str = "this-is-a-backup";
/// An empty file that marks a copy which replaces its original.
pub(crate) const PROMOTION_MARK: &str = "promoted";
const BIRTH_PREFIX: &str = "born-";
/// A file that holds space for snapshots.
pub(crate) const RESERVE: &str = "reserve";
/// A file that holds space for copying the live batches out of one segment.
pub(crate) const FLUSH_RESERVE: &str = "flush-reserve";

pub(crate) fn segment_name(number: u64) -> String {
    format!("segment-{number:012}")
}

pub(crate) fn spare_name(number: u64) -> String {
    format!("spare-{number:012}")
}

pub(crate) fn snapshot_name(position: u64) -> String {
    format!("snapshot-{position:020}")
}

/// The manifest that has made the snapshot of this position a checkpoint of the history.
pub(crate) fn manifest_name(position: u64) -> String {
    format!("history-{position:020}")
}

pub(crate) fn run_name(number: u64) -> String {
    format!("run-{number:012}")
}

/// The index of the adopted segment with this number.
pub(crate) fn index_name(segment: u64) -> String {
    format!("index-{segment:012}")
}

/// The list of that segment's holes.
pub(crate) fn holes_name(segment: u64) -> String {
    format!("holes-{segment:012}")
}

/// A file that belongs to the segment with this number, and is removed with it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Companion {
    Holes(u64),
    Index(u64),
}

impl Companion {
    pub(crate) fn segment(self) -> u64 {
        match self {
            Companion::Holes(segment) | Companion::Index(segment) => segment,
        }
    }

    pub(crate) fn name(self) -> String {
        match self {
            Companion::Holes(segment) => holes_name(segment),
            Companion::Index(segment) => index_name(segment),
        }
    }
}

/// An empty file that marks a data directory which still has files from before its archive.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct BackfillMark {
    /// Where the log ended when the archive was added.
    pub(crate) end: u64,
    /// The epoch of the archive's first slot.
    pub(crate) epoch: u32,
}

impl BackfillMark {
    pub(crate) fn name(self) -> String {
        format!("backfill-{:020}-{}", self.end, self.epoch)
    }

    fn parse(name: &str) -> Option<BackfillMark> {
        let (end, epoch) = name.strip_prefix("backfill-")?.split_once('-')?;
        Some(BackfillMark { end: end.parse().ok()?, epoch: epoch.parse().ok()? })
    }

    /// The start of the first segment that the archive has.
    pub(crate) fn archive_start(self, geometry: Geometry) -> u64 {
        self.end.next_multiple_of(geometry.segment_size())
    }
}

/// The empty file that was created with this birth stamp.
pub(crate) fn birth_name(stamp: &str) -> String {
    format!("{BIRTH_PREFIX}{stamp}")
}

pub(crate) fn closed_name(position: u64) -> String {
    format!("closed-{position:020}")
}

/// The name that a file has until it is complete. A start removes files with such names.
pub(crate) fn temporary(name: &str) -> String {
    format!("{name}.tmp")
}

pub(crate) fn is_temporary(name: &str) -> bool {
    name.ends_with(".tmp")
}

pub(crate) fn snapshot_position(name: &str) -> Option<u64> {
    number(name, "snapshot-")
}

pub(crate) fn manifest_position(name: &str) -> Option<u64> {
    number(name, "history-")
}

pub(crate) fn run_number(name: &str) -> Option<u64> {
    number(name, "run-")
}

fn number(name: &str, prefix: &str) -> Option<u64> {
    name.strip_prefix(prefix).and_then(|rest| rest.parse().ok())
}

/// The file names in a data directory, grouped by kind. Unknown names are ignored.
#[derive(Debug, Default)]
pub(crate) struct Listing {
    pub(crate) segments: BTreeSet<u64>,
    pub(crate) spares: BTreeSet<u64>,
    pub(crate) snapshots: BTreeSet<u64>,
    pub(crate) manifests: BTreeSet<u64>,
    pub(crate) runs: BTreeSet<u64>,
    pub(crate) companions: BTreeSet<Companion>,
    pub(crate) closed_ends: BTreeSet<u64>,
    pub(crate) temporary: Vec<String>,
    pub(crate) identity: bool,
    pub(crate) is_archived: bool,
    pub(crate) backfill: Option<BackfillMark>,
    pub(crate) has_backup_end: bool,
    pub(crate) has_copy_mark: bool,
    pub(crate) has_promotion_mark: bool,
    pub(crate) birth_stamps: Vec<String>,
}

impl Listing {
    pub(crate) fn of(names: Vec<String>) -> Listing {
        let mut listing = Listing::default();
        for name in names {
            if is_temporary(&name) {
                listing.temporary.push(name);
            } else if name == ARCHIVED {
                listing.is_archived = true;
            } else if let Some(mark) = BackfillMark::parse(&name) {
                listing.backfill = Some(mark);
            } else if name == BACKUP_END {
                listing.has_backup_end = true;
            } else if name == COPY_MARK || name == BACKUP_MARK {
                listing.has_copy_mark = true;
            } else if name == PROMOTION_MARK {
                listing.has_promotion_mark = true;
            } else if let Some(stamp) = name.strip_prefix(BIRTH_PREFIX) {
                listing.birth_stamps.push(stamp.to_owned());
            } else if name == IDENTITY {
                listing.identity = true;
            } else if let Some(found) = number(&name, "segment-") {
                listing.segments.insert(found);
            } else if let Some(found) = number(&name, "spare-") {
                listing.spares.insert(found);
            } else if let Some(found) = snapshot_position(&name) {
                listing.snapshots.insert(found);
            } else if let Some(found) = manifest_position(&name) {
                listing.manifests.insert(found);
            } else if let Some(found) = run_number(&name) {
                listing.runs.insert(found);
            } else if let Some(found) = number(&name, "index-") {
                listing.companions.insert(Companion::Index(found));
            } else if let Some(found) = number(&name, "holes-") {
                listing.companions.insert(Companion::Holes(found));
            } else if let Some(found) = number(&name, "closed-") {
                listing.closed_ends.insert(found);
            }
        }
        listing
    }

    /// Whether the directory needs a bucket.
    pub(crate) fn has_archive(&self) -> bool {
        self.is_archived || self.backfill.is_some()
    }

    /// Whether the original of this directory may have gone further.
    pub(crate) fn is_copy(&self) -> bool {
        self.has_copy_mark || self.has_backup_end
    }

    /// Whether there is neither a segment nor a snapshot nor a run.
    pub(crate) fn is_empty(&self) -> bool {
        self.segments.is_empty() && self.snapshots.is_empty() && self.runs.is_empty()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_are_told_apart() {
        let names = [
            "segment-000000000003",
            "spare-2",
            "snapshot-00000000000000000077",
            "identity",
            "snapshot-1.tmp",
            "run-000000000007",
            "run-000000000008.tmp",
            "lock",
        ];
        let listing = Listing::of(names.map(str::to_owned).to_vec());
        assert_eq!(listing.segments, BTreeSet::from([3]));
        assert_eq!(listing.spares, BTreeSet::from([2]));
        assert_eq!(listing.snapshots, BTreeSet::from([77]));
        assert_eq!(listing.runs, BTreeSet::from([7]));
        assert_eq!(listing.temporary, ["snapshot-1.tmp", "run-000000000008.tmp"]);
        assert!(listing.identity);
    }
}
