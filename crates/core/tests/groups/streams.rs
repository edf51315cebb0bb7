//! Streams groups: timers, restarts, and groups with several tasks. Conformance scripts have the rest.

use crate::groups::world::{World, kind};
use ottla_core::groups::{
    GroupState, MembershipError, OwnedTasks, StatusCode, StreamsHeartbeat, StreamsRequest, StreamsResponse,
};
use ottla_types::Millis;
use ottla_types::record::{InternalTopic, Subtopology, Topology};
use proptest::prelude::*;
use std::collections::{BTreeMap, BTreeSet};

const SETTINGS: [(&str, &str); 3] = [
    ("group.streams.assignment.interval.ms", "0"),
    ("group.streams.initial.rebalance.delay.ms", "0"),
    ("group.streams.num.standby.replicas", "1"),
];

fn beat(member_id: &str, member_epoch: i32) -> StreamsRequest {
    StreamsRequest {
        group_id: "g".to_owned(),
        member_id: member_id.to_owned(),
        member_epoch,
        ..Default::default()
    }
}

/// The topology has ten stateful tasks. The first letter of a member id names its process.
fn join(member_id: &str) -> StreamsRequest {
    let changelogs = vec![InternalTopic { name: "other".to_owned(), ..Default::default() }];
    let subtopologies =
        vec![Subtopology { sources: vec!["topic".to_owned()], changelogs, ..Default::default() }];
    StreamsRequest {
        topology: Some(Topology { epoch: 0, subtopologies }),
        process_id: Some(member_id[..1].to_owned()),
        rebalance_timeout: Some(Millis(20_000)),
        owned: Some(OwnedTasks::default()),
        ..beat(member_id, 0)
    }
}

impl World {
    fn stream(&mut self, request: StreamsRequest) -> Result<StreamsResponse, MembershipError> {
        kind(self.ask(StreamsHeartbeat(Box::new(request))))
    }
}

#[test]
fn g_158_g_164_timers_start_again_after_a_restart_and_a_shutdown_request_is_lost() {
    let mut world = World::with(&SETTINGS);
    world.stream(StreamsRequest { requests_shutdown: true, ..join("a") }).unwrap();
    assert_eq!(world.stream(join("b")).unwrap().statuses[0].0, StatusCode::ShutdownApplication);
    world.stream(beat("a", 2)).unwrap();
    world.pass(19_999);
    world.restart();
    world.pass(19_999);
    assert_eq!(world.stream(beat("a", 2)).unwrap().statuses, []);
    world.pass(1);
    assert_eq!(world.stream(beat("a", 2)), Err(MembershipError::UnknownMember));
    world.pass(25_000);
    assert_eq!(world.stream(beat("b", 3)), Err(MembershipError::UnknownMember));
}

#[test]
fn g_160_a_member_has_no_claim_to_a_task_of_its_target_that_it_has_not_received() {
    let mut world = World::with(&SETTINGS[..2]);
    let [mut a, mut b, mut c] = [(); 3].map(|()| StreamThread::default());
    b.beat(&mut world, "b", true);
    // The target of c is 5 to 9, but b has not revoked these yet when a joins.
    c.beat(&mut world, "c", true);
    a.beat(&mut world, "a", true);
    for _ in 0..3 {
        b.beat(&mut world, "b", true);
        a.beat(&mut world, "a", true);
        c.beat(&mut world, "c", true);
    }
    let partitions = |thread: &StreamThread| thread.tasks().iter().map(|task| task.0).collect::<Vec<_>>();
    assert_eq!([a, b, c].each_ref().map(partitions), [vec![4, 6, 8], vec![0, 1, 2, 3], vec![5, 7, 9]]);
}

#[test]
fn g_157_a_repartition_topic_gets_the_largest_count_of_its_writers() {
    let internal = |name: &str, partitions| {
        vec![InternalTopic { name: name.to_owned(), partitions, ..Default::default() }]
    };
    let part = |id: &str, repartition_sources, sinks: &[&str]| Subtopology {
        id: id.to_owned(),
        repartition_sources,
        repartition_sinks: sinks.iter().map(ToString::to_string).collect(),
        ..Default::default()
    };
    let subtopologies = vec![
        Subtopology { sources: vec!["topic".to_owned()], ..part("0", vec![], &["both", "fixed"]) },
        Subtopology { changelogs: internal("state", 0), ..part("1", internal("both", 0), &["both"]) },
        part("2", internal("fixed", 12), &["both"]),
    ];
    let response = World::new()
        .stream(StreamsRequest { topology: Some(Topology { epoch: 0, subtopologies }), ..join("a") })
        .unwrap();
    let counts: Vec<_> =
        response.missing_topics.iter().map(|topic| (&*topic.name, topic.partitions)).collect();
    assert_eq!(counts, [("both", 12), ("state", 12), ("fixed", 12)]);
}

/// A client: its epoch, its last assignment, and the tasks that it has not confirmed to have closed.
#[derive(Default)]
struct StreamThread {
    epoch: i32,
    assigned: OwnedTasks,
    /// Partition numbers, each with whether the task is a standby.
    open: BTreeSet<(i32, bool)>,
}

impl StreamThread {
    fn beat(&mut self, world: &mut World, id: &str, confirms: bool) {
        let owned = confirms.then(|| self.assigned.clone());
        let response = world
            .stream(if self.epoch == 0 { join(id) } else { StreamsRequest { owned, ..beat(id, self.epoch) } })
            .unwrap();
        if confirms {
            self.open = self.tasks();
        }
        self.epoch = response.member_epoch;
        self.assigned = response.tasks.unwrap_or(self.assigned.clone());
        self.open.extend(self.tasks());
    }

    fn tasks(&self) -> BTreeSet<(i32, bool)> {
        let roles = [(&self.assigned.active, false), (&self.assigned.standby, true)].into_iter();
        roles
            .flat_map(|(list, role)| {
                list.iter().flat_map(|(_, partitions)| partitions).map(move |partition| (*partition, role))
            })
            .collect()
    }
}

fn run(steps: &[(String, u8)]) {
    let mut world = World::with(&SETTINGS);
    let mut threads: BTreeMap<&str, StreamThread> = BTreeMap::new();
    for (id, action) in steps {
        match action {
            0 => world.restart(),
            1 if threads.remove(&**id).is_some() => drop(world.stream(beat(id, -1)).unwrap()),
            _ => threads.entry(id).or_default().beat(&mut world, id, action % 2 == 0),
        }
        let mut active = BTreeSet::new();
        let mut in_process = BTreeMap::new();
        for (id, &(partition, is_standby)) in
            threads.iter().flat_map(|(id, thread)| thread.open.iter().map(move |task| (id, task)))
        {
            assert!(is_standby || active.insert(partition), "task {partition} is active twice");
            assert_eq!(
                *in_process.entry((&id[..1], partition)).or_insert(id),
                id,
                "a process has task {partition} twice"
            );
        }
    }
    threads.entry("a1").or_default();
    for _ in 0..4 {
        threads.iter_mut().for_each(|(id, thread)| thread.beat(&mut world, id, true));
    }
    assert_eq!(world.shard.groups().streams("g").unwrap().listing().state, GroupState::Stable);
    assert_eq!(
        threads.values().flat_map(StreamThread::tasks).filter(|(_, is_standby)| !is_standby).count(),
        10
    );
}

proptest! {
    #[test]
    fn g_158_g_181_g_182_no_task_is_active_twice_or_twice_in_a_process(
        steps in prop::collection::vec(("[abc][12]", 0..10u8), 1..80),
    ) {
        run(&steps);
    }
}
