//! Reads the log of a stopped broker to its end, from a folder, an archive or both. It changes nothing.

use super::archived::{DIVERGED, check_has_group};
use super::{BucketScan, ReplayItem, list, read_identity, recover};
use crate::blob::{BlobStore, FileBlobs};
use crate::error::OpenError;
use crate::group_store::GroupStore;
use crate::medium::Medium;
use crate::names::Listing;
use crate::options::{BucketOptions, Options};
use crate::origin::Origin;
use crate::remote::{BucketBlobs, BucketIdentity, Epoch, SlotStore, Usage};
use crate::segments::{SegmentFiles, SegmentStore};
use crate::snapshot::find_newest;
use crate::stats::LogStats;
use ottla_bucket::Client;
use ottla_disk_format::Identity;
use ottla_disk_format::recover::Chain;
use std::sync::Arc;
use std::time::Duration;

/// A broker that accepts records adds to its archive within this time.
const ARCHIVE_SILENCE: Duration = Duration::from_secs(2);

/// A log that no broker writes.
pub struct StoppedLog {
    pub(crate) identity: Identity,
    /// It ends with the last group.
    pub(crate) chain: Chain,
    pub(crate) groups: Arc<dyn GroupStore>,
    /// The same as `groups`, if those are in a bucket.
    pub(crate) slots: Option<Arc<SlotStore>>,
    pub(crate) blobs: Arc<dyn BlobStore>,
    archive: Option<BucketScan>,
    origin: Origin,
}

impl StoppedLog {
    /// Replays a folder that the caller has locked. `archive` is the bucket of a folder that has one.
    ///
    /// # Errors
    /// The log is damaged, or the folder and the archive do not belong together.
    pub fn of_folder(
        medium: Arc<dyn Medium>,
        archive: Option<&Client>,
        replay: &mut dyn FnMut(ReplayItem),
    ) -> Result<StoppedLog, OpenError> {
        let identity = read_identity(&*medium, 0)?;
        let names = medium.list().map_err(OpenError::medium("the data directory", "listing"))?;
        let blobs: Arc<dyn BlobStore> = match (Listing::of(names).has_archive(), archive) {
            (false, None) => Arc::new(FileBlobs::new(Arc::clone(&medium))),
            (true, Some(client)) => Arc::new(BucketBlobs::load(client, None)?),
            (true, None) => {
                return Err(OpenError::Refused("the directory has an archive: specify it with --archive"));
            }
            (false, Some(_)) => {
                return Err(OpenError::Refused("the directory has no archive: omit --archive"));
            }
        };
        let archive = archive.map(|client| check_archive(&*medium, identity, client)).transpose()?;
        let listing = list(&*medium, &*blobs)?;
        let origin = Origin::of(&*medium, &listing)?;
        let snapshots = find_newest(&*blobs, &identity, listing.snapshots.iter().copied())?;
        let files = SegmentFiles::new(medium, identity, &listing);
        let scan = recover(files, &listing, snapshots, true, replay)?.scan;
        let end = scan.chain.end();
        if archive.as_ref().is_some_and(|archive| archive.follower.slot().position > end) {
            return Err(DIVERGED);
        }
        let groups = SegmentStore::new(scan.files, &Options::disk(), Arc::new(LogStats::new()), 0, end..end);
        Ok(StoppedLog {
            identity,
            chain: scan.chain,
            groups: Arc::new(groups),
            slots: None,
            blobs,
            archive,
            origin,
        })
    }

    /// Replays an archive without its folder. An archive has no lock, so this watches it for two seconds.
    ///
    /// # Errors
    /// The bucket fails, is no archive, is damaged, or grows.
    pub fn of_archive(client: &Client, replay: &mut dyn FnMut(ReplayItem)) -> Result<StoppedLog, OpenError> {
        let found = archive_identity(client)?;
        let mut scan = BucketScan::new(client, found)?;
        scan.replay_to_end(replay)?;
        let options = BucketOptions::new(client.clone(), 0);
        let epoch = Arc::new(Epoch::new(&options, found.identity, scan.follower.slot()));
        let slots = Arc::new(SlotStore::new(epoch, &options, false, Arc::new(LogStats::new())));
        let mut log = StoppedLog {
            identity: found.identity,
            chain: scan.follower.chain().clone(),
            groups: Arc::new(Arc::clone(&slots)),
            slots: Some(slots),
            blobs: Arc::new(BucketBlobs::load(client, None)?),
            archive: Some(scan),
            origin: Origin::Replacement,
        };
        client.clock.sleep(ARCHIVE_SILENCE);
        log.check_unchanged()?;
        Ok(log)
    }

    /// Whether it is a copy. An archive without its folder replaces that folder, but may lack its last writes.
    pub fn origin(&self) -> Origin {
        self.origin
    }

    /// Fails if the archive has grown since it was read.
    pub(crate) fn check_unchanged(&mut self) -> Result<(), OpenError> {
        let Some(scan) = &mut self.archive else { return Ok(()) };
        let end = scan.follower.slot();
        match scan.replay_to_end(&mut |_| {}) {
            Ok(()) if scan.follower.slot() == end => Ok(()),
            Ok(()) | Err(OpenError::Outdated) => {
                Err(OpenError::Refused("a broker is still writing to the archive: stop it first"))
            }
            Err(error) => Err(error),
        }
    }
}

/// Watches an archive for two seconds, before another directory continues it. Any other bucket passes.
///
/// # Errors
/// The bucket fails, or the archive is damaged or grows.
pub fn check_archive_is_idle(client: &Client) -> Result<(), OpenError> {
    match BucketIdentity::read(client)? {
        Some(found) if found.usage == Usage::Archive => StoppedLog::of_archive(client, &mut |_| {}).map(drop),
        _ => Ok(()),
    }
}

fn archive_identity(client: &Client) -> Result<BucketIdentity, OpenError> {
    match BucketIdentity::read(client)? {
        Some(found) if found.usage == Usage::Archive => Ok(found),
        Some(_) => Err(OpenError::Refused(
            "the bucket holds a cluster, not an archive: use `ottla restore` to create a directory from it",
        )),
        None => {
            Err(OpenError::Refused("there is no archive in the bucket: check the bucket name and prefix"))
        }
    }
}

/// Reads an archive to its end, and checks that the folder has its last group.
fn check_archive(medium: &dyn Medium, identity: Identity, client: &Client) -> Result<BucketScan, OpenError> {
    let found = archive_identity(client)?;
    if found.identity != identity {
        return Err(OpenError::Refused(
            "the bucket is the archive of a different directory: check --archive",
        ));
    }
    let mut scan = BucketScan::new(client, found)?;
    scan.replay_to_end(&mut |_| {})?;
    scan.last_group
        .map_or(Ok(()), |(position, checksum)| check_has_group(medium, identity, position, checksum))?;
    Ok(scan)
}
