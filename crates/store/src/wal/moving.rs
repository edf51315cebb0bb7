//! Moves the slots of a stopped cluster into a WAL, or out of it (C-39). A fence ends the log in the old store before
//! anything is copied, and the object `wal` changes after the last copy. So a repetition completes an interrupted move.

use super::{Binding, ask_wal, create_or_read, fence_bucket};
use crate::error::OpenError;
use crate::recovery::BucketScan;
use crate::remote::{BucketIdentity, MAX_KEYS_PER_DELETE, bundle_stopped_log, bundled_end, list_slots};
use ottla_bucket::{Client, WalStore};
use ottla_disk_format::slots::{BUNDLE_FOLDER, Fence, LOG_FOLDER, Slot, SlotObject, Timing, WAL_KEY};

pub(super) const IS_RUNNING: OpenError =
    OpenError::Refused("a cluster node is still running: stop all nodes first");

/// Returns the number of slots that were copied. `progress` receives the bytes of each.
///
/// # Errors
/// A store fails, a node runs, or the cluster has another WAL.
pub fn add_wal(
    bucket: &Client,
    wal: &dyn WalStore,
    new_id: u64,
    progress: &(dyn Fn(u64) + Sync),
) -> Result<usize, OpenError> {
    let mut copied = 0;
    if let Some(binding) = repaired_binding(bucket)? {
        binding.check(bucket, wal, true)?;
        if fenced_slot(&binding.client(bucket, wal))?.is_some() {
            return Err(OpenError::Refused("`ottla wal remove` did not finish: run it again"));
        }
    } else {
        let end = end_of_stopped(bucket)?;
        let fence = fence_bucket(bucket, wal, end, new_id)?.ok_or(IS_RUNNING)?;
        copied = copy_slots(bucket, &Binding::of_fence(bucket, wal, fence)?.client(bucket, wal), progress)?;
        // The bucket must stay a whole log without its slots (C-44). Bundles of an earlier WAL would have gaps.
        delete_folder(bucket, BUNDLE_FOLDER)?;
        bundle_stopped_log(bucket, BucketIdentity::of_cluster(bucket)?.identity.geometry, end)?;
        Binding::create(bucket, wal, fence)?;
    }
    delete_slots(bucket, has_groups)?;
    Ok(copied)
}

/// As [`add_wal`], in the other direction.
///
/// # Errors
/// A store fails, a node runs, or the cluster has another WAL or none.
pub fn remove_wal(
    bucket: &Client,
    wal: &dyn WalStore,
    progress: &(dyn Fn(u64) + Sync),
) -> Result<usize, OpenError> {
    let binding = Binding::read(bucket)?
        .ok_or(OpenError::Refused("this cluster has no WAL: start its nodes without --wal"))?;
    binding.check(bucket, wal, true)?;
    let both = binding.client(bucket, wal);
    let fence = binding.fence.encode();
    if create_or_read(&both, &end_of_stopped(&both)?.key(), &fence)? != fence {
        return Err(IS_RUNNING);
    }
    delete_slots(bucket, is_fence)?;
    let copied = copy_slots(&both, bucket, progress)?;
    bucket.retry(|bucket| bucket.delete(&[WAL_KEY.to_owned()]))?;
    delete_folder(bucket, BUNDLE_FOLDER)?;
    delete_slots(&both, has_groups)?;
    ask_wal(bucket, wal, || wal.remove(binding.fence.wal_id))?;
    Ok(copied)
}

/// The object `wal`. If it was deleted by hand, it is written again: bundles beyond the bucket's fence show that the
/// log has continued in a WAL, so they are no leftovers.
pub(super) fn repaired_binding(bucket: &Client) -> Result<Option<Binding>, OpenError> {
    if let Some(binding) = Binding::read(bucket)? {
        return Ok(Some(binding));
    }
    let Some(slot) = fenced_slot(bucket)? else { return Ok(None) };
    if bundled_end(bucket, 0)? <= slot.position {
        return Ok(None);
    }
    let bytes = [&bucket.read(&slot.key(), None)?[..], b"URL".as_slice()].concat();
    Binding::decode(&create_or_read(bucket, WAL_KEY, &bytes.into())?).map(Some)
}

pub(super) fn is_fence(object: &SlotObject) -> bool {
    object.size == Fence::LEN as u64
}

fn has_groups(object: &SlotObject) -> bool {
    !object.is_seal() && !is_fence(object)
}

fn fenced_slot(client: &Client) -> Result<Option<Slot>, OpenError> {
    Ok(list_slots(client, LOG_FOLDER, "")?.into_iter().find(is_fence).map(|object| object.slot))
}

/// The slot after the log, when no leader has a lease.
fn end_of_stopped(client: &Client) -> Result<Slot, OpenError> {
    if let Some(slot) = fenced_slot(client)? {
        return Ok(slot);
    }
    let mut scan = BucketScan::new(client, BucketIdentity::of_cluster(client)?)?;
    scan.replay_to_end(&mut drop)?;
    let end = scan.follower.slot();
    // It also gives a replica the time to succeed a leader that has just stopped, and the leader of another
    // copy of the WAL the time to show itself.
    client.clock.sleep(if client.bucket.has_wal() {
        Timing::BUNDLE_SILENCE
    } else {
        Timing::BUCKET.takeover_after
    });
    scan.replay_to_end(&mut drop)?;
    if scan.follower.slot() == end { Ok(end) } else { Err(IS_RUNNING) }
}

pub(super) fn copy_slots(
    from: &Client,
    to: &Client,
    progress: &(dyn Fn(u64) + Sync),
) -> Result<usize, OpenError> {
    let mut objects = list_slots(from, LOG_FOLDER, "")?;
    objects.retain(|object| !is_fence(object));
    to.in_parallel(&objects, |object| {
        let key = object.slot.key();
        let bytes = from.read(&key, Some(0..object.size))?;
        progress(object.size);
        // A void seal may stand where the other store still has the deleted groups.
        if create_or_read(to, &key, &bytes)? == bytes || object.is_seal() {
            return Ok(());
        }
        Err(OpenError::Wal(format!("{key} differs between the bucket and the WAL; nothing was deleted")))
    })?;
    Ok(objects.len())
}

pub(super) fn delete_slots(client: &Client, is_wanted: fn(&SlotObject) -> bool) -> Result<(), OpenError> {
    let objects = list_slots(client, LOG_FOLDER, "")?;
    delete_keys(client, objects.into_iter().filter(is_wanted).map(|object| object.slot.key()).collect())
}

pub(super) fn delete_folder(client: &Client, folder: &str) -> Result<(), OpenError> {
    delete_keys(client, client.list(folder, "")?.into_iter().map(|object| object.key).collect())
}

fn delete_keys(client: &Client, keys: Vec<String>) -> Result<(), OpenError> {
    Ok(keys.chunks(MAX_KEYS_PER_DELETE).try_for_each(|keys| client.retry(|bucket| bucket.delete(keys)))?)
}
