//! A node that is about to stop refuses the records of those producers that need a warning (decision 73).

use super::Call;
use super::any_api::{AnyOutcome, AnyRequest};
use super::serve::{finish, note_errors, reply};
use crate::api::{Outcome, produce};
use crate::net::ReplyFuture;
use crate::session::Workaround;
use ottla_wire::ErrorCode;
use ottla_wire::messages::{ProduceRequest, ProduceResponse};
use std::any::Any;

/// The response, if this is a Produce that must go to another node. Once one is refused, so are all later ones, which
/// would otherwise overtake it.
pub(super) fn refusal(request: &dyn AnyRequest, Call { ctx, session, .. }: &Call) -> Option<ProduceResponse> {
    let request: &ProduceRequest = (request as &dyn Any).downcast_ref()?;
    let is_own_client = ctx.role.is_in_cluster() && session.replica_id().is_none();
    if !is_own_client || request.acks == 0 || !session.needs(Workaround::RefuseRecordsBeforeStop) {
        return None;
    }
    session.warn_before_stop();
    ctx.host.cluster().is_draining().then(|| produce::refuse_all(request, ErrorCode::NOT_LEADER_OR_FOLLOWER))
}

pub(super) fn respond(refusal: ProduceResponse, call: Call) -> ReplyFuture {
    let outcome: AnyOutcome = Outcome::Send(Box::new(refusal));
    note_errors(&call, &outcome);
    let reply = reply(outcome, &call);
    Box::pin(async move { finish(&call, reply).await })
}
