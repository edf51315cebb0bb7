//! A parsed schema of any language.

use crate::error::{SchemaError, ValueError};
use crate::language::{DecodedValue, FieldSpan, Incompatibility, Language, Source};
use crate::limits::{MAX_IMPORTS, MAX_SCHEMA_BYTES, MAX_TOTAL_BYTES};
use ottla_types::registry::SchemaType;
use serde_json::Value;
use std::any::Any;

/// A parsed schema, with all that it uses.
///
/// A *payload* is a key or a value without the [prefix](crate::framing) that names its schema. In Protobuf it begins
/// with the message indexes.
#[derive(Debug)]
pub struct Schema {
    schema_type: SchemaType,
    parsed: Box<dyn Language>,
}

impl Schema {
    /// Parses a schema. No file and no network is ever read.
    pub fn parse(schema_type: SchemaType, source: Source<'_>) -> Result<Schema, SchemaError> {
        Schema::parse_within(schema_type, source, usize::MAX)
    }

    /// Parses a schema unless that would take more than about `max_bytes` of memory.
    pub fn parse_within(
        schema_type: SchemaType,
        source: Source<'_>,
        max_bytes: usize,
    ) -> Result<Schema, SchemaError> {
        check_size(source)?;
        Ok(Schema { schema_type, parsed: parse_in(schema_type, source, max_bytes)? })
    }

    /// Its language.
    pub fn schema_type(&self) -> SchemaType {
        self.schema_type
    }

    /// The schema printed again, without its imports. Two schemas with the same references are the same if this is.
    pub fn text(&self) -> String {
        self.parsed.text()
    }

    /// The same, with everything in one order whose order has no meaning.
    pub fn normalized_text(&self) -> String {
        self.parsed.normalized_text()
    }

    /// A Protobuf schema as a FileDescriptorProto in base64.
    pub fn serialized(&self) -> Option<String> {
        self.parsed.serialized()
    }

    /// The full name of the Avro type or of the first Protobuf message, or the title of a JSON Schema.
    pub fn name(&self) -> Option<String> {
        self.parsed.name()
    }

    /// The fields of the outermost record, of the first message, or of the outermost object.
    pub fn field_names(&self) -> Vec<&str> {
        self.parsed.field_names()
    }

    /// As [`Schema::name`], but in Protobuf the message that the indexes of a payload choose.
    pub fn record_name(&self, payload: &[u8]) -> Option<String> {
        self.parsed.record_name(payload)
    }

    /// Why this schema cannot read all data of `writer`; empty if it can.
    pub fn incompatibilities(&self, writer: &Schema) -> Vec<Incompatibility> {
        if self.schema_type != writer.schema_type {
            let message =
                format!("the reader is {}, but the writer is {}", self.schema_type, writer.schema_type);
            return vec![Incompatibility { kind: "SCHEMA_TYPE_CHANGED", path: String::new(), message }];
        }
        let writer: &dyn Any = &*writer.parsed;
        self.parsed.incompatibilities(writer)
    }

    /// A payload as JSON that can be encoded again without a change of its value.
    pub fn decode_text(&self, payload: &[u8]) -> Result<DecodedValue, ValueError> {
        self.parsed.decode_text(payload)
    }

    /// The payload for JSON text. No number is rounded on the way. `message` names a Protobuf message other than the
    /// first.
    pub fn encode_text(&self, text: &str, message: Option<&str>) -> Result<Vec<u8>, ValueError> {
        self.parsed.encode_text(text, message)
    }

    /// The plain value of a payload: fields in the order of the schema, and unions without a wrapper.
    pub fn decode(&self, payload: &[u8]) -> Result<Value, ValueError> {
        self.parsed.decode(payload)
    }

    /// Checks that a payload is one whole value of this schema.
    pub fn validate(&self, payload: &[u8]) -> Result<(), ValueError> {
        self.parsed.validate(payload)
    }

    /// As [`Schema::encode_text`], for a value that a program has built.
    pub fn encode(&self, value: &Value, message: Option<&str>) -> Result<Vec<u8>, ValueError> {
        self.parsed.encode(value, message)
    }

    /// Which bytes of a payload belong to which field: in order, without gaps or overlaps. Empty for JSON Schema.
    pub fn explain(&self, payload: &[u8]) -> Vec<FieldSpan> {
        self.parsed.explain(payload)
    }

    /// An estimate of the memory that [`Schema::prepare`] takes, in bytes. It is 0 if nothing is left to do.
    pub fn preparation_bytes(&self) -> usize {
        self.parsed.preparation_bytes()
    }

    /// Does the work that would otherwise delay the first validation.
    pub fn prepare(&self) {
        self.parsed.prepare();
    }

    /// An estimate of its memory, in bytes.
    pub fn memory(&self) -> usize {
        self.parsed.memory()
    }
}

fn check_size(source: Source<'_>) -> Result<(), SchemaError> {
    let bytes = source.text.len();
    let count = source.imports.len();
    let total = bytes + source.imports.iter().map(|import| import.text.len()).sum::<usize>();
    let why = if bytes > MAX_SCHEMA_BYTES {
        format!(
            "the schema has {bytes} bytes, but the limit is {MAX_SCHEMA_BYTES}; move parts of it into references"
        )
    } else if count > MAX_IMPORTS {
        format!("the schema uses {count} other schemas, but the limit is {MAX_IMPORTS}; merge some of them")
    } else if total > MAX_TOTAL_BYTES {
        format!(
            "the schema and its references have {total} bytes, but the limit is {MAX_TOTAL_BYTES}; use fewer references"
        )
    } else {
        return Ok(());
    };
    Err(SchemaError::TooLarge(why))
}

#[cfg(feature = "parsers")]
fn parse_in(
    schema_type: SchemaType,
    source: Source<'_>,
    max_bytes: usize,
) -> Result<Box<dyn Language>, SchemaError> {
    let texts = source.imports.iter().map(|import| import.text).chain([source.text]);
    let syntax_bytes = match schema_type {
        SchemaType::Avro | SchemaType::Json => texts.map(crate::exact::tree_bytes).sum(),
        SchemaType::Protobuf => crate::protobuf::parser_bytes(texts),
    };
    let no_room = SchemaError::NoRoom { allowed_bytes: max_bytes };
    let Some(remaining_bytes) = max_bytes.checked_sub(syntax_bytes) else { return Err(no_room) };
    match schema_type {
        SchemaType::Avro => crate::avro::parse(source),
        SchemaType::Protobuf => crate::protobuf::parse(source),
        SchemaType::Json => crate::json::parse(source, remaining_bytes)
            .map_err(|error| if matches!(error, SchemaError::NoRoom { .. }) { no_room } else { error }),
    }
}

#[cfg(not(feature = "parsers"))]
fn parse_in(_: SchemaType, _: Source<'_>, _: usize) -> Result<Box<dyn Language>, SchemaError> {
    Err(SchemaError::Invalid(
        "this build cannot read schemas: enable the cargo feature `registry`".to_owned(),
    ))
}
