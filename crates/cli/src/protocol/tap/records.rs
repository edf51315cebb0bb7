//! Decodes the records of frames that have a schema. A thread of its own does this and waits for the registry, so
//! the thread that relays the frames does neither.

use crate::registry::decoder::{DecodedPart, DecodedRecord, Decoder, RecordPart};
use crate::registry::locator::{Locator, Need};
use bytes::Bytes;
use ottla_wire::batch::{self, Record};
use std::io;
use std::sync::Arc;
use tokio::sync::{OwnedSemaphorePermit, Semaphore, mpsc, oneshot};

/// The most records of one frame that are shown.
const MAX_RECORDS: usize = 100;
/// No further record of a frame is shown when those before it have this much JSON.
const MAX_JSON_BYTES: usize = 1 << 20;
/// Larger batches are skipped.
const LARGEST_BATCH_BYTES: usize = 64 << 20;
/// The most bytes of frames that wait for the thread.
const MAX_QUEUED_BYTES: usize = 128 << 20;
/// A small frame counts as this many bytes.
const SMALLEST_JOB_BYTES: usize = 4096;

/// The batches of one partition in a frame.
#[derive(Debug)]
pub(in crate::protocol) struct PartitionBatches {
    /// None if the frame has only the id of the topic, and no earlier frame had its name.
    pub(super) topic: Option<String>,
    pub(super) partition: i64,
    pub(super) batches: Bytes,
}

/// The records of a frame that have a schema.
#[derive(Debug, Default)]
pub(in crate::protocol) struct FrameRecords {
    pub(super) records: Vec<FrameRecord>,
    /// How many records after them were not looked at.
    pub(super) omitted: usize,
}

#[derive(Debug)]
pub(super) struct FrameRecord {
    pub(super) topic: Option<String>,
    pub(super) partition: i64,
    /// None in a request: the broker assigns it.
    pub(super) offset: Option<i64>,
    pub(super) decoded: DecodedRecord,
}

/// The handle of the thread, which ends when this is dropped.
pub(super) struct RecordWorker {
    jobs: mpsc::UnboundedSender<Job>,
    /// A permit for each byte that may be queued.
    space: Arc<Semaphore>,
}

struct Job {
    partitions: Vec<PartitionBatches>,
    has_offsets: bool,
    reply: oneshot::Sender<FrameRecords>,
    _space: OwnedSemaphorePermit,
}

impl RecordWorker {
    pub(super) fn start(locator: Locator) -> io::Result<RecordWorker> {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
        let (jobs, queue) = mpsc::unbounded_channel();
        std::thread::Builder::new()
            .name("records".to_owned())
            .spawn(move || runtime.block_on(work(locator, queue)))?;
        Ok(RecordWorker { jobs, space: Arc::new(Semaphore::new(MAX_QUEUED_BYTES)) })
    }

    /// Never waits. If the queue is full, the receiver is closed.
    pub(super) fn submit(
        &self,
        partitions: Vec<PartitionBatches>,
        frame_bytes: usize,
        has_offsets: bool,
    ) -> oneshot::Receiver<FrameRecords> {
        let (reply, result) = oneshot::channel();
        let bytes = u32::try_from(frame_bytes.max(SMALLEST_JOB_BYTES)).unwrap_or(u32::MAX);
        if let Ok(space) = Arc::clone(&self.space).try_acquire_many_owned(bytes) {
            let _ = self.jobs.send(Job { partitions, has_offsets, reply, _space: space });
        }
        result
    }
}

async fn work(locator: Locator, mut queue: mpsc::UnboundedReceiver<Job>) {
    let mut decoder = Decoder::new(locator, Need::Optional);
    while let Some(job) = queue.recv().await {
        // The frame may have been printed without its records.
        if !job.reply.is_closed() {
            let records = decode_frame(&mut decoder, &job).await;
            let _ = job.reply.send(records);
        }
    }
}

async fn decode_frame(decoder: &mut Decoder, job: &Job) -> FrameRecords {
    let mut found = FrameRecords::default();
    let mut json_bytes = 0;
    for PartitionBatches { topic, partition, batches } in &job.partitions {
        for batch in batch::split(batches).flatten().filter(|batch| !batch.header().is_control()) {
            let Ok(records) = batch.records(LARGEST_BATCH_BYTES) else { continue };
            for record in records.iter().map_while(Result::ok) {
                if found.records.len() == MAX_RECORDS || json_bytes > MAX_JSON_BYTES {
                    found.omitted += 1;
                    continue;
                }
                let name = topic.as_deref().unwrap_or_default();
                let key = decode(decoder, name, &record, RecordPart::Key).await;
                let value = decode(decoder, name, &record, RecordPart::Value).await;
                if key.is_none() && value.is_none() {
                    continue;
                }
                json_bytes +=
                    key.iter().chain(&value).flat_map(|part| &part.json).map(String::len).sum::<usize>();
                let offset = batch.header().base_offset.saturating_add(record.offset_delta.into());
                found.records.push(FrameRecord {
                    topic: topic.clone(),
                    partition: *partition,
                    offset: job.has_offsets.then_some(offset),
                    decoded: DecodedRecord { key, value },
                });
            }
        }
    }
    found
}

async fn decode(
    decoder: &mut Decoder,
    topic: &str,
    record: &Record<'_>,
    part: RecordPart,
) -> Option<DecodedPart> {
    let bytes = if part == RecordPart::Key { record.key } else { record.value }?;
    let header = record.headers.clone().filter(|header| header.key == part.header().as_bytes()).last();
    decoder.decode(topic, part, bytes, header.and_then(|header| header.value)).await.ok()?
}
