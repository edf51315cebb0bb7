//! Publishing with a schema, republishing, exports, sorting, and the path prefix.

use crate::web::actions::{act, confirm, review};
use crate::web::registered::{LETTER, framed, letter, register_avro, send, with_value};
use crate::web::world::{World, column, open_transaction, record};
use axum::http::{StatusCode, header};
use bytes::Bytes;
use ottla_broker::Record as StoredRecord;
use ottla_client::Record;
use ottla_core::partitions::Isolation;
use serde_json::{Value, json};

async fn stored(world: &World, topic: &str) -> Vec<StoredRecord> {
    world.context.records(topic, Isolation::Uncommitted).await.unwrap()
}

fn with_headers(record: Record, headers: &[(&str, &[u8])]) -> Record {
    let headers =
        headers.iter().map(|(name, value)| ((*name).to_owned(), Some(Bytes::copy_from_slice(value))));
    Record { headers: headers.collect(), ..record }
}

#[tokio::test]
async fn a_message_is_encoded_with_the_subject_of_its_topic() {
    let world = World::new().await;
    world.create("letters", 1).await;
    let version = register_avro(&world, "letters-value", LETTER).await;
    register_avro(&world, "letters-key", r#""string""#).await;
    assert!(world.page("/actions/publish?topic=letters").await.contains(r#"value="letters-value""#));
    let json = r#"{"number": 7, "to": "Ada"}"#;
    act(&world, "publish?topic=letters", &[("key", "k"), ("value", json)]).await;
    let first = &stored(&world, "letters").await[0];
    assert_eq!(first.value, Some(framed(&version, &letter(7, "Ada"))));
    assert!(first.key.as_ref().unwrap().ends_with(b"\x02k"));
    assert!(world.page("/topics/letters/messages").await.contains(">AVRO<"));

    let wrong = review(&world, "publish?topic=letters", &[("key", ""), ("value", r#"{"number": 7}"#)]).await;
    assert!(wrong.status == StatusCode::BAD_REQUEST && wrong.text.contains("field to"), "{}", wrong.text);
    let plain =
        review(&world, "publish?topic=letters", &[("key", ""), ("value", json), ("value_schema", "")]).await;
    assert!(plain.text.contains("Consumers that expect letters-value will fail"));
}

#[tokio::test]
async fn dead_letters_return_to_their_origin_and_aborted_records_do_not() {
    let world = World::new().await;
    let mut transaction = open_transaction(&world).await;
    transaction.abort().await.unwrap();
    world.create("orders", 2).await;
    let original = with_headers(record("k", "original"), &[("trace", b"1")]);
    world.producer(None).await.send("orders", Some(1), vec![original]).await.unwrap();
    let of_share_group = |offset: &[u8]| {
        let origin = [
            ("__dlq.errors.topic", &b"orders"[..]),
            ("__dlq.errors.partition", b"1"),
            ("__dlq.errors.offset", offset),
        ];
        with_headers(Record::default(), &origin)
    };
    let spring = [
        ("kafka_dlt-original-topic", &b"orders"[..]),
        ("kafka_dlt-original-partition", &[0, 0, 0, 1]),
        ("own", b"2"),
    ];
    send(
        &world,
        vec![
            of_share_group(b"0"),
            with_headers(record("k", "spring"), &spring),
            of_share_group(b"9"),
            record("k", "plain"),
        ],
    )
    .await;

    for (record, reason) in
        [("0-0", "has not committed"), ("0-4", "is no longer in topic"), ("0-5", "not a dead letter")]
    {
        let refused =
            review(&world, &format!("republish?topic=letters&record=0-2&record={record}"), &[("to", "")])
                .await;
        assert!(
            refused.status == StatusCode::BAD_REQUEST && refused.text.contains(reason),
            "{}",
            refused.text
        );
    }
    let page = review(&world, "republish?topic=letters&record=0-3&record=0-2", &[("to", "")]).await;
    assert_eq!(stored(&world, "orders").await.len(), 1);
    assert_eq!(confirm(&world, &page).await, StatusCode::SEE_OTHER);
    let orders = stored(&world, "orders").await;
    assert_eq!(
        (&orders[1].value, &orders[1].headers, orders[1].partition),
        (&orders[0].value, &orders[0].headers, 1)
    );
    assert_eq!(orders[2].headers, [("own".to_owned(), Some(b"2".to_vec()))]);

    act(&world, "republish?topic=letters&record=0-5", &[("to", "orders")]).await;
    assert_eq!(stored(&world, "orders").await.len(), 4);
}

#[tokio::test]
async fn an_export_has_every_committed_match_whole() {
    let world = World::new().await;
    let _open = open_transaction(&world).await;
    let version = register_avro(&world, "letters-value", LETTER).await;
    let name = "x".repeat(5000);
    for hundred in 0..7 {
        let numbers = 100 * hundred..100 * (hundred + 1);
        send(&world, numbers.map(|number| with_value(framed(&version, &letter(number, &name)))).collect())
            .await;
    }
    send(&world, vec![record("=1+1", "a,\"b\"\nc")]).await;

    let export = world.get("/topics/letters/export?where=number%3E%3D50").await;
    assert_eq!(export.headers[header::CONTENT_DISPOSITION], "attachment; filename=\"letters.jsonl\"");
    let lines: Vec<Value> = export.text.lines().map(|line| serde_json::from_str(line).unwrap()).collect();
    assert!(lines.iter().map(|line| line["value_decoded"]["number"].as_u64().unwrap()).eq(50..700));
    assert!(lines.iter().all(|line| line["value_decoded"]["to"] == name));
    assert_eq!(
        world.get("/topics/letters/export").await.text.lines().count(),
        701,
        "without the open transaction"
    );

    let csv = world.get("/topics/letters/export?format=csv&key=%3D1").await.text;
    assert!(csv.ends_with(",\"'=1+1\",\"a,\"\"b\"\"\nc\",\"[]\"\r\n"), "{csv}");
    for wrong in
        ["export?format=xml", "export?where=number", "messages?where=number%3D~1", "messages?from=1769860800"]
    {
        assert_eq!(
            world.get(&format!("/topics/letters/{wrong}")).await.status,
            StatusCode::BAD_REQUEST,
            "{wrong}"
        );
    }
    let as_shown = world.json("/topics/letters/messages?value=%22number%22%3A+699").await;
    assert_eq!(column(&as_shown["records"], "offset"), json!([700]));
}

#[tokio::test]
async fn the_busy_topic_and_the_late_group_come_first_among_thousands() {
    let world = World::new().await;
    let mut producer = world.producer(None).await;
    world.app.sample().await;
    for number in 0..2000 {
        let name = format!("a{number}");
        world.context.create_topic(&name, 1, &[]).await.unwrap();
        if number < 600 {
            producer.send(&name, Some(0), vec![record("k", "v")]).await.unwrap();
        }
    }
    world.app.sample().await;
    world.create("letters", 1).await;
    for _ in 0..2 {
        world.append(0, 0..1000, "v").await;
        world.app.sample().await;
    }
    assert_eq!(world.json("/topics?sort=rate").await["topics"][0]["name"], "letters");
    assert!(!world.page("/topics/letters").await.split("Bytes").next().unwrap().contains("No data yet"));
    for (group, offset) in [("ahead", 1990), ("late", 5), ("middle", 1000)] {
        world.commit(group, 0, offset).await;
    }
    assert_eq!(
        column(&world.json("/groups?sort=lag").await["groups"], "id"),
        json!(["late", "middle", "ahead"])
    );
}

#[tokio::test]
async fn every_link_and_redirect_has_the_path_prefix() {
    let world = World::with(&[("ottla.http.path.prefix", "/tools/ottla/")], false).await;
    world.create("letters", 1).await;
    world.append(0, [1], r#" href="/kept"#).await;
    for path in
        ["", "/topics", "/topics/letters/messages", "/actions/publish?topic=letters", "/reference/index.html"]
    {
        // A proxy may have stripped the prefix.
        for prefix in ["/tools/ottla", "/"] {
            let address = format!("{prefix}{path}").replace("//", "/");
            let page = world.page(&address).await;
            assert!(page.contains("=\"/tools/ottla/") && !page.contains("ottla/kept"), "{address}");
            assert_eq!(page.matches("=\"/").count(), page.matches("=\"/tools/ottla/").count(), "{address}");
        }
    }
    assert_eq!(
        world.get("/tools/ottla/reference").await.headers[header::LOCATION],
        "/tools/ottla/reference/index.html"
    );
    assert_eq!(world.get("/tools/ottla/registry/subjects").await.text, "[]");
    assert_eq!(world.get("/tools/ottlax/topics").await.status, StatusCode::NOT_FOUND);
}

#[tokio::test]
async fn a_redrive_takes_all_matches_and_notices_a_repeat() {
    let world = World::new().await;
    world.create("letters", 1).await;
    world.create("orders", 1).await;
    let spring = [("kafka_dlt-original-topic", &b"orders"[..]), ("kafka_dlt-exception-message", b"no stock")];
    send(&world, (0..120).map(|number| with_headers(record("k", &number.to_string()), &spring)).collect())
        .await;
    act(&world, "republish?topic=letters&all=true&value=11", &[("to", "")]).await;
    let newest = &world.json("/topics/letters/messages").await["records"][0]["dead_letter"];
    assert!(newest["redriven"] == true && newest["error"] == "no stock", "{newest}");

    let all = "republish?topic=letters&all=true";
    let page = review(&world, all, &[("to", "")]).await;
    assert!(
        page.text.contains("already sent 11 selected") && page.text.contains("109 messages will be sent")
    );
    let other_tab = review(&world, all, &[("to", "")]).await;
    assert_eq!(confirm(&world, &page).await, StatusCode::SEE_OTHER);
    assert_eq!(confirm(&world, &other_tab).await, StatusCode::CONFLICT);
    assert_eq!(review(&world, all, &[("to", "")]).await.status, StatusCode::CONFLICT);
    assert_eq!(stored(&world, "orders").await.len(), 120);
    act(&world, all, &[("to", ""), ("again", "on")]).await;
    assert_eq!(stored(&world, "orders").await.len(), 240);
}

#[tokio::test]
async fn typing_the_origin_as_the_target_is_a_redrive_too() {
    let world = World::new().await;
    world.create("letters", 1).await;
    world.create("orders", 2).await;
    let other_partition = 1 - ottla_client::partition_of(b"k", 2);
    let headers = [
        ("kafka_dlt-original-topic", &b"orders"[..]),
        ("kafka_dlt-original-partition", &other_partition.to_be_bytes()),
    ];
    send(&world, vec![with_headers(record("k", "v"), &headers)]).await;
    let all = "republish?topic=letters&all=true";
    act(&world, all, &[("to", "orders")]).await;
    for to in ["orders", ""] {
        assert_eq!(review(&world, all, &[("to", to)]).await.status, StatusCode::CONFLICT, "{to}");
    }
    let [sent] = &stored(&world, "orders").await[..] else { panic!("one record was sent") };
    assert_eq!((sent.partition, sent.headers.len()), (other_partition, 0));
}

#[tokio::test]
async fn no_form_drops_a_value_that_was_typed() {
    let world = World::new().await;
    world.create("letters", 1).await;
    world.commit("g", 0, 0).await;
    for (action, choice) in [
        ("reset-offsets?group=g", ("to", "earliest")),
        ("publish?topic=letters", ("tombstone", "on")),
        ("configure-topic?topic=letters&key=retention.ms", ("inherit", "on")),
    ] {
        let refused = review(&world, action, &[choice, ("key", ""), ("value", "12345")]).await;
        assert!(refused.status == StatusCode::BAD_REQUEST && refused.text.contains("clear it"), "{action}");
    }
}
