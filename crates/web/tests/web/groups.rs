//! The pages of consumer, share and streams groups say why a group makes no progress.

use crate::web::world::{HOSTILE, World};
use ottla_client::Record;
use ottla_core::catalog::{AlterConfigs, ConfigChange, ConfigOp, ConfigTarget};
use ottla_core::groups::share::{
    Acknowledge, AcknowledgeType, Acknowledgement, Acquire, AcquireLimits, LogBatch, PartitionBatches,
    SetStartOffsets, ShareHeartbeat,
};
use ottla_core::groups::{ConsumerHeartbeat, StreamsHeartbeat, StreamsRequest};
use ottla_types::record::{Subtopology, Topology};
use ottla_types::{Millis, Offset, TopicPartition};
use std::time::Duration;

async fn waiting_for(world: &World) -> String {
    assert!(world.page("/group?id=g").await.contains("Waiting for"));
    world.json("/group?id=g").await["waiting_for"].as_str().unwrap().replace(HOSTILE, "m")
}

#[tokio::test]
async fn a_consumer_group_waits_for_a_revocation() {
    let world = World::new().await;
    world.client.topic("t", true).await.unwrap();
    for (member_epoch, topics) in [(0, Some(vec!["t".to_owned()])), (2, Some(vec![]))] {
        let group_id = "g".to_owned();
        let member_id = HOSTILE.to_owned();
        let rebalance_timeout = Some(Millis(60_000));
        world
            .host
            .submit(ConsumerHeartbeat {
                group_id,
                member_id,
                member_epoch,
                topics,
                rebalance_timeout,
                ..Default::default()
            })
            .await
            .unwrap()
            .unwrap();
    }
    assert_eq!(waiting_for(&world).await, "member m to revoke partitions");
}

#[tokio::test]
async fn a_streams_group_waits_for_its_source_topic() {
    let world = World::new().await;
    let topology = Some(Topology {
        epoch: 0,
        subtopologies: vec![Subtopology { sources: vec!["t".to_owned()], ..Default::default() }],
    });
    let join = StreamsRequest {
        group_id: "g".to_owned(),
        member_id: HOSTILE.to_owned(),
        topology,
        ..Default::default()
    };
    world.host.submit(StreamsHeartbeat(Box::new(join))).await.unwrap().unwrap();
    assert_eq!(waiting_for(&world).await, "its topics, because source topics do not exist: t");
}

#[tokio::test]
async fn a_consumer_group_waits_for_a_missing_topic() {
    let world = World::new().await;
    world.create("t", 1).await;
    let join = ConsumerHeartbeat {
        group_id: "g".to_owned(),
        member_id: HOSTILE.to_owned(),
        topics: Some(vec!["t".to_owned(), "u".to_owned()]),
        rebalance_timeout: Some(Millis(60_000)),
        ..Default::default()
    };
    world.host.submit(join).await.unwrap().unwrap();
    assert_eq!(waiting_for(&world).await, "its topics, because subscribed topics do not exist: u");
    world.create("u", 1).await;
    assert!(!world.page("/group?id=g").await.contains("do not exist"));
}

#[tokio::test]
async fn an_empty_group_waits_for_a_member_while_it_has_lag() {
    let world = World::new().await;
    world.create("letters", 1).await;
    world.append(0, [1, 2], "v").await;
    world.commit("g", 0, 1).await;
    assert_eq!(waiting_for(&world).await, "a member to join");
    world.commit("g", 0, 2).await;
    assert!(!world.page("/group?id=g").await.contains("Waiting for"));
}

/// Creates the share group "g" at the start of a topic that has one record more than the window.
async fn create_share_group(world: &World) -> TopicPartition {
    world.client.topic("t", true).await.unwrap();
    let mut producer = world.producer(None).await;
    producer.send("t", Some(0), vec![Record::default(); 2001]).await.unwrap();
    let partition =
        world.host.read(|shard, _| shard.catalog().partition_named("t", 0)).await.unwrap().unwrap();
    let reset =
        SetStartOffsets { group_id: "g".to_owned(), starts: vec![(partition, Offset(0))], is_reset: true };
    world.host.submit(reset).await.unwrap().unwrap();
    partition
}

/// A member joins and acquires the whole window.
async fn fill_window(world: &World, partition: TopicPartition) {
    let group_id = "g".to_owned();
    let member_id = HOSTILE.to_owned();
    let join =
        ShareHeartbeat { group_id: group_id.clone(), member_id: member_id.clone(), ..Default::default() };
    world.host.submit(join).await.unwrap().unwrap();
    let batches = vec![LogBatch { first: Offset(0), last: Offset(2000), is_aborted: false }];
    let partitions = vec![PartitionBatches { partition, log_start: Offset(0), from: Offset(0), batches }];
    let limits = AcquireLimits { max_records: 5000, is_strict: true, batch_size: 1 };
    world.host.submit(Acquire { group_id, member_id, limits, partitions }).await.unwrap();
}

async fn reject_first_record(world: &World, partition: TopicPartition) {
    let rejection =
        Acknowledgement { first: Offset(0), last: Offset(0), types: vec![AcknowledgeType::Reject] };
    let command = Acknowledge {
        group_id: "g".to_owned(),
        member_id: HOSTILE.to_owned(),
        partitions: [(partition, vec![rejection])].into(),
        is_final: false,
    };
    assert!(world.host.submit(command).await.unwrap().results.into_iter().all(|(_, result)| result.is_ok()));
}

async fn configure(world: &World, target: ConfigTarget, key: &str, value: &str) {
    let ops = vec![(key.to_owned(), ConfigOp::Set(value.to_owned()))];
    let changes = vec![ConfigChange { target, replace: false, ops }];
    world.host.submit(AlterConfigs { changes, validate_only: false }).await.unwrap().remove(0).unwrap();
}

async fn set_dead_letter_topic(world: &World) {
    configure(world, ConfigTarget::Group("g".to_owned()), "errors.deadletterqueue.topic.name", "dlq.g").await;
}

#[tokio::test]
async fn a_share_group_waits_for_its_dead_letter_queue() {
    let mut world = World::new().await;
    let partition = create_share_group(&world).await;
    set_dead_letter_topic(&world).await;
    // Without the writer of dead letters, a rejected record stays in the state Archiving.
    world.stop_server().await;
    fill_window(&world, partition).await;
    reject_first_record(&world, partition).await;
    assert_eq!(
        waiting_for(&world).await,
        "the dead-letter queue to store offset 0, the oldest in the full in-flight window, in t-0"
    );
    assert!(world.page("/group?id=g").await.contains("Archiving (rejected)"));
}

#[tokio::test]
async fn the_page_of_a_share_group_counts_its_dead_letters() {
    let world = World::new().await;
    let partition = create_share_group(&world).await;
    let shows = async |text: &str| world.page("/group?id=g").await.contains(text);
    assert!(shows("The group has no dead-letter topic.").await);
    set_dead_letter_topic(&world).await;
    assert!(shows("The dead-letter topic <code>dlq.g</code> does not exist.").await);
    world.create("dlq.g", 1).await;
    configure(&world, ConfigTarget::Topic("dlq.g".to_owned()), "errors.deadletterqueue.group.enable", "true")
        .await;
    assert!(shows(r#"<p>0 in <a href="/topics/dlq.g">dlq.g</a>."#).await);
    fill_window(&world, partition).await;
    reject_first_record(&world, partition).await;
    while shows("Archiving").await {
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
    assert!(shows(r#"<p>1 in <a href="/topics/dlq.g">dlq.g</a>."#).await);
}

#[tokio::test]
async fn a_share_group_waits_for_a_member_and_then_for_its_oldest_record() {
    let world = World::new().await;
    let partition = create_share_group(&world).await;
    assert_eq!(waiting_for(&world).await, "a member to join");

    fill_window(&world, partition).await;
    assert_eq!(
        waiting_for(&world).await,
        "member m to acknowledge offset 0, the oldest in the full in-flight window, in t-0"
    );
    assert!(world.page("/group?id=g").await.contains("0–1999</a></td>\n<td data-label=\"State\">Acquired"));
    assert_eq!(world.json("/groups").await["groups"][0]["lag"], 2001);
    assert_eq!(world.metric(r#"ottla_sharegroup_lag{sharegroup="g",topic="t",partition="0"}"#).await, 2001.0);
}
