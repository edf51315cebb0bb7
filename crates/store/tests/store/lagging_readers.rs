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
