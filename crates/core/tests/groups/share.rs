//! Share groups: timers, restarts, and the rules that are free or differ from Kafka. Conformance scripts have the rest.

use crate::groups::ledger::p;
use crate::groups::world::{TOPIC, World, kind};
use ottla_core::catalog::{DeleteTopics, TopicRef, UndeleteTopic};
use ottla_core::groups::MembershipError;
use ottla_core::groups::share::AcknowledgeType::{Accept, Reject, Release, Renew};
use ottla_core::groups::share::{
    Acknowledge, AcknowledgeError, AcknowledgeType, Acknowledgement, Acquire, AcquireLimits,
    ArchiveDeadLetters, LogBatch, PartitionBatches, SetStartOffsets, ShareHeartbeat, SharePartition,
};
use ottla_types::Offset;
use ottla_types::record::{GroupConfigured, TopicDeleted};

const LIMITS: AcquireLimits = AcquireLimits { max_records: 500, is_strict: false, batch_size: 500 };

fn join(member_id: &str) -> ShareHeartbeat {
    ShareHeartbeat {
        group_id: "g".to_owned(),
        member_id: member_id.to_owned(),
        topics: Some(vec!["topic".to_owned()]),
        ..Default::default()
    }
}

/// A read of partition 0 from offset 0, with these batches.
fn log(batches: &[(i64, i64)]) -> PartitionBatches {
    let batches = batches.iter().map(|&(first, last)| LogBatch {
        first: Offset(first),
        last: Offset(last),
        is_aborted: false,
    });
    PartitionBatches { partition: p(0), log_start: Offset(0), from: Offset(0), batches: batches.collect() }
}

fn acquisition(member_id: &str, read: PartitionBatches) -> Acquire {
    Acquire {
        group_id: "g".to_owned(),
        member_id: member_id.to_owned(),
        limits: LIMITS,
        partitions: vec![read],
    }
}

impl World {
    /// Member `a` has joined, and partition 0 starts at offset 0.
    fn queue(settings: &[(&str, &str)]) -> World {
        let mut world = World::with(settings);
        assert_eq!(world.ask(join("a")).unwrap().assignment, Some((0..10).map(p).collect()), "G-102");
        world.start_at(0);
        world
    }

    fn start_at(&mut self, offset: i64) {
        self.ask(SetStartOffsets {
            group_id: "g".to_owned(),
            starts: vec![(p(0), Offset(offset))],
            is_reset: false,
        })
        .unwrap();
    }

    fn configure(&mut self, key: &str, value: &str) {
        self.append(
            GroupConfigured { group_id: "g".to_owned(), configs: vec![(key.to_owned(), value.to_owned())] }
                .into(),
        );
    }

    /// The first offset, the last offset and the delivery count of each acquired range.
    fn acquire(&mut self, command: Acquire) -> Vec<(i64, i64, i16)> {
        self.ask(command)[0].iter().map(|range| (range.first.0, range.last.0, range.delivery.count)).collect()
    }

    /// Acquires from one batch of eight records.
    fn poll(&mut self, member_id: &str) -> Vec<(i64, i64, i16)> {
        self.acquire(acquisition(member_id, log(&[(0, 7)])))
    }

    fn acknowledge(
        &mut self,
        member_id: &str,
        list: &[(i64, i64, AcknowledgeType)],
    ) -> Result<(), AcknowledgeError> {
        let list = list.iter().map(|&(first, last, kind)| Acknowledgement {
            first: Offset(first),
            last: Offset(last),
            types: vec![kind],
        });
        let partitions = [(p(0), list.collect())].into();
        kind(
            self.ask(Acknowledge {
                group_id: "g".to_owned(),
                member_id: member_id.to_owned(),
                partitions,
                is_final: false,
            })
            .results[0]
                .1,
        )
    }

    fn share_partition(&self) -> &SharePartition {
        self.shard.groups().share("g").unwrap().partitions().get(p(0)).unwrap()
    }
}

#[test]
fn g_124_a_lock_expires_unless_it_is_renewed() {
    let mut world = World::queue(&[]);
    world.poll("a");
    world.pass(29_999);
    let records = world.log.len();
    world.acknowledge("a", &[(0, 1, Renew)]).unwrap();
    assert_eq!((world.poll("b"), world.log.len()), (vec![], records));
    world.pass(1);
    assert_eq!(world.acknowledge("a", &[(2, 2, Accept)]), Err(AcknowledgeError::NotAcquired));
    assert_eq!(world.poll("b"), [(2, 7, 2)]);
    world.pass(29_999);
    assert_eq!(world.poll("b"), [(0, 1, 2)]);
}

#[test]
fn g_124_an_acquisition_or_expiry_that_the_log_refuses_has_no_effect() {
    let mut world = World::queue(&[]);
    world.refuse(|world| world.submit(acquisition("a", log(&[(0, 7)]))));
    assert_eq!(world.poll("b"), [(0, 7, 1)]);
    world.refuse(|world| world.pass(30_000));
    assert_eq!(world.poll("a"), []);
    world.pass(1000);
    assert_eq!(world.poll("a"), [(0, 7, 2)]);
}

#[test]
fn g_104_a_member_whose_session_expires_keeps_its_locks() {
    let mut world = World::queue(&[("group.share.max.size", "1")]);
    world.pass(44_999);
    world.poll("a");
    assert_eq!(kind(world.ask(join("b"))), Err(MembershipError::GroupFull));
    world.pass(1);
    world.ask(join("b")).unwrap();
    assert_eq!(world.acknowledge("a", &[(0, 7, Accept)]), Ok(()));
}

#[test]
fn g_122_g_128_g_131_a_restart_keeps_the_start_the_acknowledgements_and_the_counts() {
    let mut world = World::queue(&[]);
    world.restart();
    world.start_at(5);
    world.poll("a");
    world.acknowledge("a", &[(0, 1, Accept), (4, 5, Accept)]).unwrap();
    world.restart();
    world.pass(0);
    assert_eq!(
        (world.share_partition().start(), world.share_partition().lag(Offset(8))),
        (Offset(2), Some(4))
    );
    assert_eq!(world.poll("b"), [(2, 3, 2), (6, 7, 2)]);
}

#[test]
fn g_116_a_range_ends_with_the_batch_that_fills_it() {
    let limits = AcquireLimits { max_records: 7, batch_size: 4, ..LIMITS };
    let command = Acquire { limits, ..acquisition("a", log(&[(0, 2), (3, 5), (6, 8), (9, 11)])) };
    assert_eq!(World::queue(&[]).acquire(command), [(0, 5, 1), (6, 8, 1)]);
}

#[test]
fn g_118_g_120_one_bad_acknowledgement_refuses_all_of_its_partition() {
    let mut world = World::queue(&[]);
    world.poll("a");
    assert_eq!(world.acknowledge("a", &[(0, 1, Accept), (1, 2, Accept)]), Err(AcknowledgeError::Malformed));
    assert_eq!(
        world.acknowledge("a", &[(0, 1, Accept), (2, i64::MAX, Accept)]),
        Err(AcknowledgeError::NeverDelivered)
    );
    world.acknowledge("a", &[(i64::MIN, 7, Release)]).unwrap();
    assert_eq!(world.poll("a"), [(0, 7, 2)]);
}

#[test]
fn g_127_a_record_that_crashes_its_consumer_takes_no_other_with_it() {
    for limit in 3..=10 {
        let mut world = World::queue(&[("group.share.delivery.count.limit", &limit.to_string())]);
        let mut accepted = Vec::new();
        let mut crashes = 0;
        while let [(first, last, _)] = world.poll("a")[..] {
            if (first..=last).contains(&5) {
                crashes += 1;
                world.pass(30_000);
            } else {
                accepted.extend(first..=last);
                world.acknowledge("a", &[(first, last, Accept)]).unwrap();
            }
        }
        assert_eq!((accepted, crashes), (vec![0, 1, 2, 3, 4, 6, 7], limit));
    }
}

#[test]
fn g_123_a_lowered_limit_applies_to_released_records() {
    let mut world = World::queue(&[]);
    for _ in 0..2 {
        world.poll("a");
        world.pass(30_000);
    }
    world.configure("share.delivery.count.limit", "2");
    assert_eq!((world.poll("a"), world.share_partition().start()), (vec![], Offset(8)));
}

#[test]
fn g_130_compacted_and_deleted_offsets_do_not_block_the_window() {
    let mut world = World::queue(&[]);
    world.poll("a");
    world.pass(30_000);
    assert_eq!(world.acquire(acquisition("a", log(&[(6, 7), (9000, 9001)]))), [(6, 7, 2), (9000, 9001, 1)]);
    assert_eq!(world.share_partition().start(), Offset(6));
    let after_deletion = PartitionBatches { log_start: Offset(20_001), ..log(&[(20_000, 20_002)]) };
    assert_eq!(world.acquire(acquisition("b", after_deletion)), [(20_001, 20_002, 1)]);
    assert_eq!(
        (world.acknowledge("a", &[(6, 7, Release)]), world.share_partition().start()),
        (Ok(()), Offset(20_001))
    );
    world.restart();
}

#[test]
fn g_146_a_record_blocks_the_start_until_its_dead_letter_is_written() {
    let mut world = World::queue(&[]);
    world.configure("errors.deadletterqueue.topic.name", "dlq.g");
    world.poll("a");
    world.acknowledge("a", &[(0, 0, Reject), (1, 6, Accept)]).unwrap();
    world.restart();
    assert_eq!(world.share_partition().start(), Offset(0));
    let ranges = world.share_partition().in_flight().collect();
    world.ask(ArchiveDeadLetters { group_id: "g".to_owned(), partition: p(0), ranges });
    assert_eq!(world.share_partition().start(), Offset(7));
}

#[test]
fn g_84_g_95_a_share_group_never_expires_and_loses_deleted_topics() {
    let mut world = World::queue(&[("offsets.retention.minutes", "1")]);
    world.pass(3_600_000);
    assert_eq!(world.poll("a"), [(0, 7, 1)]);
    world.append(TopicDeleted { id: TOPIC, at: world.now }.into());
    world.restart();
    assert!(world.shard.groups().share("g").unwrap().partitions().topics().next().is_none());
}

#[test]
fn an_undeleted_topic_delivers_only_what_was_not_accepted() {
    let mut world = World::queue(&[("ottla.history.ms", "600000")]);
    world.poll("a");
    world.acknowledge("a", &[(0, 1, Accept), (4, 5, Accept)]).unwrap();
    world.ask(DeleteTopics { topics: vec![TopicRef::Id(TOPIC)] });
    assert_eq!(world.acknowledge("a", &[(2, 2, Accept)]), Err(AcknowledgeError::UnknownTopic));
    world.restart();
    world.pass(5000);
    assert_eq!(world.ask(join("a")).unwrap().assignment, Some(Vec::new()));
    world.ask(UndeleteTopic { id: TOPIC, old_name: "topic".to_owned(), name: "topic".to_owned() }).unwrap();
    world.pass(5000);
    assert_eq!(world.ask(join("a")).unwrap().assignment, Some((0..10).map(p).collect()));
    assert_eq!(world.poll("a"), [(2, 3, 2), (6, 7, 2)]);
}
