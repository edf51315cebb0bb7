//! What a replica shows.

use crate::cluster::requests::{create, end_offset, fetch, fetched, latest_offset, produce, produced};
use crate::cluster::world::Cluster;
use ottla_wire::ErrorCode;
use ottla_wire::messages::{FetchRequest, ListOffsetsRequest, ProduceRequest};
use std::time::Duration;

#[tokio::test]
async fn c_18_a_replica_that_lags_answers_when_it_has_everything_that_was_acknowledged() {
    let cluster = Cluster::new(&[]);
    let leader = cluster.node().await;
    let replica = cluster.node().await;
    let mut writer = leader.connect().await;
    let mut reader = replica.connect().await;
    create(&mut writer).await;
    assert_eq!(end_offset(&mut reader).await, 0);

    replica.gate.close();
    assert_eq!(produced(&writer.call(&produce(1), 9).await), Ok(0));
    reader.send(&latest_offset(), 7).await;
    reader.assert_silent().await;
    replica.gate.open();
    assert_eq!(reader.receive::<ListOffsetsRequest>(7).await.unwrap().topics[0].partitions[0].offset, 1);
}

#[tokio::test]
async fn c_19_a_replica_that_lags_refuses_no_topic_and_no_offset_that_exists() {
    let cluster = Cluster::new(&[]);
    let leader = cluster.node().await;
    let replica = cluster.node().await;
    let mut writer = leader.connect().await;
    let mut reader = replica.connect().await;
    replica.gate.close();
    let topic = create(&mut writer).await;
    // First the topic is unknown to the replica, and then the offset is beyond its end.
    for offset in [1, 3] {
        for _ in 0..2 {
            writer.call(&produce(1), 9).await;
        }
        reader.send(&fetch(topic, offset), 13).await;
        reader.assert_silent().await;
        replica.gate.open();
        assert_eq!(fetched(&reader.receive::<FetchRequest>(13).await.unwrap()), Ok(vec![offset]));
        replica.gate.close();
    }
    assert_eq!(fetched(&reader.call(&fetch(topic, 5), 13).await), Err(ErrorCode::OFFSET_OUT_OF_RANGE));
}

#[tokio::test]
async fn c_20_a_replica_shows_a_record_when_it_is_durable_and_needs_no_leader_for_that() {
    let cluster = Cluster::new(&[]);
    let mut leader = cluster.node().await;
    let replica = cluster.node().await;
    let mut writer = leader.connect().await;
    let mut reader = replica.connect().await;
    let topic = create(&mut writer).await;
    assert_eq!(end_offset(&mut reader).await, 0);

    leader.gate.close();
    writer.send(&produce(1), 9).await;
    reader.send(&FetchRequest { max_wait_ms: 600_000, min_bytes: 1, ..fetch(topic, 0) }, 13).await;
    reader.assert_silent().await;
    leader.gate.open();
    assert_eq!(fetched(&reader.receive::<FetchRequest>(13).await.unwrap()), Ok(vec![0]));
    assert_eq!(produced(&writer.receive::<ProduceRequest>(9).await.unwrap()), Ok(0));

    leader.server = None;
    assert_eq!(fetched(&reader.call(&fetch(topic, 0), 13).await), Ok(vec![0]));
}

#[tokio::test]
async fn c_27_c_31_a_replica_finds_batches_after_they_have_moved_into_runs() {
    let cluster = Cluster::new(&[("ottla.tail.max.batches", "4")]);
    let leader = cluster.node().await;
    let replica = cluster.node().await;
    let mut writer = leader.connect().await;
    let mut reader = replica.connect().await;
    let topic = create(&mut writer).await;
    let slots = || {
        cluster.bucket.with_objects(|objects| {
            objects.keys().filter(|key| key.starts_with("log/")).cloned().collect::<Vec<_>>()
        })
    };
    writer.call(&produce(100_000), 9).await;
    let first_slot = slots().pop().unwrap();
    let mut end = 1;
    while slots().contains(&first_slot) {
        assert_eq!(produced(&writer.call(&produce(100_000), 9).await), Ok(end));
        end += 1;
        assert_eq!(end_offset(&mut reader).await, end);
        assert!(end < 2000, "the first slot is never deleted");
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
    let mut offsets = Vec::new();
    while offsets.len() < end as usize {
        offsets.extend(fetched(&reader.call(&fetch(topic, offsets.len() as i64), 13).await).unwrap());
    }
    assert_eq!(offsets, Vec::from_iter(0..end));
}
