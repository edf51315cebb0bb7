//! Which records a search finds, in which order, and which of their fields it lists.

use super::Order;
use crate::decoder::{RecordDecoder, RecordPart};
use crate::error::HttpError;
use crate::format::{ByteText, from_hex, moment, parse_last_moment, parse_moment};
use crate::record::DEFAULT_SHOWN;
use crate::request::PageRequest;
use data_encoding::HEXLOWER;
use memchr::memmem;
use ottla_admin::filter::{Documents, FieldPath, Filter};
use ottla_registry_formats::DecodedValue;
use ottla_sync::Mutex;
use ottla_text::unescape_json;
use ottla_wire::batch::{BatchHeader, Record};
use std::collections::BTreeSet;

const MAX_COLUMNS: usize = 6;
/// If no columns are chosen, up to this many fields from the conditions are shown.
const DEFAULT_COLUMNS: usize = 3;
const CELL_CHARS: usize = 160;

/// What a record must contain, as it is stored or as a page shows it. An empty text matches every record.
pub(crate) struct RecordFilter {
    key: String,
    value: String,
    /// A substring to find in a header's `name=value`.
    header: String,
    /// The conditions on the value's JSON.
    fields: Option<Filter>,
    /// Both time bounds are inclusive.
    pub(crate) from_ms: Option<i64>,
    until_ms: Option<i64>,
    pub(crate) order: Order,
    pub(crate) columns: Vec<FieldPath>,
    /// The paths in `fields` that have not appeared in any record. `None` before the first record.
    unseen_paths: Mutex<Option<BTreeSet<String>>>,
}

/// What is wrong with one field of the search form.
pub(crate) fn input_error(request: &PageRequest, name: &str) -> Option<String> {
    let text = request.query_param(name).filter(|text| !text.trim().is_empty())?;
    match name {
        "where" => text.parse::<Filter>().err(),
        "from" => parse_moment(text).err(),
        "until" => parse_until(request, text).err(),
        "columns" => parse_columns(text).err(),
        "partition" | "offset" => request.number::<i64>(name).err().map(|error| error.error),
        _ => None,
    }
}

fn parse_until(request: &PageRequest, text: &str) -> Result<i64, String> {
    let until = parse_last_moment(text)?;
    match parse_moment(&request.text("from")) {
        Ok(from) if from > until => {
            Err(format!("the range ends before its start, which is {} UTC", moment(from)))
        }
        _ => Ok(until),
    }
}

fn parse_columns(text: &str) -> Result<Vec<FieldPath>, String> {
    Some(FieldPath::parse_list(text)?)
        .filter(|paths| paths.len() <= MAX_COLUMNS)
        .ok_or_else(|| format!("choose at most {MAX_COLUMNS} columns"))
}

fn default_columns(fields: Option<&Filter>) -> Vec<FieldPath> {
    let mut seen = BTreeSet::new();
    let distinct = fields.into_iter().flat_map(Filter::fields).filter(|path| seen.insert(path.text.clone()));
    distinct.take(DEFAULT_COLUMNS).cloned().collect()
}

impl RecordFilter {
    /// The filter in the query of a request.
    pub(crate) fn of(request: &PageRequest) -> Result<RecordFilter, HttpError> {
        let given = |name| request.query_param(name).filter(|text| !text.trim().is_empty());
        let until = given("until").map(|text| parse_until(request, text));
        let fields = given("where").map(str::parse::<Filter>).transpose().map_err(HttpError::bad_request)?;
        let columns = given("columns").map(parse_columns).transpose().map_err(HttpError::bad_request)?;
        Ok(RecordFilter {
            key: request.text("key"),
            value: request.text("value"),
            header: request.text("header"),
            columns: columns.unwrap_or_else(|| default_columns(fields.as_ref())),
            fields,
            order: given("order").map_or(Ok(Order::Newest), Order::parse).map_err(HttpError::bad_request)?,
            unseen_paths: Mutex::default(),
            from_ms: given("from").map(parse_moment).transpose().map_err(HttpError::bad_request)?,
            until_ms: until.transpose().map_err(HttpError::bad_request)?,
        })
    }

    /// The time range as it was understood; none if it is unlimited.
    pub(crate) fn time_range(&self) -> Option<String> {
        match (self.from_ms.map(moment), self.until_ms.map(moment)) {
            (Some(from), Some(until)) => Some(format!("From {from} until {until} UTC.")),
            (Some(from), None) => Some(format!("From {from} UTC.")),
            (None, until) => Some(format!("Until {} UTC.", until?)),
        }
    }

    /// Whether the record matches, or may match once it is decoded.
    pub(crate) fn is_candidate(&self, batch: &BatchHeader, record: &Record<'_>) -> bool {
        let times = self.from_ms.unwrap_or(i64::MIN)..=self.until_ms.unwrap_or(i64::MAX);
        let has_header = |name: &[u8], value: &[u8]| {
            let line_has = |value: &[u8]| has_bytes(&[name, b"=", value].concat(), self.header.as_bytes());
            line_has(value)
                || unescape_json(value).is_some_and(|text| line_has(&text))
                || (is_shown_as_hex(value) && line_has(HEXLOWER.encode(value).as_bytes()))
        };
        let may_have = |part: RecordPart| part.unframe(record).is_some() || self.is_in_bytes(record, part);
        let mut headers = record.headers.clone();
        !batch.is_control()
            && times.contains(&batch.timestamp(record.timestamp_delta))
            && RecordPart::ALL.into_iter().all(|part| self.text(part).is_empty() || may_have(part))
            && (self.header.is_empty()
                || headers.any(|one| has_header(one.key, one.value.unwrap_or_default())))
    }

    /// Whether a candidate matches.
    pub(crate) fn matches(&self, record: &Record<'_>, decoder: &mut RecordDecoder) -> bool {
        let has_texts = RecordPart::ALL.into_iter().all(|part| {
            let text = self.text(part);
            let bytes = part.bytes(record).unwrap_or_default();
            has_text(bytes, text)
                || match decoder.json(record, part) {
                    // The page shows JSON, so digits are hex only if the user says so.
                    Some(decoded) => {
                        views(&decoded).into_iter().any(|json| has_text(json, text))
                            || (text.starts_with("0x") && has_hex(bytes, text))
                    }
                    None => has_hex(bytes, text),
                }
        });
        let Some(fields) = self.fields.as_ref().filter(|_| has_texts) else { return has_texts };
        let decoded = decoder.json(record, RecordPart::Value);
        let views = decoded.as_ref().map_or_else(|| Vec::from_iter(record.value), views);
        let documents = Documents::new(&views);
        let mut unseen = self.unseen_paths.lock();
        let unseen = unseen.get_or_insert_with(|| fields.paths().map(str::to_owned).collect());
        if !unseen.is_empty() {
            for path in fields.paths_in(&documents) {
                unseen.remove(path);
            }
        }
        fields.matches(&documents)
    }

    /// The paths in the conditions that have not appeared in any record so far.
    pub(crate) fn unseen_paths(&self) -> Vec<String> {
        self.unseen_paths.lock().iter().flatten().cloned().collect()
    }

    /// The text of each column, if the record has that field.
    pub(super) fn cells(&self, record: &Record<'_>, decoder: &mut RecordDecoder) -> Vec<Option<String>> {
        let decoded = self.columns.first().and_then(|_| decoder.json(record, RecordPart::Value));
        let views = decoded.as_ref().map_or_else(|| Vec::from_iter(record.value), views);
        let documents = Documents::new(&views);
        self.columns
            .iter()
            .map(|path| Some(path.text_in(&documents)?.chars().take(CELL_CHARS).collect()))
            .collect()
    }

    fn text(&self, part: RecordPart) -> &str {
        match part {
            RecordPart::Key => &self.key,
            RecordPart::Value => &self.value,
        }
    }

    /// Whether the text occurs in the key or the value, or in the hex that a page shows for it.
    fn is_in_bytes(&self, record: &Record<'_>, part: RecordPart) -> bool {
        let bytes = part.bytes(record).unwrap_or_default();
        let text = self.text(part);
        has_text(bytes, text) || has_hex(bytes, text)
    }
}

/// Whether the text occurs in the hex of binary data.
fn has_hex(bytes: &[u8], text: &str) -> bool {
    from_hex(text).is_some_and(|wanted| has_bytes(bytes, &wanted) && is_shown_as_hex(bytes))
}

/// The forms of a decoded value, the plain one first.
fn views(decoded: &DecodedValue) -> Vec<&[u8]> {
    decoded.plain_text.iter().chain([&decoded.text]).map(String::as_bytes).collect()
}

/// Whether `text` occurs in the bytes, or in their JSON with its escapes resolved.
fn has_text(bytes: &[u8], text: &str) -> bool {
    // A page shows JSON with a space after each name, whether or not the record has one.
    let tightened = |text: &str| text.replace("\": ", "\":");
    let has = |bytes: &[u8]| {
        has_bytes(bytes, text.as_bytes())
            || (text.contains("\":") && tightened(&String::from_utf8_lossy(bytes)).contains(&tightened(text)))
    };
    has(bytes) || unescape_json(bytes).is_some_and(|unescaped| has(&unescaped))
}

fn has_bytes(bytes: &[u8], wanted: &[u8]) -> bool {
    memmem::find(bytes, wanted).is_some()
}

fn is_shown_as_hex(bytes: &[u8]) -> bool {
    ByteText::new(bytes, DEFAULT_SHOWN).form == "hex"
}
