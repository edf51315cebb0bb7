//! Serves a request on a leader that has resigned. Its state is outdated, so it shows none of it.

use super::Call;
use super::any_api::AnyRequest;
use super::serve;
use crate::api::OnReplica;
use crate::net::{LEADER_LOST, Reply, ReplyFuture};
use crate::session::Workaround;
use ottla_wire::{ApiKey, ErrorCode};
use std::sync::Arc;

/// What a client sends before its first request to a coordinator.
const GREETINGS: [ApiKey; 3] = [ApiKey::API_VERSIONS, ApiKey::SASL_HANDSHAKE, ApiKey::SASL_AUTHENTICATE];

pub(super) fn begin(request: Box<dyn AnyRequest>, mut call: Call) -> ReplyFuture {
    let is_for_coordinator = request.on_replica() == OnReplica::Coordinator;
    if is_for_coordinator {
        call.ctx = Arc::new(call.ctx.refusing_with(ErrorCode::NOT_COORDINATOR));
    } else if !GREETINGS.contains(&call.row.key) {
        // This resets the connection, so the client retries on another node.
        return Box::pin(std::future::ready(Reply::Close(LEADER_LOST.to_owned())));
    }
    let session = Arc::clone(&call.session);
    let reply = serve::begin(request, call);
    Box::pin(async move {
        // The library is known only after ApiVersions has been served.
        let reply = reply.await;
        if session.needs(Workaround::ResetHandshakeWhenResigned) {
            Reply::Close(LEADER_LOST.to_owned())
        } else if is_for_coordinator {
            and_close(reply)
        } else {
            reply
        }
    })
}

/// Closes the connection after a refusal, because clients prefer an open connection for their next Metadata request.
/// If that request fails between JoinGroup and SyncGroup, KafkaJS pauses until its rebalance timeout.
fn and_close(refusal: Reply) -> Reply {
    match refusal {
        Reply::Send(chunks, _) => Reply::SendAndClose(chunks, LEADER_LOST.to_owned()),
        Reply::Muted(refusal, _) => and_close(*refusal),
        Reply::SendPacked(..) | Reply::Nothing | Reply::Close(_) | Reply::SendAndClose(..) => refusal,
    }
}
