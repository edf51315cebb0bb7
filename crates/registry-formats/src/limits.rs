//! The bounds of schemas and values. They keep the work and the stack of each call small.

/// The longest text of a schema, in bytes.
pub const MAX_SCHEMA_BYTES: usize = 4 << 20;
/// The most schemas that one schema uses, directly or through others.
pub const MAX_IMPORTS: usize = 1000;
/// The longest text of a schema and of all that it uses, in bytes.
pub const MAX_TOTAL_BYTES: usize = 16 << 20;
/// The deepest nesting of a schema or a value. A stack of 2 MiB holds it.
pub const MAX_DEPTH: usize = 128;
/// The most reasons that one comparison of two schemas gives.
pub const MAX_INCOMPATIBILITIES: usize = 100;
/// The most fields and elements of a value that is turned into JSON.
pub const MAX_VALUE_NODES: usize = 1 << 20;
/// The most spans that explain a value.
pub const MAX_SPANS: usize = 20_000;
