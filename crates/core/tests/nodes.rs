//! The nodes of a cluster, its level, and the object numbers that nodes reserve.
#![expect(clippy::unwrap_used, reason = "a command that gets no reply fails its test")]

use ottla_core::config::Settings;
use ottla_core::nodes::{
    BASE_LEVEL, CloseObjects, DeclareSettings, LevelError, MAX_LEVEL, RaiseLevel, RegisterNode,
    ReserveObjects, UnregisterNode,
};
use ottla_core::{Command, Effect, Effects, RecordPosition, Shard, Ticket, TicketId};
use ottla_types::record::{Node, NodeAddress, SharedSettings};
use ottla_types::{LogPosition, Millis};

fn address(port: u16) -> NodeAddress {
    NodeAddress { host: "host".to_owned(), port }
}

fn registration(port: u16, leads: bool) -> RegisterNode {
    let listeners = vec![("PLAINTEXT".to_owned(), address(port))];
    RegisterNode { zone: None, listeners, internal: leads.then(|| address(1)), max_level: MAX_LEVEL }
}

pub(crate) fn submit<C: Command>(shard: &mut Shard, command: C) -> C::Reply {
    let mut effects = Effects::default();
    let ticket = Ticket::new(TicketId(0));
    let mut reply = None;
    shard.step(Millis(0), command.into_input(ticket), &mut effects);
    for effect in effects.drain() {
        match effect {
            Effect::Append(record) => {
                shard.apply(RecordPosition { position: LogPosition(0), payload: LogPosition(0) }, &record);
            }
            Effect::Reply(sent) => reply = ticket.open(sent).ok(),
            Effect::Advanced(_) => {}
        }
    }
    reply.unwrap()
}

pub(crate) fn successor(shard: &Shard) -> Shard {
    let mut restored = Shard::new(Settings::default());
    shard.snapshot().iter().for_each(|row| restored.restore(row));
    restored
}

/// Returns the id, the port and the leadership of the nodes that are live afterwards.
fn run(shard: &mut Shard, command: impl Command) -> Vec<(i32, u16, bool)> {
    submit(shard, command);
    let row = |node: &Node| (node.id, node.listeners[0].1.port, node.internal.is_some());
    shard.nodes().live().map(row).collect()
}

#[test]
fn c_12_c_23_there_is_one_leader_and_an_address_keeps_its_id() {
    let mut settings = Settings::default();
    settings.node_id = 7;
    let shard = &mut Shard::new(settings.clone());
    run(shard, registration(10, true));
    assert_eq!(run(shard, registration(20, false)), [(7, 10, true), (8, 20, false)]);
    assert_eq!(run(shard, registration(20, true)), [(8, 20, true)]);
    assert_eq!(run(shard, registration(30, false)), [(8, 20, true), (9, 30, false)]);
    assert_eq!(run(shard, UnregisterNode(address(30))), [(8, 20, true)]);

    let restored = &mut Shard::new(settings);
    shard.snapshot().iter().for_each(|row| restored.restore(row));
    assert_eq!(restored.snapshot(), shard.snapshot());
    assert_eq!(run(restored, registration(10, false)), [(7, 10, false), (8, 20, true)]);
}

#[test]
fn a_new_node_takes_the_place_of_an_absent_one_in_its_zone() {
    let shard = &mut Shard::new(Settings::default());
    let join = |shard: &mut Shard, port, zone: &str| {
        submit(shard, RegisterNode { zone: Some(zone.to_owned()), ..registration(port, false) }).unwrap();
    };
    let places = |shard: &Shard| {
        let ports =
            |shard: &Shard| Vec::from_iter(shard.nodes().placed().map(|node| node.listeners[0].1.port));
        assert_eq!(ports(&successor(shard)), ports(shard));
        assert_eq!(successor(shard).snapshot(), shard.snapshot());
        ports(shard)
    };
    for (port, zone) in [(10, "a"), (20, "b"), (30, "b")] {
        join(shard, port, zone);
    }
    submit(shard, UnregisterNode(address(10)));
    submit(shard, UnregisterNode(address(20)));
    assert_eq!(places(shard), [10, 20, 30]);
    join(shard, 40, "b");
    assert_eq!(places(shard), [10, 40, 30]);
    join(shard, 20, "b");
    join(shard, 10, "a");
    assert_eq!(places(shard), [10, 40, 30, 20]);
    for port in 100..200 {
        let last = places(shard)[0];
        submit(shard, UnregisterNode(address(last)));
        join(shard, port, "a");
    }
    assert_eq!(places(shard), [199, 40, 30, 20]);
}

#[test]
fn c_37_the_level_is_raised_only_when_every_live_node_can_read_it() {
    let shard = &mut Shard::new(Settings::default());
    let old = |port, leads| RegisterNode { max_level: BASE_LEVEL, ..registration(port, leads) };
    let raise = RaiseLevel { level: MAX_LEVEL, validate_only: false };
    let first = submit(shard, old(10, true)).unwrap();
    let second = submit(shard, registration(20, false)).unwrap();
    assert_eq!(submit(shard, raise), Err(LevelError::AboveNode(first)));

    // The first node restarts with the new version, and does not know the version of the second.
    let shard = &mut successor(shard);
    submit(shard, registration(10, true)).unwrap();
    assert_eq!(submit(shard, raise), Err(LevelError::AboveNode(second)));
    submit(shard, registration(20, false)).unwrap();
    assert_eq!(
        (submit(shard, RaiseLevel { validate_only: true, ..raise }), shard.nodes().level()),
        (Ok(()), BASE_LEVEL)
    );
    assert_eq!((submit(shard, raise), successor(shard).nodes().level()), (Ok(()), MAX_LEVEL));
    assert_eq!(submit(shard, old(30, false)), Err(LevelError::BelowCluster(MAX_LEVEL)));
    assert_eq!(
        submit(shard, RaiseLevel { level: BASE_LEVEL, ..raise }),
        Err(LevelError::BelowCluster(MAX_LEVEL))
    );
}

#[test]
fn c_37_a_leader_raises_a_lower_level_to_the_base_although_crashed_nodes_are_still_live() {
    for level in 1..BASE_LEVEL {
        let shard = &mut Shard::new(Settings::default());
        for port in [10, 20] {
            submit(shard, RegisterNode { max_level: level, ..registration(port, port == 10) }).unwrap();
        }
        let shard = &mut successor(shard);
        assert_eq!((shard.nodes().level(), shard.nodes().live().count()), (level, 2));
        let settings = SharedSettings { version: 0, values: vec![("num.partitions".into(), "3".into())] };
        submit(shard, DeclareSettings(address(30), settings.clone()));
        submit(shard, registration(30, true)).unwrap();
        let shard = successor(shard);
        assert_eq!((shard.nodes().level(), shard.nodes().accepted_settings()), (BASE_LEVEL, &[settings][..]));
    }
}

#[test]
fn c_23_c_24_c_30_a_closed_number_stays_closed_and_is_never_handed_out_again() {
    let shard = &mut Shard::new(Settings::default());
    submit(shard, registration(10, true)).unwrap();
    let first = submit(shard, ReserveObjects).unwrap();
    let second = submit(shard, ReserveObjects).unwrap();
    let probes = [4, 5, first.end - 1, second.start, second.end];
    let is_open = |shard: &Shard| probes.map(|object| shard.nodes().is_open(object));
    for remaining in [5..first.end, 3..first.end, second.end..second.end, second.clone()] {
        submit(shard, CloseObjects { remaining });
    }
    assert_eq!(is_open(shard), [false, true, true, false, false]);
    assert_eq!(
        probes.map(|object| shard.needed_objects().contains(object)),
        [false, true, true, false, true]
    );

    let shard = &mut successor(shard);
    assert_eq!(is_open(shard), [false; 5]);
    assert_eq!(submit(shard, ReserveObjects).unwrap().start, second.end);
}
