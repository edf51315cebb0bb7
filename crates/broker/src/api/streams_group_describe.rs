//! StreamsGroupDescribe 0-1: streams groups (KIP-1071) with their topology, members and tasks.
//! Left out: descriptions of processors, for which Kafka needs a plug-in.

use super::common::authorization::Verdict;
use super::common::group_description::{self, GroupDescription, list_bytes, text_bytes};
use crate::context::Context;
use crate::host::HostError;
use crate::security::authorizer::Rights;
use crate::session::Session;
use ottla_core::groups::NamedPartitions;
use ottla_core::groups::streams::{StreamThread, StreamsGroup, TopologyResolution};
use ottla_core::{Shard, groups};
use ottla_types::record::{self, InternalTopic, Task};
use ottla_wire::messages::streams_group_describe_response::{
    Assignment, DescribedGroup, Endpoint, KeyValue, Member, Subtopology, TaskIds, TaskOffset, TopicInfo,
    Topology,
};
use ottla_wire::messages::{StreamsGroupDescribeRequest, StreamsGroupDescribeResponse};
use ottla_wire::{ErrorCode, Text};

/// The TopologyDescriptionStatus of a group without a description.
const NOT_STORED: i8 = 1;

/// Needs DESCRIBE on each group, and on its topics (S-365).
pub(crate) fn authorize(
    request: &mut StreamsGroupDescribeRequest,
    rights: &Rights<'_>,
    _version: i16,
) -> Verdict<StreamsGroupDescribeResponse> {
    group_description::authorize(&mut request.group_ids, rights, |response| &mut response.groups)
}

pub(crate) async fn answer(
    ctx: &Context,
    session: &Session,
    request: StreamsGroupDescribeRequest,
    _version: i16,
) -> Result<StreamsGroupDescribeResponse, HostError> {
    let mut groups: Vec<DescribedGroup> =
        group_description::describe(ctx, session, request.group_ids, request.include_authorized_operations)
            .await?;
    for group in
        groups.iter_mut().filter(|group| request.include_topology_description && group.error_code == 0)
    {
        group.topology_description_status = NOT_STORED;
    }
    Ok(StreamsGroupDescribeResponse { groups, ..Default::default() })
}

impl GroupDescription for DescribedGroup {
    fn of(shard: &Shard, group_id: &Text) -> Option<DescribedGroup> {
        let group = shard.groups().streams(group_id)?;
        Some(DescribedGroup {
            group_id: group_id.clone(),
            group_state: Text::from_static(group.listing().state.name()),
            group_epoch: group.epochs().group_epoch,
            assignment_epoch: group.epochs().assignment_epoch,
            assignor_name: Some(Text::from_static("sticky")),
            topology: Some(topology(
                group.topology(),
                &TopologyResolution::new(group.topology(), shard.catalog()),
            )),
            members: group.members().map(|one| member(one, group)).collect(),
            ..Default::default()
        })
    }

    fn refused(group_id: Text, code: ErrorCode, error_message: Option<Text>) -> DescribedGroup {
        DescribedGroup { group_id, error_code: code.0, error_message, ..Default::default() }
    }

    fn topics(&self) -> impl Iterator<Item = &Text> {
        self.topology.iter().flat_map(|topology| topology.subtopologies.iter().flatten()).flat_map(|one| {
            let internal = one
                .repartition_source_topics
                .iter()
                .chain(&one.state_changelog_topics)
                .map(|topic| &topic.name);
            one.source_topics.iter().chain(&one.repartition_sink_topics).chain(internal)
        })
    }

    fn with_operations(self, authorized_operations: i32) -> DescribedGroup {
        DescribedGroup { authorized_operations, ..self }
    }

    fn heap_bytes(&self) -> usize {
        let subtopologies = self.topology.as_ref().and_then(|topology| topology.subtopologies.as_deref());
        list_bytes(subtopologies.unwrap_or_default(), subtopology_bytes)
            + list_bytes(&self.members, member_bytes)
    }
}

fn subtopology_bytes(one: &Subtopology) -> usize {
    let names = |names: &[Text]| list_bytes(names, |name| name.len());
    let internal = |topics: &[TopicInfo]| {
        list_bytes(topics, |topic| topic.name.len() + pair_bytes(&topic.topic_configs))
    };
    one.subtopology_id.len()
        + names(&one.source_topics)
        + names(&one.repartition_sink_topics)
        + internal(&one.state_changelog_topics)
        + internal(&one.repartition_source_topics)
}

fn member_bytes(member: &Member) -> usize {
    let offsets = |offsets: &[TaskOffset]| list_bytes(offsets, |one| one.subtopology_id.len());
    let tasks = |tasks: &[TaskIds]| {
        list_bytes(tasks, |one| one.subtopology_id.len() + one.partitions.as_wire().len())
    };
    let assignment = |one: &Assignment| tasks(&one.active_tasks) + tasks(&one.standby_tasks);
    let host = member.user_endpoint.as_ref().map(|endpoint| &endpoint.host);
    text_bytes([Some(&member.member_id), Some(&member.client_id), Some(&member.process_id)])
        + text_bytes([member.instance_id.as_ref(), member.rack_id.as_ref(), host])
        + pair_bytes(&member.client_tags)
        + offsets(&member.task_offsets)
        + offsets(&member.task_end_offsets)
        + assignment(&member.assignment)
        + assignment(&member.target_assignment)
}

fn pair_bytes(pairs: &[KeyValue]) -> usize {
    list_bytes(pairs, |pair| pair.key.len() + pair.value.len())
}

/// The topology, with the derived partition counts if there are any (G-165).
fn topology(topology: &record::Topology, resolution: &TopologyResolution) -> Topology {
    let names = |names: &[String]| names.iter().map(|name| name.as_str().into()).collect();
    let internal = |topic: &InternalTopic| TopicInfo {
        name: topic.name.as_str().into(),
        partitions: resolution.internal_partitions.get(&topic.name).copied().unwrap_or(topic.partitions),
        replication_factor: topic.replication_factor,
        topic_configs: key_values(&topic.configs),
        ..Default::default()
    };
    let subtopologies = topology.subtopologies.iter().map(|one| Subtopology {
        subtopology_id: one.id.as_str().into(),
        source_topics: names(&one.sources),
        repartition_sink_topics: names(&one.repartition_sinks),
        state_changelog_topics: one.changelogs.iter().map(internal).collect(),
        repartition_source_topics: one.repartition_sources.iter().map(internal).collect(),
        ..Default::default()
    });
    Topology { epoch: topology.epoch, subtopologies: Some(subtopologies.collect()), ..Default::default() }
}

fn member(thread: &StreamThread, group: &StreamsGroup) -> Member {
    let metadata = &thread.metadata;
    let progress = group.progress(&metadata.member_id).cloned().unwrap_or_default();
    let offset = |one: groups::TaskOffset| TaskOffset {
        subtopology_id: one.subtopology.into(),
        partition: one.partition,
        offset: one.offset.0,
        ..Default::default()
    };
    let assigned: Vec<Task> = thread.assignment.assigned.iter().map(|(task, _)| *task).collect();
    Member {
        member_id: metadata.member_id.as_str().into(),
        member_epoch: thread.assignment.epoch,
        instance_id: metadata.instance_id.as_deref().map(Text::from),
        rack_id: metadata.rack_id.as_deref().map(Text::from),
        client_id: metadata.client_id.as_str().into(),
        client_host: metadata.client_host.as_str().into(),
        topology_epoch: metadata.topology_epoch,
        process_id: metadata.process_id.as_str().into(),
        user_endpoint: metadata.endpoint.clone().map(|(host, port)| Endpoint {
            host: host.into(),
            port,
            ..Default::default()
        }),
        client_tags: key_values(&metadata.tags),
        task_offsets: progress.offsets.into_iter().map(offset).collect(),
        task_end_offsets: progress.end_offsets.into_iter().map(offset).collect(),
        assignment: assignment(&assigned, group),
        target_assignment: assignment(&thread.target, group),
        ..Default::default()
    }
}

fn assignment(tasks: &[Task], group: &StreamsGroup) -> Assignment {
    let ids = |list: NamedPartitions| {
        list.into_iter()
            .map(|(id, partitions)| TaskIds {
                subtopology_id: id.into(),
                partitions: partitions.into(),
                ..Default::default()
            })
            .collect()
    };
    let names = group.task_names(tasks);
    Assignment { active_tasks: ids(names.active), standby_tasks: ids(names.standby), ..Default::default() }
}

fn key_values(pairs: &[(String, String)]) -> Vec<KeyValue> {
    pairs
        .iter()
        .map(|(key, value)| KeyValue {
            key: key.as_str().into(),
            value: value.as_str().into(),
            ..Default::default()
        })
        .collect()
}
