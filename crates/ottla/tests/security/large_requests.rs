//! Requests with very many items. Comparing each item with all others would take up to 10^10 steps.

use crate::security::world::{AUTHORIZER, Client, PLAIN_USERS};
use ottla::Broker;
use ottla_wire::messages::add_partitions_to_txn_request::AddPartitionsToTxnTopic;
use ottla_wire::messages::create_acls_request::AclCreation;
use ottla_wire::messages::create_partitions_request::CreatePartitionsTopic;
use ottla_wire::messages::delete_topics_request::DeleteTopicState;
use ottla_wire::messages::offset_fetch_request::{OffsetFetchRequestGroup, OffsetFetchRequestTopics};
use ottla_wire::messages::write_txn_markers_request::WritableTxnMarker;
use ottla_wire::messages::{
    AddPartitionsToTxnRequest, CreateAclsRequest, CreatePartitionsRequest, DeleteTopicsRequest,
    OffsetFetchRequest, WriteTxnMarkersRequest,
};
use ottla_wire::{Text, Uuid};

/// The broker limits the memory of a decoded request, so the number of items depends on their size.
const NAMES: usize = 100_000;
const ITEMS: usize = 40_000;
const GROUPS: usize = 15_000;

/// A broker, a super user, and a user with all rights on groups and transactional ids and none on topics.
fn start() -> (Broker, Client, Client) {
    let broker = Broker::in_memory()
        .set("listeners", "PLAINTEXT://127.0.0.1:0,SASL_PLAINTEXT://127.0.0.1:0")
        .set("sasl.enabled.mechanisms", "PLAIN")
        .set("sasl.jaas.config", PLAIN_USERS)
        .set("authorizer.class.name", AUTHORIZER)
        .set("super.users", "User:ANONYMOUS")
        .start()
        .unwrap();
    let mut admin = Client::with_long_timeout(broker.address());
    let creations = [3, 5].map(|resource_type| AclCreation {
        resource_type,
        resource_name: "*".into(),
        resource_pattern_type: 3,
        principal: "User:alice".into(),
        host: "*".into(),
        operation: 2,
        permission_type: 3,
        ..Default::default()
    });
    admin.call(&CreateAclsRequest { creations: creations.to_vec(), ..Default::default() }, 3);
    let mut alice = Client::with_long_timeout(broker.addresses()[1].1);
    assert_eq!(alice.log_in_plain("alice", "alice-secret").error_code, 0);
    (broker, admin, alice)
}

fn names(count: usize) -> impl Iterator<Item = Text> {
    (0..count).map(|number| format!("{number:032}").into())
}

#[test]
fn many_topics_are_denied() {
    let (_broker, _, mut alice) = start();
    let request = DeleteTopicsRequest { topic_names: names(NAMES).collect(), ..Default::default() };
    assert_eq!(alice.call(&request, 5).responses.iter().filter(|row| row.error_code == 29).count(), NAMES);

    let topics = names(ITEMS).map(|name| CreatePartitionsTopic { name, ..Default::default() }).collect();
    let response = alice.call(&CreatePartitionsRequest { topics, ..Default::default() }, 3);
    assert_eq!(response.results.iter().filter(|row| row.error_code == 29).count(), ITEMS);

    let topic =
        |name| AddPartitionsToTxnTopic { name, partitions: [0].into_iter().collect(), ..Default::default() };
    let request = AddPartitionsToTxnRequest {
        v3_and_below_transactional_id: "x".into(),
        v3_and_below_topics: names(ITEMS).map(topic).collect(),
        ..Default::default()
    };
    let rows = alice.call(&request, 3).results_by_topic_v3_and_below;
    assert_eq!(
        rows.iter().filter(|row| row.results_by_partition[0].partition_error_code == 29).count(),
        ITEMS
    );
}

#[test]
fn a_topic_is_denied_in_many_groups() {
    let (_broker, _, mut alice) = start();
    let group = |group_id: Text| {
        let topics = Some(vec![OffsetFetchRequestTopics { name: group_id.clone(), ..Default::default() }]);
        OffsetFetchRequestGroup { group_id, topics, ..Default::default() }
    };
    let response = alice
        .call(&OffsetFetchRequest { groups: names(GROUPS).map(group).collect(), ..Default::default() }, 8);
    assert_eq!(response.groups.iter().filter(|group| group.topics[0].name == group.group_id).count(), GROUPS);
}

#[test]
fn many_names_and_an_id_are_deleted() {
    let (_broker, mut admin, _) = start();
    let by_id = DeleteTopicState { name: None, topic_id: Uuid([9; 16]), ..Default::default() };
    let topics = names(ITEMS).map(|name| DeleteTopicState { name: Some(name), ..Default::default() });
    let request = DeleteTopicsRequest { topics: topics.chain([by_id]).collect(), ..Default::default() };
    assert_eq!(admin.call(&request, 6).responses.iter().filter(|row| row.error_code == 3).count(), ITEMS);
}

#[test]
fn many_producers_get_markers() {
    let (_broker, mut admin, _) = start();
    let markers =
        (0..).take(ITEMS).map(|producer_id| WritableTxnMarker { producer_id, ..Default::default() });
    let request = WriteTxnMarkersRequest { markers: markers.collect(), ..Default::default() };
    assert_eq!(admin.call(&request, 1).markers.len(), ITEMS);
}
