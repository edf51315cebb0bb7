//! DeleteGroups 0-3: deletes groups without members, with their offsets.
//! Left out: nothing.

use super::AnswerError;
use super::common::authorization::{GROUP_DENIED, Verdict, take_denied};
use super::common::linked_groups::{LinkedChange, NOT_CARRIED};
use crate::context::Context;
use crate::security::audit;
use crate::security::authorizer::{Resource, Rights};
use crate::session::Session;
use ottla_core::groups::{DeleteGroupError, DeleteGroups};
use ottla_types::acl::Operation;
use ottla_wire::messages::delete_groups_response::DeletableGroupResult;
use ottla_wire::messages::{DeleteGroupsRequest, DeleteGroupsResponse};
use ottla_wire::{ErrorCode, Text};
use std::collections::{BTreeMap, BTreeSet};

/// Needs DELETE on each group (S-343).
pub(crate) fn authorize(
    request: &mut DeleteGroupsRequest,
    rights: &Rights<'_>,
    _version: i16,
) -> Verdict<DeleteGroupsResponse> {
    let denied = take_denied(&mut request.groups_names, |group| {
        rights.allows(Operation::Delete, Resource::Group(group))
    });
    Verdict::without(denied, |response: &mut DeleteGroupsResponse, denied| {
        let row =
            |group_id| DeletableGroupResult { group_id, error_code: GROUP_DENIED, ..Default::default() };
        response.results.extend(denied.into_iter().map(row));
    })
}

pub(crate) async fn answer(
    ctx: &Context,
    session: &Session,
    mut request: DeleteGroupsRequest,
    version: i16,
) -> Result<DeleteGroupsResponse, AnswerError> {
    let refused = delete_in_databases(ctx, &request.groups_names).await?;
    request.groups_names.retain(|group_id| !refused.contains_key(&**group_id));
    let refused = refused.into_iter().map(|(group_id, why)| DeletableGroupResult {
        group_id: group_id.into(),
        error_code: NOT_CARRIED.0,
        error_message: (version >= 3).then(|| why.into()),
        ..Default::default()
    });
    let groups = request.groups_names.iter().map(String::from).collect();
    let results = ctx.host.submit(session.attributed(DeleteGroups { groups })).await?;
    let results = request.groups_names.into_iter().zip(results).map(|(group_id, result)| {
        let Err(error) = result else {
            audit::change(session.caller(), "group deleted", audit::truncate(&group_id));
            return DeletableGroupResult { group_id, ..Default::default() };
        };
        let (code, why) = explain(error);
        DeletableGroupResult {
            group_id,
            error_code: code.0,
            error_message: (version >= 3).then(|| Text::from_static(why)),
            ..Default::default()
        }
    });
    Ok(DeleteGroupsResponse { results: results.chain(refused).collect(), ..Default::default() })
}

/// Returns the groups whose positions a database has kept, each with the reason.
async fn delete_in_databases(
    ctx: &Context,
    groups: &[Text],
) -> Result<BTreeMap<String, String>, AnswerError> {
    let asked = BTreeSet::from_iter(groups.iter().map(String::from));
    let changes = ctx.host.peek(move |shard, _, _| {
        let linked = BTreeSet::from_iter(shard.outboxes().links().iter().map(|input| &input.group_id));
        let linked = linked.into_iter().filter(|group_id| asked.contains(*group_id));
        Vec::from_iter(linked.filter_map(|group_id| {
            Some((group_id.clone(), LinkedChange::of_deleted_group(shard, group_id)?))
        }))
    });
    let mut refused = BTreeMap::new();
    for (group_id, change) in changes.await? {
        refused.extend(change.carry_along(ctx).await?.err().map(|why| (group_id, why)));
    }
    Ok(refused)
}

fn explain(error: DeleteGroupError) -> (ErrorCode, &'static str) {
    match error {
        DeleteGroupError::NotFound => (ErrorCode::GROUP_ID_NOT_FOUND, "there is no such group"),
        DeleteGroupError::NotEmpty => {
            (ErrorCode::NON_EMPTY_GROUP, "the group still has members; they must leave first")
        }
    }
}
