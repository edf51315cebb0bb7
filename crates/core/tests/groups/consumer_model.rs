//! Clients of both protocols in one group, with lost responses, silent members, refused records and restarts.
//!
//! The invariants are checked on what the clients believe that they own, not on the broker's own bookkeeping.

use crate::groups::consumers::{beat, join};
use crate::groups::ledger::{new_offset, p};
use crate::groups::world::{Joiner, TOPIC, World, me};
use bytes::{BufMut, Bytes};
use ottla_core::Ticket;
use ottla_core::groups::{
    ConsumerHeartbeat, GroupState, JoinGroupReply, Membership, SyncGroup, SyncGroupReply,
};
use proptest::collection::vec;
use proptest::prelude::*;

const CLIENTS: usize = 4;
/// An assignment of version 0 with one topic, up to the count of its partitions.
const ASSIGNMENT_HEAD: &[u8] = b"\0\0\0\0\0\x01\0\x05topic";

#[derive(Clone, Copy, Debug)]
enum Event {
    Poll,
    LoseResponse,
    RefuseRecord,
    /// The client ends, with or without leaving, and a new one starts.
    Replace {
        leaves: bool,
        is_classic: bool,
    },
    Pass(i64),
    Restart,
}

fn any_event() -> impl Strategy<Value = Event> {
    prop_oneof![
        30 => Just(Event::Poll),
        3 => Just(Event::LoseResponse),
        2 => Just(Event::RefuseRecord),
        5 => (prop::bool::weighted(0.8), any::<bool>()).prop_map(|(leaves, is_classic)| Event::Replace { leaves, is_classic }),
        6 => (0..2000_i64).prop_map(Event::Pass),
        1 => (0..50_000_i64).prop_map(Event::Pass),
        1 => Just(Event::Restart),
    ]
}

/// The next step of a classic client. It is eager: it releases its partitions before it joins.
#[derive(Clone, Copy, Default)]
enum Phase {
    #[default]
    Join,
    AwaitJoin(Ticket<JoinGroupReply>),
    AwaitSync(Ticket<SyncGroupReply>),
    Heartbeat,
}

#[derive(Clone, Default)]
struct Client {
    id: String,
    is_classic: bool,
    phase: Phase,
    epoch: i32,
    owned: Vec<i32>,
}

impl Client {
    fn heartbeat(&self) -> ConsumerHeartbeat {
        ConsumerHeartbeat {
            member_epoch: self.epoch,
            owned: Some([(TOPIC, self.owned.clone())].into()),
            ..join(&self.id)
        }
    }

    fn poll(&mut self, world: &mut World) {
        if self.is_classic {
            self.phase = self.poll_classic(world).unwrap_or(self.phase);
        } else if let Ok(status) = world.consume(self.heartbeat()) {
            assert!(
                (self.epoch.max(1)..=world.consumer_group().unwrap().group_epoch)
                    .contains(&status.member_epoch)
            );
            self.epoch = status.member_epoch;
            self.owned = status.assignment.unwrap().iter().map(|at| at.partition).collect();
        } else {
            self.epoch = 0;
            self.owned = Vec::new();
        }
    }

    /// The next phase; none while a request waits.
    fn poll_classic(&mut self, world: &mut World) -> Option<Phase> {
        Some(match self.phase {
            Phase::Join => {
                self.owned.clear();
                let joiner = Joiner::new(&self.id);
                Phase::AwaitJoin(world.join(&if world.member_ids().contains(&self.id) {
                    joiner.known()
                } else {
                    joiner
                }))
            }
            Phase::AwaitJoin(ticket) => world.join_reply(ticket)?.map_or(Phase::Join, |joined| {
                self.epoch = joined.generation;
                Phase::AwaitSync(world.submit(sync(&joined)))
            }),
            Phase::AwaitSync(ticket) => world.reply(ticket)?.map_or(Phase::Join, |synced| {
                let numbers =
                    synced.assignment.get(ASSIGNMENT_HEAD.len() + 4..).unwrap_or_default().as_chunks().0;
                self.owned =
                    numbers.iter().map(|bytes| i32::from_be_bytes(*bytes)).filter(|n| *n >= 0).collect();
                Phase::Heartbeat
            }),
            Phase::Heartbeat => {
                world.heartbeat(&me(&self.id, self.epoch)).map_or(Phase::Join, |()| Phase::Heartbeat)
            }
        })
    }
}

/// The SyncGroup after a join. A leader assigns round robin.
fn sync(joined: &Membership) -> SyncGroup {
    let assignments = (0..).zip(&joined.members).map(|(first, member)| {
        let partitions = (first..10).step_by(joined.members.len());
        let mut bytes = ASSIGNMENT_HEAD.to_vec();
        bytes.put_u32(partitions.len() as u32);
        partitions.chain([-1]).for_each(|number| bytes.put_i32(number));
        (member.member_id.clone(), Bytes::from(bytes))
    });
    SyncGroup {
        member: me(&joined.member_id, joined.generation),
        protocol_type: None,
        protocol: None,
        assignments: assignments.collect(),
    }
}

fn play(world: &mut World, clients: &mut [Client], number: usize, (index, event): (usize, Event)) {
    let client = &mut clients[index];
    match event {
        Event::LoseResponse if !client.is_classic => drop(world.consume(client.heartbeat())),
        Event::RefuseRecord if !client.is_classic => {
            drop(world.refuse(|world| world.submit(client.heartbeat())))
        }
        Event::Poll | Event::LoseResponse | Event::RefuseRecord => client.poll(world),
        Event::Replace { leaves, is_classic } => {
            match (leaves, client.is_classic) {
                (true, true) => drop(world.leave_all(&[(&client.id, None)])),
                (true, false) => drop(world.consume(beat(&client.id, -1))),
                (false, _) => {}
            }
            *client = Client { id: format!("m{number}"), is_classic, ..Client::default() };
        }
        Event::Pass(millis) => world.pass(millis),
        Event::Restart => {
            world.restart();
            let waiting = clients.iter_mut().filter(|client| !matches!(client.phase, Phase::Heartbeat));
            waiting.for_each(|client| client.phase = Phase::Join);
        }
    }
}

/// The partitions that members believe to own. No partition has two owners, and a client that the group has removed
/// cannot commit its partitions in a transaction.
fn check_owners(world: &mut World, clients: &[Client]) -> Vec<i32> {
    let ids = world.member_ids();
    let (members, zombies): (Vec<_>, Vec<_>) = clients.iter().partition(|client| ids.contains(&client.id));
    for zombie in zombies.into_iter().filter(|zombie| !zombie.owned.is_empty()) {
        let owner = world.init("x");
        let offset = new_offset(p(zombie.owned[0]), 1);
        assert!(world.stage_as("x", owner, &me(&zombie.id, zombie.epoch), false, vec![offset])[0].is_err());
    }
    let mut owned: Vec<i32> = members.iter().flat_map(|client| client.owned.clone()).collect();
    owned.sort_unstable();
    assert!(owned.is_sorted_by(|a, b| a < b), "a partition has two owners: {owned:?}");
    owned
}

proptest! {
    #[test]
    fn g_48_g_76_g_180_g_181_g_182_g_184_no_partition_has_two_owners_and_the_group_becomes_stable(
        protocols in any::<[bool; CLIENTS]>(),
        events in vec((0..CLIENTS, any_event()), 0..200),
    ) {
        let mut world = World::new();
        let client = |(n, is_classic)| Client { id: format!("first{n}"), is_classic, ..Client::default() };
        let mut clients: Vec<Client> = protocols.into_iter().enumerate().map(client).collect();
        for (number, event) in events.into_iter().enumerate() {
            play(&mut world, &mut clients, number, event);
            check_owners(&mut world, &clients);
        }
        let rows = world.shard.snapshot();
        let tail = world.log.len();
        for _ in 0..120 {
            clients.iter_mut().for_each(|client| client.poll(&mut world));
            check_owners(&mut world, &clients);
            world.pass(1000);
        }
        let group = world.shard.groups().list().next().map(|group| (group.state, group.members));
        assert_eq!(group, Some((GroupState::Stable, CLIENTS)));
        assert_eq!(check_owners(&mut world, &clients).len(), 10);
        assert_eq!(world.rebuilt(&rows, tail), world.shard.snapshot());
    }
}
