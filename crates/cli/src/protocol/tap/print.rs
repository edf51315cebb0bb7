//! Prints a frame as a line, as a line with a tree below it, or as a JSON object.

use super::inspect::Inspection;
use super::records::{FrameRecord, FrameRecords};
use crate::json_text::with_member;
use crate::output::out::{Out, counted};
use crate::registry::decoder::RecordPart;
use data_encoding::HEXLOWER;
use jiff::Timestamp;
use ottla_tap::RelayedFrame;
use ottla_wire::ErrorCode;
use serde_json::{Value, json};
use std::io;
use std::time::{Duration, SystemTime};

/// How frames are shown.
pub(in crate::protocol) struct FramePrinter {
    /// As JSON objects, else as lines.
    json: bool,
    /// With their bytes.
    bytes: bool,
    /// The heading is not printed yet.
    heading: bool,
}

impl FramePrinter {
    pub(in crate::protocol) fn new(json: bool, bytes: bool) -> FramePrinter {
        FramePrinter { json, bytes, heading: !json }
    }

    pub(in crate::protocol) fn frame(
        &mut self,
        out: &mut Out,
        frame: &RelayedFrame,
        inspection: &Inspection,
    ) -> io::Result<()> {
        if self.json {
            let mut object = object(frame, inspection);
            if self.bytes {
                object["hex"] = Value::String(HEXLOWER.encode(&frame.bytes));
            }
            return out.json_text(&with_records(object, &inspection.records));
        }
        if std::mem::take(&mut self.heading) {
            out.line(
                "TIME (UTC)       CONN     API                          ID  CLIENT                BYTES",
            )?;
        }
        out.line(line(frame, inspection))?;
        let FrameRecords { records, omitted } = &inspection.records;
        records.iter().try_for_each(|record| out.line(record_line(record)))?;
        if *omitted > 0 {
            out.line(format!("    and {}", counted(*omitted, "more record")))?;
        }
        if self.bytes {
            out.line(HEXLOWER.encode(&frame.bytes))?;
        }
        match &inspection.tree {
            Some(tree) => {
                out.text(tree)?;
                out.line("")
            }
            None => Ok(()),
        }
    }
}

fn line(frame: &RelayedFrame, inspection: &Inspection) -> String {
    let time = utc(frame.at);
    let time = time.get(11..26).unwrap_or_default();
    let arrow = if frame.is_request { "->" } else { "<-" };
    let (api, id, client) = match &frame.head {
        Some(head) => (
            api(head.key.0, head.key.name(), head.version),
            head.correlation_id.to_string(),
            head.client_id.as_deref().unwrap_or_default(),
        ),
        None => ("no header".to_owned(), String::new(), ""),
    };
    let connection = format!("#{}", frame.connection);
    let size = frame.size;
    let mut line = format!("{time}  {connection:<5} {arrow} {api:<22} {id:>8}  {client:<16} {size:>10}");
    for word in words(frame, inspection) {
        line.push_str("  ");
        line.push_str(&word);
    }
    line
}

fn record_line(record: &FrameRecord) -> String {
    let offset = record.offset.map(|offset| format!("@{offset}")).unwrap_or_default();
    let mut line = format!("    {}[{}]{offset}", record.topic.as_deref().unwrap_or("?"), record.partition);
    for part in [RecordPart::Key, RecordPart::Value] {
        let Some(decoded) = record.decoded.part(part) else { continue };
        let content = decoded.json.clone().unwrap_or_else(|why| format!("does not match the schema: {why}"));
        line += &format!("  {} {content} ({})", part.name(), decoded.label);
    }
    line
}

/// The text of a frame's object, with the records that have a schema.
fn with_records(mut object: Value, found: &FrameRecords) -> String {
    if found.records.is_empty() {
        return object.to_string();
    }
    object["records_omitted"] = found.omitted.into();
    let one = |record: &FrameRecord| {
        record.decoded.add_to(
            json!({ "topic": record.topic, "partition": record.partition, "offset": record.offset })
                .to_string(),
        )
    };
    let records: Vec<String> = found.records.iter().map(one).collect();
    with_member(object.to_string(), "records", &format!("[{}]", records.join(",")))
}

fn api(key: i16, name: &str, version: i16) -> String {
    if name == "unknown" { format!("API {key} v{version}") } else { format!("{name} v{version}") }
}

/// The remarks at the end of the line.
fn words(frame: &RelayedFrame, inspection: &Inspection) -> Vec<String> {
    let mut words: Vec<String> = frame.latency.map(millis).into_iter().collect();
    for (code, count) in &inspection.errors {
        let name = ErrorCode(*code).name();
        words.push(if *count == 1 { name.to_owned() } else { format!("{count}x {name}") });
    }
    if frame.rewritten {
        words.push("addresses rewritten".to_owned());
    }
    words.extend(frame.note.clone());
    words.extend(inspection.faults.iter().cloned());
    words
}

fn millis(time: Duration) -> String {
    format!("{:.2} ms", time.as_secs_f64() * 1e3)
}

fn object(frame: &RelayedFrame, inspection: &Inspection) -> Value {
    let errors: Vec<_> = inspection
        .errors
        .iter()
        .map(|(code, count)| json!({"code": code, "name": ErrorCode(*code).name(), "count": count}))
        .collect();
    let head = frame.head.as_ref();
    json!({
        "time": utc(frame.at),
        "connection": frame.connection,
        "direction": if frame.is_request { "request" } else { "response" },
        "api_key": head.map(|head| head.key.0),
        "api": head.map(|head| head.key.name()),
        "version": head.map(|head| head.version),
        "correlation_id": head.map(|head| head.correlation_id),
        "client_id": head.and_then(|head| head.client_id.as_deref()),
        "bytes": frame.size,
        "latency_us": frame.latency.map(|time| u64::try_from(time.as_micros()).unwrap_or(u64::MAX)),
        "topics": inspection.topics,
        "errors": errors,
        "rewritten": frame.rewritten,
        "faults": inspection.faults,
        "note": frame.note,
    })
}

/// A time in UTC as in RFC 3339, with microseconds.
pub(in crate::protocol) fn utc(at: SystemTime) -> String {
    format!("{:.6}", Timestamp::try_from(at).unwrap_or(Timestamp::MAX))
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::time::UNIX_EPOCH;

    #[test]
    fn times_are_written_in_utc() {
        let at = |seconds, micros: u32| utc(UNIX_EPOCH + Duration::new(seconds, micros * 1000));
        assert_eq!(at(0, 0), "1970-01-01T00:00:00.000000Z");
        assert_eq!(at(951_827_696, 5), "2000-02-29T12:34:56.000005Z");
        assert_eq!(at(1_735_689_599, 999_999), "2024-12-31T23:59:59.999999Z");
        assert_eq!(at(4_107_542_400, 0), "2100-03-01T00:00:00.000000Z");
    }
}
