//! ShareGroupDescribe 1: share groups (KIP-932) with their epochs, members and assignments.

use super::common::authorization::Verdict;
use super::common::group_description::{self, GroupDescription, list_bytes, text_bytes};
use crate::context::{Context, to_uuid};
use crate::host::HostError;
use crate::security::authorizer::Rights;
use crate::session::Session;
use ottla_core::Shard;
use ottla_core::catalog::Catalog;
use ottla_types::record::ShareMember;
use ottla_wire::messages::share_group_describe_response::{
    Assignment, DescribedGroup, Member, TopicPartitions,
};
use ottla_wire::messages::{ShareGroupDescribeRequest, ShareGroupDescribeResponse};
use ottla_wire::{ErrorCode, Text};

/// Needs DESCRIBE on each group, and on its topics (S-365).
pub(crate) fn authorize(
    request: &mut ShareGroupDescribeRequest,
    rights: &Rights<'_>,
    _version: i16,
) -> Verdict<ShareGroupDescribeResponse> {
    group_description::authorize(&mut request.group_ids, rights, |response| &mut response.groups)
}

pub(crate) async fn answer(
    ctx: &Context,
    session: &Session,
    request: ShareGroupDescribeRequest,
    _version: i16,
) -> Result<ShareGroupDescribeResponse, HostError> {
    let groups =
        group_description::describe(ctx, session, request.group_ids, request.include_authorized_operations)
            .await?;
    Ok(ShareGroupDescribeResponse { groups, ..Default::default() })
}

impl GroupDescription for DescribedGroup {
    fn of(shard: &Shard, group_id: &Text) -> Option<DescribedGroup> {
        let group = shard.groups().share(group_id)?;
        Some(DescribedGroup {
            group_id: group_id.clone(),
            group_state: Text::from_static(group.listing().state.name()),
            group_epoch: group.epochs().group_epoch,
            assignment_epoch: group.epochs().assignment_epoch,
            assignor_name: Text::from_static("simple"),
            members: group.members().map(|one| member(one, shard.catalog())).collect(),
            ..Default::default()
        })
    }

    fn refused(group_id: Text, code: ErrorCode, error_message: Option<Text>) -> DescribedGroup {
        DescribedGroup { group_id, error_code: code.0, error_message, ..Default::default() }
    }

    fn topics(&self) -> impl Iterator<Item = &Text> {
        self.members
            .iter()
            .flat_map(|member| &member.assignment.topic_partitions)
            .map(|topic| &topic.topic_name)
    }

    fn with_operations(self, authorized_operations: i32) -> DescribedGroup {
        DescribedGroup { authorized_operations, ..self }
    }

    fn heap_bytes(&self) -> usize {
        let topic = |topic: &TopicPartitions| topic.topic_name.len() + topic.partitions.as_wire().len();
        list_bytes(&self.members, |member| {
            text_bytes([Some(&member.member_id), Some(&member.client_id), member.rack_id.as_ref()])
                + list_bytes(&member.subscribed_topic_names, |name| name.len())
                + list_bytes(&member.assignment.topic_partitions, topic)
        })
    }
}

fn member(member: &ShareMember, catalog: &Catalog) -> Member {
    let topics = catalog.by_topic(&member.assigned).map(|(topic, partitions)| TopicPartitions {
        topic_id: to_uuid(topic.id),
        topic_name: topic.name.as_str().into(),
        partitions: partitions.into(),
        ..Default::default()
    });
    Member {
        member_id: member.member_id.as_str().into(),
        rack_id: member.rack_id.as_deref().map(Text::from),
        member_epoch: member.epoch,
        client_id: member.client_id.as_str().into(),
        client_host: member.client_host.as_str().into(),
        subscribed_topic_names: member.topics.iter().map(|name| name.as_str().into()).collect(),
        assignment: Assignment { topic_partitions: topics.collect(), ..Default::default() },
        ..Default::default()
    }
}
