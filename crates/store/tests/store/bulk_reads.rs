//! The reads of jobs: how many requests they take, and which part gets an error.

use crate::common::{open_on, quiet, small};
use crate::runs::{mixed, write};
use ottla_bucket::{Bucket, MemoryBucket};
use ottla_store::testing::FaultMedium;
use ottla_store::{BucketOptions, Callbacks, Location, Log, Medium, PartBatch, RunError, Runs};
use ottla_types::record::RunPart;
use std::collections::BTreeSet;
use std::io::ErrorKind;

#[cfg(test)]
fn on_bucket(bucket: &MemoryBucket) -> Log {
    let location = Location::Bucket(BucketOptions::new(bucket.client(), 1));
    open_on(location, quiet(), Callbacks::none()).unwrap().0.log
}

#[cfg(test)]
fn on_disk(medium: &FaultMedium) -> Log {
    crate::common::open(medium, quiet()).unwrap().0.log
}

/// Writes runs whose parts have these numbers of batches of about 1 KB. Returns the parts by partition, then by run.
#[cfg(test)]
fn interleaved(runs: &Runs, count: u64, batches: &[i64]) -> Vec<RunPart> {
    let write_run = |number: u64| {
        let sizes: Vec<_> = batches.iter().map(|count| mixed(*count, 1700 + number as usize)).collect();
        write(runs, number, &sizes).unwrap()
    };
    let written: Vec<_> = (1..=count).map(write_run).collect();
    (0..batches.len()).flat_map(|index| written.iter().map(move |parts| parts[index])).collect()
}

fn drain(mut next: impl FnMut() -> Result<Option<PartBatch>, RunError>) -> Result<Vec<PartBatch>, RunError> {
    std::iter::from_fn(|| next().transpose()).collect()
}

#[cfg(test)]
fn gets_of_scan(bucket: &MemoryBucket, runs: &Runs, parts: &[RunPart], memory_bytes: u64) -> u64 {
    let before = bucket.properties().requests["get"];
    let mut scan = runs.scan_parts(parts.to_vec(), memory_bytes, true);
    for (index, part) in parts.iter().enumerate() {
        let batches = drain(|| scan.next_batch(index)).unwrap();
        assert_eq!(batches.iter().map(|batch| batch.bytes.len() as u64).sum::<u64>(), part.bytes);
    }
    bucket.properties().requests["get"] - before
}

#[test]
fn a_scan_of_many_parts_returns_what_single_scans_return() {
    for log in [on_disk(&FaultMedium::new(1)), on_bucket(&MemoryBucket::new(1))] {
        let runs = log.runs();
        let mut parts = interleaved(&runs, 35, &[1, 10, 90, 3]);
        parts.extend(write(&runs, 99, &[mixed(700, 9000), mixed(9, 200_000)]).unwrap());
        parts.extend([parts[40], parts[5], parts[5]]);
        for (memory_bytes, step) in [(0, 1), (32 << 10, 1), (1 << 20, 7), (16 << 20, 1)] {
            let mut scan = runs.scan_parts(parts.clone(), memory_bytes, memory_bytes > 1 << 20);
            for (index, part) in parts.iter().enumerate().step_by(step) {
                let mut single = runs.scan(part).unwrap();
                let expected = drain(|| single.next_batch()).unwrap();
                assert!(drain(|| scan.next_batch(index)).unwrap() == expected, "{memory_bytes}: {index}");
                assert_eq!(scan.next_batch(index).unwrap(), None);
            }
        }
    }
}

#[test]
fn a_window_takes_one_request_per_run() {
    let bucket = MemoryBucket::new(1);
    let log = on_bucket(&bucket);
    let parts = interleaved(&log.runs(), 71, &[5; 20]);
    assert_eq!(gets_of_scan(&bucket, &log.runs(), &parts, 16 << 20), 3 * 71, "header, footer and parts");
    assert_eq!(gets_of_scan(&bucket, &log.runs(), &parts, 16 << 20), 71, "the runs stay open");
    let bytes: u64 = parts.iter().map(|part| part.bytes).sum();
    assert_eq!(gets_of_scan(&bucket, &log.runs(), &parts, bytes * 2 / 3), 2 * 71, "two windows");
    let with_gaps: Vec<_> = parts.into_iter().step_by(2).collect();
    assert_eq!(gets_of_scan(&bucket, &log.runs(), &with_gaps, 16 << 20), 71);
}

#[test]
fn a_part_larger_than_the_window_is_read_in_large_ranges() {
    let bucket = MemoryBucket::new(1);
    let log = on_bucket(&bucket);
    let parts = write(&log.runs(), 1, &[mixed(1400, 20_000)]).unwrap();
    assert_eq!(parts[0].bytes >> 20, 13);
    assert_eq!(
        gets_of_scan(&bucket, &log.runs(), &parts, 4 << 20),
        3 + 8,
        "header, footer, directory, batches"
    );
}

#[test]
fn a_scan_that_is_not_parallel_sends_all_requests_from_the_callers_thread() {
    let caller = std::thread::current().id();
    let bucket = MemoryBucket::new(1).connect(move |_| assert_eq!(std::thread::current().id(), caller));
    let log = on_bucket(&bucket);
    let parts = interleaved(&log.runs(), 40, &[5]);
    assert!(log.runs().scan_parts(parts, 1 << 20, false).next_batch(0).unwrap().is_some());
}

#[test]
fn the_parallel_reads_of_a_scan_wait_for_a_flush_that_is_behind() {
    assert!(on_bucket(&MemoryBucket::new(1)).reader().disk_budget().is_none());
    let log = on_disk(&FaultMedium::new(1));
    let batches = Vec::from_iter((0..7).map(|base| (base, 1, 1000, 1 << 20)));
    let parts = write(&log.runs(), 1, &[batches]).unwrap();
    let budget = log.reader().disk_budget().unwrap();
    budget.prefer_flush(true);
    let begun = std::time::Instant::now();
    let mut scan = log.runs().scan_parts(parts, 16 << 20, true).with_budget(Some(budget));
    assert_eq!(drain(|| scan.next_batch(0)).unwrap().len(), 7);
    // This flush makes no progress, which leaves the scan 2 MiB every 200 ms.
    assert!(begun.elapsed().as_millis() >= 400);
}

#[test]
fn only_the_parts_that_damage_concerns_get_an_error() {
    let medium = FaultMedium::new(1);
    let log = on_disk(&medium);
    let mut parts = interleaved(&log.runs(), 4, &[5, 90, 5]);
    medium.damage("run-000000000001", parts[4].directory as usize + 40, b"page");
    medium.damage("run-000000000002", parts[9].data as usize + 200, b"batch");
    medium.damage("run-000000000003", 0, b"header");
    medium.remove("run-000000000004").unwrap();
    parts.extend([RunPart { directory: u64::MAX, ..parts[0] }, RunPart { pages: 50, ..parts[5] }, parts[5]]);
    for memory_bytes in [32 << 10, 16 << 20] {
        let mut scan = log.runs().scan_parts(parts.clone(), memory_bytes, true);
        let outcome = |index| match drain(|| scan.next_batch(index)) {
            Ok(_) => '.',
            Err(RunError::Damaged { .. }) => 'D',
            Err(RunError::Medium { source, .. }) if source.kind() == ErrorKind::NotFound => 'M',
            Err(error) => panic!("{error}"),
        };
        assert_eq!((0..parts.len()).map(outcome).collect::<String>(), "..DMD.DM.DDMDD.");
    }
    let summaries = log.runs().summaries(&[3, 1, 4], true);
    assert!(matches!(summaries[..], [Err(RunError::Damaged { .. }), Ok(_), Err(RunError::Medium { .. })]));
}

#[test]
fn a_summary_has_the_end_of_the_last_part() {
    let log = on_disk(&FaultMedium::new(1));
    let parts = interleaved(&log.runs(), 1, &[5, 90]);
    let summary = log.runs().summaries(&[1], false).remove(0).unwrap();
    assert_eq!((summary.parts, summary.end), (2, Runs::extent(&parts[1]).end));
}

#[test]
fn an_unavailable_bucket_fails_a_scan_without_a_timeout_for_every_run() {
    use ottla_bucket::Clock;
    let bucket = MemoryBucket::new(1);
    let log = on_bucket(&bucket);
    let parts = interleaved(&log.runs(), 50, &[1]);
    bucket.disconnect_after(0);
    let error = log.runs().scan_parts(parts, 1 << 20, false).next_batch(0).unwrap_err();
    assert!(matches!(error, RunError::Medium { source, .. } if source.kind() != ErrorKind::NotFound));
    assert!(bucket.now().as_secs() < 70, "{:?}", bucket.now());
}

#[test]
fn a_damaged_or_lost_run_is_freed_without_failing_the_log() {
    let medium = FaultMedium::new(1);
    let mut log = on_disk(&medium);
    let parts = interleaved(&log.runs(), 2, &[90]);
    medium.damage("run-000000000001", 0, b"header");
    medium.damage("run-000000000002", medium.contents("run-000000000002").len() - 4096, b"footer");
    assert!(log.runs().settle(&BTreeSet::from([1, 2])).unwrap().is_empty());
    medium.remove("run-000000000002").unwrap();
    for part in &parts {
        log.runs().punch(part.run, Runs::extent(part));
    }
    log.runs().remove(&[2]);
    for number in 0..2 {
        log.append(&small(number)).unwrap();
        log.flush().unwrap();
        log.drive();
    }
    assert_eq!(log.runs().list(), [1]);
    assert!(medium.contents("run-000000000001")[4096..40_960].iter().all(|byte| *byte == 0));
}

#[test]
fn runs_of_another_node_are_found_in_any_order_without_a_listing() {
    let bucket = MemoryBucket::new(1);
    let parts = interleaved(&on_bucket(&bucket).runs(), 3, &[5]);
    let is_run = |key: &String, _: &mut _| key.starts_with("run/");
    let hidden: Vec<_> = bucket.with_objects(|objects| objects.extract_if(.., is_run).collect());
    assert_eq!(hidden.len(), 3);
    let location = Location::Bucket(BucketOptions::new(bucket.client(), 2));
    let log = open_on(location, quiet(), Callbacks::none()).unwrap().0.log;
    bucket.with_objects(|objects| objects.extend(hidden));
    let listings = bucket.properties().requests["list"];
    for part in [parts[2], parts[0], parts[1]] {
        log.runs().add(part.run);
        assert_eq!(gets_of_scan(&bucket, &log.runs(), &[part], 1 << 20), 4, "size, header, footer, part");
    }
    assert_eq!(bucket.properties().requests["list"], listings);
}
