//! A change of a resource with the type of outboxes passes an operator's action to a relay.

use super::{Rejection, ResourceChange, SET, invalid_request};
use crate::context::Context;
use crate::security::audit;
use crate::session::Session;
use ottla_outbox::status::{ACTION_KEY, Action};

pub(super) async fn act(
    ctx: &Context,
    session: &Session,
    change: &ResourceChange,
    validate_only: bool,
) -> Result<(), Rejection> {
    let action: Option<Action> = match &change.ops[..] {
        [(key, SET, Some(value))] if &**key == ACTION_KEY && !validate_only => {
            serde_json::from_str(value).ok()
        }
        _ => None,
    };
    let action =
        action.ok_or_else(|| invalid_request("an outbox takes only the actions of `ottla outbox`"))?;
    let name = &*change.resource_name;
    // This comes first, because the relay finishes an action even if the client disconnects.
    audit::change(
        session.caller(),
        "outbox action requested",
        format_args!("{}: {action:?}", audit::truncate(name)),
    );
    ctx.relays.act(name, action).await.map_err(invalid_request)
}
