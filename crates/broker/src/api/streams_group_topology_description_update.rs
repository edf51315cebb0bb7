//! StreamsGroupTopologyDescriptionUpdate 0: always UNSUPPORTED_VERSION, as in Kafka without a plug-in (G-162).
//! Left out: storing descriptions of processors. No heartbeat asks a client for one.

use super::common::authorization::Verdict;
use super::common::group_heartbeat;
use crate::context::Context;
use crate::security::authorizer::Rights;
use crate::session::Session;
use ottla_wire::ErrorCode;
use ottla_wire::messages::{
    StreamsGroupTopologyDescriptionUpdateRequest, StreamsGroupTopologyDescriptionUpdateResponse,
};

/// Needs READ on the group (S-367).
pub(crate) fn authorize(
    request: &mut StreamsGroupTopologyDescriptionUpdateRequest,
    rights: &Rights<'_>,
    _version: i16,
) -> Verdict<StreamsGroupTopologyDescriptionUpdateResponse> {
    group_heartbeat::authorize(rights, &request.group_id, [], refused)
}

pub(crate) async fn answer(
    _ctx: &Context,
    _session: &Session,
    _request: StreamsGroupTopologyDescriptionUpdateRequest,
    _version: i16,
) -> StreamsGroupTopologyDescriptionUpdateResponse {
    refused(ErrorCode::UNSUPPORTED_VERSION, "this broker does not store topology descriptions")
}

fn refused(code: ErrorCode, why: &str) -> StreamsGroupTopologyDescriptionUpdateResponse {
    StreamsGroupTopologyDescriptionUpdateResponse {
        error_code: code.0,
        error_message: Some(why.into()),
        ..Default::default()
    }
}
