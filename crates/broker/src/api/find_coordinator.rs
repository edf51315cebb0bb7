//! FindCoordinator 0-6: the leader of the log coordinates every group, transactional id and share partition.

use super::common::authorization::{Verdict, take_denied};
use crate::context::Context;
use crate::peers::routing::BrokerEndpoint;
use crate::security::authorizer::{Resource, Rights};
use crate::session::Session;
use ottla_types::acl::Operation;
use ottla_wire::messages::find_coordinator_response::Coordinator;
use ottla_wire::messages::{FindCoordinatorRequest, FindCoordinatorResponse};
use ottla_wire::{ErrorCode, Text, Uuid};

/// Key types: a group, a transactional id, a partition of a share group.
pub(super) const GROUP: i8 = 0;
pub(super) const TRANSACTION: i8 = 1;
pub(super) const SHARE: i8 = 2;
/// The error message where there is no error.
const NONE: Text = Text::from_static("NONE");

/// Needs DESCRIBE on each group or transactional id; for share groups CLUSTER_ACTION on the cluster (S-314 to S-316).
pub(crate) fn authorize(
    request: &mut FindCoordinatorRequest,
    rights: &Rights<'_>,
    version: i16,
) -> Verdict<FindCoordinatorResponse> {
    let key_type = request.key_type;
    let (code, allows): (ErrorCode, &dyn Fn(&Text) -> bool) = match key_type {
        GROUP => (ErrorCode::GROUP_AUTHORIZATION_FAILED, &|key| {
            rights.allows(Operation::Describe, Resource::Group(key))
        }),
        TRANSACTION => (ErrorCode::TRANSACTIONAL_ID_AUTHORIZATION_FAILED, &|key| {
            rights.allows(Operation::Describe, Resource::TransactionalId(key))
        }),
        SHARE => (ErrorCode::CLUSTER_AUTHORIZATION_FAILED, &|_| {
            rights.allows(Operation::ClusterAction, Resource::Cluster)
        }),
        _ => return Verdict::Allowed,
    };
    if version < 4 {
        let allowed = allows(&request.key);
        let why = Text::from_static(code.meaning());
        return Verdict::when(allowed, || one(refusal(request.key.clone(), code, why)));
    }
    let keys = take_denied(&mut request.coordinator_keys, allows);
    Verdict::without(keys, move |response: &mut FindCoordinatorResponse, keys| {
        response.coordinators.extend(keys.into_iter().map(|key| refusal(key, code, Text::default())));
    })
}

fn refusal(key: Text, code: ErrorCode, why: Text) -> Coordinator {
    let error_message = Some(why);
    Coordinator { key, node_id: -1, port: -1, error_code: code.0, error_message, ..Default::default() }
}

pub(crate) async fn answer(
    ctx: &Context,
    session: &Session,
    request: FindCoordinatorRequest,
    version: i16,
) -> FindCoordinatorResponse {
    let brokers = ctx.brokers(session);
    let find = |key: Text| {
        let served = matches!(request.key_type, GROUP | TRANSACTION)
            || (request.key_type == SHARE && version >= 6 && is_share_key(&key));
        find(brokers.controller(), key, served)
    };
    if version < 4 {
        return one(find(request.key));
    }
    let keys = request.coordinator_keys.into_iter();
    let coordinators = keys.map(find).collect();
    FindCoordinatorResponse { coordinators, ..Default::default() }
}

/// Whether a key has the form `group:topicId:partition` (G-04).
fn is_share_key(key: &str) -> bool {
    let [partition, topic, group] = key.rsplitn(3, ':').collect::<Vec<_>>()[..] else { return false };
    partition.parse::<i32>().is_ok() && topic.parse::<Uuid>().is_ok() && !group.trim().is_empty()
}

fn find(leader: Option<&BrokerEndpoint>, key: Text, served: bool) -> Coordinator {
    if !served {
        let why = "the key is not a group (type 0), a transactional id (1) or group:topicId:partition (2)";
        return Coordinator {
            key,
            node_id: -1,
            port: -1,
            error_code: ErrorCode::INVALID_REQUEST.0,
            error_message: Some(Text::from_static(why)),
            ..Default::default()
        };
    }
    let Some(BrokerEndpoint { id, host, port, .. }) = leader else {
        return refusal(key, ErrorCode::COORDINATOR_NOT_AVAILABLE, Text::default());
    };
    Coordinator { key, node_id: *id, host: host.clone(), port: (*port).into(), ..Default::default() }
}

/// Before version 4 there is one key, and its row is the response.
fn one(found: Coordinator) -> FindCoordinatorResponse {
    FindCoordinatorResponse {
        error_code: found.error_code,
        // Kafka sends the name of the error here, also for NONE.
        error_message: Some(found.error_message.filter(|text| !text.is_empty()).unwrap_or(NONE)),
        node_id: found.node_id,
        host: found.host,
        port: found.port,
        ..Default::default()
    }
}
