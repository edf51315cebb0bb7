//! Reads the bytes of stored batches: from memory directly, from the disk on a blocking thread.

mod adopted;

pub(super) use adopted::check_batch;

use bytes::Bytes;
use ottla_core::catalog::LEADER_EPOCH;
use ottla_core::partitions::{ReadPlan, Source};
use ottla_store::{LogReader, Prefetch, ReadMode, ReadRange, Urgency, WantedRead};
use ottla_types::record::{BatchPlace, Marker, RunPart, StoredBatch};
use ottla_types::{BatchSummary, Millis, Offset, ProducerEpoch, ProducerId, TimestampType};
use ottla_wire::batch::{BatchHeader, EndMarker, control_batch, patch_leader_epoch};
use std::io;
use std::time::Duration;
use tokio::task::spawn_blocking;
use tokio::time::{Instant, timeout_at};

/// How often a read is planned again because its segment or run was freed before it was read. Each time the data has
/// moved, or is deleted.
pub(crate) const MAX_REPLANS: usize = 8;

/// Up to this many bytes are read on the calling thread if that does not block.
const MOST_IN_PLACE: u64 = 2 << 20;

/// What was read of a plan.
#[derive(Debug, Default)]
pub(crate) struct StoredBatches {
    /// Whole batches in offset order; a chunk may hold several.
    pub(crate) chunks: Vec<Bytes>,
    /// Bytes of all chunks.
    pub(crate) bytes: u64,
    /// Offsets that the batches span.
    pub(crate) offsets: u64,
    /// The last offset that was read, or that is known to hold no record; none if nothing was planned.
    pub(crate) last: Option<Offset>,
}

/// Reads a plan, as clients see its batches. An empty result does not mean that there are no batches behind
/// [`StoredBatches::last`].
///
/// # Errors
/// `NotFound`: a segment or a run was freed since the plan was made. Plan again.
pub(crate) async fn read_plan(reader: &LogReader, plan: &ReadPlan) -> io::Result<StoredBatches> {
    read_plan_until(reader, plan, None).await
}

/// As [`read_plan`], but once it has a batch, it begins no access to the disk or the bucket after `until`.
pub(crate) async fn read_plan_until(
    reader: &LogReader,
    plan: &ReadPlan,
    until: Option<Instant>,
) -> io::Result<StoredBatches> {
    let in_memory: Vec<Option<Bytes>> = plan.sources.iter().map(|source| recent(reader, source)).collect();
    let blocks = in_memory.iter().any(Option::is_none) && !reader.is_driven();
    let reading = || PlanReader::new(reader.clone(), plan);
    if !blocks {
        return reading().all(&in_memory, ReadMode::Blocking);
    }
    // Switching to another thread and back can take as long as a copy out of the page cache.
    if plan.most <= MOST_IN_PLACE {
        match reading().all(&in_memory, ReadMode::NonBlocking) {
            Err(error) if error.kind() == io::ErrorKind::WouldBlock => {}
            other => return other,
        }
    }
    let reading = PlanReader { until, ..reading() };
    spawn_blocking(move || reading.all(&in_memory, ReadMode::Blocking)).await.map_err(io::Error::other)?
}

/// The batch of a source that may hold the first record with this timestamp or a later one; none if no batch of it
/// does.
///
/// # Errors
/// As [`read_plan`].
pub(crate) async fn find_time(reader: &LogReader, source: Source, time: Millis) -> io::Result<Option<Bytes>> {
    if let Some(bytes) = recent(reader, &source) {
        return Ok(Some(bytes));
    }
    let driven = reader.is_driven();
    let reader = reader.clone();
    let find = move || match source {
        Source::Batch(batch) => Ok(read_batches(&reader, &[&batch], ReadMode::Blocking)?.pop()),
        Source::Part { part, from, to } if part.adopted().is_some() => {
            adopted::find_time(&reader, &part, time, from, to)
        }
        Source::Part { part, from, to } => {
            let found = reader.runs().find_time(&part, time, from, to)?;
            Ok(found.map(|batch| batch.bytes))
        }
    };
    if driven { find() } else { spawn_blocking(find).await.map_err(io::Error::other)? }
}

/// Starts to download from the bucket, and waits at most `patience` for the urgent items.
pub(crate) async fn prefetch(
    reader: &LogReader,
    wanted: &[WantedRead],
    urgency: Urgency,
    patience: Duration,
) -> Prefetch {
    let deadline = Instant::now() + patience;
    let mut prefetch = reader.prefetch(wanted, urgency);
    // Once for directories, and once for the batches that they point to.
    for _ in 0..2 {
        if prefetch.is_pending() {
            // The next call shows what has arrived in time.
            let _ = timeout_at(deadline, prefetch.wait()).await;
            prefetch = reader.prefetch(wanted, urgency);
        }
    }
    prefetch
}

/// Downloads all items, in as many rounds as they need. A read asks the bucket itself for what is still missing.
pub(crate) async fn prefetch_all(reader: &LogReader, wanted: &[WantedRead]) -> Prefetch {
    const PATIENCE: Duration = Duration::from_secs(5);
    let deadline = Instant::now() + PATIENCE;
    let urgency = Urgency { now: wanted.len(), soon: wanted.len() };
    let mut ready_before = 0;
    loop {
        let done =
            prefetch(reader, wanted, urgency, deadline.saturating_duration_since(Instant::now())).await;
        let ready = done.ready.iter().flatten().count();
        // Downloads that fail at once would otherwise be repeated until the deadline.
        if !done.is_pending() || ready <= ready_before || Instant::now() >= deadline {
            return done;
        }
        ready_before = ready;
    }
}

/// What has to be downloaded to read a source.
pub(crate) fn wanted_read(source: &Source) -> WantedRead {
    match *source {
        Source::Batch(batch) => WantedRead::Batch(batch),
        Source::Part { part, from, to } => WantedRead::Offsets(part, from..to),
    }
}

/// Reads a plan, source after source.
struct PlanReader {
    reader: LogReader,
    sources: Vec<Source>,
    following: Option<BatchPlace>,
    max_bytes: u64,
    first_whole: bool,
    until: Option<Instant>,
    stored: StoredBatches,
}

impl PlanReader {
    fn new(reader: LogReader, plan: &ReadPlan) -> PlanReader {
        let ReadPlan { max_bytes, first_whole, .. } = *plan;
        PlanReader {
            reader,
            sources: plan.sources.clone(),
            following: plan.following,
            max_bytes,
            first_whole,
            until: None,
            stored: StoredBatches::default(),
        }
    }

    /// Reads the sources that are not in memory. Blocks, or fails with `WouldBlock` under [`ReadMode::NonBlocking`].
    fn all(mut self, in_memory: &[Option<Bytes>], mode: ReadMode) -> io::Result<StoredBatches> {
        let sources = std::mem::take(&mut self.sources);
        let missing = sources.iter().zip(in_memory).filter_map(|pair| match pair {
            (Source::Batch(batch), None) => Some(batch),
            _ => None,
        });
        let missing: Vec<_> = missing.collect();
        let mut missing = &missing[..];
        let mut read = Vec::new().into_iter();
        // An error drops everything: a segment that was freed during the read may have been read in part.
        for (source, found) in sources.iter().zip(in_memory) {
            let needs_access = found.is_none() && (matches!(source, Source::Part { .. }) || read.len() == 0);
            if needs_access && self.is_late() {
                return Ok(self.stored);
            }
            let more = match source {
                Source::Batch(batch) => {
                    if needs_access {
                        read = self.next_round(&mut missing, mode)?.into_iter();
                    }
                    let bytes = found.clone().or_else(|| read.next()).ok_or(io::ErrorKind::InvalidData)?;
                    self.push(bytes, batch.base_offset, batch.last_offset)
                }
                Source::Part { part, from, to } if part.adopted().is_some() => {
                    self.adopted_part(part, *from, *to, mode)?
                }
                Source::Part { part, from, to } => self.part(part, *from, *to, mode)?,
            };
            if !more {
                break;
            }
        }
        if let Some(BatchPlace::Log { position, size }) = self.following {
            self.reader.read_ahead(position, size as usize);
        }
        Ok(self.stored)
    }

    /// Takes batches from the front of `missing`, and reads them: all, unless the time is limited.
    fn next_round(&self, missing: &mut &[&StoredBatch], mode: ReadMode) -> io::Result<Vec<Bytes>> {
        let count = if self.until.is_some() { self.reader.first_round(missing) } else { missing.len() };
        let round = missing.split_off(..count).unwrap_or_default();
        read_batches(&self.reader, round, mode)
    }

    fn is_late(&self) -> bool {
        self.stored.bytes > 0 && self.until.is_some_and(|until| Instant::now() >= until)
    }

    fn left(&self) -> u64 {
        self.max_bytes.saturating_sub(self.stored.bytes)
    }

    fn must(&self) -> bool {
        self.first_whole && self.stored.chunks.is_empty()
    }

    /// Adds bytes if they fit. False if nothing more can follow.
    fn push(&mut self, bytes: Bytes, first: Offset, last: Offset) -> bool {
        if bytes.len() as u64 > self.left() && !self.must() {
            return false;
        }
        self.stored.bytes += bytes.len() as u64;
        self.stored.offsets += u64::try_from(last.0 - first.0 + 1).unwrap_or(0);
        self.stored.last = Some(last);
        self.stored.chunks.push(bytes);
        true
    }

    /// Reads as much of a part as fits. False if the part holds more.
    fn part(&mut self, part: &RunPart, from: Offset, to: Offset, mode: ReadMode) -> io::Result<bool> {
        let max_bytes = usize::try_from(self.left()).unwrap_or(usize::MAX);
        let wanted = ReadRange { from, to, max_bytes, first_whole: self.must() };
        let slice = self.reader.runs().read_with(part, wanted, mode)?;
        if !slice.bytes.is_empty() {
            self.push(slice.bytes, slice.first, slice.last);
        }
        if slice.complete {
            self.stored.last = Some(part.last_offset.min(to.plus(-1)));
        }
        Ok(slice.complete)
    }
}

fn recent(reader: &LogReader, source: &Source) -> Option<Bytes> {
    let Source::Batch(batch) = source else { return None };
    let newest = match batch.place {
        BatchPlace::Log { position, size } => reader.recent(position, size as usize),
        BatchPlace::Marker(marker) => marker_bytes(&marker, batch.base_offset.0),
        BatchPlace::Object { .. } => {
            read_objects(reader, &[batch], ReadMode::NonBlocking).unwrap_or_default().pop()
        }
    };
    newest.or_else(|| reader.prefetched(batch, LEADER_EPOCH))
}

/// The bytes of each batch as clients see it, wherever it is stored.
fn read_batches(reader: &LogReader, batches: &[&StoredBatch], mode: ReadMode) -> io::Result<Vec<Bytes>> {
    let all = read_unchecked(reader, batches, mode)?;
    adopted::check_not_punched(reader, batches, &all)?;
    Ok(all)
}

/// Like [`read_batches`], for a job that has pinned the batches.
pub(super) fn read_unchecked(
    reader: &LogReader,
    batches: &[&StoredBatch],
    mode: ReadMode,
) -> io::Result<Vec<Bytes>> {
    let range = |batch: &&StoredBatch| match batch.place {
        BatchPlace::Log { position, size } => Some((position, size as usize)),
        BatchPlace::Object { .. } | BatchPlace::Marker(_) => None,
    };
    let mut in_objects = read_objects(reader, batches, mode)?.into_iter();
    let mut in_log =
        reader.read_all_with(&batches.iter().filter_map(range).collect::<Vec<_>>(), mode)?.into_iter();
    let bytes = |batch: &&StoredBatch| match batch.place {
        BatchPlace::Log { .. } => in_log.next(),
        BatchPlace::Object { .. } => in_objects.next(),
        BatchPlace::Marker(marker) => marker_bytes(&marker, batch.base_offset.0),
    };
    batches.iter().map(bytes).collect::<Option<_>>().ok_or_else(|| io::ErrorKind::InvalidData.into())
}

/// The bytes of those of the batches that are in data objects.
pub(crate) fn read_objects(
    reader: &LogReader,
    batches: &[&StoredBatch],
    mode: ReadMode,
) -> io::Result<Vec<Bytes>> {
    reader.read_objects(batches, LEADER_EPOCH, mode)
}

/// The control batch of a transaction marker, as clients see it.
pub(crate) fn marker_bytes(marker: &Marker, offset: i64) -> Option<Bytes> {
    let end = EndMarker {
        commit: marker.commit,
        producer_id: marker.producer_id.0,
        producer_epoch: marker.producer_epoch.0,
        coordinator_epoch: marker.coordinator_epoch,
    };
    let mut batch = control_batch(&end, offset, marker.at.0).ok()?.to_vec();
    patch_leader_epoch(&mut batch, LEADER_EPOCH);
    Some(batch.into())
}

/// What the core needs to know of a batch that is produced.
pub(crate) fn summary(header: &BatchHeader) -> BatchSummary {
    BatchSummary {
        size: u32::try_from(header.size()).unwrap_or(u32::MAX),
        last_offset_delta: header.last_offset_delta,
        record_count: header.record_count,
        base_timestamp: Millis(header.base_timestamp),
        max_timestamp: Millis(header.max_timestamp),
        timestamp_type: TimestampType::CreateTime,
        producer_id: ProducerId(header.producer_id),
        producer_epoch: ProducerEpoch(header.producer_epoch),
        base_sequence: header.base_sequence,
        transactional: header.is_transactional(),
        control: header.is_control(),
    }
}
