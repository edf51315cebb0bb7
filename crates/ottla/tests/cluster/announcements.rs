//! A producer of transaction version 1, whose first steps the leader announces to its replica.

use crate::cluster::early_acks::{ID, PATTERN};
use crate::cluster::world::{Cluster, Node, Peer, eventually};
use ottla_broker::HeardAnnouncements;
use ottla_wire::ErrorCode;
use ottla_wire::messages::{
    AddOffsetsToTxnRequest, ApiVersionsRequest, EndTxnRequest, InitProducerIdRequest,
};

struct Producer {
    peer: Peer,
    id: i64,
}

impl Producer {
    /// Returns after the commit of a transaction whose first step was early.
    async fn start(leader: &Node) -> Producer {
        let mut peer = leader.connect().await;
        let library = ApiVersionsRequest {
            client_software_name: "librdkafka".into(),
            client_software_version: "2.16.0".into(),
            ..Default::default()
        };
        peer.call(&library, 3).await;
        let init = InitProducerIdRequest {
            transactional_id: Some(ID.into()),
            transaction_timeout_ms: 600_000,
            ..Default::default()
        };
        let id = peer.call(&init, 4).await.producer_id;
        let mut producer = Producer { peer, id };
        eventually(async || {
            assert_eq!(producer.peer.call(&producer.first_step(), 0).await.error_code, 0);
            assert_eq!(producer.commit().await, ErrorCode::NONE);
            leader.host.metrics().early_acks.get() > 0
        })
        .await;
        producer
    }

    fn first_step(&self) -> AddOffsetsToTxnRequest {
        AddOffsetsToTxnRequest {
            transactional_id: ID.into(),
            producer_id: self.id,
            group_id: "billing".into(),
            ..Default::default()
        }
    }

    async fn commit(&mut self) -> ErrorCode {
        let request = EndTxnRequest {
            transactional_id: ID.into(),
            producer_id: self.id,
            committed: true,
            ..Default::default()
        };
        ErrorCode(self.peer.call(&request, 3).await.error_code)
    }
}

/// The response to a commit after the leader's crash.
async fn commit_after_crash(has_begun: bool, has_forgotten: bool) -> ErrorCode {
    let cluster = Cluster::new(&[PATTERN]);
    let leader = cluster.node().await;
    let mut successor = cluster.node().await;
    let mut producer = Producer::start(&leader).await;
    leader.gate.close();
    if has_begun {
        // On a slow machine the reply may wait for the log, but the replica hears of the step all the same.
        let before = format!("{:?}", successor.heard);
        producer.peer.send(&producer.first_step(), 0).await;
        eventually(async || format!("{:?}", successor.heard) != before).await;
    }
    if has_forgotten {
        successor.heard = HeardAnnouncements::default();
    }
    cluster.promote(&mut successor).await;
    producer.peer = successor.connect().await;
    producer.commit().await
}

#[tokio::test]
async fn t_306_t_307_the_successor_tells_a_retry_from_the_commit_of_a_lost_transaction() {
    assert_eq!(commit_after_crash(false, false).await, ErrorCode::NONE);
    assert_eq!(commit_after_crash(true, false).await, ErrorCode::UNKNOWN_PRODUCER_ID);
}

#[tokio::test]
#[ignore = "slow: the leader waits ten seconds for a replica that remembers"]
async fn t_307_the_commit_is_fenced_if_no_node_remembers() {
    assert_eq!(commit_after_crash(true, true).await, ErrorCode::PRODUCER_FENCED);
}
