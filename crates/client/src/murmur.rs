//! The partition of a key: the hash of Kafka's own producers, so that all clients agree on it.

/// The partition for `key` among `partitions` (at least 1).
pub fn partition_of(key: &[u8], partitions: i32) -> i32 {
    ottla_types::partition_of(key, partitions)
}
