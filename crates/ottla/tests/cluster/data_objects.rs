//! Replicas write the batches of their producers to the bucket, and run the leader's jobs.

use crate::cluster::requests::{create, create_with, end_offset, fetch, fetched, produce, produced};
use crate::cluster::world::{Cluster, Node, Peer, eventually};
use ottla_wire::batch::{self, Batch};
use ottla_wire::messages::ProduceRequest;
use ottla_wire::{ErrorCode, Records, Uuid};

/// Every request goes to a data object.
pub(crate) const ALWAYS: [(&str, &str); 3] = [
    ("ottla.cluster.inline.max.bytes", "0"),
    ("ottla.cluster.flush.ms", "5"),
    ("ottla.bucket.delete.delay.ms", "0"),
];

fn keys(cluster: &Cluster, folder: &str) -> usize {
    cluster.bucket.with_objects(|objects| objects.keys().filter(|key| key.starts_with(folder)).count())
}

/// Produces until the replica has its numbers, and returns the next offset.
pub(crate) async fn start_uploads(replica: &Node, peer: &mut Peer) -> i64 {
    let before = replica.host.metrics().uploaded.get();
    eventually(async || {
        produced(&peer.call(&produce(10), 9).await).is_ok() && replica.host.metrics().uploaded.get() > before
    })
    .await;
    end_offset(peer).await
}

async fn batches(node: &Node, topic: Uuid, from: i64) -> Vec<Batch> {
    let mut peer = node.connect().await;
    end_offset(&mut peer).await;
    let response = peer.call(&fetch(topic, from), 13).await;
    let chunks = response.responses[0].partitions[0].records.iter().flat_map(Records::chunks);
    chunks.flat_map(batch::split).map(Result::unwrap).inspect(|batch| batch.check_crc().unwrap()).collect()
}

#[tokio::test]
async fn c_22_nothing_is_appended_before_its_object_exists_and_later_requests_wait_for_it() {
    let cluster = Cluster::new(&ALWAYS);
    let leader = cluster.node().await;
    let replica = cluster.node().await;
    let other = cluster.node().await;
    let mut peer = replica.connect().await;
    let topic = create(&mut peer).await;
    let first = start_uploads(&replica, &mut peer).await;
    *replica.gate.prefix.lock().unwrap() = "data/";
    replica.gate.close();
    // The second request has no response, so it is sent inline.
    let requests = [produce(300_000), ProduceRequest { acks: 0, ..produce(5) }, produce(70)];
    for request in &requests {
        peer.send(request, 9).await;
    }
    peer.assert_silent().await;
    assert_eq!(end_offset(&mut leader.connect().await).await, first);
    replica.gate.open();
    for offset in [first, first + 2] {
        assert_eq!(produced(&peer.receive::<ProduceRequest>(9).await.unwrap()), Ok(offset));
    }
    let log_bytes = cluster.bucket.with_objects(|objects| {
        objects.range("log/".to_owned().."log0".to_owned()).map(|one| one.1.len()).sum::<usize>()
    });
    assert!(log_bytes < 100_000, "the batch has passed the leader");
    for node in [&leader, &replica, &other] {
        let found = batches(node, topic, first).await;
        assert!(found.iter().map(|batch| batch.header().base_offset).eq(first..first + 3));
        for (batch, request) in found.iter().zip(&requests) {
            let sent = request.topic_data[0].partition_data[0].records.as_ref().unwrap().to_bytes();
            assert!(batch.bytes()[16..] == sent[16..] && batch.header().partition_leader_epoch == 0);
        }
    }
}

#[tokio::test]
async fn a_producer_without_idempotence_does_not_overtake_its_batch_on_the_previous_node() {
    // The delay grows with the flush time, which leaves room for a slow machine.
    let cluster = Cluster::new(&[ALWAYS[0], ("ottla.cluster.flush.ms", "2000")]);
    let leader = cluster.node().await;
    let previous = cluster.node().await;
    let next = cluster.node().await;
    let mut earlier = previous.connect().await;
    create(&mut earlier).await;
    let first = start_uploads(&previous, &mut earlier).await;
    *previous.gate.prefix.lock().unwrap() = "data/";
    previous.gate.close();
    earlier.send(&produce(200_000), 9).await;
    eventually(async || previous.gate.waiting() > 0).await;

    let mut later = [leader.connect().await, next.connect().await];
    for peer in &mut later {
        // Requests without a response are sent inline.
        peer.send(&ProduceRequest { acks: 0, ..produce(5) }, 9).await;
        peer.send(&produce(5), 9).await;
    }
    later[0].assert_silent().await;
    previous.gate.open();
    assert_eq!(produced(&earlier.receive::<ProduceRequest>(9).await.unwrap()), Ok(first));
    for peer in &mut later {
        assert!(produced(&peer.receive::<ProduceRequest>(9).await.unwrap()).unwrap() > first);
    }
}

#[tokio::test]
async fn a_batch_in_an_object_gets_the_time_of_its_append() {
    let cluster = Cluster::new(&ALWAYS);
    let leader = cluster.node().await;
    let replica = cluster.node().await;
    let mut peer = replica.connect().await;
    let topic = create_with(&mut peer, &[("message.timestamp.type", "LogAppendTime")]).await;
    let offset = start_uploads(&replica, &mut peer).await;
    let time = peer.call(&produce(10), 9).await.responses[0].partition_responses[0].log_append_time_ms;
    for node in [&leader, &replica] {
        let found = batches(node, topic, offset).await;
        assert_eq!((found[0].header().is_log_append_time(), found[0].header().max_timestamp), (true, time));
    }
}

#[tokio::test]
async fn a_replica_refuses_what_the_leader_refuses_and_no_client_can_send_a_reference() {
    let cluster = Cluster::new(&ALWAYS);
    let leader = cluster.node().await;
    let replica = cluster.node().await;
    let mut peer = replica.connect().await;
    create_with(&mut peer, &[("max.message.bytes", "1000")]).await;
    start_uploads(&replica, &mut peer).await;
    let with_records = |change: fn(&mut Vec<u8>)| {
        let mut request = produce(100);
        let records = &mut request.topic_data[0].partition_data[0].records;
        let mut bytes = records.take().unwrap().to_bytes().to_vec();
        change(&mut bytes);
        *records = Some(bytes::Bytes::from(bytes).into());
        request
    };
    // A header, and the address of a batch in the first object.
    let forged =
        with_records(|bytes| drop(bytes.splice(61.., [&32_u64.to_be_bytes()[..], &[255; 28]].concat())));
    let cases = [
        (ProduceRequest { acks: -2, ..forged }, ErrorCode::INVALID_REQUIRED_ACKS),
        (with_records(|bytes| bytes[90] ^= 1), ErrorCode::CORRUPT_MESSAGE),
        (produce(2000), ErrorCode::MESSAGE_TOO_LARGE),
    ];
    for (request, code) in cases {
        let response = peer.call(&request, 9).await;
        assert_eq!(produced(&response), Err(code));
        assert_eq!(response, leader.connect().await.call(&request, 9).await);
    }
}

#[tokio::test]
async fn c_26_a_damaged_object_is_not_served() {
    let cluster = Cluster::new(&ALWAYS);
    let leader = cluster.node().await;
    let replica = cluster.node().await;
    let mut peer = replica.connect().await;
    let topic = create(&mut peer).await;
    let end = start_uploads(&replica, &mut peer).await;
    let flip = || {
        cluster.bucket.with_objects(|objects| {
            let bytes = objects.get_mut("data/000000000000").unwrap();
            *bytes = bytes.iter().enumerate().map(|(at, byte)| byte ^ u8::from(at == 100)).collect();
        })
    };
    let mut peer = leader.connect().await;
    for expected in [Err(ErrorCode::KAFKA_STORAGE_ERROR), Ok(vec![end - 1])] {
        flip();
        assert_eq!(fetched(&peer.call(&fetch(topic, end - 1), 13).await), expected);
    }
}

#[tokio::test]
async fn c_29_replicas_rewrite_merge_and_compact_and_the_objects_are_deleted() {
    let jobs = [("ottla.tail.max.batches", "8"), ("ottla.runs.max", "2"), ("log.cleaner.backoff.ms", "50")];
    for policy in ["delete", "compact"] {
        let cluster = Cluster::new(&[ALWAYS, jobs].concat());
        let leader = cluster.node().await;
        let replica = cluster.node().await;
        let mut peer = replica.connect().await;
        let topic =
            create_with(&mut peer, &[("cleanup.policy", policy), ("max.compaction.lag.ms", "1")]).await;
        let end = start_uploads(&replica, &mut peer).await + 40;
        while produced(&peer.call(&produce(2000), 9).await) != Ok(end - 1) {}
        eventually(async || {
            // The leader looks at its timers when it runs.
            end_offset(&mut peer).await;
            let count = batches(&leader, topic, 0).await.len() as i64;
            keys(&cluster, "data/") <= 4
                && keys(&cluster, "run/") <= 2
                && count == if policy == "compact" { 1 } else { end }
        })
        .await;
        assert_eq!(batches(&replica, topic, 0).await.last().unwrap().header().base_offset, end - 1);
        assert!(replica.host.metrics().jobs_for_leader.get() >= 3, "{policy}");
    }
}

#[tokio::test]
async fn c_30_the_leader_does_the_job_of_a_replica_that_leaves() {
    let cluster = Cluster::new(&[&ALWAYS[..], &[("ottla.tail.max.batches", "100")]].concat());
    let leader = cluster.node().await;
    let mut replica = cluster.node().await;
    let mut peer = replica.connect().await;
    let topic = create(&mut peer).await;
    start_uploads(&replica, &mut peer).await;
    *replica.gate.prefix.lock().unwrap() = "run/";
    replica.gate.close();
    while produced(&peer.call(&produce(10), 9).await) != Ok(59) {}
    assert_eq!(leader.host.metrics().rewritten.get(), 0);
    drop(peer);
    replica.server.take().unwrap().stop().await;
    eventually(async || leader.host.metrics().rewritten.get() > 0).await;
    assert_eq!(batches(&leader, topic, 0).await.len(), 60);
}
