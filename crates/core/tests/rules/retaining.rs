//! Retention of records and of offsets.

use crate::rules::world::{World, at, plain, topic_id};
use crate::support::input;
use ottla_core::Input;
use ottla_core::catalog::TopicRef;
use ottla_core::groups::MemberRef;
use ottla_core::offsets::{CommitOffsets, NewOffset, TopicOffsets};
use ottla_types::{Millis, Offset};

const PARTITIONS: i32 = 100;
const HOUR: i64 = 3_600_000;

fn emptied_partitions(world: &World) -> usize {
    world.shard.partitions().iter().filter(|(_, partition)| partition.log_start() == Offset(1)).count()
}

fn commit(world: &mut World, group: &str, partition: i32, retention: Option<Millis>) {
    let offset = NewOffset { partition, offset: Offset(0), leader_epoch: -1, metadata: String::new() };
    let topics = vec![TopicOffsets { topic: TopicRef::Id(topic_id(1)), offsets: vec![offset] }];
    let member =
        MemberRef { group_id: group.to_owned(), generation: -1, member_id: String::new(), instance_id: None };
    world.ask(input(CommitOffsets { member, topics, knows_member_epochs: true, retention }));
}

#[test]
fn the_retention_time_of_a_commit_holds_until_the_next_commit() {
    let restarts: [fn(&mut World); 3] = [|_| {}, World::restart, World::restart_from_snapshot];
    for restart in restarts {
        let mut world = World::with(&[("offsets.retention.minutes", "180")]);
        world.create_topic(1, 3, &[]);
        for (partition, hours) in [(0, Some(1)), (1, Some(5)), (1, None), (2, Some(5))] {
            commit(&mut world, "g", partition, hours.map(|hours| Millis(hours * HOUR)));
        }
        restart(&mut world);
        world.pass(0);
        for remaining in [&[1, 2][..], &[2], &[]] {
            world.pass(2 * HOUR);
            let partitions = world.shard.offsets().fetch_all("g", false).map(|(at, _)| at.partition);
            assert_eq!(partitions.collect::<Vec<_>>(), remaining);
        }
    }
}

#[test]
fn a_tick_deletes_from_fewer_partitions_of_a_topic_that_many_groups_read() {
    for (groups, emptied_by_first_tick) in [(10, 100), (1024, 16)] {
        let mut world = World::with(&[]);
        world.create_topic(1, PARTITIONS, &[("retention.ms", "1000")]);
        for partition in 0..PARTITIONS {
            world.write(at(1, partition), plain(1)).unwrap();
        }
        for group in 0..groups {
            commit(&mut world, &format!("group-{group}"), 0, None);
        }

        world.now = world.now.after(Millis(600_000));
        world.step(Input::Tick);
        world.sync();
        assert_eq!(emptied_partitions(&world), emptied_by_first_tick);
        world.pass(0);
        assert_eq!(emptied_partitions(&world), 100);
    }
}
