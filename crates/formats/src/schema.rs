//! A parsed schema of any language.

use crate::error::{SchemaError, ValueError};
use crate::language::{FieldSpan, Incompatibility, Language, Source};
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
        check_size(source)?;
        Ok(Schema { schema_type, parsed: parse_in(schema_type, source)? })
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

    /// As [`Schema::name`], but in Protobuf the message that the indexes of a payload choose.
    pub fn record_name(&self, payload: &[u8]) -> Option<String> {
        self.parsed.record_name(payload)
    }

    /// Why this schema cannot read all data of `writer`; empty if it can.
    pub fn incompatibilities(&self, writer: &Schema) -> Vec<Incompatibility> {
        if self.schema_type != writer.schema_type {
            let message =
                format!("the reader is {}, and the writer is {}", self.schema_type, writer.schema_type);
            return vec![Incompatibility { kind: "SCHEMA_TYPE_CHANGED", path: String::new(), message }];
        }
        let writer: &dyn Any = &*writer.parsed;
        self.parsed.incompatibilities(writer)
    }

    /// A payload as JSON for people: fields in the order of the schema, and unions without a wrapper.
    pub fn decode(&self, payload: &[u8]) -> Result<Value, ValueError> {
        self.parsed.decode(payload)
    }

    /// Checks that a payload is one whole value of this schema.
    pub fn validate(&self, payload: &[u8]) -> Result<(), ValueError> {
        self.parsed.validate(payload)
    }

    /// The payload for JSON of the form that [`Schema::decode`] gives. `message` names a Protobuf message other than
    /// the first.
    pub fn encode(&self, value: &Value, message: Option<&str>) -> Result<Vec<u8>, ValueError> {
        self.parsed.encode(value, message)
    }

    /// Which bytes of a payload belong to which field: in order, without gaps or overlaps. Empty for JSON Schema.
    pub fn explain(&self, payload: &[u8]) -> Vec<FieldSpan> {
        self.parsed.explain(payload)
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
            "the schema has {bytes} bytes, and the limit is {MAX_SCHEMA_BYTES}; move parts of it into references"
        )
    } else if count > MAX_IMPORTS {
        format!("the schema uses {count} other schemas, and the limit is {MAX_IMPORTS}; join some of them")
    } else if total > MAX_TOTAL_BYTES {
        format!(
            "the schema and its references have {total} bytes, and the limit is {MAX_TOTAL_BYTES}; use fewer references"
        )
    } else {
        return Ok(());
    };
    Err(SchemaError::TooLarge(why))
}

#[cfg(feature = "parsers")]
fn parse_in(schema_type: SchemaType, source: Source<'_>) -> Result<Box<dyn Language>, SchemaError> {
    match schema_type {
        SchemaType::Avro => crate::avro::parse(source),
        SchemaType::Protobuf => crate::protobuf::parse(source),
        SchemaType::Json => crate::json::parse(source),
    }
}

#[cfg(not(feature = "parsers"))]
fn parse_in(_: SchemaType, _: Source<'_>) -> Result<Box<dyn Language>, SchemaError> {
    Err(SchemaError::Invalid("this build reads no schemas: turn on the cargo feature `registry`".to_owned()))
}
