//! Schemas for the tests of the console, and values that are encoded by hand after the specifications of their formats.

use crate::web::world::World;
use bytes::Bytes;
use ottla_broker::registry::{Registration, Registry, SchemaBody, SubjectVersion};
use ottla_client::Record;
use ottla_types::registry::SchemaType;

pub(crate) const LETTER: &str = r#"{"type":"record","name":"Letter","fields":[
    {"name":"number","type":"long"},{"name":"to","type":"string"}]}"#;
/// [`LETTER`] with a field that has a default.
pub(crate) const STAMPED_LETTER: &str = r#"{"type":"record","name":"Letter","fields":[
    {"name":"number","type":"long"},{"name":"to","type":"string"},{"name":"stamp","type":"int","default":0}]}"#;
pub(crate) const PARCEL: &str = "syntax = \"proto3\";\nmessage Parcel { int32 grams = 1; string to = 2; }";

pub(crate) fn registry(world: &World) -> Registry {
    Registry::new(&world.context)
}

pub(crate) fn body(schema_type: SchemaType, text: &str) -> SchemaBody {
    SchemaBody { schema_type, text: text.into(), ..Default::default() }
}

pub(crate) async fn register(world: &World, subject: &str, body: SchemaBody) -> SubjectVersion {
    registry(world).register(subject, Registration { body, ..Default::default() }).await.unwrap()
}

pub(crate) async fn register_avro(world: &World, subject: &str, text: &str) -> SubjectVersion {
    register(world, subject, body(SchemaType::Avro, text)).await
}

pub(crate) fn framed(version: &SubjectVersion, payload: &[u8]) -> Vec<u8> {
    [&[0][..], &version.schema.id.0.to_be_bytes(), payload].concat()
}

pub(crate) fn avro_long(number: usize) -> Vec<u8> {
    let mut zigzag = number * 2;
    let mut bytes = Vec::new();
    while zigzag >= 0x80 {
        bytes.push(u8::try_from(zigzag & 0x7f).unwrap() | 0x80);
        zigzag >>= 7;
    }
    bytes.push(u8::try_from(zigzag).unwrap());
    bytes
}

pub(crate) fn avro_string(text: &str) -> Vec<u8> {
    [&avro_long(text.len()), text.as_bytes()].concat()
}

/// A payload of [`LETTER`].
pub(crate) fn letter(number: usize, to: &str) -> Vec<u8> {
    [avro_long(number), avro_string(to)].concat()
}

pub(crate) fn with_value(value: Vec<u8>) -> Record {
    Record { value: Some(Bytes::from(value)), ..Default::default() }
}

/// Appends a batch to partition 0 of "letters".
pub(crate) async fn send(world: &World, records: Vec<Record>) {
    world.producer(None).await.send("letters", Some(0), records).await.unwrap();
}
