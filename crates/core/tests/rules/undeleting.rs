//! Deleted topics under `ottla.history.ms`.

use crate::rules::world::{World, at, plain, staging, topic_id};
use ottla_core::catalog::TopicError;
use ottla_core::offsets::OffsetLookup;
use ottla_core::partitions::ProduceError;
use ottla_types::{Millis, Offset};

const WINDOW: i64 = 86_400_000;

fn world() -> World {
    let mut world =
        World::with(&[("ottla.history.ms", &WINDOW.to_string()), ("offsets.retention.minutes", "1")]);
    world.create_topic(1, 2, &[("retention.ms", "600000")]);
    world.write(at(1, 0), plain(3)).unwrap();
    world
}

fn is_kept(world: &World, topic: u8) -> bool {
    world.shard.catalog().hidden_topic(topic_id(topic)).is_some()
}

fn committed(world: &World) -> Option<i64> {
    match world.shard.offsets().fetch("g", at(1, 0), true) {
        OffsetLookup::Offset(committed) => Some(committed.offset.0),
        OffsetLookup::None => None,
        OffsetLookup::Unstable => panic!("an offset is still staged"),
    }
}

#[test]
fn neither_records_nor_offsets_of_a_deleted_topic_expire_within_the_window() {
    let mut world = world();
    let owner = world.init("id", None).unwrap();
    world.ask(staging("id", owner, at(1, 0), 2));
    world.end("id", owner, true, true).unwrap();
    let before = world.shard.snapshot();
    world.delete_topic(1);
    assert_eq!(world.write(at(1, 0), plain(1)), Err(ProduceError::UnknownTopic));
    world.restart_from_snapshot();
    world.pass(WINDOW / 2);
    world.pass(WINDOW / 2 - 1);
    world.undelete(1, "topic-1").unwrap();
    assert_eq!(world.shard.snapshot(), before);
    assert_eq!(committed(&world), Some(2));
    world.pass(2);
    assert_eq!(world.write(at(1, 0), plain(1)), Ok(3));
}

#[test]
fn a_transaction_ends_in_a_deleted_topic_by_commit_abort_and_timeout() {
    for commit in [Some(true), Some(false), None] {
        let mut world = world();
        let owner = world.init("id", None).unwrap();
        world.write_in("id", owner, at(1, 0), 0).unwrap();
        world.ask(staging("id", owner, at(1, 0), 2));
        world.delete_topic(1);
        match commit {
            Some(commit) => _ = world.end("id", owner, commit, true).unwrap(),
            None => world.pass(120_000),
        }
        world.undelete(1, "topic-1").unwrap();
        let is_committed = commit == Some(true);
        assert_eq!(world.shard.partitions().get(at(1, 0)).unwrap().last_stable(), Offset(5));
        assert_eq!(world.read_committed(at(1, 0), 0).aborted.is_empty(), is_committed);
        assert_eq!(committed(&world), is_committed.then_some(2));
    }
}

#[test]
fn the_name_must_be_legal_and_free_and_a_repetition_changes_nothing() {
    let mut world = world();
    world.create_topic(2, 1, &[]);
    world.delete_topic(1);
    world.delete_topic(2);
    world.undelete(2, "a.b").unwrap();
    let records = world.log.len();
    for taken in ["a.b", "__consumer_offsets"] {
        assert_eq!(world.undelete(1, taken), Err(TopicError::Exists(taken.to_owned())));
    }
    for illegal in ["a_b", "", "a b"] {
        assert!(matches!(world.undelete(1, illegal), Err(TopicError::BadName(_))));
    }
    assert_eq!(world.undelete(2, "a.b"), Ok(()));
    assert_eq!(world.undelete(2, "renamed"), Err(TopicError::UnknownId(topic_id(2))));
    assert_eq!(world.log.len(), records);
}

#[test]
fn a_topic_is_removed_after_the_window_or_when_history_is_turned_off() {
    for (settings, span) in [(world().settings, WINDOW), (Default::default(), 0)] {
        let mut world = world();
        world.delete_topic(1);
        world.settings = settings;
        world.restart();
        assert!(is_kept(&world, 1));
        world.pass(span);
        assert_eq!(world.undelete(1, "topic-1"), Err(TopicError::UnknownId(topic_id(1))));
        assert_eq!(world.shard.partitions().oldest_live(), None);
        assert_eq!(world.shard.state_bytes().total(), 0);
    }
}

#[test]
fn a_jump_of_the_wall_clock_does_not_end_the_window() {
    let mut world = world();
    world.delete_topic(1);
    world.shard.set_wall_offset(world.now, Millis(10 * WINDOW));
    world.pass(WINDOW - 1);
    assert!(is_kept(&world, 1));
    world.pass(1);
    assert!(!is_kept(&world, 1));
}

#[test]
fn the_oldest_deleted_topics_yield_their_memory() {
    let mut world = world();
    world.settings.memory.state = 1 << 20;
    world.restart();
    for topic in 2..40 {
        world.create_topic(topic, 100, &[]);
        world.delete_topic(topic);
        world.pass(1);
    }
    assert_eq!(world.shard.memory_refusals(), 0);
    assert_eq!(Vec::from_iter((2..40).filter(|topic| is_kept(&world, *topic))), Vec::from_iter(32..40));
}
