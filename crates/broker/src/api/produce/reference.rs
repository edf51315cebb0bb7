//! A Produce by reference (C-22). A replica checks the batches and writes them to a data object. It then forwards the
//! request with [`ACKS`], and with a reference in place of each batch:
//!
//! | bytes | field, big-endian |
//! | --- | --- |
//! | 61 | the header of the batch |
//! | 8 | its address |
//! | 4 | the first record without a key, or -1 |
//! | 12 | the smallest timestamp and its record, which is -1 if no record has one |
//! | 12 | the same for the largest timestamp |
//!
//! A request that a check refuses is forwarded unchanged, so that the leader alone words the errors.

use super::BatchChecks;
use super::check::{BatchRefusal, CheckedBatch, RecordSummary, SuspectRecords};
use super::route::{self, Route};
use super::schedule::{self, CheckSchedule};
use crate::context::Context;
use crate::host::BatchRule;
use crate::host::stored::summary;
use crate::peers::forwarding::Replacement;
use crate::peers::uploads::{KeyedBatch, Placement};
use crate::security::authorizer::Resource;
use crate::session::Session;
use crate::work::AnswerCharge;
use bytes::{Buf, BufMut, Bytes};
use ottla_types::acl::Operation;
use ottla_types::{Millis, ObjectAddress, TopicPartition};
use ottla_wire::batch::{BatchHeader, HEADER_SIZE};
use ottla_wire::messages::ProduceRequest;
use ottla_wire::{ErrorCode, Records, frame};
use std::sync::Arc;
use std::task::{self, Poll, Waker};

/// The value of `acks` that marks a request by reference. A replica forwards no request of a client with it.
pub(super) const ACKS: i16 = -2;
const REFERENCE_BYTES: usize = HEADER_SIZE + 36;

/// On a replica: adds the batches of a request to the open data object, unless the request should be sent inline.
pub(crate) fn upload(
    ctx: &Arc<Context>,
    session: &Arc<Session>,
    route: &Route,
    request: &ProduceRequest,
    version: i16,
    correlation_id: i32,
) -> Option<Replacement> {
    let uploads = route.uploads.clone()?;
    let work = ctx.work.clone();
    let ctx = Arc::clone(ctx);
    let session = Arc::clone(session);
    let mut request = request.clone();
    let upload = Box::pin(async move {
        let order = schedule::wait_for_earlier(&session).await;
        let (checked, batches) = check_all(&ctx, &session, &request, version).await?;
        let placement = uploads.add(batches, session.produce_window());
        drop(order);
        let Placement { addresses, object } = placement.await.ok()?;
        let partitions = request.topic_data.iter_mut().flat_map(|topic| &mut topic.partition_data);
        for (partition, (batch, address)) in partitions.zip(checked.iter().zip(addresses)) {
            partition.records = Some(encode(batch, address).into());
        }
        request.acks = ACKS;
        let frame = frame::request(correlation_id, Some(&session.client_id), &request, version).ok()?;
        Some((frame.to_bytes().slice(4..), object))
    });
    let mut replacement: Replacement =
        Box::pin(async move { work.run(upload, AnswerCharge::default()).await.0 });
    // The upload begins now, while earlier requests of the connection still wait for theirs.
    match replacement.as_mut().poll(&mut task::Context::from_waker(Waker::noop())) {
        Poll::Pending => Some(replacement),
        Poll::Ready(None) => None,
        Poll::Ready(ready) => Some(Box::pin(std::future::ready(ready))),
    }
}

/// Checks the batches of a request. None if the leader must get the request as it is.
async fn check_all(
    ctx: &Context,
    session: &Session,
    request: &ProduceRequest,
    version: i16,
) -> Option<(Vec<CheckedBatch>, Vec<KeyedBatch>)> {
    let checks = BatchChecks::new(ctx, session, request, version);
    let mut schedule = CheckSchedule::new(ctx, &checks, &request.topic_data);
    let settings = ctx.host.settings();
    let live = ctx.host.live();
    let rights = ctx.rights(session);
    let mut checked = Vec::new();
    let mut batches = Vec::<KeyedBatch>::new();
    for topic in &request.topic_data {
        let at = checks.topic_ref(topic);
        // This node has no rules for a topic that it does not know yet.
        let id = route::topic_id(ctx, &at)?;
        let name = settings.access().topic_name(id)?;
        // The leader decides. This only keeps a client without the right from causing uploads.
        if !rights.is_unlimited() && !rights.probes(Operation::Write, Resource::Topic(&name)) {
            return None;
        }
        let rule = settings.batch_rule(&at);
        // Only the leader knows the latest schemas.
        if rule.validation.is_on() {
            return None;
        }
        for partition in &topic.partition_data {
            let as_sent = BatchRule { compression: None, ..rule };
            let batch = schedule.check(partition.records.as_ref(), &as_sent, live.now()).await.ok();
            let batch = batch.filter(|batch| !batch.stamped && batch.suspects.is_empty())?;
            // The leader changes the codec, within its budgets of memory and time.
            let codec = BatchHeader::parse(&batch.payload).ok()?.compression().ok()?;
            if rule.compression.is_some_and(|(wanted, _)| wanted != codec) {
                return None;
            }
            batches.push((TopicPartition { topic: id, partition: partition.index }, batch.payload.clone()));
            checked.push(batch);
        }
    }
    Some((checked, batches))
}

fn encode(batch: &CheckedBatch, address: ObjectAddress) -> Bytes {
    let mut bytes = Vec::with_capacity(REFERENCE_BYTES);
    bytes.put_slice(&batch.payload[..HEADER_SIZE]);
    bytes.put_u64(address.bits());
    bytes.put_i32(batch.walked.keyless.unwrap_or(-1));
    for (time, record) in
        [batch.walked.earliest, batch.walked.latest].map(|one| one.unwrap_or((Millis::NONE, -1)))
    {
        bytes.put_i64(time.0);
        bytes.put_i32(record);
    }
    bytes.into()
}

/// On the leader: the batch that a reference stands for.
pub(super) fn decode(records: Option<&Records>) -> Result<CheckedBatch, BatchRefusal> {
    let bytes = records.map(Records::to_bytes).filter(|bytes| bytes.len() == REFERENCE_BYTES);
    let bytes = bytes.ok_or_else(|| {
        BatchRefusal::new(ErrorCode::CORRUPT_MESSAGE, "this is not a valid batch reference")
    })?;
    let header = BatchHeader::parse(&bytes)?;
    let mut rest = &bytes[HEADER_SIZE..];
    let address = ObjectAddress::from_bits(rest.get_u64());
    let keyless = Some(rest.get_i32()).filter(|record| *record >= 0);
    let mut time = || Some((Millis(rest.get_i64()), rest.get_i32())).filter(|(_, record)| *record >= 0);
    Ok(CheckedBatch {
        summary: summary(&header),
        payload: Bytes::new(),
        address: Some(address),
        walked: RecordSummary { keyless, earliest: time(), latest: time() },
        suspects: SuspectRecords::default(),
        stamped: false,
    })
}

/// The size of the batch that a reference stands for, in bytes.
pub(super) fn batch_bytes(records: &Records) -> usize {
    decode(Some(records)).map_or(0, |batch| batch.summary.size as usize)
}
