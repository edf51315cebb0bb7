//! Stores that hold on to objects, or that send empty pages.

use crate::common::small;
use crate::wal::{open, process, write};
use bytes::Bytes;
use ottla_bucket::{Clock, MemoryBucket, MemoryDatabase};
use ottla_disk_format::history::Checkpoint;
use ottla_disk_format::slots::{CLAIM_FOLDER, Timing};
use ottla_store::{Log, NoticeId};
use ottla_types::Millis;
use std::time::Duration;

fn keys(bucket: &MemoryBucket, prefix: &str) -> Vec<String> {
    bucket.with_objects(|objects| objects.keys().filter(|key| key.starts_with(prefix)).cloned().collect())
}

fn pass_minutes(bucket: &MemoryBucket, log: &mut Log) {
    for _ in 0..4 {
        bucket.sleep(Duration::from_secs(61));
        log.drive_maintenance();
    }
}

#[test]
fn c_45_a_claim_that_cannot_be_deleted_does_not_stop_the_copy_of_the_wal() {
    let bucket = MemoryBucket::new(1);
    let database = MemoryDatabase::new(1);
    open(process(&bucket, &database)).unwrap().0.close().unwrap();
    bucket.set_held(keys(&bucket, CLAIM_FOLDER));
    let (mut log, _) = open(process(&bucket, &database)).unwrap();
    for number in 0..3 {
        write(&mut log, &[small(number)]);
        bucket.sleep(2 * Timing::BUNDLE_INTERVAL);
        log.drive_maintenance();
        assert_eq!([log.reader().wal_lag(), log.reader().undeleted_objects()], [Some(0), Some(1)]);
    }
    bucket.set_held(Vec::new());
    pass_minutes(&bucket, &mut log);
    assert_eq!((keys(&bucket, CLAIM_FOLDER).len(), log.reader().undeleted_objects()), (1, Some(0)));
}

#[expect(clippy::unwrap_used, reason = "a step that fails ends its test")]
fn add_checkpoints(log: &mut Log, times: std::ops::Range<i64>) {
    for elapsed in times.map(Millis) {
        write(log, &[small(1)]);
        let end = log.end();
        log.snapshotter().write(end, &mut std::iter::empty()).unwrap();
        let checkpoint = Checkpoint { position: end.0, whole: end.0, elapsed, ..Checkpoint::default() };
        log.snapshotter().add_checkpoint(checkpoint).unwrap();
    }
}

#[test]
fn a_checkpoint_that_cannot_be_deleted_expires_with_the_next_manifests() {
    let bucket = MemoryBucket::new(1);
    let (mut log, _) = open(bucket.client()).unwrap();
    log.begin_history();
    add_checkpoints(&mut log, 0..5);
    bucket.set_held(keys(&bucket, "snap/")[..2].to_vec());
    log.expire_history(Millis(3));
    pass_minutes(&bucket, &mut log);
    add_checkpoints(&mut log, 5..7);
    assert_eq!((log.history_span(), log.reader().undeleted_objects()), (Some(Millis(3)), Some(2)));
    log.close().unwrap();
    assert_eq!(open(bucket.client()).unwrap().0.history_span(), Some(Millis(3)));
}

#[test]
fn a_checkpoint_expires_at_once_unless_both_of_its_objects_are_held() {
    // The first key is the oldest snapshot, and the second is its manifest.
    for (held, span) in [(0..1, 1), (1..2, 1), (0..2, 4)] {
        let bucket = MemoryBucket::new(1);
        let (mut log, _) = open(bucket.client()).unwrap();
        log.begin_history();
        add_checkpoints(&mut log, 0..5);
        let checkpoints = keys(&bucket, "snap/");
        assert_eq!(checkpoints[1], format!("{}.history", checkpoints[0]));
        bucket.set_held(checkpoints[held.clone()].to_vec());
        log.expire_history(Millis(3));
        pass_minutes(&bucket, &mut log);
        assert_eq!(log.reader().undeleted_objects(), Some(held.len() as u64));
        assert_eq!(log.history_span(), Some(Millis(span)), "{held:?}");

        log.close().unwrap();
        let (mut log, _) = open(bucket.client()).unwrap();
        assert_eq!(log.history_span(), Some(Millis(span)), "the next leader sees the same history");
        bucket.set_held(Vec::new());
        log.expire_history(Millis(3));
        // Surplus snapshots of an earlier leader go when the next one is written.
        write(&mut log, &[small(1)]);
        log.snapshotter().write(log.end(), &mut std::iter::empty()).unwrap();
        pass_minutes(&bucket, &mut log);
        assert_eq!(log.history_span(), Some(Millis(1)));
        assert_eq!(keys(&bucket, "snap/")[..4], checkpoints[6..], "{held:?}");
    }
}

#[test]
fn an_empty_first_page_hides_neither_the_log_nor_a_notice() {
    let bucket = MemoryBucket::new(1);
    bucket.send_empty_pages();
    write(&mut open(bucket.client()).unwrap().0, &[small(1)]);
    let (log, records) = open(bucket.client()).unwrap();
    assert_eq!(records, [small(1)]);
    let board = log.reader().noticeboard().unwrap();
    let id = NoticeId { position: 1, nonce: 2 };
    board.post(id, &Bytes::new()).unwrap();
    assert_eq!(board.list().unwrap(), [id]);
}
