//! Above 1 GiB of memory, the default limits on clients grow. Each gets a fixed share of the additional memory.

use super::{FULL_SIZE_LIMIT, MIN_CONNECTION_BYTES, PRODUCER_BYTES};

const CONNECTIONS: &str = "max.connections";
const FORWARDED: &str = "ottla.cluster.forwarded.connections.max";

/// The memory of an idle connection without TLS, in bytes.
const CONNECTION_BYTES: u64 = 11 << 10;
/// Defaults stop growing beyond this much additional memory, because other resources run out first.
const MAX_COUNTED_BYTES: u64 = 63 << 30;

struct Growth {
    key: &'static str,
    /// The memory of one unit of its value, in bytes.
    unit_bytes: u64,
    /// The key's share of the additional memory is `1 / divisor`.
    divisor: u64,
}

/// These keys also size a buffer, so they shrink below 1 GiB.
const BUFFERED_KEYS: [Growth; 2] = [
    Growth { key: CONNECTIONS, unit_bytes: CONNECTION_BYTES, divisor: 16 },
    Growth { key: "ottla.producers.max", unit_bytes: PRODUCER_BYTES, divisor: 32 },
];

/// For these keys, only the growth above the base default counts against the memory limit.
const UNBUFFERED_KEYS: [Growth; 3] = [
    Growth { key: FORWARDED, unit_bytes: 24 << 10, divisor: 16 },
    Growth { key: "max.incremental.fetch.session.cache.slots", unit_bytes: 10 << 10, divisor: 32 },
    Growth { key: "ottla.metrics.series.max", unit_bytes: 2 << 10, divisor: 256 },
];

impl Growth {
    fn units(&self, limit: u64) -> u64 {
        // The maximum value means that the machine's memory is unknown.
        let known = if limit == i64::MAX as u64 { 0 } else { limit };
        known.saturating_sub(FULL_SIZE_LIMIT).min(MAX_COUNTED_BYTES) / self.divisor / self.unit_bytes
    }
}

/// How much a buffer's default grows under this memory limit.
pub(super) fn of(key: &str, limit: u64) -> u64 {
    BUFFERED_KEYS.iter().find(|growth| growth.key == key).map_or(0, |growth| growth.units(limit))
}

/// The memory reserved for connections beyond `MIN_CONNECTION_BYTES` each. It is capped, because under a small limit it
/// would leave nothing for the state and the caches.
pub(super) fn connection_bytes(limit: u64, connections: u64) -> u64 {
    let rest = connections.saturating_mul(CONNECTION_BYTES - MIN_CONNECTION_BYTES);
    rest.min(limit.saturating_sub(FULL_SIZE_LIMIT) / 4)
}

pub(super) fn unbuffered_bytes(limit: u64, is_in_cluster: bool) -> u64 {
    let used = UNBUFFERED_KEYS.iter().filter(|growth| is_in_cluster || growth.key != FORWARDED);
    used.map(|growth| growth.units(limit) * growth.unit_bytes).sum()
}

/// The effective values of the keys that do not size a buffer.
pub(super) fn unbuffered_values(
    limit: u64,
    given: impl Fn(&str) -> Option<u64>,
    default: impl Fn(&str) -> u64,
) -> impl Iterator<Item = (&'static str, u64)> {
    UNBUFFERED_KEYS.iter().map(move |growth| {
        // Raising `max.connections` also raises the default for forwarded connections, so that they can be served.
        let least = given(CONNECTIONS).filter(|_| growth.key == FORWARDED).unwrap_or(0);
        let derived = (default(growth.key) + growth.units(limit)).max(least);
        (growth.key, given(growth.key).unwrap_or(derived))
    })
}
