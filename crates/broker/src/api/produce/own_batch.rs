//! Applies the checks of a Produce to a batch that the broker has built from users' data.

use super::check::BatchRefusal;
use super::schedule::CheckSchedule;
use super::validation::Validator;
use super::{BatchChecks, largest_batch};
use crate::context::Context;
use crate::work::AnswerCharge;
use bytes::Bytes;
use ottla_core::catalog::TopicRef;
use ottla_core::partitions::ProduceBatch;
use ottla_types::TopicPartition;
use ottla_wire::ErrorCode;
use ottla_wire::messages::produce_request::{PartitionProduceData, TopicProduceData};
use std::sync::Arc;

const VERSION: i16 = 13;

pub(crate) enum OwnBatchError {
    /// The record with this index is refused, for this reason. A fault of the whole batch is blamed on the first.
    Record(usize, String),
    /// The batch cannot be checked at the moment.
    Unavailable(String),
}

/// Also makes the checks that the state machine would make later, so that nothing has to be aborted.
pub(crate) async fn check_own_batch(
    ctx: &Arc<Context>,
    at: TopicPartition,
    payload: Bytes,
) -> Result<ProduceBatch, OwnBatchError> {
    ctx.work.run(Box::pin(check(Arc::clone(ctx), at, payload)), AnswerCharge::default()).await.0
}

async fn check(ctx: Arc<Context>, at: TopicPartition, payload: Bytes) -> Result<ProduceBatch, OwnBatchError> {
    let topic = TopicRef::Id(at.topic);
    let rule = ctx.host.settings().batch_rule(&topic);
    if payload.len() as i64 > rule.max_bytes {
        let why = format!("max.message.bytes is {}, but the record needs {}", rule.max_bytes, payload.len());
        return Err(OwnBatchError::Record(0, why));
    }
    let checks = BatchChecks {
        version: VERSION,
        transactional_id: None,
        bad_acks: false,
        is_by_reference: false,
        largest: largest_batch(&ctx),
    };
    let partition_data = vec![PartitionProduceData { records: Some(payload.into()), ..Default::default() }];
    let data = [TopicProduceData { partition_data, ..Default::default() }];
    let records = data[0].partition_data[0].records.as_ref();
    let batch = CheckSchedule::new(&ctx, &checks, &data).check(records, &rule, ctx.host.live().now()).await?;
    if let Some(index) = batch.walked.keyless.filter(|_| rule.needs_keys) {
        return Err(OwnBatchError::Record(
            index as usize,
            "compaction is on, but the record has no key".to_owned(),
        ));
    }
    if rule.validation.is_on() {
        Validator::new(&ctx).validate(&topic, rule.validation, &batch).await?;
    }
    Ok(ProduceBatch {
        topic,
        partition: at.partition,
        keyless: batch.walked.keyless.is_some(),
        earliest: batch.summary.base_timestamp,
        stamped: batch.stamped,
        summary: batch.summary,
        payload: batch.payload,
        address: None,
    })
}

impl From<BatchRefusal> for OwnBatchError {
    fn from(refusal: BatchRefusal) -> OwnBatchError {
        match (refusal.records.first(), refusal.code) {
            (Some((index, why)), _) => OwnBatchError::Record(*index as usize, why.clone()),
            (None, ErrorCode::MESSAGE_TOO_LARGE | ErrorCode::INVALID_RECORD) => {
                OwnBatchError::Record(0, refusal.to_string())
            }
            (None, _) => OwnBatchError::Unavailable(refusal.to_string()),
        }
    }
}
