//! PushTelemetry 0: receives the metrics of a client (KIP-714), which `/metrics` and the page of clients show.
//! ApiVersions shows it only while a subscription exists. Left out: histograms and summaries, which are counted as
//! dropped.

use crate::context::Context;
use crate::observe::telemetry::{Push, PushError};
use crate::session::Session;
use crate::work::{self, Pool};
use ottla_wire::codec::Compression;
use ottla_wire::messages::{PushTelemetryRequest, PushTelemetryResponse};
use ottla_wire::{ErrorCode, Uuid};

/// Kafka gives no client one of these ids.
const RESERVED_IDS: [Uuid; 2] = [Uuid::ZERO, Uuid(1_u128.to_be_bytes())];

pub(crate) async fn answer(
    ctx: &Context,
    session: &Session,
    request: PushTelemetryRequest,
    _version: i16,
) -> PushTelemetryResponse {
    // The patterns of the subscriptions are matched, and the payload is decompressed.
    work::move_to(Pool::Patterns).await;
    PushTelemetryResponse { error_code: receive(ctx, session, &request).0, ..Default::default() }
}

fn receive(ctx: &Context, session: &Session, request: &PushTelemetryRequest) -> ErrorCode {
    if RESERVED_IDS.contains(&request.client_instance_id) {
        return ErrorCode::INVALID_REQUEST;
    }
    let push = Push {
        subscription_id: request.subscription_id,
        is_terminating: request.terminating,
        compression: Compression::from_number(request.compression_type.cast_unsigned()),
        payload: &request.metrics,
    };
    match ctx.telemetry().push(&session.identity(request.client_instance_id), &session.connection(), &push) {
        Ok(()) => ErrorCode::NONE,
        Err(PushError::Terminated) => ErrorCode::INVALID_REQUEST,
        Err(PushError::TooEarly) => ErrorCode::THROTTLING_QUOTA_EXCEEDED,
        Err(PushError::StaleSubscription) => ErrorCode::UNKNOWN_SUBSCRIPTION_ID,
        Err(PushError::UnknownCodec) => ErrorCode::UNSUPPORTED_COMPRESSION_TYPE,
        Err(PushError::TooLarge) => ErrorCode::TELEMETRY_TOO_LARGE,
        Err(PushError::Malformed) => ErrorCode::INVALID_RECORD,
    }
}
