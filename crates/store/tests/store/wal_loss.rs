//! What the bucket knows of a WAL: its bundles and claims, copies of the database, and recovery after its loss.

use crate::common::{quiet, small};
use crate::wal::{LOST, assert_refused, open, process, unique, write};
use bytes::Bytes;
use ottla_bucket::{BucketWal, Client, Clock, MemoryBucket, MemoryDatabase};
use ottla_disk_format::slots::Timing;
use ottla_store::{
    BucketOptions, FollowStep, Log, LogFollower, OpenError, WalAccess, WalRecovery, attach_wal, recover_wal,
};
use ottla_types::record::LogRecord;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

/// A cluster whose WAL is a second bucket.
struct Cluster {
    bucket: MemoryBucket,
    wal: MemoryBucket,
}

#[cfg(test)]
impl Cluster {
    fn new() -> Cluster {
        Cluster { bucket: MemoryBucket::new(1), wal: MemoryBucket::new(2) }
    }

    fn start(&self) -> Result<(Log, Vec<LogRecord>), OpenError> {
        let wal = BucketWal(Arc::new(self.wal.clone()));
        open(attach_wal(&self.bucket.client(), Some(&wal), WalAccess::Write { new_id: unique() })?)
    }

    fn start_without_wal(&self) -> Result<(Log, Vec<LogRecord>), OpenError> {
        open(attach_wal(&self.bucket.client(), None, WalAccess::Write { new_id: unique() })?)
    }

    /// Lets the leader do the work of one interval.
    fn wait_for_bundles(&self, log: &mut Log) {
        self.bucket.sleep(Timing::BUNDLE_INTERVAL);
        log.drive_maintenance();
    }
}

fn objects_of(store: &MemoryBucket) -> BTreeMap<String, Bytes> {
    store.with_objects(|objects| objects.clone())
}

fn recover(client: &Client, wal: Option<&MemoryBucket>) -> Result<WalRecovery<Vec<LogRecord>>, OpenError> {
    let wal = wal.map(|wal| BucketWal(Arc::new(wal.clone())));
    recover_wal(client, wal.as_ref().map(|wal| wal as _), &drop, || Ok(open(client.clone())?.1))
}

#[test]
fn c_44_the_bucket_has_the_log_after_one_interval() {
    let cluster = Cluster::new();
    let (mut log, _) = cluster.start().unwrap();
    write(&mut log, &[small(1), small(2)]);
    cluster.wait_for_bundles(&mut log);
    write(&mut log, &[small(3)]);
    let recovered = recover(&cluster.bucket.client(), None).unwrap();
    assert_eq!(recovered, WalRecovery::Done(vec![small(1), small(2)]));
}

#[test]
fn c_44_the_bucket_has_the_whole_log_after_a_clean_stop() {
    let cluster = Cluster::new();
    let (mut log, _) = cluster.start().unwrap();
    write(&mut log, &[small(1), small(2)]);
    log.close().unwrap();
    assert_eq!(recover(&cluster.bucket.client(), None).unwrap(), WalRecovery::Done(vec![small(1), small(2)]));
}

#[test]
fn c_44_a_leader_bundles_what_its_predecessors_have_left() {
    let cluster = Cluster::new();
    // The predecessors are kept, because a log that is dropped stops cleanly.
    let mut leaders = Vec::new();
    for number in 1..=3 {
        let (mut log, _) = cluster.start().unwrap();
        write(&mut log, &[small(number)]);
        leaders.push(log);
    }
    cluster.wait_for_bundles(&mut leaders[2]);
    let recovered = recover(&cluster.bucket.client(), None).unwrap();
    assert_eq!(recovered, WalRecovery::Done(vec![small(1), small(2), small(3)]));
}

#[test]
fn c_45_an_old_copy_is_refused_and_changes_nothing() {
    let bucket = MemoryBucket::new(1);
    let database = MemoryDatabase::new(1);
    let (mut log, _) = open(process(&bucket, &database)).unwrap();
    write(&mut log, &[small(1)]);
    let copy = database.copy();
    write(&mut log, &[small(2)]);
    log.close().unwrap();
    let before = objects_of(&bucket);
    assert_refused(open(process(&bucket, &copy)), LOST);
    assert_eq!(objects_of(&bucket), before);
    assert_eq!(open(process(&bucket, &database)).unwrap().1, [small(1), small(2)]);
}

#[test]
fn c_45_a_complete_copy_is_refused_while_the_original_has_a_leader() {
    let bucket = MemoryBucket::new(1);
    let database = MemoryDatabase::new(1);
    let (mut log, _) = open(process(&bucket, &database)).unwrap();
    write(&mut log, &[small(1)]);
    let options = BucketOptions::new(process(&bucket, &database.copy()), unique());
    let mut follower = LogFollower::open(options, quiet()).unwrap();
    let refusal = loop {
        match follower.read_next(&mut drop) {
            Ok(step) => assert_ne!(step, FollowStep::Claimed),
            Err(error) => break error.to_string(),
        }
        bucket.sleep(Duration::from_millis(200));
        write(&mut log, &[small(2)]);
        log.drive_maintenance();
    };
    assert!(refusal.contains(LOST), "{refusal}");
    write(&mut log, &[small(3)]);
}

#[test]
fn c_45_only_one_of_two_equal_databases_continues() {
    let bucket = MemoryBucket::new(1);
    let database = MemoryDatabase::new(1);
    let (mut log, _) = open(process(&bucket, &database)).unwrap();
    write(&mut log, &[small(1)]);
    log.close().unwrap();
    let copy = database.copy();
    let (mut log, records) = open(process(&bucket, &copy)).unwrap();
    assert_eq!(records, [small(1)]);
    let before = objects_of(&bucket);
    assert_refused(open(process(&bucket, &database)), "is a copy");
    assert_eq!(objects_of(&bucket), before);
    write(&mut log, &[small(2)]);
    log.close().unwrap();
    assert_eq!(open(process(&bucket, &copy)).unwrap().1, [small(1), small(2)]);
}

#[test]
fn c_45_a_paused_leader_that_has_lost_the_bucket_leaves_it_alone() {
    let bucket = MemoryBucket::new(1);
    let database = MemoryDatabase::new(1);
    let (mut paused, _) = open(process(&bucket, &database)).unwrap();
    write(&mut paused, &[small(1)]);
    let (_successor, _) = open(process(&bucket, &database.copy())).unwrap();
    let before = objects_of(&bucket);
    bucket.sleep(Timing::BUNDLE_INTERVAL);
    paused.drive_maintenance();
    assert!(paused.failure().unwrap().to_string().contains("another node has taken over the bucket"));
    drop(paused);
    assert_eq!(objects_of(&bucket), before);
}

#[test]
fn c_47_a_whole_wal_is_left_alone() {
    let cluster = Cluster::new();
    let (mut log, _) = cluster.start().unwrap();
    write(&mut log, &[small(1)]);
    log.close().unwrap();
    let before = [&cluster.bucket, &cluster.wal].map(objects_of);
    assert_eq!(recover(&cluster.bucket.client(), Some(&cluster.wal)).unwrap(), WalRecovery::NotNeeded);
    assert_eq!([&cluster.bucket, &cluster.wal].map(objects_of), before);
}

#[test]
fn c_47_a_wal_from_an_old_backup_is_replaced_by_the_bundles() {
    let cluster = Cluster::new();
    let (mut log, _) = cluster.start().unwrap();
    write(&mut log, &[small(1)]);
    let backup = objects_of(&cluster.wal);
    write(&mut log, &[small(2)]);
    log.close().unwrap();
    cluster.wal.with_objects(|objects| objects.clone_from(&backup));
    assert_refused(cluster.start(), "ottla wal recover");
    let recovered = recover(&cluster.bucket.client(), Some(&cluster.wal)).unwrap();
    assert_eq!(recovered, WalRecovery::Done(vec![small(1), small(2)]));
    assert_eq!(objects_of(&cluster.wal), backup);
    assert_eq!(cluster.start_without_wal().unwrap().1, [small(1), small(2)]);
}

#[test]
fn c_47_a_recovery_that_is_interrupted_at_any_request_can_be_repeated() {
    let records = vec![small(1), small(2)];
    for requests in 1.. {
        let cluster = Cluster::new();
        for record in &records {
            let (mut log, _) = cluster.start().unwrap();
            write(&mut log, std::slice::from_ref(record));
            log.close().unwrap();
        }
        let connection = cluster.bucket.connect(|_| {});
        connection.disconnect_after(requests);
        let is_done = recover(&connection.client(), None).is_ok();
        if let Ok((_, found)) = cluster.start_without_wal() {
            assert_eq!(found, records, "{requests}");
        }
        recover(&cluster.bucket.client(), None).unwrap_or_else(|error| panic!("{requests}: {error}"));
        let (mut log, found) = cluster.start_without_wal().unwrap();
        assert_eq!(found, records, "{requests}");
        write(&mut log, &[small(3)]);
        if is_done {
            break;
        }
    }
}

#[test]
fn c_47_a_bucket_whose_object_wal_was_deleted_is_recovered_too() {
    let cluster = Cluster::new();
    let (mut log, _) = cluster.start().unwrap();
    write(&mut log, &[small(1)]);
    log.close().unwrap();
    cluster.bucket.with_objects(|objects| objects.remove("wal")).unwrap();
    assert_refused(cluster.start_without_wal(), "continues in another store");
    assert_eq!(recover(&cluster.bucket.client(), None).unwrap(), WalRecovery::Done(vec![small(1)]));
}
