//! Schemas in Avro, Protobuf and JSON Schema: how they are parsed, printed and compared, and how the values that they
//! describe are read and written. It must not know subjects, versions, or where schemas are kept.
//!
//! The modules in their order; each uses only modules above it:
//!
//! ```text
//!   limits     the bounds of schemas and values
//!   error      why a schema or a value is refused
//!   exact      JSON whose numbers keep all their digits
//!   language   what each language offers
//!   framing    the id of the schema in front of a value, or in a header
//!   avro       Apache Avro
//!   protobuf   Protocol Buffers
//!   json       JSON Schema
//!   schema     a parsed schema of any language
//! ```
#![forbid(unsafe_code)]

#[cfg(feature = "parsers")]
mod avro;
mod error;
#[cfg(feature = "parsers")]
mod exact;
pub mod framing;
#[cfg(feature = "parsers")]
mod json;
mod language;
pub mod limits;
#[cfg(feature = "parsers")]
mod protobuf;
mod schema;

pub use error::{SchemaError, ValueError};
pub use language::{DecodedValue, FieldSpan, Import, Incompatibility, Source, SpanRole, Strictness};
pub use schema::Schema;

/// Whether this build can parse schemas: it has the cargo feature `registry` of `ottla`.
pub const HAS_PARSERS: bool = cfg!(feature = "parsers");
