//! The limits of clients: bytes, connections and time.

mod batch_ceiling;
mod frame_bounds;
pub(crate) mod placeholder;

pub use batch_ceiling::{BatchCeiling, LARGEST_BATCH};

pub(crate) use batch_ceiling::largest_batch_in;
pub(crate) use frame_bounds::{FrameBounds, SMALLEST_REQUEST};

use ottla_core::config::Settings;
use std::time::Duration;

/// The limits of clients. Names in backquotes are Kafka's configuration keys.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Limits {
    /// `socket.request.max.bytes`: the largest request, in bytes without its length prefix. Default 64 MiB.
    pub max_request_bytes: usize,
    /// `queued.max.request.bytes`: the total bytes of queued and in-progress requests across all connections. This
    /// includes room for one request of the maximum size. Default 88 MiB.
    pub max_queued_bytes: usize,
    /// `ottla.queued.max.response.bytes`: the total bytes of unread responses across all connections. Default 24 MiB.
    pub max_response_bytes: u64,
    /// The total bytes of large responses being built across all connections. One response at a time may exceed it.
    /// Default 16 MiB.
    pub max_answer_build_bytes: usize,
    /// How long one request may work on patterns, filters and compressed batches. Default 10 seconds.
    pub max_work_time: Duration,
    /// `connections.max.idle.ms`: how long a connection may send nothing while no request is pending. Default 10
    /// minutes.
    pub max_idle: Duration,
    /// How long a client may take to send the next 64 KiB (or the rest) of a request it has begun. Default 30 seconds.
    pub read_stall: Duration,
    /// How long a client may take to read the next 64 KiB (or the rest) of a response. Default as `max_idle`, because a
    /// consumer that processes records does not read its socket meanwhile.
    pub write_stall: Duration,
    /// Requests of one connection that may be pending or queued. Default 128.
    pub max_pipelined: usize,
    /// How long pending requests may take once the broker stops. Default 1 second.
    pub stop_grace: Duration,
}

impl Default for Limits {
    fn default() -> Limits {
        Limits {
            max_request_bytes: 64 << 20,
            max_queued_bytes: 88 << 20,
            max_response_bytes: 24 << 20,
            max_answer_build_bytes: 16 << 20,
            max_work_time: Duration::from_secs(10),
            max_idle: Duration::from_secs(600),
            read_stall: Duration::from_secs(30),
            write_stall: Duration::from_secs(600),
            max_pipelined: 128,
            stop_grace: Duration::from_secs(1),
        }
    }
}

impl Limits {
    /// The limits that the broker's configuration sets. The others have their defaults.
    pub fn of(settings: &Settings) -> Limits {
        let io = &settings.io;
        let default = Limits::default();
        let for_bucket = if settings.is_in_cluster() { io.bucket_queued_request_bytes } else { 0 };
        Limits {
            max_request_bytes: io.max_request_bytes,
            max_queued_bytes: io.queued_request_bytes.saturating_add(for_bucket),
            max_response_bytes: io.queued_response_bytes,
            max_answer_build_bytes: settings.memory.scale(default.max_answer_build_bytes).max(8 << 20),
            max_idle: io.connections_max_idle,
            write_stall: io.connections_max_idle,
            ..default
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::BTreeMap;

    #[test]
    fn configuration_sets_limits_and_has_the_same_defaults() {
        assert_eq!(Limits::of(&Settings::default()), Limits::default());
        let given = [("socket.request.max.bytes", "1000"), ("connections.max.idle.ms", "5")];
        let given: BTreeMap<_, _> =
            given.into_iter().map(|(key, value)| (key.to_owned(), value.to_owned())).collect();
        let limits = Limits::of(&Settings::from_configs(&given).unwrap());
        assert_eq!((limits.max_request_bytes, limits.max_idle), (1000, Duration::from_millis(5)));
    }
}
