//! The order in which a consumer reads the runs that maintenance has written.

use crate::maintenance::host::{BUCKET, Host, MIB, MINUTE, at};
use crate::maintenance::rules::flushes;
use ottla_core::partitions::{BacklogRounds, Isolation, Source};
use ottla_types::{Millis, Offset};

/// Reads one piece at a time, and returns the partition and the run of each. A `stuck` partition never advances.
fn read(host: &Host, partitions: &[i32], stuck: Option<i32>) -> Vec<(i32, u64)> {
    let mut positions: Vec<_> = partitions.iter().map(|partition| (at(1, *partition), Offset(0))).collect();
    let mut rounds = BacklogRounds::default();
    let next = || {
        let piece =
            *rounds.order(host.shard.partitions(), &positions, Isolation::Committed, 32 * MIB).first()?;
        let Source::Part { part, from, to } = piece.source else { panic!("the tail is empty") };
        let (at, position) = &mut positions[piece.position];
        assert_eq!(from, *position);
        *position = if stuck == Some(at.partition) { from } else { to };
        rounds.serve(*at, &[piece]);
        Some((at.partition, part.run))
    };
    std::iter::from_fn(next).take(100).collect()
}

#[test]
fn small_parts_are_read_in_the_order_of_their_files() {
    let mut host = Host::new(BUCKET, &[("ottla.runs.max", "8")]);
    host.create(1, 3, &[]);
    // The first two runs are merged after the third was written.
    host.conditions.is_scarce = true;
    flushes(&mut host, 3, MIB);
    host.conditions.is_scarce = false;
    host.pass(MINUTE);
    assert_eq!(read(&host, &[2, 0, 1], None), [(0, 4), (1, 4), (2, 4), (0, 3), (1, 3), (2, 3)]);
}

#[test]
fn the_order_of_the_files_does_not_depend_on_timestamps() {
    for minutes in [[0, 0, 0], [9, 0, 1], [2, 1, 0]] {
        let mut host = Host::new(BUCKET, &[("ottla.runs.max", "8")]);
        host.create(1, 3, &[]);
        let start = host.now;
        host.conditions.is_scarce = true;
        for minute in minutes {
            let timestamp = start.after(Millis(minute * MINUTE));
            (0..3).for_each(|partition| host.produce_with_timestamp(at(1, partition), MIB, timestamp));
            host.flush();
        }
        host.conditions.is_scarce = false;
        host.pass(MINUTE);
        let expected = [(0, 4), (1, 4), (2, 4), (0, 3), (1, 3), (2, 3)];
        assert_eq!(read(&host, &[2, 0, 1], None), expected, "{minutes:?}");
    }
}

#[test]
fn a_long_backlog_takes_turns_with_a_newer_one() {
    let mut host = Host::new(BUCKET, &[]);
    host.create(1, 2, &[]);
    for (partition, batches) in [(0, 32), (1, 16)] {
        (0..batches).for_each(|_| host.produce(at(1, partition), MIB));
        host.flush();
    }
    assert_eq!(read(&host, &[0, 1], None), [(0, 1), (1, 2), (0, 1), (1, 2), (0, 1), (0, 1)]);
}

#[test]
fn a_partition_that_does_not_advance_holds_up_no_other() {
    let mut host = Host::new(BUCKET, &[]);
    host.create(1, 2, &[]);
    flushes(&mut host, 2, 100);
    assert_eq!(read(&host, &[0, 1], Some(0))[..5], [(0, 1), (0, 1), (0, 1), (1, 1), (1, 2)]);
}
