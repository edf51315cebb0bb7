//! The formats of an export. Each takes one record at a time, and gives up its bytes in between.

use super::workbook::Workbook;
use crate::decoder::{RecordDecoder, RecordPart};
use crate::error::HttpError;
use data_encoding::HEXLOWER;
use jiff::Timestamp;
use ottla_wire::batch::Record;
use serde_json::{Value, json};

const COLUMNS: [&str; 7] = ["topic", "partition", "offset", "time", "key", "value", "headers"];

pub(super) enum Writer {
    /// The objects of `ottla consume -o json`, which `ottla produce --input json` reads.
    JsonLines(String),
    Csv(String),
    Xlsx(Box<Workbook>),
}

/// A record, where it is, and its time.
pub(super) struct Entry<'a> {
    pub(super) topic: &'a str,
    pub(super) partition: i32,
    pub(super) offset: i64,
    pub(super) timestamp_ms: i64,
    pub(super) record: &'a Record<'a>,
}

impl Writer {
    /// The writer for a file extension, and the content type.
    pub(super) fn new(extension: &str) -> Result<(Writer, &'static str), HttpError> {
        Ok(match extension {
            "jsonl" => (Writer::JsonLines(String::new()), "application/jsonl"),
            // Without the byte order mark, Excel does not read UTF-8.
            "csv" => (Writer::Csv(format!("\u{feff}{}\r\n", COLUMNS.join(","))), "text/csv; charset=utf-8"),
            "xlsx" => (
                Writer::Xlsx(Box::new(Workbook::new(&COLUMNS)?)),
                "application/vnd.openxmlformats-officedocument.spreadsheetml.sheet",
            ),
            other => {
                return Err(HttpError::bad_request(format!(
                    "the format {other:?} is not jsonl, xlsx or csv"
                )));
            }
        })
    }

    pub(super) fn add(&mut self, entry: &Entry<'_>, decoder: &mut RecordDecoder) -> Result<(), HttpError> {
        let Entry { topic, partition, offset, .. } = *entry;
        match self {
            Writer::JsonLines(text) => *text += &entry.json_line(decoder),
            Writer::Csv(text) => {
                let [key, value, headers] =
                    entry.texts(decoder).map(|cell| cell.as_deref().map(csv_cell).unwrap_or_default());
                *text += &format!(
                    "{},{partition},{offset},{},{key},{value},{headers}\r\n",
                    csv_cell(topic),
                    entry.time()
                );
            }
            Writer::Xlsx(workbook) => {
                let texts = entry.texts(decoder).map(Option::unwrap_or_default);
                workbook.add(topic, partition, offset, &entry.time(), &texts)?;
            }
        }
        Ok(())
    }

    /// The bytes that are ready.
    pub(super) fn len(&self) -> usize {
        match self {
            Writer::JsonLines(text) | Writer::Csv(text) => text.len(),
            Writer::Xlsx(workbook) => workbook.len(),
        }
    }

    /// Removes the bytes that are ready. `is_last` completes the file first.
    pub(super) fn take(&mut self, is_last: bool) -> Result<Vec<u8>, HttpError> {
        match self {
            Writer::JsonLines(text) | Writer::Csv(text) => Ok(std::mem::take(text).into_bytes()),
            Writer::Xlsx(workbook) => workbook.take(is_last),
        }
    }
}

impl Entry<'_> {
    fn headers(&self) -> Value {
        let headers = self.record.headers.clone();
        headers.map(|one| json!([String::from_utf8_lossy(one.key), bytes_json(one.value)])).collect()
    }

    fn time(&self) -> String {
        let time = Timestamp::from_millisecond(self.timestamp_ms).ok().filter(|_| self.timestamp_ms >= 0);
        time.map(|time| format!("{time:.3}")).unwrap_or_default()
    }

    /// The cells of the key, the value and the headers.
    fn texts(&self, decoder: &mut RecordDecoder) -> [Option<String>; 3] {
        let plain =
            |bytes| str::from_utf8(bytes).map_or_else(|_| bytes_json(Some(bytes)).to_string(), str::to_owned);
        let [key, value] = RecordPart::ALL.map(|part| match decoder.json(self.record, part) {
            Some(decoded) => Some(decoded.text),
            None => part.bytes(self.record).map(plain),
        });
        [key, value, Some(self.headers().to_string())]
    }

    fn json_line(&self, decoder: &mut RecordDecoder) -> String {
        let object = json!({
            "topic": self.topic,
            "partition": self.partition,
            "offset": self.offset,
            "timestamp": self.timestamp_ms,
            "key": bytes_json(self.record.key),
            "value": bytes_json(self.record.value),
            "headers": self.headers(),
        });
        // The decoded parts are added as text, because a `Value` would round their numbers.
        let mut line = object.to_string();
        line.pop();
        for part in RecordPart::ALL {
            if let Some((label, decoded)) =
                decoder.label(self.record, part).zip(decoder.json(self.record, part))
            {
                let name = part.name();
                line += &format!(",\"{name}_schema\":{},\"{name}_decoded\":{}", json!(label), decoded.text);
            }
        }
        line + "}\n"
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
