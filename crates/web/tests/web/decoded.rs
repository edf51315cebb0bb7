//! Records that name a schema: in lists, in the search, and byte by byte.

use crate::web::registered::{
    LETTER, PARCEL, STAMPED_LETTER, avro_long, avro_string, body, framed, letter, register, register_avro,
    registry, send, with_value,
};
use crate::web::secured::{Visitor, acl, add_acls, secured};
use crate::web::world::{HOSTILE, HOSTILE_IN_QUERY, World, column, record};
use axum::http::StatusCode;
use ottla_broker::registry::Deletion;
use ottla_client::Record;
use ottla_types::acl::Operation::{Describe, Read};
use ottla_types::acl::ResourceType::Topic;
use ottla_types::registry::SchemaType;
use serde_json::{Value, json};

/// The message indexes, 150 grams, and the text "ada".
const PARCEL_PAYLOAD: &[u8] = b"\0\x08\x96\x01\x12\x03ada";

async fn world_with_topic() -> World {
    let world = World::new().await;
    world.create("letters", 1).await;
    world
}

async fn rows(world: &World) -> Value {
    world.json("/topics/letters/0?offset=0").await["records"].take()
}

async fn found(world: &World, query: &str) -> Vec<i64> {
    let mut offsets = Vec::new();
    let mut next = Some(format!("?{query}"));
    while let Some(query) = next {
        let page = world.json(&format!("/topics/letters/messages{query}")).await;
        offsets.extend(page["records"].as_array().unwrap().iter().map(|row| row["offset"].as_i64().unwrap()));
        next = page["next"].as_str().map(str::to_owned);
    }
    offsets
}

fn with_header(name: &str, prefix: Vec<u8>, record: Record) -> Record {
    Record { headers: vec![(name.to_owned(), Some(prefix.into()))], ..record }
}

#[tokio::test]
async fn each_format_is_shown_as_json_with_its_subject_and_its_bytes_stay() {
    let world = world_with_topic().await;
    register_avro(&world, "a-copy-value", LETTER).await;
    let avro = register_avro(&world, "letters-value", LETTER).await;
    let key = register_avro(&world, "letters-key", "\"string\"").await;
    let protobuf = register(&world, "letters-Parcel", body(SchemaType::Protobuf, PARCEL)).await;
    let card = register(&world, "Card", body(SchemaType::Json, r#"{"type":"object"}"#)).await;
    let first = Record {
        key: Some(framed(&key, &avro_string("k1")).into()),
        ..with_value(framed(&avro, &letter(7, "ada")))
    };
    let large = r#"{"n":123456789012345678901.10}"#;
    let others = [framed(&protobuf, PARCEL_PAYLOAD), framed(&card, large.as_bytes())].map(with_value);
    send(&world, [first].into_iter().chain(others).collect()).await;

    let rows = rows(&world).await;
    let values = column(&rows, "decoded_value");
    let texts = [r#"{"number":7,"to":"ada"}"#, r#"{"grams":150,"to":"ada"}"#, large];
    assert_eq!(column(&column(&values, "json"), "content"), json!(texts));
    assert_eq!(
        column(&column(&values, "schema"), "subject"),
        json!(["letters-value", "letters-Parcel", "Card"])
    );
    assert_eq!(
        values[0]["schema"],
        json!({"subject": "letters-value", "version": 1, "id": 1, "type": "AVRO"})
    );
    assert_eq!(rows[0]["decoded_key"]["json"]["content"], "\"k1\"");
    assert_eq!(
        rows[0]["value"],
        json!({"content": "00000000010e06616461", "form": "hex", "bytes": 10, "cut": false})
    );
    assert_eq!(world.json("/topics/letters/messages").await["records"][2], rows[0]);
    assert_eq!(world.json("/topics/letters/0/0").await["record"], rows[0]);
    for path in ["/topics/letters/0", "/topics/letters/messages", "/topics/letters/0/0"] {
        let page = world.page(path).await;
        assert!(
            page.contains("/schema?subject=letters-value&amp;version=1\">letters-value, version 1</a>"),
            "{page}"
        );
        assert!(page.contains("<span class=\"string\">&#34;ada&#34;</span>"), "{page}");
    }
}

#[tokio::test]
async fn a_header_may_name_the_schema() {
    let world = world_with_topic().await;
    let avro = register_avro(&world, "letters-value", LETTER).await;
    let protobuf = register(&world, "letters-key", body(SchemaType::Protobuf, PARCEL)).await;
    let avro_guid = [&[1][..], &avro.schema.guid.0].concat();
    let protobuf_guid = [&[1][..], &protobuf.schema.guid.0, &[0]].concat();
    let keyed = Record { key: Some(PARCEL_PAYLOAD[1..].into()), ..Default::default() };
    let records = vec![
        with_header("__value_schema_id", avro_guid.clone(), with_value(letter(1, "ada"))),
        with_header("__value_schema_id", framed(&avro, b""), with_value(letter(2, "bob"))),
        with_header("__key_schema_id", protobuf_guid, keyed),
        with_header("__value_schema_id", avro_guid, Record { value: None, ..record("tombstone", "") }),
        with_header("__value_schema_id", vec![1; 17], with_value(letter(3, "eve"))),
    ];
    send(&world, records).await;
    let rows = rows(&world).await;
    assert_eq!(rows[0]["decoded_value"]["json"]["content"], r#"{"number":1,"to":"ada"}"#);
    assert_eq!(rows[1]["decoded_value"]["json"]["content"], r#"{"number":2,"to":"bob"}"#);
    assert_eq!(rows[2]["decoded_key"]["json"]["content"], r#"{"grams":150,"to":"ada"}"#);
    assert_eq!(rows[3]["decoded_value"], Value::Null);
    assert!(rows[4]["decoded_value"]["fault"].as_str().unwrap().contains("no schema with GUID 01010101-"));
    let spans = world.json("/topics/letters/0/2").await["key_fields"]["spans"].take();
    assert_eq!(column(&spans, "at"), json!([null, 0, 1, 3, 4, 5]));
}

#[tokio::test]
async fn bytes_that_cannot_be_decoded_are_shown_as_they_are() {
    let world = world_with_topic().await;
    let avro = register_avro(&world, "letters-value", LETTER).await;
    // The last long is also the id 1 and a valid payload.
    let longs = [42_i64, 1_796_016_009_123, 0x0102_0261].map(|long| long.to_be_bytes().to_vec());
    let keyed = longs.map(|long| Record { key: Some(long.into()), ..record("", "plain") });
    let broken = [b"\0\0\0\0\x63unknown".to_vec(), framed(&avro, &letter(7, "grace")[..4])].map(with_value);
    send(&world, keyed.into_iter().chain(broken).collect()).await;
    let mut producer = world.producer(Some("t")).await;
    producer.begin().await.unwrap();
    producer.send("letters", Some(0), vec![record("k", "v")]).await.unwrap();
    producer.commit().await.unwrap();

    let rows = rows(&world).await;
    assert_eq!(column(&rows, "decoded_key"), json!(vec![(); 7]));
    let values = column(&rows, "decoded_value");
    assert_eq!(column(&values, "json"), json!(vec![(); 7]));
    assert_eq!(values[3]["fault"], "the registry has no schema with id 99 that you may read");
    assert!(values[4]["fault"].as_str().unwrap().contains("field to"), "{values}");
    assert_eq!((&values[4]["schema"]["id"], &values[6]), (&json!(1), &Value::Null));
    let page = world.page("/topics/letters/0").await;
    assert!(
        page.contains("00000000  00 00 00 00 63 75 6e 6b  6e 6f 77 6e              |....cunknown|"),
        "{page}"
    );
    assert_eq!(page.matches("Not decoded: ").count(), 2);
    assert_eq!(found(&world, "value=63+75+6e+6b").await, [3]);
    let spans = world.json("/topics/letters/0/4").await["value_fields"]["spans"].take();
    assert_eq!(spans.as_array().unwrap().last().unwrap()["role"], "unreadable");
}

#[tokio::test]
async fn the_context_of_the_topics_subject_decides_what_an_id_means() {
    let world = world_with_topic().await;
    register_avro(&world, "other-value", "\"string\"").await;
    register_avro(&world, ":.aside:other-value", "\"bytes\"").await;
    let staged = register_avro(&world, ":.staging:letters-value", LETTER).await;
    registry(&world).delete_subject(&staged.subject, Deletion::Soft).await.unwrap();
    send(&world, vec![with_value(framed(&staged, &letter(7, "ada")))]).await;
    let value = rows(&world).await[0]["decoded_value"].take();
    assert_eq!(
        value["schema"],
        json!({"subject": ":.staging:letters-value", "version": 1, "id": 1, "type": "AVRO"})
    );
    assert_eq!(value["json"]["content"], r#"{"number":7,"to":"ada"}"#);
}

#[tokio::test]
async fn the_search_matches_the_json_and_its_text_stays_text() {
    let world = world_with_topic().await;
    let old = register_avro(&world, "letters-value", LETTER).await;
    let new = register_avro(&world, "letters-value", STAMPED_LETTER).await;
    let key = register_avro(&world, "letters-key", "\"long\"").await;
    let long_text = "é".repeat(3000) + "\u{7f}needle";
    let records = vec![
        with_value(framed(&old, &letter(4711, "Žofie"))),
        with_value(framed(&old, &letter(2, HOSTILE))),
        Record {
            key: Some(framed(&key, &avro_long(815)).into()),
            ..with_value(framed(&new, &[letter(3, &long_text), avro_long(55)].concat()))
        },
        record("815", r#"{"number":4711}"#),
    ];
    send(&world, records).await;
    for (query, expected) in [
        ("value=%22number%22%3A4711", &[3, 0][..]),
        ("value=%22to%22%3A%22%C5%BDofie", &[0]),
        (&format!("value=to%22%3A%22{HOSTILE_IN_QUERY}"), &[1]),
        ("value=needle%22%2C%22stamp%22%3A55", &[2]),
        ("key=815", &[3, 2]),
        ("key=815&value=stamp", &[2]),
        ("value=0x0000000002", &[2]),
        ("value=4712", &[]),
    ] {
        assert_eq!(found(&world, query).await, expected, "{query}");
    }
    let json = rows(&world).await[2]["decoded_value"]["json"].take();
    assert_eq!((&json["cut"], json["content"].as_str().unwrap().len()), (&json!(true), 4000));
    let whole = world.json(&format!("/topics/letters/0?offset=2&count=1&bytes={}", json["bytes"])).await;
    assert_eq!(whole["records"][0]["decoded_value"]["json"]["cut"], false);
    for path in ["/topics/letters/messages", "/topics/letters/0/1"] {
        assert!(world.page(path).await.contains("\\u{202e}"));
    }
}

#[tokio::test]
async fn a_search_continues_within_a_batch_that_has_more_records_than_a_step_decodes() {
    let world = world_with_topic().await;
    let schema = register_avro(&world, "letters-value", "\"long\"").await;
    send(&world, (0..20_000).map(|number| with_value(framed(&schema, &avro_long(number)))).collect()).await;
    let last_batch = world.json("/topics/letters/0?count=1").await["records"][0]["batch"].take();
    assert_eq!(world.json("/topics/letters/0/17000").await["record"]["batch"], 0);
    // The last records of the first batch that one step can decode begin at this offset.
    let boundary = last_batch.as_i64().unwrap() - 16_384;
    let digits = (boundary / 10).to_string();
    let expected: Vec<i64> =
        (0..20_000_i64).rev().filter(|number| number.to_string().contains(&digits)).collect();
    assert_eq!(found(&world, &format!("value={digits}")).await, expected);
}

#[tokio::test]
async fn every_byte_of_a_value_belongs_to_a_field() {
    let world = world_with_topic().await;
    let avro = register_avro(&world, "letters-value", LETTER).await;
    let values =
        [framed(&avro, &letter(300, "ada")), framed(&avro, &letter(1, &"x".repeat(5000))), vec![0xff]];
    send(&world, values.map(with_value).into()).await;
    let spans = world.json("/topics/letters/0/0").await["value_fields"]["spans"].take();
    assert_eq!(column(&spans, "at"), json!([0, 1, 5, 7, 8]));
    assert_eq!(column(&spans, "role"), json!(["prefix", "prefix", "value", "length", "value"]));
    assert_eq!(column(&spans, "path"), json!(["(magic byte)", "(schema id)", "number", "to", "to"]));
    let page = world.page("/topics/letters/0/0").await;
    assert!(page.contains("id=\"valueb5\" href=\"#valuen2\" data-b=\"5\" data-n=\"2\">d8</a>"), "{page}");
    assert_eq!(page.matches("data-b=").count(), 11);
    assert!(world.page("/topics/letters/0/1").await.contains("And 912 more bytes."));
    assert_eq!(world.json("/topics/letters/0/2").await["value_fields"], Value::Null);
    for path in
        ["/topics/letters/0/3", "/topics/letters/0/x", "/topics/letters/1/0", "/topics/letters/0/0/other"]
    {
        assert_eq!(world.get(path).await.status, StatusCode::NOT_FOUND, "{path}");
    }
}

#[tokio::test]
async fn a_user_sees_and_searches_fields_only_with_the_right_to_read_the_schema() {
    let world = secured(&[]).await;
    world.create("letters", 1).await;
    register_avro(&world, "a-hidden-value", LETTER).await;
    let schema = register_avro(&world, "parcels-value", LETTER).await;
    send(&world, vec![with_value(framed(&schema, &letter(7, "ada")))]).await;
    add_acls(&world, [acl(Read, Topic, "letters")]).await;
    let alice = Visitor::logged_in(&world, "alice").await;
    for may_read in [false, true] {
        for path in ["/topics/letters/0", "/topics/letters/0/0", "/topics/letters/messages"] {
            let page = alice.get(&format!("/api/v1{path}")).await.text;
            let shown = ["number", "parcels-value", "a-hidden"].map(|text| page.contains(text));
            assert_eq!(shown, [may_read, may_read, false], "{page}");
        }
        assert_eq!(alice.json("/topics/letters/messages?value=number").await["found"], usize::from(may_read));
        add_acls(&world, [acl(Describe, Topic, "parcels")]).await;
    }
}
