//! What the ACLs allow a user of the console: every route, and every name on every page.

use crate::web::actions::share_group;
use crate::web::secured::{LOCAL, Visitor, acl, add_acls, administer, secured};
use crate::web::world::{World, column, record};
use axum::http::{Method, StatusCode, header};
use ottla_broker::{LocalUser, answer_locally};
use ottla_client::{GroupOffset, Membership, Producer};
use ottla_core::catalog::{AlterConfigs, ConfigChange, ConfigOp, ConfigTarget};
use ottla_core::groups::share::SetStartOffsets;
use ottla_core::groups::{ConsumerHeartbeat, StreamsHeartbeat, StreamsRequest};
use ottla_types::acl::Operation::{self, Alter, Describe, Read, Write};
use ottla_types::acl::ResourceType::{Cluster, Group, Topic, TransactionalId};
use ottla_types::record::{Subtopology, Topology};
use ottla_types::{Millis, Offset};
use ottla_web::{Right, Route, all_routes};
use ottla_wire::messages::create_acls_request::AclCreation;
use ottla_wire::messages::offset_commit_request::{OffsetCommitRequestPartition, OffsetCommitRequestTopic};
use ottla_wire::messages::{GetTelemetrySubscriptionsRequest, OffsetCommitRequest, PushTelemetryRequest};
use serde_json::json;

/// Is part of every name and record that alice may not see, and is the name of a topic, a group and a transactional id.
const HIDDEN: &str = "classified";
/// The groups that alice may describe. The first is also the name of her topic and of her transactional id.
const OWN: [&str; 4] = ["letters", "consumers", "queue", "streams"];

/// A broker in which the resources of alice and hidden ones are entangled in every way that a page shows.
async fn entangled() -> (World, [Producer; 2]) {
    let world = secured(&[]).await;
    world.context.trace().start(100);
    for name in ["letters", HIDDEN] {
        world.create(name, 1).await;
        world.producer(None).await.send(name, Some(0), vec![record(name, name)]).await.unwrap();
    }
    for group in ["letters", HIDDEN] {
        commit_both_topics(&world, group).await;
    }
    let transactions = [open_transaction(&world, HIDDEN).await, open_transaction(&world, "letters").await];
    join_groups(&world).await;
    let groups = OWN.map(|group| acl(Operation::All, Group, group));
    let others = [Topic, TransactionalId].map(|kind| acl(Operation::All, kind, "letters"));
    add_acls(&world, groups.into_iter().chain(others)).await;
    (world, transactions)
}

async fn commit_both_topics(world: &World, group: &str) {
    let topics = ["letters", HIDDEN].map(|name| OffsetCommitRequestTopic {
        name: name.into(),
        partitions: vec![OffsetCommitRequestPartition::default()],
        ..Default::default()
    });
    administer(
        world,
        OffsetCommitRequest { group_id: group.into(), topics: topics.into(), ..Default::default() },
        9,
    )
    .await;
}

async fn open_transaction(world: &World, id: &str) -> Producer {
    let mut producer = world.producer(Some(id)).await;
    producer.begin().await.unwrap();
    for name in ["letters", HIDDEN] {
        producer.send(name, Some(0), vec![record(name, name)]).await.unwrap();
        let offsets =
            ["letters", HIDDEN].map(|topic| GroupOffset { topic: topic.to_owned(), partition: 0, offset: 1 });
        producer.send_offsets(&Membership::outside(name), &offsets).await.unwrap();
    }
    producer
}

async fn join_groups(world: &World) {
    let topics = ["letters", HIDDEN, "classified-missing"].map(str::to_owned).to_vec();
    let consumer = ConsumerHeartbeat {
        group_id: "consumers".to_owned(),
        member_id: "m".to_owned(),
        topics: Some(topics.clone()),
        rebalance_timeout: Some(Millis(600_000)),
        ..Default::default()
    };
    world.host.submit(consumer).await.unwrap().unwrap();
    let subtopologies = vec![Subtopology { sources: topics, ..Default::default() }];
    let thread = StreamsRequest {
        group_id: "streams".to_owned(),
        member_id: "m".to_owned(),
        topology: Some(Topology { epoch: 0, subtopologies }),
        ..Default::default()
    };
    world.host.submit(StreamsHeartbeat(Box::new(thread))).await.unwrap().unwrap();
    share_group(world, "queue").await;
    let at = world.host.read(|shard, _| shard.catalog().partition_named(HIDDEN, 0)).await.unwrap().unwrap();
    let start =
        SetStartOffsets { group_id: "queue".to_owned(), starts: vec![(at, Offset(0))], is_reset: true };
    world.host.submit(start).await.unwrap().unwrap();
}

/// The address of a route for the topic, the group and the transactional id with this name.
fn address(route: &Route, name: &str) -> String {
    let parameters = [
        ("{topic}", name),
        ("{partition}", "0"),
        ("{offset}", "0"),
        ("{field}", "value"),
        ("{*name}", "index.html"),
    ];
    let path = parameters.iter().fold(route.path.clone(), |path, (from, to)| path.replace(from, to));
    assert!(!path.contains('{'), "give the parameter of {path} a value");
    let key = if path.starts_with("/actions/") { "&key=retention.ms" } else { "" };
    format!("{path}?topic={name}&group={name}&id={name}&subject={name}-value{key}")
}

fn paths(is_wanted: impl Fn(Right) -> bool) -> String {
    let mut paths: Vec<_> =
        all_routes().into_iter().filter(|route| is_wanted(route.right)).map(|route| route.path).collect();
    paths.dedup();
    paths.join(" ")
}

#[test]
fn these_routes_and_no_others_need_no_right() {
    assert_eq!(
        paths(|right| right == Right::Public),
        "/health /ready /leader /style.css /site.css /site.js /console.js /icon.svg /login"
    );
    assert_eq!(
        paths(|right| right == Right::Login),
        "/logout /decode /reference /reference/ /reference/{*name}"
    );
    assert_eq!(
        paths(|right| right == Right::Filtered),
        "/ /api/v1/ /topics /api/v1/topics /history /api/v1/history /schemas /api/v1/schemas /groups /api/v1/groups /transactions /api/v1/transactions \
         /findings /api/v1/findings"
    );
}

#[tokio::test]
async fn s_17_every_route_refuses_a_request_without_a_login() {
    let (world, _open) = entangled().await;
    let script = Visitor::new(&world);
    let guessed = Visitor::new(&world).with_basic("admin", "wrong");
    let browser = Visitor::new(&world).with("accept", "text/html").with("cookie", "ottla-session-9080=0");
    for route in all_routes().iter().filter(|route| route.right != Right::Public) {
        let address = address(route, HIDDEN);
        let head = (route.method == Method::GET).then_some(Method::HEAD);
        for method in head.into_iter().chain([route.method.clone()]) {
            for visitor in [&script, &guessed] {
                let answer = visitor.send(method.clone(), &address, &[]).await;
                assert!(
                    answer.status == StatusCode::UNAUTHORIZED && !answer.text.contains(HIDDEN),
                    "{route:?}"
                );
            }
            let answer = browser.send(method, &address, &[]).await;
            assert!(answer.headers[header::LOCATION].to_str().unwrap().starts_with("/login?"), "{route:?}");
        }
    }
}

#[tokio::test]
async fn s_17_every_route_refuses_a_user_without_rights() {
    let (world, _open) = entangled().await;
    let admin = Visitor::logged_in(&world, "admin").await;
    let eve = Visitor::logged_in(&world, "eve").await;
    let before = admin.json("/topics/classified").await["partitions"][0]["end"].clone();
    let needs_right = |route: &&Route| !matches!(route.right, Right::Public | Right::Login);
    for route in all_routes().iter().filter(needs_right) {
        if route.right == Right::Filtered {
            let page = eve.get(&route.path).await;
            let shows_any = OWN.iter().chain(&[HIDDEN]).any(|name| page.text.contains(&format!("{name}\"")));
            assert!(page.status == StatusCode::OK && !shows_any, "{route:?}: {}", page.text);
            continue;
        }
        for name in [HIDDEN, "absent"] {
            let answer = eve.send(route.method.clone(), &address(route, name), &[("do", "stop")]).await;
            let names_the_cause =
                [" permission on ", "_AUTHORIZATION_FAILED"].map(|why| answer.text.contains(why));
            assert_eq!(answer.status, StatusCode::FORBIDDEN, "{route:?}: {}", answer.text);
            assert!(names_the_cause.contains(&true), "{route:?}: {}", answer.text);
        }
        let status = admin.send(route.method.clone(), &address(route, HIDDEN), &[]).await.status;
        assert!(![401, 403].contains(&status.as_u16()), "{route:?} refuses a super user");
    }
    assert_eq!(admin.json("/topics/classified").await["partitions"][0]["end"], before);
    assert_eq!(admin.json("/transaction?id=classified").await["open"], true);
    let totals = eve.json("/").await;
    assert!(totals["state"].as_object().unwrap().values().all(|total| total == 0), "{totals}");
    assert_eq!([&totals["data"], &totals["apis"], &totals["charts"]], [&json!(null), &json!([]), &json!([])]);
}

#[tokio::test]
async fn no_page_of_a_user_names_what_the_user_may_not_describe() {
    let (world, _open) = entangled().await;
    let admin = Visitor::logged_in(&world, "admin").await;
    let alice = Visitor::logged_in(&world, "alice").await;
    let mut named_to_admin = Vec::new();
    let reset = [("to", "earliest")];
    for route in all_routes().iter().filter(|route| !matches!(route.right, Right::Public | Right::Login)) {
        for address in OWN.map(|name| address(route, name)) {
            let page = alice.send(route.method.clone(), &address, &reset).await.text;
            assert!(!page.contains(HIDDEN), "{address}: {page}");
            if admin.send(route.method.clone(), &address, &reset).await.text.contains(HIDDEN) {
                named_to_admin.push(address.split('&').next().unwrap().to_owned());
            }
        }
    }
    let entangled = ["/topics", "/topics/letters", "/groups", "/group", "/transactions", "/transaction"];
    let entangled =
        entangled.iter().chain(&["/actions/reset-offsets"]).map(|path| format!("{path}?topic=letters"));
    for address in entangled.chain(OWN.map(|group| format!("/api/v1/group?topic={group}"))) {
        assert!(named_to_admin.contains(&address), "{address} has nothing to hide");
    }
    let id = admin.json("/topics/classified").await["id"].as_str().unwrap().to_owned();
    for search in [format!("/topics?q={id}"), "/topics?q=class".to_owned()] {
        assert_eq!(alice.json(&search).await["topics"], json!([]));
    }
    assert_eq!(alice.status("/topics/classified/0/0/value?topic=letters").await, 403);
    assert_eq!(alice.get("/topics/letters/0/0/value").await.text, "letters");
}

#[tokio::test]
async fn totals_count_only_what_the_user_may_describe() {
    let (world, _open) = entangled().await;
    for (user, totals, lag, charts) in
        [("admin", [2, 6, 5, 2], 6, [3, 2, 1]), ("alice", [1, 3, 4, 1], 3, [2, 0, 0])]
    {
        let visitor = Visitor::logged_in(&world, user).await;
        let state = visitor.json("/").await["state"].clone();
        assert_eq!(
            ["topics", "records", "groups", "open_transactions"].map(|name| &state[name]),
            totals.map(|total| json!(total)).each_ref()
        );
        assert_eq!(column(&visitor.json("/groups?q=letters").await["groups"], "lag"), json!([lag]));
        assert_eq!(visitor.json("/group?id=letters").await["lag"], lag);
        for (path, count) in ["/topics/letters", "/group?id=letters", "/transactions"].into_iter().zip(charts)
        {
            assert_eq!(visitor.json(path).await["charts"].as_array().unwrap().len(), count, "{user} {path}");
        }
    }
}

#[tokio::test]
async fn a_hidden_dead_letter_topic_is_not_named() {
    let (world, _open) = entangled().await;
    let ops =
        vec![("errors.deadletterqueue.topic.name".to_owned(), ConfigOp::Set("dlq.classified".to_owned()))];
    let changes = vec![ConfigChange { target: ConfigTarget::Group("queue".to_owned()), replace: false, ops }];
    world.host.submit(AlterConfigs { changes, validate_only: false }).await.unwrap().remove(0).unwrap();
    let page = Visitor::logged_in(&world, "alice").await.get("/group?id=queue").await.text;
    assert!(
        page.contains("do not have permission to describe the dead-letter topic") && !page.contains(HIDDEN)
    );
}

#[tokio::test]
async fn each_right_opens_its_pages_and_buttons_at_once() {
    let world = secured(&[]).await;
    world.context.create_topic("letters", 1, &[("retention.ms", "7777777")]).await.unwrap();
    world.append(0, [1], "dear").await;
    let alice = Visitor::logged_in(&world, "alice").await;
    let links = [
        "/topics/letters/messages",
        "/topics/letters/config",
        "/actions/publish?topic=letters",
        "/actions/delete-topic?topic=letters",
        "/clients",
        "/frames",
    ];
    let grants = [
        acl(Describe, Topic, "letters"),
        acl(Read, Topic, "letters"),
        acl(Operation::DescribeConfigs, Topic, "letters"),
        acl(Write, Topic, "letters"),
        acl(Operation::Delete, Topic, "letters"),
        acl(Describe, Cluster, "kafka-cluster"),
        acl(Alter, Cluster, "kafka-cluster"),
    ];
    for (step, grant) in grants.into_iter().enumerate() {
        add_acls(&world, [grant]).await;
        let page = alice.get("/topics/letters").await.text;
        assert_eq!([page.contains("<h2>Producers"), page.contains("7777777")], [step >= 1, step >= 2]);
        for (index, link) in links.into_iter().enumerate() {
            let is_offered = page.contains(&format!("href=\"{link}\""));
            assert_eq!(
                [is_offered, alice.status(link).await == 200],
                [index < step; 2],
                "step {step}, {link}"
            );
        }
    }
    add_acls(&world, [AclCreation { permission_type: 2, ..acl(Read, Topic, "letters") }]).await;
    assert_eq!(alice.status("/topics/letters/0/0/value").await, 403);
}

#[tokio::test]
async fn a_reset_is_refused_whole_if_the_user_may_not_read_one_of_its_topics() {
    let (world, _open) = entangled().await;
    add_acls(&world, [acl(Describe, Topic, HIDDEN)]).await;
    let alice = Visitor::logged_in(&world, "alice").await;
    for (topic, expected) in [("", 403), ("letters", 200)] {
        let answer =
            alice.post("/actions/reset-offsets?group=letters", &[("to", "latest"), ("topic", topic)]).await;
        assert_eq!(answer.status, expected, "{}", answer.text);
    }
}

#[tokio::test]
async fn a_prefix_lets_a_user_create_its_topics_only() {
    let world = secured(&[]).await;
    add_acls(&world, [AclCreation { resource_pattern_type: 4, ..acl(Operation::Create, Topic, "team-") }])
        .await;
    let alice = Visitor::logged_in(&world, "alice").await;
    for (name, expected) in [("team-a", 200), ("other", 403)] {
        assert_eq!(alice.post("/actions/create-topic", &[("name", name)]).await.status, expected);
    }
}

/// A protobuf field with a length below 128.
fn field(number: u8, content: &[u8]) -> Vec<u8> {
    [&[number << 3 | 2, i8::try_from(content.len()).unwrap().cast_unsigned()], content].concat()
}

#[tokio::test]
async fn the_metrics_of_a_client_name_no_hidden_topic() {
    let world = secured(&[]).await;
    let ops = vec![("metrics".to_owned(), ConfigOp::Set("*".to_owned()))];
    let changes =
        vec![ConfigChange { target: ConfigTarget::ClientMetrics("all".to_owned()), replace: false, ops }];
    world.host.submit(AlterConfigs { changes, validate_only: false }).await.unwrap().remove(0).unwrap();
    let points = ["letters", HIDDEN].map(|topic| {
        let attribute = [field(1, b"topic"), field(2, &field(1, topic.as_bytes()))].concat();
        field(1, &[&[4 << 3 | 1], &1_f64.to_le_bytes()[..], &field(7, &attribute)].concat())
    });
    let gauge = [field(1, b"sent"), field(5, &points.concat())].concat();
    let client = LocalUser::anonymous(&world.context, LOCAL.parse().unwrap());
    let subscription = answer_locally(&client, GetTelemetrySubscriptionsRequest::default(), 0).await.unwrap();
    let push = PushTelemetryRequest {
        client_instance_id: subscription.client_instance_id,
        subscription_id: subscription.subscription_id,
        metrics: field(1, &field(2, &field(2, &gauge))).into(),
        ..Default::default()
    };
    assert_eq!(answer_locally(&client, push, 0).await.unwrap().error_code, 0);
    add_acls(&world, [acl(Describe, Cluster, "kafka-cluster"), acl(Describe, Topic, "letters")]).await;
    for (user, topics) in [("admin", json!([HIDDEN, "letters"])), ("alice", json!(["letters"]))] {
        let page = Visitor::logged_in(&world, user)
            .await
            .json(&format!("/client?id={}", subscription.client_instance_id))
            .await;
        assert_eq!(column(&column(&page["metrics"], "attributes"), "topic"), topics);
    }
}
