//! The memory limit of the stored state, against what the state really allocates.
#![cfg(test)]

mod finished;
mod index;
mod state;

use ottla_core::catalog::{CreateTopics, DeleteTopics, NewTopic, TopicError, TopicRef};
use ottla_core::groups::share::ShareHeartbeat;
use ottla_core::groups::{DeleteGroups, member_epoch};
use ottla_test_support::allocations::retained_by;
use ottla_types::TopicId;
use state::{KINDS, Node, PARTITIONS, TOPIC, name};

const SMALL: [(&str, &str); 1] = [("ottla.memory.limit.bytes", "134217728")];

fn limit(node: &Node) -> usize {
    node.shard.catalog().settings().memory.state
}

fn used(node: &Node) -> usize {
    node.shard.state_bytes().total()
}

/// A name without digits, as a person might choose it.
fn unrelated_name(number: usize) -> String {
    number.to_string().bytes().map(|digit| char::from(digit - b'0' + b'a')).collect()
}

/// Commits offsets under new group ids until that is refused; returns how many groups there are.
fn fill(node: &mut Node) -> usize {
    (0..).take_while(|number| node.commit(&unrelated_name(*number), TOPIC, PARTITIONS, 4000)).count()
}

#[test]
fn the_estimate_of_each_kind_of_state_covers_what_it_allocates() {
    let mut wrong = Vec::new();
    for (title, add) in KINDS {
        let (node, bytes) = retained_by(|| {
            let mut node = Node::new(&[]).with_topic();
            (0..500).for_each(|number| assert!(add(&mut node, &name(number)), "{title}"));
            node
        });
        // The broker has a second copy of some kinds.
        if !(bytes..8 * bytes).contains(&used(&node)) {
            wrong.push(format!("{title}: {bytes} bytes allocated, {} estimated", used(&node)));
        }
    }
    assert!(wrong.is_empty(), "{wrong:#?}");
}

#[test]
fn each_kind_of_state_ends_at_the_limit() {
    for (title, add) in KINDS {
        let mut node = Node::new(&SMALL).with_topic();
        let ceiling = limit(&node) + limit(&node) / 4;
        let ballast = i32::try_from((limit(&node) - (1 << 20)) / 1024).unwrap();
        assert!(node.create_topic("ballast", ballast));
        let count = (0..20_000).take_while(|number| add(&mut node, &unrelated_name(*number))).count();
        assert!((50..20_000).contains(&count), "{title}: {count}");
        assert!(used(&node) <= ceiling + (64 << 10), "{title}: {} of {ceiling}", used(&node));
        assert_eq!(node.shard.memory_refusals(), 1, "{title}");
    }
}

#[test]
fn at_the_limit_what_exists_keeps_working_and_deletions_make_room() {
    let mut node = Node::new(&SMALL).with_topic();
    let end = node.begin("shop", TOPIC, 1, "readers").unwrap();
    node.ask(end).unwrap();
    let groups = fill(&mut node);
    assert!(!node.create_topic("new", 100) && !node.join_share("new", TOPIC));
    assert!(node.commit(&unrelated_name(0), TOPIC, PARTITIONS, 4000));
    assert!(node.commit("readers", TOPIC, PARTITIONS, 100));
    assert!(node.join_consumer("readers", "member") && node.join_classic(&unrelated_name(1), "member", 100));
    let end = node.begin("shop", TOPIC, PARTITIONS, &unrelated_name(2)).unwrap();
    node.ask(end).unwrap();
    let results = node.ask(DeleteGroups { groups: (3..groups).map(unrelated_name).collect() });
    assert!(results.iter().all(Result::is_ok));
    assert!(node.create_topic("new", 100) && node.join_share("new", TOPIC));
}

#[test]
fn a_state_above_the_limit_opens_and_works() {
    let mut large = Node::new(&[]);
    large.log = Some(Vec::new());
    let mut large = large.with_topic();
    assert!(large.create_topic("large", 60_000) && large.commit("readers", TOPIC, 1, 0));
    let mut node = Node::new(&SMALL);
    large.log.take().unwrap().iter().for_each(|record| node.apply(record));
    assert_eq!(node.shard.state_bytes(), large.shard.state_bytes());
    assert!(used(&node) > 2 * limit(&node));
    assert!(node.commit("readers", TOPIC, PARTITIONS, 0) && node.join_consumer("readers", "member"));
    assert!(!node.commit("new", TOPIC, 1, 0));
    assert!(node.ask(DeleteTopics { topics: vec![TopicRef::Name("large".to_owned())] })[0].is_ok());
    assert!(node.commit("new", TOPIC, 1, 0));
}

#[test]
fn deleting_everything_returns_its_bytes() {
    let mut node = Node::new(&[]).with_topic();
    assert!(node.commit("a", TOPIC, PARTITIONS, 10) && node.join_share("b", TOPIC));
    let end = node.begin("t", TOPIC, PARTITIONS, "a").unwrap();
    node.ask(end).unwrap();
    node.begin("t", TOPIC, PARTITIONS, "c").unwrap();
    leave_share(&mut node, "b");
    assert!(node.ask(DeleteTopics { topics: vec![TopicRef::Name(TOPIC.to_owned())] })[0].is_ok());
    let groups = ["a", "b", "c"].map(str::to_owned).into();
    assert!(node.ask(DeleteGroups { groups }).iter().all(Result::is_ok));
    assert_eq!(used(&node), node.shard.state_bytes().transactions, "{:?}", node.shard.state_bytes());
}

fn leave_share(node: &mut Node, group_id: &str) {
    let leave = ShareHeartbeat {
        group_id: group_id.to_owned(),
        member_id: "member".to_owned(),
        member_epoch: member_epoch::LEAVE,
        ..Default::default()
    };
    node.ask(leave).unwrap();
}

#[test]
fn abandoned_share_groups_do_not_lock_out_other_groups() {
    let mut node = Node::new(&SMALL).with_topic();
    assert!(node.create_topic("queue", 1000));
    let mut groups = 0;
    while node.join_share(&name(groups), "queue") {
        leave_share(&mut node, &name(groups));
        groups += 1;
    }
    assert!((400..1000).contains(&groups), "{groups}");
    assert!(node.shard.state_bytes().cause().to_string().contains("share groups"));
    assert!(node.join_classic("classic", "member", 100) && node.join_consumer("consumer", "member"));
    assert!(node.commit("readers", "queue", 1000, 0) && node.create_topic("new", 1000));
    assert!(node.join_share("workers", "queue") && node.join_share(&name(0), "queue"));
}

#[test]
fn abandoned_consumer_groups_do_not_lock_out_other_groups() {
    let mut node = Node::new(&SMALL).with_topic();
    let groups = (0..).take_while(|number| node.commit(&name(*number), TOPIC, PARTITIONS, 1000)).count();
    assert!(used(&node) > limit(&node) / 4 * 3);
    assert!(!node.join_consumer(&name(groups), "member") && node.join_consumer(&name(0), "member"));
    assert!(node.join_classic("classic", "member", 100) && node.join_share("workers", TOPIC));
    assert!(node.commit("readers", TOPIC, PARTITIONS, 0) && node.create_topic("new", 1000));
}

#[test]
fn a_refused_topic_names_what_takes_the_memory() {
    let mut node = Node::new(&SMALL).with_topic();
    fill(&mut node);
    let refusal = node.try_create_topic("new", 1000).unwrap_err().to_string();
    assert!(refusal.contains("its largest part is groups and their offsets"), "{refusal}");
}

#[test]
fn one_request_creates_a_bounded_number_of_partitions() {
    let topic = |number: u8| NewTopic {
        name: name(number.into()),
        id: TopicId([number + 1; 16]),
        partitions: 100_000,
        replication_factor: 1,
        assignments: Vec::new(),
        configs: Default::default(),
    };
    let results =
        Node::new(&[]).ask(CreateTopics { topics: (0..50).map(topic).collect(), validate_only: false });
    assert!(results[0].is_ok());
    assert!(results[1..].iter().all(|result| *result == Err(TopicError::TooManyPartitions(100_000))));
}

#[test]
fn an_explicit_limit_for_groups_refuses_members_of_every_kind() {
    const LIMIT: usize = 100_000;
    type Join = fn(&mut Node, &str) -> bool;
    let kinds: [(&str, Join); 4] = [
        ("classic", |node, group| node.join_classic(group, "member", 1000)),
        ("consumer", |node, group| node.join_consumer(group, "member")),
        ("share", |node, group| node.join_share(group, TOPIC)),
        ("streams", |node, group| node.join_streams(group, "member")),
    ];
    for (kind, join) in kinds {
        let admitted = |settings: &[(&str, &str)]| {
            let mut node = Node::new(settings).with_topic();
            (0..500).take_while(|number| join(&mut node, &name(*number))).count()
        };
        assert_eq!(admitted(&[]), 500, "{kind} without the limit");
        let with_limit = admitted(&[("ottla.group.bytes", &LIMIT.to_string())]);
        assert!((5..200).contains(&with_limit), "{kind}: {with_limit}");
    }
}

#[test]
fn groups_without_members_do_not_use_up_the_limit_for_groups() {
    let mut node = Node::new(&[("ottla.group.bytes", "100000")]).with_topic();
    for number in 0..500 {
        assert!(node.commit(&name(number), TOPIC, PARTITIONS, 10));
        assert!(node.join_share(&name(500 + number), TOPIC), "{number}");
        leave_share(&mut node, &name(500 + number));
    }
    assert!(node.join_classic("small", "member", 60_000));
    assert!(!node.join_classic("second", "member", 60_000));
}
