//! Early acknowledgements while the leader's writes are held back. `cargo xtask early-acks` has the stock clients.

use crate::cluster::requests::{TOPIC, create, fetch, fetched, produce_with, produced};
use crate::cluster::world::{Cluster, MOMENT, Node, Peer, eventually};
use ottla_broker::{WitnessMemory, serve_recalls};
use ottla_bucket::Clock;
use ottla_wire::batch::BatchBuilder;
use ottla_wire::codec::Compression;
use ottla_wire::messages::txn_offset_commit_request::{
    TxnOffsetCommitRequestPartition, TxnOffsetCommitRequestTopic,
};
use ottla_wire::messages::{
    ApiVersionsRequest, EndTxnRequest, InitProducerIdRequest, ProduceRequest, TxnOffsetCommitRequest,
};
use ottla_wire::{ErrorCode, Uuid};
use std::time::Duration;
use tokio::net::TcpListener;

const ID: &str = "billing-1";
const PATTERN: (&str, &str) = ("ottla.transactions.early.ack.pattern", "billing-.*");

/// A producer of transaction version 2.
struct Producer {
    peer: Peer,
    topic_id: Uuid,
    id: i64,
    epoch: i16,
    sequence: i32,
}

async fn connect_as_java(node: &Node) -> Peer {
    let mut peer = node.connect().await;
    let library = ApiVersionsRequest {
        client_software_name: "apache-kafka-java".into(),
        client_software_version: "4.4.0".into(),
        ..Default::default()
    };
    peer.call(&library, 3).await;
    peer
}

/// A leader, and the replica that it has appointed as its witness.
async fn leader_and_witness(cluster: &Cluster) -> (Node, Node) {
    let leader = cluster.node().await;
    let witness = cluster.node().await;
    await_witness(&leader, Some(2)).await;
    (leader, witness)
}

async fn await_witness(leader: &Node, id: Option<i32>) {
    eventually(async || leader.server.as_ref().unwrap().context().witness() == id).await;
    leader.host.settled().await.unwrap();
}

impl Producer {
    /// Returns after a first commit with offsets.
    async fn start(node: &Node) -> Producer {
        let mut peer = connect_as_java(node).await;
        let topic_id = create(&mut peer).await;
        let init = InitProducerIdRequest {
            transactional_id: Some(ID.into()),
            transaction_timeout_ms: 600_000,
            ..Default::default()
        };
        let id = peer.call(&init, 4).await.producer_id;
        let mut producer = Producer { peer, topic_id, id, epoch: 0, sequence: 0 };
        producer.send_offset().await;
        assert_eq!(producer.end(true).await, ErrorCode::NONE);
        producer
    }

    fn next_batch(&mut self, bytes: usize) -> ProduceRequest {
        let builder = BatchBuilder::new(Compression::None).producer(self.id, self.epoch, self.sequence);
        self.sequence += 1;
        ProduceRequest {
            transactional_id: Some(ID.into()),
            ..produce_with(builder.transactional(true), bytes)
        }
    }

    async fn produce(&mut self, bytes: usize) {
        let request = self.next_batch(bytes);
        produced(&self.peer.call(&request, 12).await).unwrap();
    }

    async fn assert_produce_waits(&mut self, bytes: usize) {
        let request = self.next_batch(bytes);
        self.peer.send(&request, 12).await;
        self.peer.assert_silent().await;
    }

    async fn send_offset(&mut self) {
        let partitions = vec![TxnOffsetCommitRequestPartition::default()];
        let request = TxnOffsetCommitRequest {
            transactional_id: ID.into(),
            group_id: "billing".into(),
            producer_id: self.id,
            producer_epoch: self.epoch,
            topics: vec![TxnOffsetCommitRequestTopic {
                name: TOPIC.into(),
                partitions,
                ..Default::default()
            }],
            ..Default::default()
        };
        assert_eq!(self.peer.call(&request, 5).await.topics[0].partitions[0].error_code, 0);
    }

    fn ending(&self, committed: bool) -> EndTxnRequest {
        EndTxnRequest {
            transactional_id: ID.into(),
            producer_id: self.id,
            producer_epoch: self.epoch,
            committed,
            ..Default::default()
        }
    }

    async fn end(&mut self, commit: bool) -> ErrorCode {
        let response = self.peer.call(&self.ending(commit), 5).await;
        if response.error_code == 0 {
            self.epoch = response.producer_epoch;
            self.sequence = 0;
        }
        ErrorCode(response.error_code)
    }

    /// The offsets of the batches and markers that a read_uncommitted consumer gets.
    async fn visible(&mut self) -> Vec<i64> {
        fetched(&self.peer.call(&fetch(self.topic_id, 0), 13).await).unwrap()
    }
}

#[tokio::test]
async fn t_301_only_the_commit_waits_and_no_consumer_sees_the_steps_before_they_are_durable() {
    let cluster = Cluster::new(&[PATTERN]);
    let (node, _witness) = leader_and_witness(&cluster).await;
    let mut producer = Producer::start(&node).await;
    node.gate.close();
    producer.produce(1).await;
    producer.send_offset().await;
    assert_eq!(producer.visible().await, [0; 0]);
    producer.peer.send(&producer.ending(true), 5).await;
    producer.peer.assert_silent().await;
    node.gate.open();
    assert_eq!(producer.peer.receive::<EndTxnRequest>(5).await.unwrap().error_code, 0);
    assert_eq!(producer.visible().await, [0, 1]);
    assert_eq!(node.host.metrics().early_acks.get(), 2);
}

#[tokio::test]
async fn t_300_steps_wait_by_default_and_for_other_ids() {
    for settings in [&[][..], &[(PATTERN.0, "billing")]] {
        let cluster = Cluster::new(settings);
        let node = cluster.node().await;
        let _replica = cluster.node().await;
        if settings == [(PATTERN.0, "billing")] {
            await_witness(&node, Some(2)).await;
        }
        let mut producer = Producer::start(&node).await;
        node.gate.close();
        producer.assert_produce_waits(1).await;
    }
}

#[tokio::test]
async fn t_300_kafka_streams_gets_early_acknowledgements_unless_the_setting_is_off() {
    for settings in [&[][..], &[(PATTERN.0, "off")]] {
        let cluster = Cluster::new(settings);
        let leader = cluster.node().await;
        let _replica = cluster.node().await;
        let mut producer = Producer::start(&leader).await;
        producer.peer.1 = "billing-StreamThread-1-producer";
        producer.send_offset().await;
        assert_eq!(producer.end(true).await, ErrorCode::NONE);
        if settings.is_empty() {
            await_witness(&leader, Some(2)).await;
        }
        producer.send_offset().await;
        leader.gate.close();
        match settings.is_empty() {
            true => producer.produce(1).await,
            false => producer.assert_produce_waits(1).await,
        }
    }
}

#[tokio::test]
async fn c_50_a_replica_receives_the_batches_that_it_serves_while_early_acknowledgements_are_in_use() {
    const BYTES: usize = 20_000;
    let settings = [("broker.rack", "a"), ("default.replication.factor", "3"), PATTERN];
    let mut cluster = Cluster { recent_bytes: 1 << 20, ..Cluster::new(&settings) };
    let leader = cluster.node().await;
    cluster.settings[0].1 = "b";
    let _witness = cluster.node().await;
    await_witness(&leader, Some(2)).await;
    // A witness gets the batches of early steps anyway, so a third node has the consumer.
    let replica = cluster.node().await;
    let mut consumer = replica.connect().await;
    let mut producer = Producer::start(&leader).await;
    let received = &replica.host.metrics().cross_zone.from_leader;
    eventually(async || {
        let before = received.get();
        producer.produce(BYTES).await;
        // A commit without offsets would end the early acknowledgements.
        producer.send_offset().await;
        assert_eq!(producer.end(true).await, ErrorCode::NONE);
        let last = *producer.visible().await.last().unwrap();
        let request = fetch(producer.topic_id, last);
        eventually(async || fetched(&consumer.call(&request, 13).await) == Ok(vec![last])).await;
        received.get() - before >= BYTES as u64
    })
    .await;
}

#[tokio::test]
async fn t_306_a_witness_stops_only_once_its_dismissal_is_durable() {
    let cluster = Cluster::new(&[PATTERN]);
    let (_leader, mut witness) = leader_and_witness(&cluster).await;
    let is_named = async |node: &Node| {
        node.host.peek(|shard, _, _| shard.transactions().witness().is_some()).await.unwrap()
    };
    eventually(async || is_named(&witness).await).await;
    witness.server.take().unwrap().stop().await;
    assert!(!is_named(&witness).await);
}

#[tokio::test]
async fn t_308_a_witness_is_recalled_while_it_has_no_role() {
    let cluster = Cluster::new(&[PATTERN]);
    let (leader, mut witness) = leader_and_witness(&cluster).await;
    let mut successor = cluster.node().await;
    // The witness then knows the key of the successor.
    witness.wait_for_brokers(&[1, 2, 3]).await;
    let mut producer = Producer::start(&leader).await;
    leader.gate.close();
    producer.produce(1).await;
    witness.gate.close();
    witness.server = None;
    let without_role = async {
        let socket = loop {
            match TcpListener::bind(witness.internal.unwrap()).await {
                Ok(socket) => break socket,
                Err(_) => tokio::time::sleep(MOMENT).await,
            }
        };
        serve_recalls(&witness.key, &witness.witness, &mut socket.into()).await
    };
    tokio::select! {
        () = cluster.promote(&mut successor) => {}
        never = without_role => match never {},
    }
    producer.peer = connect_as_java(&successor).await;
    assert_eq!(producer.end(true).await, ErrorCode::NONE);
    assert_eq!(producer.visible().await, [0, 1]);
}

#[tokio::test]
async fn t_308_a_leader_that_cannot_reach_the_witness_gets_its_records_through_the_bucket() {
    recover_through_the_bucket(false).await;
}

#[tokio::test]
async fn t_308_a_witness_that_reads_its_appointment_only_after_the_takeover_posts_its_records_too() {
    recover_through_the_bucket(true).await;
}

async fn recover_through_the_bucket(witness_lags: bool) {
    let mut cluster = Cluster::new(&[PATTERN]);
    let mut leader = cluster.node().await;
    let black_hole = TcpListener::bind("127.0.0.1:0").await.unwrap();
    cluster.internal_port = Some(black_hole.local_addr().unwrap().port());
    let witness = cluster.node().await;
    if witness_lags {
        witness.gate.close();
    }
    await_witness(&leader, Some(2)).await;
    cluster.internal_port = None;
    let mut successor = cluster.node().await;
    let mut producer = Producer::start(&leader).await;
    leader.gate.close();
    producer.produce(1).await;
    witness.gate.close();
    // While its session lasts, a replica that has caught up waits for the lease to end, but the bucket's clock stops.
    leader.server = None;
    let follow_again = async {
        let _recall = black_hole.accept().await.unwrap();
        witness.gate.open();
        std::future::pending().await
    };
    tokio::select! {
        () = cluster.promote(&mut successor) => {}
        () = follow_again => {}
    }
    producer.peer = connect_as_java(&successor).await;
    assert_eq!(producer.end(true).await, ErrorCode::NONE);
    assert_eq!(producer.visible().await, [0, 1]);
    let bucket = cluster.bucket.connect(|_| ()).client().bucket;
    eventually(async || bucket.list("notice/", "").unwrap().is_empty()).await;
}

#[tokio::test]
async fn t_306_steps_wait_without_a_witness_until_another_replica_is_appointed() {
    let cluster = Cluster::new(&[PATTERN]);
    let (leader, mut witness) = leader_and_witness(&cluster).await;
    let mut producer = Producer::start(&leader).await;
    witness.server = None;
    await_witness(&leader, None).await;
    leader.gate.close();
    producer.assert_produce_waits(1).await;
    leader.gate.open();
    producer.peer.receive::<ProduceRequest>(12).await.unwrap();

    let _next = cluster.node().await;
    await_witness(&leader, Some(3)).await;
    producer.send_offset().await;
    leader.gate.close();
    producer.produce(1).await;
}

#[tokio::test]
async fn t_306_a_replica_in_another_zone_replaces_a_witness_in_the_zone_of_the_leader() {
    let mut cluster = Cluster::new(&[PATTERN, ("broker.rack", "a")]);
    let (leader, _neighbor) = leader_and_witness(&cluster).await;
    cluster.settings[1].1 = "b";
    let _remote = cluster.node().await;
    await_witness(&leader, Some(3)).await;
}

/// What happens while the last step of a transaction is not durable.
#[derive(Clone, Copy, Debug, PartialEq)]
enum Takeover {
    AfterStop,
    ByWitness,
    ByThirdNode,
    ByRestartedWitness,
}

#[tokio::test]
async fn t_302_t_304_t_308_only_the_loss_of_the_leader_and_its_witness_fails_a_commit() {
    use Takeover::{AfterStop, ByRestartedWitness, ByThirdNode, ByWitness};
    for takeover in [AfterStop, ByWitness, ByThirdNode, ByRestartedWitness] {
        let cluster = Cluster::new(&[PATTERN]);
        let (leader, mut successor) = leader_and_witness(&cluster).await;
        let witness = match takeover {
            ByThirdNode => Some(std::mem::replace(&mut successor, cluster.node().await)),
            AfterStop | ByWitness | ByRestartedWitness => None,
        };
        let mut producer = Producer::start(&leader).await;
        leader.gate.close();
        producer.produce(1).await;
        if let Some(witness) = &witness {
            witness.gate.close();
        } else if takeover == ByRestartedWitness {
            successor.witness = WitnessMemory::default();
        } else if takeover == AfterStop {
            leader.gate.open();
            leader.host.stop();
            successor.await_claim().await;
        }
        cluster.promote(&mut successor).await;
        let has_recovered = successor.host.metrics().recovered_records.get() > 0;
        assert_eq!(has_recovered, matches!(takeover, ByWitness | ByThirdNode), "{takeover:?}");

        producer.peer = connect_as_java(&successor).await;
        producer.send_offset().await;
        if takeover == ByRestartedWitness {
            assert_eq!(producer.end(true).await, ErrorCode::TRANSACTION_ABORTABLE);
            assert_eq!(producer.end(false).await, ErrorCode::NONE);
            producer.produce(1).await;
        }
        assert_eq!(producer.end(true).await, ErrorCode::NONE, "{takeover:?}");
        assert_eq!(producer.visible().await, [0, 1]);
    }
}

#[tokio::test]
async fn t_305_steps_wait_when_the_log_is_far_behind_or_the_lease_has_ended() {
    for has_lease in [true, false] {
        let cluster = Cluster::new(&[PATTERN]);
        let (node, _witness) = leader_and_witness(&cluster).await;
        let mut producer = Producer::start(&node).await;
        node.gate.close();
        if has_lease {
            let log = node.server.as_ref().unwrap().context().reader();
            while log.end().0 + 500_000 <= log.durable().0 + (16 << 20) {
                producer.produce(500_000).await;
            }
        } else {
            cluster.bucket.sleep(Duration::from_secs(3));
        }
        producer.assert_produce_waits(500_000).await;
    }
}
