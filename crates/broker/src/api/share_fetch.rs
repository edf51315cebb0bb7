//! ShareFetch 1-2: a share consumer acknowledges records and acquires others, now or when there are some (KIP-932).
//!
//! This file applies the share session and encodes the rows; [`acquisition`] reads and acquires.

mod acquisition;
mod plan;

use super::Outcome;
use super::common::acknowledgements::{
    AcknowledgeResults, Acknowledgements, ShareFailure, by_topic, error_fields, invalid, session_failure,
    session_key,
};
use super::common::authorization::Verdict;
use super::common::group_heartbeat;
use super::common::subject::Reason;
use crate::context::{Context, to_topic_id};
use crate::fetch::share_session::{INITIAL_EPOCH, ShareSessionKey};
use crate::quota::{self, QuotaKind};
use crate::security::authorizer::Rights;
use crate::session::Session;
use acquisition::{Acquisition, Rows};
use ottla_core::groups::share::AcquireLimits;
use ottla_types::TopicPartition;
use ottla_wire::messages::share_fetch_response::{PartitionData, ShareFetchableTopicResponse};
use ottla_wire::messages::{ShareFetchRequest, ShareFetchResponse};
use ottla_wire::{ApiKey, ErrorCode};
use plan::FetchBounds;
use std::time::Duration;
use tokio::time::{Instant, sleep_until};

/// The values of ShareAcquireMode (KIP-1206).
const BATCH_OPTIMIZED: i8 = 0;
const RECORD_LIMIT: i8 = 1;

/// Needs READ on the group (S-364). The session holds the topics, so they are checked before each acquisition.
pub(crate) fn authorize(
    request: &mut ShareFetchRequest,
    rights: &Rights<'_>,
    _version: i16,
) -> Verdict<ShareFetchResponse> {
    request
        .group_id
        .as_ref()
        .map_or(Verdict::Allowed, |group_id| group_heartbeat::authorize(rights, group_id, [], refused))
}

pub(crate) async fn answer(
    ctx: &Context,
    session: &Session,
    request: ShareFetchRequest,
    version: i16,
) -> Outcome<ShareFetchResponse> {
    let deadline = Instant::now() + Duration::from_millis(u64::try_from(request.max_wait_ms).unwrap_or(0));
    let (key, acknowledgements, partitions) = match begin(ctx, session, &request) {
        Ok(begun) => begun,
        Err((code, why)) => {
            ctx.refused("", code, &Reason(Some("G-110"), &why));
            if code == ErrorCode::SHARE_SESSION_LIMIT_REACHED {
                // Clients retry at once.
                sleep_until(deadline).await;
            }
            return Outcome::Send(refused(code, &why));
        }
    };
    let rights = ctx.rights(session).for_request(ApiKey::SHARE_FETCH, version);
    let acquisition = Acquisition {
        ctx,
        rights,
        key: &key,
        backlog: &session.backlog,
        bounds: bounds(ctx, &request),
        partitions,
        rows: Rows::new(),
    };
    // The acknowledgements take effect first, and one sync can make them durable together with the acquisition.
    let acknowledged =
        async { Ok(acknowledgements.submit(ctx, rights, &key, request.share_session_epoch).await?) };
    let (results, (mut rows, charge)) = match tokio::try_join!(acknowledged, acquisition.run(deadline)) {
        Ok(both) => both,
        Err(error) => return Outcome::Close(error.to_string()),
    };
    if request.max_records > 0 && request.max_bytes > 0 {
        for at in
            ctx.share_sessions.take_unreported(&key, |at| rows.get(at).is_some_and(|row| row.error_code != 0))
        {
            rows.entry(at).or_default();
        }
    }
    let bytes: usize = rows.values().map(|row| row.records.len()).sum();
    let throttle = ctx.host.settings().quotas().record(QuotaKind::Fetch, session.client(), bytes as f64);
    let response =
        ShareFetchResponse { throttle_time_ms: quota::millis(throttle), ..response(rows, results) };
    match charge {
        Some(charge) => Outcome::Charged(response, charge),
        None => Outcome::Send(response),
    }
}

/// Checks a request and applies it to its session. Returns its acknowledgements, and the partitions to fetch from.
fn begin(
    ctx: &Context,
    session: &Session,
    request: &ShareFetchRequest,
) -> Result<(ShareSessionKey, Acknowledgements, Vec<TopicPartition>), ShareFailure> {
    let key = session_key(session, request.group_id.as_ref(), request.member_id.as_ref())?;
    if request.is_renew_ack
        && [request.max_bytes, request.min_bytes, request.max_records, request.max_wait_ms] != [0; 4]
    {
        return Err(invalid("with IsRenewAck, MaxBytes, MinBytes, MaxRecords and MaxWaitMs must be 0"));
    }
    if !matches!(request.share_acquire_mode, BATCH_OPTIMIZED | RECORD_LIMIT) {
        return Err(invalid("ShareAcquireMode is not 0 (batch_optimized) or 1 (record_limit)"));
    }
    let mut listed = Vec::new();
    let mut acknowledgements = Acknowledgements::new(request.is_renew_ack);
    for topic in &request.topics {
        for partition in &topic.partitions {
            let at =
                TopicPartition { topic: to_topic_id(topic.topic_id), partition: partition.partition_index };
            let batches = partition.acknowledgement_batches.iter();
            acknowledgements.add(
                at,
                batches.map(|batch| (batch.first_offset, batch.last_offset, &batch.acknowledge_types)),
            );
            listed.push(at);
        }
    }
    let begun = match request.share_session_epoch {
        INITIAL_EPOCH if !acknowledgements.is_empty() => {
            return Err(invalid("the first request of a session cannot contain acknowledgements"));
        }
        INITIAL_EPOCH => ctx.share_sessions.open(&key, &session.share_connection),
        epoch => ctx.share_sessions.advance(&key, epoch),
    };
    let forgotten = request.forgotten_topics_data.iter().flat_map(|topic| {
        topic
            .partitions
            .iter()
            .map(|partition| TopicPartition { topic: to_topic_id(topic.topic_id), partition })
    });
    let mut partitions =
        begun.and_then(|()| ctx.share_sessions.update(&key, &listed, forgotten)).map_err(session_failure)?;
    if request.is_renew_ack {
        partitions.clear();
    }
    // Without any acknowledgement, the listed partitions only join the session.
    Ok((
        key,
        if acknowledgements.is_empty() { Acknowledgements::default() } else { acknowledgements },
        partitions,
    ))
}

fn bounds(ctx: &Context, request: &ShareFetchRequest) -> FetchBounds {
    let max_bytes = u64::try_from(request.max_bytes).unwrap_or(0).min(ctx.response_budget.most());
    let limits = AcquireLimits {
        max_records: if max_bytes == 0 { 0 } else { request.max_records.into() },
        is_strict: request.share_acquire_mode == RECORD_LIMIT,
        batch_size: request.batch_size.into(),
    };
    FetchBounds { min_bytes: u64::try_from(request.min_bytes).unwrap_or(0).min(max_bytes), max_bytes, limits }
}

fn response(mut rows: Rows, results: AcknowledgeResults) -> ShareFetchResponse {
    for (at, failure) in results.partitions {
        let row = rows.entry(at).or_default();
        (row.acknowledge_error_code, row.acknowledge_error_message) = error_fields(failure);
    }
    let rows = rows.into_iter().map(|(at, row)| (at, PartitionData { partition_index: at.partition, ..row }));
    let responses = by_topic(rows).map(|(topic_id, partitions)| ShareFetchableTopicResponse {
        topic_id,
        partitions,
        ..Default::default()
    });
    ShareFetchResponse {
        acquisition_lock_timeout_ms: results.lock_duration_ms,
        responses: responses.collect(),
        ..Default::default()
    }
}

fn refused(code: ErrorCode, why: &str) -> ShareFetchResponse {
    ShareFetchResponse { error_code: code.0, error_message: Some(why.into()), ..Default::default() }
}
