//! Serializes a column as Kafka Connect's converters do for Debezium.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;

/// How a key or a value is serialized.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Format {
    /// The column's text, or the bytes of a `bytea`.
    Raw,
    /// As JsonConverter with `schemas.enable=false`.
    Json,
    /// As JsonConverter with its defaults.
    JsonWithSchema,
    /// As JSON, which the broker then encodes with the latest schema of the topic's subject.
    Registry,
}

/// The types of columns that are serialized differently.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ColumnType {
    /// `boolean`.
    Boolean,
    /// `bytea`.
    Bytes,
    /// An integer with this many bits.
    Integer(u8),
    /// `json` or `jsonb`.
    Json,
    /// `uuid`.
    Uuid,
    /// Any other type, which is treated as its text.
    Text,
}

/// The OIDs of built-in types never change.
const TYPES: [(u32, &str, ColumnType); 8] = [
    (16, "bool", ColumnType::Boolean),
    (17, "bytea", ColumnType::Bytes),
    (20, "int8", ColumnType::Integer(64)),
    (21, "int2", ColumnType::Integer(16)),
    (23, "int4", ColumnType::Integer(32)),
    (114, "json", ColumnType::Json),
    (2950, "uuid", ColumnType::Uuid),
    (3802, "jsonb", ColumnType::Json),
];

impl ColumnType {
    /// The type with this OID, which must not be a domain.
    pub fn of_oid(oid: u32) -> ColumnType {
        TYPES.iter().find(|(known, ..)| *known == oid).map_or(ColumnType::Text, |(.., kind)| *kind)
    }

    pub(crate) fn of_built_in(name: &str) -> Option<ColumnType> {
        TYPES.iter().find(|(_, known, _)| *known == name).map(|(.., kind)| *kind)
    }

    /// Everything before the payload in [`Format::JsonWithSchema`].
    pub(crate) fn envelope(self, is_nullable: bool) -> String {
        let kind = match self {
            ColumnType::Boolean => "boolean".to_owned(),
            ColumnType::Bytes => "bytes".to_owned(),
            ColumnType::Integer(bits) => format!("int{bits}"),
            ColumnType::Json | ColumnType::Uuid | ColumnType::Text => "string".to_owned(),
        };
        let name = match self {
            ColumnType::Json => r#","name":"io.debezium.data.Json","version":1"#,
            ColumnType::Uuid => r#","name":"io.debezium.data.Uuid","version":1"#,
            _ => "",
        };
        format!(r#"{{"schema":{{"type":"{kind}","optional":{is_nullable}{name}}},"payload":"#)
    }

    /// `text` is PostgreSQL's output for the type.
    pub(crate) fn raw(self, text: &str) -> Vec<u8> {
        match self {
            ColumnType::Bytes => decode_hex(text.trim_start_matches("\\x").as_bytes()).collect(),
            ColumnType::Boolean => (text == "t").to_string().into_bytes(),
            _ => text.as_bytes().to_vec(),
        }
    }

    pub(crate) fn put_json(self, text: Option<&str>, out: &mut Vec<u8>) {
        match (self, text) {
            (_, None) => out.extend(b"null"),
            (ColumnType::Boolean | ColumnType::Integer(_), Some(text)) => out.extend(self.raw(text)),
            (ColumnType::Bytes, Some(text)) => put_string(&STANDARD.encode(self.raw(text)), out),
            (_, Some(text)) => put_string(text, out),
        }
    }
}

impl Format {
    /// The broker has already checked the name.
    pub(crate) fn named(name: &str) -> Format {
        match name {
            "json" => Format::Json,
            "json-with-schema" => Format::JsonWithSchema,
            "registry" => Format::Registry,
            _ => Format::Raw,
        }
    }
}

pub(crate) fn decode_hex(digits: &[u8]) -> impl Iterator<Item = u8> {
    let value = |digit: u8| char::from(digit).to_digit(16).unwrap_or(0) as u8;
    digits.as_chunks::<2>().0.iter().map(move |&[high, low]| value(high) << 4 | value(low))
}

/// Escapes exactly as Jackson does, because the bytes of a key decide its partition.
fn put_string(text: &str, out: &mut Vec<u8>) {
    out.reserve(text.len() + 2);
    out.push(b'"');
    for letter in text.chars() {
        match letter {
            '"' | '\\' => out.extend([b'\\', letter as u8]),
            '\u{8}' => out.extend(b"\\b"),
            '\t' => out.extend(b"\\t"),
            '\n' => out.extend(b"\\n"),
            '\u{c}' => out.extend(b"\\f"),
            '\r' => out.extend(b"\\r"),
            ' '..='\u{7f}' => out.push(letter as u8),
            '\u{80}'..='\u{ffff}' => out.extend(letter.encode_utf8(&mut [0; 4]).as_bytes()),
            _ => {
                for unit in letter.encode_utf16(&mut [0; 2]) {
                    out.extend(format!("\\u{unit:04X}").as_bytes());
                }
            }
        }
    }
    out.push(b'"');
}
