//! The filters of `ottla consume`, `ottla redrive` and `ottla erase`. A record is selected if it passes all of them.

use crate::failure::Failure;
use crate::output::terminal::say;
use crate::registry::decoder::{DecodedRecord, RecordPart};
use bytes::Bytes;
use clap::Args;
use ottla_admin::filter::{Documents, Filter};
use ottla_client::ConsumedRecord;
use ottla_text::unescape_json;
use regex::Regex;
use std::cell::RefCell;
use std::collections::BTreeSet;

#[derive(Args)]
pub(super) struct RecordFilter {
    /// Only include records whose value contains a match; start with (?i) to ignore case.
    #[arg(long, value_name = "REGEX", help_heading = "Filters")]
    grep: Vec<Regex>,
    /// Only include records whose key contains a match.
    #[arg(long, value_name = "REGEX", help_heading = "Filters")]
    grep_key: Vec<Regex>,
    /// Only include records with a header that contains a match; headers are matched as NAME=VALUE.
    #[arg(long, value_name = "REGEX", help_heading = "Filters")]
    grep_header: Vec<Regex>,
    /// Only include records whose JSON value meets a condition, such as customer.country=CZ or 'items[0].count>=2'. The
    /// operators are =, !=, <, <=, > and >=; combine conditions with `and` and `or`.
    #[arg(long = "where", value_name = "CONDITION", help_heading = "Filters")]
    fields: Vec<Filter>,
    /// Filter keys and values as plain bytes if they appear to have a schema but cannot be decoded. Without this flag,
    /// the command fails at such a record, because it may be a match.
    #[arg(long, help_heading = "Filters")]
    pub(super) allow_undecoded: bool,
    /// The paths of `fields` that no record has had; none before the first record.
    #[arg(skip)]
    unseen_paths: RefCell<Option<BTreeSet<String>>>,
}

impl RecordFilter {
    /// Whether it selects every record.
    pub(super) fn is_empty(&self) -> bool {
        !self.reads(RecordPart::Key) && !self.reads(RecordPart::Value) && self.grep_header.is_empty()
    }

    /// Adds the condition that the key is one of these, as plain text or as a JSON string. No keys add no condition.
    pub(super) fn require_one_of_keys(&mut self, keys: &[String]) -> Result<(), Failure> {
        if keys.is_empty() {
            return Ok(());
        }
        let keys = Vec::from_iter(keys.iter().map(|key| regex::escape(key))).join("|");
        let pattern = Regex::new(&format!("^(?:{keys}|\"(?:{keys})\")$"));
        self.grep_key.push(pattern.map_err(|error| Failure::usage(format!("too many keys: {error}")))?);
        Ok(())
    }

    /// Whether it looks into the key or the value.
    pub(super) fn reads(&self, part: RecordPart) -> bool {
        match part {
            RecordPart::Key => !self.grep_key.is_empty(),
            RecordPart::Value => !self.grep.is_empty() || !self.fields.is_empty(),
        }
    }

    pub(super) fn accepts(&self, record: &ConsumedRecord, decoded: &DecodedRecord) -> bool {
        let has_header = |pattern: &Regex| {
            record.headers.iter().any(|(name, value)| {
                let value = String::from_utf8_lossy(value.as_deref().unwrap_or_default());
                pattern.is_match(&format!("{name}={value}"))
            })
        };
        all_match(&self.grep_key, record.key.as_ref(), &decoded.views(RecordPart::Key))
            && all_match(&self.grep, record.value.as_ref(), &decoded.views(RecordPart::Value))
            && self.grep_header.iter().all(has_header)
            && (self.fields.is_empty() || self.meets_conditions(record, decoded))
    }

    fn meets_conditions(&self, record: &ConsumedRecord, decoded: &DecodedRecord) -> bool {
        let mut views = decoded.views(RecordPart::Value);
        if views.is_empty() {
            views.extend(record.value.as_deref());
        }
        let documents = Documents::new(&views);
        let mut unseen = self.unseen_paths.borrow_mut();
        let all_paths = || self.fields.iter().flat_map(Filter::paths).map(str::to_owned).collect();
        let unseen = unseen.get_or_insert_with(all_paths);
        if !unseen.is_empty() {
            for path in self.fields.iter().flat_map(|filter| filter.paths_in(&documents)) {
                unseen.remove(path);
            }
        }
        self.fields.iter().all(|filter| filter.matches(&documents))
    }

    /// Warns once about each path that has not appeared in any record so far.
    pub(super) fn warn_of_unseen_paths(&self) {
        for path in self.unseen_paths.borrow_mut().iter_mut().flat_map(std::mem::take) {
            say(format!(
                "no record has the field {path:?} used in --where; check the spelling, and that the values are JSON"
            ));
        }
    }
}

/// A null key or value matches no pattern. JSON matches as it is written, and with its escapes resolved. Bytes with
/// a schema also match as their JSON.
fn all_match(patterns: &[Regex], bytes: Option<&Bytes>, views: &[&[u8]]) -> bool {
    let matches = |pattern: &Regex, bytes: &[u8]| pattern.is_match(&String::from_utf8_lossy(bytes));
    patterns.iter().all(|pattern| {
        bytes.map(|bytes| &bytes[..]).into_iter().chain(views.iter().copied()).any(|bytes| {
            matches(pattern, bytes) || unescape_json(bytes).is_some_and(|text| matches(pattern, &text))
        })
    })
}
