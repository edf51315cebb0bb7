//! One record, with the bytes of its key and its value field by field.

mod fields;

use crate::decoder::{RecordDecoder, RecordPart};
use crate::error::HttpError;
use crate::format::moment;
use crate::layout::Layout;
use crate::record::{MAX_DECOMPRESSED, RecordRow, http_error, offset_of, unreadable};
use crate::request::PageRequest;
use crate::respond::download;
use crate::shard::records::{self, RecordQuery, RecordRange};
use askama::Template;
use axum::response::Response;
use fields::FieldView;
use ottla_wire::batch::{BatchHeader, Record, split};
use serde::Serialize;

/// Bytes of the key and of the value that are shown by default, and at most.
const DEFAULT_SHOWN: usize = 64 << 10;
const MAX_SHOWN: usize = 4 << 20;

/// One record.
#[derive(Template, Serialize)]
#[template(path = "record_page.html")]
pub(crate) struct RecordPage {
    #[serde(skip)]
    layout: Layout,
    topic: String,
    record: RecordRow,
    /// None without an Avro or Protobuf schema.
    key_fields: Option<FieldView>,
    value_fields: Option<FieldView>,
}

/// The batch that holds the offset in the path of a request, if the partition has that offset.
struct RecordBatchAt {
    range: RecordRange,
    offset: i64,
    /// The error if there is no such record.
    missing: HttpError,
}

pub(crate) async fn record(request: PageRequest) -> Result<RecordPage, HttpError> {
    let shown = request.number("bytes")?.unwrap_or(DEFAULT_SHOWN).clamp(1, MAX_SHOWN);
    let batch = RecordBatchAt::read(&request, "record").await?;
    let topic = request.path_param("topic").to_owned();
    let title = format!("Topic {topic}, partition {}, offset {}", batch.range.partition, batch.offset);
    // The script of the grid knows only the bytes that the page was loaded with.
    let layout = Layout { refresh: false, ..request.layout(title, "Topics") };
    let mut decoder = request.decoder(&topic);
    let page = move || {
        batch.with_record(|header, record| {
            let row =
                RecordRow::new(&batch.range, header, record, shown).decoded(record, &mut decoder, shown);
            let key_fields =
                row.decoded_key.as_ref().and_then(|_| fields(&mut decoder, record, RecordPart::Key));
            let value_fields =
                row.decoded_value.as_ref().and_then(|_| fields(&mut decoder, record, RecordPart::Value));
            Some(RecordPage { layout, topic, record: row, key_fields, value_fields })
        })
    };
    request.app.in_background(page).await?
}

/// The whole key or value of a record, as a file.
pub(crate) async fn download_field(request: PageRequest) -> Result<Response, HttpError> {
    let field = request.path_param("field");
    let batch = RecordBatchAt::read(&request, field).await?;
    let part = RecordPart::ALL.into_iter().find(|part| part.name() == field);
    let bytes = batch.with_record(|_, record| Some(part?.bytes(record)?.to_vec()))?;
    let topic = request.path_param("topic");
    Ok(download(&format!("{topic}-{}-{}.{field}", batch.range.partition, batch.offset), bytes))
}

fn fields(decoder: &mut RecordDecoder, record: &Record<'_>, part: RecordPart) -> Option<FieldView> {
    Some(FieldView::new(part, part.bytes(record)?, decoder.explain(record, part)?))
}

impl RecordBatchAt {
    /// An error says that there is no such `thing`.
    async fn read(request: &PageRequest, thing: &str) -> Result<RecordBatchAt, HttpError> {
        let [topic, partition, offset] =
            ["topic", "partition", "offset"].map(|name| request.path_param(name));
        let missing =
            HttpError::not_found(format!("there is no {thing} at offset {offset} of {topic}-{partition}"));
        let (Ok(partition), Ok(offset)) = (partition.parse(), offset.parse()) else {
            return Err(missing);
        };
        let query = RecordQuery { topic: topic.to_owned(), partition, offset, end: None, max_bytes: 1 };
        let range = records::read(&request.app.broker, query).await;
        let range = range.map_err(|error| http_error(error, topic, partition))?;
        Ok(RecordBatchAt { range, offset, missing })
    }

    /// What `read` makes of the record.
    fn with_record<T>(
        &self,
        read: impl FnOnce(&BatchHeader, &Record<'_>) -> Option<T>,
    ) -> Result<T, HttpError> {
        let missing = || self.missing.clone();
        // The first batch may begin with deleted records.
        let batch =
            self.range.chunks.iter().flat_map(split).next().filter(|_| self.offset >= self.range.start);
        let batch = batch.ok_or_else(missing)?.map_err(unreadable)?;
        let set = batch.records(MAX_DECOMPRESSED).map_err(unreadable)?;
        let mut records = set.iter().map_while(Result::ok);
        let record = records.find(|record| offset_of(batch.header(), record) == self.offset);
        record.and_then(|record| read(batch.header(), &record)).ok_or_else(missing)
    }
}

impl RecordPage {
    /// The value and the key, if they have fields.
    fn explained_parts(&self) -> Vec<(&'static str, &FieldView)> {
        let parts = [("value", &self.value_fields), ("key", &self.key_fields)];
        parts.into_iter().filter_map(|(name, fields)| Some((name, fields.as_ref()?))).collect()
    }
}
