//! How much a flush reads from the disk.

use super::world::World;

/// Fills interleaved partitions, and returns the bytes that were read for each byte of the log that was flushed.
fn reads_per_byte(configs: &[(&str, &str)]) -> f64 {
    let mut world = World::new(configs);
    (1..=6).for_each(|topic| world.create(topic, &[]));
    for topic in (1..=6).cycle().take(600) {
        world.produce(topic, 3500).unwrap();
    }
    world.run(10);
    let flushed = world.driven.ends().0.0 - world.tail();
    assert!(flushed > 1 << 20);
    let read = world.medium.read_bytes();
    world.check();
    read as f64 / flushed as f64
}

#[test]
fn a_flush_reads_each_byte_once() {
    // The second tail is flushed by its number of batches, and in several jobs.
    let by_batches = [("ottla.tail.max.bytes", "100000000"), ("ottla.tail.max.batches", "400")];
    for configs in [&[][..], &by_batches] {
        let reads = reads_per_byte(configs);
        // Each snapshot is read back too.
        assert!((0.5..1.1).contains(&reads), "{reads} with {configs:?}");
    }
}

#[test]
fn a_flush_takes_the_recent_log_from_memory() {
    let reads = reads_per_byte(&[("ottla.recent.bytes", "4000000")]);
    assert!(reads < 0.15, "{reads}");
}
