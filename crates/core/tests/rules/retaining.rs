//! Retention deletes in steps of bounded size.

use crate::rules::world::{World, at, plain, topic_id};
use crate::support::input;
use ottla_core::Input;
use ottla_core::catalog::TopicRef;
use ottla_core::groups::MemberRef;
use ottla_core::offsets::{CommitOffsets, NewOffset, TopicOffsets};
use ottla_types::{Millis, Offset};

const PARTITIONS: i32 = 100;

fn emptied_partitions(world: &World) -> usize {
    world.shard.partitions().iter().filter(|(_, partition)| partition.log_start() == Offset(1)).count()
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
            let offset =
                NewOffset { partition: 0, offset: Offset(0), leader_epoch: -1, metadata: String::new() };
            let topics = vec![TopicOffsets { topic: TopicRef::Id(topic_id(1)), offsets: vec![offset] }];
            let member = MemberRef {
                group_id: format!("group-{group}"),
                generation: -1,
                member_id: String::new(),
                instance_id: None,
            };
            world.ask(input(CommitOffsets { member, topics, knows_member_epochs: true }));
        }

        world.now = world.now.after(Millis(600_000));
        world.step(Input::Tick);
        world.sync();
        assert_eq!(emptied_partitions(&world), emptied_by_first_tick);
        world.pass(0);
        assert_eq!(emptied_partitions(&world), 100);
    }
}
