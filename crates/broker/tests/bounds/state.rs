//! A large state: thousands of each kind of thing, of which the first is large itself.

use crate::bounds::requests::Value::{Empty, Filler, Int, Key, Null, Text};
use crate::bounds::requests::{Recipe, Shape, Values, long_id};
use crate::bounds::world::{NOW, World};
use ottla_wire::batch::{BatchBuilder, NewRecord};
use ottla_wire::codec::Compression;
use ottla_wire::messages::alter_client_quotas_request::{EntityData, EntryData, OpData};
use ottla_wire::messages::produce_request::{PartitionProduceData, TopicProduceData};
use ottla_wire::messages::{AlterClientQuotasRequest, CreateTopicsResponse, ProduceRequest};
use ottla_wire::{ApiKey, Uuid, frame};

/// How many there are of topics, groups, transactional ids, ACLs, quotas and users.
pub(crate) const THINGS: usize = 4000;
/// The partitions of the first topic.
pub(crate) const PARTITIONS: usize = 30_000;
/// The bytes of metadata of each offset of the first group, which has [`THINGS`] of them.
pub(crate) const METADATA_BYTES: usize = 2000;
/// The producers of the first partition.
const PRODUCERS: i64 = 500;

pub(crate) const NEW_TOPIC: Values =
    &[("NumPartitions", Int(1)), ("ReplicationFactor", Int(1)), ("Assignments", Empty), ("Configs", Empty)];
pub(crate) const ACL: Values = &[
    ("ResourceType", Int(2)),
    ("ResourcePatternType", Int(3)),
    ("Host", Text("*")),
    ("Operation", Int(3)),
    ("PermissionType", Int(3)),
];
pub(crate) const QUOTA: Values = &[
    ("EntityType", Text("user")),
    ("EntityName", Key(long_id)),
    ("Key", Text("producer_byte_rate")),
    ("Value", Int(9)),
];
pub(crate) const USER: Values = &[
    ("Deletions", Empty),
    ("Name", Key(long_id)),
    ("Mechanism", Int(1)),
    ("Iterations", Int(4096)),
    ("Salt", Filler(32)),
    ("SaltedPassword", Filler(32)),
];
pub(crate) const CONSUMER: Values =
    &[("GroupId", Text("consumers")), ("RebalanceTimeoutMs", Int(30_000)), ("TopicPartitions", Empty)];
pub(crate) const SHARE_CONSUMER: Values = &[("GroupId", Text("shares")), ("RackId", Filler(30_000))];
pub(crate) const STREAM_THREAD: Values = &[
    ("GroupId", Text("streams")),
    ("ProcessId", Filler(30_000)),
    ("Topology", Int(0)),
    ("SourceTopicRegex", Empty),
    ("StateChangelogTopics", Empty),
    ("RepartitionSinkTopics", Empty),
    ("RepartitionSourceTopics", Empty),
    ("CopartitionGroups", Empty),
    ("ActiveTasks", Empty),
    ("StandbyTasks", Empty),
    ("WarmupTasks", Empty),
    ("TaskOffsets", Null),
    ("TaskEndOffsets", Null),
];
pub(crate) const CLASSIC_MEMBER: Values = &[
    ("GroupId", Text("classic")),
    ("MemberId", Text("")),
    ("ProtocolType", Text("test")),
    ("Metadata", Filler(100)),
];

const LARGE_CLASSIC_MEMBER: Values =
    &[("GroupId", Text("classic")), ("MemberId", Text("")), ("ProtocolType", Filler(30_000))];

/// Fills a broker. Returns the ids of its topics.
pub(crate) async fn fill(world: &mut World) -> Vec<Uuid> {
    let many = Shape::Distinct(THINGS);
    world.send(&Recipe::new(ApiKey::CREATE_TOPICS, 7, NEW_TOPIC).with(".Topics", many).frame()).await;
    let topic_ids =
        world.response::<CreateTopicsResponse>(7).topics.iter().map(|topic| topic.topic_id).collect();
    let commit = Recipe::new(ApiKey::OFFSET_COMMIT, 8, &[("MemberId", Text(""))]);
    let large_offsets: Values = &[("MemberId", Text("")), ("CommittedMetadata", Filler(METADATA_BYTES))];
    let init = Recipe::new(ApiKey::INIT_PRODUCER_ID, 2, &[]);
    let mut recipes = vec![
        Recipe::new(
            ApiKey::CREATE_PARTITIONS,
            3,
            &[("Count", Int(PARTITIONS as i64)), ("Assignments", Null)],
        ),
        Recipe::new(ApiKey::CREATE_ACLS, 3, ACL).with(".Creations", many),
        Recipe::new(ApiKey::ALTER_USER_SCRAM_CREDENTIALS, 0, USER).with(".Upsertions", many),
        Recipe::new(ApiKey::CONSUMER_GROUP_HEARTBEAT, 1, CONSUMER),
        Recipe::new(ApiKey::SHARE_GROUP_HEARTBEAT, 1, SHARE_CONSUMER),
        Recipe::new(ApiKey::STREAMS_GROUP_HEARTBEAT, 0, STREAM_THREAD),
        Recipe::new(ApiKey::JOIN_GROUP, 3, LARGE_CLASSIC_MEMBER),
    ];
    recipes.extend((0..THINGS).flat_map(|number| [Recipe { number, ..commit }, Recipe { number, ..init }]));
    recipes.push(Recipe { values: large_offsets, ..commit }.with(".Topics.Partitions", many));
    // The first producer has the id 0.
    let add = Recipe::new(ApiKey::ADD_PARTITIONS_TO_TXN, 3, &[("V3AndBelowTransactionalId", Key(long_id))]);
    recipes.push(add.with(".V3AndBelowTopics.Partitions", many));
    for recipe in recipes {
        assert!(world.send(&recipe.frame()).await.response.is_some(), "{}", recipe.key);
    }
    add_quotas(world).await;
    add_producers(world).await;
    assert_eq!(world.errors(), Vec::<String>::new());
    topic_ids
}

async fn add_quotas(world: &mut World) {
    let entry = |number| {
        let entity_name = Some(long_id(number).into());
        EntryData {
            entity: vec![EntityData { entity_type: "user".into(), entity_name, ..Default::default() }],
            ops: vec![OpData { key: "producer_byte_rate".into(), value: 9.0, ..Default::default() }],
            ..Default::default()
        }
    };
    let request =
        AlterClientQuotasRequest { entries: (0..THINGS).map(entry).collect(), ..Default::default() };
    world.send(&frame::request(1, None, &request, 1).unwrap().to_bytes()).await.response.unwrap();
}

async fn add_producers(world: &mut World) {
    for producer_id in 1..=PRODUCERS {
        let mut batch = BatchBuilder::new(Compression::None).producer(producer_id, 0, 0);
        batch.push(&NewRecord { timestamp: NOW.0, key: None, value: None, headers: &[] });
        let partition =
            PartitionProduceData { records: Some(batch.build().unwrap().into()), ..Default::default() };
        let name = crate::bounds::requests::topic(0).into();
        let topic = TopicProduceData { name, partition_data: vec![partition], ..Default::default() };
        let request = ProduceRequest { acks: -1, topic_data: vec![topic], ..Default::default() };
        world.send(&frame::request(1, None, &request, 9).unwrap().to_bytes()).await.response.unwrap();
    }
}
