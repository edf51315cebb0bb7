//! The log in a bucket, and the archive of a folder. The simulator adds faults and competing nodes.

use crate::common::{batch, open_on, quiet, small, stored};
use ottla_bucket::{Client, Clock, MemoryBucket};
use ottla_store::{BucketOptions, Callbacks, Location, Log, MemoryMedium, Options, Restore, SpaceLevel};
use ottla_types::record::LogRecord;
use std::collections::BTreeSet;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::sync::{Arc, Mutex, mpsc};
use std::time::Duration;

const SECOND: Duration = Duration::from_secs(1);

fn options(bucket: &MemoryBucket) -> BucketOptions {
    static NONCE: AtomicU64 = AtomicU64::new(1);
    BucketOptions {
        delete_delay: 60 * SECOND,
        ..BucketOptions::new(bucket.client(), NONCE.fetch_add(1, Relaxed))
    }
}

fn whole(bucket: &MemoryBucket) -> Location {
    Location::Bucket(options(bucket))
}

fn archived(folder: &MemoryMedium, bucket: &MemoryBucket) -> Location {
    Location::Archived(Arc::new(folder.clone()), options(bucket))
}

/// The log, and the rows and records that were replayed.
#[cfg(test)]
fn open(location: impl Into<Location>) -> (Log, Vec<LogRecord>) {
    let (opened, replay) = open_on(location, quiet(), Callbacks::none()).unwrap();
    (opened.log, [replay.snapshot.clone(), replay.records()].concat())
}

#[cfg(test)]
fn assert_refused(location: impl Into<Location>, text: &str) {
    let error = open_on(location, quiet(), Callbacks::none()).unwrap_err().to_string();
    assert!(error.contains(text), "{error}");
}

#[cfg(test)]
fn write(log: &mut Log, record: &LogRecord) {
    log.append(record).unwrap();
    log.flush().unwrap();
}

fn keys(bucket: &MemoryBucket, folder: &str) -> Vec<String> {
    bucket.with_objects(|objects| objects.keys().filter(|key| key.starts_with(folder)).cloned().collect())
}

#[cfg(test)]
fn restore(bucket: &MemoryBucket, runs: Option<&BTreeSet<u64>>) -> MemoryMedium {
    let client = bucket.client();
    let folder = MemoryMedium::new();
    Restore::replay(&client, &|_| {}, &mut |_| {})
        .unwrap()
        .copy(Arc::new(folder.clone()), &|_, _| true, runs)
        .unwrap();
    folder
}

#[test]
fn c_12_c_14_a_leader_that_stops_is_succeeded_without_a_wait() {
    let bucket = MemoryBucket::new(1);
    let (mut log, _) = open(whole(&bucket));
    assert_eq!(keys(&bucket, "log/").len(), 2, "the seal of epoch 0 and the opening group");
    write(&mut log, &small(1));
    log.close().unwrap();
    assert_eq!((open(whole(&bucket)).1, bucket.now()), (vec![small(1)], Duration::ZERO));
}

#[test]
fn c_15_c_16_c_17_a_silent_leader_is_deposed_after_its_lease_and_answers_nothing_more() {
    let bucket = MemoryBucket::new(1);
    let (mut old, _) = open(whole(&bucket));
    assert_eq!(old.reply_position(), old.durable());
    let _new = open(whole(&bucket));
    assert_eq!(bucket.now(), Duration::from_millis(2200));
    assert!(old.reply_position() > old.durable());
    assert!(old.flush().is_err() && old.reader().is_deposed());
}

#[test]
fn c_07_c_26_c_31_a_lost_damaged_or_misplaced_object_is_named_and_nothing_is_sealed() {
    for (damage, text) in [(0, "is missing"), (1, "is damaged"), (2, "is damaged")] {
        let bucket = MemoryBucket::new(1);
        let (mut log, _) = open(whole(&bucket));
        (0..3).for_each(|number| write(&mut log, &small(number)));
        let slots = keys(&bucket, "log/");
        bucket.with_objects(|objects| match damage {
            0 => objects.remove(&slots[3]),
            1 => objects.insert(slots[3].clone(), objects[&slots[3]].slice(..70)),
            _ => objects.insert(slots[3].clone(), objects[&slots[2]].clone()),
        });
        let before = keys(&bucket, "");
        assert_refused(whole(&bucket), &format!("{} {text}", slots[3]));
        assert_eq!(keys(&bucket, ""), before);
    }
}

#[test]
fn c_14_a_leader_stops_with_one_write_which_shows_a_loss_of_its_last_group() {
    let bucket = MemoryBucket::new(1);
    let (mut log, _) = open(whole(&bucket));
    write(&mut log, &small(1));
    let slots = keys(&bucket, "log/");
    drop(log);
    assert_eq!(keys(&bucket, "log/").len(), slots.len() + 1);
    let last = slots.last().unwrap();
    bucket.with_objects(|objects| objects.remove(last));
    assert_refused(whole(&bucket), &format!("{last} is missing"));
}

#[test]
fn c_27_c_28_c_29_objects_go_after_the_delay_and_the_older_snapshot_keeps_its_log() {
    let bucket = MemoryBucket::new(1);
    let (mut log, _) = open(whole(&bucket));
    for number in 0..2 {
        (0..4).for_each(|_| write(&mut log, &batch(number, 30_000)));
        log.snapshotter().write(log.end(), &mut [small(number)].into_iter()).unwrap();
    }
    let before = keys(&bucket, "log/").len();
    log.free_segments(&log.segments());
    for (seconds, deleted) in [(0, 0), (59, 0), (1, 4)] {
        bucket.sleep(seconds * SECOND);
        log.drive_maintenance();
        assert_eq!(keys(&bucket, "log/").len(), before - deleted);
    }
    let newest = keys(&bucket, "snap/").pop().unwrap();
    bucket.with_objects(|objects| objects.insert(newest, "damaged".into()));
    let (_, records) = open(whole(&bucket));
    assert_eq!((&records[0], records.len()), (&small(0), 5));
}

#[test]
fn c_06_c_32_a_group_after_a_slow_slot_is_neither_acknowledged_nor_kept() {
    let bucket = MemoryBucket::new(1);
    let gate = Arc::new(Mutex::new(()));
    let (sender, progress) = mpsc::channel();
    let held = Arc::clone(&gate);
    let slow =
        bucket.connect(move |key| match key.rsplit('/').next().and_then(|position| position.parse().ok()) {
            Some(8192) => drop((sender.send(()), held.lock())),
            Some(12288) => drop(sender.send(())),
            _ => {}
        });
    let mut old =
        open_on(whole(&slow), Options { threads: true, ..quiet() }, Callbacks::none()).unwrap().0.log;
    let closed = gate.lock().unwrap();
    let durable = old.durable();
    for events in [1, 2] {
        old.append(&small(1)).unwrap();
        old.kick();
        assert_eq!(progress.iter().take(events).count(), events);
    }
    let orphan = keys(&bucket, "log/").pop().unwrap();
    assert_eq!(old.space(), SpaceLevel::Plenty);
    let (mut new, records) = open(whole(&bucket));
    for _ in 0..2 {
        new.drive_maintenance();
        bucket.sleep(60 * SECOND);
    }
    assert_eq!(old.space(), SpaceLevel::Full, "a stalled leader refuses new data");
    drop(closed);
    assert!(old.flush().is_err());
    assert_eq!((old.durable(), records, keys(&bucket, &orphan)), (durable, vec![], vec![]));
}

#[test]
fn an_idle_leader_writes_heartbeats() {
    let (sender, durable) = mpsc::channel();
    let bucket = BucketOptions {
        heartbeat: Some(SECOND / 100),
        ..BucketOptions::new(Client::new(Arc::new(MemoryBucket::new(1))), 1)
    };
    let callbacks =
        Callbacks { on_durable: Box::new(move |end| sender.send(end).unwrap()), ..Callbacks::none() };
    let _log = open_on(Location::Bucket(bucket), Options { threads: true, ..quiet() }, callbacks).unwrap();
    assert!((0..3).all(|_| durable.recv_timeout(30 * SECOND).is_ok()));
}

#[test]
fn batches_before_the_snapshot_are_read_by_a_successor_and_from_a_restored_folder() {
    let bucket = MemoryBucket::new(1);
    let (mut log, _) = open(whole(&bucket));
    let batches = [100, 30_000, 30_000, 5000].map(|size| (batch(size as u64, size), size));
    let ranges = batches.each_ref().map(|(record, size)| {
        let position = log.append(record).unwrap().payload.unwrap();
        log.flush().unwrap();
        (position, *size)
    });
    log.snapshotter().write(log.end(), &mut std::iter::empty()).unwrap();
    for location in [whole(&bucket), Arc::new(restore(&bucket, Some(&BTreeSet::new()))).into()] {
        assert_eq!(
            open(location).0.reader().read_all(&ranges).unwrap(),
            batches.each_ref().map(|(record, _)| stored(record))
        );
    }
}

#[test]
fn an_archive_catches_up_after_an_outage_and_a_resumed_copy_fences_the_original() {
    let bucket = MemoryBucket::new(1);
    let folder = MemoryMedium::new();
    let (mut original, _) = open(archived(&folder, &bucket));
    for (number, requests) in [(1, 1), (2, u32::MAX)] {
        bucket.disconnect_after(requests);
        write(&mut original, &small(number));
        original.drive_maintenance();
        assert_eq!(original.reader().archive_lag() == Some(0), number == 2);
    }
    assert_eq!(open(archived(&restore(&bucket, None), &bucket)).1, [small(1), small(2)]);
    write(&mut original, &small(3));
    original.drive_maintenance();
    assert!(original.close().unwrap_err().to_string().contains("taken over"));
    assert_refused(archived(&folder, &bucket), "the directory is outdated");
}

#[test]
fn c_33_folders_and_buckets_that_do_not_belong_together_are_refused() {
    let [log, archive, other, empty] = [1, 2, 3, 4].map(MemoryBucket::new);
    let [plain, folder, new] = [(); 3].map(|()| MemoryMedium::new());
    drop([whole(&log), archived(&folder, &archive), Arc::new(plain.clone()).into()].map(open));
    open_on(
        archived(&MemoryMedium::new(), &other),
        Options { log_id: Some(9), ..quiet() },
        Callbacks::none(),
    )
    .unwrap();
    assert_refused(whole(&archive), "add --archive");
    assert_refused(archived(&new, &log), "omit --archive");
    assert_refused(archived(&new, &archive), "restore --resume");
    assert_refused(archived(&plain, &archive), "choose an empty prefix");
    assert_refused(archived(&folder, &empty), "this bucket is empty");
    assert_refused(archived(&folder, &other), "a different directory");
    assert_refused(Arc::new(folder), "is in a bucket");
    log.with_objects(|objects| objects.remove("identity"));
    assert_refused(whole(&log), "was deleted");
}
