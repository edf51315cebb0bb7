//! Protocol Buffers: proto2 and proto3, as text or as a descriptor.
//!
//! protox parses the text. Names are resolved here, because a registry keeps files that protoc refuses. The modules in
//! their order; each uses only modules above it:
//!
//! ```text
//!   wire, scalar       the wire format
//!   tokens             words and strings of a text
//!   dialect            what other registries store and protox refuses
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
mod dialect;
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
use crate::exact;
use crate::language::{DecodedValue, FieldSpan, Incompatibility, Language, Source};
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use compile::ProtobufSchema;
use encode::{Encoder, TYPE_KEY};
use serde_json::Value;
use std::any::Any;
use validate::{Demand, Validator};
use well_known::WellKnown;

pub(crate) use source::parser_bytes;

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

    fn field_names(&self) -> Vec<&str> {
        let first = self.types.top_level.first().map(|index| &self.types.messages[*index]);
        first.iter().flat_map(|message| &message.fields).map(|field| field.name.as_str()).collect()
    }

    fn record_name(&self, payload: &[u8]) -> Option<String> {
        let (message, _) = indexes::read_indexes(&self.types, payload).ok()?;
        Some(message.full_name.clone())
    }

    fn incompatibilities(&self, writer: &dyn Any) -> Vec<Incompatibility> {
        let writer = writer.downcast_ref::<ProtobufSchema>();
        writer.map(|writer| compatibility::incompatibilities(&self.types, &writer.types)).unwrap_or_default()
    }

    fn decode(&self, payload: &[u8]) -> Result<Value, ValueError> {
        let (message, start) = indexes::read_optional_indexes(&self.types, payload)?;
        decode::decode(&self.types, message, &payload[start..])
    }

    /// Names the message if the value would otherwise be written as the first one.
    fn decode_text(&self, payload: &[u8]) -> Result<DecodedValue, ValueError> {
        let (message, start) = indexes::read_optional_indexes(&self.types, payload)?;
        let (mut value, mut differs) = decode::decode_losslessly(&self.types, message, &payload[start..])?;
        if self.name().is_some_and(|first| first != message.full_name)
            && self.encode(&value, None).is_ok()
            && let Value::Object(fields) = &mut value
        {
            fields.shift_insert(0, TYPE_KEY.to_owned(), message.full_name.as_str().into());
            differs = true;
        }
        let plain = differs.then(|| self.decode(payload)).transpose()?;
        Ok(DecodedValue::new(&value, plain.as_ref()))
    }

    /// The indexes must be there, because Confluent's deserializers fail without them.
    fn validate(&self, payload: &[u8]) -> Result<(), ValueError> {
        let (message, start) = indexes::read_indexes(&self.types, payload)?;
        Validator { types: &self.types, demand: Demand::Valid }.message(message, &payload[start..], 0)
    }

    fn encode(&self, value: &Value, message: Option<&str>) -> Result<Vec<u8>, ValueError> {
        let (chosen, mut payload) = indexes::write_indexes(&self.types, message)?;
        let named = value.get(TYPE_KEY).and_then(Value::as_str).filter(|_| WellKnown::of(chosen).is_none());
        let Some((name, fields)) = named.zip(value.as_object()) else {
            Encoder::new(&self.types).message(chosen, value, &mut payload)?;
            return Ok(payload);
        };
        let (named, mut payload) = indexes::write_indexes(&self.types, Some(name))?;
        if message.is_some() && named.full_name != chosen.full_name {
            return Err(ValueError::new(format!(
                "{TYPE_KEY} says {}, but the message {} was chosen; remove one of the two",
                named.full_name, chosen.full_name
            )));
        }
        Encoder::new(&self.types).fields(
            named,
            fields.iter().filter(|(key, _)| *key != TYPE_KEY),
            &mut payload,
        )?;
        Ok(payload)
    }

    fn encode_text(&self, text: &str, message: Option<&str>) -> Result<Vec<u8>, ValueError> {
        self.encode(&exact::parse(text)?, message)
    }

    fn explain(&self, payload: &[u8]) -> Vec<FieldSpan> {
        explain::explain(&self.types, payload)
    }

    fn memory(&self) -> usize {
        let texts = self.text.capacity() + self.normalized_text.as_ref().map_or(0, String::capacity);
        size_of::<ProtobufSchema>() + texts + self.descriptor.len() + self.types.memory()
    }
}
