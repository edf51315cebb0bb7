//! Lag on the pages, in the charts and in the metrics.

use crate::web::actions::join;
use crate::web::world::{HOSTILE, World, column, open_transaction, record};
use ottla_client::Node;
use ottla_wire::messages::OffsetCommitRequest;
use ottla_wire::messages::offset_commit_request::{OffsetCommitRequestPartition, OffsetCommitRequestTopic};
use serde_json::json;

const SECONDS: &str = r#"ottla_consumergroup_lag_seconds{consumergroup="g",topic="letters",partition="0"}"#;

#[tokio::test]
async fn lag_counts_partitions_without_a_commit_and_names_what_a_transaction_holds_back() {
    let world = World::new().await;
    let _producer = open_transaction(&world).await;
    world.append(0, 0..2, "after the transaction").await;
    world.append(1, 0..20, "v").await;
    world.commit("g", 0, 0).await;
    let group = world.json("/group?id=g").await;
    assert_eq!([&group["lag"], &group["uncommitted"], &group["held_back"]], [23, 20, 3]);
    assert_eq!(group["offsets"][0]["held"]["transactional_id"], HOSTILE);
    assert!(world.page("/group?id=g").await.contains("3 held back by open transactions"));

    world.commit("g", 0, 1).await;
    assert_eq!(world.json("/group?id=g").await["held_back"], 0, "this group reads uncommitted records");
    for (name, value) in [
        ("kafka_consumergroup_lag_sum", 2.0),
        ("kafka_consumergroup_current_offset_sum", 1.0),
        ("ottla_consumergroup_uncommitted_lag", 20.0),
    ] {
        assert_eq!(world.metric(&format!("{name}{{consumergroup=\"g\",topic=\"letters\"}}")).await, value);
    }
    join(&world, "new").await;
    assert_eq!(world.json("/group?id=new").await["lag"], 23, "assigned, and nothing committed");
    assert_eq!(column(&world.json("/topics/letters").await["consumers"], "id"), json!(["g", "new"]));
}

#[tokio::test]
async fn lag_in_seconds_is_the_age_of_the_next_batch_and_ignores_markers() {
    let world = World::new().await;
    world.create("letters", 1).await;
    let now = jiff::Timestamp::now().as_millisecond();
    for days in [3, 2] {
        world.append(0, [now - days * 86_400_000], "v").await;
    }
    // More markers in a row than the index is searched for, so that batches are read too.
    let mut producers = Vec::new();
    for id in 0..20 {
        let mut producer = world.producer(Some(&id.to_string())).await;
        producer.begin().await.unwrap();
        producer.send("letters", Some(0), vec![record("k", "v")]).await.unwrap();
        producers.push(producer);
    }
    for mut producer in producers {
        producer.commit().await.unwrap();
    }
    for offset in [22, 41, 42, i64::MAX] {
        world.commit("g", 0, offset).await;
        assert_eq!(world.metric(SECONDS).await, 0.0, "{offset}");
    }
    world.append(0, [now - 86_400_000], "v").await;
    for (offset, days) in [(0, 3.0), (1, 2.0), (22, 1.0), (41, 1.0)] {
        world.commit("g", 0, offset).await;
        assert_eq!((world.metric(SECONDS).await / 86_400.0).round(), days, "{offset}");
    }
}

#[tokio::test]
async fn the_worst_lags_have_series_beyond_the_limit() {
    let world = World::new().await;
    world.create("letters", 2).await;
    let now = jiff::Timestamp::now().as_millisecond();
    world.append(0, [now - 86_400_000], "old").await;
    world.append(0, [now], "new").await;
    world.append(1, 0..3, "v").await;
    // More groups with a small lag than there is room for, before the one that matters.
    let topic = OffsetCommitRequestTopic {
        name: "letters".into(),
        topic_id: world.json("/topics/letters").await["id"].as_str().unwrap().parse().unwrap(),
        partitions: vec![OffsetCommitRequestPartition { committed_offset: 1, ..Default::default() }],
        ..Default::default()
    };
    for number in 0..6100 {
        let group_id = format!("a{number}").into();
        let request = OffsetCommitRequest { group_id, topics: vec![topic.clone()], ..Default::default() };
        world.client.call(Node::Any, request).await.unwrap();
    }
    world.commit("g", 0, 0).await;
    world.commit("h", 1, 3).await;
    world.append(0, 0..7, "v").await;
    assert_eq!((world.metric(SECONDS).await / 86_400.0).round(), 1.0);
    let uncommitted = r#"ottla_consumergroup_uncommitted_lag{consumergroup="h",topic="letters"}"#;
    assert_eq!(world.metric(uncommitted).await, 9.0);
    assert_eq!(world.metric("ottla_series_left_out").await, f64::from(1102 + 2 * 602));
}

#[tokio::test]
async fn abandoned_groups_do_not_push_a_running_one_out_of_the_metrics() {
    let world = World::with(&[("ottla.metrics.series.max", "10")], false).await;
    world.create("letters", 1).await;
    let now = jiff::Timestamp::now().as_millisecond();
    world.append(0, [now - 86_400_000], "old").await;
    world.append(0, [now - 3_600_000], "new").await;
    for number in 0..520 {
        world.commit(&format!("anonymous.{number}"), 0, 0).await;
    }
    world.commit("g", 0, 1).await;
    join(&world, "g").await;
    assert_eq!((world.metric(SECONDS).await / 3600.0).round(), 1.0);
    assert_eq!(world.metric(r#"kafka_consumergroup_members{consumergroup="g"}"#).await, 1.0);
    assert_eq!(world.metric(r#"ottla_groups{state="Empty"}"#).await, 520.0);
}

#[tokio::test]
async fn charts_follow_rates_and_lag() {
    let world = World::new().await;
    world.create("letters", 1).await;
    world.app.sample().await;
    world.append(0, 0..10, "v").await;
    for offset in [1, 7] {
        world.commit("g", 0, offset).await;
        world.app.sample().await;
    }
    let values = async |path, chart: usize| {
        let points = &world.json(path).await["charts"][chart]["lines"][0]["points"];
        [0, 1].map(|index| points[index][1].as_f64())
    };
    for (path, chart) in [("/", 3), ("/topics/letters", 2), ("/group?id=g", 0)] {
        assert_eq!(values(path, chart).await, [Some(9.0), Some(3.0)], "{path}");
        assert!(world.page(path).await.contains("<path class=\"stroke\" d=\"M"));
    }
    for (path, chart, idle) in [("/", 0, Some(0.0)), ("/topics/letters", 1, Some(0.0)), ("/", 2, None)] {
        let [first, second] = values(path, chart).await;
        assert!(first > Some(0.0) && second == idle, "{path} {chart}");
    }
}
