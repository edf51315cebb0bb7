//! The log with a WAL: the binding of the two stores, failovers, and moves. The simulator adds competing nodes.

use crate::common::{open_on, quiet, small};
use bytes::Bytes;
use ottla_bucket::{BucketWal, Client, Clock, MemoryBucket, MemoryDatabase, SplitBucket};
use ottla_store::{
    BucketOptions, Callbacks, FollowStep, Location, Log, LogFollower, MemoryMedium, OpenError, Restore,
    WalAccess, add_wal, attach_wal, remove_wal,
};
use ottla_types::record::LogRecord;
use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::time::Duration;

pub(crate) const LOST: &str = "has lost acknowledged writes";

pub(crate) fn unique() -> u64 {
    static NEXT: AtomicU64 = AtomicU64::new(1);
    NEXT.fetch_add(1, Relaxed)
}

pub(crate) fn open(client: Client) -> Result<(Log, Vec<LogRecord>), OpenError> {
    let location = Location::Bucket(BucketOptions::new(client, unique()));
    let (opened, replay) = open_on(location, quiet(), Callbacks::none())?;
    Ok((opened.log, replay.records()))
}

#[cfg(test)]
pub(crate) fn write(log: &mut Log, records: &[LogRecord]) {
    for record in records {
        log.append(record).unwrap();
        log.flush().unwrap();
    }
}

#[cfg(test)]
pub(crate) fn assert_refused<T>(result: Result<T, impl ToString>, text: &str) {
    let error = result.err().unwrap().to_string();
    assert!(error.contains(text), "{error}");
}

/// The client of a new process.
pub(crate) fn process(bucket: &MemoryBucket, database: &MemoryDatabase) -> Client {
    let split =
        SplitBucket { bucket: Arc::new(bucket.clone()), wal: database.connect(bucket), folder: "log/" };
    Client { bucket: Arc::new(split), ..bucket.client() }
}

/// A follower that has seen the leader write, and is at the end of its log.
#[cfg(test)]
fn follower_of(leader: &mut Log, client: Client) -> LogFollower {
    let mut follower = LogFollower::open(BucketOptions::new(client, unique()), quiet()).unwrap();
    for _ in 0..2 {
        write(leader, &[small(0)]);
        while follower.read_next(&mut drop).unwrap() == FollowStep::Advanced {}
    }
    follower
}

fn wal_of(fast: &MemoryBucket) -> BucketWal {
    BucketWal(Arc::new(fast.clone()))
}

fn attach(bucket: &MemoryBucket, fast: Option<&MemoryBucket>) -> Result<Client, OpenError> {
    let wal = fast.map(wal_of);
    attach_wal(&bucket.client(), wal.as_ref().map(|wal| wal as _), WalAccess::Write { new_id: unique() })
}

fn groups_in(bucket: &MemoryBucket) -> usize {
    bucket.with_objects(|objects| objects.values().filter(|bytes| bytes.get(4..8) == Some(b"OTGR")).count())
}

#[test]
fn c_38_a_bucket_opens_only_with_its_own_wal() {
    let [bucket, fast, other, plain] = [1, 2, 3, 4].map(MemoryBucket::new);
    let (mut log, _) = open(attach(&bucket, Some(&fast)).unwrap()).unwrap();
    write(&mut log, &[small(1)]);
    assert_eq!([groups_in(&bucket), groups_in(&fast)], [0, 2]);
    assert_refused(attach(&bucket, None), "add --wal");
    assert_refused(attach(&bucket, Some(&other)), "is not this bucket's WAL");
    // A node that has looked for the binding just before it was made.
    assert_refused(open(bucket.client()), "continues in another store");
    assert_eq!(open(attach(&bucket, Some(&fast)).unwrap()).unwrap().1, [small(1)]);

    open(attach(&plain, None).unwrap()).unwrap();
    assert_refused(attach(&plain, Some(&other)), "ottla wal add");
    assert!(other.with_objects(|objects| objects.is_empty()));
}

#[test]
fn c_38_a_copy_of_the_bucket_can_only_be_read() {
    let [bucket, fast] = [1, 2].map(MemoryBucket::new);
    attach(&bucket, Some(&fast)).unwrap();
    fast.with_objects(|objects| objects.values_mut().for_each(|owner| *owner = "s3://original".into()));
    assert_refused(attach(&bucket, Some(&fast)), "belongs to \"s3://original\"");
    attach_wal(&bucket.client(), Some(&wal_of(&fast)), WalAccess::Read).unwrap();
}

#[test]
fn c_38_of_two_first_nodes_with_different_wals_one_wins() {
    for step in 0..10 {
        let [bucket, first, second] = [1, 2, 3].map(MemoryBucket::new);
        let rival = [bucket.clone(), second.clone()];
        let steps = AtomicU64::new(0);
        let overtaken = bucket.connect(move |_| {
            if steps.fetch_add(1, Relaxed) == step {
                drop(attach(&rival[0], Some(&rival[1])));
            }
        });
        let has_won = attach(&overtaken, Some(&first)).is_ok();
        assert_eq!(attach(&bucket, Some(&second)).is_ok(), !has_won, "{step}");
        assert_eq!(first.with_objects(|objects| objects.len()), usize::from(has_won));
    }
}

/// The records that a node finds with a WAL, and without one. None where it is refused.
fn what_nodes_find(bucket: &MemoryBucket, fast: &MemoryBucket) -> [Option<Vec<LogRecord>>; 2] {
    [Some(fast), None].map(|fast| Some(attach(bucket, fast).and_then(open).ok()?.1))
}

#[test]
fn c_39_a_move_that_is_interrupted_at_any_request_loses_nothing_and_can_be_repeated() {
    let records = vec![small(1), small(2)];
    for requests in 1.. {
        let [bucket, fast] = [1, 2].map(MemoryBucket::new);
        write(&mut open(bucket.client()).unwrap().0, &records);
        let wal = wal_of(&fast);
        let dying = || {
            let connection = bucket.connect(|_| {});
            connection.disconnect_after(requests);
            connection.client()
        };
        let assert_one_log = || {
            let found: Vec<_> = what_nodes_find(&bucket, &fast).into_iter().flatten().collect();
            assert!(found.is_empty() || found == [records.clone()], "{requests}: {found:?}");
        };

        let was_added = add_wal(&dying(), &wal, unique(), &drop).is_ok();
        assert_one_log();
        add_wal(&bucket.client(), &wal, unique(), &drop).unwrap();
        assert_eq!(what_nodes_find(&bucket, &fast), [Some(records.clone()), None]);
        assert_eq!(groups_in(&bucket), 0);

        let was_removed = remove_wal(&dying(), &wal, &drop).is_ok();
        assert_one_log();
        if attach(&bucket, None).is_err() {
            remove_wal(&bucket.client(), &wal, &drop).unwrap();
        }
        assert_eq!(what_nodes_find(&bucket, &fast), [None, Some(records.clone())]);
        if was_added && was_removed {
            assert_eq!(groups_in(&fast), 0);
            break;
        }
    }
}

#[test]
fn c_39_a_leader_that_was_paused_during_a_move_acknowledges_nothing() {
    let [bucket, fast] = [1, 2].map(MemoryBucket::new);
    let (mut without, _) = open(bucket.client()).unwrap();
    add_wal(&bucket.client(), &wal_of(&fast), 1, &drop).unwrap();
    let (mut with, _) = open(attach(&bucket, Some(&fast)).unwrap()).unwrap();
    remove_wal(&bucket.client(), &wal_of(&fast), &drop).unwrap();
    for paused in [&mut without, &mut with] {
        paused.append(&small(1)).unwrap();
        assert!(paused.flush().is_err());
    }
}

#[test]
fn c_40_a_row_that_the_standby_lacks_is_neither_acknowledged_nor_read() {
    let bucket = MemoryBucket::new(1);
    let database = MemoryDatabase::new(1);
    let (mut log, _) = open(process(&bucket, &database)).unwrap();
    write(&mut log, &[small(1)]);
    let durable = database.last_key().unwrap();
    database.set_standby_stopped(true);
    log.append(&small(2)).unwrap();
    assert_refused(log.flush(), "may not be replicated");

    let reader = process(&bucket, &database);
    let visible = database.last_key().filter(|key| *key != durable).unwrap();
    assert_refused(reader.read(&visible, None), "may not be replicated");
    assert_eq!(reader.read(&durable, Some(4..8)).unwrap(), "OTGR");
    database.fail_over(0);
    database.set_standby_stopped(false);
    assert_eq!(open(reader).unwrap().1, [small(1)]);
}

#[test]
fn c_17_c_42_a_leader_outlasts_a_failover_and_is_succeeded_within_a_second() {
    let bucket = MemoryBucket::new(1);
    let database = MemoryDatabase::new(1);
    let (mut log, _) = open(process(&bucket, &database)).unwrap();
    database.fail_over(0);
    write(&mut log, &[small(1)]);
    let mut follower = follower_of(&mut log, process(&bucket, &database));
    let before = bucket.now();
    while follower.read_next(&mut drop).unwrap() != FollowStep::Claimed {
        bucket.sleep(Duration::from_millis(10));
    }
    assert_eq!(bucket.now() - before, Duration::from_millis(770));
    assert!(log.reply_position() > log.durable());
}

#[test]
fn c_41_no_node_continues_a_log_that_has_gone_back_and_a_restore_saves_the_rest() {
    for has_snapshot in [false, true] {
        let bucket = MemoryBucket::new(1);
        let database = MemoryDatabase::new(1);
        let (mut log, _) = open(process(&bucket, &database)).unwrap();
        write(&mut log, &[small(1), small(2)]);
        if has_snapshot {
            log.snapshotter().write(log.end(), &mut [small(9)].into_iter()).unwrap();
        }
        database.fail_over(1);
        let last = database.last_key();
        log.append(&small(3)).unwrap();
        assert_refused(log.flush(), LOST);
        assert_refused(open(process(&bucket, &database)), LOST);
        assert_eq!(database.last_key(), last);

        let client = process(&bucket, &database);
        let folder = Arc::new(MemoryMedium::new());
        let restore = Restore::replay(&client, &drop, &mut drop).unwrap();
        assert!(restore.has_lost_its_end());
        restore.copy(folder.clone(), &|_, _| true, Some(&BTreeSet::new())).unwrap();
        assert_eq!(open_on(folder, quiet(), Callbacks::none()).unwrap().1.records(), [small(1)]);
    }
}

#[test]
fn c_41_a_replica_misses_the_slots_that_it_has_only_heard_of() {
    for has_received in [false, true] {
        let bucket = MemoryBucket::new(1);
        let database = MemoryDatabase::new(1);
        let (mut log, _) = open(process(&bucket, &database)).unwrap();
        let client = process(&bucket, &database);
        let mut follower = LogFollower::open(BucketOptions::new(client.clone(), unique()), quiet()).unwrap();
        while follower.read_next(&mut drop).unwrap() == FollowStep::Advanced {}
        write(&mut log, &[small(1)]);
        database.fail_over(1);
        // The replica finds the new primary before the last message of the leader arrives.
        client.list("log/", "").unwrap();
        follower.set_reported(Some(log.durable()));
        if has_received {
            follower.set_next_slots(
                log.reader()
                    .slots_from(follower.end(), true)
                    .into_iter()
                    .map(ottla_store::NextSlot::whole)
                    .collect(),
            );
            assert_eq!(follower.read_next(&mut drop).unwrap(), FollowStep::Advanced);
        }
        bucket.sleep(Duration::from_secs(5));
        assert_refused(follower.read_next(&mut drop), LOST);
        assert_refused(open(process(&bucket, &database)), LOST);
    }
}

#[test]
fn c_41_a_replica_that_hears_of_a_new_epoch_before_it_has_read_the_seal_misses_nothing() {
    let bucket = MemoryBucket::new(1);
    let database = MemoryDatabase::new(1);
    let (mut log, _) = open(process(&bucket, &database)).unwrap();
    let mut follower = follower_of(&mut log, process(&bucket, &database));
    let first_epoch = follower.epoch();
    let (mut successor, _) = open(process(&bucket, &database)).unwrap();
    write(&mut successor, &[small(1)]);
    follower.set_next_slots(
        successor
            .reader()
            .slots_from(follower.end(), true)
            .into_iter()
            .map(ottla_store::NextSlot::whole)
            .collect(),
    );
    while !follower.has_reached(successor.durable()) {
        assert_eq!(follower.read_next(&mut drop).unwrap(), FollowStep::Advanced);
    }
    assert!(follower.epoch() > first_epoch);
}

#[test]
fn c_17_a_leader_with_an_open_session_may_be_silent_for_longer() {
    use FollowStep::{AtEnd, Claimed};
    for (has_session, silent_millis, expected) in
        [(false, 700, AtEnd), (false, 800, Claimed), (true, 2100, AtEnd), (true, 2300, Claimed)]
    {
        let bucket = MemoryBucket::new(1);
        let database = MemoryDatabase::new(1);
        let (mut log, _) = open(process(&bucket, &database)).unwrap();
        let mut follower = follower_of(&mut log, process(&bucket, &database));
        follower.set_reported(has_session.then(|| log.durable()));
        bucket.sleep(Duration::from_millis(silent_millis));
        assert_eq!(follower.read_next(&mut drop).unwrap(), expected, "{silent_millis} ms");
    }
}

#[test]
fn c_41_a_database_from_a_backup_is_refused_after_a_stop() {
    let bucket = MemoryBucket::new(1);
    let database = MemoryDatabase::new(1);
    write(&mut open(process(&bucket, &database)).unwrap().0, &[small(1), small(2), small(3)]);
    database.fail_over(3);
    // The node must not begin to serve as a replica first.
    let options = BucketOptions::new(process(&bucket, &database), unique());
    let mut follower = LogFollower::open(options, quiet()).unwrap();
    let mut steps = std::iter::repeat_with(|| follower.read_next(&mut drop));
    assert_refused(steps.find(|step| !matches!(step, Ok(FollowStep::Advanced))).unwrap(), LOST);
}

#[test]
fn c_41_a_deleted_row_is_not_missed() {
    let bucket = MemoryBucket::new(1);
    let database = MemoryDatabase::new(1);
    let paused = process(&bucket, &database);
    paused.bucket.create("log/1", &Bytes::new()).unwrap();
    process(&bucket, &database).bucket.delete(&["log/1".to_owned()]).unwrap();
    database.fail_over(0);
    assert_eq!(paused.list("log/", "").unwrap(), []);
}

#[test]
fn c_42_the_rows_of_a_demoted_primary_are_not_believed() {
    for key in ["log/only on the new primary", "log/different"] {
        let bucket = MemoryBucket::new(1);
        let database = MemoryDatabase::new(1);
        let [reader, claimant, leader] = [(); 3].map(|()| process(&bucket, &database));
        reader.list("log/", "").unwrap();
        claimant.list("log/", "").unwrap();
        database.fail_over(0);
        assert!(claimant.bucket.create("log/different", &"seal".into()).is_err());
        leader.bucket.create(key, &"a group".into()).unwrap();
        assert_eq!(reader.read(key, Some(2..7)).unwrap(), "group");
    }
}
