//! The filters of `ottla consume`. A record is printed if it passes all of them.

use crate::arguments::name_and_value;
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
    /// Only records whose value is JSON with this field, such as customer.country=CZ or items.0.count=2.
    #[arg(long = "where", value_name = "PATH=VALUE", value_parser = name_and_value, help_heading = "Filters")]
    fields: Vec<(String, String)>,
}

impl RecordFilter {
    pub(super) fn accepts(&self, record: &ConsumedRecord) -> bool {
        let has_header = |pattern: &Regex| {
            record.headers.iter().any(|(name, value)| {
                let value = String::from_utf8_lossy(value.as_deref().unwrap_or_default());
                pattern.is_match(&format!("{name}={value}"))
            })
        };
        all_match(&self.grep_key, record.key.as_ref())
            && all_match(&self.grep, record.value.as_ref())
            && self.grep_header.iter().all(has_header)
            && (self.fields.is_empty() || self.has_fields(record.value.as_deref().unwrap_or_default()))
    }

    fn has_fields(&self, value: &[u8]) -> bool {
        let Ok(document) = serde_json::from_slice::<Value>(value) else { return false };
        self.fields.iter().all(|(path, expected)| {
            let field = path.split('.').try_fold(&document, |value, step| {
                value.get(step).or_else(|| value.get(step.parse::<usize>().ok()?))
            });
            field.is_some_and(|field| {
                field == expected || expected.parse::<Value>().is_ok_and(|value| value == *field)
            })
        })
    }
}

/// A null key or value matches no pattern. JSON matches as it is written, and with its escapes resolved.
fn all_match(patterns: &[Regex], bytes: Option<&Bytes>) -> bool {
    let matches = |pattern: &Regex, bytes: &[u8]| pattern.is_match(&String::from_utf8_lossy(bytes));
    patterns.iter().all(|pattern| {
        bytes.is_some_and(|bytes| {
            matches(pattern, bytes) || unescape_json(bytes).is_some_and(|text| matches(pattern, &text))
        })
    })
}
