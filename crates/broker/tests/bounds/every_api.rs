//! Plays every API against a large state: each array of its request with one key many times, with very many keys, under
//! very long names, and as null.

use self::Effect::{Changes, Deletes, DeletesTopics, Reads};
use crate::bounds::requests::Value::{Empty, Int, Key, Null, Text};
use crate::bounds::requests::{Recipe, Shape, Values, long_id};
use crate::bounds::state::{
    self, ACL, CLASSIC_MEMBER, CONSUMER, NEW_TOPIC, QUOTA, SHARE_CONSUMER, STREAM_THREAD, USER,
};
use crate::bounds::world::{Cost, MIB, World};
use ottla_broker::served_versions;
use ottla_wire::tables::{FieldTable, TableSet, Type};
use ottla_wire::{ApiKey as K, Uuid};

/// What an API does with the stored state. The APIs are played in this order.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Effect {
    /// It reads, and its largest response has at least this many KiB, which shows that it has found the state.
    Reads(usize),
    /// It changes the state with one command, whose cost may grow with the request.
    Changes,
    Deletes,
    /// All other state refers to topics, so they are deleted last.
    DeletesTopics,
}

const ANY_ACL: Values = &[
    ("ResourceTypeFilter", Int(1)),
    ("PatternTypeFilter", Int(1)),
    ("Operation", Int(1)),
    ("PermissionType", Int(1)),
];
const TOPIC_CONFIG: Values =
    &[("ResourceType", Int(2)), ("Configs.Name", Text("retention.ms")), ("Value", Text("86400000"))];
const IN_SHARES: Values = &[("GroupId", Text("shares")), ("MemberId", Text("0"))];
const OUTSIDE_GROUP: Values = &[("MemberId", Text(""))];

/// A row for each API, with the values that make its request valid. The version is the latest, unless the row has one.
#[rustfmt::skip]
const ROWS: &[(K, Option<i16>, Effect, Values)] = &[
    (K::PRODUCE, Some(12), Changes, &[("Acks", Int(-1)), ("TransactionalId", Null)]),
    (K::FETCH, Some(12), Reads(900), &[("SessionEpoch", Int(-1))]),
    (K::LIST_OFFSETS, None, Reads(900), &[]),
    (K::METADATA, None, Reads(1000), &[("TopicId", Null)]),
    (K::OFFSET_COMMIT, Some(9), Changes, OUTSIDE_GROUP),
    (K::OFFSET_FETCH, Some(7), Reads(7000), &[]),
    (K::OFFSET_FETCH, None, Reads(7000), &[]),
    (K::FIND_COORDINATOR, None, Reads(4000), &[]),
    (K::JOIN_GROUP, None, Changes, CLASSIC_MEMBER),
    (K::HEARTBEAT, None, Changes, &[]),
    (K::LEAVE_GROUP, None, Changes, &[("GroupId", Text("classic")), ("GroupInstanceId", Key(long_id))]),
    (K::SYNC_GROUP, None, Changes, &[("GroupId", Text("classic"))]),
    (K::DESCRIBE_GROUPS, None, Reads(4000), &[]),
    (K::DESCRIBE_GROUPS, None, Reads(25), &[("Groups", Text("classic"))]),
    (K::LIST_GROUPS, None, Reads(3900), &[("StatesFilter", Empty), ("TypesFilter", Empty)]),
    (K::SASL_HANDSHAKE, None, Reads(0), &[]),
    (K::API_VERSIONS, None, Reads(0), &[]),
    (K::CREATE_TOPICS, None, Changes, NEW_TOPIC),
    (K::DELETE_TOPICS, Some(5), DeletesTopics, &[]),
    (K::DELETE_RECORDS, None, Changes, &[]),
    (K::INIT_PRODUCER_ID, None, Changes, &[]),
    (K::OFFSET_FOR_LEADER_EPOCH, None, Reads(800), &[]),
    (K::ADD_PARTITIONS_TO_TXN, None, Changes, &[]),
    (K::ADD_OFFSETS_TO_TXN, None, Changes, &[]),
    (K::END_TXN, None, Changes, &[]),
    (K::WRITE_TXN_MARKERS, None, Changes, &[]),
    (K::TXN_OFFSET_COMMIT, Some(5), Changes, OUTSIDE_GROUP),
    (K::DESCRIBE_ACLS, None, Reads(4000), ANY_ACL),
    (K::CREATE_ACLS, None, Changes, ACL),
    (K::DELETE_ACLS, None, Deletes, ANY_ACL),
    (K::DESCRIBE_CONFIGS, None, Reads(10_000), &[("ResourceType", Int(2)), ("ConfigurationKeys", Null)]),
    (K::ALTER_CONFIGS, None, Changes, TOPIC_CONFIG),
    (K::ALTER_REPLICA_LOG_DIRS, None, Reads(800), &[]),
    (K::DESCRIBE_LOG_DIRS, None, Reads(1000), &[]),
    (K::SASL_AUTHENTICATE, None, Reads(0), &[]),
    (K::CREATE_PARTITIONS, None, Changes, &[("Count", Int(2)), ("Assignments", Null)]),
    (K::CREATE_DELEGATION_TOKEN, None, Changes, &[]),
    (K::RENEW_DELEGATION_TOKEN, None, Changes, &[]),
    (K::EXPIRE_DELEGATION_TOKEN, None, Changes, &[]),
    (K::DESCRIBE_DELEGATION_TOKEN, None, Reads(0), &[]),
    (K::DELETE_GROUPS, None, Deletes, &[]),
    (K::ELECT_LEADERS, None, Reads(800), &[]),
    (K::INCREMENTAL_ALTER_CONFIGS, None, Changes, TOPIC_CONFIG),
    (K::ALTER_PARTITION_REASSIGNMENTS, None, Reads(800), &[]),
    (K::LIST_PARTITION_REASSIGNMENTS, None, Reads(0), &[]),
    (K::OFFSET_DELETE, None, Deletes, &[]),
    (K::DESCRIBE_CLIENT_QUOTAS, None, Reads(3900), &[("Components", Empty)]),
    (K::ALTER_CLIENT_QUOTAS, None, Changes, QUOTA),
    (K::DESCRIBE_USER_SCRAM_CREDENTIALS, None, Reads(3900), &[("Name", Key(long_id))]),
    (K::ALTER_USER_SCRAM_CREDENTIALS, None, Changes, USER),
    (K::DESCRIBE_QUORUM, None, Reads(0), &[]),
    (K::UPDATE_FEATURES, None, Changes, &[]),
    (K::DESCRIBE_CLUSTER, None, Reads(0), &[]),
    (K::DESCRIBE_PRODUCERS, None, Reads(800), &[]),
    (K::UNREGISTER_BROKER, None, Changes, &[]),
    (K::DESCRIBE_TRANSACTIONS, None, Reads(4000), &[]),
    (K::LIST_TRANSACTIONS, None, Reads(3900), &[("StateFilters", Empty), ("ProducerIdFilters", Empty)]),
    (K::CONSUMER_GROUP_HEARTBEAT, None, Changes, CONSUMER),
    (K::CONSUMER_GROUP_DESCRIBE, None, Reads(100), &[("GroupIds", Text("consumers"))]),
    (K::GET_TELEMETRY_SUBSCRIPTIONS, None, Reads(0), &[]),
    (K::PUSH_TELEMETRY, None, Reads(0), &[]),
    (K::LIST_CONFIG_RESOURCES, None, Reads(800), &[("ResourceTypes", Int(2))]),
    (K::DESCRIBE_TOPIC_PARTITIONS, None, Reads(30), &[("Topics", Empty)]),
    (K::SHARE_GROUP_HEARTBEAT, None, Changes, SHARE_CONSUMER),
    (K::SHARE_GROUP_DESCRIBE, None, Reads(100), &[("GroupIds", Text("shares"))]),
    (K::SHARE_FETCH, None, Changes, IN_SHARES),
    (K::SHARE_ACKNOWLEDGE, None, Changes, IN_SHARES),
    (K::ADD_RAFT_VOTER, None, Reads(0), &[]),
    (K::REMOVE_RAFT_VOTER, None, Reads(0), &[]),
    (K::STREAMS_GROUP_HEARTBEAT, None, Changes, STREAM_THREAD),
    (K::STREAMS_GROUP_DESCRIBE, None, Reads(25), &[("GroupIds", Text("streams"))]),
    (K::DESCRIBE_SHARE_GROUP_OFFSETS, None, Reads(800), IN_SHARES),
    (K::ALTER_SHARE_GROUP_OFFSETS, None, Changes, &[("GroupId", Text("no-members"))]),
    (K::DELETE_SHARE_GROUP_OFFSETS, None, Deletes, &[("GroupId", Text("no-members"))]),
    (K::STREAMS_GROUP_TOPOLOGY_DESCRIPTION_UPDATE, None, Reads(0), &[]),
    (K::UNREGISTER_CONTROLLER, None, Changes, &[]),
];

#[test]
fn every_api_that_is_served_has_a_row() {
    let served = TableSet::built_in().apis().iter().filter(|api| served_versions(api.key).is_some());
    let missing: Vec<_> =
        served.filter(|api| ROWS.iter().all(|row| row.0 != api.key)).map(|api| api.name).collect();
    assert!(missing.is_empty(), "add a row for {missing:?}");
}

fn shapes(field: &FieldTable, version: i16) -> Vec<Shape> {
    let many = state::THINGS + 1000;
    let mut shapes = vec![Shape::Repeated(many), Shape::Distinct(many), Shape::UnderLongNames(many)];
    if !matches!(field.ty, Type::Array(Type::Struct(_) | Type::String)) {
        // Numbers take no memory when they are decoded, so a request can have many more of them.
        shapes.extend([Shape::Repeated(100_000), Shape::Repeated(1_100_000)]);
    }
    shapes.extend(field.nullable.contains(version).then_some(Shape::Null));
    shapes
}

/// The bound that a request exceeds, if any. The largest kind of stored state has 8 MiB.
fn exceeded_bound(key: K, effect: Effect, request: usize, cost: &Cost) -> Option<&'static str> {
    // The configurations of a topic are mostly defaults, which are not stored.
    let response = if key == K::DESCRIBE_CONFIGS { 48 * MIB } else { 10 * MIB + 4 * request };
    let under_lock = if let Reads(_) = effect { 2 * MIB } else { 20 * MIB + 4 * request };
    let bounds = [
        ("response", cost.response.unwrap_or(0), response),
        ("memory", cost.memory, 40 * MIB + 8 * request),
        ("memory under the lock", cost.under_lock, under_lock),
    ];
    bounds.into_iter().find(|(_, bytes, most)| bytes > most).map(|(name, ..)| name)
}

/// Plays all shapes of one row. Returns a line for each failure.
async fn play(world: &mut World, topic_ids: &[Uuid], row: (K, Option<i16>, Effect, Values)) -> Vec<String> {
    let (key, version, effect, values) = row;
    let version = version.unwrap_or(served_versions(key).unwrap().max);
    let plain = Recipe { topic_ids, ..Recipe::new(key, version, values) };
    let arrays = plain.arrays();
    let shaped = arrays.iter().flat_map(|(path, field)| {
        shapes(field, version).into_iter().map(move |shape| plain.with(path, shape))
    });
    let mut failures = Vec::new();
    let mut largest = 0;
    for recipe in shaped.chain([plain]) {
        let frame = recipe.frame();
        let cost = world.send(&frame).await;
        largest = largest.max(cost.response.unwrap_or(0));
        let line = format!("{key} {:?}, request of {} bytes: {cost:?}", recipe.array, frame.len());
        println!("{line}");
        failures.extend(
            exceeded_bound(key, effect, frame.len(), &cost).map(|bound| format!("{bound} of {line}")),
        );
    }
    let least = if let Reads(kib) = effect { kib << 10 } else { 0 };
    if largest <= least {
        failures.push(format!("the largest response of {key} has only {largest} bytes"));
    }
    failures
}

#[tokio::test(start_paused = true)]
#[ignore = "slow: .ci/run slow-tests"]
async fn no_request_multiplies_the_stored_state_or_reads_it_in_one_hold_of_the_lock() {
    let mut world = World::new().await;
    let topic_ids = state::fill(&mut world).await;
    let mut rows = ROWS.to_vec();
    rows.sort_by_key(|row| row.2);
    let mut failures = Vec::new();
    for row in rows {
        failures.extend(play(&mut world, &topic_ids, row).await);
    }
    assert!(failures.is_empty(), "{}", failures.join("\n"));
}
