//! ConsumerGroupDescribe 0-1: consumer groups (KIP-848) with their epochs, members, and current and target assignments.

use super::common::authorization::Verdict;
use super::common::group_description::{self, GroupDescription, list_bytes, text_bytes};
use crate::context::{Context, to_uuid};
use crate::host::HostError;
use crate::security::authorizer::Rights;
use crate::session::Session;
use ottla_core::Shard;
use ottla_core::catalog::Catalog;
use ottla_core::groups::ConsumerView;
use ottla_types::TopicPartition;
use ottla_wire::messages::consumer_group_describe_response::{
    Assignment, DescribedGroup, Member, TopicPartitions,
};
use ottla_wire::messages::{ConsumerGroupDescribeRequest, ConsumerGroupDescribeResponse};
use ottla_wire::{ErrorCode, Text};

/// The values of MemberType.
const CLASSIC_MEMBER: i8 = 0;
const CONSUMER_MEMBER: i8 = 1;

/// Needs DESCRIBE on each group, and on its topics (S-359).
pub(crate) fn authorize(
    request: &mut ConsumerGroupDescribeRequest,
    rights: &Rights<'_>,
    _version: i16,
) -> Verdict<ConsumerGroupDescribeResponse> {
    group_description::authorize(&mut request.group_ids, rights, |response| &mut response.groups)
}

pub(crate) async fn answer(
    ctx: &Context,
    session: &Session,
    request: ConsumerGroupDescribeRequest,
    _version: i16,
) -> Result<ConsumerGroupDescribeResponse, HostError> {
    let groups =
        group_description::describe(ctx, session, request.group_ids, request.include_authorized_operations)
            .await?;
    Ok(ConsumerGroupDescribeResponse { groups, ..Default::default() })
}

impl GroupDescription for DescribedGroup {
    fn of(shard: &Shard, group_id: &Text) -> Option<DescribedGroup> {
        let group = shard.groups().describe_consumer(group_id, shard.catalog())?;
        Some(DescribedGroup {
            group_id: group_id.clone(),
            group_state: Text::from_static(group.state.name()),
            group_epoch: group.group_epoch,
            assignment_epoch: group.assignment_epoch,
            assignor_name: group.assignor.into(),
            members: group.members.into_iter().map(|view| member(view, shard.catalog())).collect(),
            ..Default::default()
        })
    }

    fn refused(group_id: Text, code: ErrorCode, error_message: Option<Text>) -> DescribedGroup {
        DescribedGroup { group_id, error_code: code.0, error_message, ..Default::default() }
    }

    fn topics(&self) -> impl Iterator<Item = &Text> {
        let assignments =
            self.members.iter().flat_map(|member| [&member.assignment, &member.target_assignment]);
        assignments.flat_map(|assignment| &assignment.topic_partitions).map(|topic| &topic.topic_name)
    }

    fn with_operations(self, authorized_operations: i32) -> DescribedGroup {
        DescribedGroup { authorized_operations, ..self }
    }

    fn heap_bytes(&self) -> usize {
        let assignment = |assignment: &Assignment| {
            list_bytes(&assignment.topic_partitions, |topic| {
                topic.topic_name.len() + topic.partitions.as_wire().len()
            })
        };
        list_bytes(&self.members, |member| {
            text_bytes([
                Some(&member.member_id),
                Some(&member.client_id),
                member.instance_id.as_ref(),
                member.rack_id.as_ref(),
                member.subscribed_topic_regex.as_ref(),
            ]) + list_bytes(&member.subscribed_topic_names, |name| name.len())
                + assignment(&member.assignment)
                + assignment(&member.target_assignment)
        })
    }
}

fn member(view: ConsumerView<'_>, catalog: &Catalog) -> Member {
    let metadata = view.metadata;
    let mut owned = [view.assigned, view.revoking].concat();
    owned.sort_unstable();
    Member {
        member_id: metadata.member_id.as_str().into(),
        instance_id: metadata.instance_id.as_deref().map(Text::from),
        rack_id: metadata.rack_id.as_deref().map(Text::from),
        member_epoch: view.epoch,
        client_id: metadata.client_id.as_str().into(),
        client_host: metadata.client_host.as_str().into(),
        subscribed_topic_names: metadata.topics.iter().map(|name| name.as_str().into()).collect(),
        subscribed_topic_regex: Some(metadata.regex.as_str().into()),
        assignment: assignment(&owned, catalog),
        target_assignment: assignment(view.target, catalog),
        member_type: if metadata.classic.is_some() { CLASSIC_MEMBER } else { CONSUMER_MEMBER },
        ..Default::default()
    }
}

fn assignment(sorted: &[TopicPartition], catalog: &Catalog) -> Assignment {
    let topics = catalog.by_topic(sorted).map(|(topic, partitions)| TopicPartitions {
        topic_id: to_uuid(topic.id),
        topic_name: topic.name.as_str().into(),
        partitions: partitions.into(),
        ..Default::default()
    });
    Assignment { topic_partitions: topics.collect(), ..Default::default() }
}
