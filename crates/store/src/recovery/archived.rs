//! Opens a folder with an archive. The archive must be a prefix of the folder's log. The folder then seals it, which
//! fences late requests of the previous process, and a broker on a folder that this one has replaced.

use super::bucket_scan::BucketScan;
use super::identity::read_or_make;
use super::{OpenLog, ReplayItem, begin, list, recover, remove_temporary};
use crate::error::OpenError;
use crate::medium::Medium;
use crate::names::{ARCHIVED, Listing, segment_name};
use crate::options::{BucketOptions, Callbacks, Options};
use crate::origin::Origin;
use crate::remote::{BucketBlobs, BucketIdentity, Epoch, Usage};
use crate::segments::SegmentFiles;
use crate::snapshot::find_newest;
use ottla_bucket::Client;
use ottla_disk_format::Identity;
use ottla_disk_format::slots::Event;
use std::io::ErrorKind;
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
    let found @ BucketIdentity { identity, .. } = bind(&*medium, &bucket.client, &options)?;
    let mut scan = BucketScan::new(&bucket.client, found)?;
    loop {
        scan.replay_to_end(&mut |_| {})?;
        scan.last_group
            .map_or(Ok(()), |(position, checksum)| check_has_group(&*medium, identity, position, checksum))?;
        scan.follower.claim(bucket.nonce.wrapping_add(scan.follower.slot().position));
        if scan.next_event(&mut |_| {})? == Event::Leader {
            break;
        }
    }
    let epoch = Arc::new(Epoch::new(bucket, identity, scan.follower.slot()));
    let blobs = BucketBlobs::load(&bucket.client, Some(Arc::clone(&epoch)))?;
    let listing = list(&*medium, &blobs)?;
    let snapshots = find_newest(&blobs, &identity, listing.snapshots.iter().copied())?;
    let recovery =
        recover(SegmentFiles::new(medium, identity, &listing), &listing, snapshots, options.threads, replay)?;
    if recovery.scan.chain.end() < epoch.first.position {
        return Err(DIVERGED);
    }
    begin(recovery, &listing, options, callbacks, Some((epoch, blobs, scan.follower.chain().clone())))
}

/// Checks that folder and bucket belong together, or makes them so if both are empty (C-33).
fn bind(medium: &dyn Medium, client: &Client, options: &Options) -> Result<BucketIdentity, OpenError> {
    let failed = |doing| OpenError::medium("the data directory", doing);
    let files = Listing::of(medium.list().map_err(failed("listing"))?);
    let found = BucketIdentity::read(client)?;
    let refusal = match found.map(|found| found.usage) {
        Some(Usage::Log) => {
            Some("the bucket holds a complete log, not an archive: omit --archive and --data")
        }
        Some(_) if !files.identity => Some(
            "the bucket is the archive of a different directory: if that directory is lost, restore into \
             this one with `ottla restore --resume`",
        ),
        _ if files.identity && !files.is_archived => Some(
            "this directory was created without an archive, and one cannot be added: choose an empty directory",
        ),
        None if !files.is_empty() => {
            Some("this directory has an archive, but this bucket is empty: check --bucket")
        }
        _ => None,
    };
    refusal.map_or(Ok(()), |why| Err(OpenError::Refused(why)))?;
    // Sealing the archive would stop the original's broker.
    if !Origin::of(medium, &files)?.owns_resources() {
        return Err(OpenError::UndeclaredCopy { folder: medium.path() });
    }
    remove_temporary(medium, &files)?;
    if !files.is_archived {
        medium.create(ARCHIVED).and_then(|_| medium.sync_names()).map_err(failed("marking"))?;
    }
    let own = BucketIdentity { identity: read_or_make(medium, options, &files)?, usage: Usage::Archive };
    medium.sync_names().map_err(failed("syncing"))?;
    match found.map_or_else(|| own.create(client), Ok)? {
        found if found == own => Ok(own),
        _ => Err(OpenError::Refused(
            "the bucket is the archive of a different directory: check --bucket and --data",
        )),
    }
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
