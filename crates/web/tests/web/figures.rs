//! Metrics, health, and a broker that is not ready.

use crate::web::world::{HOSTILE, World, open_transaction, request};
use axum::body::Body;
use axum::http::{Method, StatusCode};
use ottla_broker::host::RoleEnd;
use ottla_client::Node;
use ottla_wire::messages::FetchRequest;
use ottla_wire::messages::fetch_request::{FetchPartition, FetchTopic};
use std::collections::BTreeMap;

/// The series of a scrape, each with its value.
fn series(text: &str) -> BTreeMap<&str, f64> {
    let lines = text.lines().filter(|line| !line.starts_with('#'));
    lines
        .map(|line| line.rsplit_once(' ').unwrap())
        .map(|(name, value)| (name, value.parse().unwrap()))
        .collect()
}

#[tokio::test]
async fn figures_are_told_in_the_text_format_of_prometheus() {
    let world = World::new().await;
    let mut producer = open_transaction(&world).await;
    let answer = world.get("/metrics").await;
    assert!(answer.headers["content-type"].to_str().unwrap().starts_with("text/plain; version=0.0.4"));
    let before = series(&answer.text);
    assert_eq!(before["ottla_transactions_open"], 1.0);
    assert_eq!(before["ottla_partition_last_stable_offset_lag{topic=\"letters\",partition=\"0\"}"], 1.0);
    assert_eq!(before["ottla_topic_produced_records_total{topic=\"letters\"}"], 1.0);
    let age_ms = loop {
        let age_ms = world.json("/transactions").await["transactions"][0]["age_ms"].as_f64().unwrap();
        if age_ms > 0.0 {
            break age_ms;
        }
    };
    assert!(world.metric("ottla_oldest_transaction_age_seconds").await >= age_ms / 1000.0);
    producer.commit().await.unwrap();
    let answer = world.get("/metrics").await;
    let after = series(&answer.text);
    assert_eq!(after["ottla_transactions_ended_total{result=\"commit\"}"], 1.0);
    assert_eq!(after["ottla_oldest_transaction_age_seconds"], 0.0);
    assert_eq!(after["ottla_transactions_open"], 0.0);
    assert_eq!(after["kafka_topic_partition_current_offset{topic=\"letters\",partition=\"0\"}"], 2.0);
    assert_eq!(after["ottla_requests_total{api=\"EndTxn\"}"], 1.0);
    assert_eq!(after["ottla_request_duration_seconds_count{api=\"EndTxn\"}"], 1.0);
    assert_eq!(after["ottla_request_duration_seconds_bucket{api=\"EndTxn\",le=\"+Inf\"}"], 1.0);
    assert!(after["ottla_log_group_records_count"] >= after["ottla_log_sync_duration_seconds_count"]);
    assert_eq!(after["ottla_log_end_bytes"], after["ottla_log_durable_bytes"]);
    let escaped = HOSTILE.replace('"', "\\\"");
    let lag =
        format!("kafka_consumergroup_lag{{consumergroup=\"{escaped}\",topic=\"letters\",partition=\"1\"}}");
    assert_eq!(after[lag.as_str()], 0.0);
}

#[tokio::test]
async fn every_family_is_described_once() {
    let world = World::new().await;
    let _producer = open_transaction(&world).await;
    let text = world.get("/metrics").await.text;
    let mut seen = BTreeMap::new();
    for line in text.lines().filter_map(|line| line.strip_prefix("# TYPE ")) {
        let (name, kind) = line.split_once(' ').unwrap();
        assert_eq!(seen.insert(name, kind), None, "{name}");
    }
    for name in series(&text).keys() {
        let name = name.split('{').next().unwrap();
        let family = ["_bucket", "_sum", "_count"].iter().find_map(|end| name.strip_suffix(end));
        assert!(
            seen.contains_key(name) || family.is_some_and(|family| seen[family] == "histogram"),
            "{name}"
        );
    }
}

#[tokio::test]
async fn errors_are_counted_by_api_and_code() {
    let world = World::new().await;
    world.create("letters", 1).await;
    let mut old = world.producer(Some("t")).await;
    let _new = world.producer(Some("t")).await;
    old.begin().await.unwrap();
    let fenced = old.send("letters", Some(0), vec![crate::web::world::record("k", "v")]).await;
    assert!(fenced.is_err());
    let answer = world.get("/metrics").await;
    let after = series(&answer.text);
    assert!(after["ottla_request_errors_total{api=\"Produce\",error=\"INVALID_PRODUCER_EPOCH\"}"] >= 1.0);
}

#[tokio::test]
async fn a_takeover_is_not_reported_as_a_failure_of_the_log() {
    let world = World::new().await;
    world.ended.send(Some(RoleEnd::TookOver)).unwrap();
    let ready = world.get("/ready").await;
    assert_eq!(ready.status, StatusCode::SERVICE_UNAVAILABLE);
    assert!(ready.json()["error"].as_str().unwrap().contains("becoming the leader"));
    assert_eq!(series(&world.get("/metrics").await.text)["ottla_log_failed"], 0.0);
}

#[tokio::test]
async fn a_broker_whose_log_failed_is_alive_but_not_ready() {
    let world = World::new().await;
    assert_eq!(world.get("/ready").await.status, StatusCode::OK);
    assert_eq!(series(&world.get("/metrics").await.text)["ottla_ready"], 1.0);
    world.ended.send(Some(RoleEnd::LogFailed("syncing log-00000000: no such device".to_owned()))).unwrap();
    assert_eq!(world.get("/health").await.status, StatusCode::OK);
    let ready = world.get("/ready").await;
    assert_eq!(ready.status, StatusCode::SERVICE_UNAVAILABLE);
    assert!(ready.json()["error"].as_str().unwrap().contains("no such device"));
    assert!(world.page("/").await.contains("Not ready:"));
    let answer = world.get("/metrics").await;
    assert_eq!(series(&answer.text)["ottla_log_failed"], 1.0);
    // A scrape does not wait for a slow check.
    while series(&world.get("/metrics").await.text)["ottla_ready"] != 0.0 {}
}

#[tokio::test]
async fn a_shard_that_is_gone_leaves_what_can_be_said_without_it() {
    let world = World::new().await;
    world.host.stop();
    while world.host.settled().await.is_ok() {}
    assert_eq!(world.get("/ready").await.status, StatusCode::SERVICE_UNAVAILABLE);
    assert_eq!(world.get("/topics").await.status, StatusCode::SERVICE_UNAVAILABLE);
    assert_eq!(world.get("/api/v1/topics").await.status, StatusCode::SERVICE_UNAVAILABLE);
    let answer = world.get("/metrics").await;
    assert_eq!(answer.status, StatusCode::OK);
    assert!(series(&answer.text).contains_key("ottla_uptime_seconds"));
    assert!(!answer.text.contains("ottla_transactions_open"));
}

#[tokio::test]
async fn the_wait_of_a_fetch_is_not_work() {
    let world = World::new().await;
    world.create("letters", 1).await;
    let topic_id = world.json("/topics/letters").await["id"].as_str().unwrap().parse().unwrap();
    let partitions = vec![FetchPartition { partition_max_bytes: 1000, ..Default::default() }];
    let topics = vec![FetchTopic { topic_id, partitions, ..Default::default() }];
    let fetch = FetchRequest { max_wait_ms: 100, min_bytes: 1, topics, ..Default::default() };
    // On a busy machine the time of one Fetch can be over before it begins to wait.
    for _ in 0..5 {
        world.client.call(Node::Any, fetch.clone()).await.unwrap();
    }
    let seconds = async |name| world.metric(&format!("ottla_request_{name}{{api=\"Fetch\"}}")).await;
    let wait = seconds("wait_seconds_total").await;
    let work = seconds("work_seconds_sum").await;
    assert!(wait > 0.0 && (wait + work - seconds("duration_seconds_sum").await).abs() < 1e-6);
    assert_eq!(world.metric("ottla_request_wait_seconds_total{api=\"CreateTopics\"}").await, 0.0);
}

#[tokio::test]
async fn a_compressed_scrape_has_the_series_of_replicas() {
    let world = World::with(&[("node.id", "7")], false).await;
    world.create("t", 1).await;
    let scrape = request(Method::GET, "/metrics").header("accept-encoding", "br, gzip");
    let answer = world.send(scrape.body(Body::empty()).unwrap()).await;
    assert_eq!(answer.headers["content-encoding"], "gzip");
    let text = std::io::read_to_string(flate2::read::GzDecoder::new(&answer.bytes[..])).unwrap();
    let value =
        |name| series(&text)[&*format!("kafka_topic_partition_{name}{{topic=\"t\",partition=\"0\"}}")];
    let names =
        ["leader", "leader_is_preferred", "replicas", "in_sync_replica", "under_replicated_partition"];
    assert_eq!(names.map(value), [7.0, 1.0, 1.0, 1.0, 0.0]);
}

#[tokio::test]
async fn every_kind_of_maintenance_is_in_the_metrics_and_the_overview() {
    let world = World::new().await;
    let scrape = world.get("/metrics").await.text;
    let page = world.page("/").await;
    let json = world.json("/").await;
    for (index, kind) in ["flush", "merge", "compaction", "reclaim", "erasure"].into_iter().enumerate() {
        for name in ["jobs_total", "written_bytes_total", "running_jobs", "debt_bytes"] {
            let name = format!("ottla_maintenance_{name}{{kind=\"{kind}\"}}");
            assert!(series(&scrape).contains_key(name.as_str()), "{name}");
        }
        assert_eq!(json["maintenance"]["kinds"][index]["kind"], kind);
        assert!(page.contains(&format!(">{kind}</td>")), "{kind}");
    }
    assert_eq!(json["maintenance"]["throttled_requests"], 0);
}

#[tokio::test]
async fn quarantined_runs_are_counted_and_named() {
    let world = World::new().await;
    assert_eq!(world.metric("ottla_quarantined_runs").await, 0.0);
    assert!(!world.page("/").await.contains("quarantine"));
    world.context.metrics().maintenance.set_quarantined(vec![7, 12]);
    assert_eq!(world.metric("ottla_quarantined_runs").await, 2.0);
    assert_eq!(world.json("/").await["maintenance"]["quarantined_runs"], serde_json::json!([7, 12]));
    let page = world.page("/").await;
    assert!(page.contains("2 damaged runs in quarantine") && page.contains("<code>12</code>"), "{page}");
}
