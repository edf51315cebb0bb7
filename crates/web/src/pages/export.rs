//! All committed records that a search finds, as a file: partition by partition, each in the order of its offsets.
//!
//! The file is streamed, so its size is not limited. A failure ends the response with an error, and the browser then
//! reports a failed download instead of keeping a file that only looks complete.

mod formats;
mod workbook;

use crate::App;
use crate::decoder::RecordDecoder;
use crate::error::HttpError;
use crate::record::{MAX_DECOMPRESSED, http_error, offset_of, unreadable};
use crate::request::PageRequest;
use crate::respond::with_type;
use crate::search::{RecordFilter, requested_ranges};
use crate::shard::records::{self, RecordQuery, RecordRange, SearchRange};
use axum::body::Body;
use axum::http::header;
use axum::response::Response;
use formats::{Entry, Writer};
use futures_util::{TryStreamExt, stream};
use ottla_wire::batch::{Batch, split};
use std::collections::VecDeque;
use std::sync::Arc;
use std::time::{Duration, Instant};

/// The bytes of batches that one step reads.
const READ_BYTES: u64 = 1 << 20;
/// A step ends after the record with which it has written this much, or has taken this long.
const STEP_BYTES: usize = 4 << 20;
const STEP_TIME: Duration = Duration::from_millis(200);

struct Export {
    topic: String,
    writer: Writer,
    filter: RecordFilter,
    decoder: RecordDecoder,
    /// The remaining ranges.
    ranges: VecDeque<SearchRange>,
}

pub(crate) async fn export(request: PageRequest) -> Result<Response, HttpError> {
    let extension = request.query_param("format").unwrap_or("jsonl");
    let (writer, content_type) = Writer::new(extension)?;
    let topic = request.path_param("topic").to_owned();
    let filter = RecordFilter::of(&request)?;
    let ranges = requested_ranges(&request, &filter).await?.into();
    let disposition =
        [(header::CONTENT_DISPOSITION, format!("attachment; filename=\"{topic}.{extension}\""))];
    let export = Export { decoder: request.decoder(&topic), topic, writer, filter, ranges };
    let steps = stream::try_unfold(Some(export), move |export| step(Arc::clone(&request.app), export));
    let body = steps.map_err(|error| {
        tracing::warn!("an export from the console failed: {}", error.error);
        std::io::Error::other(error.error)
    });
    Ok(with_type(content_type, (disposition, Body::from_stream(body))))
}

/// The next part of the file, which may be empty, and the export unless that part is the last.
async fn step(app: Arc<App>, export: Option<Export>) -> Result<Option<(Vec<u8>, Option<Export>)>, HttpError> {
    let Some(mut export) = export else { return Ok(None) };
    while export.ranges.pop_front_if(|range| range.offsets.is_empty()).is_some() {}
    let Some(SearchRange { partition, offsets, .. }) = export.ranges.front() else {
        return app.in_background(move || Ok(Some((export.writer.take(true)?, None)))).await?;
    };
    let query = RecordQuery {
        topic: export.topic.clone(),
        partition: *partition,
        offset: offsets.start,
        end: Some(offsets.end),
        max_bytes: READ_BYTES,
    };
    let piece = records::read(&app.broker, query).await;
    let piece = piece.map_err(|error| http_error(error, &export.topic, *partition))?;
    app.in_background(move || Ok(Some((export.write(&piece)?, Some(export))))).await?
}

impl Export {
    /// Writes the matches at the start of the first range, and moves that start past them.
    fn write(&mut self, piece: &RecordRange) -> Result<Vec<u8>, HttpError> {
        let batches: Vec<Batch> =
            piece.chunks.iter().flat_map(split).collect::<Result<_, _>>().map_err(unreadable)?;
        let wanted = piece.offset..self.ranges[0].offsets.end;
        let deadline = Instant::now() + STEP_TIME;
        let mut next =
            batches.last().map_or(wanted.end, |last| last.header().last_offset().max(wanted.start) + 1);
        'batches: for batch in batches.iter().filter(|batch| piece.is_visible(batch.header())) {
            let header = batch.header();
            let set = batch.records(MAX_DECOMPRESSED).map_err(unreadable)?;
            for record in set.iter() {
                let record = record.map_err(unreadable)?;
                let offset = offset_of(header, &record);
                if !wanted.contains(&offset) {
                    continue;
                }
                if self.filter.is_candidate(header, &record)
                    && self.filter.matches(&record, &mut self.decoder)
                {
                    let timestamp_ms = header.timestamp(record.timestamp_delta);
                    let entry = Entry {
                        topic: &self.topic,
                        partition: piece.partition,
                        offset,
                        timestamp_ms,
                        record: &record,
                    };
                    self.writer.add(&entry, &mut self.decoder)?;
                }
                if self.writer.len() >= STEP_BYTES || Instant::now() >= deadline {
                    next = offset + 1;
                    break 'batches;
                }
            }
        }
        self.ranges[0].offsets.start = next;
        match self.decoder.failure() {
            Some(failure) => Err(unreadable(format_args!("their schemas are unavailable: {failure}"))),
            None => self.writer.take(false),
        }
    }
}
