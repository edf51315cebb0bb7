//! The id of the schema in front of a value, or in a header.
//!
//! A serializer writes the byte 0 and a big-endian id of four bytes in front of the payload. Or it leaves the payload
//! bare, and writes that prefix, or the byte 1 and a GUID, into a header. Protobuf's message indexes follow the id in
//! both places; here they count as the start of the payload.

use ottla_types::registry::{SchemaGuid, SchemaId};
use std::borrow::Cow;
use std::fmt;

/// The header that names the schema of a key.
pub const KEY_HEADER: &str = "__key_schema_id";
/// The header that names the schema of a value.
pub const VALUE_HEADER: &str = "__value_schema_id";
/// The bytes of the prefix with an id.
pub const PREFIX_BYTES: usize = 5;

/// How a record names its schema.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum SchemaKey {
    /// By the number in a context.
    Id(SchemaId),
    /// By the GUID.
    Guid(SchemaGuid),
}

impl fmt::Display for SchemaKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            SchemaKey::Id(id) => write!(f, "id {id}"),
            SchemaKey::Guid(guid) => write!(f, "GUID {guid}"),
        }
    }
}

/// A key or a value that names its schema.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FramedValue<'a> {
    /// The schema.
    pub key: SchemaKey,
    /// What [`crate::Schema::decode`] takes.
    pub payload: Cow<'a, [u8]>,
}

/// Splits a key or a value. `header` is the last header [`KEY_HEADER`] or [`VALUE_HEADER`] of its record. None if
/// neither names a schema. Other bytes may begin with 0 too, so only the registry can confirm an id.
pub fn unframe<'a>(bytes: &'a [u8], header: Option<&[u8]>) -> Option<FramedValue<'a>> {
    match header.and_then(split_prefix) {
        Some((key, [])) => Some(FramedValue { key, payload: Cow::Borrowed(bytes) }),
        Some((key, indexes)) => Some(FramedValue { key, payload: Cow::Owned([indexes, bytes].concat()) }),
        None => {
            split_prefix(bytes).map(|(key, payload)| FramedValue { key, payload: Cow::Borrowed(payload) })
        }
    }
}

/// Puts the prefix with an id in front of a payload.
pub fn frame(id: SchemaId, payload: &[u8]) -> Vec<u8> {
    [&[0][..], &id.0.to_be_bytes(), payload].concat()
}

fn split_prefix(bytes: &[u8]) -> Option<(SchemaKey, &[u8])> {
    match bytes.split_first()? {
        (0, rest) => {
            let (id, rest) = rest.split_first_chunk()?;
            Some((SchemaKey::Id(SchemaId(i32::from_be_bytes(*id))), rest))
        }
        (1, rest) => {
            let (guid, rest) = rest.split_first_chunk()?;
            Some((SchemaKey::Guid(SchemaGuid(*guid)), rest))
        }
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_prefix_is_in_the_value_or_in_a_header() {
        let framed = frame(SchemaId(258), b"xy");
        assert_eq!(framed, b"\0\0\0\x01\x02xy");
        let value = unframe(&framed, None).unwrap();
        assert_eq!((value.key, &*value.payload), (SchemaKey::Id(SchemaId(258)), &b"xy"[..]));
        let header = [&[1][..], &[7; 16], &[0]].concat();
        let value = unframe(b"xy", Some(&header)).unwrap();
        assert_eq!((value.key, &*value.payload), (SchemaKey::Guid(SchemaGuid([7; 16])), &b"\0xy"[..]));
        assert_eq!(unframe(b"\0\0\0\x01", None), None);
        assert_eq!(unframe(b"plain text", Some(b"")), None);
    }
}
