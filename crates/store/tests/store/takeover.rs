//! A takeover, and the first read after it, on a bucket that has a long history.

use crate::common::{batch, quiet, small, stored};
use crate::wal::{open, unique, write};
use bytes::Bytes;
use ottla_bucket::{Bucket, Clock, MemoryBucket};
use ottla_disk_format::slots::Claim;
use ottla_store::{BucketOptions, Callbacks, FollowStep, Log, LogFollower};
use ottla_types::LogPosition;
use std::collections::BTreeSet;
use std::time::Duration;

const BATCH_BYTES: usize = 100;

fn listings(bucket: &MemoryBucket) -> u64 {
    bucket.properties().requests.get("list").copied().unwrap_or(0)
}

fn count(bucket: &MemoryBucket, folder: &str) -> usize {
    bucket.with_objects(|objects| objects.keys().filter(|key| key.starts_with(folder)).count())
}

/// Runs that nothing refers to, and keys of `log/` that sort before all real slots.
fn add_history(bucket: &MemoryBucket, objects: u64) {
    bucket.with_objects(|all| {
        for number in 1..=objects {
            all.insert(format!("run/{number:020}"), Bytes::from_static(b"run"));
            all.insert(format!("log/{}/old-{number}", Claim::default()), Bytes::new());
        }
    });
}

#[cfg(test)]
fn write_batch(log: &mut Log) -> LogPosition {
    let at = log.append(&batch(7, BATCH_BYTES)).unwrap();
    log.flush().unwrap();
    at.payload.unwrap()
}

#[cfg(test)]
fn follow(bucket: &MemoryBucket) -> LogFollower {
    let mut follower = LogFollower::open(BucketOptions::new(bucket.client(), unique()), quiet()).unwrap();
    while follower.read_next(&mut drop).unwrap() == FollowStep::Advanced {}
    follower
}

#[cfg(test)]
fn take_over(bucket: &MemoryBucket, mut follower: LogFollower) -> Log {
    while follower.read_next(&mut drop).unwrap() != FollowStep::Claimed {
        bucket.sleep(Duration::from_secs(1));
    }
    follower.lead(Callbacks::none(), Some(BTreeSet::new())).unwrap().log
}

/// The pages that are listed from the end of a leader until its successor has read its last batch.
#[cfg(test)]
fn pages_of_takeover(history: u64, was_replica: bool) -> u64 {
    let bucket = MemoryBucket::new(1);
    let (mut old, _) = open(bucket.client()).unwrap();
    write(&mut old, &Vec::from_iter((0..300).map(small)));
    let mut follower = follow(&bucket);
    if was_replica {
        follower.reader(BTreeSet::new()).unwrap();
    }
    let position = write_batch(&mut old);
    add_history(&bucket, history);

    let before = listings(&bucket);
    let log = take_over(&bucket, follower);
    assert_eq!(log.reader().read(position, BATCH_BYTES).unwrap(), stored(&batch(7, BATCH_BYTES)));
    listings(&bucket) - before
}

#[test]
fn a_takeover_and_its_first_read_list_no_more_on_an_old_bucket_than_on_a_young_one() {
    assert_eq!(pages_of_takeover(20_000, true), pages_of_takeover(0, true));
    assert_eq!(pages_of_takeover(20_000, false), pages_of_takeover(0, false));
    assert!(pages_of_takeover(0, true) < pages_of_takeover(0, false), "a replica knows the recent slots");
}

#[test]
fn a_read_finds_its_slot_across_many_epochs() {
    let bucket = MemoryBucket::new(1);
    let position = write_batch(&mut open(bucket.client()).unwrap().0);
    for _ in 0..5 {
        write(&mut open(bucket.client()).unwrap().0, &[small(1)]);
    }
    let (log, _) = open(bucket.client()).unwrap();
    assert_eq!(log.reader().read(position, BATCH_BYTES).unwrap(), stored(&batch(7, BATCH_BYTES)));
    assert!(!log.knows_all_segments(), "it has listed everything");
}

#[test]
fn c_32_a_successor_deletes_orphans_in_the_background_and_sets_aside_one_that_is_held() {
    let bucket = MemoryBucket::new(1);
    let _old = open(bucket.client()).unwrap();
    let follower = follow(&bucket);
    add_history(&bucket, 2500);
    bucket.set_held(vec![format!("run/{:020}", 3)]);
    let mut log = take_over(&bucket, follower);
    assert!(!log.knows_all_segments());
    (0..10).for_each(|_| log.drive_maintenance());
    assert!(log.knows_all_segments());
    assert_eq!((count(&bucket, "run/"), log.reader().undeleted_objects()), (1, Some(1)));

    bucket.set_held(Vec::new());
    bucket.sleep(Duration::from_secs(60));
    log.drive_maintenance();
    assert_eq!((count(&bucket, "run/"), log.reader().undeleted_objects()), (0, Some(0)));
}
