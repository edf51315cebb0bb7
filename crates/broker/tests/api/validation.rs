//! Topics that check keys and values against the schema registry.

use crate::api::configs::set_topic;
use crate::api::data::{batches, create, fetch_request, only, produce_request};
use crate::api::world::{Peer, broker};
use ottla_broker::Server;
use ottla_broker::registry::{Deletion, Registration, Registry, SchemaBody, SubjectVersion};
use ottla_registry_formats::framing::{VALUE_HEADER, frame};
use ottla_types::registry::{SchemaId, SchemaType};
use ottla_wire::batch::{BatchBuilder, Header, NewRecord};
use ottla_wire::codec::Compression;
use ottla_wire::{ErrorCode, Uuid};

const ORDER: &str = r#"{"type":"record","name":"Order","namespace":"shop","fields":[
    {"name":"id","type":"long"},{"name":"note","type":"string"}]}"#;
/// The order 1 with the note "hi".
const GOOD: &[u8] = b"\x02\x04hi";
/// Its note ends early.
const CUT: &[u8] = b"\x02\x08hi";
const VALUES: (&str, &str) = ("confluent.value.schema.validation", "true");
const PAYLOADS: (&str, &str) = ("ottla.payload.validation", "true");

struct World {
    server: Server,
    peer: Peer,
    topic: Uuid,
}

fn value(bytes: &[u8]) -> NewRecord<'_> {
    NewRecord { timestamp: 1, key: None, value: Some(bytes), headers: &[] }
}

impl World {
    async fn new(configs: &[(&str, &str)]) -> World {
        let server = broker(&[]).await;
        let mut peer = Peer::connect(&server).await;
        let topic = create(&mut peer, configs).await;
        World { server, peer, topic }
    }

    async fn register(&self, subject: &str, schema_type: SchemaType, text: &str) -> SubjectVersion {
        let body = SchemaBody { schema_type, text: text.into(), ..SchemaBody::default() };
        let request = Registration { body, ..Registration::default() };
        Registry::new(self.server.context()).register(subject, request).await.unwrap()
    }

    async fn order(&self, subject: &str) -> SchemaId {
        self.register(subject, SchemaType::Avro, ORDER).await.schema.id
    }

    /// The records that the response names. Without one, the batch was accepted.
    async fn refused_in(&mut self, codec: Compression, records: &[NewRecord<'_>]) -> Vec<(i32, String)> {
        let mut builder = BatchBuilder::new(codec);
        records.iter().for_each(|record| builder.push(record));
        let mut response =
            self.peer.call(&produce_request(self.topic, 0, builder.build().unwrap()), 13).await;
        let row = response.responses.remove(0).partition_responses.remove(0);
        let expected = if row.record_errors.is_empty() { ErrorCode::NONE } else { ErrorCode::INVALID_RECORD };
        assert_eq!(ErrorCode(row.error_code), expected, "{:?}", row.error_message);
        let errors = row.record_errors.into_iter();
        errors.map(|one| (one.batch_index, one.batch_index_error_message.unwrap().to_string())).collect()
    }

    async fn refused(&mut self, records: &[NewRecord<'_>]) -> Vec<(i32, String)> {
        self.refused_in(Compression::None, records).await
    }

    async fn stored_batches(&mut self) -> usize {
        batches(&only(self.peer.call(&fetch_request(self.topic, 12, 0), 12).await)).len()
    }
}

#[tokio::test]
async fn a_value_must_name_a_live_version_of_its_subject() {
    let mut world = World::new(&[VALUES]).await;
    let id = world.order("events-value").await;
    let other = world.register("other-value", SchemaType::Avro, r#""int""#).await.schema.id;
    let good = frame(id, GOOD);
    let tombstone = NewRecord { value: None, ..value(b"") };
    let plain_key = NewRecord { key: Some(b"plain"), ..value(&good) };
    // The payload is not read.
    assert_eq!(world.refused(&[plain_key, tombstone, value(&frame(id, CUT))]).await, []);
    let foreign = frame(other, b"\x02");
    let refused = world.refused(&[value(b"plain"), value(&good), value(&foreign)]).await;
    let expected = [
        (0, "the value does not reference a schema: write it with a schema registry serializer"),
        (
            2,
            "the value references the schema with id 2, which is not a version of subject 'events-value': \
             register it there",
        ),
    ];
    assert_eq!(refused, expected.map(|(number, why)| (number, why.to_owned())));
    Registry::new(world.server.context()).delete_subject("events-value", Deletion::Soft).await.unwrap();
    let refused = world.refused(&[value(&good)]).await;
    assert!(refused[0].1.contains("the deleted version 1 of subject 'events-value'"), "{refused:?}");
    assert_eq!(world.stored_batches().await, 1);
    set_topic(&mut world.peer, VALUES.0, "false").await;
    assert_eq!(world.refused(&[value(b"plain")]).await, []);
}

#[tokio::test]
async fn keys_are_checked_against_their_own_subject() {
    let mut world = World::new(&[("confluent.key.schema.validation", "true"), PAYLOADS]).await;
    let good = frame(world.order("events-value").await, GOOD);
    let key = frame(world.register("events-key", SchemaType::Avro, r#""int""#).await.schema.id, b"\x02");
    let keyed = |key| NewRecord { key: Some(key), ..value(&good) };
    let refused = world.refused(&[keyed(&key), keyed(&good), keyed(&key[..5]), value(&good)]).await;
    assert_eq!(refused.iter().map(|(number, _)| *number).collect::<Vec<_>>(), [1, 2]);
    assert!(refused[0].1.starts_with(
        "the key references the schema with id 1, which is not a version of subject 'events-key'"
    ));
    assert!(
        refused[1].1.starts_with("the key does not conform to version 1 of subject 'events-key'"),
        "{refused:?}"
    );
}

#[tokio::test]
async fn a_payload_that_does_not_fit_is_refused_with_its_field() {
    let proto = "syntax = \"proto3\"; message Order { int64 id = 1; string note = 2; }";
    let json = r#"{"properties":{"note":{"type":"string"}}}"#;
    for (schema_type, text, good, bad) in [
        (SchemaType::Avro, ORDER, GOOD, CUT),
        (SchemaType::Protobuf, proto, b"\0\x08\x01\x12\x02hi", b"\0\x08\x01\x12\x02\xff\xff"),
        (SchemaType::Json, json, br#"{"note":"hi"}"#, br#"{"note":7}"#),
    ] {
        let mut world = World::new(&[PAYLOADS]).await;
        let id = world.register("events-value", schema_type, text).await.schema.id;
        let good = frame(id, good);
        for codec in [Compression::None, Compression::Zstd] {
            let refused = world.refused_in(codec, &[value(&good), value(&frame(id, bad))]).await;
            let [(1, why)] = &refused[..] else { panic!("{refused:?}") };
            assert!(
                why.starts_with(
                    "the value does not conform to version 1 of subject 'events-value': field note: "
                ),
                "{why}"
            );
            assert_eq!(world.refused_in(codec, &[value(&good)]).await, []);
        }
        assert_eq!(world.stored_batches().await, 2);
    }
}

#[tokio::test]
async fn a_header_may_name_the_schema() {
    let mut world = World::new(&[PAYLOADS]).await;
    let guid = world.register("events-value", SchemaType::Avro, ORDER).await.schema.guid;
    let prefix = [&[1][..], &guid.0].concat();
    let headers = [Header { key: VALUE_HEADER.as_bytes(), value: Some(&prefix) }];
    let record = |bytes| NewRecord { headers: &headers, ..value(bytes) };
    let refused = world.refused(&[record(GOOD), record(CUT)]).await;
    assert_eq!(refused.iter().map(|(number, _)| *number).collect::<Vec<_>>(), [1]);
}

#[tokio::test]
async fn the_name_of_the_record_may_give_the_subject() {
    let proto = "syntax = \"proto3\"; package shop; message First {} message Second {}";
    for (strategy, prefix) in [("RecordNameStrategy", ""), ("TopicRecordNameStrategy", "events-")] {
        let class = format!("io.confluent.kafka.serializers.subject.{strategy}");
        let mut world = World::new(&[VALUES, ("confluent.value.subject.name.strategy", &class)]).await;
        let order = frame(world.order("events-value").await, GOOD);
        let refused = world.refused(&[value(&order), value(&frame(SchemaId(77), GOOD))]).await;
        assert!(
            refused[0].1.contains(&format!("not a version of subject '{prefix}shop.Order'")),
            "{refused:?}"
        );
        assert!(refused[1].1.contains("id 77, which is not in the registry"), "{refused:?}");
        world.order(&format!("{prefix}shop.Order")).await;
        let id = world.register(&format!("{prefix}shop.Second"), SchemaType::Protobuf, proto).await.schema.id;
        let refused =
            world.refused(&[value(&order), value(&frame(id, b"\x02\x02")), value(&frame(id, b"\0"))]).await;
        let [(2, why)] = &refused[..] else { panic!("{refused:?}") };
        assert!(why.contains(&format!("not a version of subject '{prefix}shop.First'")), "{why}");
    }
}

#[tokio::test]
async fn a_large_batch_is_read_to_its_end_and_its_answer_is_bounded() {
    let mut world = World::new(&[PAYLOADS]).await;
    let id = world.order("events-value").await;
    let good = frame(id, GOOD);
    let mut records = vec![value(&good); 50_000];
    assert_eq!(world.refused_in(Compression::Zstd, &records).await, []);
    records.push(value(b"plain"));
    assert_eq!(world.refused_in(Compression::Zstd, &records).await[0].0, 50_000);
    assert_eq!(world.refused(&vec![value(b"plain"); 5000]).await.len(), 1000);
}
