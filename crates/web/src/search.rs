//! Finds the records of a topic, newest first.
//!
//! Each partition is read backwards in windows. The search always continues with the partition that may have the
//! newest record, so it merges the partitions by timestamp and keeps the order of offsets within each. The caller
//! drives it step by step, and cancels it by dropping it.

mod filter;
mod read_ahead;

pub(crate) use filter::RecordFilter;

use crate::App;
use crate::decoder::RecordDecoder;
use crate::error::HttpError;
use crate::record::{DEFAULT_SHOWN, MAX_DECOMPRESSED, RecordRow, http_error, offset_of, unreadable};
use crate::request::PageRequest;
use crate::shard::records::{self, ReadError, RecordRange, SearchRange};
use ottla_types::debug_check;
use ottla_wire::batch::{Batch, BatchError, split};
use read_ahead::ReadAhead;
use std::collections::VecDeque;
use std::ops::Range;
use std::sync::Arc;
use std::time::{Duration, Instant};

/// When all partitions together hold this many matches, each further window keeps only one.
const MAX_BUFFERED_ROWS: usize = 1000;
/// The most records of a batch that one step decodes. The next step reads the batch again.
const MAX_CANDIDATES: usize = 16_384;
/// A step decodes no further record after this time. A few bytes may take long to decode.
const STEP_TIME: Duration = Duration::from_millis(200);

pub(crate) struct Search {
    app: Arc<App>,
    topic: String,
    filter: Arc<RecordFilter>,
    pub(crate) decoder: RecordDecoder,
    cursors: Vec<Cursor>,
    read_ahead: ReadAhead,
    remaining_rows: usize,
    /// Offsets that the search covers.
    pub(crate) total: i64,
}

/// The position of a search in a partition.
struct Cursor {
    unread: SearchRange,
    /// The unread records from this offset on need no further download.
    downloaded_from: i64,
    /// Matches that were read and not returned yet, newest first.
    rows: VecDeque<RecordRow>,
}

pub(crate) enum Step {
    Match(Box<RecordRow>),
    /// A window was read.
    Progress,
    End,
}

/// The offsets of each partition that the query of a request asks for.
pub(crate) async fn requested_ranges(
    request: &PageRequest,
    filter: &RecordFilter,
) -> Result<Vec<SearchRange>, HttpError> {
    let topic = request.path_param("topic");
    let ranges = records::search_ranges(&request.app.broker, topic.to_owned(), filter.from_ms).await?;
    let mut ranges = ranges.ok_or_else(|| HttpError::no_topic(topic))?;
    if let Some(partition) = request.number::<i32>("partition")? {
        ranges.retain(|range| range.partition == partition);
        if ranges.is_empty() {
            return Err(http_error(ReadError::NoPartition, topic, partition));
        }
    }
    for (range, end) in ranges.iter_mut().zip(request.text("before").split_terminator('.')) {
        let not_offsets =
            |_| HttpError::bad_request("before must list one offset per partition, separated by dots");
        range.offsets.end = end.parse::<i64>().map_err(not_offsets)?.clamp(0, range.offsets.end);
    }
    Ok(ranges)
}

impl Search {
    /// A search for at most `count` records in `ranges`, which has an entry for each partition.
    pub(crate) fn new(
        request: &PageRequest,
        topic: String,
        filter: RecordFilter,
        ranges: Vec<SearchRange>,
        count: usize,
    ) -> Search {
        let downloaded_from = if request.app.broker.reader().read_cache_bytes() > 0 { i64::MAX } else { 0 };
        let cursors: Vec<_> = ranges
            .into_iter()
            .map(|unread| Cursor { unread, downloaded_from, rows: VecDeque::new() })
            .collect();
        let total = cursors.iter().map(Cursor::unread_offsets).sum();
        let app = Arc::clone(&request.app);
        let decoder = request.decoder(&topic);
        Search {
            app,
            topic,
            filter: Arc::new(filter),
            decoder,
            cursors,
            read_ahead: ReadAhead::default(),
            remaining_rows: count,
            total,
        }
    }

    pub(crate) async fn step(&mut self) -> Result<Step, HttpError> {
        let buffered: usize = self.cursors.iter().map(|cursor| cursor.rows.len()).sum();
        let open = self.cursors.iter_mut().enumerate().filter(|(_, cursor)| cursor.has_more());
        let Some((index, cursor)) =
            open.max_by_key(|(_, cursor)| cursor.priority()).filter(|_| self.remaining_rows > 0)
        else {
            return Ok(Step::End);
        };
        if let Some(row) = cursor.rows.pop_front() {
            self.remaining_rows -= 1;
            return Ok(Step::Match(Box::new(row)));
        }
        let slot = Arc::clone(&self.app.search_slots).acquire_owned().await.map_err(unreadable)?;
        let partition = cursor.unread.partition;
        let offsets = cursor.unread.offsets.clone();
        if offsets.end <= cursor.downloaded_from {
            self.read_ahead.download(&self.app.broker, &self.topic, &mut self.cursors, index).await?;
        }
        let cursor = &mut self.cursors[index];
        let downloaded = offsets.start.max(cursor.downloaded_from)..offsets.end;
        debug_check!(!downloaded.is_empty(), "the search would not advance");
        let window = records::read_last(&self.app.broker, &self.topic, partition, downloaded).await;
        let (from, pieces) = window.map_err(|error| http_error(error, &self.topic, partition))?;
        let mut scan = WindowScan {
            filter: Arc::clone(&self.filter),
            decoder: self.decoder.clone(),
            deadline: Instant::now() + STEP_TIME,
            is_interrupted: false,
            offsets,
            oldest_ms: cursor.unread.newest_ms,
            rows: VecDeque::new(),
            max_rows: self.remaining_rows.min(MAX_BUFFERED_ROWS.saturating_sub(buffered)).max(1),
        };
        let scanned = tokio::task::spawn_blocking(move || {
            let _slot = slot;
            scan.run(from, &pieces).map(|()| scan)
        });
        let WindowScan { decoder, offsets, oldest_ms, rows, .. } =
            scanned.await.map_err(unreadable)?.map_err(unreadable)?;
        self.decoder = decoder;
        cursor.unread = SearchRange { partition, offsets, newest_ms: oldest_ms };
        cursor.rows = rows;
        Ok(Step::Progress)
    }

    /// The number of offsets that were looked at.
    pub(crate) fn scanned(&self) -> i64 {
        self.total - self.cursors.iter().map(Cursor::unread_offsets).sum::<i64>()
    }

    /// For each partition, the offset before which a later search continues; none if no record remains.
    pub(crate) fn continuation(&self) -> Option<Vec<i64>> {
        let end =
            |cursor: &Cursor| cursor.rows.front().map_or(cursor.unread.offsets.end, |row| row.offset + 1);
        self.cursors.iter().any(Cursor::has_more).then(|| self.cursors.iter().map(end).collect())
    }
}

impl Cursor {
    fn unread_offsets(&self) -> i64 {
        (self.unread.offsets.end - self.unread.offsets.start).max(0)
    }

    fn has_more(&self) -> bool {
        !self.rows.is_empty() || !self.unread.offsets.is_empty()
    }

    /// At equal times a match comes before a read.
    fn priority(&self) -> (i64, bool) {
        self.rows.front().map_or((self.unread.newest_ms, false), |row| (row.timestamp_ms, true))
    }
}

/// Matches the batches of a window from the last to the first.
struct WindowScan {
    filter: Arc<RecordFilter>,
    decoder: RecordDecoder,
    deadline: Instant,
    /// Whether the scan has stopped within a batch.
    is_interrupted: bool,
    /// The offsets that were not looked at yet.
    offsets: Range<i64>,
    /// The timestamp at which the scan stands.
    oldest_ms: i64,
    rows: VecDeque<RecordRow>,
    max_rows: usize,
}

impl WindowScan {
    /// `pieces` hold all batches from the offset `from` on.
    fn run(&mut self, from: i64, pieces: &[RecordRange]) -> Result<(), BatchError> {
        let mut decompressed = 0;
        for piece in pieces.iter().rev() {
            self.offsets.start = self.offsets.start.max(piece.start);
            let batches: Vec<Batch> = piece.chunks.iter().flat_map(split).collect::<Result<_, _>>()?;
            for batch in batches.iter().rev() {
                let header = batch.header();
                if header.base_offset >= self.offsets.end {
                    continue;
                }
                decompressed += self.add_matches(piece, batch).unwrap_or_else(|error| {
                    let offset = header.base_offset;
                    self.rows.push_back(RecordRow {
                        offset,
                        ..RecordRow::broken(piece, Some(header), error.to_string())
                    });
                    MAX_DECOMPRESSED
                });
                if let Some(last) = self.rows.get(self.max_rows - 1) {
                    self.offsets.end = last.offset;
                    self.oldest_ms = last.timestamp_ms;
                    return Ok(());
                }
                if self.is_interrupted {
                    return Ok(());
                }
                self.offsets.end = header.base_offset;
                self.oldest_ms = header.max_timestamp;
                if decompressed >= MAX_DECOMPRESSED {
                    return Ok(());
                }
            }
        }
        self.offsets.end = self.offsets.end.min(from);
        Ok(())
    }

    /// Adds the last matches of a batch, as many as fit. Returns the size of its records.
    fn add_matches(&mut self, piece: &RecordRange, batch: &Batch) -> Result<usize, BatchError> {
        let header = batch.header();
        let set = batch.records(MAX_DECOMPRESSED)?;
        let mut candidates = VecDeque::new();
        for record in set.iter() {
            let record = record?;
            if self.offsets.contains(&offset_of(header, &record)) && self.filter.is_candidate(header, &record)
            {
                candidates.truncate(MAX_CANDIDATES - 1);
                candidates.push_front(record);
            }
        }
        self.is_interrupted = candidates.len() == MAX_CANDIDATES;
        for record in &candidates {
            if self.filter.matches(record, &mut self.decoder) {
                let row = RecordRow::new(piece, header, record, DEFAULT_SHOWN);
                self.rows.push_back(row.decoded(record, &mut self.decoder, DEFAULT_SHOWN));
            }
            self.offsets.end = offset_of(header, record);
            self.oldest_ms = header.timestamp(record.timestamp_delta);
            if self.rows.len() >= self.max_rows || Instant::now() >= self.deadline {
                self.is_interrupted = true;
                break;
            }
        }
        Ok(set.body().len())
    }
}
