//! What each language offers.

use crate::error::ValueError;
use serde_json::Value;
use std::any::Any;
use std::fmt;
use std::ops::Range;

/// The text of a schema, and of the schemas that it uses.
#[derive(Clone, Copy, Debug)]
pub struct Source<'a> {
    /// The schema. Protobuf may also be a FileDescriptorProto in base64.
    pub text: &'a str,
    /// Its references and theirs. Each name stands once, after the names that it uses.
    pub imports: &'a [Import<'a>],
    /// What is refused.
    pub strictness: Strictness,
}

/// A schema that another one uses.
#[derive(Clone, Copy, Debug)]
pub struct Import<'a> {
    /// Avro's full name, Protobuf's import path, or the URL of a `$ref`.
    pub name: &'a str,
    /// The schema.
    pub text: &'a str,
}

/// What a parser refuses.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Strictness {
    /// A schema that a client registers: what the registry of its users would refuse.
    New,
    /// A schema that a registry has accepted: only what has no meaning.
    Accepted,
}

/// One reason why a reader cannot read all that a writer can write.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Incompatibility {
    /// The kind, such as `READER_FIELD_MISSING_DEFAULT_VALUE`.
    pub kind: &'static str,
    /// The place in the schema.
    pub path: String,
    /// A sentence that speaks of the reader and the writer.
    pub message: String,
}

/// Bytes of a payload and their meaning.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FieldSpan {
    /// The bytes, counted from the start of the payload.
    pub bytes: Range<usize>,
    /// The field, such as `customer.addresses[1].zip`; empty for the value as a whole.
    pub path: String,
    /// The type of the field in its schema.
    pub type_name: String,
    /// What the bytes are to the field.
    pub role: SpanRole,
    /// What they say, in a few words.
    pub meaning: String,
}

/// What bytes are to their field.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SpanRole {
    /// The value.
    Value,
    /// A length, a count of items, or the end of a list.
    Length,
    /// Protobuf's tag or message indexes, or the branch of an Avro union.
    Tag,
    /// Bytes that cannot be read, from the first fault to the end.
    Unreadable,
}

/// A payload as JSON.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DecodedValue {
    /// Compact JSON from which [`crate::Schema::encode_text`] writes the same value again.
    pub text: String,
    /// The same without what only encoding needs, such as the name of a union's branch. None if there is no such part.
    pub plain_text: Option<String>,
}

impl DecodedValue {
    /// From the value with and without what only encoding needs.
    #[cfg(feature = "parsers")]
    pub(crate) fn new(lossless: &Value, plain: Option<&Value>) -> DecodedValue {
        DecodedValue { text: lossless.to_string(), plain_text: plain.map(Value::to_string) }
    }
}

/// A parsed schema. [`crate::Schema`] describes the methods.
pub(crate) trait Language: Any + fmt::Debug + Send + Sync {
    fn text(&self) -> String;
    fn normalized_text(&self) -> String;
    fn serialized(&self) -> Option<String> {
        None
    }
    fn name(&self) -> Option<String>;
    fn field_names(&self) -> Vec<&str>;
    fn record_name(&self, _payload: &[u8]) -> Option<String> {
        self.name()
    }
    /// `writer` has the type of `self`.
    fn incompatibilities(&self, writer: &dyn Any) -> Vec<Incompatibility>;
    fn decode(&self, payload: &[u8]) -> Result<Value, ValueError>;
    fn decode_text(&self, payload: &[u8]) -> Result<DecodedValue, ValueError>;
    fn validate(&self, payload: &[u8]) -> Result<(), ValueError>;
    fn encode(&self, value: &Value, message: Option<&str>) -> Result<Vec<u8>, ValueError>;
    fn encode_text(&self, text: &str, message: Option<&str>) -> Result<Vec<u8>, ValueError>;
    fn explain(&self, _payload: &[u8]) -> Vec<FieldSpan> {
        Vec::new()
    }
    fn memory(&self) -> usize;
    fn preparation_bytes(&self) -> usize {
        0
    }
    fn prepare(&self) {}
}
