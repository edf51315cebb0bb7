//! Protocol Buffers: proto2 and proto3, as text or as a descriptor.
//!
//! protox parses the text. Names are resolved here, because a registry keeps files that protoc refuses. The modules in
//! their order; each uses only modules above it:
//!
//! ```text
//!   wire, scalar       the wire format
//!   tokens             words and strings of a text
//!   descriptor         a FileDescriptorProto
//!   source             one file from text or base64, within limits
//!   built_in, imports  the files that a schema imports
//!   types              messages and enums with resolved names
//!   defaults, link     from files to types
//!   checks             the rules for a new schema
//!   literal, options   standard and custom options
//!   layout, print      from a descriptor to text
//!   compile            all steps of parsing
//!   compatibility      whether one schema reads the data of another
//!   indexes, path      the message of a payload, and the field of an error
//!   validate, well_known, decode, encode, explain     values
//! ```

mod built_in;
mod checks;
mod compatibility;
mod compile;
mod decode;
mod defaults;
mod descriptor;
mod encode;
mod explain;
mod imports;
mod indexes;
mod layout;
mod link;
mod literal;
mod options;
mod path;
mod print;
mod scalar;
mod source;
mod tokens;
mod types;
mod validate;
mod well_known;
mod wire;

use crate::error::{SchemaError, ValueError};
use crate::language::{FieldSpan, Incompatibility, Language, Source};
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use compile::ProtobufSchema;
use encode::Encoder;
use serde_json::Value;
use std::any::Any;
use validate::{Demand, Validator};

pub(crate) fn parse(source: Source<'_>) -> Result<Box<dyn Language>, SchemaError> {
    Ok(Box::new(compile::compile(source)?))
}

impl Language for ProtobufSchema {
    fn text(&self) -> String {
        self.text.clone()
    }

    fn normalized_text(&self) -> String {
        self.normalized_text.as_ref().unwrap_or(&self.text).clone()
    }

    fn serialized(&self) -> Option<String> {
        Some(STANDARD.encode(&self.descriptor))
    }

    fn name(&self) -> Option<String> {
        self.types.top_level.first().map(|index| self.types.messages[*index].full_name.clone())
    }

    fn incompatibilities(&self, writer: &dyn Any) -> Vec<Incompatibility> {
        let writer = writer.downcast_ref::<ProtobufSchema>();
        writer.map(|writer| compatibility::incompatibilities(&self.types, &writer.types)).unwrap_or_default()
    }

    fn decode(&self, payload: &[u8]) -> Result<Value, ValueError> {
        let (message, start) = indexes::read_optional_indexes(&self.types, payload)?;
        decode::decode(&self.types, message, &payload[start..])
    }

    /// The indexes must be there, because Confluent's deserializers fail without them.
    fn validate(&self, payload: &[u8]) -> Result<(), ValueError> {
        let (message, start) = indexes::read_indexes(&self.types, payload)?;
        Validator { types: &self.types, demand: Demand::Valid }.message(message, &payload[start..], 0)
    }

    fn encode(&self, value: &Value, message: Option<&str>) -> Result<Vec<u8>, ValueError> {
        let (message, mut payload) = indexes::write_indexes(&self.types, message)?;
        Encoder::new(&self.types).message(message, value, &mut payload)?;
        Ok(payload)
    }

    fn explain(&self, payload: &[u8]) -> Vec<FieldSpan> {
        explain::explain(&self.types, payload)
    }

    fn memory(&self) -> usize {
        let texts = self.text.capacity() + self.normalized_text.as_ref().map_or(0, String::capacity);
        size_of::<ProtobufSchema>() + texts + self.descriptor.len() + self.types.memory()
    }
}
