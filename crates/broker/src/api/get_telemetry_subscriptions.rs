//! GetTelemetrySubscriptions 0: tells a client which metrics to push and how often (KIP-714). ApiVersions shows it only
//! while a subscription exists.

use super::AnswerError;
use crate::context::Context;
use crate::quota::millis;
use crate::session::Session;
use crate::work::{self, Pool};
use ottla_wire::codec::Compression;
use ottla_wire::messages::{GetTelemetrySubscriptionsRequest, GetTelemetrySubscriptionsResponse};
use ottla_wire::{ErrorCode, Text, Uuid};

/// The codecs that clients may use, the preferred one first.
const CODECS: [Compression; 4] =
    [Compression::Zstd, Compression::Lz4, Compression::Gzip, Compression::Snappy];

pub(crate) async fn answer(
    ctx: &Context,
    session: &Session,
    request: GetTelemetrySubscriptionsRequest,
    _version: i16,
) -> Result<GetTelemetrySubscriptionsResponse, AnswerError> {
    work::move_to(Pool::Patterns).await;
    let given = request.client_instance_id;
    let id = if given.is_zero() { Uuid(ctx.randomness.uuid()?) } else { given };
    let Some(subscription) = ctx.telemetry().subscribe(&session.identity(id), &session.connection()) else {
        let error_code = ErrorCode::THROTTLING_QUOTA_EXCEEDED.0;
        return Ok(GetTelemetrySubscriptionsResponse { error_code, ..Default::default() });
    };
    Ok(GetTelemetrySubscriptionsResponse {
        client_instance_id: id,
        subscription_id: subscription.id,
        accepted_compression_types: CODECS.map(|codec| codec.number().cast_signed()).into(),
        push_interval_ms: millis(subscription.interval),
        telemetry_max_bytes: i32::try_from(ctx.telemetry().max_bytes).unwrap_or(i32::MAX),
        delta_temporality: true,
        requested_metrics: subscription.prefixes.into_iter().map(Text::from).collect(),
        ..Default::default()
    })
}
