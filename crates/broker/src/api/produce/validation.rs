//! Checks keys and values against the schema registry, for a topic that asks for it. Only the leader does that.
//!
//! A null key or value always passes, so that tombstones can be written. One bad record refuses its whole batch.

mod side;

use super::check::{BatchRefusal, CheckedBatch, MOST_NAMED, MOST_RECORDS};
use crate::api::common::subject::Reason;
use crate::context::Context;
use crate::registry::{Registry, RegistryError};
use crate::work::{self, Pool, WorkClock};
use ottla_core::catalog::TopicRef;
use ottla_core::config::SchemaValidation;
use ottla_wire::ErrorCode;
use ottla_wire::batch::{Batch, BatchError, RecordSet};
use ottla_wire::codec::Compression;
use side::{Side, SideCheck};
use std::sync::Arc;

/// The longest reason for one record, in bytes.
const MAX_REASON_BYTES: usize = 600;
/// Once a response has this many bytes of reasons, it names only the first bad record of each further batch.
const MAX_RESPONSE_REASON_BYTES: usize = 1 << 20;
/// Records of up to this many bytes after decompression are not charged to the budget of answers.
const SMALL_RECORDS_BYTES: usize = 256 << 10;

/// Validates the batches of one request.
pub(super) struct Validator<'a> {
    ctx: &'a Context,
    registry: Registry,
    clock: WorkClock,
    reason_bytes: usize,
    is_first_batch: bool,
}

impl<'a> Validator<'a> {
    pub(super) fn new(ctx: &'a Context) -> Validator<'a> {
        // The reply to the Produce is durable after all that these reads have seen.
        let registry = Registry::new(&Arc::new(ctx.clone())).unsettled();
        Validator { ctx, registry, clock: ctx.work.clock(), reason_bytes: 0, is_first_batch: true }
    }

    pub(super) async fn validate(
        &mut self,
        topic: &TopicRef,
        validation: SchemaValidation,
        batch: &CheckedBatch,
    ) -> Result<(), BatchRefusal> {
        if batch.address.is_some() {
            let why = "the node that received the batch did not yet know that the topic validates schemas: resend it";
            return Err(refusal(ErrorCode::KAFKA_STORAGE_ERROR, why.to_owned()));
        }
        let topic = match topic {
            TopicRef::Name(name) => Arc::from(name.as_str()),
            TopicRef::Id(id) => {
                self.ctx.host.settings().access().topic_name(*id).ok_or(ErrorCode::UNKNOWN_TOPIC_ID)?
            }
        };
        work::move_to(Pool::Batches).await;
        self.pause().await?;
        let records = self.open(&Batch::only(&batch.payload)?).await?;
        let sides = [Side::Key, Side::Value].into_iter();
        let mut sides: Vec<_> = sides.filter_map(|side| SideCheck::new(side, &topic, validation)).collect();
        let faults = self.faults(&records, &mut sides).await;
        work::release_reservation();
        self.is_first_batch = false;
        let records = faults?;
        let Some((number, first)) = records.first() else { return Ok(()) };
        let why = format!("record {number} of the batch failed schema validation: {first}");
        Err(BatchRefusal { records, ..refusal(ErrorCode::INVALID_RECORD, why) })
    }

    /// Decompresses the records. They stay in memory while other requests run, so large ones wait for the budget.
    async fn open(&mut self, batch: &Batch) -> Result<RecordSet, BatchError> {
        let records = self.clock.measure(|| batch.records(MOST_RECORDS))?;
        let bytes = records.body().len();
        if bytes <= SMALL_RECORDS_BYTES || batch.header().compression()? == Compression::None {
            return Ok(records);
        }
        drop(records);
        self.ctx.work.reserve(bytes).await;
        self.clock.measure(|| batch.records(bytes))
    }

    /// The bad records, each with the reason.
    async fn faults(
        &mut self,
        records: &RecordSet,
        sides: &mut [SideCheck<'_>],
    ) -> Result<Vec<(i32, String)>, BatchRefusal> {
        let mut faults = Vec::new();
        for record in records.iter() {
            let record = record?;
            let mut reasons = Vec::new();
            for side in sides.iter_mut() {
                reasons
                    .extend(side.fault(&record, &self.registry, &mut self.clock).await.map_err(unavailable)?);
            }
            if !reasons.is_empty() {
                let reason = shortened(reasons.join("; "));
                self.reason_bytes += reason.len();
                faults.push((record.offset_delta, reason));
                if faults.len() == MOST_NAMED || self.reason_bytes > MAX_RESPONSE_REASON_BYTES {
                    break;
                }
            }
            self.pause().await?;
        }
        Ok(faults)
    }

    /// Lets other requests run, and fails once this one has used all its time.
    async fn pause(&mut self) -> Result<(), BatchRefusal> {
        self.clock.pause().await;
        if !self.clock.is_exhausted() {
            return Ok(());
        }
        let limit = self.ctx.limits.max_work_time;
        Err(if self.is_first_batch {
            let why = format!("validating the batch took more than {limit:?}: send smaller batches");
            refusal(ErrorCode::MESSAGE_TOO_LARGE, why)
        } else {
            let why = format!("validating the request took more than {limit:?}: resend this batch");
            refusal(ErrorCode::REQUEST_TIMED_OUT, why)
        })
    }
}

fn refusal(code: ErrorCode, why: String) -> BatchRefusal {
    BatchRefusal { reason: Some(Box::new(Reason(None, why.clone()))), ..BatchRefusal::new(code, why) }
}

fn unavailable(error: RegistryError) -> BatchRefusal {
    refusal(ErrorCode::KAFKA_STORAGE_ERROR, format!("the schemas cannot be read: {error}"))
}

fn shortened(mut reason: String) -> String {
    if reason.len() > MAX_REASON_BYTES {
        reason.truncate(reason.floor_char_boundary(MAX_REASON_BYTES));
        reason.push('…');
    }
    reason
}
