//! Compares a batch that has the sequence numbers of a stored one with that batch (T-59).
//!
//! At transaction versions 0 and 1, a batch of an aborted transaction may arrive late and enter the next transaction.
//! If the client has given its sequence numbers to another batch, only the records show that this one is no retry.
//! Timestamps and the codec do not count, because some clients encode a retry again with the current time.

use super::check::{BatchRefusal, MOST_RECORDS};
use crate::api::common::subject::Reason;
use crate::context::Context;
use crate::fetch::reading::{PartitionRead, ReadBounds, ReadError};
use crate::host::HostError;
use crate::host::stored;
use crate::work::{self, Pool, WorkClock};
use ottla_core::partitions::{Isolation, ProduceBatch, ProduceError, Source};
use ottla_types::record::{BatchPlace, StoredBatch};
use ottla_types::{Millis, Offset, TopicPartition};
use ottla_wire::ErrorCode;
use ottla_wire::batch::{Batch, BatchHeader, HEADER_SIZE};
use std::sync::Arc;
use tokio::time::Instant;

/// The refusal of `batch`, unless the batch that is stored at `offset` has the same records.
pub(super) async fn refusal(
    ctx: &Context,
    batch: ProduceBatch,
    offset: Offset,
    clock: &mut WorkClock,
) -> Result<Option<BatchRefusal>, HostError> {
    let topic = batch.topic.clone();
    let found = ctx.host.read(move |shard, _| Some(shard.catalog().topic_by(&topic)?.id));
    let Some(topic) = found.await? else { return Ok(Some(ErrorCode::UNKNOWN_TOPIC_OR_PARTITION.into())) };
    let reads =
        Arc::new(vec![PartitionRead::new(TopicPartition { topic, partition: batch.partition }, offset, 1)]);
    let bounds = ReadBounds { max_bytes: 1, min_bytes: 0, isolation: Isolation::Uncommitted };
    let (mut results, _charge) = ctx.record_reader().read(&reads, bounds, Instant::now()).await?;
    let original = match results.pop() {
        // The records at these offsets are deleted, whichever they were.
        Some(Err(ReadError::OutOfRange(range))) if offset < range.log_start => return Ok(None),
        Some(Ok(records)) => records.batches().ok().and_then(|batches| batches.into_iter().next()),
        Some(Err(_)) | None => None,
    };
    let is_same = match original.filter(|original| is_whole_batch_at(original.header(), offset)) {
        Some(original) => compare(ctx, batch, original, clock).await,
        None => None,
    };
    Ok(match is_same {
        Some(true) => None,
        Some(false) => {
            Some(with_reason(ErrorCode::UNKNOWN_PRODUCER_ID, ProduceError::FalseDuplicate.to_string()))
        }
        // Clients retry after this code.
        None => Some(with_reason(
            ErrorCode::KAFKA_STORAGE_ERROR,
            "the batch with the same sequence numbers is temporarily unreadable".to_owned(),
        )),
    })
}

/// Since the decision, the transaction may have timed out, and compaction may have emptied or removed its batch. The
/// next retry then learns that the transaction has ended.
fn is_whole_batch_at(header: &BatchHeader, offset: Offset) -> bool {
    header.base_offset == offset.0 && header.record_count > header.last_offset_delta
}

fn with_reason(code: ErrorCode, why: String) -> BatchRefusal {
    BatchRefusal { reason: Some(Box::new(Reason(Some("T-59"), why.clone()))), ..BatchRefusal::new(code, why) }
}

/// Whether both batches have the same records; none if one cannot be read, or the request has used all its time.
async fn compare(ctx: &Context, batch: ProduceBatch, original: Batch, clock: &mut WorkClock) -> Option<bool> {
    if batch.payload.get(HEADER_SIZE..) == original.bytes().get(HEADER_SIZE..) {
        return Some(true);
    }
    let bytes = match in_data_object(&batch) {
        Some(stored) => stored::find_time(&ctx.reader, Source::Batch(stored), Millis::NONE).await.ok()??,
        None => batch.payload,
    };
    work::move_to(Pool::Batches).await;
    clock.pause().await;
    if clock.is_exhausted() {
        return None;
    }
    let checksum = |batch: &Batch| batch.content_checksum(MOST_RECORDS).ok();
    clock.measure(|| Some(checksum(&Batch::only(&bytes).ok()?)? == checksum(&original)?))
}

/// The place of a batch that a replica has sent by reference.
fn in_data_object(batch: &ProduceBatch) -> Option<StoredBatch> {
    Some(StoredBatch {
        base_offset: Offset(0),
        last_offset: Offset(batch.summary.last_offset_delta.into()),
        max_timestamp: batch.summary.max_timestamp,
        appended: Millis::NONE,
        place: BatchPlace::Object {
            address: batch.address?,
            size: batch.summary.size,
            has_append_time: false,
        },
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn t_059_a_retry_is_not_compared_with_what_compaction_has_left() {
        let header = |base_offset, record_count| BatchHeader {
            base_offset,
            record_count,
            last_offset_delta: 1,
            ..BatchHeader::parse(&[2; HEADER_SIZE]).unwrap()
        };
        let stored = [header(7, 2), header(7, 1), header(7, 0), header(9, 2)];
        assert_eq!(stored.map(|header| is_whole_batch_at(&header, Offset(7))), [true, false, false, false]);
    }
}
