//! The bucket of a simulated broker.

use crate::plan::{Plan, ms};
use crate::random::Random;
use ottla_broker::host::{drive, replay};
use ottla_bucket::MemoryBucket;
use ottla_core::Shard;
use ottla_store::testing::FaultMedium;
use ottla_store::{BucketOptions, Location, Medium, MemoryMedium, OpenError, Restore, mark_as_copy, promote};
use ottla_types::Millis;
use std::sync::Arc;

/// An empty bucket. Depending on the seed, it sends empty pages, and never deletes some objects of every kind.
pub(crate) fn create(seed: u64) -> MemoryBucket {
    let bucket = MemoryBucket::new(seed);
    let mut random = Random::new(!seed);
    if random.per_mille(300) {
        bucket.send_empty_pages();
    }
    bucket.set_held_share(random.pick(&[0, 0, 0, 0, 20, 300]));
    bucket
}

/// Gives the next process a connection of its own, and returns where its log is.
pub(crate) fn connect(
    bucket: &mut MemoryBucket,
    disk: Arc<dyn Medium>,
    plan: &Plan,
    random: &mut Random,
) -> Location {
    *bucket = bucket.connect(|_| {});
    bucket.set_faults(random.pick(&[0, 10, 50]));
    let options = BucketOptions {
        delete_delay: ms(random.pick(&[0, 0, 1000])),
        ..BucketOptions::new(bucket.client(), random.next())
    };
    if plan.has_archive() { Location::Archived(disk, options) } else { Location::Bucket(options) }
}

/// Checks that the bucket alone gives a folder on which a broker starts, with every segment and run that it needs.
pub(crate) fn check_restore(bucket: &MemoryBucket, plan: &Plan) -> Result<(), OpenError> {
    let client = bucket.connect(|_| {}).client();
    let folder = Arc::new(MemoryMedium::new());
    let mut shard = Shard::new(plan.host().settings);
    let restore = Restore::replay(&client, &|_| {}, &mut |item| replay(&mut shard, &item))?;
    let runs = shard.partitions().runs().map(|(run, _)| run).collect();
    restore.copy(folder.clone(), &|from, to| shard.partitions().needs_log(from, to), Some(&runs))?;
    let restored = drive(folder, plan.host(), Millis(0))?;
    match shard.cluster_id().is_none() || restored.shard().snapshot() == shard.snapshot() {
        true => Ok(()),
        false => Err(OpenError::Refused("the folder has another state than the bucket")),
    }
}

/// Does what `ottla restore --resume` does. Returns the new disk, and the state on it.
pub(crate) fn resume_archive(
    bucket: &MemoryBucket,
    plan: &Plan,
    seed: u64,
) -> Result<(FaultMedium, Shard), OpenError> {
    let client = bucket.connect(|_| {}).client();
    let disk = FaultMedium::new(seed);
    mark_as_copy(&disk)?;
    let mut shard = Shard::new(plan.host().settings);
    let restore = Restore::replay(&client, &|_| {}, &mut |item| replay(&mut shard, &item))?;
    restore.copy(Arc::new(disk.clone()), &|from, to| shard.partitions().needs_log(from, to), None)?;
    promote(&disk, false)?;
    Ok((disk, shard))
}
