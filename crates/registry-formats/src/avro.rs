//! Apache Avro. Java's library judges what is a schema, how it is printed, and which schemas are compatible.
//!
//! The modules in their order; each uses only modules above it:
//!
//! ```text
//!   fault           errors in values, and users' text in messages
//!   syntax          JSON as Java's library reads and writes it
//!   binary          the numbers and lengths of the binary encoding
//!   decimal         decimals as text
//!   time            dates and times as text
//!   logical         which logical type a type has
//!   model           the types of a schema
//!   link            references to types that are defined later, and the checks that need all types
//!   parse           from text to types
//!   print           from types to text
//!   compatibility   whether a reader can read the data of a writer
//!   scalar          values without parts, as JSON and from JSON
//!   walk            one pass over a payload
//!   branch          which branch of a union a value belongs to
//!   decode          from a payload to JSON
//!   explain         which bytes belong to which field
//!   encode          from JSON to a payload
//! ```

mod binary;
mod branch;
mod compatibility;
mod decimal;
mod decode;
mod encode;
mod explain;
mod fault;
mod link;
mod logical;
mod model;
mod parse;
mod print;
mod scalar;
mod syntax;
mod time;
mod walk;

use crate::error::{SchemaError, ValueError};
use crate::exact;
use crate::language::{DecodedValue, FieldSpan, Incompatibility, Language, Source, Strictness};
use model::{Kind, Types};
use serde_json::Value;
use std::any::Any;

#[derive(Debug)]
struct Avro {
    types: Types,
    text: String,
}

pub(crate) fn parse(source: Source<'_>) -> Result<Box<dyn Language>, SchemaError> {
    let types = parse::parse(source)?;
    let text = print::text(&types)?;
    // A registry stores the printed text. It can be deeper than the source, and Java's short names can be ambiguous.
    if text != source.text {
        parse::parse(Source { text: &text, strictness: Strictness::Accepted, ..source })
            .map_err(|error| parse::prefixed("in the form in which the schema is stored", error))?;
    }
    Ok(Box::new(Avro { types, text }))
}

impl Language for Avro {
    fn text(&self) -> String {
        self.text.clone()
    }

    fn normalized_text(&self) -> String {
        print::normalized_text(&self.types)
    }

    fn name(&self) -> Option<String> {
        self.types[self.types.root].name().map(|name| name.full().to_owned())
    }

    fn field_names(&self) -> Vec<&str> {
        let Kind::Record(record) = &self.types[self.types.root].kind else { return Vec::new() };
        record.fields.iter().map(|field| field.name.as_str()).collect()
    }

    fn incompatibilities(&self, writer: &dyn Any) -> Vec<Incompatibility> {
        match writer.downcast_ref::<Avro>() {
            Some(writer) => compatibility::incompatibilities(&self.types, &writer.types),
            None => {
                let message = "the reader is Avro, but the writer is not".to_owned();
                vec![Incompatibility { kind: "SCHEMA_TYPE_CHANGED", path: String::new(), message }]
            }
        }
    }

    fn decode(&self, payload: &[u8]) -> Result<Value, ValueError> {
        Ok(decode::decode(&self.types, payload)?)
    }

    fn decode_text(&self, payload: &[u8]) -> Result<DecodedValue, ValueError> {
        Ok(decode::decode_text(&self.types, payload)?)
    }

    fn validate(&self, payload: &[u8]) -> Result<(), ValueError> {
        Ok(walk::validate(&self.types, payload)?)
    }

    fn encode(&self, value: &Value, message: Option<&str>) -> Result<Vec<u8>, ValueError> {
        if message.is_some() {
            return Err(ValueError::new(
                "only Protobuf schemas have messages; do not specify one for an Avro schema",
            ));
        }
        Ok(encode::encode(&self.types, value)?)
    }

    fn encode_text(&self, text: &str, message: Option<&str>) -> Result<Vec<u8>, ValueError> {
        self.encode(&exact::parse(text)?, message)
    }

    fn explain(&self, payload: &[u8]) -> Vec<FieldSpan> {
        explain::explain(&self.types, payload)
    }

    fn memory(&self) -> usize {
        size_of::<Avro>() + self.text.capacity() + self.types.memory()
    }
}
