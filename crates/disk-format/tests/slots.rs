//! Exhaustive search over the protocol of slots, with the state machines that the broker runs. Nodes may pause between
//! any two requests, lose any response, and claim at any time. A paused node also stands for a late request.
//!
//! Each rule can be removed, and the search must then find a loss.

use bytes::Bytes;
use ottla_disk_format::slots::{
    Event, Follower, Inventory, Request, Response, Seal, Slot, SlotObject, SlotWriter, WriteOutcome,
};
use ottla_disk_format::{BLOCK, GROUP_HEADER, Geometry, GroupHeader, Identity, seal_group};
use stateright::{Checker, Model, Property};
use std::collections::{BTreeMap, BTreeSet};

const MAX_IN_FLIGHT: usize = 2;

#[derive(Clone, Copy, Debug, PartialEq)]
enum Mutation {
    ExistsIsSuccess,
    AcknowledgesOutOfOrder,
    AbsenceWins,
    OwnSealUnconfirmed,
    SealsDeleted,
}

struct Protocol {
    identity: Identity,
    nodes: usize,
    claims: u64,
    groups: u64,
    mutation: Option<Mutation>,
}

#[derive(Clone, Debug, Default, PartialEq, Hash)]
struct World {
    objects: BTreeMap<Slot, Bytes>,
    /// The position of the newest snapshot, and the slots whose effects it contains.
    snapshot: (u64, Vec<Slot>),
    /// The role of each node, and the slots whose effects its state contains.
    nodes: Vec<(Role, Vec<Slot>)>,
    acknowledged: BTreeSet<Slot>,
    claims: u64,
    groups: u64,
}

#[derive(Clone, Debug, PartialEq, Hash)]
enum Role {
    Stopped,
    Follower { follower: Follower, is_claiming: bool },
    Leader(Leader),
}

#[derive(Clone, Debug, PartialEq, Hash)]
struct Leader {
    next: Slot,
    /// Sequence number and checksum of the last group.
    last: (u64, u32),
    /// A slot that is written has no writer.
    in_flight: Vec<(Slot, Option<SlotWriter>)>,
}

#[derive(Clone, Copy, Debug, PartialEq)]
enum Action {
    Start,
    Claim,
    Append,
    Send { index: usize, is_response_lost: bool },
    Snapshot,
    Sweep,
    Resign,
}

fn object(slot: Slot) -> SlotObject {
    SlotObject { slot, size: GROUP_HEADER as u64 }
}

impl World {
    fn execute(&mut self, request: Request) -> Response {
        match request {
            Request::Create(slot, _) if self.objects.contains_key(&slot) => Response::Exists,
            Request::Create(slot, bytes) => {
                self.objects.insert(slot, bytes);
                Response::Created
            }
            Request::Read(slot) => {
                self.objects.get(&slot).cloned().map_or(Response::Absent, Response::Object)
            }
            Request::ListSnapshots => Response::NewestSnapshot(self.snapshot.0),
        }
    }
}

impl Protocol {
    fn lacks(&self, rule: Mutation) -> bool {
        self.mutation == Some(rule)
    }

    fn start(&self, world: &World) -> (Role, Vec<Slot>) {
        let mut state = world.snapshot.1.clone();
        (
            Role::Follower {
                follower: Follower::new(self.identity, state.pop().map(object)),
                is_claiming: false,
            },
            state,
        )
    }

    fn follow(&self, world: &mut World, (role, state): &mut (Role, Vec<Slot>)) -> Option<Event> {
        let Role::Follower { follower, is_claiming } = role else { return None };
        let response = match follower.request() {
            Request::ListSnapshots if *is_claiming && self.lacks(Mutation::OwnSealUnconfirmed) => {
                Response::NewestSnapshot(0)
            }
            Request::Create(slot, _)
                if self.lacks(Mutation::AbsenceWins) && !world.objects.contains_key(&slot) =>
            {
                Response::Created
            }
            request => world.execute(request),
        };
        let slot = follower.slot();
        let event = follower.handle(response).unwrap_or(Some(Event::Outdated))?;
        *is_claiming = false;
        match event {
            Event::Groups(_) => state.push(slot),
            Event::Leader => {
                let last =
                    follower.chain().last_group().map_or((0, 0), |last| (last.sequence, last.checksum));
                *role = Role::Leader(Leader { next: follower.slot(), last, in_flight: Vec::new() });
            }
            Event::Outdated => (*role, *state) = (Role::Stopped, Vec::new()),
            _ => {}
        }
        Some(event)
    }

    fn append(&self, leader: &mut Leader) {
        let slot = leader.next;
        let mut bytes = vec![0; GROUP_HEADER];
        let header = GroupHeader {
            log_id: self.identity.log_id,
            shard: 0,
            epoch: slot.claim.epoch,
            sequence: leader.last.0 + 1,
            position: object(slot).start(self.identity.geometry),
            durable: 0,
            payload: 0,
            entries: 0,
            previous: leader.last.1,
        };
        leader.last = (header.sequence, seal_group(&header, &mut bytes));
        leader.next.position = header.position + BLOCK;
        leader.in_flight.push((slot, Some(SlotWriter::new(slot, bytes.into()))));
    }

    fn write(&self, world: &mut World, (role, state): &mut (Role, Vec<Slot>), index: usize) -> Option<()> {
        let Role::Leader(leader) = role else { return None };
        let (slot, writer) = leader.in_flight.get_mut(index)?;
        let response = match world.execute(writer.as_ref()?.request()) {
            Response::Exists if self.lacks(Mutation::ExistsIsSuccess) => Response::Created,
            response => response,
        };
        if writer.as_mut()?.handle(response)? != WriteOutcome::Written {
            *role = Role::Stopped;
            *state = Vec::new();
            return None;
        }
        *writer = None;
        world.acknowledged.extend(self.lacks(Mutation::AcknowledgesOutOfOrder).then_some(*slot));
        while let Some(&(slot, None)) = leader.in_flight.first() {
            leader.in_flight.remove(0);
            state.push(slot);
            world.acknowledged.insert(slot);
        }
        Some(())
    }

    fn sweep(&self, world: &mut World, leader: &Leader, state: &[Slot]) {
        let listing: Vec<_> = world
            .objects
            .iter()
            .map(|(slot, bytes)| SlotObject { slot: *slot, size: bytes.len() as u64 })
            .collect();
        let Inventory { log, orphans } = Inventory::of(&listing, leader.next);
        let replayed_from = world.snapshot.1.last().filter(|slot| state.contains(slot));
        let candidates = if self.lacks(Mutation::SealsDeleted) { listing } else { log };
        let dead = candidates.iter().map(|object| object.slot).filter(|slot| Some(slot) < replayed_from);
        for slot in dead.chain(orphans) {
            world.objects.remove(&slot);
        }
    }

    fn new_reader_finds_all_acknowledged(&self, world: &World) -> bool {
        let mut node = self.start(world);
        let mut world = world.clone();
        while !matches!(self.follow(&mut world, &mut node), Some(Event::Absent | Event::Outdated)) {}
        world.acknowledged.iter().all(|slot| node.1.contains(slot))
    }
}

impl Model for Protocol {
    type State = World;
    type Action = (usize, Action);

    fn init_states(&self) -> Vec<World> {
        vec![World { nodes: vec![(Role::Stopped, Vec::new()); self.nodes], ..World::default() }]
    }

    fn actions(&self, world: &World, actions: &mut Vec<(usize, Action)>) {
        let send = |index| [false, true].map(|is_response_lost| Action::Send { index, is_response_lost });
        for (node, (role, _)) in world.nodes.iter().enumerate() {
            let possible = match role {
                Role::Stopped => vec![Action::Start],
                Role::Follower { .. } => [&send(0)[..], &[Action::Claim]].concat(),
                Role::Leader(leader) => (0..leader.in_flight.len())
                    .flat_map(send)
                    .chain([Action::Append, Action::Snapshot, Action::Sweep, Action::Resign])
                    .collect(),
            };
            actions.extend(possible.into_iter().map(|action| (node, action)));
        }
    }

    fn next_state(&self, before: &World, (number, action): (usize, Action)) -> Option<World> {
        let mut world = before.clone();
        let mut node = before.nodes[number].clone();
        match (action, &mut node.0) {
            (Action::Start, _) => node = self.start(&world),
            (Action::Claim, Role::Follower { follower, is_claiming: is_claiming @ false })
                if world.claims < self.claims =>
            {
                world.claims += 1;
                *is_claiming = true;
                follower.claim(world.claims);
            }
            (Action::Append, Role::Leader(leader))
                if world.groups < self.groups && leader.in_flight.len() < MAX_IN_FLIGHT =>
            {
                world.groups += 1;
                self.append(leader);
            }
            (Action::Send { .. }, Role::Follower { .. }) => drop(self.follow(&mut world, &mut node)),
            (Action::Send { index, .. }, _) => drop(self.write(&mut world, &mut node, index)),
            (Action::Snapshot, Role::Leader(leader)) => {
                let last = node.1.last().filter(|slot| slot.claim == leader.next.claim)?;
                world.snapshot =
                    world.snapshot.max((object(*last).end(self.identity.geometry), node.1.clone()));
            }
            (Action::Sweep, Role::Leader(leader)) => self.sweep(&mut world, leader, &node.1),
            (Action::Resign, Role::Leader(leader)) if leader.in_flight.is_empty() => {
                let seal = Seal { slot: leader.next, nonce: leader.next.claim.nonce, is_resignation: true };
                world.execute(Request::Create(seal.slot, seal.encode(self.identity.log_id)));
                node = (Role::Stopped, Vec::new());
            }
            _ => return None,
        }
        if let Action::Send { is_response_lost: true, .. } = action {
            world.acknowledged.clone_from(&before.acknowledged);
        } else {
            world.nodes[number] = node;
        }
        (world != *before).then_some(world)
    }

    fn properties(&self) -> Vec<Property<Protocol>> {
        vec![Property::always("no loss", Protocol::new_reader_finds_all_acknowledged)]
    }
}

/// Returns the shortest sequence of actions that loses an acknowledged group, if there is one.
#[cfg(test)]
fn find_loss(
    nodes: usize,
    claims: u64,
    groups: u64,
    mutation: Option<Mutation>,
) -> Option<Vec<(usize, Action)>> {
    let identity = Identity { log_id: 1, shard: 0, geometry: Geometry::new(1 << 20).unwrap() };
    let search = Protocol { identity, nodes, claims, groups, mutation }.checker().spawn_bfs().join();
    search.discovery("no loss").map(|path| path.into_actions())
}

/// `OTTLA_MODEL=3,3,3` searches with other numbers of nodes, claims and groups.
#[test]
fn c_02_c_04_c_08_c_13_no_order_of_requests_loses_an_acknowledged_group() {
    let size: Vec<u64> = option_env!("OTTLA_MODEL")
        .unwrap_or("2,2,3")
        .split(',')
        .map(|number| number.parse().unwrap())
        .collect();
    assert_eq!(find_loss(size[0] as usize, size[1], size[2], None), None);
}

#[test]
fn c_04_c_06_c_08_c_09_c_13_each_rule_is_needed() {
    use Mutation::*;
    for mutation in [ExistsIsSuccess, AcknowledgesOutOfOrder, AbsenceWins, OwnSealUnconfirmed, SealsDeleted] {
        assert!(find_loss(2, 2, 3, Some(mutation)).is_some(), "{mutation:?}");
    }
}
