//! Produce 3-13: appends batches, one per partition; partitions succeed or fail independently (T-40 to T-73). Version
//! 12 and later add partitions to the transaction, earlier ones only verify that they are in it. Version 13 names
//! topics by id. `acks` 1 and -1 mean the same: a response means that the batch is durable. Left out: nothing.
//!
//! Requests that overlap on a connection are submitted in their order: see [`schedule`].

mod check;
mod duplicate;
mod own_batch;
mod reference;
mod route;
mod schedule;
mod validation;

pub(crate) use own_batch::{OwnBatchError, check_own_batch};
pub(crate) use reference::upload;
pub(crate) use route::Route;

use super::common::authorization::{
    TOPIC_DENIED, TRANSACTIONAL_ID_DENIED, TopicChecks, Verdict, take_denied,
};
use super::common::diagnosis::TransactionalBatches;
use super::common::rewinds;
use super::common::subject::{Partition, Reason};
use crate::api::{AnswerError, OnReplica, Outcome};
use crate::context::{Context, to_topic_id};
use crate::host::{BatchRule, BatchSender, NoRoom, ProduceOutcome, SequencePlace};
use crate::limits::largest_batch_in;
use crate::limits::placeholder::is_placeholder;
use crate::peers::window::ProduceInFlight;
use crate::quota::{self, QuotaKind};
use crate::security::authorizer::{Resource, Rights};
use crate::session::Session;
use crate::work;
use check::{BatchRefusal, CheckedBatch, RecordSummary, SuspectRecords, TopicViolation};
use ottla_core::Rejection;
use ottla_core::catalog::TopicRef;
use ottla_core::partitions::{AppendResult, Produce, ProduceBatch, ProduceError};
use ottla_core::transactions::TransactionCheck;
use ottla_types::Millis;
use ottla_types::acl::Operation;
use ottla_wire::batch::BatchHeader;
use ottla_wire::messages::produce_request::{PartitionProduceData, TopicProduceData};
use ottla_wire::messages::produce_response::{
    BatchIndexAndErrorMessage, PartitionProduceResponse, TopicProduceResponse,
};
use ottla_wire::messages::{ProduceRequest, ProduceResponse};
use ottla_wire::{ErrorCode, Records, Text, Uuid};
use route::Precedence;
use schedule::CheckSchedule;
use std::future::poll_fn;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;
use validation::Validator;

/// Needs WRITE on each topic. Transactional batches also need WRITE on the transactional id, even if the request omits
/// the id (S-301, S-302).
pub(crate) fn authorize(
    request: &mut ProduceRequest,
    rights: &Rights<'_>,
    _version: i16,
) -> Verdict<ProduceResponse> {
    let transactional_id = request.transactional_id.as_deref().unwrap_or_default();
    let mut partitions = request.topic_data.iter().flat_map(|topic| &topic.partition_data);
    if partitions.any(is_transactional)
        && !rights.allows(Operation::Write, Resource::TransactionalId(transactional_id))
    {
        if request.acks == 0 {
            return Verdict::Closed("acks is 0 and the client is not authorized to use the transactional id");
        }
        return Verdict::Refused(refuse_all(request, ErrorCode(TRANSACTIONAL_ID_DENIED)));
    }
    let mut checks = TopicChecks::new(rights, Operation::Write);
    let denied = take_denied(&mut request.topic_data, |topic| checks.allows_ref(&topic.name, topic.topic_id));
    let denied = denied.iter().map(DeniedTopic::of).collect();
    Verdict::without(denied, |response: &mut ProduceResponse, denied| {
        response.responses.extend(denied.into_iter().map(|topic| denied_topic(topic, TOPIC_DENIED)));
    })
}

/// A response with the same error for every partition.
pub(super) fn refuse_all(request: &ProduceRequest, code: ErrorCode) -> ProduceResponse {
    let responses = request.topic_data.iter().map(|topic| denied_topic(DeniedTopic::of(topic), code.0));
    ProduceResponse { responses: responses.collect(), ..Default::default() }
}

/// A topic that the client may not write to, without its data.
struct DeniedTopic {
    name: Text,
    topic_id: Uuid,
    partitions: Vec<i32>,
}

impl DeniedTopic {
    fn of(topic: &TopicProduceData) -> DeniedTopic {
        let partitions = topic.partition_data.iter().map(|partition| partition.index).collect();
        DeniedTopic { name: Text::from(&*topic.name), topic_id: topic.topic_id, partitions }
    }
}

fn denied_topic(topic: DeniedTopic, error_code: i16) -> TopicProduceResponse {
    let partition =
        |index| PartitionProduceResponse { index, error_code, base_offset: -1, ..Default::default() };
    TopicProduceResponse {
        name: topic.name,
        topic_id: topic.topic_id,
        partition_responses: topic.partitions.into_iter().map(partition).collect(),
        ..Default::default()
    }
}

/// Whether the first batch of a partition is transactional: bit 4 of its attributes.
fn is_transactional(partition: &PartitionProduceData) -> bool {
    const TRANSACTIONAL: u8 = 1 << 4;
    attributes(partition.records.as_ref()).is_some_and(|low| low & TRANSACTIONAL != 0)
}

/// Whether all batches have sequence numbers, so that the leader can detect a retry of the request.
pub(crate) fn is_idempotent(request: &ProduceRequest) -> bool {
    let has_producer_id = |partition: &PartitionProduceData| {
        let bytes = partition.records.as_ref().and_then(|records| records.chunks().first());
        bytes.and_then(|bytes| BatchHeader::parse(bytes).ok()).is_some_and(|header| header.producer_id >= 0)
    };
    request.acks != 0
        && request.topic_data.iter().flat_map(|topic| &topic.partition_data).all(has_producer_id)
}

/// The low byte of the attributes of the first batch.
fn attributes(records: Option<&Records>) -> Option<u8> {
    const ATTRIBUTES_AT: usize = 22;
    records?.chunks().first()?.get(ATTRIBUTES_AT).copied()
}

/// Only the leader appends. A replica rejects invalid `acks` itself, because it uses one such value to mark its own
/// requests to the leader.
pub(crate) fn on_replica(request: &ProduceRequest) -> OnReplica {
    match request.acks {
        0 => OnReplica::ForwardedOneWay,
        -1 | 1 => OnReplica::Forwarded,
        _ => OnReplica::Local,
    }
}

pub(crate) async fn answer(
    ctx: &Context,
    session: &Session,
    request: ProduceRequest,
    version: i16,
) -> Outcome<ProduceResponse> {
    let no_answer = request.acks == 0;
    let checks = BatchChecks::new(ctx, session, &request, version);
    let bytes = record_bytes(ctx, &request, checks.is_by_reference);
    let mut response = match respond(ctx, session, request, checks).await {
        Err(broken) => return Outcome::Close(broken.to_string()),
        Ok(response) => response,
    };
    let throttle = ctx.host.settings().quotas().record(QuotaKind::Produce, session.client(), bytes);
    response.throttle_time_ms = response.throttle_time_ms.max(quota::millis(throttle));
    // A client that asked for no response is muted too.
    let mute = u64::try_from(response.throttle_time_ms).unwrap_or(0);
    if !no_answer {
        return Outcome::Send(response);
    }
    let outcome = if let Some(code) = first_error(&response) {
        // With acks 0 there is no response that could carry the error (T-50).
        Outcome::Close(format!("acks is 0 and a partition failed with {code}"))
    } else {
        Outcome::Nothing
    };
    match mute {
        0 => outcome,
        millis => Outcome::Muted(Box::new(outcome), Duration::from_millis(millis)),
    }
}

/// Bytes of records in a request, as its client's quota counts them. 0 if no client has such a quota.
fn record_bytes(ctx: &Context, request: &ProduceRequest, is_by_reference: bool) -> f64 {
    if !ctx.host.settings().quotas().limits_any(QuotaKind::Produce) {
        return 0.0;
    }
    let partitions = request.topic_data.iter().flat_map(|topic| &topic.partition_data);
    let size = if is_by_reference { reference::batch_bytes } else { Records::len };
    let bytes: usize = partitions.flat_map(|one| &one.records).map(size).sum();
    bytes as f64
}

fn count_in_flight(ctx: &Context, session: &Session, request: &ProduceRequest) -> ProduceInFlight {
    let partitions = request.topic_data.iter().flat_map(|topic| &topic.partition_data);
    let bytes = partitions.flat_map(|one| &one.records).map(Records::len).sum();
    ProduceInFlight::begin(session.produce_window(), bytes, ctx.limits.max_pipelined)
}

async fn respond(
    ctx: &Context,
    session: &Session,
    request: ProduceRequest,
    checks: BatchChecks,
) -> Result<ProduceResponse, AnswerError> {
    let mut route = Route::choose(ctx, session, &request);
    let in_flight = route.is_none().then(|| count_in_flight(ctx, session, &request));
    let is_streaming = in_flight.as_ref().is_some_and(|one| one.is_streaming);
    let order = schedule::wait_for_earlier(session).await;
    let (slots, mut batches) = checks.check_all(ctx, session, &request).await?;
    let topics: Vec<TopicHead> = request.topic_data.into_iter().map(TopicHead::from).collect();
    let mut precedence = Some(match &mut route {
        Some(route) => route.prepare(ctx, session, order, &mut batches).await?,
        None => Precedence::Lock(order),
    });
    let mut waiter = route.as_ref().and_then(|route| route.waiter);
    let mut submit = pin!(checks.submit(ctx, session, batches, is_streaming));
    let submitted = poll_fn(|cx| {
        // The first poll submits the command.
        let polled = submit.as_mut().poll(cx);
        if let Some(precedence) = precedence.take() {
            precedence.release();
        }
        if let Some(waiter) = waiter.take() {
            ctx.reader.expedite_writes(waiter);
        }
        polled
    });
    let SubmitOutcome { results, of_request, mute } = submitted.await?;
    // The log holds the recompressed batches at this point, so their memory charge can be released.
    work::release_charge();
    let mut results = results.into_iter();
    let mut parts = slots.into_iter().map(|slot| match slot {
        Slot::Refused(index, refusal) => {
            (index, Err(of_request.map_or(refusal, |refused| checks.explain(refused))))
        }
        Slot::Submitted(index, walked, suspects) => {
            let result = results.next().unwrap_or(Err(ErrorCode::UNKNOWN_SERVER_ERROR.into()));
            (index, result.map_err(|refusal| refusal.of_records(&walked, &suspects)))
        }
    });
    let mut responses = Vec::with_capacity(topics.len());
    for topic in topics {
        let part = |(index, result): (i32, Result<AppendResult, BatchRefusal>)| match result {
            Ok(appended) => done(index, appended),
            Err(refusal) => {
                ctx.refused(Partition(&topic.name, topic.topic_id, index), refusal.code, &refusal);
                refused(index, refusal)
            }
        };
        responses.push(TopicProduceResponse {
            partition_responses: parts.by_ref().take(topic.partitions).map(part).collect(),
            name: topic.name,
            topic_id: topic.topic_id,
            ..Default::default()
        });
    }
    Ok(ProduceResponse { responses, throttle_time_ms: mute, ..Default::default() })
}

/// A topic of the request without its data. It is a copy, so that the frame is freed as soon as the batches are in the
/// buffers of the log.
struct TopicHead {
    name: Text,
    topic_id: Uuid,
    partitions: usize,
}

impl From<TopicProduceData> for TopicHead {
    fn from(topic: TopicProduceData) -> TopicHead {
        let TopicProduceData { name, topic_id, partition_data, .. } = topic;
        TopicHead { name: Text::from(&*name), topic_id, partitions: partition_data.len() }
    }
}

/// A partition of the request.
enum Slot {
    /// Its batch is submitted to the core.
    Submitted(i32, RecordSummary, SuspectRecords),
    /// Its batch is refused by a check.
    Refused(i32, BatchRefusal),
}

/// The outcome of the batches that passed the checks.
#[derive(Default)]
struct SubmitOutcome {
    /// A result for each batch, in order.
    results: Vec<Result<AppendResult, BatchRefusal>>,
    /// A request-level error, which also applies to the batches that failed a check (T-60).
    of_request: Option<Rejection<ProduceError>>,
    /// For how many milliseconds the connection is muted.
    mute: i32,
}

/// The parts of a request that the checks need.
struct BatchChecks {
    version: i16,
    transactional_id: Option<String>,
    bad_acks: bool,
    /// A replica has checked the batches, and has replaced them with references.
    is_by_reference: bool,
    /// The size of the largest batch that the log can hold, in bytes, whatever the configuration of topics.
    largest: u64,
}

/// The longest name of a topic, in bytes.
const MAX_NAME_BYTES: usize = 249;

fn largest_batch(ctx: &Context) -> u64 {
    largest_batch_in(ctx.reader.largest_record())
}

impl BatchChecks {
    fn new(ctx: &Context, session: &Session, request: &ProduceRequest, version: i16) -> BatchChecks {
        BatchChecks {
            version,
            transactional_id: request.transactional_id.as_ref().map(String::from),
            bad_acks: !(-1..=1).contains(&request.acks),
            is_by_reference: request.acks == reference::ACKS && session.replica_id().is_some(),
            largest: largest_batch(ctx),
        }
    }

    /// Checks the batches. Returns a slot for each, and the batches that passed.
    async fn check_all(
        &self,
        ctx: &Context,
        session: &Session,
        request: &ProduceRequest,
    ) -> Result<(Vec<Slot>, Vec<ProduceBatch>), AnswerError> {
        let settings = ctx.host.settings();
        let live = ctx.host.live();
        let mut schedule = CheckSchedule::new(ctx, self, &request.topic_data);
        let mut slots = Vec::new();
        let mut batches = Vec::new();
        let mut validator = None;
        let now = live.now();
        for topic in &request.topic_data {
            let at = self.topic_ref(topic);
            let rule = settings.batch_rule(&at);
            for partition in &topic.partition_data {
                let index = partition.index;
                // With acks 0, a client may leave as soon as it has sent its batches.
                if request.acks != 0 && session.is_closed() {
                    return Err(AnswerError::ClientLeft);
                }
                let mut checked = schedule.check(partition.records.as_ref(), &rule, now).await;
                if rule.validation.is_on()
                    && let Ok(batch) = &checked
                {
                    let validator = validator.get_or_insert_with(|| Box::new(Validator::new(ctx)));
                    if let Err(refusal) = Box::pin(validator.validate(&at, rule.validation, batch)).await {
                        checked = Err(refusal);
                    }
                }
                match checked {
                    Err(refusal) => slots.push(Slot::Refused(index, refusal)),
                    Ok(CheckedBatch { summary, payload, address, walked, suspects, stamped }) => {
                        slots.push(Slot::Submitted(index, walked, suspects));
                        batches.push(ProduceBatch {
                            topic: at.clone(),
                            partition: index,
                            keyless: walked.keyless.is_some(),
                            earliest: walked.earliest.map_or(Millis::NONE, |(earliest, _)| earliest),
                            stamped,
                            summary,
                            payload,
                            address,
                        });
                    }
                }
            }
        }
        Ok((slots, batches))
    }

    fn check(
        &self,
        records: Option<&ottla_wire::Records>,
        rule: &BatchRule,
        now: Millis,
    ) -> Result<CheckedBatch, BatchRefusal> {
        if self.is_by_reference {
            return reference::decode(records);
        }
        if self.bad_acks {
            let reason = Box::new(Reason(Some("T-50"), "acks must be 0, 1 or -1"));
            return Err(BatchRefusal { reason: Some(reason), ..ErrorCode::INVALID_REQUIRED_ACKS.into() });
        }
        if records.is_some_and(is_placeholder) {
            let why = "the request with this batch is larger than the broker's socket.request.max.bytes";
            return Err(BatchRefusal::new(ErrorCode::MESSAGE_TOO_LARGE, why));
        }
        let checked = check::check(records, self.version, rule, now)?;
        if checked.payload.len() as u64 > self.largest {
            let why = format!("the batch is larger than the log can hold, which is {} bytes", self.largest);
            return Err(BatchRefusal::new(ErrorCode::MESSAGE_TOO_LARGE, why));
        }
        Ok(checked)
    }

    fn topic_ref(&self, topic: &TopicProduceData) -> TopicRef {
        match self.version {
            // Each batch gets a copy of the name, so replace an overlong name with the empty one, which is equally
            // unknown.
            ..=12 if topic.name.len() > MAX_NAME_BYTES => TopicRef::Name(String::new()),
            ..=12 => TopicRef::Name(String::from(&topic.name)),
            _ => TopicRef::Id(to_topic_id(topic.topic_id)),
        }
    }

    /// Submits the batches.
    async fn submit(
        &self,
        ctx: &Context,
        session: &Session,
        batches: Vec<ProduceBatch>,
        is_streaming: bool,
    ) -> Result<SubmitOutcome, AnswerError> {
        let count = batches.len();
        if count == 0 {
            return Ok(SubmitOutcome::default());
        }
        let transactional_id = self.transactional_id.clone();
        let check = if self.version >= 12 { TransactionCheck::Add } else { TransactionCheck::Verify };
        let may_be_late = transactional_id.is_some() && check == TransactionCheck::Verify;
        let unproven = may_be_late.then(|| Arc::clone(session.unproven_duplicates()));
        let observed = TransactionalBatches::of(ctx, &batches);
        let produce = Produce { is_internal: false, transactional_id, check, batches };
        let outcome = ctx.host.produce_from(produce, BatchSender { unproven, is_streaming }).await?;
        let Ok(ProduceOutcome { results, mute }) = outcome else {
            let why = match self.is_by_reference {
                true => "the leader is not accepting more data, or no longer accepts the batch's data object"
                    .to_owned(),
                false if may_be_late && !session.unproven_duplicates().is_empty() => {
                    "an earlier batch on this connection could not be confirmed as a duplicate of the stored \
                     one"
                    .to_owned()
                }
                false => NoRoom.to_string(),
            };
            let full = || BatchRefusal {
                reason: Some(Box::new(Reason(None, why.clone()))),
                ..BatchRefusal::new(ErrorCode::KAFKA_STORAGE_ERROR, &why)
            };
            let results = (0..count).map(|_| Err(full())).collect();
            return Ok(SubmitOutcome { results, ..SubmitOutcome::default() });
        };
        let mut refused = results.iter().filter_map(|result| result.as_ref().err().copied());
        let of_request = refused.find(|refused| refused.error == ProduceError::NoTransactionalId);
        let mut results: Vec<_> =
            results.into_iter().map(|result| result.map_err(|error| self.explain(error))).collect();
        let mut clock = ctx.work.clock();
        for result in &mut results {
            if let Ok(appended) = result
                && let Some(batch) = appended.presumed_duplicate.take()
            {
                let place = SequencePlace::of(&batch);
                match Box::pin(duplicate::refusal(ctx, *batch, appended.base_offset, &mut clock)).await? {
                    Some(refusal) => *result = Err(refusal),
                    None => session.unproven_duplicates().prove(&place),
                }
            }
        }
        if let (Some(batches), Some(transactional_id)) = (observed, &self.transactional_id) {
            let offsets = results.iter().map(|result| match result {
                Ok(appended) => Ok(appended.base_offset.0),
                Err(refusal) => Err(refusal.code),
            });
            let producer = batches.producer;
            batches.report(ctx, session, transactional_id, offsets);
            if results.iter().any(Result::is_err) {
                Box::pin(rewinds::before_refusal(ctx, session, transactional_id, producer)).await?;
            }
        }
        let mute = i32::try_from(mute.0).unwrap_or(i32::MAX);
        Ok(SubmitOutcome { results, of_request, mute })
    }

    /// Maps a rejection from the core to Kafka's error code (T-220).
    fn explain(&self, refused: Rejection<ProduceError>) -> BatchRefusal {
        BatchRefusal { reason: Some(Box::new(refused)), ..self.coded(refused.error) }
    }

    fn coded(&self, error: ProduceError) -> BatchRefusal {
        let why = error.to_string();
        let code = match error {
            ProduceError::UnknownTopic if self.version >= 13 => ErrorCode::UNKNOWN_TOPIC_ID,
            ProduceError::UnknownTopic | ProduceError::UnknownPartition => {
                ErrorCode::UNKNOWN_TOPIC_OR_PARTITION
            }
            ProduceError::InternalTopic => ErrorCode::INVALID_TOPIC_EXCEPTION,
            ProduceError::RepeatedPartition => {
                return BatchRefusal::new(ErrorCode::INVALID_REQUEST, why);
            }
            // Nothing of such a request is appended.
            ProduceError::NoTransactionalId => ErrorCode::TRANSACTIONAL_ID_AUTHORIZATION_FAILED,
            ProduceError::EmptyTransactionalId => ErrorCode::INVALID_REQUEST,
            ProduceError::SeveralProducers | ProduceError::UnknownProducer => {
                ErrorCode::INVALID_PRODUCER_ID_MAPPING
            }
            ProduceError::StaleEpoch => ErrorCode::INVALID_PRODUCER_EPOCH,
            ProduceError::NotInTransaction if self.version >= 11 => ErrorCode::TRANSACTION_ABORTABLE,
            ProduceError::NotInTransaction => {
                return BatchRefusal::new(
                    ErrorCode::INVALID_TXN_STATE,
                    "the partition is not in a transaction",
                );
            }
            ProduceError::OutsideTransaction => ErrorCode::INVALID_TXN_STATE,
            ProduceError::OutOfOrder => ErrorCode::OUT_OF_ORDER_SEQUENCE_NUMBER,
            // After this code clients abort and raise their epoch. OUT_OF_ORDER_SEQUENCE_NUMBER is fatal for some.
            ProduceError::FalseDuplicate => return BatchRefusal::new(ErrorCode::UNKNOWN_PRODUCER_ID, why),
            ProduceError::NoMemory => return BatchRefusal::new(ErrorCode::POLICY_VIOLATION, why),
            ProduceError::TooLarge { most } => {
                return BatchRefusal::new(ErrorCode::MESSAGE_TOO_LARGE, format!("{why}, which is {most}"));
            }
            ProduceError::BadTimestamp { least, most } => {
                let violation = TopicViolation::Time { least, most };
                return BatchRefusal::at(violation, ErrorCode::INVALID_TIMESTAMP, why);
            }
            ProduceError::NotItsTime => {
                return BatchRefusal::at(TopicViolation::All, ErrorCode::INVALID_TIMESTAMP, why);
            }
            ProduceError::NeedsKeys => {
                return BatchRefusal::at(TopicViolation::Key, ErrorCode::INVALID_RECORD, why);
            }
            ProduceError::Invalid(_) => return BatchRefusal::new(ErrorCode::INVALID_RECORD, why),
        };
        code.into()
    }
}

fn done(index: i32, appended: AppendResult) -> PartitionProduceResponse {
    PartitionProduceResponse {
        index,
        base_offset: appended.base_offset.0,
        log_append_time_ms: appended.log_append_time.0,
        log_start_offset: appended.log_start.0,
        ..Default::default()
    }
}

fn refused(index: i32, refusal: BatchRefusal) -> PartitionProduceResponse {
    let error = |(batch_index, why): (i32, String)| BatchIndexAndErrorMessage {
        batch_index,
        batch_index_error_message: Some(why.into()),
        ..Default::default()
    };
    PartitionProduceResponse {
        index,
        error_code: refusal.code.0,
        base_offset: -1,
        record_errors: refusal.records.into_iter().map(error).collect(),
        error_message: refusal.why.as_deref().map(Text::from),
        ..Default::default()
    }
}

fn first_error(response: &ProduceResponse) -> Option<ErrorCode> {
    let mut parts = response.responses.iter().flat_map(|topic| &topic.partition_responses);
    parts.find(|part| part.error_code != 0).map(|part| ErrorCode(part.error_code))
}
