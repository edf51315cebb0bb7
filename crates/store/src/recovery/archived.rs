//! Opens a folder with an archive. The archive must be a prefix of the folder's log. The folder then seals it, which
//! fences late requests of the previous process, and a broker on a folder that this one has replaced.

use super::bucket_scan::BucketScan;
use super::identity::{read_identity, read_or_make};
use super::{OpenLog, ReplayItem, SealedArchive, added_archive, begin, list, recover, remove_temporary};
use crate::error::OpenError;
use crate::medium::Medium;
use crate::names::{ARCHIVED, FLUSH_RESERVE, Listing, RESERVE, segment_name};
use crate::options::{BucketOptions, Callbacks, Options};
use crate::origin::Origin;
use crate::remote::{Backfill, BucketBlobs, BucketIdentity, Epoch, Usage};
use crate::segments::SegmentFiles;
use crate::snapshot::find_newest;
use ottla_bucket::Client;
use ottla_disk_format::Identity;
use ottla_disk_format::slots::Event;
use std::io::{self, ErrorKind};
use std::sync::Arc;

pub(super) const DIVERGED: OpenError = OpenError::Refused(
    "the archive has records that are missing from this directory, so the directory is outdated or damaged: \
     use the current directory, or create a new one with `ottla restore --resume`",
);

pub(super) fn open(
    medium: Arc<dyn Medium>,
    bucket: &BucketOptions,
    options: Options,
    callbacks: Callbacks,
    replay: &mut dyn FnMut(ReplayItem),
) -> Result<OpenLog, OpenError> {
    let client = &bucket.client;
    let mut files = list_files(&*medium)?;
    let mut earlier_replay = None;
    if files.identity && !files.has_archive() {
        if BucketIdentity::find(client)?.is_some() {
            return Err(added_archive::IN_USE);
        }
        earlier_replay = Some(added_archive::add(&medium, client, &options, replay)?);
        files = list_files(&*medium)?;
    }
    // A copy that has just added an archive takes nothing from its original.
    let owns_archive = earlier_replay.is_some() || Origin::of(&*medium, &files)?.owns_resources();
    let binding = bind(&*medium, &files, client, &options, owns_archive)?;
    let identity = binding.identity;
    let archive = seal(&medium, &files, bucket, binding)?;
    let listing = list(&*medium, &*archive.blobs)?;
    let segments = SegmentFiles::new(medium, identity, &listing);
    let recovery = match earlier_replay.zip(files.backfill) {
        Some((earlier, mark)) => added_archive::resume(segments, mark, earlier)?,
        None => {
            let snapshots = find_newest(&*archive.blobs, &identity, listing.snapshots.iter().copied())?;
            recover(segments, &listing, snapshots, options.threads, replay)?
        }
    };
    if recovery.scan.chain.end() < archive.epoch.first.position {
        return Err(DIVERGED);
    }
    begin(recovery, &listing, options, callbacks, Some(archive))
}

fn list_files(medium: &dyn Medium) -> Result<Listing, OpenError> {
    Ok(Listing::of(medium.list().map_err(OpenError::medium("the data directory", "listing"))?))
}

/// A folder and a bucket that belong together.
#[derive(Clone, Copy)]
struct Binding {
    identity: Identity,
    /// The bucket has its identity, which it gets only when it needs nothing from the folder.
    is_complete: bool,
}

/// Checks that folder and bucket belong together, or makes them so if both are empty (C-33).
fn bind(
    medium: &dyn Medium,
    files: &Listing,
    client: &Client,
    options: &Options,
    owns_archive: bool,
) -> Result<Binding, OpenError> {
    let is_backfilling = files.backfill.is_some()
        && BucketIdentity::find(client)?.is_none()
        && added_archive::has_reserved(client, read_identity(medium, 0)?)?;
    let found = if is_backfilling { None } else { BucketIdentity::read(client)? };
    let refusal = match found.map(|found| found.usage) {
        Some(Usage::Log) => {
            Some("the bucket holds a complete log, not an archive: omit --archive and --data")
        }
        Some(_) if !files.identity => Some(
            "the bucket is the archive of a different directory: if that directory is lost, restore into \
             this one with `ottla restore --resume`",
        ),
        None if !files.is_empty() && !is_backfilling => {
            Some("this directory has an archive, but this bucket is empty: check --bucket")
        }
        _ => None,
    };
    refusal.map_or(Ok(()), |why| Err(OpenError::Refused(why)))?;
    // Sealing the archive would stop the original's broker.
    if !owns_archive {
        return Err(OpenError::UndeclaredCopy { folder: medium.path() });
    }
    remove_temporary(medium, files)?;
    let failed = |doing| OpenError::medium("the data directory", doing);
    if !files.is_archived {
        mark_as_archived(medium).map_err(failed("marking"))?;
    }
    let identity = read_or_make(medium, options, files)?;
    medium.sync_names().map_err(failed("syncing"))?;
    let own = BucketIdentity { identity, usage: Usage::Archive };
    if !is_backfilling && found.map_or_else(|| own.create(client), Ok)? != own {
        return Err(OpenError::Refused(
            "the bucket is the archive of a different directory: check --bucket and --data",
        ));
    }
    Ok(Binding { identity, is_complete: !is_backfilling })
}

fn mark_as_archived(medium: &dyn Medium) -> io::Result<()> {
    // Snapshots and runs no longer need space here.
    for reserve in [RESERVE, FLUSH_RESERVE] {
        match medium.remove(reserve) {
            Err(error) if error.kind() != ErrorKind::NotFound => return Err(error),
            _ => {}
        }
    }
    medium.create(ARCHIVED)?;
    medium.sync_names()
}

/// Reads the archive to its end, and begins an epoch there.
fn seal(
    medium: &Arc<dyn Medium>,
    files: &Listing,
    bucket: &BucketOptions,
    Binding { identity, is_complete }: Binding,
) -> Result<SealedArchive, OpenError> {
    let mut scan = BucketScan::new(&bucket.client, BucketIdentity { identity, usage: Usage::Archive })?;
    if let Some(mark) = files.backfill {
        scan.begin_no_earlier_than(added_archive::first_slot(mark, identity));
    }
    loop {
        scan.replay_to_end(&mut |_| {})?;
        scan.last_group.map_or(Ok(()), |(position, checksum)| {
            check_has_group(&**medium, identity, position, checksum)
        })?;
        scan.follower.claim(bucket.nonce.wrapping_add(scan.follower.slot().position));
        if scan.next_event(&mut |_| {})? == Event::Leader {
            break;
        }
    }
    let epoch = Arc::new(Epoch::new(bucket, identity, scan.follower.slot()));
    let chain = scan.follower.chain().clone();
    let blobs = BucketBlobs::load(&bucket.client, Some(Arc::clone(&epoch)))?;
    let Some(mark) = files.backfill else {
        return Ok(SealedArchive { epoch, chain, blobs: Arc::new(blobs), backfill: None });
    };
    let opened = Backfill::open(mark, medium, blobs, is_complete);
    let backfill = Arc::new(opened.map_err(OpenError::medium("the data directory", "listing"))?);
    Ok(SealedArchive { epoch, chain, blobs: backfill.clone(), backfill: Some(backfill) })
}

/// A group begins with its checksum, which covers the checksum of the group before it.
pub(super) fn check_has_group(
    medium: &dyn Medium,
    identity: Identity,
    position: u64,
    checksum: u32,
) -> Result<(), OpenError> {
    let name = segment_name(identity.geometry.segment_of(position));
    let mut found = [0; 4];
    match medium.open(&name).and_then(|file| file.read_at(&mut found, identity.geometry.offset_of(position)))
    {
        Err(error) if error.kind() != ErrorKind::NotFound => Err(OpenError::medium(&name, "reading")(error)),
        Ok(4) if found == checksum.to_le_bytes() => Ok(()),
        _ => Err(DIVERGED),
    }
}
