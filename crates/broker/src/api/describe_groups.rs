//! DescribeGroups 0-6: classic groups with their members. Any other group is Dead, and from version 6 on an error
//! too. Left out: nothing.

use super::common::authorization::{GROUP_DENIED, Verdict, take_denied};
use crate::context::Context;
use crate::host::HostError;
use crate::security::authorizer::{Resource, Rights};
use crate::session::Session;
use ottla_core::Shard;
use ottla_core::groups::{GroupView, MemberView};
use ottla_types::acl::Operation;
use ottla_wire::messages::describe_groups_response::{DescribedGroup, DescribedGroupMember};
use ottla_wire::messages::{DescribeGroupsRequest, DescribeGroupsResponse};
use ottla_wire::{ErrorCode, Text};

/// Needs DESCRIBE on each group (S-318).
pub(crate) fn authorize(
    request: &mut DescribeGroupsRequest,
    rights: &Rights<'_>,
    _version: i16,
) -> Verdict<DescribeGroupsResponse> {
    let denied =
        take_denied(&mut request.groups, |group| rights.allows(Operation::Describe, Resource::Group(group)));
    Verdict::without(denied, |response: &mut DescribeGroupsResponse, denied| {
        let row = |group_id| DescribedGroup { group_id, error_code: GROUP_DENIED, ..Default::default() };
        response.groups.extend(denied.into_iter().map(row));
    })
}

pub(crate) async fn answer(
    ctx: &Context,
    session: &Session,
    request: DescribeGroupsRequest,
    version: i16,
) -> Result<DescribeGroupsResponse, HostError> {
    let find = |shard: &Shard, group_id: &Text| (group_id.clone(), shard.groups().describe(group_id));
    let views = ctx.rows().describe(request.groups, find, heap_bytes).await?;
    let shows_operations = request.include_authorized_operations;
    let operations = |group_id: &Text| ctx.rights(session).operations(Resource::Group(group_id));
    let groups = views.into_iter().map(|(group_id, found)| match found {
        Some(group) => {
            let operations = shows_operations.then(|| operations(&group_id));
            present(group_id, group, operations)
        }
        None => {
            let operations = shows_operations.then(|| operations(&group_id));
            absent(group_id, version, operations)
        }
    });
    Ok(DescribeGroupsResponse { groups: groups.collect(), ..Default::default() })
}

/// The memory of a group's row in the response.
fn heap_bytes((group_id, group): &(Text, Option<GroupView>)) -> usize {
    let member = |member: &MemberView| {
        let texts = [&member.member_id, &member.client_id, &member.client_host]
            .into_iter()
            .chain(&member.instance_id);
        size_of::<DescribedGroupMember>()
            + texts.map(String::len).sum::<usize>()
            + member.metadata.len()
            + member.assignment.len()
    };
    let stored = |group: &GroupView| {
        group.protocol_type.len() + group.protocol.len() + group.members.iter().map(member).sum::<usize>()
    };
    size_of::<DescribedGroup>() + group_id.len() + group.as_ref().map_or(0, stored)
}

fn present(group_id: Text, group: GroupView, operations: Option<i32>) -> DescribedGroup {
    let described = DescribedGroup {
        group_id,
        group_state: Text::from_static(group.state.name()),
        protocol_type: group.protocol_type.into(),
        protocol_data: group.protocol.into(),
        members: group.members.into_iter().map(member).collect(),
        ..Default::default()
    };
    match operations {
        Some(authorized_operations) => DescribedGroup { authorized_operations, ..described },
        None => described,
    }
}

fn member(member: MemberView) -> DescribedGroupMember {
    DescribedGroupMember {
        member_id: member.member_id.into(),
        group_instance_id: member.instance_id.map(Text::from),
        client_id: member.client_id.into(),
        client_host: member.client_host.into(),
        member_metadata: member.metadata,
        member_assignment: member.assignment,
        ..Default::default()
    }
}

fn absent(group_id: Text, version: i16, operations: Option<i32>) -> DescribedGroup {
    let dead = DescribedGroup { group_state: Text::from_static("Dead"), ..Default::default() };
    if version < 6 {
        // Before version 6 it is no error, so the operations are shown too.
        let authorized_operations = operations.unwrap_or(dead.authorized_operations);
        return DescribedGroup { group_id, authorized_operations, ..dead };
    }
    let why = format!("there is no classic group '{group_id}'");
    let error_code = ErrorCode::GROUP_ID_NOT_FOUND.0;
    DescribedGroup { group_id, error_code, error_message: Some(why.into()), ..dead }
}
