//! Matches the batches of one window of a partition, in the order of the search.

use super::{Order, RecordFilter};
use crate::decoder::RecordDecoder;
use crate::record::{DEFAULT_SHOWN, MAX_DECOMPRESSED, RecordRow, offset_of};
use crate::shard::records::RecordRange;
use ottla_wire::batch::{Batch, BatchError, split};
use std::collections::VecDeque;
use std::ops::Range;
use std::sync::Arc;
use std::time::Instant;

/// The maximum number of records that one step decodes from a batch. The next step reads the batch again.
const MAX_CANDIDATES: usize = 16_384;

pub(super) struct WindowScan {
    pub(super) filter: Arc<RecordFilter>,
    pub(super) decoder: RecordDecoder,
    pub(super) deadline: Instant,
    /// Whether the scan has stopped within a batch.
    pub(super) is_interrupted: bool,
    /// The offsets that were not looked at yet.
    pub(super) offsets: Range<i64>,
    /// The timestamp that the scan has reached.
    pub(super) reached_ms: i64,
    pub(super) rows: VecDeque<RecordRow>,
    pub(super) max_rows: usize,
}

impl WindowScan {
    /// `pieces` hold all unread batches as far as the offset `farthest`.
    pub(super) fn run(&mut self, farthest: i64, pieces: &[RecordRange]) -> Result<(), BatchError> {
        let order = self.filter.order;
        let mut batches = Vec::new();
        for piece in pieces {
            self.offsets.start = self.offsets.start.max(piece.start);
            for batch in piece.chunks.iter().flat_map(split) {
                batches.push((piece, batch?));
            }
        }
        if order == Order::Newest {
            batches.reverse();
        }
        let mut decompressed = 0;
        for (piece, batch) in &batches {
            let header = batch.header();
            if header.base_offset >= self.offsets.end || header.last_offset() < self.offsets.start {
                continue;
            }
            let offset = if order == Order::Newest { header.base_offset } else { header.last_offset() };
            decompressed += self.add_matches(piece, batch).unwrap_or_else(|error| {
                self.rows.push_back(RecordRow {
                    offset,
                    ..RecordRow::broken(piece, Some(header), error.to_string())
                });
                MAX_DECOMPRESSED
            });
            if self.is_interrupted {
                return Ok(());
            }
            order.pass(&mut self.offsets, offset);
            self.reached_ms = header.max_timestamp;
            if decompressed >= MAX_DECOMPRESSED {
                return Ok(());
            }
        }
        order.pass(&mut self.offsets, farthest);
        Ok(())
    }

    /// Adds the next matches of a batch, as many as fit. Returns the size of its records.
    fn add_matches(&mut self, piece: &RecordRange, batch: &Batch) -> Result<usize, BatchError> {
        let order = self.filter.order;
        let header = batch.header();
        let set = batch.records(MAX_DECOMPRESSED)?;
        let mut candidates = VecDeque::new();
        for record in set.iter() {
            let record = record?;
            if self.offsets.contains(&offset_of(header, &record)) && self.filter.is_candidate(header, &record)
            {
                match order {
                    Order::Newest => candidates.push_front(record),
                    Order::Oldest => candidates.push_back(record),
                }
                candidates.truncate(MAX_CANDIDATES);
            }
        }
        self.is_interrupted = candidates.len() == MAX_CANDIDATES;
        for record in &candidates {
            if self.filter.matches(record, &mut self.decoder) {
                let mut row = RecordRow::new(piece, header, record, DEFAULT_SHOWN);
                row.columns = self.filter.cells(record, &mut self.decoder);
                self.rows.push_back(row.decoded(record, &mut self.decoder, DEFAULT_SHOWN));
            }
            order.pass(&mut self.offsets, offset_of(header, record));
            self.reached_ms = header.timestamp(record.timestamp_delta);
            if self.rows.len() >= self.max_rows || Instant::now() >= self.deadline {
                self.is_interrupted = true;
                break;
            }
        }
        Ok(set.body().len())
    }
}
