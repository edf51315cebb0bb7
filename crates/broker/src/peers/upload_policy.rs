//! Decides which Produce requests go into data objects, and how long an object collects them (decision 56).
//! A topic can choose with `ottla.write.path`. For the others:
//!
//! | | without a WAL, on a replica | with a WAL, on every node |
//! | --- | --- | --- |
//! | into the log (*inline*) | light traffic, and window-limited clients | small batches, and a few large ones |
//! | into an object | the rest | a stream of large batches |
//!
//! In both cases, large requests go into objects while this node has many bytes in flight to the log.

use super::window::{ProduceWindow, Urgency};
use ottla_core::config::{Settings, WritePath};
use std::time::Duration;
use tokio::time::Instant;

/// A smaller request is always sent inline: its addresses would not be much smaller.
const MIN_REQUEST_BYTES: usize = 1 << 10;
/// Twice the default `batch.size` of the Java client.
const LARGE_BATCH_BYTES: usize = 32 << 10;
/// A quarter of what the slots in flight can hold.
const MAX_INLINE_IN_FLIGHT_BYTES: usize = 8 << 20;
/// Large batches may exceed the inline rate only while this node has fewer bytes than this in flight to the WAL.
const IDLE_WAL_BYTES: usize = 512 << 10;
/// This many consecutive non-overlapping requests indicate that the client allows only one request in flight.
const SOLITARY_SERIES: usize = 3;
/// With a WAL, a connection's large batches continue to go into objects until they pause for this long.
const STREAM_PAUSE: Duration = Duration::from_secs(1);
/// The least time between two objects that are not full.
const OBJECT_SPACING: Duration = Duration::from_millis(20);
/// How long an object collects batches for a window-limited client whose window is not full yet.
const LIMITED_FLUSH: Duration = Duration::from_millis(50);

/// The properties of a request that the policy looks at.
#[derive(Clone, Copy, Debug)]
pub(crate) struct RequestShape {
    pub(crate) write_path: WritePath,
    /// The total size of all batches.
    pub(crate) bytes: usize,
    pub(crate) largest_batch_bytes: usize,
    pub(crate) is_transactional: bool,
    /// The producer holds an early acknowledgement permit. The leader would acknowledge the request immediately,
    /// whereas an object has to be uploaded first.
    pub(crate) has_permit: bool,
    /// The leader should see it without delay, to [note its partitions](super::handover).
    pub(crate) is_first_write: bool,
}

/// The settings and the recent traffic of one node.
#[derive(Debug)]
pub(super) struct UploadPolicy {
    has_wal: bool,
    flush: Duration,
    /// The operator has set the flush time, so no client shortens it.
    is_flush_given: bool,
    pub(super) inline_max_bytes: usize,
    inline_bytes_per_second: f64,
    /// The operator has set the inline limits, so they hold for every client.
    are_limits_given: bool,
    /// When the bytes sent inline so far will have been paid off at the inline rate.
    inline_debt_ends: Option<Instant>,
    /// The total size of the inline requests that are awaiting a response.
    pub(super) inline_in_flight_bytes: usize,
    pub(super) last_upload: Option<Instant>,
    /// An object has requests, and is not cut yet.
    pub(super) is_collecting: bool,
}

impl UploadPolicy {
    pub(super) fn new(settings: &Settings, has_wal: bool) -> UploadPolicy {
        let is_given = |key| settings.given(key).is_some();
        UploadPolicy {
            has_wal,
            flush: Duration::from_millis(settings.cluster_flush.0.unsigned_abs()),
            is_flush_given: is_given("ottla.cluster.flush.ms"),
            inline_max_bytes: settings.cluster_inline_max_bytes,
            inline_bytes_per_second: settings.cluster_inline_bytes_per_second as f64,
            are_limits_given: is_given("ottla.cluster.inline.max.bytes")
                || (!has_wal && is_given("ottla.cluster.inline.bytes.per.second")),
            inline_debt_ends: None,
            inline_in_flight_bytes: 0,
            last_upload: None,
            is_collecting: false,
        }
    }

    /// Whether the request that `window` has noted last should go into an object.
    pub(super) fn wants(&mut self, now: Instant, request: RequestShape, window: &mut ProduceWindow) -> bool {
        let announces_writer = request.is_first_write
            && !self.are_limits_given
            && self.inline_in_flight_bytes < MAX_INLINE_IN_FLIGHT_BYTES;
        let wants = match request.write_path {
            _ if announces_writer => false,
            WritePath::Fast => false,
            WritePath::Cheap => request.bytes > 0,
            WritePath::Auto => self.guess(now, request, window),
        };
        if wants {
            window.last_upload = Some(now);
        }
        wants
    }

    fn guess(&mut self, now: Instant, request: RequestShape, window: &mut ProduceWindow) -> bool {
        let is_large = request.bytes > self.inline_max_bytes;
        // The commit of a small transaction waits for its records.
        let client_waits =
            window.urgency != Urgency::None || request.has_permit || (request.is_transactional && !is_large);
        if request.bytes < MIN_REQUEST_BYTES.min(self.inline_max_bytes) {
            false
        } else if self.are_limits_given || !(self.has_wal || client_waits) {
            let is_busy =
                self.is_collecting || self.last_upload.is_some_and(|last| now < last + 2 * self.flush);
            is_busy || is_large || !self.take_allowance(now, request.bytes)
        } else if is_large && self.inline_in_flight_bytes >= MAX_INLINE_IN_FLIGHT_BYTES {
            true
        } else {
            self.has_wal && self.is_bulk(now, request, window)
        }
    }

    fn is_bulk(&mut self, now: Instant, request: RequestShape, window: &mut ProduceWindow) -> bool {
        let is_stream = window.last_upload.is_some_and(|last| now < last + STREAM_PAUSE);
        // A WAL responds before most clients send their next request, so only a slow response reveals a window of one.
        let has_shown_window = is_stream && window.urgency == Urgency::Blocked;
        window.avoids_objects = (window.avoids_objects || has_shown_window)
            && window.solitary_requests() >= SOLITARY_SERIES
            && window.urgency != Urgency::None;
        let is_exempt = window.avoids_objects && self.inline_in_flight_bytes < IDLE_WAL_BYTES;
        request.largest_batch_bytes > LARGE_BATCH_BYTES
            && !is_exempt
            && (is_stream || !self.take_allowance(now, request.bytes))
    }

    /// Returns false if `bytes` would exceed the inline rate. Bursts may use up to one second's allowance.
    fn take_allowance(&mut self, now: Instant, bytes: usize) -> bool {
        let debt = self.inline_debt_ends.map_or(Duration::ZERO, |end| end - now);
        let debt = debt.as_secs_f64() + bytes as f64 / self.inline_bytes_per_second;
        if debt > 1.0 {
            return false;
        }
        self.inline_debt_ends = Some(now + Duration::try_from_secs_f64(debt).unwrap_or_default());
        true
    }

    /// When to cut an object whose first request has this size, unless a client is urgent.
    pub(super) fn flush_time(&self, now: Instant, bytes: usize) -> Instant {
        // A large request after a pause is uploaded immediately. Small ones need time to accumulate.
        if bytes > self.inline_max_bytes {
            self.last_upload.map_or(now, |last| last + self.flush)
        } else {
            now + self.flush
        }
    }

    /// The latest time to cut the open object for a client that is waiting for it.
    pub(super) fn urgent_time(&self, now: Instant, urgency: Urgency) -> Option<Instant> {
        match urgency {
            _ if self.is_flush_given => None,
            Urgency::None => None,
            Urgency::Limited => Some(now + LIMITED_FLUSH),
            Urgency::Blocked => Some(self.last_upload.map_or(now, |last| last + OBJECT_SPACING)),
        }
    }
}

#[cfg(test)]
mod tests;
