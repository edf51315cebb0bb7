//! The pages of consumer, share and streams groups say why a group makes no progress.

use crate::world::{HOSTILE, World};
use ottla_client::Record;
use ottla_core::groups::share::{
    Acquire, AcquireLimits, LogBatch, PartitionBatches, SetStartOffsets, ShareHeartbeat,
};
use ottla_core::groups::{ConsumerHeartbeat, StreamsHeartbeat, StreamsRequest};
use ottla_types::record::{Subtopology, Topology};
use ottla_types::{Millis, Offset};

async fn waiting_for(world: &World) -> String {
    assert!(world.page("/group?id=g").await.contains("Waiting for"));
    world.json("/group?id=g").await["waiting_for"].as_str().unwrap().replace(HOSTILE, "m")
}

#[tokio::test]
async fn a_consumer_group_waits_for_a_revocation() {
    let world = World::new().await;
    world.client.topic("t", true).await.unwrap();
    for (member_epoch, topics) in [(0, Some(vec!["t".to_owned()])), (2, Some(vec![]))] {
        let (group_id, member_id, rebalance_timeout) =
            ("g".to_owned(), HOSTILE.to_owned(), Some(Millis(60_000)));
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
async fn a_share_group_waits_for_a_member_and_then_for_its_oldest_record() {
    let world = World::new().await;
    world.client.topic("t", true).await.unwrap();
    let mut producer = world.producer(None).await;
    producer.send("t", Some(0), vec![Record::default(); 2001]).await.unwrap();
    let partition =
        world.host.read(|shard, _| shard.catalog().partition_named("t", 0)).await.unwrap().unwrap();
    let (group_id, member_id) = ("g".to_owned(), HOSTILE.to_owned());
    world
        .host
        .submit(SetStartOffsets {
            group_id: group_id.clone(),
            starts: vec![(partition, Offset(0))],
            is_reset: true,
        })
        .await
        .unwrap()
        .unwrap();
    assert_eq!(waiting_for(&world).await, "a member to join");

    let join =
        ShareHeartbeat { group_id: group_id.clone(), member_id: member_id.clone(), ..Default::default() };
    world.host.submit(join).await.unwrap().unwrap();
    let batches = vec![LogBatch { first: Offset(0), last: Offset(2000), is_aborted: false }];
    let partitions = vec![PartitionBatches { partition, log_start: Offset(0), from: Offset(0), batches }];
    let limits = AcquireLimits { max_records: 5000, is_strict: true, batch_size: 1 };
    world.host.submit(Acquire { group_id, member_id, limits, partitions }).await.unwrap();
    assert_eq!(
        waiting_for(&world).await,
        "member m to acknowledge offset 0, the oldest of a full window, in t-0"
    );
    assert!(world.page("/group?id=g").await.contains("0–1999</a></td>\n<td data-label=\"State\">Acquired"));
    assert_eq!(world.json("/groups").await["groups"][0]["lag"], 2001);
    assert_eq!(world.metric(r#"ottla_sharegroup_lag{sharegroup="g",topic="t",partition="0"}"#).await, 2001.0);
}
