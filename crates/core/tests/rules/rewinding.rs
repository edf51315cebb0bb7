//! Groups return to their committed offsets before the broker fails a transaction.

use super::world::{Owner, World, at, kind, staging};
use crate::support::{Answer, input};
use ottla_core::RecordPosition;
use ottla_core::groups::{CommitFencing, ConsumerHeartbeat, DeleteGroups, MembershipError};
use ottla_core::offsets::OffsetError;
use ottla_core::rewinds::{NoteReload, RewindGroups};
use ottla_types::{LogPosition, Millis, ProducerId};
use std::collections::BTreeMap;

const ID: &str = "billing-1";
const HOST: &str = "/10.0.0.1";
const REFUSED: Result<(), OffsetError> = Err(OffsetError::Fenced(CommitFencing::Rewinding));

impl World {
    fn heartbeat(
        &mut self,
        group_id: &str,
        member_id: &str,
        member_epoch: i32,
    ) -> Result<(), MembershipError> {
        let heartbeat = ConsumerHeartbeat {
            group_id: group_id.to_owned(),
            member_id: member_id.to_owned(),
            member_epoch,
            client_host: HOST.to_owned(),
            rebalance_timeout: Some(Millis(300_000)),
            topics: Some(vec!["topic-1".to_owned()]),
            owned: Some(BTreeMap::new()),
            ..ConsumerHeartbeat::default()
        };
        let Answer::ConsumerHeartbeat(reply) = self.ask(input(heartbeat)) else { panic!() };
        kind(reply).map(drop)
    }

    pub(super) fn join(&mut self, member_id: &str) {
        self.heartbeat("g", member_id, 0).unwrap();
    }

    /// Sends an offset of the group `g` without naming a member.
    fn send_offset(&mut self, id: &str, owner: Owner) -> Result<(), OffsetError> {
        let Answer::StageOffsets(mut results) = self.ask(staging(id, owner, at(1, 0), 7)) else { panic!() };
        kind(results.remove(0).remove(0))
    }

    /// What the broker does before it refuses a producer.
    fn rewind(&mut self, id: &str, producer_id: ProducerId) -> Option<Vec<String>> {
        let groups = self.shard.groups_of_producer(id, producer_id, HOST);
        let command = RewindGroups { transactional_id: id.to_owned(), producer_id, groups };
        let Answer::RewindGroups(reply) = self.ask(input(command)) else { panic!() };
        reply
    }

    fn recover(&mut self, nonce: u64) {
        let mut records = Vec::new();
        let nowhere = RecordPosition { position: LogPosition(0), payload: LogPosition(0) };
        let mut note = |record: &_| {
            records.push(Clone::clone(record));
            Ok::<_, ()>(nowhere)
        };
        self.replayed().fence_clients(self.now, nonce, &mut note).unwrap();
        self.restart();
        records.into_iter().for_each(|record| self.append(record));
    }

    fn members(&self) -> usize {
        self.shard.groups().list().find(|group| group.group_id == "g").unwrap().members
    }
}

/// The group `g` has these members, and the producer has committed one of its offsets.
fn pipeline(members: &[&str]) -> (World, Owner) {
    let mut world = World::new();
    members.iter().for_each(|member_id| world.join(member_id));
    let owner = world.init(ID, None).unwrap();
    world.send_offset(ID, owner).unwrap();
    let owner = world.end(ID, owner, true, true).unwrap();
    (world, owner)
}

#[test]
fn t_310_a_producer_belongs_to_the_groups_of_its_family_or_else_to_those_at_its_host() {
    let (mut world, owner) = pipeline(&["a"]);
    world.heartbeat("neighbor", "b", 0).unwrap();
    world.restart_from_snapshot();
    let groups = |world: &World, id, host| world.shard.groups_of_producer(id, owner.0, host);
    assert_eq!(groups(&world, "billing-27", "/elsewhere"), ["g"]);
    assert_eq!(groups(&world, "shipping-1", HOST), ["neighbor"]);
    assert_eq!(groups(&world, "shipping-1", "/elsewhere"), [""; 0]);

    world.rewind(ID, owner.0);
    world.ask(input(DeleteGroups { groups: vec!["g".to_owned()] }));
    assert_eq!(groups(&world, "billing-27", "/elsewhere"), [""; 0]);
    assert_eq!(world.shard.state_bytes().offsets, 0);
}

#[test]
fn t_311_t_312_t_313_a_rewind_lasts_until_all_members_are_back_whichever_node_leads() {
    let (mut world, owner) = pipeline(&["a", "b"]);
    assert_eq!(world.rewind(ID, owner.0).unwrap(), ["g"]);
    assert_eq!(world.heartbeat("g", "a", 2), Err(MembershipError::UnknownMember));
    assert_eq!(world.send_offset(ID, owner), REFUSED);
    world.ask(input(NoteReload { group_id: "g".to_owned() }));

    world.restart_from_snapshot();
    world.join("a");
    world.pass(1000);
    assert_eq!(world.send_offset(ID, owner), REFUSED);
    assert!(world.shard.withholds_offsets("g"), "a refusal would make the member that is back skip input");

    world.join("b");
    assert_eq!(world.send_offset(ID, owner), Ok(()));
    world.pass(100);
    assert!(!world.shard.withholds_offsets("g"));
    assert_eq!(world.replayed().snapshot(), world.shard.snapshot());
}

#[test]
fn t_313_a_member_that_does_not_return_delays_the_others_by_a_session_timeout() {
    let (mut world, owner) = pipeline(&["a", "b"]);
    world.rewind(ID, owner.0);
    world.pass(0);
    world.pass(30_000);
    world.join("a");
    world.pass(14_000);
    assert!(world.shard.withholds_offsets("g"));
    world.pass(1000);
    assert!(!world.shard.withholds_offsets("g"));
}

#[test]
fn t_311_no_producer_keeps_a_group_rebalancing() {
    let (mut world, owner) = pipeline(&["a"]);
    world.rewind(ID, owner.0).unwrap();
    world.join("a");
    assert_eq!((world.rewind(ID, owner.0), world.members()), (None, 1));
    for members in [0, 0, 1] {
        world.pass(100);
        assert_eq!((world.rewind(ID, owner.0), world.members()), (None, members));
        world.join("a");
    }
    let evictions = (1000..1200).filter(|invented| {
        world.rewind(ID, ProducerId(*invented));
        let is_evicted = world.members() == 0;
        world.join("a");
        is_evicted
    });
    assert_eq!(evictions.count(), 97);

    world.pass(600_000);
    world.join("b");
    assert_eq!(world.rewind(ID, ProducerId(2000)).unwrap(), ["g"], "a later failure is not held against it");
    world.join("b");
    assert!(world.rewind(ID, ProducerId(2001)).unwrap().is_empty());
}

#[test]
fn t_312_a_crash_does_not_bar_a_consumer_that_assigns_its_partitions() {
    let (mut world, owner) = pipeline(&[]);
    assert_eq!(world.rewind(ID, owner.0).unwrap(), [""; 0]);
    assert_eq!(world.send_offset(ID, owner), Ok(()));
}

#[test]
fn t_312_t_313_after_a_recovery_such_a_consumer_commits_once_it_has_reloaded_or_the_time_is_up() {
    for reloads in [true, false] {
        let (mut world, old) = pipeline(&[]);
        world.recover(0);
        assert_eq!(world.rewind(ID, old.0).unwrap(), ["g"]);
        let new = world.init(ID, Some(old)).unwrap();
        assert_eq!(world.send_offset(ID, new), REFUSED);
        world.end(ID, new, false, false).unwrap();
        if reloads {
            world.ask(input(NoteReload { group_id: "g".to_owned() }));
        } else {
            world.pass(300_000);
        }
        assert_eq!(world.send_offset(ID, new), Ok(()));
    }
}

#[test]
fn t_312_a_group_that_the_copy_lacks_is_rewound_when_the_failed_producer_names_it() {
    let mut world = World::new();
    let old = world.init(ID, None).unwrap();
    world.recover(0);
    assert_eq!(world.rewind(ID, old.0).unwrap(), [""; 0]);
    let new = world.init(ID, Some(old)).unwrap();
    for _ in 0..2 {
        assert_eq!(world.send_offset(ID, new), REFUSED);
        world.restart_from_snapshot();
    }
    assert_eq!(world.heartbeat("g", "a", 5), Err(MembershipError::UnknownMember), "this makes it rejoin");
    world.join("a");
    assert_eq!(world.send_offset(ID, new), Ok(()));
}

#[test]
fn c_51_a_producer_from_an_earlier_restore_of_the_same_copy_counts_as_fenced() {
    let [first, second] = [1 << 40, 0].map(|nonce| {
        let mut world = World::new();
        world.recover(nonce);
        let (producer_id, _) = world.init(ID, None).unwrap();
        (world, producer_id)
    });
    assert!(first.0.shard.is_fenced_by_recovery(second.1) && second.0.shard.is_fenced_by_recovery(first.1));
    assert!(!second.0.shard.is_fenced_by_recovery(second.1));
}
