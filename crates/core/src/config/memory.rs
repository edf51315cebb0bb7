//! Divides `ottla.memory.limit.bytes` among the program, its buffers and the stored state (docs/guide/memory.md).

mod growth;

use super::threads::ThreadPlan;
use std::collections::BTreeMap;

const MIB: u64 = 1 << 20;
/// The key of the limit.
pub const MEMORY_LIMIT: &str = "ottla.memory.limit.bytes";
/// The smallest limit, in bytes.
pub const MIN_MEMORY_LIMIT: u64 = 128 * MIB;
/// From this limit on, in bytes, all buffers have their full default size.
const FULL_SIZE_LIMIT: u64 = 1024 * MIB;
/// Memory that does not scale with the limit, in bytes: the program, its threads, decompression and read-ahead.
const FIXED_BYTES: u64 = 40 * MIB;
/// The full size of the buffers that have no configuration key, in bytes: the log's pools, run pages, sessions, and
/// responses under construction.
const UNNAMED_BYTES: u64 = 80 * MIB;
/// The minimum memory for queued requests, and for queued responses, in bytes. It excludes the room for one
/// maximum-size request.
const MIN_QUEUE_BYTES: u64 = MIB;
/// The default memory for queued requests, in bytes, excluding the room for one maximum-size request.
const SHARED_REQUEST_BYTES: u64 = 24 * MIB;
/// The memory of a non-transactional producer in one partition, in bytes.
pub(crate) const PRODUCER_BYTES: u64 = 320;
/// The memory reserved per connection under any limit, in bytes. The rest is reserved only under a [larger
/// limit](growth).
const MIN_CONNECTION_BYTES: u64 = 3 << 10;
/// The memory of the flush under any limit, in rewrite buffers.
const MIN_FLUSH_BUFFERS: u64 = 2;
/// The same if the limit leaves enough to spare. At the default sizes, it holds a whole segment.
const MAX_FLUSH_BUFFERS: u64 = 4;

const REWRITE_BUFFER: &str = "ottla.rewrite.buffer.bytes";
const LARGEST_REQUEST: &str = "socket.request.max.bytes";
const READ_CACHE: &str = "ottla.bucket.read.cache.bytes";
const QUEUED_REQUESTS: &str = "queued.max.request.bytes";

/// A key that sizes a buffer.
struct Buffer {
    key: &'static str,
    /// The memory of one unit of its value, in bytes.
    unit_bytes: u64,
    is_for_cluster: bool,
}

const fn buffer(key: &'static str, unit_bytes: u64) -> Buffer {
    Buffer { key, unit_bytes, is_for_cluster: false }
}

const BUFFERS: [Buffer; 13] = [
    buffer(LARGEST_REQUEST, 1),
    // Counted here without the room for one maximum-size request.
    buffer(QUEUED_REQUESTS, 1),
    buffer("ottla.queued.max.response.bytes", 1),
    buffer("ottla.recent.bytes", 1),
    // The other jobs share one buffer.
    buffer(REWRITE_BUFFER, MIN_FLUSH_BUFFERS + 1),
    buffer("log.cleaner.dedupe.buffer.size", 1),
    buffer("ottla.trace.bytes", 1),
    buffer("ottla.tail.max.batches", 32),
    buffer("ottla.adopt.max.batches", 32),
    buffer("ottla.producers.max", PRODUCER_BYTES),
    buffer("max.connections", MIN_CONNECTION_BYTES),
    Buffer { is_for_cluster: true, ..buffer("ottla.cluster.cache.bytes", 1) },
    Buffer { is_for_cluster: true, ..buffer("ottla.bucket.queued.request.bytes", 1) },
];

/// The properties of the process that affect its settings.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Process {
    /// The default of [`MEMORY_LIMIT`], in bytes.
    pub memory_bytes: u64,
    /// The cores that it may use.
    pub cores: usize,
    /// Whether it is a node of a cluster.
    pub is_in_cluster: bool,
    /// Whether it has a bucket, as a node of a cluster or for an archive.
    pub has_bucket: bool,
    /// Whether its records are in memory, and not on a disk or in a bucket.
    pub has_records_in_memory: bool,
}

impl Default for Process {
    fn default() -> Process {
        Process {
            memory_bytes: u64::MAX,
            cores: 2,
            is_in_cluster: false,
            has_bucket: false,
            has_records_in_memory: false,
        }
    }
}

/// The memory limit and how it is divided.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MemoryPlan {
    /// [`MEMORY_LIMIT`], in bytes.
    pub limit: u64,
    /// New state is rejected once the stored state reaches this many bytes.
    pub state: usize,
    /// The bytes of records that a process without a disk may hold.
    pub records: u64,
    /// The bytes of batches from the log that a flush can sort at once.
    pub flush: u64,
    /// The keys whose configured value does not fit, each with its effective value.
    pub corrected: Vec<(&'static str, u64)>,
    pub(super) threads: ThreadPlan,
    values: BTreeMap<&'static str, u64>,
}

impl MemoryPlan {
    /// `given` returns a key's configured value, unless it is negative. `default` returns its default.
    pub(super) fn new(
        process: Process,
        given: impl Fn(&str) -> Option<u64>,
        default: impl Fn(&str) -> u64,
    ) -> MemoryPlan {
        let limit =
            given(MEMORY_LIMIT).unwrap_or(process.memory_bytes).clamp(MIN_MEMORY_LIMIT, i64::MAX as u64);
        let threads = ThreadPlan::new(process.cores, limit, &given);
        let mut plan = MemoryPlan {
            limit,
            state: 0,
            records: 0,
            flush: 0,
            corrected: Vec::new(),
            threads,
            values: BTreeMap::new(),
        };
        let fitting = |key: &str| {
            scaled(if key == QUEUED_REQUESTS { SHARED_REQUEST_BYTES } else { default(key) }, limit)
                + growth::of(key, limit)
        };
        let largest = given(LARGEST_REQUEST).unwrap_or_else(|| fitting(LARGEST_REQUEST));
        let wanted = |key: &str| match given(key) {
            // A queue that is no larger than the largest request cannot have been meant to include it.
            Some(all) if key == QUEUED_REQUESTS && all > largest => all - largest,
            given => given.unwrap_or_else(|| fitting(key)),
        };
        let bytes = |value: &dyn Fn(&str) -> u64| -> u128 {
            let used = BUFFERS.iter().filter(|buffer| process.is_in_cluster || !buffer.is_for_cluster);
            used.map(|buffer| u128::from(value(buffer.key)) * u128::from(buffer.unit_bytes)).sum()
        };
        // Values configured above their defaults are scaled down until an eighth of the limit is left for the state.
        let unnamed = scaled(UNNAMED_BYTES, limit)
            + growth::unbuffered_bytes(limit, process.is_in_cluster)
            + growth::connection_bytes(limit, wanted("max.connections"));
        let divisible = u128::from(limit - FIXED_BYTES - threads.bytes() - unnamed);
        let base = |key: &str| wanted(key).min(fitting(key));
        let extra = bytes(&wanted) - bytes(&base);
        let granted = (divisible - u128::from(limit / 8)).saturating_sub(bytes(&base)).min(extra);
        for Buffer { key, .. } in BUFFERS {
            let more = (u128::from(wanted(key) - base(key)) * granted).checked_div(extra).unwrap_or(0);
            let least = if key.contains("queued.max") { MIN_QUEUE_BYTES } else { 0 };
            plan.values.insert(key, (base(key) + more as u64).max(least));
        }
        let remaining = divisible.saturating_sub(bytes(&|key| plan.value(key).unwrap_or(0)));
        let for_flush = plan.size_flush((remaining as u64).saturating_sub(limit / 8) / 8);
        let mut remaining = (remaining - u128::from(for_flush)).max(u128::from(limit / 8));
        if process.has_bucket {
            let wanted = given(READ_CACHE).unwrap_or(default(READ_CACHE).min(remaining as u64 / 4));
            let cache = wanted.min(remaining as u64 - limit / 8);
            plan.values.insert(READ_CACHE, cache);
            remaining -= u128::from(cache);
        }
        if process.has_records_in_memory {
            // The records need no second copy for readers.
            let recent = plan.value("ottla.recent.bytes").unwrap_or(0);
            plan.records = ((remaining / 4 * 3) as u64).saturating_add(recent);
            remaining /= 4;
        }
        // Leave room for the state's hard ceiling, which is 25% above this value.
        plan.state = usize::try_from(remaining * 4 / 5).unwrap_or(usize::MAX);
        plan.values.extend(growth::unbuffered_values(limit, &given, &default));
        let largest = plan.value(LARGEST_REQUEST).unwrap_or(0);
        plan.values.entry(QUEUED_REQUESTS).and_modify(|shared| *shared = shared.saturating_add(largest));
        let is_corrected = |(key, value): &(&str, u64)| given(key).is_some_and(|given| given != *value);
        plan.corrected =
            plan.values.clone().into_iter().chain(threads.values()).filter(is_corrected).collect();
        plan
    }

    /// Sets the memory of the flush, and returns how many of `spare_bytes` it takes.
    fn size_flush(&mut self, spare_bytes: u64) -> u64 {
        let buffer = self.value(REWRITE_BUFFER).unwrap_or(0);
        let has_room = (MAX_FLUSH_BUFFERS - MIN_FLUSH_BUFFERS) * buffer <= spare_bytes;
        let buffers = if has_room { MAX_FLUSH_BUFFERS } else { MIN_FLUSH_BUFFERS };
        self.flush = buffers * buffer;
        // Each thread reads data objects into a buffer of its own.
        self.threads.rewrite = self.threads.rewrite.min(buffers as usize);
        (buffers - MIN_FLUSH_BUFFERS) * buffer
    }

    /// The effective value of a key that sizes a buffer, or `None` for other keys.
    pub fn value(&self, key: &str) -> Option<u64> {
        self.values.get(key).copied()
    }

    /// The size under this limit of a buffer whose full size is `bytes`.
    pub fn scale(&self, bytes: usize) -> usize {
        scaled(bytes as u64, self.limit) as usize
    }
}

fn scaled(full: u64, limit: u64) -> u64 {
    (u128::from(full) * u128::from(limit.min(FULL_SIZE_LIMIT)) / u128::from(FULL_SIZE_LIMIT)) as u64
}
