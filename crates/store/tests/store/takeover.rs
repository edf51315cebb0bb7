//! A takeover, and the first read after it, on a bucket that has a long history.

use crate::common::{batch, quiet, small, stored};
use crate::wal::{open, unique, write};
use bytes::Bytes;
use ottla_bucket::{Bucket, Clock, MemoryBucket};
use ottla_disk_format::BLOCK;
use ottla_disk_format::slots::{Claim, Slot};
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

/// Returns the position of a batch that lies several blocks into the slot.
#[cfg(test)]
fn write_large_slot(log: &mut Log) -> LogPosition {
    log.append(&batch(1, 14_000)).unwrap();
    write_batch(log)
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
fn a_read_finds_its_slot_across_many_epochs_without_listing_each() {
    let bucket = MemoryBucket::new(1);
    let positions = Vec::from_iter((0..150).map(|_| write_large_slot(&mut open(bucket.client()).unwrap().0)));
    for position in positions.into_iter().step_by(21) {
        let (log, _) = open(bucket.client()).unwrap();
        let before = listings(&bucket);
        assert_eq!(log.reader().read(position, BATCH_BYTES).unwrap(), stored(&batch(7, BATCH_BYTES)));
        let pages = listings(&bucket) - before;
        assert!(pages <= 32, "{pages} pages for {position:?}");
        assert!(!log.knows_all_segments(), "it has listed everything");
    }
}

/// The first read decides where the listing begins. For one of these, that is between the seal and the orphan.
#[test]
fn c_32_a_read_never_gets_the_bytes_of_an_orphan() {
    let bucket = MemoryBucket::new(1);
    let _deposed = open(bucket.client()).unwrap();
    let last = bucket.with_objects(|objects| objects.keys().filter_map(|key| Slot::parse_key(key)).max());
    let (mut successor, _) = open(bucket.client()).unwrap();
    let positions = Vec::from_iter((0..80).map(|_| write_large_slot(&mut successor)));
    let shadowed = positions[2];
    let orphan = Slot { position: shadowed.0 / BLOCK * BLOCK, ..last.unwrap() };
    bucket.with_objects(|objects| objects.insert(orphan.key(), vec![0xee; BLOCK as usize].into()));

    for first in positions {
        let (log, _) = open(bucket.client()).unwrap();
        for position in [first, shadowed] {
            let bytes = log.reader().read(position, BATCH_BYTES).unwrap();
            assert_eq!(bytes, stored(&batch(7, BATCH_BYTES)), "after a read of {first:?}");
        }
    }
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
