//! Turns the keys and values of a topic that name a schema into JSON, for one request.
//!
//! A [`RecordDecoder`] blocks while it decodes and while it waits for the registry. Use it only in `spawn_blocking`.

mod lookup;

use crate::format::ByteText;
use crate::subject;
use crate::user::User;
use lookup::{SchemaLookup, TopicSchema};
use ottla_broker::registry::Registry;
use ottla_registry_formats::framing::{FramedValue, KEY_HEADER, SchemaKey, VALUE_HEADER, unframe};
use ottla_registry_formats::{DecodedValue, FieldSpan, Schema};
use ottla_types::registry::SchemaType;
use ottla_wire::batch::Record;
use serde::Serialize;
use std::sync::Arc;

/// The size of a long, which begins with the byte 0 unless it is negative or huge.
const LONG_BYTES: usize = 8;
/// The most characters of the reason why bytes are not decoded.
const MAX_FAULT_CHARS: usize = 500;

/// The parts of a record that may have a schema.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum RecordPart {
    Key,
    Value,
}

/// A key or a value that names a schema, as a page shows it.
#[derive(Serialize)]
pub(crate) struct Decoding {
    /// None if the registry has no such schema that the user may read.
    pub(crate) schema: Option<SchemaLabel>,
    pub(crate) json: Option<ByteText>,
    /// Why there is no JSON.
    pub(crate) fault: Option<String>,
}

/// The version of a subject by which a page names a schema.
#[derive(Clone, Serialize)]
pub(crate) struct SchemaLabel {
    pub(crate) subject: String,
    pub(crate) version: i32,
    pub(crate) id: i32,
    #[serde(rename = "type")]
    pub(crate) schema_type: &'static str,
}

/// The fields of the payload of a key or a value.
pub(crate) struct PayloadFields {
    pub(crate) key: SchemaKey,
    /// The size of the payload, which ends where the key or the value ends. It may begin in a header.
    pub(crate) payload_bytes: usize,
    pub(crate) spans: Vec<FieldSpan>,
}

/// Decodes the records of one topic for one user.
#[derive(Clone)]
pub(crate) struct RecordDecoder {
    lookup: SchemaLookup,
}

impl RecordPart {
    pub(crate) const ALL: [RecordPart; 2] = [RecordPart::Key, RecordPart::Value];

    pub(crate) fn name(self) -> &'static str {
        match self {
            RecordPart::Key => "key",
            RecordPart::Value => "value",
        }
    }

    pub(crate) fn bytes<'a>(self, record: &Record<'a>) -> Option<&'a [u8]> {
        match self {
            RecordPart::Key => record.key,
            RecordPart::Value => record.value,
        }
    }

    /// The name of the schema and the payload, if the bytes or a header have the form of a prefix.
    pub(crate) fn unframe<'a>(self, record: &Record<'a>) -> Option<FramedValue<'a>> {
        let name = if self == RecordPart::Key { KEY_HEADER } else { VALUE_HEADER };
        let header = record.headers.clone().filter(|header| header.key == name.as_bytes()).last();
        unframe(self.bytes(record)?, header.and_then(|header| header.value))
    }

    /// Whether the name of a subject says that it is for the other part.
    fn excludes(self, subject: &str) -> bool {
        subject::split_topic(subject)
            .is_some_and(|(_, suffix)| matches!(suffix, "key" | "value") && suffix != self.name())
    }
}

impl RecordDecoder {
    /// Call it in a task of the runtime.
    pub(crate) fn new(registry: Registry, user: User, topic: String) -> RecordDecoder {
        RecordDecoder { lookup: SchemaLookup::new(registry, user, topic) }
    }

    /// A key or a value with the first `shown` bytes of its JSON. None if it has no schema, or only seems to have one.
    pub(crate) fn decode(&mut self, record: &Record<'_>, part: RecordPart, shown: usize) -> Option<Decoding> {
        let framed = part.unframe(record)?;
        let size = part.bytes(record)?.len();
        let is_in_header = framed.payload.len() >= size;
        let Some(schema) = self.schema_of(&framed, part, size) else {
            // One in 256 hashes begins like a GUID's prefix, and small numbers begin like the id 0.
            let has_id = matches!(framed.key, SchemaKey::Id(id) if id.0 > 0);
            let fault = match self.failure() {
                Some(failure) => format!("the schema with {} cannot be looked up: {failure}", framed.key),
                None => format!("the registry has no schema with {} that you may read", framed.key),
            };
            let is_helpful = is_in_header || has_id && size != LONG_BYTES;
            return is_helpful.then_some(Decoding { schema: None, json: None, fault: Some(fault) });
        };
        let label = Some(schema.label.clone());
        match schema.parsed.clone().and_then(|parsed| json_text(&parsed, &framed.payload)) {
            Ok(json) => Some(Decoding {
                schema: label,
                json: Some(ByteText::of_text(&json.text, shown)),
                fault: None,
            }),
            Err(_) if !is_in_header && size == LONG_BYTES && !schema.belongs_to_topic => None,
            Err(fault) => {
                let fault = fault.chars().take(MAX_FAULT_CHARS).collect();
                Some(Decoding { schema: label, json: None, fault: Some(fault) })
            }
        }
    }

    /// The whole JSON of a key or a value.
    pub(crate) fn json(&mut self, record: &Record<'_>, part: RecordPart) -> Option<DecodedValue> {
        let framed = part.unframe(record)?;
        let schema = self.schema_of(&framed, part, part.bytes(record)?.len())?;
        json_text(schema.parsed.as_ref().ok()?, &framed.payload).ok()
    }

    /// The version that a key or a value names.
    pub(crate) fn label(&mut self, record: &Record<'_>, part: RecordPart) -> Option<SchemaLabel> {
        Some(self.schema_of(&part.unframe(record)?, part, part.bytes(record)?.len())?.label.clone())
    }

    /// Which bytes belong to which field, up to the first fault. None for JSON Schema, whose payload is text.
    pub(crate) fn explain(&mut self, record: &Record<'_>, part: RecordPart) -> Option<PayloadFields> {
        let framed = part.unframe(record)?;
        let schema = self.schema_of(&framed, part, part.bytes(record)?.len())?;
        let parsed = schema.parsed.as_ref().ok().filter(|parsed| parsed.schema_type() != SchemaType::Json)?;
        let spans = parsed.explain(&framed.payload);
        Some(PayloadFields { key: framed.key, payload_bytes: framed.payload.len(), spans })
    }

    /// Why the registry has not answered. It is not asked again during the request.
    pub(crate) fn failure(&self) -> Option<&str> {
        self.lookup.failure.as_deref()
    }

    /// `size` is that of the key or the value.
    fn schema_of(
        &mut self,
        framed: &FramedValue<'_>,
        part: RecordPart,
        size: usize,
    ) -> Option<Arc<TopicSchema>> {
        let may_be_long = size == LONG_BYTES && framed.payload.len() < size;
        let schema = self.lookup.find(framed.key, part)?;
        (!may_be_long || !part.excludes(&schema.label.subject)).then_some(schema)
    }
}

fn json_text(schema: &Schema, payload: &[u8]) -> Result<DecodedValue, String> {
    schema.decode_text(payload).map_err(|error| error.to_string())
}
