//! A change of the resource for erasure compacts partitions at once, and erases what that removes.

use super::{Rejection, ResourceChange, invalid_request};
use crate::context::Context;
use crate::host::{ErasureRequest, HostError};
use crate::security::audit::{self, truncate};
use crate::security::authorizer::Resource;
use crate::session::Session;
use ottla_types::acl::Operation;
use ottla_types::erasure::{ErasureStage, SINCE_KEY};
use ottla_types::{LogPosition, Offset};
use ottla_wire::ErrorCode;
use std::collections::BTreeSet;

/// Bounds the time for which a request holds the state machine.
const MAX_PARTITIONS: usize = 10_000;

/// Needs DELETE on each topic, as DeleteRecords does.
pub(super) async fn act(
    ctx: &Context,
    session: &Session,
    change: ResourceChange,
    validate_only: bool,
) -> Result<Result<ErasureStage, Rejection>, HostError> {
    let Some(request) = parse(change, validate_only) else {
        let why =
            format!("an erasure takes only the keys of `ottla erase`, for 1 to {MAX_PARTITIONS} partitions");
        return Ok(Err(invalid_request(why)));
    };
    let topics = BTreeSet::from_iter(request.ends.iter().map(|(topic, ..)| topic.clone()));
    let is_denied = |topic: &&String| !ctx.rights(session).allows(Operation::Delete, Resource::Topic(topic));
    if let Some(topic) = topics.iter().find(is_denied) {
        let why = format!("erasing requires the DELETE permission on topic {:?}", truncate(topic));
        return Ok(Err((ErrorCode::TOPIC_AUTHORIZATION_FAILED, why)));
    }
    let reply = ctx.host.erase(request).await?;
    if let Ok((stage, true)) = reply {
        let topics = Vec::from_iter(topics).join(", ");
        audit::change(session.caller(), "erasure requested", format_args!("{}: {stage}", truncate(&topics)));
    }
    Ok(reply.map(|(stage, _)| stage).map_err(|why| (ErrorCode::POLICY_VIOLATION, why)))
}

fn parse(change: ResourceChange, validate_only: bool) -> Option<ErasureRequest> {
    let mut request = ErasureRequest { ends: Vec::new(), since: None, validate_only };
    for (key, _, value) in change.ops {
        let value = value?;
        if &*key == SINCE_KEY {
            request.since = Some(LogPosition(value.parse().ok()?));
        } else {
            let (topic, partition) = key.rsplit_once('/')?;
            request.ends.push((topic.to_owned(), partition.parse().ok()?, Offset(value.parse().ok()?)));
        }
    }
    (1..=MAX_PARTITIONS).contains(&request.ends.len()).then_some(request)
}
