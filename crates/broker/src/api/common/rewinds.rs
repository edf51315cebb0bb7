//! Rewinds a producer's groups before it learns that the broker has failed its transaction (T-310 to T-313).

use super::diagnosis;
use crate::context::Context;
use crate::host::HostError;
use crate::security::authorizer::Resource;
use crate::session::Session;
use ottla_core::rewinds::{NoteReload, RewindGroups};
use ottla_doctor::ProducerKey;
use ottla_types::ProducerId;
use ottla_types::acl::Operation;

/// Call this before a transactional request gets any error. It does nothing unless a recovery has fenced the producer.
pub(crate) async fn before_refusal(
    ctx: &Context,
    session: &Session,
    transactional_id: &str,
    producer: ProducerKey,
) -> Result<(), HostError> {
    if ctx.host.read(move |shard, _| shard.is_fenced_by_recovery(ProducerId(producer.id))).await? {
        rewind(ctx, session, transactional_id, producer).await?;
    }
    Ok(())
}

/// Returns when the rewind is durable, even if another request of the producer has begun it.
pub(crate) async fn rewind(
    ctx: &Context,
    session: &Session,
    transactional_id: &str,
    producer: ProducerKey,
) -> Result<(), HostError> {
    let producer_id = ProducerId(producer.id);
    let id = transactional_id.to_owned();
    let client_host = format!("/{}", session.peer.ip());
    let mut groups =
        ctx.host.peek(move |shard, _, _| shard.groups_of_producer(&id, producer_id, &client_host)).await?;
    groups.retain(|group_id| may_read(ctx, session, group_id));
    let command = RewindGroups { transactional_id: transactional_id.to_owned(), producer_id, groups };
    if let Some(rewinding) = ctx.host.submit(command).await? {
        let request = diagnosis::request(ctx, session, transactional_id, producer);
        ctx.host.live().observe(|observer| observer.lost_steps(&request, &rewinding));
    }
    Ok(())
}

/// Call this for a request for the stable offsets of named partitions, which is how consumers ask and monitors don't.
pub(crate) async fn note_reload(ctx: &Context, session: &Session, group_id: &str) -> Result<(), HostError> {
    let id = group_id.to_owned();
    let is_awaited = ctx.host.peek(move |shard, _, _| shard.rewinds().awaits_reload(&id)).await?;
    if is_awaited && may_read(ctx, session, group_id) {
        ctx.host.submit(NoteReload { group_id: group_id.to_owned() }).await?;
    }
    Ok(())
}

fn may_read(ctx: &Context, session: &Session, group_id: &str) -> bool {
    ctx.rights(session).probes(Operation::Read, Resource::Group(group_id))
}
