//! Formats records: by patterns like those of kcat, and as JSON.

use crate::arguments::position::time_text;
use crate::output::out::counted;
use crate::output::pretty;
use crate::output::terminal::escape_json;
use crate::registry::decoder::{DecodedRecord, RecordPart};
use clap::builder::styling::Style;
use data_encoding::HEXLOWER;
use ottla_client::{ConsumedRecord, Header};
use ottla_microscope::hex_dump::hex_dump;
use ottla_wire::explain::escape_line;
use serde::Serialize;
use serde_json::{Value, json};

/// A parsed pattern.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Pattern(Vec<Part>);

#[derive(Clone, Debug, PartialEq, Eq)]
enum Part {
    Text(Vec<u8>),
    Topic,
    Partition,
    Offset,
    Key,
    Value,
    Headers,
    Timestamp,
    Date,
    KeySize,
    ValueSize,
    Schema(RecordPart),
}

/// How the bytes of a record are printed.
#[derive(Clone, Copy, Default)]
pub(super) struct Rendering {
    /// Escape the control characters of the record, but not those of the pattern.
    pub(super) escape: bool,
    /// Print keys, values and header values in hexadecimal.
    pub(super) hex: bool,
    /// Indent values that are JSON.
    pub(super) pretty: bool,
    /// Colour indented JSON.
    pub(super) colour: bool,
    /// Print keys and values that have a schema as JSON.
    pub(super) decoded: bool,
    /// Print the subject and version after a decoded value, and a binary value as a hex dump.
    pub(super) annotated: bool,
}

/// The hex dump of a longer value is cut.
const LONGEST_DUMP_BYTES: usize = 4096;

/// The default pattern: value and line end.
pub(super) const DEFAULT: &str = "%s\\n";

impl std::str::FromStr for Pattern {
    type Err = String;

    /// `%t %p %o %k %s %h %T %d %K %S %v %V %%`, and `\n \t \r \\ \0 \xNN`.
    fn from_str(text: &str) -> Result<Pattern, String> {
        if text == "json" {
            return Err("this pattern would print the word json for each record; use -o json".to_owned());
        }
        let mut parts = Vec::new();
        let mut plain = Vec::new();
        let mut rest = text.chars();
        while let Some(c) = rest.next() {
            match c {
                '%' => {
                    match part(rest.next())? {
                        Part::Text(percent) => plain.extend(percent),
                        _ if has_modifier(rest.as_str()) => {
                            return Err("rpk's modifiers, such as {hex}, are not supported; use --hex, or %d for a date".to_owned());
                        }
                        part => {
                            if !plain.is_empty() {
                                parts.push(Part::Text(std::mem::take(&mut plain)));
                            }
                            parts.push(part);
                        }
                    }
                }
                '\\' => plain.push(escaped(&mut rest)?),
                other => plain.extend(other.encode_utf8(&mut [0; 4]).as_bytes()),
            }
        }
        if !plain.is_empty() {
            parts.push(Part::Text(plain));
        }
        Ok(Pattern(parts))
    }
}

/// Whether the text after a placeholder is one of rpk's modifiers, which would otherwise be printed as it is.
fn has_modifier(rest: &str) -> bool {
    const MODIFIERS: [&str; 10] =
        ["hex", "base64", "ascii", "big", "little", "unpack", "unix", "go[", "strftime", "%k"];
    rest.strip_prefix('{').is_some_and(|inside| MODIFIERS.iter().any(|modifier| inside.starts_with(modifier)))
}

fn part(letter: Option<char>) -> Result<Part, String> {
    Ok(match letter {
        Some('t') => Part::Topic,
        Some('p') => Part::Partition,
        Some('o') => Part::Offset,
        Some('k') => Part::Key,
        Some('s') => Part::Value,
        Some('h') => Part::Headers,
        Some('T') => Part::Timestamp,
        Some('d') => Part::Date,
        Some('K') => Part::KeySize,
        Some('S') => Part::ValueSize,
        Some('v') => Part::Schema(RecordPart::Value),
        Some('V') => Part::Schema(RecordPart::Key),
        Some('%') => Part::Text(b"%".to_vec()),
        Some(other) => {
            return Err(format!(
                "%{other} is not a known placeholder; use %t %p %o %k %s %h %T %d %K %S %v %V or %%"
            ));
        }
        None => return Err("the pattern ends with %; write %% for a percent sign".to_owned()),
    })
}

/// The bytes of a text with the backslash escapes of patterns.
pub(super) fn unescape(text: &str) -> Result<Vec<u8>, String> {
    let mut bytes = Vec::new();
    let mut rest = text.chars();
    while let Some(c) = rest.next() {
        match c {
            '\\' => bytes.push(escaped(&mut rest)?),
            other => bytes.extend(other.encode_utf8(&mut [0; 4]).as_bytes()),
        }
    }
    Ok(bytes)
}

fn escaped(rest: &mut std::str::Chars<'_>) -> Result<u8, String> {
    Ok(match rest.next() {
        Some('n') => b'\n',
        Some('t') => b'\t',
        Some('r') => b'\r',
        Some('0') => 0,
        Some('\\') => b'\\',
        Some('x') => {
            let digits: String = rest.by_ref().take(2).collect();
            let number = u8::from_str_radix(&digits, 16)
                .ok()
                .filter(|_| digits.len() == 2 && !digits.starts_with('+'));
            number.ok_or_else(|| format!("\\x{digits} is not a byte; use two hexadecimal digits"))?
        }
        other => {
            let other = other.map(String::from).unwrap_or_default();
            return Err(format!("\\{other} is not a known escape; use \\n \\t \\r \\0 \\\\ or \\xNN"));
        }
    })
}

impl Pattern {
    /// Whether it prints the content of a key or value.
    pub(super) fn prints(&self, part: RecordPart) -> bool {
        self.0.contains(if part == RecordPart::Key { &Part::Key } else { &Part::Value })
    }

    /// Whether it prints the subject and version of a key or value.
    pub(super) fn prints_schema(&self, part: RecordPart) -> bool {
        self.0.contains(&Part::Schema(part))
    }

    /// The record as bytes. A missing key, value or schema is empty.
    pub(super) fn print(
        &self,
        record: &ConsumedRecord,
        decoded: &DecodedRecord,
        rendering: Rendering,
    ) -> Vec<u8> {
        let key = record.key.as_deref();
        let value = record.value.as_deref();
        let size = |bytes: Option<&[u8]>| bytes.map_or("-1".to_owned(), |bytes| bytes.len().to_string());
        let mut out = Vec::with_capacity(value.map_or(0, <[u8]>::len) + 1);
        for part in &self.0 {
            let bytes = match part {
                Part::Text(text) => {
                    out.extend_from_slice(text);
                    continue;
                }
                Part::Value if rendering.is_verbatim(decoded) => {
                    out.extend_from_slice(value.unwrap_or_default());
                    continue;
                }
                Part::Topic => rendering.escape(record.topic.as_bytes().to_vec()),
                Part::Partition => record.partition.to_string().into(),
                Part::Offset => record.offset.to_string().into(),
                Part::Timestamp => record.timestamp.to_string().into(),
                Part::Date => time_text(record.timestamp).into(),
                Part::KeySize => size(key).into(),
                Part::ValueSize => size(value).into(),
                Part::Key => match decoded.json(RecordPart::Key).filter(|_| rendering.decoded) {
                    Some(json) => escape_json(json).into(),
                    None => rendering.escape(rendering.encode(key)),
                },
                Part::Value => rendering.value(value, decoded),
                Part::Headers => rendering.escape(headers(&record.headers, rendering)),
                Part::Schema(part) => decoded
                    .part(*part)
                    .map(|part| escape_line(&part.label).as_bytes().to_vec())
                    .unwrap_or_default(),
            };
            out.extend(bytes);
        }
        out
    }
}

impl Rendering {
    /// Whether the value is printed as it is.
    fn is_verbatim(self, decoded: &DecodedRecord) -> bool {
        !(self.escape || self.hex || self.pretty || self.annotated) && decoded.value.is_none()
    }

    fn encode(self, bytes: Option<&[u8]>) -> Vec<u8> {
        let bytes = bytes.unwrap_or_default();
        if self.hex { HEXLOWER.encode(bytes).into() } else { bytes.to_vec() }
    }

    fn escape(self, bytes: Vec<u8>) -> Vec<u8> {
        if self.escape { escape_line(&String::from_utf8_lossy(&bytes)).as_bytes().to_vec() } else { bytes }
    }

    fn value(self, value: Option<&[u8]>, decoded: &DecodedRecord) -> Vec<u8> {
        let indent = |bytes: &[u8]| self.pretty.then(|| pretty::indent(bytes, self.colour)).flatten();
        if let Some(part) = decoded.value.as_ref().filter(|_| self.decoded)
            && let Ok(json) = &part.json
        {
            let mut text = indent(json.as_bytes()).unwrap_or_else(|| escape_json(json));
            if self.annotated {
                let style = if self.colour { Style::new().dimmed() } else { Style::new() };
                text += &format!("  {style}({}){style:#}", escape_line(&part.label));
            }
            return text.into();
        }
        match value {
            Some(bytes) if self.annotated && (bytes.contains(&0) || str::from_utf8(bytes).is_err()) => {
                dump(bytes).into()
            }
            _ => value.and_then(indent).map_or_else(|| self.escape(self.encode(value)), String::into_bytes),
        }
    }
}

/// A hex dump without its last line end.
fn dump(bytes: &[u8]) -> String {
    let (shown, rest) = bytes.split_at(bytes.len().min(LONGEST_DUMP_BYTES));
    match (hex_dump(shown), rest.len()) {
        (lines, 0) => lines.trim_end().to_owned(),
        (lines, more) => format!("{lines}and {}; use --hex to print everything", counted(more, "more byte")),
    }
}

/// `name=value`, separated by commas.
fn headers(headers: &[Header], rendering: Rendering) -> Vec<u8> {
    let one = |(name, value): &Header| {
        let mut text = format!("{name}=").into_bytes();
        text.extend(rendering.encode(value.as_deref()));
        text
    };
    headers.iter().map(one).collect::<Vec<_>>().join(&b',')
}

/// A record as a JSON object. It borrows the bytes, because copying them would cost more than printing them.
#[derive(Serialize)]
struct JsonRecord<'a> {
    topic: &'a str,
    partition: i32,
    offset: i64,
    timestamp: i64,
    key: Option<JsonBytes<'a>>,
    value: Option<JsonBytes<'a>>,
    headers: Vec<(&'a str, Option<JsonBytes<'a>>)>,
}

#[derive(Serialize)]
#[serde(untagged)]
enum JsonBytes<'a> {
    Text(&'a str),
    Binary { hex: String },
}

impl JsonBytes<'_> {
    fn of(bytes: &[u8], all_hex: bool) -> JsonBytes<'_> {
        match str::from_utf8(bytes) {
            Ok(text) if !all_hex => JsonBytes::Text(text),
            _ => JsonBytes::Binary { hex: HEXLOWER.encode(bytes) },
        }
    }
}

/// The text of the record as a JSON object. Bytes that are not UTF-8, or all with `all_hex`, become `{"hex": "…"}`.
#[expect(clippy::expect_used, reason = "the object has only strings and numbers")]
pub(super) fn json<'a>(record: &'a ConsumedRecord, all_hex: bool) -> String {
    let bytes = |field: Option<&'a [u8]>| field.map(|field| JsonBytes::of(field, all_hex));
    let object = JsonRecord {
        topic: &record.topic,
        partition: record.partition,
        offset: record.offset,
        timestamp: record.timestamp,
        key: bytes(record.key.as_deref()),
        value: bytes(record.value.as_deref()),
        headers: record
            .headers
            .iter()
            .map(|(name, value)| (name.as_str(), bytes(value.as_deref())))
            .collect(),
    };
    serde_json::to_string(&object).expect("strings and numbers always serialize")
}

/// Bytes as a JSON value: a string if they are UTF-8, else `{"hex": "…"}`.
pub(crate) fn bytes(bytes: Option<&[u8]>) -> Value {
    json!(bytes.map(|bytes| JsonBytes::of(bytes, false)))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::registry::decoder::DecodedPart;
    use proptest::prelude::*;

    fn record() -> ConsumedRecord {
        ConsumedRecord {
            topic: "t".into(),
            partition: 3,
            offset: 42,
            timestamp: 1_700_000_000_000,
            key: Some("k".into()),
            value: Some("v".into()),
            headers: vec![("a".to_owned(), Some("1".into())), ("b".to_owned(), None)],
        }
    }

    fn print(pattern: &str) -> String {
        String::from_utf8(pattern.parse::<Pattern>().unwrap().print(
            &record(),
            &DecodedRecord::default(),
            Rendering::default(),
        ))
        .unwrap()
    }

    #[test]
    fn every_letter_prints_its_part() {
        assert_eq!(print("%t/%p@%o %k=%s [%h] %T %%"), "t/3@42 k=v [a=1,b=] 1700000000000 %");
        assert_eq!(print(r"\t%s\r\n\\\x41"), "\tv\r\n\\A");
        assert_eq!(print("%d %K %S"), "2023-11-14T22:13:20.000Z 1 1");
        assert_eq!(print(DEFAULT), "v\n");
        assert_eq!(print(""), "");
    }

    #[test]
    fn on_a_terminal_a_record_cannot_forge_another() {
        let mut odd = record();
        odd.key = Some("\u{1b}[2J".into());
        odd.value = Some("v\nforged \u{202e}".into());
        let pattern = r"%k %s\n".parse::<Pattern>().unwrap();
        let shown = String::from_utf8(pattern.print(
            &odd,
            &DecodedRecord::default(),
            Rendering { escape: true, ..Rendering::default() },
        ))
        .unwrap();
        assert_eq!(shown, "\\u{1b}[2J v\\nforged \\u{202e}\n");
        assert_eq!(
            pattern.print(&odd, &DecodedRecord::default(), Rendering::default()),
            "\u{1b}[2J v\nforged \u{202e}\n".as_bytes()
        );
    }

    #[test]
    fn a_terminal_gets_the_subject_of_a_decoded_value_and_a_dump_of_other_bytes() {
        let terminal = Rendering { escape: true, decoded: true, annotated: true, ..Rendering::default() };
        let print = |value: &[u8], json: Option<Result<&str, &str>>| {
            let record = ConsumedRecord { value: Some(value.to_vec().into()), ..record() };
            let json = json.map(|json| json.map(str::to_owned).map_err(str::to_owned));
            let value = json.map(|json| DecodedPart {
                label: "t\u{1b}:2".to_owned(),
                schema: Value::Null,
                json,
                plain_json: None,
            });
            let decoded = DecodedRecord { key: None, value };
            String::from_utf8(DEFAULT.parse::<Pattern>().unwrap().print(&record, &decoded, terminal)).unwrap()
        };
        assert_eq!(print(b"\0\0\0\0\x01a", Some(Ok("\"\u{202e}\""))), "\"\\u202e\"  (t\\u{1b}:2)\n");
        for json in [None, Some(Err("too short"))] {
            let shown = print(b"\0\xffab", json);
            assert!(shown.starts_with("00000000  00 ff 61 62 ") && shown.contains("|..ab|\n"), "{shown}");
        }
        assert_eq!(print("é\x1b".as_bytes(), None), "é\\u{1b}\n");
        assert!(print(&[0; 5000], None).ends_with("|\nand 904 more bytes; use --hex to print everything\n"));
    }

    #[test]
    fn a_wrong_pattern_says_what_there_is() {
        for wrong in ["%", "%z", r"\q", r"\x4", r"\xzz", "\\"] {
            let error = wrong.parse::<Pattern>().unwrap_err();
            assert!(!error.is_empty(), "{wrong}");
        }
        assert!("%z".parse::<Pattern>().unwrap_err().contains("%t"));
    }

    #[test]
    fn json_has_every_part_and_shows_bytes_as_hex() {
        let mut odd = record();
        odd.value = Some(bytes::Bytes::from_static(b"\xff\x00"));
        odd.key = None;
        assert_eq!(
            json(&odd, false),
            r#"{"topic":"t","partition":3,"offset":42,"timestamp":1700000000000,"key":null,"value":{"hex":"ff00"},"headers":[["a","1"],["b",null]]}"#
        );
    }

    proptest! {
        #[test]
        fn text_without_marks_prints_as_it_is(text in "[^%\\\\]{0,40}") {
            prop_assert_eq!(print(&text), text);
        }

        #[test]
        fn no_pattern_makes_it_panic(text in ".{0,20}") {
            if let Ok(pattern) = text.parse::<Pattern>() {
                pattern.print(&record(), &DecodedRecord::default(), Rendering { escape: true, ..Rendering::default() });
            }
        }
    }
}
