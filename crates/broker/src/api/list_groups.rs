//! ListGroups 0-5: all groups, or those in certain states and of certain types.

use crate::context::Context;
use crate::host::HostError;
use crate::security::authorizer::Resource;
use crate::session::Session;
use crate::work::pieces::Piece;
use ottla_core::Shard;
use ottla_core::groups::GroupListing;
use ottla_types::Millis;
use ottla_types::acl::Operation;
use ottla_wire::Text;
use ottla_wire::messages::list_groups_response::ListedGroup;
use ottla_wire::messages::{ListGroupsRequest, ListGroupsResponse};
use std::collections::BTreeSet;

pub(crate) async fn answer(
    ctx: &Context,
    session: &Session,
    request: ListGroupsRequest,
    _version: i16,
) -> Result<ListGroupsResponse, HostError> {
    let types: BTreeSet<String> = request.types_filter.iter().map(|name| name.to_ascii_lowercase()).collect();
    let states: BTreeSet<String> =
        request.states_filter.iter().map(|name| name.trim().to_ascii_lowercase()).collect();
    let scan = move |shard: &Shard, _: Millis, from: String, piece: &mut Piece<ListedGroup>| {
        let next = piece.fill(shard.groups().list_from(&from), |piece, group| {
            if passes(&types, group.group_type.name()) && passes(&states, group.state.name()) {
                let heap_bytes = group.group_id.len() + group.protocol_type.len();
                piece.push(row(group), heap_bytes);
            }
        });
        next.map(|group| group.group_id.to_owned())
    };
    let mut groups = ctx.rows().scan(scan).await?;
    // A client that may not describe the cluster sees the groups that it may describe (S-319).
    let rights = ctx.rights(session);
    if !rights.probes(Operation::Describe, Resource::Cluster) {
        groups.retain(|group| rights.probes(Operation::Describe, Resource::Group(&group.group_id)));
    }
    Ok(ListGroupsResponse { groups, ..Default::default() })
}

/// Whether a filter of lower-case words lets a word of any case pass. An empty filter lets every word pass.
fn passes(filter: &BTreeSet<String>, word: &str) -> bool {
    filter.is_empty() || filter.contains(&word.to_ascii_lowercase())
}

fn row(group: GroupListing<'_>) -> ListedGroup {
    ListedGroup {
        group_id: group.group_id.into(),
        protocol_type: group.protocol_type.into(),
        group_state: Text::from_static(group.state.name()),
        group_type: Text::from_static(group.group_type.name()),
        ..Default::default()
    }
}
