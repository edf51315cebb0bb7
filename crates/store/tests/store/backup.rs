//! Backups of a log that continues to write, take snapshots and free segments.
#![expect(
    clippy::unwrap_used,
    reason = "helpers of tests; clippy.toml lets tests unwrap, but not their helpers"
)]

use crate::common::{bare, batch, free_before, open_on, quiet, small};
use ottla_store::{Callbacks, DiskMedium, Log, Medium, MemoryMedium, OpenError, back_up};
use std::sync::Arc;

/// Appends more than a segment.
fn append(log: &mut Log, count: &mut u64) {
    for _ in 0..8 {
        log.append(&batch(*count, 9000)).unwrap();
        log.flush().unwrap();
        *count += 1;
    }
}

/// Takes a snapshot that has the number of batches as its only row, and frees what the log allows.
fn trim(log: &mut Log, count: u64) {
    log.snapshotter().write(log.end(), &mut [small(count)].into_iter()).unwrap();
    free_before(log, log.end());
}

#[test]
fn a_backup_is_a_prefix_of_a_log_that_moves_on_between_all_its_steps() {
    let folder = tempfile::tempdir().unwrap();
    let disk = Arc::new(DiskMedium::open(folder.path()).unwrap());
    let mut log = open_on(disk, quiet(), Callbacks::none()).unwrap().0.log;
    let mut count = 0;
    append(&mut log, &mut count);
    trim(&mut log, count);
    append(&mut log, &mut count);
    let oldest = log.segments()[0];
    let source: Arc<dyn Medium> = Arc::new(DiskMedium::open_for_backup(folder.path()).unwrap());
    let copy = MemoryMedium::new();
    let mut move_on = |_| {
        trim(&mut log, count);
        append(&mut log, &mut count);
    };
    back_up(&source, &copy, &mut move_on).unwrap();
    let (_, replay) = open_on(Arc::new(copy), quiet(), Callbacks::none()).unwrap();
    assert_eq!(replay.snapshot, [small(8)]);
    assert_eq!(replay.records(), (8..24).map(|number| bare(&batch(number, 9000))).collect::<Vec<_>>());
    assert_eq!(log.segments()[0], oldest, "nothing is freed during a backup");
    drop(source);
    log.drive();
    assert!(log.segments()[0] > oldest + 2, "freeing resumes");
}

#[test]
fn damage_is_not_taken_for_the_end_of_the_log() {
    let source: Arc<dyn Medium> = Arc::new(MemoryMedium::new());
    let mut log = open_on(Arc::clone(&source), quiet(), Callbacks::none()).unwrap().0.log;
    append(&mut log, &mut 0);
    source.open("segment-000000000000").unwrap().write_at(b"rot", 10_000).unwrap();
    let result = back_up(&source, &MemoryMedium::new(), &mut |_| {});
    assert!(matches!(result, Err(OpenError::Damaged { .. })), "{result:?}");
}
