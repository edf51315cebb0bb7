//! Erasing what a reused segment file holds ahead of the log.

use crate::common::{batch, open, quiet};
use ottla_store::testing::{Fault, FaultMedium};
use ottla_store::{Log, Medium, Options};
use ottla_types::LogPosition;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::time::Instant;
use tracing::{Event, Metadata, Subscriber, span};

const SEGMENT_BYTES: u64 = 8 << 20;
/// The byte that fills the deleted batches.
const DELETED: u8 = 0xab;

#[cfg(test)]
fn has_deleted_bytes(medium: &FaultMedium) -> bool {
    let mut contents = medium.files().into_iter().map(|(name, _)| medium.contents(&name));
    contents.any(|bytes| bytes.as_chunks().0.contains(&[DELETED; 4096]))
}

#[cfg(test)]
fn append_until_segment(log: &mut Log, segment: u64, byte: u8) {
    while log.end().0 < segment * SEGMENT_BYTES {
        log.append(&batch(u64::from(byte), 100_000)).unwrap();
        log.flush().unwrap();
        log.drive();
    }
}

/// A log that has just begun a segment whose file was full of deleted batches.
#[cfg(test)]
fn log_in_reused_segment(medium: &FaultMedium) -> Log {
    let options = Options { segment_size: SEGMENT_BYTES, zero_fill: false, ..quiet() };
    let mut log = open(medium, options).unwrap().0.log;
    append_until_segment(&mut log, 1, DELETED);
    append_until_segment(&mut log, 2, 1);
    log.snapshotter().write(log.end(), &mut std::iter::empty()).unwrap();
    assert_eq!(log.free_segments(&[0, 1]).len(), 2);
    append_until_segment(&mut log, 3, 1);
    assert!(medium.list().unwrap().iter().all(|name| name != "spare-000000000000"));
    assert!(has_deleted_bytes(medium));
    log
}

/// Notes when a message is logged, and fails if deleted bytes remain at that moment.
struct ReportCheck {
    medium: FaultMedium,
    has_reported: Arc<AtomicBool>,
}

impl Subscriber for ReportCheck {
    fn enabled(&self, metadata: &Metadata<'_>) -> bool {
        *metadata.level() == tracing::Level::INFO
    }

    fn event(&self, _: &Event<'_>) {
        assert!(!has_deleted_bytes(&self.medium));
        self.has_reported.store(true, Relaxed);
    }

    fn new_span(&self, _: &span::Attributes<'_>) -> span::Id {
        span::Id::from_u64(1)
    }

    fn record(&self, _: &span::Id, _: &span::Record<'_>) {}

    fn record_follows_from(&self, _: &span::Id, _: &span::Id) {}

    fn enter(&self, _: &span::Id) {}

    fn exit(&self, _: &span::Id) {}
}

#[test]
fn an_erasure_is_reported_only_after_the_remnants_are_overwritten() {
    let medium = FaultMedium::new(1);
    let mut log = log_in_reused_segment(&medium);
    let has_reported = Arc::new(AtomicBool::new(false));
    tracing::subscriber::with_default(
        ReportCheck { medium, has_reported: Arc::clone(&has_reported) },
        || {
            log.erase_remnants(log.end());
            log.report_when_freed("erased");
            log.drive();
        },
    );
    assert!(has_reported.load(Relaxed));
}

#[test]
fn a_later_erasure_touches_only_the_files_of_the_segments_that_it_covers() {
    let medium = FaultMedium::new(1);
    let mut log = log_in_reused_segment(&medium);
    log.erase_remnants(log.end());
    append_until_segment(&mut log, 4, DELETED);
    append_until_segment(&mut log, 6, 1);
    for _ in 0..2 {
        log.snapshotter().write(log.end(), &mut std::iter::empty()).unwrap();
        let next = log.end().0 / SEGMENT_BYTES + 1;
        append_until_segment(&mut log, next, 1);
    }
    assert_eq!(log.free_segments(&[5, 4, 3, 2]).len(), 4);
    log.drive();
    let spares =
        || medium.list().unwrap().into_iter().filter(|name| name.starts_with("spare-")).collect::<Vec<_>>();
    assert_eq!(spares(), ["spare-000000000004", "spare-000000000005"]);
    assert!(has_deleted_bytes(&medium));

    log.erase_remnants(LogPosition(5 * SEGMENT_BYTES));
    log.drive();
    assert_eq!(spares(), ["spare-000000000005"]);
    assert!(!has_deleted_bytes(&medium));
}

#[test]
fn overwriting_remnants_waits_for_a_flush_that_is_behind() {
    let medium = FaultMedium::new(1);
    let mut log = log_in_reused_segment(&medium);
    log.reader().disk_budget().unwrap().prefer_flush(true);
    let begun = Instant::now();
    log.erase_remnants(log.end());
    log.drive();
    // This flush makes no progress, which leaves 2 MiB every 200 ms for almost 8 MiB.
    assert!(begun.elapsed().as_millis() >= 400);
    assert!(!has_deleted_bytes(&medium));
}

/// Begins an erasure, and interrupts it with a lack of space at its `call`th call of the medium. Returns false if it
/// needs fewer calls.
#[cfg(test)]
fn erase_until(log: &mut Log, medium: &FaultMedium, call: u64) -> bool {
    let step = medium.steps() + call;
    medium.fail_at(step, Fault::NoSpace);
    log.erase_remnants(log.end());
    log.report_when_freed("erased");
    log.drive();
    medium.steps() >= step
}

#[test]
fn an_erasure_that_runs_out_of_space_continues_before_it_is_reported() {
    let mut interruptions = 0;
    for call in 1.. {
        let medium = FaultMedium::new(1);
        let mut log = log_in_reused_segment(&medium);
        let has_reported = Arc::new(AtomicBool::new(false));
        let check = ReportCheck { medium: medium.clone(), has_reported: Arc::clone(&has_reported) };
        let _subscriber = tracing::subscriber::set_default(check);
        if !erase_until(&mut log, &medium, call) {
            break;
        }
        if log.failure().is_some() {
            // Removing the spare takes no space, so the log treats that error as damage.
            assert!(!has_reported.load(Relaxed));
            continue;
        }
        interruptions += u32::from(!has_reported.load(Relaxed));
        log.drive();
        assert!(has_reported.load(Relaxed), "call {call}");
    }
    assert!(interruptions >= 8, "{interruptions}");
}

#[test]
fn the_bytes_that_the_writer_needs_next_are_overwritten_last() {
    let medium = FaultMedium::new(1);
    let mut log = log_in_reused_segment(&medium);
    assert!(erase_until(&mut log, &medium, 20));
    let segment = medium.contents("segment-000000000003");
    let ahead = &segment[(log.end().0 % SEGMENT_BYTES).next_multiple_of(4096) as usize..];
    let is_zero: Vec<bool> = ahead.as_chunks().0.iter().map(|block| *block == [0; 4096]).collect();
    assert!(is_zero.is_sorted(), "old bytes lie beyond the zeros");
    assert_eq!((is_zero.first(), is_zero.last()), (Some(&false), Some(&true)));
}
