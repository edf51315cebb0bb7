//! Finds the records of a topic, newest or oldest first.
//!
//! Each partition is read in windows. The search always continues with the partition that may have the
//! next record, so it merges the partitions by timestamp and keeps the order of offsets within each. The caller
//! drives it step by step, and cancels it by dropping it.

mod filter;
mod order;
mod read_ahead;
mod window;

pub(crate) use filter::{RecordFilter, input_error};
pub(crate) use order::Order;

use crate::App;
use crate::decoder::RecordDecoder;
use crate::error::HttpError;
use crate::record::{RecordRow, http_error, unreadable};
use crate::request::PageRequest;
use crate::shard::records::{self, ReadError, SearchRange};
use ottla_types::debug_check;
use read_ahead::ReadAhead;
use std::collections::{BinaryHeap, VecDeque};
use std::sync::Arc;
use std::time::{Duration, Instant};
use window::WindowScan;

/// When all partitions together hold this many matches, each further window keeps only one.
const MAX_BUFFERED_ROWS: usize = 1000;
/// A step stops decoding after this long. The limit is on time because even a few bytes can be slow to decode.
const STEP_TIME: Duration = Duration::from_millis(200);

pub(crate) struct Search {
    app: Arc<App>,
    topic: String,
    pub(crate) filter: Arc<RecordFilter>,
    pub(crate) decoder: RecordDecoder,
    cursors: Vec<Cursor>,
    /// The priority and the index of each cursor that has more.
    queue: BinaryHeap<((i64, bool), usize)>,
    /// The rows of all cursors.
    buffered_rows: usize,
    unread_offsets: i64,
    read_ahead: ReadAhead,
    remaining_rows: usize,
    /// Offsets that the search covers.
    pub(crate) total: i64,
}

/// The position of a search in a partition.
struct Cursor {
    order: Order,
    unread: SearchRange,
    /// The timestamp that the search has reached.
    reached_ms: i64,
    /// The unread records from this offset on need no further download.
    downloaded_from: i64,
    /// Matches that were read and not returned yet, in order.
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
    let topic = request.param("topic");
    let ranges = records::search_ranges(&request.app.broker, topic.to_owned(), filter.from_ms).await?;
    let mut ranges = ranges.ok_or_else(|| HttpError::no_topic(topic))?;
    if let Some(partition) = request.number::<i32>("partition")? {
        ranges.retain(|range| range.partition == partition);
        if ranges.is_empty() {
            return Err(http_error(ReadError::NoPartition, topic, partition));
        }
    }
    for order in [Order::Newest, Order::Oldest] {
        let name = order.continuation_parameter();
        let not_offsets = |_| {
            HttpError::bad_request(format!("{name} must list one offset per partition, separated by dots"))
        };
        for (range, offset) in ranges.iter_mut().zip(request.text(name).split_terminator('.')) {
            order.pass(&mut range.offsets, offset.parse().map_err(not_offsets)?);
        }
    }
    if let Some(first) = request.number::<i64>("offset")? {
        let before_first = first.saturating_add(if filter.order == Order::Newest { 1 } else { -1 });
        ranges.iter_mut().for_each(|range| filter.order.pass(&mut range.offsets, before_first));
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
        let order = filter.order;
        let downloaded_from = if order == Order::Newest && request.app.broker.reader().read_cache_bytes() > 0
        {
            i64::MAX
        } else {
            0
        };
        let cursors: Vec<_> = ranges
            .into_iter()
            .map(|unread| Cursor {
                order,
                reached_ms: if order == Order::Newest { unread.newest_ms } else { i64::MIN },
                unread,
                downloaded_from,
                rows: VecDeque::new(),
            })
            .collect();
        let total = cursors.iter().map(Cursor::unread_offsets).sum();
        let open = cursors.iter().enumerate().filter(|(_, cursor)| cursor.has_more());
        let queue = open.map(|(index, cursor)| (cursor.priority(), index)).collect();
        let app = Arc::clone(&request.app);
        let decoder = request.decoder(&topic);
        Search {
            app,
            topic,
            filter: Arc::new(filter),
            decoder,
            cursors,
            queue,
            buffered_rows: 0,
            unread_offsets: total,
            read_ahead: ReadAhead::default(),
            remaining_rows: count,
            total,
        }
    }

    pub(crate) async fn step(&mut self) -> Result<Step, HttpError> {
        let Some(&(_, index)) = self.queue.peek().filter(|_| self.remaining_rows > 0) else {
            return Ok(Step::End);
        };
        let step = match self.cursors[index].rows.pop_front() {
            Some(row) => {
                self.remaining_rows -= 1;
                self.buffered_rows -= 1;
                Step::Match(Box::new(row))
            }
            None => self.read_window(index).await.map(|()| Step::Progress)?,
        };
        self.queue.pop();
        let cursor = &self.cursors[index];
        self.queue.extend(cursor.has_more().then(|| (cursor.priority(), index)));
        Ok(step)
    }

    async fn read_window(&mut self, index: usize) -> Result<(), HttpError> {
        let cursor = &self.cursors[index];
        let slot = Arc::clone(&self.app.search_slots).acquire_owned().await.map_err(unreadable)?;
        let partition = cursor.unread.partition;
        let offsets = cursor.unread.offsets.clone();
        if offsets.end <= cursor.downloaded_from {
            self.read_ahead.download(&self.app.broker, &self.topic, &mut self.cursors, index).await?;
        }
        let cursor = &mut self.cursors[index];
        let downloaded = offsets.start.max(cursor.downloaded_from)..offsets.end;
        debug_check!(!downloaded.is_empty(), "the search would not advance");
        let window = match cursor.order {
            Order::Newest => records::read_last(&self.app.broker, &self.topic, partition, downloaded).await,
            Order::Oldest => records::read_first(&self.app.broker, &self.topic, partition, downloaded).await,
        };
        let (farthest, pieces) = window.map_err(|error| http_error(error, &self.topic, partition))?;
        let mut scan = WindowScan {
            filter: Arc::clone(&self.filter),
            decoder: self.decoder.clone(),
            deadline: Instant::now() + STEP_TIME,
            is_interrupted: false,
            offsets,
            reached_ms: cursor.reached_ms,
            rows: VecDeque::new(),
            max_rows: self.remaining_rows.min(MAX_BUFFERED_ROWS.saturating_sub(self.buffered_rows)).max(1),
        };
        let scanned = tokio::task::spawn_blocking(move || {
            let _slot = slot;
            scan.run(farthest, &pieces).map(|()| scan)
        });
        let WindowScan { decoder, offsets, reached_ms, rows, .. } =
            scanned.await.map_err(unreadable)?.map_err(unreadable)?;
        self.decoder = decoder;
        self.unread_offsets -= cursor.unread_offsets();
        cursor.unread.offsets = offsets;
        self.unread_offsets += cursor.unread_offsets();
        self.buffered_rows += rows.len();
        cursor.reached_ms = reached_ms;
        cursor.rows = rows;
        Ok(())
    }

    /// The number of offsets that were looked at.
    pub(crate) fn scanned(&self) -> i64 {
        self.total - self.unread_offsets
    }

    /// Whether matches have been found that did not fit into `count`.
    pub(crate) fn has_further_matches(&self) -> bool {
        self.buffered_rows > 0
    }

    /// For each partition, the offset before or after which a later search continues; none if no record remains.
    pub(crate) fn continuation(&self) -> Option<Vec<i64>> {
        let end = |cursor: &Cursor| match cursor.order {
            Order::Newest => cursor.rows.front().map_or(cursor.unread.offsets.end, |row| row.offset + 1),
            Order::Oldest => cursor.rows.front().map_or(cursor.unread.offsets.start, |row| row.offset) - 1,
        };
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

    /// If timestamps are equal, returning a buffered match takes priority over reading more.
    fn priority(&self) -> (i64, bool) {
        let time = self.rows.front().map_or(self.reached_ms, |row| row.timestamp_ms);
        (if self.order == Order::Newest { time } else { time.saturating_neg() }, !self.rows.is_empty())
    }
}
