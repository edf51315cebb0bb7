//! The notes of destructive changes: where they are in the log, and their size.

use crate::rules::world::{World, at, plain};
use crate::support::input;
use ottla_core::partitions::DeleteRecords;
use ottla_core::{Attributed, Author};
use ottla_types::record::LogRecord;
use ottla_types::{Millis, Offset};

/// The records of a command that deletes before an offset in 100 partitions of two topics.
fn delete_records(history: &str, offset: i64) -> Vec<LogRecord> {
    let mut world = World::with(&[("ottla.history.ms", history)]);
    world.shard.set_wall_offset(world.now, Millis(7));
    let mut partitions = Vec::new();
    for topic in [1, 2] {
        world.create_topic(topic, 100, &[]);
        for partition in 0..100 {
            world.write(at(topic, partition), plain(2)).unwrap();
            partitions.push((at(topic, partition), Offset(offset)));
        }
    }
    let first = world.log.len();
    let author = Some(Author { principal: "ü".repeat(10_000), host: "::1".to_owned() });
    world.ask(input(Attributed { author, command: DeleteRecords { partitions } }));
    world.log.drain(first..).map(|(_, record)| record).collect()
}

#[test]
fn short_notes_with_the_wall_time_precede_all_changes_of_a_command() {
    let records = delete_records("1000", 1);
    let [LogRecord::ChangeNoted(first), LogRecord::ChangeNoted(second), changes @ ..] = &records[..] else {
        panic!("{records:?}")
    };
    assert_eq!([&first.subject, &second.subject], ["topic-1", "topic-2"]);
    assert_eq!(first.at, Millis(1_000_007));
    assert!(first.detail.ends_with("partition 15 before 1, and 84 more"), "{first:?}");
    assert!(first.principal.len() < 600);
    assert_eq!(changes, delete_records("0", 1));
}

#[test]
fn a_command_that_is_refused_or_changes_nothing_has_no_note() {
    assert_eq!(delete_records("1000", 9), []);
    assert_eq!(delete_records("1000", 0), []);
}
