//! The settings that no state machine reads: those of connections, buffers and the bucket.

use std::time::Duration;

/// Stands for `connections.max.idle.ms=-1`.
const NO_IDLE_LIMIT: Duration = Duration::from_secs(100 * 365 * 24 * 3600);

/// The values in force.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct IoSettings {
    /// `ottla.bucket.delete.delay.ms`.
    pub bucket_delete_delay: Duration,
    /// `ottla.bucket.heartbeat.ms`.
    pub bucket_heartbeat: Duration,
    /// `ottla.bucket.puts.per.second`.
    pub bucket_puts_per_second: u32,
    /// `ottla.bucket.queued.request.bytes`.
    pub bucket_queued_request_bytes: usize,
    /// `ottla.bucket.read.cache.bytes`.
    pub bucket_read_cache_bytes: u64,
    /// `ottla.cluster.cache.bytes`.
    pub cluster_cache_bytes: u64,
    /// `ottla.recent.bytes`.
    pub recent_bytes: usize,
    /// `ottla.snapshot.bytes`.
    pub snapshot_bytes: u64,
    /// `ottla.trace.bytes`.
    pub trace_bytes: usize,
    /// `socket.request.max.bytes`.
    pub max_request_bytes: usize,
    /// `queued.max.request.bytes`.
    pub queued_request_bytes: usize,
    /// `ottla.queued.max.response.bytes`.
    pub queued_response_bytes: u64,
    /// `connections.max.idle.ms`.
    pub connections_max_idle: Duration,
    /// `telemetry.max.bytes`.
    pub telemetry_max_bytes: usize,
    /// `group.share.max.share.sessions`.
    pub max_share_sessions: usize,
}

impl IoSettings {
    /// `number` is the value of a key, or 0 for a negative one.
    pub(super) fn resolve(number: impl Fn(&str) -> u64) -> IoSettings {
        let count = |name: &str| usize::try_from(number(name)).unwrap_or(usize::MAX);
        let few = |name: &str| u32::try_from(number(name)).unwrap_or(u32::MAX);
        let span = |name: &str| Duration::from_millis(number(name));
        IoSettings {
            bucket_delete_delay: span("ottla.bucket.delete.delay.ms"),
            bucket_heartbeat: span("ottla.bucket.heartbeat.ms"),
            bucket_puts_per_second: few("ottla.bucket.puts.per.second"),
            bucket_queued_request_bytes: count("ottla.bucket.queued.request.bytes"),
            bucket_read_cache_bytes: number("ottla.bucket.read.cache.bytes"),
            cluster_cache_bytes: number("ottla.cluster.cache.bytes"),
            recent_bytes: count("ottla.recent.bytes"),
            snapshot_bytes: number("ottla.snapshot.bytes"),
            trace_bytes: count("ottla.trace.bytes"),
            max_request_bytes: count("socket.request.max.bytes"),
            queued_request_bytes: count("queued.max.request.bytes"),
            queued_response_bytes: number("ottla.queued.max.response.bytes"),
            connections_max_idle: Some(span("connections.max.idle.ms"))
                .filter(|idle| !idle.is_zero())
                .unwrap_or(NO_IDLE_LIMIT),
            telemetry_max_bytes: count("telemetry.max.bytes"),
            max_share_sessions: count("group.share.max.share.sessions"),
        }
    }
}
