//! The broker writes the dead letters of a share group without a client. So the client that configures them needs the
//! right to write to their topic.

use super::Rejection;
use crate::context::Context;
use crate::host::HostError;
use crate::security::authorizer::Resource;
use crate::session::Session;
use ottla_core::catalog::{ConfigChange, ConfigOp, ConfigTarget};
use ottla_types::acl::Operation;
use ottla_wire::ErrorCode;

const TOPIC_KEY: &str = "errors.deadletterqueue.topic.name";
const COPY_KEY: &str = "errors.deadletterqueue.copy.record.enable";

/// Refuses a change that names a dead-letter topic, or has records copied into it, unless the client may write to it.
pub(super) async fn check(
    ctx: &Context,
    session: &Session,
    change: &ConfigChange,
) -> Result<Result<(), Rejection>, HostError> {
    let ConfigTarget::Group(group_id) = &change.target else { return Ok(Ok(())) };
    let op_of = |key: &str| change.ops.iter().find(|(name, _)| name == key).map(|(_, op)| op);
    let copies =
        matches!(op_of(COPY_KEY), Some(ConfigOp::Set(value)) if value.trim().eq_ignore_ascii_case("true"));
    let topic = match op_of(TOPIC_KEY) {
        Some(ConfigOp::Set(name) | ConfigOp::Append(name)) => name.trim().to_owned(),
        None if copies && !change.replace => current_topic(ctx, group_id.clone()).await?,
        _ => String::new(),
    };
    if topic.is_empty() || ctx.rights(session).allows(Operation::Write, Resource::Topic(&topic)) {
        return Ok(Ok(()));
    }
    let why = format!("configuring dead letters requires the WRITE permission on the topic in {TOPIC_KEY}");
    Ok(Err((ErrorCode::TOPIC_AUTHORIZATION_FAILED, why)))
}

async fn current_topic(ctx: &Context, group_id: String) -> Result<String, HostError> {
    let look = ctx.host.peek(move |shard, _, _| {
        shard.catalog().group_config(&group_id).share().dead_letter_topic.unwrap_or_default().to_owned()
    });
    look.await
}
