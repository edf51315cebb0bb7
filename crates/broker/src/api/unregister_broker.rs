//! UnregisterBroker 0: a broker cannot be unregistered while it runs, and unregisters itself when it stops.

use super::common::authorization::Verdict;
use crate::context::Context;
use crate::security::authorizer::{Resource, Rights};
use crate::session::Session;
use ottla_types::acl::Operation;
use ottla_wire::messages::{UnregisterBrokerRequest, UnregisterBrokerResponse};
use ottla_wire::{ErrorCode, Text};

/// Needs ALTER on the cluster (S-353).
pub(crate) fn authorize(
    _request: &mut UnregisterBrokerRequest,
    rights: &Rights<'_>,
    _version: i16,
) -> Verdict<UnregisterBrokerResponse> {
    let code = ErrorCode::CLUSTER_AUTHORIZATION_FAILED;
    Verdict::when(rights.allows(Operation::Alter, Resource::Cluster), || refused(code, code.meaning()))
}

pub(crate) async fn answer(
    ctx: &Context,
    _session: &Session,
    request: UnregisterBrokerRequest,
    _version: i16,
) -> UnregisterBrokerResponse {
    if ctx.has_node(request.broker_id) {
        return refused(ErrorCode::INVALID_REQUEST, "a running broker cannot be unregistered");
    }
    refused(ErrorCode::BROKER_ID_NOT_REGISTERED, "there is no broker with this id")
}

fn refused(code: ErrorCode, why: &str) -> UnregisterBrokerResponse {
    UnregisterBrokerResponse {
        error_code: code.0,
        error_message: Some(Text::from(why)),
        ..Default::default()
    }
}
