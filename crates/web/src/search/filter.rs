//! Which records a search finds.

use crate::decoder::{RecordDecoder, RecordPart};
use crate::format::{ByteText, from_hex, hex};
use crate::record::DEFAULT_SHOWN;
use memchr::memmem;
use ottla_text::unescape_json;
use ottla_wire::batch::{BatchHeader, Record};

/// What a record must contain, as it is stored or as a page shows it. An empty text matches every record.
pub(crate) struct RecordFilter {
    pub(crate) key: String,
    pub(crate) value: String,
    /// A part of `name=value`.
    pub(crate) header: String,
    /// Both times are included.
    pub(crate) from_ms: Option<i64>,
    pub(crate) until_ms: Option<i64>,
}

impl RecordFilter {
    /// Whether the record matches, or may match once it is decoded.
    pub(super) fn is_candidate(&self, batch: &BatchHeader, record: &Record<'_>) -> bool {
        let times = self.from_ms.unwrap_or(i64::MIN)..=self.until_ms.unwrap_or(i64::MAX);
        let has_header = |name: &[u8], value: &[u8]| {
            let line_has = |value: &[u8]| has_bytes(&[name, b"=", value].concat(), self.header.as_bytes());
            line_has(value)
                || unescape_json(value).is_some_and(|text| line_has(&text))
                || (is_shown_as_hex(value) && line_has(hex(value).as_bytes()))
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
    pub(super) fn matches(&self, record: &Record<'_>, decoder: &mut RecordDecoder) -> bool {
        RecordPart::ALL.into_iter().all(|part| {
            self.is_in_bytes(record, part)
                || decoder.json(record, part).is_some_and(|json| has_text(json.as_bytes(), self.text(part)))
        })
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
        has_text(bytes, text)
            || from_hex(text).is_some_and(|wanted| has_bytes(bytes, &wanted) && is_shown_as_hex(bytes))
    }
}

/// Whether `text` occurs in the bytes, or in their JSON with its escapes resolved.
fn has_text(bytes: &[u8], text: &str) -> bool {
    has_bytes(bytes, text.as_bytes())
        || unescape_json(bytes).is_some_and(|unescaped| has_bytes(&unescaped, text.as_bytes()))
}

fn has_bytes(bytes: &[u8], wanted: &[u8]) -> bool {
    memmem::find(bytes, wanted).is_some()
}

fn is_shown_as_hex(bytes: &[u8]) -> bool {
    ByteText::new(bytes, DEFAULT_SHOWN).form == "hex"
}
