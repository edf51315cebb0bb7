//! Erasing what a reused segment file holds ahead of the log.

use crate::common::{batch, open, quiet};
use ottla_store::testing::FaultMedium;
use ottla_store::{Log, Medium, Options};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::time::Instant;
use tracing::{Event, Metadata, Subscriber, span};

const SEGMENT_BYTES: u64 = 8 << 20;
/// The byte that fills the deleted batches.
const DELETED: u8 = 0xab;

#[cfg(test)]
fn has_deleted_bytes(medium: &FaultMedium) -> bool {
    medium.list().unwrap().iter().any(|name| {
        let file = medium.open(name).unwrap();
        let mut bytes = vec![0; file.size().unwrap() as usize];
        file.read_at(&mut bytes, 0).unwrap();
        bytes.chunks_exact(4096).any(|block| block == [DELETED; 4096])
    })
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
            log.erase_remnants();
            log.report_when_freed("erased");
            log.drive();
        },
    );
    assert!(has_reported.load(Relaxed));
}

#[test]
fn overwriting_remnants_waits_for_a_flush_that_is_behind() {
    let medium = FaultMedium::new(1);
    let mut log = log_in_reused_segment(&medium);
    log.reader().disk_budget().unwrap().prefer_flush(true);
    let begun = Instant::now();
    log.erase_remnants();
    log.drive();
    // This flush makes no progress, which leaves 2 MiB every 200 ms for almost 8 MiB.
    assert!(begun.elapsed().as_millis() >= 400);
    assert!(!has_deleted_bytes(&medium));
}
