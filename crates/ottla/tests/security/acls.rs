//! ACLs in force: at once, within fetch sessions, and for requests without a response.

use crate::security::world::{AUTHORIZER, Client, PLAIN_USERS};
use ottla::Broker;
use ottla_wire::messages::add_partitions_to_txn_request::AddPartitionsToTxnTopic;
use ottla_wire::messages::create_acls_request::AclCreation;
use ottla_wire::messages::create_topics_request::CreatableTopic;
use ottla_wire::messages::delete_acls_request::DeleteAclsFilter;
use ottla_wire::messages::describe_configs_request::DescribeConfigsResource;
use ottla_wire::messages::fetch_request::{FetchPartition, FetchTopic};
use ottla_wire::messages::metadata_request::MetadataRequestTopic;
use ottla_wire::messages::offset_fetch_request::OffsetFetchRequestTopic;
use ottla_wire::messages::produce_request::{PartitionProduceData, TopicProduceData};
use ottla_wire::messages::{
    AddPartitionsToTxnRequest, CreateAclsRequest, CreateTopicsRequest, DeleteAclsRequest,
    DescribeConfigsRequest, DescribeTransactionsRequest, DescribeUserScramCredentialsRequest, FetchRequest,
    FetchResponse, FindCoordinatorRequest, InitProducerIdRequest, InitProducerIdResponse, MetadataRequest,
    OffsetFetchRequest, ProduceRequest,
};
use ottla_wire::{ApiKey, Message, Text, Uuid, frame};

struct World {
    _broker: Broker,
    admin: Client,
    alice: Client,
    topic: Uuid,
}

impl World {
    fn new() -> World {
        let broker = Broker::in_memory()
            .set("listeners", "PLAINTEXT://127.0.0.1:0,SASL_PLAINTEXT://127.0.0.1:0")
            .set("sasl.enabled.mechanisms", "PLAIN")
            .set("sasl.jaas.config", PLAIN_USERS)
            .set("authorizer.class.name", AUTHORIZER)
            .set("super.users", "User:ANONYMOUS")
            .start()
            .unwrap();
        let mut admin = Client::plain(broker.address());
        let topic = CreatableTopic {
            name: Text::from_static("t"),
            num_partitions: 1,
            replication_factor: 1,
            ..Default::default()
        };
        let created = admin.call(&CreateTopicsRequest { topics: vec![topic], ..Default::default() }, 7);
        let mut alice = Client::plain(broker.addresses()[1].1);
        assert_eq!(alice.log_in_plain("alice", "alice-secret").error_code, 0);
        World { admin, alice, topic: created.topics[0].topic_id, _broker: broker }
    }

    /// Allows alice an operation on the topic.
    fn grant(&mut self, operation: i8) {
        assert_eq!(self.try_grant(&[operation]), [0]);
    }

    /// The same for several operations. Returns the error code of each.
    fn try_grant(&mut self, operations: &[i8]) -> Vec<i16> {
        self.try_grant_on(TOPIC, operations)
    }

    /// The same for the resource of any type that has the name `t`.
    fn try_grant_on(&mut self, resource_type: i8, operations: &[i8]) -> Vec<i16> {
        let creation = |&operation| AclCreation {
            resource_type,
            resource_name: Text::from_static("t"),
            resource_pattern_type: 3,
            principal: Text::from_static("User:alice"),
            host: Text::from_static("*"),
            operation,
            permission_type: 3,
            ..Default::default()
        };
        let created = self.admin.call(
            &CreateAclsRequest { creations: operations.iter().map(creation).collect(), ..Default::default() },
            3,
        );
        created.results.iter().map(|result| result.error_code).collect()
    }

    /// Deletes every ACL.
    fn revoke(&mut self) {
        let filter = DeleteAclsFilter {
            resource_type_filter: 1,
            resource_name_filter: None,
            pattern_type_filter: 1,
            principal_filter: None,
            host_filter: None,
            operation: 1,
            permission_type: 1,
            ..Default::default()
        };
        self.admin.call(&DeleteAclsRequest { filters: vec![filter], ..Default::default() }, 3);
    }

    /// Adds partition 0 of each topic to the transaction `t`. Returns the error code of each.
    fn add_partitions(&mut self, producer: &InitProducerIdResponse, topics: &[&str]) -> Vec<i16> {
        let topic = |name: &&str| AddPartitionsToTxnTopic {
            name: (*name).into(),
            partitions: [0].into_iter().collect(),
            ..Default::default()
        };
        let request = AddPartitionsToTxnRequest {
            v3_and_below_transactional_id: "t".into(),
            v3_and_below_producer_id: producer.producer_id,
            v3_and_below_producer_epoch: producer.producer_epoch,
            v3_and_below_topics: topics.iter().map(topic).collect(),
            ..Default::default()
        };
        let rows = self.alice.call(&request, 3).results_by_topic_v3_and_below;
        rows.iter().map(|row| row.results_by_partition[0].partition_error_code).collect()
    }

    /// The error code, state and epoch of the transaction `t`.
    fn transaction(&mut self) -> (i16, String, i16) {
        let request =
            DescribeTransactionsRequest { transactional_ids: vec!["t".into()], ..Default::default() };
        let state = self.admin.call(&request, 0).transaction_states.remove(0);
        (state.error_code, state.transaction_state.to_string(), state.producer_epoch)
    }

    fn produce(&mut self, acks: i16) -> Option<i16> {
        let partition = PartitionProduceData { records: Some(Default::default()), ..Default::default() };
        let topic =
            TopicProduceData { topic_id: self.topic, partition_data: vec![partition], ..Default::default() };
        let request =
            ProduceRequest { acks, timeout_ms: 1000, topic_data: vec![topic], ..Default::default() };
        let response = self.alice.try_call(&request, 13).ok()?;
        Some(response.responses[0].partition_responses[0].error_code)
    }
}

const TOPIC: i8 = 2;
const GROUP: i8 = 3;
const TRANSACTIONAL_ID: i8 = 5;

const READ: i8 = 3;
const WRITE: i8 = 4;
const DESCRIBE: i8 = 8;

#[test]
fn s_01_a_change_is_in_force_when_it_is_answered() {
    let mut world = World::new();
    for _ in 0..20 {
        assert_eq!(world.produce(-1), Some(29));
        world.grant(WRITE);
        assert_ne!(world.produce(-1), Some(29));
        world.revoke();
    }
}

#[test]
fn s_216_a_fetch_session_loses_what_is_revoked() {
    let mut world = World::new();
    world.grant(READ);
    let partition = FetchPartition { partition_max_bytes: 1000, ..Default::default() };
    let topic = FetchTopic { topic_id: world.topic, partitions: vec![partition], ..Default::default() };
    let first = FetchRequest { max_bytes: 1000, topics: vec![topic], session_epoch: 0, ..Default::default() };
    let opened = world.alice.call(&first, 17);
    assert_eq!((opened.error_code, opened.responses[0].partitions[0].error_code), (0, 0));
    let next = |session_epoch| FetchRequest {
        max_bytes: 1000,
        session_id: opened.session_id,
        session_epoch,
        ..Default::default()
    };
    assert!(world.alice.call(&next(1), 17).responses.is_empty());
    world.revoke();
    assert_eq!(world.alice.call(&next(2), 17).responses[0].partitions[0].error_code, 29);
}

#[test]
fn s_301_a_denied_request_without_a_response_ends_its_connection() {
    let mut world = World::new();
    assert_eq!(world.produce(0), None);
}

#[test]
fn s_326_t_20_a_producer_without_an_id_needs_write_on_any_topic() {
    let mut world = World::new();
    let request = InitProducerIdRequest { transactional_id: None, ..Default::default() };
    let refused = world.alice.call(&request, 4);
    assert_eq!((refused.error_code, refused.producer_id, refused.producer_epoch), (31, -1, -1));
    world.grant(WRITE);
    assert_eq!(world.alice.call(&request, 4).error_code, 0);
}

#[test]
fn s_02_a_waiting_fetch_is_authorized_again_when_it_ends() {
    let mut world = World::new();
    world.grant(READ);
    let partition = FetchPartition { partition_max_bytes: 1000, ..Default::default() };
    let topic = FetchTopic { topic_id: world.topic, partitions: vec![partition], ..Default::default() };
    world.alice.send(
        &FetchRequest { max_wait_ms: 4000, min_bytes: 1, topics: vec![topic], ..Default::default() },
        17,
    );
    std::thread::sleep(std::time::Duration::from_millis(200));
    world.revoke();
    let response = world.alice.exchange(b"").unwrap().into();
    let (_, mut body) = frame::read_response_header(&response, ApiKey::FETCH, 17).unwrap();
    assert_eq!(FetchResponse::decode(&mut body, 17).unwrap().responses[0].partitions[0].error_code, 29);
}

#[test]
fn s_03_s_145_s_211_s_213_s_384_requests_that_kafka_drops_or_fails_whole_get_precise_errors() {
    let mut world = World::new();
    assert_eq!(world.try_grant(&[0, 1, READ]), [42, 42, 0]);
    let all_users = DescribeUserScramCredentialsRequest { users: None, ..Default::default() };
    assert_eq!(world.alice.call(&all_users, 0).error_code, 31);
    let resource = |resource_type| DescribeConfigsResource {
        resource_type,
        resource_name: "t".into(),
        ..Default::default()
    };
    let request = DescribeConfigsRequest { resources: vec![resource(99), resource(2)], ..Default::default() };
    let results = world.admin.call(&request, 4).results;
    assert_eq!([results[0].error_code, results[1].error_code], [42, 0]);
}

#[test]
fn s_381_a_hidden_topic_and_a_missing_one_are_answered_alike() {
    let mut world = World::new();
    let [hidden, missing] = ["t", "u"].map(|name| {
        let topic = MetadataRequestTopic { name: Some(name.into()), ..Default::default() };
        let request = MetadataRequest {
            topics: Some(vec![topic]),
            include_topic_authorized_operations: true,
            ..Default::default()
        };
        let mut response = world.alice.call(&request, 12);
        response.topics[0].name = None;
        response
    });
    assert_eq!((hidden.topics[0].error_code, &hidden), (29, &missing));
}

#[test]
fn t_13_each_key_of_find_coordinator_needs_describe() {
    let mut world = World::new();
    for (key_type, resource_type, denied) in [(0, GROUP, 30), (1, TRANSACTIONAL_ID, 53)] {
        assert_eq!(world.try_grant_on(resource_type, &[DESCRIBE]), [0]);
        let coordinator_keys = vec!["t".into(), "u".into()];
        let request = FindCoordinatorRequest { key_type, coordinator_keys, ..Default::default() };
        let rows = world.alice.call(&request, 4).coordinators;
        let code = |key: &str| rows.iter().find(|row| row.key == key).unwrap().error_code;
        assert_eq!([code("t"), code("u")], [0, denied]);
    }
}

#[test]
fn t_20_t_80_t_81_t_82_t_271_denied_requests_do_not_change_a_transaction() {
    let mut world = World::new();
    let init = InitProducerIdRequest {
        transactional_id: Some("t".into()),
        transaction_timeout_ms: 600_000,
        ..Default::default()
    };
    let producer = world.admin.call(&init, 4);
    world.grant(WRITE);
    assert_eq!(world.alice.call(&init, 4).error_code, 53);
    assert_eq!(world.add_partitions(&producer, &["t", "u"]), [53, 53]);
    assert_eq!(world.try_grant_on(TRANSACTIONAL_ID, &[WRITE]), [0]);
    assert_eq!(world.add_partitions(&producer, &["t", "u"]), [55, 29]);
    assert_eq!(world.alice.call(&AddPartitionsToTxnRequest::default(), 4).error_code, 31);
    assert_eq!(world.transaction(), (0, "Empty".to_owned(), producer.producer_epoch));
    assert_eq!(world.add_partitions(&producer, &["t"]), [0]);
    assert_eq!(world.transaction(), (0, "Ongoing".to_owned(), producer.producer_epoch));
    assert_ne!(world.alice.call(&init, 4).error_code, 53);
}

#[test]
fn b_43_offset_fetch_1_has_the_error_of_the_group_on_each_partition() {
    let mut world = World::new();
    let partition_indexes = [0, 1].into_iter().collect();
    let topics =
        Some(vec![OffsetFetchRequestTopic { name: "t".into(), partition_indexes, ..Default::default() }]);
    let response =
        world.alice.call(&OffsetFetchRequest { group_id: "g".into(), topics, ..Default::default() }, 1);
    assert_eq!(response.topics[0].partitions.iter().map(|row| row.error_code).collect::<Vec<_>>(), [30, 30]);
}

#[test]
fn g_145_configuring_dead_letters_needs_the_right_to_write_to_their_topic() {
    const GROUP: (i8, &str) = (32, "t");
    const NAME: &str = "errors.deadletterqueue.topic.name";
    const COPY: (&str, &str) = ("errors.deadletterqueue.copy.record.enable", "true");
    let mut world = World::new();
    // ALTER_CONFIGS on the group.
    assert_eq!(world.try_grant_on(3, &[11]), [0]);
    assert_eq!(world.alice.alter(GROUP, &[(NAME, "t")]).0, 29);
    assert_eq!(world.admin.describe(GROUP, NAME).0.unwrap_or_default(), "");
    assert_eq!(world.admin.alter(GROUP, &[(NAME, "t")]).0, 0);
    assert_eq!(world.alice.alter(GROUP, &[COPY]).0, 29);
    assert_eq!(world.alice.alter(GROUP, &[("share.auto.offset.reset", "earliest")]).0, 0);
    assert_eq!(world.alice.alter(GROUP, &[(NAME, "")]).0, 0);
    // WRITE on the topic.
    world.grant(4);
    assert_eq!(world.alice.alter(GROUP, &[(NAME, "t"), COPY]).0, 0);
    assert_eq!(world.alice.alter(GROUP, &[(NAME, "other")]).0, 29);
}
