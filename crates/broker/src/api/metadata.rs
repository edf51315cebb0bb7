//! Metadata 0-13: the brokers, and topics with their partitions. Creates topics that are named and missing, if
//! configured. The leader of a partition is the broker that this client should use for it. Its replicas are as
//! many live brokers as were declared.

pub(super) mod on_replica;

use super::AnswerError;
use super::common::authorization::{TopicChecks, Verdict, take_denied};
use super::common::topic_error;
use super::describe_cluster::visible_operations;
use crate::context::{Context, random_topic_id, to_topic_id, to_uuid};
use crate::host::HostError;
use crate::peers::routing::{
    BrokerEndpoint, Brokers, FORMER_LEADER_TIME, FORMER_LEADER_TIME_WITHOUT_TOPICS, TopicLayout,
};
use crate::security::authorizer::{Resource, Rights};
use crate::session::{Session, Workaround};
use crate::work::pieces::by_keys;
use ottla_core::Shard;
use ottla_core::catalog::{
    CreateOffsetsTopic, CreateTopics, NewTopic, OFFSETS_TOPIC, Topic, TopicError, is_internal,
};
use ottla_types::TopicId;
use ottla_types::acl::Operation;
use ottla_types::record::Node;
use ottla_wire::messages::metadata_response::{
    MetadataResponseBroker, MetadataResponsePartition, MetadataResponseTopic,
};
use ottla_wire::messages::{MetadataRequest, MetadataResponse};
use ottla_wire::{ErrorCode, Text, Uuid};
use std::collections::{BTreeMap, BTreeSet};

/// The topics that a request names.
enum TopicSelection {
    All,
    Ids(Vec<TopicId>),
    Names(Vec<String>),
}

/// What a response shows of a topic.
struct TopicView {
    name: String,
    layout: TopicLayout,
}

impl From<&Topic> for TopicView {
    fn from(topic: &Topic) -> TopicView {
        TopicView { name: topic.name.clone(), layout: topic.into() }
    }
}

/// Needs DESCRIBE on each topic (S-307, S-308). The name of a denied topic is shown only if the request named it.
pub(crate) fn authorize(
    request: &mut MetadataRequest,
    rights: &Rights<'_>,
    version: i16,
) -> Verdict<MetadataResponse> {
    let Some(TopicSelection::Names(_) | TopicSelection::Ids(_)) = selection(request, version) else {
        return Verdict::Allowed;
    };
    let Some(topics) = &mut request.topics else { return Verdict::Allowed };
    let mut checks = TopicChecks::new(rights, Operation::Describe);
    let denied = take_denied(topics, |topic| {
        checks.allows_ref(topic.name.as_ref().unwrap_or(&Text::default()), topic.topic_id)
    });
    // In version 0 an empty list means all topics, so if every topic was denied, the response's list must be cleared.
    let none_left = topics.is_empty();
    let denied: BTreeSet<_> = denied.into_iter().map(|topic| (topic.name, topic.topic_id)).collect();
    Verdict::without(denied.into_iter().collect(), move |response: &mut MetadataResponse, denied| {
        if none_left {
            response.topics.clear();
        }
        response.topics.extend(denied.into_iter().map(|(name, id)| {
            let name = name.filter(|_| id.is_zero());
            absent(name, id, ErrorCode::TOPIC_AUTHORIZATION_FAILED)
        }));
    })
}

pub(crate) async fn answer(
    ctx: &Context,
    session: &Session,
    request: MetadataRequest,
    version: i16,
) -> Result<MetadataResponse, AnswerError> {
    let Some(selection) = selection(&request, version) else { return Ok(refused(&request)) };
    let brokers = ctx.brokers(session);
    let named = named_brokers(ctx, session, &brokers, &request);
    let mut topics = match selection {
        TopicSelection::All => all(ctx, session, &brokers).await?,
        TopicSelection::Ids(ids) => by_id(ctx, &brokers, ids).await?,
        TopicSelection::Names(names) => {
            by_name(ctx, session, &brokers, names, request.allow_auto_topic_creation).await?
        }
    };
    let can_move = ctx.role.is_in_cluster();
    if can_move && session.needs(Workaround::HideLeaderEpochs) {
        topics.iter_mut().flat_map(|topic| &mut topic.partitions).for_each(|one| one.leader_epoch = -1);
    }
    if request.include_topic_authorized_operations {
        for topic in &mut topics {
            let is_denied = topic.error_code == ErrorCode::TOPIC_AUTHORIZATION_FAILED.0;
            if let Some(name) = topic.name.as_ref().filter(|_| !is_denied) {
                topic.topic_authorized_operations = ctx.rights(session).operations(Resource::Topic(name));
            }
        }
    }
    let throttle_time_ms =
        if request.allow_auto_topic_creation { ctx.mutations(session, false).throttle_millis() } else { 0 };
    let mut response = MetadataResponse {
        throttle_time_ms,
        brokers: named,
        cluster_id: Some(ctx.cluster_id.clone()),
        controller_id: brokers.controller_id,
        topics,
        ..Default::default()
    };
    if request.include_cluster_authorized_operations {
        response.cluster_authorized_operations = visible_operations(ctx, session);
    }
    Ok(response)
}

/// The live brokers, plus absent former coordinators for clients that would hang if those were not listed.
fn named_brokers(
    ctx: &Context,
    session: &Session,
    brokers: &Brokers,
    request: &MetadataRequest,
) -> Vec<MetadataResponseBroker> {
    let needs_absent = session.needs(Workaround::ListFormerLeaders);
    let coordinators = if needs_absent { former_coordinators(ctx, request) } else { Vec::new() };
    let absent = brokers.absent(&coordinators, session.listener_name());
    // Some clients send their next request to the first broker.
    brokers.all.iter().cloned().chain(absent).map(broker).collect()
}

/// The nodes that the sender of this request may remember as its coordinator.
fn former_coordinators(ctx: &Context, request: &MetadataRequest) -> Vec<Node> {
    let cluster = ctx.host.cluster();
    if request.topics.as_ref().is_none_or(Vec::is_empty) {
        return cluster.former_leaders.within(FORMER_LEADER_TIME_WITHOUT_TOPICS);
    }
    let mut nodes = cluster.former_leaders.within(FORMER_LEADER_TIME);
    nodes.extend(cluster.former_leaders.possibly_within(&cluster.placed_nodes(), FORMER_LEADER_TIME));
    nodes
}

/// The topics of a request; none if the request is not legal in its version. Ids are for version 12 and later, and a
/// topic needs a name or an id.
fn selection(request: &MetadataRequest, version: i16) -> Option<TopicSelection> {
    let Some(topics) = &request.topics else { return Some(TopicSelection::All) };
    if version == 0 && topics.is_empty() {
        return Some(TopicSelection::All);
    }
    if topics.iter().any(|topic| !topic.topic_id.is_zero()) {
        let ids = topics.iter().map(|topic| topic.topic_id).filter(|id| !id.is_zero());
        return (version >= 12).then(|| TopicSelection::Ids(once(ids.map(to_topic_id))));
    }
    let names: Option<Vec<String>> =
        topics.iter().map(|topic| topic.name.as_ref().map(String::from)).collect();
    names.map(|names| TopicSelection::Names(once(names.into_iter())))
}

/// Each item once, in the order of its first occurrence.
fn once<T: Ord + Clone>(items: impl Iterator<Item = T>) -> Vec<T> {
    let mut seen = BTreeSet::new();
    items.filter(|item| seen.insert(item.clone())).collect()
}

/// All topics that the client may describe (S-309).
async fn all(
    ctx: &Context,
    session: &Session,
    brokers: &Brokers,
) -> Result<Vec<MetadataResponseTopic>, HostError> {
    let mut views = ctx.catalog_rows().topics(|topic| TopicView::from(topic)).await?;
    let rights = ctx.rights(session);
    views.retain(|topic| rights.probes(Operation::Describe, Resource::Topic(&topic.name)));
    charge(ctx, brokers, views.iter()).await;
    Ok(views.into_iter().map(|topic| present(brokers, topic)).collect())
}

async fn by_id(
    ctx: &Context,
    brokers: &Brokers,
    ids: Vec<TopicId>,
) -> Result<Vec<MetadataResponseTopic>, HostError> {
    let find = |shard: &Shard, id: &TopicId| (*id, shard.catalog().topic(*id).map(TopicView::from));
    let heap_bytes =
        |(_, view): &(TopicId, Option<TopicView>)| view.as_ref().map_or(0, |view| view.name.len());
    let views = ctx.catalog_rows().scan(by_keys(ids, find, heap_bytes)).await?;
    charge(ctx, brokers, views.iter().filter_map(|(_, view)| view.as_ref())).await;
    let topics = views.into_iter().map(|(id, found)| match found {
        Some(topic) => present(brokers, topic),
        None => absent(None, to_uuid(id), ErrorCode::UNKNOWN_TOPIC_ID),
    });
    Ok(topics.collect())
}

async fn by_name(
    ctx: &Context,
    session: &Session,
    brokers: &Brokers,
    names: Vec<String>,
    may_create: bool,
) -> Result<Vec<MetadataResponseTopic>, AnswerError> {
    let (mut found, creates) = look_up(ctx, names.clone()).await?;
    // A replica gets here with a missing topic only if that has just been deleted.
    let is_leader = !ctx.is_replica();
    if is_leader && names.iter().any(|name| name == OFFSETS_TOPIC) && !found.contains_key(OFFSETS_TOPIC) {
        // The topic is a copy, which costs nothing until a client asks for it.
        ctx.host.submit(CreateOffsetsTopic(random_topic_id(&ctx.randomness)?)).await?;
        found.append(&mut look_up(ctx, vec![OFFSETS_TOPIC.to_owned()]).await?.0);
    }
    let missing = names.iter().filter(|name| !found.contains_key(*name) && !is_internal(name));
    let missing: Vec<String> = missing.cloned().collect();
    let mut errors = BTreeMap::new();
    let mut denied = BTreeSet::new();
    if is_leader && may_create && creates && !missing.is_empty() {
        let missing = may_be_created(ctx, session, missing, &mut denied);
        errors = create(ctx, session, missing.clone()).await?;
        // As in Kafka, the first request after a topic is deleted recreates the topic but does not see it yet.
        let visible = missing.into_iter().filter(|name| !ctx.deleted_topics.remove(name)).collect();
        found.append(&mut look_up(ctx, visible).await?.0);
    }
    charge(ctx, brokers, found.values()).await;
    let topic = |name: String| match found.remove(&name) {
        Some(topic) => present(brokers, topic),
        None if denied.contains(&name) => {
            absent(Some(name.into()), Uuid::ZERO, ErrorCode::TOPIC_AUTHORIZATION_FAILED)
        }
        None => {
            let error = errors.remove(&name).unwrap_or_else(|| topic_error::missing(&name));
            absent(Some(name.into()), Uuid::ZERO, topic_error::explain(&error).0)
        }
    };
    Ok(names.into_iter().map(topic).collect())
}

/// The topics that the client may create, by a right on the cluster or on the topic (S-310). The others are put into
/// `denied`.
fn may_be_created(
    ctx: &Context,
    session: &Session,
    names: Vec<String>,
    denied: &mut BTreeSet<String>,
) -> Vec<String> {
    let rights = ctx.rights(session);
    if rights.probes(Operation::Create, Resource::Cluster) {
        return names;
    }
    let may = |name: &String| rights.allows(Operation::Create, Resource::Topic(name));
    let (allowed, refused): (Vec<String>, Vec<String>) = names.into_iter().partition(may);
    denied.extend(refused);
    allowed
}

/// The topics of these names that exist, and whether the broker is configured to create the others.
async fn look_up(
    ctx: &Context,
    names: Vec<String>,
) -> Result<(BTreeMap<String, TopicView>, bool), HostError> {
    let find = |shard: &Shard, name: &String| {
        (
            shard.catalog().topic_named(name).map(TopicView::from),
            shard.catalog().settings().auto_create_topics,
        )
    };
    let heap_bytes =
        |(view, _): &(Option<TopicView>, bool)| view.as_ref().map_or(0, |view| 2 * view.name.len());
    let rows = ctx.catalog_rows().scan(by_keys(names, find, heap_bytes)).await?;
    let creates = rows.iter().any(|(_, creates)| *creates);
    Ok((
        rows.into_iter().filter_map(|(view, _)| view).map(|view| (view.name.clone(), view)).collect(),
        creates,
    ))
}

/// Creates topics with the broker's defaults, and counts their partitions. Returns the errors by name.
async fn create(
    ctx: &Context,
    session: &Session,
    names: Vec<String>,
) -> Result<BTreeMap<String, TopicError>, AnswerError> {
    let mut topics = Vec::with_capacity(names.len());
    for name in &names {
        topics.push(NewTopic {
            name: name.clone(),
            id: random_topic_id(&ctx.randomness)?,
            partitions: -1,
            replication_factor: -1,
            assignments: Vec::new(),
            configs: BTreeMap::new(),
        });
    }
    let results = ctx.host.submit(CreateTopics { topics, validate_only: false }).await?;
    let created: i64 = results.iter().flatten().map(|topic| i64::from(topic.partitions)).sum();
    ctx.mutations(session, false).admit(created);
    Ok(names.into_iter().zip(results).filter_map(|(name, result)| Some((name, result.err()?))).collect())
}

fn broker(BrokerEndpoint { id, host, port, rack }: BrokerEndpoint) -> MetadataResponseBroker {
    MetadataResponseBroker { node_id: id, host, port: port.into(), rack, ..Default::default() }
}

/// Charges the rows of these topics before they are built.
async fn charge(ctx: &Context, brokers: &Brokers, topics: impl Iterator<Item = &TopicView>) {
    let partitions = |topic: &TopicView| usize::try_from(topic.layout.partitions).unwrap_or(0);
    let bytes = |topic: &TopicView| {
        let followers = size_of::<[i32; 2]>() * (brokers.replica_count(topic.layout.replicas) - 1);
        size_of::<MetadataResponseTopic>()
            + partitions(topic) * (size_of::<MetadataResponsePartition>() + followers)
    };
    let total = topics.map(bytes).sum();
    ctx.work.charge(total).await;
}

fn present(brokers: &Brokers, topic: TopicView) -> MetadataResponseTopic {
    let placement = brokers.place(&topic.layout);
    let partition = |partition_index| {
        let replicas = placement.replicas(partition_index);
        MetadataResponsePartition {
            partition_index,
            leader_id: placement.leader(partition_index),
            leader_epoch: placement.leader_epoch(),
            replica_nodes: replicas.clone(),
            isr_nodes: replicas,
            ..Default::default()
        }
    };
    MetadataResponseTopic {
        is_internal: is_internal(&topic.name),
        name: Some(topic.name.into()),
        topic_id: to_uuid(topic.layout.id),
        partitions: (0..topic.layout.partitions).map(partition).collect(),
        ..Default::default()
    }
}

fn absent(name: Option<Text>, topic_id: Uuid, error: ErrorCode) -> MetadataResponseTopic {
    let is_internal = name.as_ref().is_some_and(|name| is_internal(name));
    MetadataResponseTopic { error_code: error.0, name, topic_id, is_internal, ..Default::default() }
}

/// A response with INVALID_REQUEST for every topic and nothing else, as in Kafka.
fn refused(request: &MetadataRequest) -> MetadataResponse {
    let topics = request.topics.iter().flatten().map(|topic| {
        let name = topic.name.clone().unwrap_or_default();
        absent(Some(name), topic.topic_id, ErrorCode::INVALID_REQUEST)
    });
    MetadataResponse {
        topics: topics.collect(),
        error_code: ErrorCode::INVALID_REQUEST.0,
        ..Default::default()
    }
}
