//! The state of each record of one partition in one share group (G-121 to G-126).
//!
//! ```text
//!                  fetch: count + 1                    accept
//!   Available ───────────────────────▶ Acquired ──────────────────────────────▶ Acknowledged
//!     │   ▲                             │  │  │
//!     │   └─────────────────────────────┘  │  │ reject, or release at the delivery limit
//!     │     release, below the limit       │  └──────────▶ Archiving   (only with a dead-letter queue)
//!     │                                    │ gap               │ the dead letter was written
//!     │  aborted, or removed by compaction ▼                   │
//!     └────────────────────────────────▶ Archived ◀────────────┘
//! ```
//!
//! An expired lock, the end of a share session and a restart of the broker count as a release. States and counts are
//! durable, also those of an acquisition. The holder and the deadline of a lock are volatile.

use crate::config::ShareConfig;
use ottla_types::record::{Delivery, DeliveryRange, PartitionDeliveries, RecordState};
use ottla_types::{Millis, Offset};
use rangemap::RangeMap;
use std::ops::Range;
use std::sync::LazyLock;

/// The progress of a share group in one partition.
#[derive(Debug)]
pub struct SharePartition {
    start: Offset,
    /// Absent in an idle partition, which then takes little memory.
    in_flight: Option<Box<InFlight>>,
}

#[derive(Debug, Default)]
struct InFlight {
    /// The records from the start offset on. An offset that is absent is available and was never delivered.
    deliveries: RangeMap<Offset, Delivery>,
    /// A lock counts only while its records are acquired: a step sets it before the log accepts the acquisition.
    locks: RangeMap<Offset, Lock>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Lock {
    pub(super) member_id: String,
    pub(super) deadline: Millis,
}

static NOTHING_IN_FLIGHT: LazyLock<InFlight> = LazyLock::new(InFlight::default);

/// The lock of records that were acquired before a restart.
static LOST_LOCK: Lock = Lock { member_id: String::new(), deadline: Millis(0) };

impl SharePartition {
    pub(super) fn new(start: Offset) -> SharePartition {
        SharePartition { start, in_flight: None }
    }

    fn deliveries(&self) -> &RangeMap<Offset, Delivery> {
        &self.in_flight.as_deref().unwrap_or(&NOTHING_IN_FLIGHT).deliveries
    }

    fn locks(&self) -> &RangeMap<Offset, Lock> {
        &self.in_flight.as_deref().unwrap_or(&NOTHING_IN_FLIGHT).locks
    }

    /// The first offset whose delivery is not complete; -1 until the first fetch.
    pub fn start(&self) -> Offset {
        self.start
    }

    /// The offset after the last one that was delivered.
    pub fn end(&self) -> Offset {
        self.deliveries().last_range_value().map_or(self.start, |(offsets, _)| offsets.end)
    }

    /// The states of the records between the start and the end.
    pub fn in_flight(&self) -> impl Iterator<Item = DeliveryRange> {
        self.deliveries().iter().map(|(offsets, delivery)| range(offsets.clone(), *delivery))
    }

    pub(super) fn range_count(&self) -> usize {
        self.deliveries().len()
    }

    /// The same, split by lock: acquired records have their holder and the steady time at which the lock expires.
    pub fn in_flight_with_locks(&self) -> impl Iterator<Item = (DeliveryRange, Option<(&str, Millis)>)> {
        self.deliveries().iter().flat_map(|(offsets, &delivery)| {
            pieces(self.locks(), offsets.clone()).map(move |(offsets, lock)| {
                let lock = lock.filter(|_| delivery.state == RecordState::Acquired);
                (range(offsets, delivery), lock.map(|lock| (&*lock.member_id, lock.deadline)))
            })
        })
    }

    /// The number of offsets below the high watermark whose delivery is not complete; none without a start (G-140).
    pub fn lag(&self, high_watermark: Offset) -> Option<i64> {
        let complete = self.deliveries().iter().filter(|(_, delivery)| delivery.state.is_complete());
        let complete: i64 = complete.map(|(offsets, _)| length(offsets)).sum();
        (self.start != Offset::NONE).then(|| (high_watermark.0 - self.start.0 - complete).max(0))
    }

    /// Whether no new record is delivered until the one at the start offset is complete (G-125).
    pub fn is_window_full(&self, window: i64) -> bool {
        self.end().0 - self.start.0 >= window
    }

    /// What to read of the log to acquire up to `max_records`, and how many of those offsets are available (G-126).
    pub fn next_read(
        &self,
        log: Range<Offset>,
        window: i64,
        max_records: i64,
    ) -> Option<(Range<Offset>, i64)> {
        let within = log.start..log.end.min(self.window_end(log.start, window));
        let mut available = self.available(within).map(|(offsets, _)| offsets).peekable();
        let first = available.peek()?.start;
        let mut end = first;
        let mut count = 0;
        while count < max_records
            && let Some(offsets) = available.next()
        {
            let taken = length(&offsets).min(max_records - count);
            end = offsets.start.plus(taken);
            count += taken;
        }
        (count > 0).then_some((first..end, count))
    }

    /// No acquisition begins at this offset or later.
    pub(super) fn window_end(&self, log_start: Offset, window: i64) -> Offset {
        Offset(self.start.max(log_start).0.saturating_add(window)).max(self.end())
    }

    /// The states of those of these offsets that are not below the start.
    pub(super) fn states(&self, offsets: Range<Offset>) -> impl Iterator<Item = (Range<Offset>, Delivery)> {
        let pieces = pieces(self.deliveries(), offsets.start.max(self.start)..offsets.end);
        pieces.map(|(offsets, delivery)| (offsets, delivery.copied().unwrap_or_default()))
    }

    pub(super) fn available(
        &self,
        offsets: Range<Offset>,
    ) -> impl Iterator<Item = (Range<Offset>, Delivery)> {
        self.states(offsets).filter(|(_, delivery)| delivery.state == RecordState::Available)
    }

    pub(super) fn lock_of(&self, offset: Offset) -> Option<&Lock> {
        self.locks().get(&offset)
    }

    pub(super) fn is_locked_by(&self, offsets: Range<Offset>, member_id: &str) -> bool {
        pieces(self.locks(), offsets).all(|(_, lock)| lock.is_some_and(|lock| lock.member_id == member_id))
    }

    pub(super) fn lock(&mut self, range: &DeliveryRange, lock: &Lock) {
        self.in_flight.get_or_insert_default().locks.insert(offsets_of(range), lock.clone());
    }

    pub(super) fn lock_deadlines(&self) -> impl Iterator<Item = Millis> {
        self.acquired().map(|(_, _, lock)| lock.deadline)
    }

    /// The new states of the acquired records whose lock ends.
    pub(super) fn release(&self, config: &ShareConfig, ends: impl Fn(&Lock) -> bool) -> Vec<DeliveryRange> {
        let ending = self.acquired().filter(|(_, _, lock)| ends(lock));
        ending
            .map(|(offsets, count, _)| range(offsets, Delivery { state: released(count, config), count }))
            .collect()
    }

    fn acquired(&self) -> impl Iterator<Item = (Range<Offset>, i16, &Lock)> {
        let acquired =
            self.deliveries().iter().filter(|(_, delivery)| delivery.state == RecordState::Acquired);
        acquired.flat_map(|(offsets, delivery)| {
            pieces(self.locks(), offsets.clone())
                .map(|(offsets, lock)| (offsets, delivery.count, lock.unwrap_or(&LOST_LOCK)))
        })
    }

    /// Of two ranges with the same offset, the later one counts.
    pub(super) fn apply(&mut self, update: &PartitionDeliveries) {
        let InFlight { deliveries, locks } = &mut **self.in_flight.get_or_insert_default();
        for range in update.ranges.iter().filter(|range| range.first <= range.last) {
            deliveries.insert(offsets_of(range), range.delivery);
            if range.delivery.state != RecordState::Acquired {
                locks.remove(offsets_of(range));
            }
        }
        self.start = self.start.max(update.start);
        while let Some((offsets, delivery)) = deliveries.get_key_value(&self.start)
            && delivery.state.is_complete()
        {
            self.start = offsets.end;
        }
        deliveries.remove(Offset(i64::MIN)..self.start);
        locks.remove(Offset(i64::MIN)..self.start);
        if deliveries.is_empty() && locks.is_empty() {
            self.in_flight = None;
        }
    }
}

/// The state of a record after an attempt that has failed (G-123).
pub(super) fn released(count: i16, config: &ShareConfig) -> RecordState {
    if count < config.delivery_limit {
        RecordState::Available
    } else {
        archived(RecordState::ArchivingExhausted, config)
    }
}

/// The state of a record that is not delivered again (G-146).
pub(super) fn archived(with_queue: RecordState, config: &ShareConfig) -> RecordState {
    if config.dead_letter_topic.is_some() { with_queue } else { RecordState::Archived }
}

pub(super) fn range(offsets: Range<Offset>, delivery: Delivery) -> DeliveryRange {
    DeliveryRange { first: offsets.start, last: offsets.end.plus(-1), delivery }
}

pub(super) fn offsets_of(range: &DeliveryRange) -> Range<Offset> {
    range.first..range.last.plus(1)
}

pub(super) fn length(offsets: &Range<Offset>) -> i64 {
    offsets.end.0 - offsets.start.0
}

/// Cuts offsets into consecutive pieces, each with its value in the map or without one.
fn pieces<V>(
    map: &RangeMap<Offset, V>,
    offsets: Range<Offset>,
) -> impl Iterator<Item = (Range<Offset>, Option<&V>)> {
    let Range { mut start, end } = offsets;
    let mut entries = map.overlapping(offsets).peekable();
    std::iter::from_fn(move || {
        if start >= end {
            return None;
        }
        let (next, value) = match entries.next_if(|(entry, _)| entry.start <= start) {
            Some((entry, value)) => (entry.end.min(end), Some(value)),
            None => (entries.peek().map_or(end, |(entry, _)| entry.start), None),
        };
        Some((std::mem::replace(&mut start, next)..next, value))
    })
}
