//! A confirmation is applied at most once, and only while what it showed is true. No error loses the input.

use crate::web::aborts::{fields, post};
use crate::web::actions::{act, confirm, review, send};
use crate::web::registered::{LETTER, framed, letter, register_avro, with_value};
use crate::web::world::{World, column};
use axum::http::{StatusCode, header};
use ottla_client::Record;
use serde_json::json;

const MESSAGE: [(&str, &str); 2] = [("key", "k"), ("value", "v")];

async fn world_with_letters(count: i64) -> World {
    let world = World::new().await;
    world.create("letters", 1).await;
    world.append(0, 0..count, "v").await;
    world
}

async fn end(world: &World) -> i64 {
    world.json("/topics/letters").await["partitions"][0]["end"].as_i64().unwrap()
}

async fn recreate(world: &World) {
    assert_eq!(
        confirm(world, &world.get("/actions/delete-topic?topic=letters").await).await,
        StatusCode::SEE_OTHER
    );
    world.create("letters", 1).await;
    world.append(0, 0..5, "new").await;
}

#[tokio::test]
async fn every_click_gets_the_result_of_the_first() {
    let world = world_with_letters(900).await;
    for (action, input, added) in [
        ("republish?topic=letters&all=true", &[("to", "letters")][..], 900),
        ("publish?topic=letters", &MESSAGE, 1),
    ] {
        let before = end(&world).await;
        let page = review(&world, action, input).await;
        let (first, second) = tokio::join!(send(&world, &page), send(&world, &page));
        for answer in [second, send(&world, &page).await] {
            assert_eq!(answer.headers[header::LOCATION], first.headers[header::LOCATION]);
        }
        assert_eq!(end(&world).await, before + added, "{action}");
    }
}

#[tokio::test]
async fn no_confirmation_applies_to_a_new_topic_of_the_same_name() {
    let world = world_with_letters(50).await;
    world.create("source", 1).await;
    act(&world, "publish?topic=source", &MESSAGE).await;
    world.commit("g", 0, 1).await;
    let mut pages = Vec::new();
    for (action, input) in [
        ("reset-offsets?group=g", &[("to", "latest")][..]),
        ("delete-group?group=g", &[]),
        ("publish?topic=letters", &MESSAGE),
        ("republish?topic=letters&record=0-0", &[("to", "source")]),
        ("republish?topic=source&record=0-0", &[("to", "letters")]),
        ("configure-topic?topic=letters&key=retention.ms", &[("value", "1d")]),
        ("add-partitions?topic=letters", &[("partitions", "2")]),
    ] {
        pages.push(review(&world, action, input).await);
    }
    recreate(&world).await;
    world.commit("g", 0, 1).await;
    for page in &pages {
        let answer = send(&world, page).await;
        assert_eq!(answer.status, StatusCode::CONFLICT, "{}", page.address);
        assert!(answer.text.contains("has been deleted or replaced since the review"), "{}", answer.text);
    }
    assert_eq!((end(&world).await, &world.json("/group?id=g").await["lag"]), (5, &json!(4)));
}

#[tokio::test]
async fn a_change_in_another_tab_voids_a_confirmation_but_traffic_does_not() {
    let world = world_with_letters(10).await;
    world.create("empty", 1).await;
    world.commit("g", 0, 5).await;
    let shift = || review(&world, "reset-offsets?group=g", &[("to", "shift"), ("value", "1")]);
    let configure = "configure-topic?topic=letters&key=retention.ms";
    let stale = [
        shift().await,
        review(&world, configure, &[("value", "1d")]).await,
        review(&world, "publish?topic=empty", &MESSAGE).await,
        world.get("/actions/delete-topic?topic=empty").await,
    ];
    let applied = shift().await;
    world.append(0, 10..12, "later").await;
    assert_eq!(confirm(&world, &applied).await, StatusCode::SEE_OTHER);
    act(&world, configure, &[("value", "-1")]).await;
    act(&world, "add-partitions?topic=empty", &[("partitions", "2")]).await;
    act(&world, "publish?topic=empty", &MESSAGE).await;
    for page in &stale {
        assert_eq!(confirm(&world, page).await, StatusCode::CONFLICT, "{}", page.address);
    }
    assert_eq!(column(&world.json("/group?id=g").await["offsets"], "offset"), json!([6]));
}

#[tokio::test]
async fn an_altered_confirmation_is_refused() {
    let world = world_with_letters(1).await;
    world.create("other", 1).await;
    let page = review(&world, "publish?topic=other", &MESSAGE).await;
    let form = fields(&page.text);
    let altered =
        Vec::from_iter(form.iter().map(|(name, value)| (name.clone(), value.replace("other", "letters"))));
    for (address, form) in [(&*page.address, &altered), ("/actions/publish?topic=letters", &form)] {
        assert_eq!(post(&world, address, form, &[]).await.status, StatusCode::FORBIDDEN);
    }
    assert_eq!(end(&world).await, 1);
}

#[tokio::test]
async fn the_form_returns_with_its_input() {
    let world = world_with_letters(1).await;
    let input = [("key", "typed-key"), ("value", "typed-value")];
    let page = review(&world, "publish?topic=letters", &input).await;
    let edit = [fields(&page.text), vec![("edit".to_owned(), String::new())]].concat();
    let edited = post(&world, &page.address, &edit, &[]).await;
    recreate(&world).await;
    for answer in [edited, send(&world, &page).await] {
        assert!(
            answer.text.contains(r#"name="key" value="typed-key""#)
                && answer.text.contains("typed-value</textarea>")
        );
    }
    assert_eq!(end(&world).await, 5);
}

#[tokio::test]
async fn the_review_refuses_what_the_broker_would() {
    let world = world_with_letters(1).await;
    act(&world, "publish?topic=letters", &[("key", ""), ("value", &"\"".repeat(1_000_000))]).await;
    act(&world, "create-topic", &[("name", "table"), ("configs", "cleanup.policy=compact")]).await;
    let (large, huge) = ("x".repeat(2 << 20), "x".repeat(17 << 20));
    for (action, input, why) in [
        ("publish?topic=table", &[("key", ""), ("value", "v")][..], "needs a key"),
        ("republish?topic=letters&record=0-1", &[("to", "table")], "needs a key"),
        ("publish?topic=letters", &[("key", ""), ("value", &large)], "max.message.bytes"),
        ("publish?topic=letters", &[("key", ""), ("value", &huge)], "too large for a form"),
    ] {
        let answer = review(&world, action, input).await;
        assert!(answer.status.is_client_error() && answer.text.contains(why), "{action}: {why}");
    }
}

#[tokio::test]
async fn a_confirmation_says_what_it_has_understood() {
    let world = world_with_letters(30).await;
    world.commit("g", 0, 5).await;
    let configure = "configure-topic?topic=letters&key=retention.ms";
    for (action, input, words) in [
        (configure, &[("value", "7")][..], "7 (7 milliseconds)"),
        (configure, &[("value", "1m")], "60000 (1 minute)"),
        (configure, &[("value", "1m")], "delete about 30 records"),
        (configure, &[("value", "1M")], "INVALID_CONFIG"),
        (
            "reset-offsets?group=g",
            &[("to", "time"), ("value", "2027-01-04 10:30 UTC")],
            "from 2027-01-04 10:30:00.000 UTC on",
        ),
        ("reset-offsets?group=g", &[("to", "time"), ("value", "20270104")], "write the date as 2027-01-04"),
        ("reset-offsets?group=g", &[("to", "time"), ("value", "1030")], "is not a time"),
        ("reset-offsets?group=g", &[("to", "offset"), ("value", "-10")], "cannot be negative"),
    ] {
        let page = review(&world, action, input).await.text;
        assert!(page.contains(words), "{words}: {page}");
    }
    assert!(!review(&world, configure, &[("value", "-1")]).await.text.contains("will delete"));
}

#[tokio::test]
async fn a_republish_fits_its_batches_to_the_target() {
    let world = world_with_letters(200).await;
    act(&world, "create-topic", &[("name", "narrow"), ("configs", "max.message.bytes=300")]).await;
    act(&world, "republish?topic=letters&all=true", &[("to", "narrow")]).await;
    assert_eq!(world.json("/topics/narrow").await["partitions"][0]["end"], 200);
}

#[tokio::test]
async fn a_republish_that_fails_partway_names_what_it_has_sent_and_sends_no_more() {
    let world = World::new().await;
    world.create("letters", 2).await;
    let version = register_avro(&world, "strict-value", LETTER).await;
    let mut producer = world.producer(None).await;
    for (partition, value) in [(0, b"no schema".to_vec()), (1, framed(&version, &letter(7, "Ada")))] {
        producer
            .send("letters", Some(partition), vec![Record { key: None, ..with_value(value) }])
            .await
            .unwrap();
    }
    let strict =
        [("name", "strict"), ("partitions", "2"), ("configs", "confluent.value.schema.validation=true")];
    act(&world, "create-topic", &strict).await;
    let page = review(&world, "republish?topic=letters&all=true", &[("to", "strict")]).await;
    for _ in 0..2 {
        assert!(send(&world, &page).await.text.contains("Only these were republished: 1 @ 0."));
    }
    assert_eq!(column(&world.json("/topics/strict").await["partitions"], "end"), json!([0, 1]));
}
