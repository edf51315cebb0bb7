//! The filters of `ottla consume`. A record is printed if it passes all of them.

use crate::arguments::name_and_value;
use crate::registry::decoder::{DecodedRecord, RecordPart};
use bytes::Bytes;
use clap::Args;
use ottla_client::ConsumedRecord;
use ottla_text::unescape_json;
use regex_lite::Regex;
use serde_json::Value;

#[derive(Args)]
pub(super) struct RecordFilter {
    /// Only records whose value contains a match; (?i) at the start ignores ASCII case.
    #[arg(long, value_name = "REGEX", help_heading = "Filters")]
    grep: Vec<Regex>,
    /// Only records whose key contains a match.
    #[arg(long, value_name = "REGEX", help_heading = "Filters")]
    grep_key: Vec<Regex>,
    /// Only records with a header that contains a match, written as NAME=VALUE.
    #[arg(long, value_name = "REGEX", help_heading = "Filters")]
    grep_header: Vec<Regex>,
    /// Only records whose value, as JSON, has this field, such as customer.country=CZ or items.0.count=2.
    #[arg(long = "where", value_name = "PATH=VALUE", value_parser = name_and_value, help_heading = "Filters")]
    fields: Vec<(String, String)>,
}

impl RecordFilter {
    /// Whether it looks into the key or the value.
    pub(super) fn reads(&self, part: RecordPart) -> bool {
        match part {
            RecordPart::Key => !self.grep_key.is_empty(),
            RecordPart::Value => !self.grep.is_empty() || !self.fields.is_empty(),
        }
    }

    pub(super) fn accepts(&self, record: &ConsumedRecord, decoded: &DecodedRecord) -> bool {
        let json = |part| decoded.json(part).map(str::as_bytes);
        let has_header = |pattern: &Regex| {
            record.headers.iter().any(|(name, value)| {
                let value = String::from_utf8_lossy(value.as_deref().unwrap_or_default());
                pattern.is_match(&format!("{name}={value}"))
            })
        };
        let value = json(RecordPart::Value).or(record.value.as_deref());
        all_match(&self.grep_key, record.key.as_ref(), json(RecordPart::Key))
            && all_match(&self.grep, record.value.as_ref(), json(RecordPart::Value))
            && self.grep_header.iter().all(has_header)
            && (self.fields.is_empty() || self.has_fields(value.unwrap_or_default()))
    }

    fn has_fields(&self, value: &[u8]) -> bool {
        let Ok(document) = serde_json::from_slice::<Value>(value) else { return false };
        self.fields.iter().all(|(path, expected)| {
            let field = path.split('.').try_fold(&document, |value, step| {
                value.get(step).or_else(|| value.get(step.parse::<usize>().ok()?))
            });
            field.is_some_and(|field| {
                // A schema turns the 2 of a floating-point field into 2.0.
                let is_same =
                    |value: Value| value == *field || (field.is_f64() && value.as_f64() == field.as_f64());
                field == expected || expected.parse().is_ok_and(is_same)
            })
        })
    }
}

/// A null key or value matches no pattern. JSON matches as it is written, and with its escapes resolved. Bytes with
/// a schema also match as their JSON.
fn all_match(patterns: &[Regex], bytes: Option<&Bytes>, json: Option<&[u8]>) -> bool {
    let matches = |pattern: &Regex, bytes: &[u8]| pattern.is_match(&String::from_utf8_lossy(bytes));
    patterns.iter().all(|pattern| {
        bytes.map(|bytes| &bytes[..]).into_iter().chain(json).any(|bytes| {
            matches(pattern, bytes) || unescape_json(bytes).is_some_and(|text| matches(pattern, &text))
        })
    })
}
