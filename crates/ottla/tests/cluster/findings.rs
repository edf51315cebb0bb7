//! Findings on a cluster: a replica reports what it sees, and shows what the leader knows, by the user's ACLs.

use crate::cluster::console::{get, start_console};
use crate::cluster::requests::{TOPIC, create, fetch, fetched, produce, produced};
use crate::cluster::world::{Cluster, Peer, eventually};
use ottla_wire::batch::{BatchBuilder, NewRecord};
use ottla_wire::codec::Compression;
use ottla_wire::messages::create_acls_request::AclCreation;
use ottla_wire::messages::{CreateAclsRequest, EndTxnRequest, InitProducerIdRequest, ProduceRequest};

const TOPIC_RESOURCE: i8 = 2;
const CLUSTER_RESOURCE: i8 = 4;
const TRANSACTIONAL_ID_RESOURCE: i8 = 5;

async fn write_and_abort(peer: &mut Peer) {
    let init = InitProducerIdRequest {
        transactional_id: Some("shop".into()),
        transaction_timeout_ms: 600_000,
        ..Default::default()
    };
    let producer = peer.call(&init, 4).await;
    let mut batch =
        BatchBuilder::new(Compression::None).producer(producer.producer_id, 0, 0).transactional(true);
    batch.push(&NewRecord { value: Some(b"order"), timestamp: -1, ..NewRecord::default() });
    let mut request = ProduceRequest { transactional_id: Some("shop".into()), ..produce(1) };
    request.topic_data[0].partition_data[0].records = Some(batch.build().unwrap().into());
    assert_eq!(produced(&peer.call(&request, 12).await), Ok(0));
    let abort = EndTxnRequest {
        transactional_id: "shop".into(),
        producer_id: producer.producer_id,
        ..Default::default()
    };
    assert_eq!(peer.call(&abort, 5).await.error_code, 0);
}

async fn let_alice_describe(admin: &mut Peer, resource_type: i8, name: &str) {
    let acl = AclCreation {
        resource_type,
        resource_name: name.into(),
        resource_pattern_type: 3,
        principal: "User:alice".into(),
        host: "*".into(),
        operation: 8,
        permission_type: 3,
        ..Default::default()
    };
    let request = CreateAclsRequest { creations: vec![acl], ..Default::default() };
    assert_eq!(admin.call(&request, 2).await.results[0].error_code, 0);
}

#[tokio::test(flavor = "multi_thread")]
async fn every_node_shows_what_one_replica_has_found_to_those_who_may_see_it() {
    let cluster = crate::cluster::forwarding::secured();
    let leader = cluster.node().await;
    let reader = cluster.node().await;
    let other = cluster.node().await;
    let mut admin = leader.log_in("admin").await;
    let topic = create(&mut admin).await;
    write_and_abort(&mut admin).await;
    let mut consumer = reader.log_in("admin").await;
    eventually(async || {
        fetched(&consumer.call(&fetch(topic, 0), 13).await).is_ok_and(|batches| !batches.is_empty())
    })
    .await;
    let context = leader.server.as_ref().unwrap().context();
    eventually(async || context.own_findings().len() == 1).await;

    let (_web, address) = start_console(&other).await;
    let shows = async |path: &str, text: &str| get(address, path).await.contains(text);
    eventually(async || shows("/api/v1/findings", "\"findings\": []").await).await;
    let_alice_describe(&mut admin, TRANSACTIONAL_ID_RESOURCE, "shop").await;
    eventually(async || shows("/api/v1/transaction?id=shop", "The producer aborted it.").await).await;
    assert!(!shows("/api/v1/transaction?id=shop", TOPIC).await);

    let_alice_describe(&mut admin, TOPIC_RESOURCE, TOPIC).await;
    eventually(async || shows("/api/v1/findings", "read-uncommitted").await).await;
    assert!(!shows("/api/v1/findings", "127.0.0.1").await, "alice may not list connections");
    let_alice_describe(&mut admin, CLUSTER_RESOURCE, "kafka-cluster").await;
    eventually(async || shows("/api/v1/findings", "127.0.0.1").await).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_replica_without_its_leader_does_not_claim_that_there_are_no_findings() {
    let cluster = Cluster::new(&[]);
    let mut leader = cluster.node().await;
    let replica = cluster.node().await;
    let (_web, address) = start_console(&replica).await;
    drop(leader.server.take());
    eventually(async || get(address, "/api/v1/findings").await.starts_with("HTTP/1.0 503")).await;
}
