//! The records of a partition: keys, values, headers, markers, and the outcome of their transactions.

use crate::decoder::RecordDecoder;
use crate::error::HttpError;
use crate::format::moment;
use crate::layout::Layout;
use crate::record::{DEFAULT_SHOWN, MAX_DECOMPRESSED, RecordRow, http_error, offset_of};
use crate::request::PageRequest;
use crate::shard::records::{self, ReadError, RecordQuery, RecordRange, WINDOW_BYTES};
use askama::Template;
use ottla_wire::batch::{Batch, BatchError, BatchHeader, RecordSet, split};
use serde::Serialize;
use std::ops::Range;
use std::time::{Duration, Instant};

/// Rows that are shown by default, and at most.
const DEFAULT_ROWS: usize = 50;
const MAX_ROWS: usize = 500;
/// Bytes of batches that are read for a page.
const MAX_BYTES: u64 = 1 << 20;
/// The most bytes of keys, and of values, that a page shows.
const MAX_SHOWN: usize = 4 << 20;
/// A page ends early when decoding its records has taken this long.
const MAX_TIME: Duration = Duration::from_secs(10);

/// Records of a partition.
#[derive(Template, Serialize)]
#[template(path = "records.html")]
pub(crate) struct RecordsPage {
    #[serde(skip)]
    layout: Layout,
    topic: String,
    partition: i32,
    start: i64,
    last_stable_offset: i64,
    high_watermark: i64,
    /// The first offset to show.
    offset: i64,
    count: usize,
    records: Vec<RecordRow>,
    /// The first offset of the next page; the high watermark after the last record.
    next_offset: i64,
}

pub(crate) async fn records(request: PageRequest) -> Result<RecordsPage, HttpError> {
    let topic = request.path_param("topic").to_owned();
    let partition = request.path_param("partition");
    let partition: i32 = partition
        .parse()
        .map_err(|_| HttpError::not_found(format!("{partition:?} is not a partition number")))?;
    let count = request.number::<usize>("count")?.unwrap_or(DEFAULT_ROWS).clamp(1, MAX_ROWS);
    let shown = request.number::<usize>("bytes")?.unwrap_or(DEFAULT_SHOWN).clamp(1, MAX_SHOWN / count);
    let offset = match request.number("offset")? {
        Some(offset) => offset,
        None => {
            start_before(&request, partition, request.number("before")?.unwrap_or(i64::MAX), count).await?
        }
    };
    let query = RecordQuery { topic: topic.clone(), partition, offset, end: None, max_bytes: MAX_BYTES };
    let range = records::read(&request.app.broker, query).await;
    let range = range.map_err(|error| http_error(error, &topic, partition))?;
    let decoder = request.decoder(&topic);
    let read = move || {
        let deadline = Instant::now() + MAX_TIME;
        let rows = Rows { range: &range, count, shown, decoder, deadline, rows: Vec::new() }.read();
        (rows, range)
    };
    let (records, range) = request.app.in_background(read).await?;
    let next_offset = records.last().map_or(range.high_watermark, |row| row.offset + 1);
    Ok(RecordsPage {
        layout: request.layout(format!("Topic {topic}, partition {partition}"), "Topics"),
        topic,
        partition,
        start: range.start,
        last_stable_offset: range.last_stable_offset,
        high_watermark: range.high_watermark,
        offset: range.offset,
        count,
        records,
        next_offset,
    })
}

/// The offset from which `count` records precede `end`. Compaction leaves gaps, so the batches must be read.
async fn start_before(
    request: &PageRequest,
    partition: i32,
    end: i64,
    count: usize,
) -> Result<i64, HttpError> {
    let topic = request.path_param("topic");
    let broker = &request.app.broker;
    let failed = |error| http_error(error, topic, partition);
    let ranges = records::search_ranges(broker, topic.to_owned(), None).await?.unwrap_or_default();
    let own = ranges.into_iter().find(|range| range.partition == partition);
    let all = own.ok_or_else(|| failed(ReadError::NoPartition))?.offsets;
    let mut unread = all.start..end.min(all.end);
    let mut remaining = count;
    let mut bytes = 0;
    // The page itself would end after this many bytes, and must reach `end`.
    while !unread.is_empty() && bytes + 2 * WINDOW_BYTES <= MAX_BYTES {
        let (from, pieces) =
            records::read_last(broker, topic, partition, unread.clone()).await.map_err(failed)?;
        bytes += pieces.iter().flat_map(|piece| &piece.chunks).map(|chunk| chunk.len() as u64).sum::<u64>();
        let window = from..unread.end;
        let offsets = request.app.in_background(move || last_offsets(&pieces, &window, remaining)).await?;
        if let Some(first) = offsets.get(remaining - 1) {
            return Ok(*first);
        }
        remaining -= offsets.len();
        unread.end = from;
    }
    Ok(unread.end)
}

/// The offsets of the last `count` records in a window, the last one first. An unreadable batch is one row.
fn last_offsets(pieces: &[RecordRange], window: &Range<i64>, count: usize) -> Vec<i64> {
    let batches =
        Vec::from_iter(pieces.iter().flat_map(|piece| &piece.chunks).flat_map(split).map_while(Result::ok));
    let of_batch = |batch: &Batch| {
        let header = batch.header();
        batch.records(MAX_DECOMPRESSED).map_or_else(
            |_| vec![header.base_offset],
            |set| set.iter().map_while(Result::ok).map(|record| offset_of(header, &record)).collect(),
        )
    };
    let offsets = batches.iter().rev().flat_map(|batch| of_batch(batch).into_iter().rev());
    offsets.filter(|offset| window.contains(offset)).take(count).collect()
}

/// Builds the rows of a page from the batches that were read.
struct Rows<'a> {
    range: &'a RecordRange,
    /// The most rows.
    count: usize,
    /// The most bytes of a key or value.
    shown: usize,
    decoder: RecordDecoder,
    deadline: Instant,
    rows: Vec<RecordRow>,
}

impl Rows<'_> {
    /// Reads batches until there are enough rows.
    fn read(mut self) -> Vec<RecordRow> {
        let mut remaining = MAX_DECOMPRESSED;
        for batch in self.range.chunks.iter().flat_map(split) {
            if self.is_full() {
                break;
            }
            let batch = match batch {
                Ok(batch) => batch,
                Err(error) => {
                    self.rows.push(RecordRow::broken(self.range, None, error.to_string()));
                    break;
                }
            };
            let added = match batch.records(remaining) {
                // The next page starts with this batch, so it may fit there.
                Err(_) if remaining < MAX_DECOMPRESSED => break,
                Err(error) => Err(error),
                Ok(set) => {
                    remaining = remaining.saturating_sub(set.body().len());
                    self.add(batch.header(), &set)
                }
            };
            if let Err(error) = added {
                self.rows.push(RecordRow::broken(self.range, Some(batch.header()), error.to_string()));
            }
        }
        self.rows
    }

    /// Adds the records of a batch from the page's first offset on.
    fn add(&mut self, header: &BatchHeader, set: &RecordSet) -> Result<(), BatchError> {
        for record in set.iter() {
            let record = record?;
            let offset = offset_of(header, &record);
            if offset >= self.range.offset && !self.is_full() {
                let row = RecordRow::new(self.range, header, &record, self.shown);
                self.rows.push(row.decoded(&record, &mut self.decoder, self.shown));
            }
        }
        Ok(())
    }

    fn is_full(&self) -> bool {
        self.rows.len() >= self.count || !self.rows.is_empty() && Instant::now() >= self.deadline
    }
}
