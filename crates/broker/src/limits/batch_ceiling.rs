//! The size of the largest batch that a broker accepts, whatever `max.message.bytes` says.

/// The size of the largest batch, in bytes. A batch is in memory twice for a moment.
pub const LARGEST_BATCH: u64 = 32 << 20;
/// The maximum overhead of a batch's log record.
const RECORD_OVERHEAD: u64 = 512;
/// The default of `max.message.bytes`.
const DEFAULT_MAX_MESSAGE_BYTES: u64 = 1_048_588;

/// The largest batch that fits into a log record of this size, in bytes.
pub(crate) fn largest_batch_in(largest_record: u64) -> u64 {
    largest_record.saturating_sub(RECORD_OVERHEAD).min(LARGEST_BATCH)
}

/// The limits that apply to a batch in addition to its topic's.
#[derive(Clone, Copy, Debug)]
pub struct BatchCeiling {
    request_bytes: u64,
    log_bytes: u64,
}

impl BatchCeiling {
    /// From `socket.request.max.bytes`, and the size of the largest record of the log if that is known.
    pub fn new(max_request_bytes: usize, largest_record: Option<u64>) -> BatchCeiling {
        let log_bytes = largest_record.map_or(LARGEST_BATCH, largest_batch_in);
        BatchCeiling { request_bytes: max_request_bytes as u64, log_bytes }
    }

    /// What to tell the operator if `key` raises the size limit of batches to a `value` that cannot be honored.
    pub fn warning(&self, key: &str, value: &str) -> Option<String> {
        let BatchCeiling { request_bytes, log_bytes } = *self;
        let ceiling = request_bytes.min(log_bytes);
        let is_size_limit = matches!(key, "max.message.bytes" | "message.max.bytes");
        let wanted: u64 = value.trim().parse().ok().filter(|_| is_size_limit)?;
        if wanted <= ceiling.max(DEFAULT_MAX_MESSAGE_BYTES) {
            return None;
        }
        let cause = match request_bytes < log_bytes {
            true => "raise socket.request.max.bytes, whose default follows ottla.memory.limit.bytes",
            false => "the log cannot hold larger ones",
        };
        Some(format!("{key} is {wanted}, but batches above {ceiling} bytes get MESSAGE_TOO_LARGE; {cause}"))
    }
}
