//! Readers that have fallen behind the groups that the log keeps in memory.

use crate::common::{batch, open, quiet};
use ottla_store::Options;
use ottla_store::testing::FaultMedium;
use ottla_types::record::{BatchPlace, StoredBatch};
use ottla_types::{LogPosition, Millis, Offset};

#[test]
fn the_log_fills_the_page_cache_once_a_reader_has_missed_its_memory() {
    let medium = FaultMedium::new(1);
    let mut log = open(&medium, Options { recent: 30_000, ..quiet() }).unwrap().0.log;
    let reader = log.reader();
    let mut append = |number| {
        let place = log.append(&batch(number, 9000)).unwrap();
        log.flush().unwrap();
        place.payload.unwrap()
    };
    let positions = Vec::from_iter((0..5).map(&mut append));
    reader.read(positions[4], 9000).unwrap();
    append(5);
    assert_eq!(medium.cached_writes(), 0);
    reader.read(positions[0], 9000).unwrap();
    append(6);
    assert!(medium.cached_writes() > 0);
}

#[test]
fn the_log_fills_the_page_cache_once_a_flush_has_read_it_back() {
    let medium = FaultMedium::new(1);
    let mut log = open(&medium, Options { recent: 0, ..quiet() }).unwrap().0.log;
    let start = log.append(&batch(0, 9000)).unwrap().payload.unwrap();
    log.flush().unwrap();
    let range = start..LogPosition(start.0 + 9000);
    log.reader().scan(std::slice::from_ref(&range), &mut |_, _| Ok(())).unwrap();
    assert_eq!(medium.cached_writes(), 0);
    log.append(&batch(1, 9000)).unwrap();
    log.flush().unwrap();
    assert_eq!(medium.cached_writes(), 1);
}

#[cfg(target_os = "linux")]
#[test]
fn a_scan_takes_what_the_writer_has_cached_without_reading_the_device() {
    use ottla_store::{Callbacks, DiskMedium};
    use std::io::Write;

    let device_bytes = || -> u64 {
        let counters = std::fs::read_to_string("/proc/thread-self/io").unwrap();
        counters.lines().find_map(|line| line.strip_prefix("read_bytes: ")).unwrap().parse().unwrap()
    };
    // The system's temporary folder may be in memory, where no read counts.
    let folder = tempfile::tempdir_in(env!("CARGO_TARGET_TMPDIR")).unwrap();
    let medium = std::sync::Arc::new(DiskMedium::open(folder.path()).unwrap());
    let options = Options { recent: 30_000, ..quiet() };
    let mut log = crate::common::open_on(medium, options, Callbacks::none()).unwrap().0.log;
    let reader = log.reader();
    let mut append = |number| {
        let place = log.append(&batch(number, 9000)).unwrap();
        log.flush().unwrap();
        log.drive();
        (number, place.payload.unwrap())
    };
    let missed = Vec::from_iter((0..5).map(&mut append))[0].1;
    reader.read(missed, 9000).unwrap();
    let cached = Vec::from_iter((5..45).map(&mut append));
    let scan_all = || {
        for &(number, start) in &cached {
            let mut bytes = Vec::new();
            let range = start..LogPosition(start.0 + 9000);
            reader.scan(std::slice::from_ref(&range), &mut |_, piece| bytes.write_all(piece)).unwrap();
            assert!(bytes == crate::common::stored(&batch(number, 9000)), "batch {number}");
        }
    };
    // The first pass may load the test's own code, or pages that the kernel has evicted.
    scan_all();
    let before = device_bytes();
    scan_all();
    assert_eq!(device_bytes() - before, 0);
}

#[test]
fn one_round_reads_several_scattered_batches() {
    let log = open(&FaultMedium::new(1), quiet()).unwrap().0.log;
    let batches = Vec::from_iter((0..40).map(|number| StoredBatch {
        base_offset: Offset(number),
        last_offset: Offset(number),
        max_timestamp: Millis::NONE,
        appended: Millis::NONE,
        place: BatchPlace::Log { position: LogPosition(number as u64 * 3_200_000), size: 16_000 },
    }));
    assert_eq!(log.reader().first_round(&Vec::from_iter(&batches)), 16);
}
