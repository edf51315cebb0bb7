//! Checks the shape of a StreamsGroupHeartbeat (G-150), and turns it into a command.

use crate::api::common::group_heartbeat::{MAX_OWNED_PARTITIONS, is_blank, rebalance_timeout, sorted_names};
use crate::session::Session;
use ottla_core::catalog::{check_name, is_internal};
use ottla_core::groups::{OwnedTasks, StreamsHeartbeat, StreamsRequest, TaskOffset, member_epoch};
use ottla_types::Offset;
use ottla_types::record::{InternalTopic, Subtopology, Topology};
use ottla_wire::messages::{StreamsGroupHeartbeatRequest, streams_group_heartbeat_request as wire};
use ottla_wire::{ErrorCode, Text};
use std::collections::{BTreeMap, BTreeSet};

/// The most indexes in all copartition groups. Each becomes a name.
const MAX_COPARTITIONED: usize = 20_000;

type Malformation = (ErrorCode, &'static str);

pub(super) fn parse(
    request: &StreamsGroupHeartbeatRequest,
    session: &Session,
) -> Result<StreamsHeartbeat, Malformation> {
    if topic_names(request).any(|name| is_internal(name) || check_name(name).is_err()) {
        return Err((
            ErrorCode::STREAMS_INVALID_TOPOLOGY,
            "the topology contains an invalid topic name, or one of the broker's internal topics",
        ));
    }
    if let Some(why) = malformed(request) {
        return Err((ErrorCode::INVALID_REQUEST, why));
    }
    let text = |text: &Option<Text>| text.as_ref().map(String::from);
    let tasks = |list: &Vec<wire::TaskIds>| {
        list.iter().map(|one| (String::from(&one.subtopology_id), one.partitions.to_vec())).collect()
    };
    let owned = request.active_tasks.as_ref().zip(request.standby_tasks.as_ref());
    Ok(StreamsHeartbeat(Box::new(StreamsRequest {
        group_id: String::from(&request.group_id),
        member_id: String::from(&request.member_id),
        member_epoch: request.member_epoch,
        endpoints_epoch: request.endpoint_information_epoch,
        instance_id: text(&request.instance_id),
        rack_id: text(&request.rack_id),
        client_id: String::from(&session.client_id),
        client_host: format!("/{}", session.peer.ip()),
        rebalance_timeout: rebalance_timeout(request.rebalance_timeout_ms),
        topology: request
            .topology
            .as_ref()
            .map(topology)
            .transpose()
            .map_err(|why| (ErrorCode::STREAMS_INVALID_TOPOLOGY, why))?,
        owned: owned.map(|(active, standby)| OwnedTasks { active: tasks(active), standby: tasks(standby) }),
        process_id: text(&request.process_id),
        endpoint: request
            .user_endpoint
            .as_ref()
            .map(|endpoint| (String::from(&endpoint.host), endpoint.port)),
        tags: request.client_tags.as_deref().map(sorted_pairs),
        task_offsets: request.task_offsets.as_deref().map(offsets),
        task_end_offsets: request.task_end_offsets.as_deref().map(offsets),
        requests_shutdown: request.shutdown_application,
    })))
}

/// All topics of the topology, if the request has one.
pub(super) fn topic_names(request: &StreamsGroupHeartbeatRequest) -> impl Iterator<Item = &Text> {
    subtopologies(request).flat_map(|one| {
        let internal =
            one.repartition_source_topics.iter().chain(&one.state_changelog_topics).map(|topic| &topic.name);
        internal.chain(&one.source_topics).chain(&one.repartition_sink_topics)
    })
}

fn subtopologies(request: &StreamsGroupHeartbeatRequest) -> impl Iterator<Item = &wire::Subtopology> {
    request.topology.iter().flat_map(|topology| &topology.subtopologies)
}

fn malformed(request: &StreamsGroupHeartbeatRequest) -> Option<&'static str> {
    let epoch = request.member_epoch;
    let joins = epoch == member_epoch::JOIN;
    let lists = [&request.active_tasks, &request.standby_tasks, &request.warmup_tasks];
    let tasks: usize = lists.into_iter().flatten().flatten().map(|one| one.partitions.len()).sum();
    let joined = subtopologies(request).flat_map(|one| &one.copartition_groups);
    let joined: usize =
        joined.map(|group| group.source_topics.len() + group.repartition_source_topics.len()).sum();
    let faults = [
        (
            subtopologies(request).any(|one| !one.source_topic_regex.is_empty()),
            "streams groups do not support SourceTopicRegex: use group.protocol=classic",
        ),
        (is_blank(&request.member_id), "MemberId is blank"),
        (is_blank(&request.group_id), "GroupId is blank"),
        (request.instance_id.as_ref().is_some_and(is_blank), "InstanceId is blank"),
        (request.rack_id.as_ref().is_some_and(is_blank), "RackId is blank"),
        (
            joins && rebalance_timeout(request.rebalance_timeout_ms).is_none(),
            "RebalanceTimeoutMs is required when joining",
        ),
        (
            joins && !lists.iter().all(|list| list.as_ref().is_some_and(Vec::is_empty)),
            "all three task lists must be empty when joining",
        ),
        (
            joins != request.topology.is_some(),
            "Topology is required when joining, and not allowed in other heartbeats",
        ),
        (
            epoch == member_epoch::LEAVE_TEMPORARILY && request.instance_id.is_none(),
            "MemberEpoch -2 requires InstanceId",
        ),
        (epoch < member_epoch::LEAVE_TEMPORARILY, "MemberEpoch is below -2"),
        (
            lists.iter().any(|list| list.is_some() != lists[0].is_some()),
            "the three task lists must be all null or all non-null",
        ),
        (tasks > MAX_OWNED_PARTITIONS, "the lists have more than a million tasks"),
        (joined > MAX_COPARTITIONED, "CopartitionGroups have more than 20,000 topics"),
    ];
    faults.into_iter().find_map(|(applies, why)| applies.then_some(why))
}

/// The topology with everything sorted, so that equal topologies compare as equal.
fn topology(topology: &wire::Topology) -> Result<Topology, &'static str> {
    let mut subtopologies = topology.subtopologies.iter().map(subtopology).collect::<Result<Vec<_>, _>>()?;
    subtopologies.sort_by(|a, b| a.id.cmp(&b.id));
    Ok(Topology { epoch: topology.epoch, subtopologies })
}

fn subtopology(one: &wire::Subtopology) -> Result<Subtopology, &'static str> {
    if one.state_changelog_topics.iter().any(|topic| topic.partitions != 0) {
        return Err("a changelog topic must not specify a partition count; the broker derives it");
    }
    let names = |group: &wire::CopartitionGroup| {
        let sources = group.source_topics.iter().map(|index| one.source_topics.get(index as usize).cloned());
        let internal = group
            .repartition_source_topics
            .iter()
            .map(|index| Some(one.repartition_source_topics.get(index as usize)?.name.clone()));
        Some(sorted_names(&sources.chain(internal).collect::<Option<Vec<_>>>()?))
    };
    let copartitioned: Option<BTreeSet<_>> = one.copartition_groups.iter().map(names).collect();
    Ok(Subtopology {
        id: String::from(&one.subtopology_id),
        sources: sorted_names(&one.source_topics),
        repartition_sources: internal_topics(&one.repartition_source_topics),
        repartition_sinks: sorted_names(&one.repartition_sink_topics),
        changelogs: internal_topics(&one.state_changelog_topics),
        copartitioned: copartitioned
            .ok_or("a copartition group has an index that does not refer to a topic")?
            .into_iter()
            .collect(),
    })
}

fn internal_topics(topics: &[wire::TopicInfo]) -> Vec<InternalTopic> {
    let by_name: BTreeMap<_, _> = topics.iter().map(|topic| (&topic.name, topic)).collect();
    let topics = by_name.into_values().map(|topic| InternalTopic {
        name: String::from(&topic.name),
        partitions: topic.partitions,
        replication_factor: topic.replication_factor,
        configs: sorted_pairs(&topic.topic_configs),
    });
    topics.collect()
}

fn sorted_pairs(pairs: &[wire::KeyValue]) -> Vec<(String, String)> {
    let by_key: BTreeMap<_, _> =
        pairs.iter().map(|pair| (String::from(&pair.key), String::from(&pair.value))).collect();
    by_key.into_iter().collect()
}

fn offsets(list: &[wire::TaskOffset]) -> Vec<TaskOffset> {
    list.iter()
        .map(|one| TaskOffset {
            subtopology: String::from(&one.subtopology_id),
            partition: one.partition,
            offset: Offset(one.offset),
        })
        .collect()
}
