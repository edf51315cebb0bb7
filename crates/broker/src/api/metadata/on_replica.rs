//! A replica answers Metadata itself, so that a consumer costs the leader no connection. These are the exceptions.

use crate::context::Context;
use crate::host::HostError;
use crate::peers::routing::FORMER_LEADER_TIME;
use crate::session::{Session, Workaround};
use ottla_core::Shard;
use ottla_core::catalog::OFFSETS_TOPIC;
use ottla_wire::messages::MetadataRequest;

/// The number of names to look up per lock acquisition.
const NAMES_AT_ONCE: usize = 1000;

/// A producer has a connection to the leader anyway, and its batches would queue behind the wait for a read index.
pub(in crate::api) fn is_faster_on_leader(session: &Session, request: &MetadataRequest) -> bool {
    session.has_upstream() && request.topics.is_some()
}

/// Call this after waiting for the read index.
pub(in crate::api) async fn needs_leader(
    ctx: &Context,
    session: &Session,
    request: &MetadataRequest,
) -> Result<bool, HostError> {
    let cluster = ctx.host.cluster();
    if session.needs(Workaround::ListFormerLeaders)
        && !cluster.former_leaders.possibly_within(&cluster.placed_nodes(), FORMER_LEADER_TIME).is_empty()
    {
        return Ok(true);
    }
    let is_allowed = request.allow_auto_topic_creation;
    let is_created = move |shard: &Shard, name: &str| {
        let may_create =
            name == OFFSETS_TOPIC || (is_allowed && shard.catalog().settings().auto_create_topics);
        may_create && shard.catalog().topic_named(name).is_none()
    };
    for topics in request.topics.as_deref().unwrap_or_default().chunks(NAMES_AT_ONCE) {
        let by_name = topics.iter().filter(|topic| topic.topic_id.is_zero());
        let names: Vec<_> = by_name.filter_map(|topic| topic.name.clone()).collect();
        if ctx.host.peek(move |shard, _, _| names.iter().any(|name| is_created(shard, name))).await? {
            return Ok(true);
        }
    }
    Ok(false)
}
