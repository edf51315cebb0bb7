//! Large answers are complete, although they are read and encoded in pieces.

use crate::bounds::requests::Value::{Empty, Int, Null, Text};
use crate::bounds::requests::{Recipe, Shape, Values, long_id, topic};
use crate::bounds::state::{self, METADATA_BYTES, NEW_TOPIC, PARTITIONS, THINGS};
use crate::bounds::world::{MIB, World};
use ottla_wire::messages::{
    CreateTopicsResponse, DeleteAclsResponse, DescribeAclsResponse, DescribeClientQuotasResponse,
    DescribeConfigsResponse, DescribeLogDirsResponse, DescribeProducersResponse,
    DescribeShareGroupOffsetsResponse, DescribeUserScramCredentialsResponse, ListGroupsResponse,
    ListTransactionsResponse, MetadataResponse, OffsetFetchResponse,
};
use ottla_wire::{ApiKey, Response};

async fn call<R: Response>(
    world: &mut World,
    version: i16,
    values: Values,
    array: Option<(&str, Shape)>,
) -> R {
    world.send(&Recipe { array, ..Recipe::new(R::KEY, version, values) }.frame()).await;
    world.response(version)
}

#[tokio::test(start_paused = true)]
#[ignore = "slow: .ci/run slow-tests"]
async fn the_configurations_of_20_000_topics_take_little_memory() {
    const TOPICS: usize = 20_000;
    let mut world = World::new().await;
    let all = Shape::Distinct(TOPICS);
    let created: CreateTopicsResponse = call(&mut world, 7, NEW_TOPIC, Some((".Topics", all))).await;
    assert!(created.topics.iter().map(|row| row.name.to_string()).eq((0..TOPICS).map(topic)));
    assert!(created.topics.iter().all(|row| row.configs == created.topics[0].configs && row.error_code == 0));
    drop(created);
    let values: Values = &[("ResourceType", Int(2)), ("ConfigurationKeys", Null)];
    // Version 3 has fixed lengths, and version 4 compact ones.
    for (version, count) in [(3, 500), (4, TOPICS)] {
        let one: DescribeConfigsResponse = call(&mut world, version, values, None).await;
        let recipe =
            Recipe::new(ApiKey::DESCRIBE_CONFIGS, version, values).with(".Resources", Shape::Distinct(count));
        let cost = world.send(&recipe.frame()).await;
        assert!(cost.memory < 24 * MIB && cost.response > Some(count * 4000), "{cost:?}");
        let results = world.response::<DescribeConfigsResponse>(version).results;
        assert!(results.iter().map(|row| row.resource_name.to_string()).eq((0..count).map(topic)));
        assert!(results.iter().all(|row| row.configs == one.results[0].configs));
    }
}

#[tokio::test(start_paused = true)]
#[ignore = "slow: .ci/run slow-tests"]
async fn each_stored_thing_is_shown_once() {
    let mut world = World::new().await;
    state::fill(&mut world).await;
    lists_are_complete(&mut world).await;
    partitions_are_complete(&mut world).await;
    repeated_keys_are_answered_once_unless_the_answer_is_small(&mut world).await;
    acls_are_listed_and_deleted(&mut world).await;
}

async fn lists_are_complete(world: &mut World) {
    let ids = || (0..THINGS).map(long_id);
    let groups: ListGroupsResponse = call(world, 0, &[], None).await;
    let others = ["classic", "consumers", "shares", "streams"].map(String::from);
    assert!(groups.groups.iter().map(|row| row.group_id.to_string()).eq(ids().chain(others)));
    let values: Values = &[("StateFilters", Empty), ("ProducerIdFilters", Empty)];
    let transactions: ListTransactionsResponse = call(world, 2, values, None).await;
    assert!(transactions.transaction_states.iter().map(|row| row.transactional_id.to_string()).eq(ids()));
    let users: DescribeUserScramCredentialsResponse = call(world, 0, &[("Users", Null)], None).await;
    assert!(users.results.iter().map(|row| row.user.to_string()).eq(ids()));
    let quotas: DescribeClientQuotasResponse = call(world, 1, &[("Components", Empty)], None).await;
    let names =
        quotas.entries.unwrap().into_iter().map(|row| row.entity[0].entity_name.clone().unwrap().to_string());
    assert!(names.eq(ids()));
    let metadata: MetadataResponse = call(world, 12, &[("Topics", Null)], None).await;
    assert!(
        metadata.topics.iter().map(|row| row.name.clone().unwrap().to_string()).eq((0..THINGS).map(topic))
    );
}

async fn partitions_are_complete(world: &mut World) {
    let offsets: OffsetFetchResponse = call(world, 9, &[("Topics", Null)], None).await;
    let [only] = &offsets.groups[0].topics[..] else { panic!("the group has one topic") };
    assert!(only.partitions.iter().map(|row| row.partition_index).eq(0..THINGS as i32));
    assert!(only.partitions.iter().all(|row| row.metadata.as_deref().map(str::len) == Some(METADATA_BYTES)));
    let folders: DescribeLogDirsResponse = call(world, 4, &[("Topics", Null)], None).await;
    let topics = &folders.results[0].topics;
    assert!(topics.iter().map(|row| row.name.to_string()).eq((0..THINGS).map(topic)));
    assert!(topics[0].partitions.iter().map(|row| row.partition_index).eq(0..PARTITIONS as i32));
    let shares: DescribeShareGroupOffsetsResponse =
        call(world, 1, &[("GroupId", Text("shares")), ("Topics", Null)], None).await;
    let [only] = &shares.groups[0].topics[..] else { panic!("the group has one topic") };
    assert!(only.partitions.iter().map(|row| row.partition_index).eq(0..PARTITIONS as i32));
}

async fn repeated_keys_are_answered_once_unless_the_answer_is_small(world: &mut World) {
    for (named, answered) in [(2, 2), (100_000, 1)] {
        let repeated = Shape::Repeated(named);
        let offsets: OffsetFetchResponse =
            call(world, 9, &[], Some((".Groups.Topics.PartitionIndexes", repeated))).await;
        assert_eq!(offsets.groups[0].topics[0].partitions.len(), answered);
        let producers: DescribeProducersResponse =
            call(world, 0, &[], Some((".Topics.PartitionIndexes", repeated))).await;
        assert_eq!(producers.topics[0].partitions.len(), answered);
        assert_eq!(producers.topics[0].partitions[0].active_producers.len(), 500);
    }
    let offsets: OffsetFetchResponse =
        call(world, 9, &[("Topics", Null)], Some((".Groups", Shape::Repeated(100)))).await;
    assert_eq!(
        offsets.groups.iter().map(|group| group.topics[0].partitions.len()).collect::<Vec<_>>(),
        [THINGS]
    );
}

async fn acls_are_listed_and_deleted(world: &mut World) {
    let any: Values = &[
        ("ResourceTypeFilter", Int(1)),
        ("PatternTypeFilter", Int(1)),
        ("Operation", Int(1)),
        ("PermissionType", Int(1)),
    ];
    let acls: DescribeAclsResponse = call(world, 3, any, None).await;
    assert!(acls.resources.iter().map(|row| row.resource_name.to_string()).eq((0..THINGS).map(topic)));
    let deleted: DeleteAclsResponse = call(world, 3, any, Some((".Filters", Shape::Repeated(3)))).await;
    let counts: Vec<usize> = deleted.filter_results.iter().map(|result| result.matching_acls.len()).collect();
    assert!(matches!(counts[..], [THINGS, 1..THINGS, 0]), "{counts:?}");
    assert!(call::<DescribeAclsResponse>(world, 3, any, None).await.resources.is_empty());
}
