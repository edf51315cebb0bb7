//! Serves a request on a replica, as the last column of the dispatch table says.

use super::any_api::AnyRequest;
use super::serve::{finish, reply, serve};
use super::{Call, row};
use crate::api::metadata::on_replica::{is_faster_on_leader, needs_leader};
use crate::api::{OnReplica, Outcome, Repeat, produce};
use crate::host::HostError;
use crate::net::{Reply, ReplyFuture};
use crate::observe::metrics::{count_as_wait, with_wait_timer};
use crate::peers::forwarding::Delivery;
use crate::session::Workaround;
use bytes::Bytes;
use ottla_wire::messages::{MetadataRequest, ProduceRequest};
use ottla_wire::{ApiKey, ErrorCode, Message, frame};
use std::any::Any;
use std::sync::Arc;
use std::time::Duration;

/// The requests that an admin client sends to a group coordinator, except OffsetCommit, which members also send.
const GROUP_ADMINISTRATION: [ApiKey; 5] = [
    ApiKey::DESCRIBE_GROUPS,
    ApiKey::CONSUMER_GROUP_DESCRIBE,
    ApiKey::OFFSET_FETCH,
    ApiKey::DELETE_GROUPS,
    ApiKey::OFFSET_DELETE,
];
/// How long a request whose host has ended waits for the node to suspend its connection.
const SUSPENSION_WAIT: Duration = Duration::from_secs(1);

/// The most memory for the arrays of a Produce that is decoded only to see whether it may be repeated.
const INSPECTION_MEMORY: usize = 64 << 10;

/// Whether the node may restart a request after taking over as leader.
pub(super) fn may_begin_again(request: &Bytes) -> bool {
    match row(request) {
        Some(row) if row.key == ApiKey::PRODUCE => {
            let decoded = frame::read_request_header(request).and_then(|(header, body)| {
                ProduceRequest::decode(&mut body.with_memory_limit(INSPECTION_MEMORY), header.api_version)
            });
            decoded.is_ok_and(|request| produce::is_idempotent(&request))
        }
        row => row.is_some_and(|row| row.survives_takeover()),
    }
}

/// Keeps a request pending for a moment if it fails because the replica has ended. If the node takes over, it answers
/// the request as the leader, and the client keeps its connection.
pub(super) async fn outlast_role(answer: ReplyFuture) -> Reply {
    let reply = answer.await;
    if matches!(&reply, Reply::Close(why) if why.contains(&HostError::Gone.to_string())) {
        tokio::time::sleep(SUSPENSION_WAIT).await;
    }
    reply
}

/// `frame` is the whole request without its length prefix.
pub(super) fn begin(request: Box<dyn AnyRequest>, mut call: Call, frame: Bytes) -> ReplyFuture {
    let action = match request.on_replica() {
        OnReplica::Coordinator
            if GROUP_ADMINISTRATION.contains(&call.row.key)
                && call.session.needs(Workaround::ForwardGroupAdministration) =>
        {
            OnReplica::Forwarded
        }
        OnReplica::Current
            if metadata(&*request).is_some_and(|one| is_faster_on_leader(&call.session, one)) =>
        {
            OnReplica::Forwarded
        }
        action => action,
    };
    if let OnReplica::Forwarded | OnReplica::ForwardedOneWay = action {
        return Box::pin(with_wait_timer(forward(&*request, call, frame, action)));
    }
    Box::pin(with_wait_timer(async move {
        match action {
            OnReplica::Current => match catch_up(&call, metadata(&*request)).await {
                Ok(true) => {}
                Ok(false) => return forward(&*request, call, frame, OnReplica::Forwarded).await,
                Err(gone) => return finish(&call, Reply::Close(gone.to_string())).await,
            },
            OnReplica::Coordinator => call.ctx = Arc::new(call.ctx.refusing_with(ErrorCode::NOT_COORDINATOR)),
            OnReplica::Empty => {
                let empty = reply(Outcome::Send(request.empty_response()), &call);
                return finish(&call, empty).await;
            }
            OnReplica::Local | OnReplica::Forwarded | OnReplica::ForwardedOneWay => {}
        }
        drop(frame);
        serve(request, call).await
    }))
}

fn metadata(request: &dyn AnyRequest) -> Option<&MetadataRequest> {
    (request as &dyn Any).downcast_ref()
}

/// Waits for a read index, and returns whether this node can answer the request.
async fn catch_up(call: &Call, metadata: Option<&MetadataRequest>) -> Result<bool, HostError> {
    count_as_wait(call.ctx.host.settled()).await?;
    let Some(metadata) = metadata else { return Ok(true) };
    Ok(!needs_leader(&call.ctx, &call.session, metadata).await?)
}

/// Queues the request for the leader before it returns, so that requests keep their order.
fn forward(request: &dyn AnyRequest, call: Call, frame: Bytes, action: OnReplica) -> ReplyFuture {
    let Some(route) = call.ctx.role.leader_route() else { unreachable!("only a replica forwards") };
    let write = (!call.row.survives_takeover()).then(|| route.hold.count_write());
    let Some(upstream) = call.session.upstream(route, call.ctx.node_id, &call.ctx.response_budget) else {
        let why = "the client switched between a password and a delegation token, and must reconnect";
        return Box::pin(std::future::ready(Reply::Close(why.to_owned())));
    };
    let produce = (request as &dyn Any).downcast_ref();
    let route = produce.and_then(|request| produce::Route::choose(&call.ctx, &call.session, request));
    let replacement = produce.zip(route.as_ref()).and_then(|(request, route)| {
        produce::upload(&call.ctx, &call.session, route, request, call.version, call.correlation_id)
    });
    let may_repeat = call.row.repeat == Repeat::Repeats || produce.is_some_and(produce::is_idempotent);
    let delivery = match action {
        OnReplica::ForwardedOneWay => Delivery::OneWay,
        _ if may_repeat => Delivery::Repeatable,
        _ => Delivery::Once,
    };
    let forwarded = upstream.forward(frame, replacement, delivery);
    Box::pin(async move {
        let reply = count_as_wait(forwarded).await;
        drop((route, write));
        if let Some(metrics) = call.ctx.metrics().api(call.row.key) {
            metrics.forwarded.add(1);
        }
        finish(&call, reply).await
    })
}
