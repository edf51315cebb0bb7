//! Reads and appends records on the broker's own behalf.

use crate::context::Context;
use crate::fetch::reading::{PartitionRead, ReadBounds, ReadError};
use crate::host::randomness::NoRandomness;
use crate::host::stored::summary;
use crate::host::{HostError, NoRoom};
use ottla_core::catalog::TopicRef;
use ottla_core::partitions::{Isolation, Produce, ProduceBatch};
use ottla_core::transactions::TransactionCheck;
use ottla_types::{Offset, TopicPartition};
use ottla_wire::batch::{Batch, BatchBuilder, BatchError, HEADER_SIZE, NewRecord};
use ottla_wire::codec::Compression;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::{Instant, sleep};

/// The most bytes of one batch that are decompressed.
pub(super) const MAX_DECOMPRESSED: usize = 32 << 20;
/// The bytes of one read, and of a batch with several records.
const CHUNK_BYTES: usize = 256 << 10;
/// The most bytes of a record or a header besides its key and value.
const FRAMING_BYTES: usize = 36;
/// The most bytes of a record of the log besides its batch.
const LOG_RECORD_BYTES: u64 = 512;
/// The pauses before a failed read is repeated. A transient error must not cost a dead letter the copy of its record.
const READ_RETRIES: [Duration; 2] = [Duration::from_millis(50), Duration::from_millis(500)];

/// Why a writer has to start over.
#[derive(Debug, thiserror::Error)]
pub(super) enum Interruption {
    #[error(transparent)]
    Host(#[from] HostError),
    #[error(transparent)]
    NoRoom(#[from] NoRoom),
    #[error(transparent)]
    NoRandomness(#[from] NoRandomness),
    #[error(transparent)]
    Batch(#[from] BatchError),
    #[error("client responses are using all of the read memory")]
    NoMemory,
}

/// Some batches from an offset on, or from the start of the log. None at the end, or if the partition cannot be read.
pub(super) async fn read(
    ctx: &Context,
    at: TopicPartition,
    mut from: Offset,
) -> Result<Vec<Batch>, Interruption> {
    let bounds =
        ReadBounds { max_bytes: CHUNK_BYTES as u64, min_bytes: 0, isolation: Isolation::Uncommitted };
    let mut pauses = READ_RETRIES.into_iter();
    loop {
        let reads = Arc::new(vec![PartitionRead::new(at, from, bounds.max_bytes)]);
        match ctx.record_reader().read(&reads, bounds, Instant::now()).await?.0.pop() {
            Some(Ok(records)) if records.is_postponed => return Err(Interruption::NoMemory),
            Some(Ok(records)) => return Ok(records.batches().unwrap_or_default()),
            Some(Err(ReadError::OutOfRange(range))) if from < range.log_start => from = range.log_start,
            Some(Err(ReadError::Storage)) => {
                let Some(pause) = pauses.next() else { return Ok(Vec::new()) };
                sleep(pause).await;
            }
            _ => return Ok(Vec::new()),
        }
    }
}

/// Appends records to one partition.
pub(super) struct Appender<'a> {
    ctx: &'a Context,
    at: TopicPartition,
    /// The largest batch that the topic and the log accept.
    pub(super) max_bytes: usize,
}

impl Appender<'_> {
    pub(super) fn new(ctx: &Context, at: TopicPartition) -> Appender<'_> {
        let of_topic = ctx.host.settings().batch_rule(&TopicRef::Id(at.topic)).max_bytes.unsigned_abs();
        let max_bytes = of_topic.min(ctx.reader.largest_record().saturating_sub(LOG_RECORD_BYTES)) as usize;
        Appender { ctx, at, max_bytes }
    }

    pub(super) fn fits(&self, record: &NewRecord) -> bool {
        HEADER_SIZE + size(record) <= self.max_bytes
    }

    /// Returns when the records are durable, with the reason if the topic has refused any of them.
    pub(super) async fn append(&self, records: &[NewRecord<'_>]) -> Result<Option<String>, Interruption> {
        let mut refusal = records
            .iter()
            .any(|record| !self.fits(record))
            .then(|| "a record exceeds max.message.bytes".to_owned());
        let mut rest = records;
        while !rest.is_empty() {
            let mut builder = BatchBuilder::new(Compression::None);
            let mut keyless = false;
            while let Some((record, later)) = rest.split_first()
                && (builder.is_empty() || builder.size() + size(record) <= self.max_bytes.min(CHUNK_BYTES))
            {
                if self.fits(record) {
                    builder.push(record);
                    keyless |= record.key.is_none();
                }
                rest = later;
            }
            if !builder.is_empty() {
                refusal = refusal.or(self.produce(builder, keyless).await?);
            }
        }
        Ok(refusal)
    }

    async fn produce(&self, builder: BatchBuilder, keyless: bool) -> Result<Option<String>, Interruption> {
        let payload = builder.build()?;
        let summary = summary(Batch::only(&payload)?.header());
        let topic = TopicRef::Id(self.at.topic);
        let partition = self.at.partition;
        let batches = vec![ProduceBatch {
            topic,
            partition,
            keyless,
            earliest: summary.base_timestamp,
            stamped: false,
            summary,
            payload,
            address: None,
        }];
        let produce =
            Produce { transactional_id: None, check: TransactionCheck::Verify, is_internal: true, batches };
        let outcome = self.ctx.host.produce(produce).await??;
        Ok(outcome.results.into_iter().find_map(Result::err).map(|refusal| refusal.to_string()))
    }
}

/// The most bytes that a record takes in a batch.
pub(super) fn size(record: &NewRecord) -> usize {
    let pairs = record
        .headers
        .iter()
        .map(|header| [Some(header.key), header.value])
        .chain([[record.key, record.value]]);
    pairs.map(|pair| FRAMING_BYTES + pair.into_iter().flatten().map(<[u8]>::len).sum::<usize>()).sum()
}
