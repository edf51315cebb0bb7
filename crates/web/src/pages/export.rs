//! All committed records that a search finds, as a file: partition by partition, each in the order of its offsets.
//!
//! The file is streamed, so its size is not limited. A failure ends the response with an error, and the browser then
//! reports a failed download instead of keeping a file that only looks complete.

use crate::App;
use crate::decoder::{RecordDecoder, RecordPart};
use crate::error::HttpError;
use crate::record::{MAX_DECOMPRESSED, http_error, offset_of, unreadable};
use crate::request::PageRequest;
use crate::respond::with_type;
use crate::search::{RecordFilter, requested_ranges};
use crate::shard::records::{self, RecordQuery, RecordRange, SearchRange};
use axum::body::Body;
use axum::http::header;
use axum::response::Response;
use data_encoding::HEXLOWER;
use futures_util::{StreamExt, stream};
use jiff::Timestamp;
use ottla_wire::batch::{Batch, Record, split};
use serde_json::{Value, json};
use std::collections::VecDeque;
use std::sync::Arc;
use std::time::{Duration, Instant};

/// The bytes of batches that one step reads.
const READ_BYTES: u64 = 1 << 20;
/// A step ends after the record with which it has written this much, or has taken this long.
const STEP_BYTES: usize = 4 << 20;
const STEP_TIME: Duration = Duration::from_millis(200);
/// With the byte order mark, without which Excel does not read UTF-8.
const CSV_HEADING: &str = "\u{feff}topic,partition,offset,time,key,value,headers\r\n";

#[derive(Clone, Copy, PartialEq, Eq)]
enum Format {
    /// The objects of `ottla consume -o json`, which `ottla produce --input json` reads.
    JsonLines,
    Csv,
}

struct Export {
    topic: String,
    format: Format,
    filter: RecordFilter,
    decoder: RecordDecoder,
    /// The remaining ranges.
    ranges: VecDeque<SearchRange>,
}

/// Where a record is, and its time.
struct Origin {
    partition: i32,
    offset: i64,
    timestamp_ms: i64,
}

pub(crate) async fn export(request: PageRequest) -> Result<Response, HttpError> {
    let (format, extension, content_type) = match request.query_param("format").unwrap_or("jsonl") {
        "jsonl" => (Format::JsonLines, "jsonl", "application/jsonl"),
        "csv" => (Format::Csv, "csv", "text/csv; charset=utf-8"),
        other => {
            return Err(HttpError::bad_request(format!("the format {other:?} is neither jsonl nor csv")));
        }
    };
    let topic = request.path_param("topic").to_owned();
    let filter = RecordFilter::of(&request)?;
    let ranges = requested_ranges(&request, &filter).await?.into();
    let disposition =
        [(header::CONTENT_DISPOSITION, format!("attachment; filename=\"{topic}.{extension}\""))];
    let export = Export { decoder: request.decoder(&topic), topic, format, filter, ranges };
    let steps = stream::try_unfold(export, move |export| step(Arc::clone(&request.app), export));
    let heading = (format == Format::Csv).then(|| Ok(CSV_HEADING.to_owned()));
    let body = stream::iter(heading).chain(steps).map(|text| {
        text.map_err(|error: HttpError| {
            tracing::warn!("an export from the console failed: {}", error.error);
            std::io::Error::other(error.error)
        })
    });
    Ok(with_type(content_type, (disposition, Body::from_stream(body))))
}

/// The next part of the file, which may be empty; none at its end.
async fn step(app: Arc<App>, mut export: Export) -> Result<Option<(String, Export)>, HttpError> {
    while export.ranges.pop_front_if(|range| range.offsets.is_empty()).is_some() {}
    let Some(SearchRange { partition, offsets, .. }) = export.ranges.front() else { return Ok(None) };
    let query = RecordQuery {
        topic: export.topic.clone(),
        partition: *partition,
        offset: Some(offsets.start),
        count: 0,
        end: Some(offsets.end),
        max_bytes: READ_BYTES,
    };
    let piece = records::read(&app.broker, query).await;
    let piece = piece.map_err(|error| http_error(error, &export.topic, *partition))?;
    app.in_background(move || Ok(Some((export.write(&piece)?, export)))).await?
}

impl Export {
    /// Writes the matches at the start of the first range, and moves that start past them.
    fn write(&mut self, piece: &RecordRange) -> Result<String, HttpError> {
        let batches: Vec<Batch> =
            piece.chunks.iter().flat_map(split).collect::<Result<_, _>>().map_err(unreadable)?;
        let wanted = piece.offset..self.ranges[0].offsets.end;
        let deadline = Instant::now() + STEP_TIME;
        let mut text = String::new();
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
                    text += &self.line(&Origin { partition: piece.partition, offset, timestamp_ms }, &record);
                }
                if text.len() >= STEP_BYTES || Instant::now() >= deadline {
                    next = offset + 1;
                    break 'batches;
                }
            }
        }
        self.ranges[0].offsets.start = next;
        match self.decoder.failure() {
            Some(failure) => Err(unreadable(format_args!("their schemas are unavailable: {failure}"))),
            None => Ok(text),
        }
    }

    fn line(&mut self, origin: &Origin, record: &Record<'_>) -> String {
        let headers = record.headers.clone();
        let headers: Value =
            headers.map(|one| json!([String::from_utf8_lossy(one.key), bytes_json(one.value)])).collect();
        match self.format {
            Format::JsonLines => self.json_line(origin, record, &headers),
            Format::Csv => self.csv_line(origin, record, &headers),
        }
    }

    fn json_line(&mut self, origin: &Origin, record: &Record<'_>, headers: &Value) -> String {
        let object = json!({
            "topic": self.topic,
            "partition": origin.partition,
            "offset": origin.offset,
            "timestamp": origin.timestamp_ms,
            "key": bytes_json(record.key),
            "value": bytes_json(record.value),
            "headers": headers,
        });
        // The decoded parts are added as text, because a `Value` would round their numbers.
        let mut line = object.to_string();
        line.pop();
        for part in RecordPart::ALL {
            if let Some((label, decoded)) =
                self.decoder.label(record, part).zip(self.decoder.json(record, part))
            {
                let name = part.name();
                line += &format!(",\"{name}_schema\":{},\"{name}_decoded\":{}", json!(label), decoded.text);
            }
        }
        line + "}\n"
    }

    fn csv_line(&mut self, origin: &Origin, record: &Record<'_>, headers: &Value) -> String {
        let [key, value] =
            RecordPart::ALL.map(|part| match (self.decoder.json(record, part), part.bytes(record)) {
                (Some(decoded), _) => csv_cell(&decoded.text),
                (None, Some(bytes)) => csv_cell(
                    &str::from_utf8(bytes)
                        .map_or_else(|_| bytes_json(Some(bytes)).to_string(), str::to_owned),
                ),
                (None, None) => String::new(),
            });
        let Origin { partition, offset, timestamp_ms } = origin;
        let time = Timestamp::from_millisecond(*timestamp_ms).ok().filter(|_| *timestamp_ms >= 0);
        let time = time.map(|time| format!("{time:.3}")).unwrap_or_default();
        let topic = csv_cell(&self.topic);
        format!("{topic},{partition},{offset},{time},{key},{value},{}\r\n", csv_cell(&headers.to_string()))
    }
}

/// A string if the bytes are UTF-8, else `{"hex": "…"}`.
fn bytes_json(bytes: Option<&[u8]>) -> Value {
    bytes.map_or(Value::Null, |bytes| {
        str::from_utf8(bytes).map_or_else(|_| json!({ "hex": HEXLOWER.encode(bytes) }), Value::from)
    })
}

/// A spreadsheet runs a cell that looks like a formula even if it is quoted, unless an apostrophe precedes it.
fn csv_cell(text: &str) -> String {
    let is_formula = text.starts_with(['\t', '\r', '\n'])
        || text.trim_start().starts_with(['=', '+', '-', '@', '＝', '＋', '－', '＠']);
    format!("\"{}{}\"", if is_formula { "'" } else { "" }, text.replace('"', "\"\""))
}
