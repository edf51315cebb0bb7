//! Finds the longest log that remains of a cluster whose WAL may be lost or outdated.

use super::bundled_log::BundledLog;
use super::{Binding, HAS_NO_WAL, ask_wal};
use crate::blob::BlobStore;
use crate::error::OpenError;
use crate::names::Listing;
use crate::remote::BucketIdentity;
use crate::remote::{
    BucketBlobs, RUNS_PER_EPOCH, check_claims, list_bundles, list_claims, list_slots, read_reached,
};
use ottla_bucket::{Client, WalStore};
use ottla_disk_format::Identity;
use ottla_disk_format::slots::LOG_FOLDER;

/// Where the log is read.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LogSource {
    /// The WAL has all that the bucket knows of.
    WholeWal,
    /// The WAL has lost its end, but has more than the bundles.
    ShortWal,
    /// The bundles in the bucket.
    Bundles,
}

/// A log that reaches the newest snapshot.
#[derive(Debug)]
pub struct RemainingLog {
    /// Reads it.
    pub client: Client,
    /// Where its slots are.
    pub source: LogSource,
}

/// Changes nothing. None if the last leader wrote no bundles, and the WAL is absent or older than the newest snapshot.
///
/// # Errors
/// A store fails, or the bucket has no cluster with a WAL.
pub fn remaining_log(bucket: &Client, wal: Option<&dyn WalStore>) -> Result<Option<RemainingLog>, OpenError> {
    let binding = Binding::read(bucket)?.ok_or(HAS_NO_WAL)?;
    let identity = BucketIdentity::of_cluster(bucket)?.identity;
    // In this order, the log of a cluster that runs reaches everything that was listed before it.
    let blobs = Listing::of(BucketBlobs::load(bucket, None)?.list()?);
    let snapshot = blobs.snapshots.last().copied().unwrap_or(0);
    let bundles = list_bundles(bucket, 0)?;
    let bundled = bundles.last().map_or(0, |last| last.end);
    if let Some(wal) = wal
        && ask_wal(bucket, wal, || wal.owner(binding.fence.wal_id))?.is_some()
    {
        let client = binding.client(bucket, wal);
        let reached = read_reached(&client, bundled)?;
        if let Some(end) = end_of_wal(&client, identity)?.filter(|end| *end >= snapshot.max(bundled)) {
            let source = if end >= reached { LogSource::WholeWal } else { LogSource::ShortWal };
            return Ok(Some(RemainingLog { client, source }));
        }
    }
    // A leader that claims nothing writes no bundles either.
    let claimed = list_claims(bucket)?.iter().map(|claim| claim.next_slot().claim.epoch).max();
    let known_epoch = bundles.iter().map(|name| name.writer.epoch).chain(claimed).max().unwrap_or(0);
    let has_later_runs = blobs.runs.last().is_some_and(|run| run / RUNS_PER_EPOCH > u64::from(known_epoch));
    if bundles.is_empty() || bundled < snapshot || has_later_runs {
        return Ok(None);
    }
    Ok(Some(RemainingLog { client: BundledLog::open(bucket, bundles)?, source: LogSource::Bundles }))
}

/// The position after its last group. None if the log has continued elsewhere.
fn end_of_wal(client: &Client, identity: Identity) -> Result<Option<u64>, OpenError> {
    match check_claims(client, identity.log_id) {
        Err(OpenError::OtherHistory { .. }) => return Ok(None),
        checked => checked?,
    }
    let last = list_slots(client, LOG_FOLDER, "")?.into_iter().rfind(|object| !object.is_seal());
    Ok(Some(last.map_or(0, |last| last.end(identity.geometry))))
}
