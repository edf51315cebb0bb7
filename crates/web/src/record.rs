//! A record as the pages show it: key, value, headers, and the outcome of its transaction.

use crate::decoder::{Decoding, RecordDecoder, RecordPart};
use crate::error::HttpError;
use crate::format::ByteText;
use crate::json_text::{self, Token};
use crate::shard::records::{Fate, ReadError, RecordRange};
use axum::http::StatusCode;
use ottla_admin::dead_letter::Origin;
use ottla_types::registry::SchemaType;
use ottla_wire::batch::{BatchHeader, ControlRecord, Record};
use serde::Serialize;
use std::fmt::Display;

/// The maximum size of the records decompressed at once, in bytes.
pub(crate) const MAX_DECOMPRESSED: usize = 16 << 20;
/// Bytes of a key or value that are shown by default.
pub(crate) const DEFAULT_SHOWN: usize = 4000;
/// The maximum number of headers shown per record.
const MAX_HEADERS: usize = 50;
/// Characters of a key or value in the one-line summary of a record.
const PREVIEW_CHARS: usize = 160;

/// A record, or a batch that cannot be read.
#[derive(Serialize)]
pub(crate) struct RecordRow {
    pub(crate) partition: i32,
    pub(crate) offset: i64,
    pub(crate) timestamp_ms: i64,
    pub(crate) key: Option<ByteText>,
    pub(crate) value: Option<ByteText>,
    /// None unless the key names a schema.
    pub(crate) decoded_key: Option<Decoding>,
    pub(crate) decoded_value: Option<Decoding>,
    pub(crate) headers: Vec<HeaderRow>,
    pub(crate) headers_left_out: usize,
    /// The type of a control record: `COMMIT`, `ABORT`.
    pub(crate) control: Option<String>,
    /// The outcome of its transaction.
    pub(crate) fate: Fate,
    pub(crate) producer_id: Option<i64>,
    pub(crate) producer_epoch: Option<i16>,
    pub(crate) sequence: Option<i32>,
    /// First offset of its batch.
    pub(crate) batch: i64,
    pub(crate) compression: &'static str,
    /// Why the batch cannot be read.
    pub(crate) fault: Option<String>,
    /// The fields that a search has chosen.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(crate) columns: Vec<Option<String>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) dead_letter: Option<DeadLetter>,
}

/// The record that has failed, and why.
#[derive(Serialize)]
pub(crate) struct DeadLetter {
    pub(crate) topic: String,
    pub(crate) partition: Option<i32>,
    pub(crate) offset: Option<i64>,
    pub(crate) error: Option<String>,
    /// Only a search looks this up.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) redriven: Option<bool>,
}

impl DeadLetter {
    fn of(record: &Record<'_>) -> Option<DeadLetter> {
        let headers = record.headers.clone().map(|header| (header.key, header.value));
        let Origin { topic, partition, offset, error, .. } = Origin::of(headers)?;
        Some(DeadLetter { topic, partition, offset, error, redriven: None })
    }
}

#[derive(Serialize)]
pub(crate) struct HeaderRow {
    pub(crate) name: String,
    pub(crate) value: Option<ByteText>,
}

pub(crate) fn http_error(error: ReadError, topic: &str, partition: i32) -> HttpError {
    match error {
        ReadError::NoPartition => {
            HttpError::not_found(format!("there is no partition {partition} in a topic named {topic:?}"))
        }
        ReadError::Host(gone) => gone.into(),
        ReadError::Io(error) => unreadable(error),
    }
}

pub(crate) fn unreadable(error: impl Display) -> HttpError {
    HttpError::new(StatusCode::INTERNAL_SERVER_ERROR, format!("the records cannot be read: {error}"))
}

pub(crate) fn offset_of(header: &BatchHeader, record: &Record<'_>) -> i64 {
    header.base_offset + i64::from(record.offset_delta)
}

pub(crate) fn preview(text: &ByteText) -> String {
    text.content.chars().take(PREVIEW_CHARS).collect()
}

fn control(record: &Record<'_>) -> String {
    match ControlRecord::of(record) {
        Some(ControlRecord::End { commit: true, .. }) => "COMMIT".to_owned(),
        Some(ControlRecord::End { commit: false, .. }) => "ABORT".to_owned(),
        _ => "control record of an unknown type".to_owned(),
    }
}

impl RecordRow {
    /// `shown` is the byte limit for the key, for the value, and for all headers combined.
    pub(crate) fn new(
        range: &RecordRange,
        header: &BatchHeader,
        record: &Record<'_>,
        shown: usize,
    ) -> RecordRow {
        let offset = offset_of(header, record);
        let has_producer = header.producer_id >= 0;
        let has_sequence = has_producer && header.base_sequence >= 0;
        let show = |bytes: &[u8]| ByteText::new(bytes, shown);
        let header_count = record.headers.clone().count();
        let share = shown.div_ceil(header_count.clamp(1, MAX_HEADERS));
        // Long headers, such as a stack trace, get what the short ones don't need.
        let lengths =
            record.headers.clone().take(MAX_HEADERS).map(|header| header.value.map_or(0, <[u8]>::len));
        let (short, long): (Vec<usize>, Vec<usize>) = lengths.partition(|length| *length <= share);
        let shown_of_header = share.max(shown.saturating_sub(short.iter().sum()) / long.len().max(1));
        let headers = record.headers.clone().take(MAX_HEADERS).map(|header| HeaderRow {
            name: String::from_utf8_lossy(header.key.get(..PREVIEW_CHARS).unwrap_or(header.key)).into_owned(),
            value: header.value.map(|value| ByteText::new(value, shown_of_header)),
        });
        let in_transaction = header.is_transactional() && !header.is_control();
        RecordRow {
            partition: range.partition,
            offset,
            timestamp_ms: header.timestamp(record.timestamp_delta),
            key: record.key.map(show),
            value: record.value.map(show),
            decoded_key: None,
            decoded_value: None,
            headers: headers.collect(),
            headers_left_out: header_count.saturating_sub(MAX_HEADERS),
            control: header.is_control().then(|| control(record)),
            fate: if in_transaction { range.fate(header.producer_id, offset) } else { Fate::Plain },
            producer_id: has_producer.then_some(header.producer_id),
            producer_epoch: has_producer.then_some(header.producer_epoch),
            sequence: has_sequence.then(|| header.base_sequence.wrapping_add(record.offset_delta) & i32::MAX),
            batch: header.base_offset,
            compression: header.compression().map_or("unknown", |codec| codec.name()),
            fault: None,
            columns: Vec::new(),
            dead_letter: DeadLetter::of(record),
        }
    }

    /// Adds the JSON of a key and a value that name their schemas, up to `shown` bytes of each.
    pub(crate) fn decoded(
        mut self,
        record: &Record<'_>,
        decoder: &mut RecordDecoder,
        shown: usize,
    ) -> RecordRow {
        // Skip markers, whose first bytes look like a schema prefix.
        if self.control.is_none() {
            self.decoded_key = decoder.decode(record, RecordPart::Key, shown);
            self.decoded_value = decoder.decode(record, RecordPart::Value, shown);
        }
        self
    }

    /// The decoded key, or else its bytes.
    pub(crate) fn shown_key(&self) -> Option<&ByteText> {
        self.decoded_key.as_ref().and_then(|decoding| decoding.json.as_ref()).or(self.key.as_ref())
    }

    /// The decoded value, or else its bytes.
    pub(crate) fn shown_value(&self) -> Option<&ByteText> {
        self.decoded_value.as_ref().and_then(|decoding| decoding.json.as_ref()).or(self.value.as_ref())
    }

    /// Whether the key or the value is Avro or Protobuf.
    pub(crate) fn has_binary_schema(&self) -> bool {
        let mut schemas =
            self.decoded_key.iter().chain(&self.decoded_value).flat_map(|decoding| &decoding.schema);
        schemas.any(|schema| schema.schema_type != SchemaType::Json.name())
    }

    /// The value as indented JSON; none if it is not JSON.
    pub(crate) fn json(&self) -> Option<Vec<Token>> {
        let value = self.shown_value().filter(|value| value.form == "text")?;
        json_text::indent(&value.content, value.cut)
    }

    /// The row for an unreadable batch, filled in from its header if that is readable.
    pub(crate) fn broken(range: &RecordRange, header: Option<&BatchHeader>, fault: String) -> RecordRow {
        RecordRow {
            partition: range.partition,
            offset: header.map_or(-1, BatchHeader::last_offset),
            timestamp_ms: header.map_or(-1, |header| header.max_timestamp),
            key: None,
            value: None,
            decoded_key: None,
            decoded_value: None,
            headers: Vec::new(),
            headers_left_out: 0,
            control: None,
            fate: Fate::Plain,
            producer_id: None,
            producer_epoch: None,
            sequence: None,
            batch: header.map_or(-1, |header| header.base_offset),
            compression: "unknown",
            fault: Some(fault),
            columns: Vec::new(),
            dead_letter: None,
        }
    }

    /// The type of the schema with which the value was decoded.
    pub(crate) fn value_format(&self) -> Option<&'static str> {
        let decoding = self.decoded_value.as_ref().filter(|decoding| decoding.json.is_some())?;
        Some(decoding.schema.as_ref()?.schema_type)
    }

    /// Whether a read_committed consumer receives it.
    pub(crate) fn can_be_republished(&self) -> bool {
        self.fault.is_none() && self.control.is_none() && self.fate.is_visible()
    }

    pub(crate) fn class(&self) -> &'static str {
        match (self.control.is_some(), self.fate) {
            (true, _) => "control",
            (false, Fate::Aborted) => "aborted",
            _ => "",
        }
    }

    pub(crate) fn fate_word(&self) -> &'static str {
        match self.fate {
            Fate::Plain => "",
            Fate::Committed => "committed",
            Fate::Aborted => "aborted",
            Fate::Open => "open",
        }
    }
}
