//! Makes a cluster whose WAL is lost or outdated a cluster without a WAL, in place (C-47).
//!
//! ```text
//!   bundle the rest of the WAL ──▶ claim the bucket ──▶ slots from the bundles ──▶ seals
//!     ──▶ the caller's records ──▶ delete the object `wal`
//! ```
//! No node starts before the last step. Every slot follows from the bundles, so a repetition completes an interrupted
//! recovery. Nothing in the WAL is changed.

use super::create_or_read;
use super::moving::{IS_RUNNING, copy_slots, delete_folder, delete_slots, is_fence, repaired_binding};
use super::remaining::{LogSource, RemainingLog, remaining_log};
use crate::error::OpenError;
use crate::recovery::BucketScan;
use crate::remote::{
    BucketIdentity, bundle_stopped_log, bundled_end, delete_claims, list_claims, write_claim,
};
use ottla_bucket::{Client, WalStore};
use ottla_disk_format::slots::{BUNDLE_FOLDER, REACHED_FOLDER, Seal, Slot, Timing, WAL_KEY};

/// Most slots are small, so latency limits their upload. It uses this multiple of the client's threads.
const THREAD_FACTOR: usize = 4;

/// The error for a bucket in which [`remaining_log`] finds nothing.
pub const NO_BUNDLES: OpenError = OpenError::Refused(
    "the bucket has no copy of the WAL, because a version before 0.1.1 wrote it: version 0.1.1 recovers what \
     remains, with `ottla restore --without-wal`",
);

/// The outcome of [`recover_wal`].
#[derive(Debug, PartialEq, Eq)]
pub enum WalRecovery<T> {
    /// The WAL has the whole log, and nothing was changed.
    NotNeeded,
    /// The log is in the bucket alone, and nothing was changed.
    NoWal,
    /// The log is in the bucket alone now. This is what `continue_log` has returned.
    Done(T),
}

/// `continue_log` opens the recovered log in the bucket before any node can. It may be called again after an
/// interruption. `progress` receives the bytes of each slot.
///
/// # Errors
/// A store fails, a node runs, or the bucket has no bundles.
pub fn recover_wal<T>(
    bucket: &Client,
    wal: Option<&dyn WalStore>,
    progress: &(dyn Fn(u64) + Sync),
    continue_log: impl FnOnce() -> Result<T, OpenError>,
) -> Result<WalRecovery<T>, OpenError> {
    let found = BucketIdentity::of_cluster(bucket)?;
    if repaired_binding(bucket)?.is_none() {
        delete_folder(bucket, BUNDLE_FOLDER)?;
        return Ok(WalRecovery::NoWal);
    }
    let bundled = bundled_end(bucket, 0)?;
    bucket.clock.sleep(Timing::BUNDLE_SILENCE);
    let mut log = remaining_log(bucket, wal)?.ok_or(NO_BUNDLES)?;
    match log.source {
        LogSource::WholeWal => return Ok(WalRecovery::NotNeeded),
        _ if bundled == 0 => return Err(NO_BUNDLES),
        _ if bundled_end(bucket, bundled)? > bundled => return Err(IS_RUNNING),
        LogSource::ShortWal => {
            bundle_stopped_log(&log.client, found.identity.geometry, end_of(&log, found)?)?;
            log = remaining_log(bucket, None)?.ok_or(NO_BUNDLES)?;
        }
        LogSource::Bundles => {}
    }
    let seals = seals_from(bucket, end_of(&log, found)?)?;
    // A leader that waits for its lost WAL sees the claim, and ends.
    let lost_claims = write_claim(bucket, seals[seals.len() - 1])?;
    delete_slots(bucket, is_fence)?;
    let parallelism = if bucket.parallelism > 1 { THREAD_FACTOR * bucket.parallelism } else { 1 };
    copy_slots(&log.client, &Client { parallelism, ..bucket.clone() }, progress)?;
    for seal in seals {
        let bytes = seal.encode(found.identity.log_id);
        if create_or_read(bucket, &seal.slot.key(), &bytes)? != bytes {
            return Err(IS_RUNNING);
        }
    }
    let outcome = continue_log()?;
    delete_claims(bucket, &lost_claims)?;
    delete_folder(bucket, REACHED_FOLDER)?;
    bucket.retry(|bucket| bucket.delete(&[WAL_KEY.to_owned()]))?;
    delete_folder(bucket, BUNDLE_FOLDER)?;
    Ok(WalRecovery::Done(outcome))
}

fn end_of(log: &RemainingLog, found: BucketIdentity) -> Result<Slot, OpenError> {
    let (mut scan, _) = BucketScan::of_remainder(&log.client, found)?;
    loop {
        let before = scan.follower.slot();
        scan.replay_to_end(&mut drop)?;
        if scan.follower.slot() == before {
            return Ok(before);
        }
    }
}

/// The resignations that lead from the end of the log beyond every epoch that has led. The runs of such an epoch may
/// be in the bucket, so its numbers must not be used again (C-30).
fn seals_from(bucket: &Client, end: Slot) -> Result<Vec<Seal>, OpenError> {
    let nonce = !end.position;
    let claims = list_claims(bucket)?.into_iter().filter(|claim| claim.nonce != nonce);
    let last_epoch = claims.map(|claim| claim.next_slot().claim.epoch).fold(end.claim.epoch, u32::max);
    let seal = |slot| Seal { slot, nonce, is_resignation: true };
    let seals = std::iter::successors(Some(seal(end)), |before| Some(seal(before.next_slot())));
    Ok(seals.take_while(|seal| seal.slot.claim.epoch <= last_epoch).collect())
}
