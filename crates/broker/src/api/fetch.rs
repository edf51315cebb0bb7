//! Fetch 4-18: whole batches from partitions, now or when there are enough of them.
//! Left out: followers (there are none), tiered storage, and diverging epochs: no log is ever truncated.
//!
//! [`crate::fetch::reading`] plans and reads; this file applies the fetch session and encodes the rows.

mod draining;
mod zones;

use super::common::authorization::TopicChecks;
use super::common::diagnosis;
use super::common::subject::Reason;
use super::{AnswerError, Outcome};
use crate::context::Context;
use crate::fetch::fetch_session::{FetchTargets, SessionError};
use crate::fetch::reading::{
    PartitionRead, PartitionRecords, ReadBounds, ReadError, ReadResult, RecordReader, TopicKey,
};
use crate::fetch::redirects::Routing;
use crate::fetch::turns::Turn;
use crate::net::ResponseCharge;
use crate::observe::reached_limits::Limit;
use crate::quota::{self, QuotaKind};
use crate::security::authorizer::Resource;
use crate::session::{Session, Workaround};
use ottla_core::partitions::Isolation;
use ottla_types::acl::Operation;
use ottla_types::record;
use ottla_wire::messages::fetch_response::{AbortedTransaction, FetchableTopicResponse, PartitionData};
use ottla_wire::messages::{FetchRequest, FetchResponse};
use ottla_wire::{ApiKey, ErrorCode, Records, Text};
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;

/// The most bytes of records in one response, except for a single batch that is larger (Kafka's default of the broker's
/// `fetch.max.bytes`).
const MAX_BYTES: i32 = 55 << 20;
/// For how long after a takeover a Fetch reports it. By then, KafkaJS has found the new coordinator on its own.
const TAKEOVER_NOTICE_TIME: Duration = Duration::from_secs(30);
/// The last version of Fetch that KafkaJS knows.
const KAFKAJS_FETCH_VERSION: i16 = 11;

pub(crate) async fn answer(
    ctx: &Context,
    session: &Session,
    request: FetchRequest,
    version: i16,
) -> Outcome<FetchResponse> {
    match respond(ctx, session, request, version).await {
        Ok((response, charge)) => Outcome::Charged(response, charge),
        Err(broken) => Outcome::Close(broken.to_string()),
    }
}

async fn respond(
    ctx: &Context,
    client: &Session,
    request: FetchRequest,
    version: i16,
) -> Result<(FetchResponse, ResponseCharge), AnswerError> {
    let is_follower = is_follower(&request, version);
    let meter = FetchMeter { ctx, client, is_exempt: is_follower };
    let max_bytes = meter.most_at_once(request.max_bytes.min(MAX_BYTES));
    let bounds = ReadBounds {
        max_bytes: u64::try_from(max_bytes).unwrap_or(0),
        min_bytes: u64::try_from(request.min_bytes.min(max_bytes)).unwrap_or(0),
        isolation: super::isolation(request.isolation_level),
    };
    let max_wait = Duration::from_millis(u64::try_from(request.max_wait_ms).unwrap_or(0));
    client.warn_before_stop();
    let may_send_away = ctx.host.cluster().is_draining() || zones::is_elsewhere(ctx, &request.rack_id);
    let rack = (may_send_away && !is_follower).then(|| request.rack_id.clone());
    let cap_bytes = bounds.max_bytes.min(ctx.response_budget.most());
    let is_capped = cap_bytes < u64::try_from(request.max_bytes).unwrap_or(0);
    let FetchTargets { mut reads, session, is_refused } = match ctx.fetch_sessions.begin(request, version) {
        Ok(targets) => targets,
        Err(error) => {
            let code = session_code(error);
            ctx.refused("", code, &Reason(None, "the request does not match the state of the fetch session"));
            let refused = FetchResponse { error_code: code.0, ..Default::default() };
            return Ok((refused, ctx.response_budget.charge(0).await));
        }
    };
    ctx.metrics().limits.reached(Limit::FetchSessions, is_refused.into());
    let takes_turns =
        is_capped && reads.len() > 1 && session.as_ref().is_none_or(|session| !session.incremental);
    let first = if takes_turns { client.fetch_turn.lock().index_in(&reads) } else { 0 };
    reads.rotate_left(first);
    let mut reads = Arc::new(reads);
    let access = FetchAccess { ctx, session: client, is_follower, version };
    let (mut rows, charge) = if reports_takeover(ctx, client, version) {
        let rows = vec![refused(ErrorCode::NOT_LEADER_OR_FOLLOWER); reads.len()];
        (rows, ctx.response_budget.charge(0).await)
    } else if let Some(rack) = &rack {
        Box::pin(access.read_or_redirect(rack, &reads, bounds, max_wait)).await?
    } else {
        access.read(&reads, bounds, Instant::now() + max_wait).await?
    };
    let session_id = session.as_ref().map_or(0, |session| session.id);
    let throttle_time_ms = meter.throttle(&rows);
    if throttle_time_ms > 0 {
        // These rows are not recorded in the fetch session, so the next response still includes their changes.
        drop((rows, charge));
        let empty = FetchResponse { session_id, throttle_time_ms, ..Default::default() };
        return Ok((empty, ctx.response_budget.charge(0).await));
    }
    if takes_turns {
        *client.fetch_turn.lock() = Turn::after(&reads, &rows, bounds.isolation, cap_bytes);
        // The response has the order of the request.
        Arc::make_mut(&mut reads).rotate_right(first);
        rows.rotate_right(first);
    }
    let shown = match session {
        Some(session) => ctx.fetch_sessions.finish(&session, &reads, rows),
        None => rows.into_iter().map(Some).collect(),
    };
    let responses = by_topic(&reads, shown);
    Ok((FetchResponse { session_id, responses, ..Default::default() }, charge))
}

/// Whether this Fetch fails, so that the client looks for its new coordinator. That happens once for each connection
/// that is older than the takeover.
fn reports_takeover(ctx: &Context, client: &Session, version: i16) -> bool {
    version == KAFKAJS_FETCH_VERSION
        && client.needs(Workaround::FailFetchAfterTakeover)
        && (ctx.host.cluster().former_leaders.last_takeover())
            .is_some_and(|time| time.elapsed() < TAKEOVER_NOTICE_TIME && client.report_takeover(time))
}

/// The quota of a client that fetches.
struct FetchMeter<'a> {
    ctx: &'a Context,
    client: &'a Session,
    is_exempt: bool,
}

impl FetchMeter<'_> {
    /// The maximum response size. With a quota, it is capped at what the quota allows across all its windows.
    fn most_at_once(&self, max_bytes: i32) -> i32 {
        let quotas = self.ctx.host.settings().quotas();
        match quotas.most_at_once(QuotaKind::Fetch, self.client.client()) {
            Some(most) if !self.is_exempt => max_bytes.min(most as i32),
            _ => max_bytes,
        }
    }

    /// Charges these rows to the client's quota, and returns the throttle time in milliseconds. A throttled client gets
    /// an empty response and is not charged.
    fn throttle(&self, rows: &[PartitionData]) -> i32 {
        let quotas = self.ctx.host.settings().quotas();
        if self.is_exempt || !quotas.limits_any(QuotaKind::Fetch) {
            return 0;
        }
        let bytes: usize = rows.iter().map(row_bytes).sum();
        quota::millis(quotas.try_record(QuotaKind::Fetch, self.client.client(), bytes as f64))
    }
}

/// The approximate encoded size of a row.
fn row_bytes(row: &PartitionData) -> usize {
    /// Index, error, three offsets, the preferred replica and the lengths.
    const FIXED_BYTES: usize = 40;
    const ABORTED_ENTRY_BYTES: usize = 17;
    let aborted = row.aborted_transactions.as_ref().map_or(0, Vec::len);
    FIXED_BYTES + ABORTED_ENTRY_BYTES * aborted + row.records.as_ref().map_or(0, Records::len)
}

/// Whether a follower fetches, not a consumer (S-305).
fn is_follower(request: &FetchRequest, version: i16) -> bool {
    let replica = if version < 15 { request.replica_id } else { request.replica_state.replica_id };
    replica >= 0
}

/// The client of a request, and what it may read.
struct FetchAccess<'a> {
    ctx: &'a Context,
    session: &'a Session,
    is_follower: bool,
    version: i16,
}

impl FetchAccess<'_> {
    /// Reads the partitions that the client may read. A row for each partition, in order.
    ///
    /// A follower needs CLUSTER_ACTION on the cluster, a consumer READ on each topic (S-303 to S-305). A fetch session
    /// holds its topics, so they are checked with each request of the session, and again after a wait during which ACLs
    /// have changed (S-02).
    async fn read(
        &self,
        reads: &Arc<Vec<PartitionRead>>,
        bounds: ReadBounds,
        deadline: Instant,
    ) -> Result<(Vec<PartitionData>, ResponseCharge), AnswerError> {
        let ctx = self.ctx;
        let mut acl_changes = ctx.host.settings().access().acl_changes();
        let mut may_read = self.may_read(reads);
        if ctx.is_replica() && may_read.contains(&false) {
            // The ACL that allows it may not be replayed yet (C-19).
            ctx.host.settled().await?;
            acl_changes = ctx.host.settings().access().acl_changes();
            may_read = self.may_read(reads);
        }
        let allowed = if may_read.iter().all(|may| *may) {
            Arc::clone(reads)
        } else {
            let allowed = reads.iter().zip(&may_read).filter(|(_, may)| **may);
            Arc::new(allowed.map(|(read, _)| read.clone()).collect())
        };
        let deadline = if allowed.is_empty() && !reads.is_empty() { Instant::now() } else { deadline };
        let reader = RecordReader { backlog: Some(&self.session.backlog), ..ctx.record_reader() };
        let (mut results, charge) = reader.read(&allowed, bounds, deadline).await?;
        if results.iter().flatten().any(|records| records.may_be_linked) {
            Box::pin(ctx.linked_inputs.hold_back(&ctx.host, &ctx.reader, &mut results, deadline)).await?;
        }
        // A replica may have learned the name of a topic id only during the read.
        let unchanged = !ctx.is_replica() && acl_changes == ctx.host.settings().access().acl_changes();
        let still = if unchanged { None } else { Some(self.may_read(reads)) };
        let is_still_allowed = |at: usize| still.as_ref().is_none_or(|still| still[at]);
        let delivered =
            (0..reads.len()).filter(|at| may_read[*at]).zip(&results).filter_map(|(at, result)| {
                let records =
                    result.as_ref().ok().filter(|records| records.bytes > 0 && is_still_allowed(at))?;
                Some((&reads[at], records))
            });
        diagnosis::fetched(ctx, self.session, delivered);
        let mut results = results.into_iter();
        let rows = reads.iter().enumerate().map(|(at, read)| {
            let result = if may_read[at] { results.next() } else { None };
            match result {
                Some(result) if is_still_allowed(at) => row(ctx, read, result, bounds.isolation),
                _ => refused(ErrorCode::TOPIC_AUTHORIZATION_FAILED),
            }
        });
        Ok((rows.collect(), charge))
    }

    /// As [`FetchAccess::read`], for a consumer that another node should serve. It does not wait if it says so.
    async fn read_or_redirect(
        &self,
        rack: &str,
        reads: &Arc<Vec<PartitionRead>>,
        bounds: ReadBounds,
        max_wait: Duration,
    ) -> Result<(Vec<PartitionData>, ResponseCharge), AnswerError> {
        let routings = if self.ctx.host.cluster().is_draining() {
            draining::route(self.ctx, self.session, rack, reads).await?
        } else {
            zones::route(self.ctx, self.session, rack, reads).await?
        };
        let serves_all = routings.iter().all(|routing| *routing == Routing::Serve);
        let max_wait = if serves_all { max_wait } else { Duration::ZERO };
        let mark = |(read, routing): (&PartitionRead, &Routing)| PartitionRead {
            is_redirected: *routing != Routing::Serve,
            ..read.clone()
        };
        let reads = Arc::new(reads.iter().zip(&routings).map(mark).collect());
        let (mut rows, charge) = self.read(&reads, bounds, Instant::now() + max_wait).await?;
        zones::apply(self.ctx, rack, &mut rows, &routings);
        Ok((rows, charge))
    }

    /// Whether the client may read each partition.
    fn may_read(&self, reads: &[PartitionRead]) -> Vec<bool> {
        let rights = self.ctx.rights(self.session).for_request(ApiKey::FETCH, self.version);
        if rights.is_unlimited() {
            return vec![true; reads.len()];
        }
        if self.is_follower {
            let may = rights.allows(Operation::ClusterAction, Resource::Cluster);
            return vec![may; reads.len()];
        }
        let mut checks = TopicChecks::new(&rights, Operation::Read);
        let may = |read: &PartitionRead| match &read.topic {
            TopicKey::Name(name) => checks.allows(name),
            TopicKey::Id(id) => checks.allows_ref(&Text::default(), *id),
        };
        reads.iter().map(may).collect()
    }
}

/// The row of a partition. [`by_topic`] fills in its index.
///
/// As in Apache Kafka 4.4, zstd batches are returned at every version, because some Fetch v4 clients can read them.
fn row(ctx: &Context, read: &PartitionRead, result: ReadResult, isolation: Isolation) -> PartitionData {
    match result {
        Ok(records) => filled(ctx, records, isolation),
        Err(error) => {
            let code = read_code(&error);
            if !matches!(error, ReadError::Storage) {
                ctx.refused(read, code, &error);
            }
            refused(code)
        }
    }
}

fn filled(ctx: &Context, records: PartitionRecords, isolation: Isolation) -> PartitionData {
    let PartitionRecords { at, plan, chunks, bytes, offsets, .. } = records;
    if bytes > 0 {
        ctx.metrics().fetched(at.topic, bytes, offsets);
    }
    let entry = |aborted: &record::AbortedTransaction| AbortedTransaction {
        producer_id: aborted.producer_id.0,
        first_offset: aborted.first_offset.0,
        ..Default::default()
    };
    PartitionData {
        high_watermark: plan.high_watermark.0,
        last_stable_offset: plan.last_stable.0,
        log_start_offset: plan.log_start.0,
        // Null unless the client reads committed records only (T-204).
        aborted_transactions: (isolation == Isolation::Committed)
            .then(|| plan.aborted.iter().map(entry).collect()),
        records: Some(Records::from(chunks)),
        ..Default::default()
    }
}

/// A row without data. Its records are empty, never null: some clients fail on null (KAFKA-18646).
fn refused(code: ErrorCode) -> PartitionData {
    let without_partition = matches!(
        code,
        ErrorCode::UNKNOWN_TOPIC_OR_PARTITION
            | ErrorCode::UNKNOWN_TOPIC_ID
            | ErrorCode::TOPIC_AUTHORIZATION_FAILED
    );
    PartitionData {
        error_code: code.0,
        high_watermark: -1,
        // Kafka sends an empty list for a partition that it does not look at, and null for other errors.
        aborted_transactions: without_partition.then(Vec::new),
        records: Some(Records::default()),
        ..Default::default()
    }
}

/// The rows that the response shows, grouped by topic in the order of the reads.
fn by_topic(reads: &[PartitionRead], rows: Vec<Option<PartitionData>>) -> Vec<FetchableTopicResponse> {
    let mut topics: Vec<FetchableTopicResponse> = Vec::new();
    let mut last: Option<&TopicKey> = None;
    for (read, row) in reads.iter().zip(rows) {
        let Some(mut row) = row else { continue };
        row.partition_index = read.partition;
        if last != Some(&read.topic) {
            topics.push(topic(&read.topic));
            last = Some(&read.topic);
        }
        if let Some(topic) = topics.last_mut() {
            topic.partitions.push(row);
        }
    }
    topics
}

fn topic(key: &TopicKey) -> FetchableTopicResponse {
    match key {
        TopicKey::Name(name) => FetchableTopicResponse { topic: name.clone(), ..Default::default() },
        TopicKey::Id(id) => FetchableTopicResponse { topic_id: *id, ..Default::default() },
    }
}

fn session_code(error: SessionError) -> ErrorCode {
    match error {
        SessionError::UnknownId => ErrorCode::FETCH_SESSION_ID_NOT_FOUND,
        SessionError::WrongEpoch => ErrorCode::INVALID_FETCH_SESSION_EPOCH,
        SessionError::WrongTopicKeys => ErrorCode::FETCH_SESSION_TOPIC_ID_ERROR,
    }
}

fn read_code(error: &ReadError) -> ErrorCode {
    match error {
        ReadError::UnknownTopicId => ErrorCode::UNKNOWN_TOPIC_ID,
        ReadError::UnknownTopicName | ReadError::UnknownPartition => ErrorCode::UNKNOWN_TOPIC_OR_PARTITION,
        ReadError::LeaderEpochBehind => ErrorCode::FENCED_LEADER_EPOCH,
        ReadError::LeaderEpochAhead => ErrorCode::UNKNOWN_LEADER_EPOCH,
        ReadError::FetchedEpochAhead | ReadError::OutOfRange(_) => ErrorCode::OFFSET_OUT_OF_RANGE,
        ReadError::Storage => ErrorCode::KAFKA_STORAGE_ERROR,
    }
}
