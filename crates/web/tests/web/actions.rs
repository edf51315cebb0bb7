//! Changes through the pages: only after a confirmation, only what it showed, and never while they are read-only.

use crate::web::aborts::{fields, post};
use crate::web::world::{Answer, HOSTILE, HOSTILE_IN_QUERY, World, column, record};
use axum::http::StatusCode;
use ottla_core::groups::ConsumerHeartbeat;
use ottla_core::groups::share::SetStartOffsets;
use ottla_types::{Millis, Offset};
use serde_json::json;

/// Posts fields with a valid token.
async fn submit(world: &World, path: &str, input: &[(&str, &str)]) -> Answer {
    let mut form =
        vec![("token".to_owned(), world.json("/frames").await["token"].as_str().unwrap().to_owned())];
    form.extend(input.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned())));
    post(world, path, &form, &[]).await
}

pub(crate) async fn review(world: &World, action: &str, input: &[(&str, &str)]) -> Answer {
    let answer = submit(world, &format!("/actions/{action}"), input).await;
    assert!(!answer.text.contains("<script>alert"));
    answer
}

pub(crate) async fn confirm(world: &World, confirmation: &Answer) -> StatusCode {
    assert_eq!(confirmation.status, StatusCode::OK, "{}", confirmation.text);
    send(world, confirmation).await.status
}

/// Sends the form of a confirmation page.
pub(crate) async fn send(world: &World, confirmation: &Answer) -> Answer {
    post(world, &confirmation.address, &fields(&confirmation.text), &[]).await
}

pub(crate) async fn act(world: &World, action: &str, input: &[(&str, &str)]) {
    assert_eq!(confirm(world, &review(world, action, input).await).await, StatusCode::SEE_OTHER, "{action}");
}

/// A share group at the start of partition 0 of "letters".
pub(crate) async fn share_group(world: &World, id: &str) {
    let at =
        world.host.read(|shard, _| shard.catalog().partition_named("letters", 0)).await.unwrap().unwrap();
    let start = SetStartOffsets { group_id: id.to_owned(), starts: vec![(at, Offset(0))], is_reset: true };
    world.host.submit(start).await.unwrap().unwrap();
}

#[tokio::test]
async fn a_topic_is_created_only_by_the_confirmation_from_this_site() {
    let world = World::new().await;
    let page = review(
        &world,
        "create-topic",
        &[("name", "t"), ("partitions", "3"), ("configs", "retention.ms=5000\r\n")],
    )
    .await;
    let form = fields(&page.text);
    assert_eq!(post(&world, &page.address, &form[1..], &[]).await.status, StatusCode::FORBIDDEN);
    let foreign = [("sec-fetch-site", "cross-site")];
    assert_eq!(post(&world, &page.address, &form, &foreign).await.status, StatusCode::FORBIDDEN);
    assert_eq!(world.get("/topics/t").await.status, StatusCode::NOT_FOUND);
    assert_eq!(confirm(&world, &page).await, StatusCode::SEE_OTHER);
    let topic = world.json("/topics/t").await;
    assert_eq!(column(&topic["partitions"], "partition"), json!([0, 1, 2]));
    assert_eq!(topic["configs"], json!({"retention.ms": "5000"}));
    act(&world, "configure-topic?topic=t&key=retention.ms", &[("value", "5000"), ("inherit", "on")]).await;
    assert_eq!(world.json("/topics/t").await["configs"], json!({}));
}

#[tokio::test]
async fn bad_input_is_named() {
    let world = World::new().await;
    world.create("t", 2).await;
    for (action, field, why) in [
        ("create-topic", ("name", HOSTILE), "INVALID_TOPIC_EXCEPTION"),
        ("create-topic", ("name", "t"), "TOPIC_ALREADY_EXISTS"),
        ("configure-topic?topic=t&key=retention.ms", ("value", "soon"), "INVALID_CONFIG"),
        ("add-partitions?topic=t", ("partitions", "1"), "INVALID_PARTITIONS"),
        ("publish?topic=t", ("partition", "2"), "partitions 0 to 1, not 2"),
        ("publish?topic=t", ("headers", "trace"), "is not in the form name=value"),
        ("delete-records?topic=t", ("offset", "9"), "beyond the end offset of partition 0"),
        ("reset-offsets?group=typo", ("to", "latest"), "There is no group"),
        ("create-topic", ("confirmation", "{}"), "no field signature"),
    ] {
        let answer = review(&world, action, &[field, ("key", ""), ("value", "")]).await;
        assert!(answer.status.is_client_error() && answer.text.contains(why), "{action}: {}", answer.text);
    }
}

#[tokio::test]
async fn a_published_tombstone_follows_the_record_of_a_client_with_the_same_key() {
    let world = World::new().await;
    world.create("t", 50).await;
    world.producer(None).await.send("t", None, vec![record(HOSTILE, "v")]).await.unwrap();
    act(&world, "publish?topic=t", &[("key", HOSTILE), ("value", ""), ("tombstone", "on")]).await;
    let records = &world.json("/topics/t/messages").await["records"];
    assert_eq!((column(records, "offset"), &records[0]["value"]), (json!([1, 0]), &json!(null)));
}

#[tokio::test]
async fn deletions_spare_what_the_confirmation_did_not_show() {
    let world = World::new().await;
    world.create("letters", 1).await;
    world.append(0, 0..3, "old").await;
    let records = review(&world, "delete-records?topic=letters", &[]).await;
    let topic = world.get("/actions/delete-topic?topic=letters").await;
    let other_tabs =
        [review(&world, "delete-records?topic=letters", &[]).await, world.get(&topic.address).await];
    world.append(0, 3..4, "new").await;
    assert_eq!(confirm(&world, &records).await, StatusCode::SEE_OTHER);
    assert_eq!(column(&world.json("/topics/letters/messages").await["records"], "offset"), json!([3]));
    assert_eq!(confirm(&world, &topic).await, StatusCode::SEE_OTHER);
    world.create("letters", 1).await;
    for _ in 0..3 {
        act(&world, "publish?topic=letters", &[("key", ""), ("value", "v")]).await;
    }
    for (repeat, stale) in [records, topic].iter().zip(&other_tabs) {
        assert_eq!(
            [confirm(&world, repeat).await, confirm(&world, stale).await],
            [StatusCode::SEE_OTHER, StatusCode::CONFLICT]
        );
    }
    assert_eq!(world.json("/topics/letters/messages").await["found"], 3);
}

#[tokio::test]
async fn offsets_are_reset_within_the_partition_and_only_without_members() {
    let world = World::new().await;
    world.create("letters", 2).await;
    world.append(0, (0..10).map(|second| second * 1000), "v").await;
    world.commit(HOSTILE, 0, 5).await;
    let action = format!("reset-offsets?group={HOSTILE_IN_QUERY}");
    for (to, value, offset) in [
        ("shift", "-2", 3),
        ("offset", "99999", 10),
        ("time", "1970-01-01 00:00:04", 4),
        ("latest", "", 10),
        ("earliest", "", 0),
        ("time", "2000-01-01", 10),
    ] {
        act(&world, &action, &[("to", to), ("value", value), ("partition", "0")]).await;
        let group = world.json(&format!("/group?id={HOSTILE_IN_QUERY}")).await;
        assert_eq!(column(&group["offsets"], "offset"), json!([offset, null]), "{to} {value}");
    }
    let earlier = review(&world, &action, &[("to", "earliest")]).await;
    join(&world, HOSTILE).await;
    assert_eq!(confirm(&world, &earlier).await, StatusCode::CONFLICT);
    assert!(review(&world, &action, &[("to", "earliest")]).await.text.contains("stop its consumers first"));

    share_group(&world, "queue").await;
    act(&world, "reset-offsets?group=queue", &[("to", "offset"), ("value", "7")]).await;
    assert_eq!(world.json("/group?id=queue").await["lag"], 3);
}

/// A member that subscribes to "letters" joins a consumer group.
pub(crate) async fn join(world: &World, group: &str) {
    let join = ConsumerHeartbeat {
        group_id: group.to_owned(),
        member_id: "m".to_owned(),
        topics: Some(vec!["letters".to_owned()]),
        rebalance_timeout: Some(Millis(60_000)),
        ..Default::default()
    };
    world.host.submit(join).await.unwrap().unwrap();
}

#[tokio::test]
async fn the_switch_and_a_missing_login_refuse_every_change_even_with_the_token() {
    let authorizer = [
        ("authorizer.class.name", "org.apache.kafka.metadata.authorizer.StandardAuthorizer"),
        ("allow.everyone.if.no.acl.found", "true"),
        ("ottla.http.anonymous.read", "true"),
    ];
    for (world, why) in [
        (World::with(&[], true).await, "--http-read-only"),
        (World::with(&authorizer, false).await, "authorizer"),
    ] {
        for path in ["/actions/create-topic", "/transaction/abort", "/frames"] {
            let answer = submit(&world, path, &[("name", "t"), ("do", "start")]).await;
            assert!(answer.status == StatusCode::FORBIDDEN && answer.text.contains(why), "{path}");
        }
        assert_eq!(world.get("/topics/t").await.status, StatusCode::NOT_FOUND);
        world.create("letters", 1).await;
        world.commit("g", 0, 0).await;
        for path in [
            "/topics",
            "/topics/letters",
            "/topics/letters/config",
            "/topics/letters/messages",
            "/group?id=g",
            "/frames",
        ] {
            let page = world.page(path).await;
            assert!(!page.contains("/actions/") && !page.contains("method=\"post\""), "{path}");
        }
    }
}
