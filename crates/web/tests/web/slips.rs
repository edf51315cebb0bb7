//! Searches and pages that could give a plausible wrong answer.

use crate::web::registered::{LETTER, framed, letter, register_avro, send, with_value};
use crate::web::world::{HOSTILE, HOSTILE_IN_QUERY, World, column, open_transaction, record};
use axum::http::StatusCode;
use serde_json::json;
use std::io::{Cursor, Read};

const DAY_MS: i64 = 86_400_000;

async fn world_with_topic() -> World {
    let world = World::new().await;
    world.create("letters", 1).await;
    world
}

#[tokio::test]
async fn digits_are_not_read_as_hex_in_a_record_that_is_shown_as_json() {
    let world = world_with_topic().await;
    let version = register_avro(&world, "letters-value", LETTER).await;
    // "Ad" is 41 64 in hex.
    let letters = [7, 4164].map(|number| with_value(framed(&version, &letter(number, "Ada"))));
    send(&world, letters.into_iter().chain([with_value(b"\xffAd".to_vec())]).collect()).await;
    assert_eq!(
        column(&world.json("/topics/letters/messages?value=4164").await["records"], "offset"),
        json!([2, 1])
    );
}

#[tokio::test]
async fn a_range_includes_its_last_day_and_is_shown() {
    let world = world_with_topic().await;
    world.append(0, [DAY_MS - 1, DAY_MS, 3 * DAY_MS - 1, 3 * DAY_MS], "v").await;
    let search = "/topics/letters/messages?from=1970-01-02&until=1970-01-03";
    assert_eq!(column(&world.json(search).await["records"], "offset"), json!([2, 1]));
    assert!(
        world.page(search).await.contains("From 1970-01-02 00:00:00.000 until 1970-01-03 23:59:59.999 UTC.")
    );
    for mistake in
        ["from=1970-01-03&until=1970-01-02", "from=20270104", "where=a%3D1+b%3E2", "where=a%3E1%2C500"]
    {
        for page in ["messages", "export"] {
            assert_eq!(
                world.get(&format!("/topics/letters/{page}?{mistake}")).await.status,
                StatusCode::BAD_REQUEST
            );
        }
    }
}

#[tokio::test]
async fn a_page_of_matches_says_whether_it_is_the_last() {
    let world = world_with_topic().await;
    world.append(0, 0..99, "v").await;
    assert!(world.page("/topics/letters/messages").await.contains("<strong>More m"));
    assert!(!world.page("/topics/letters/messages?count=100").await.contains("<strong>More m"));
}

#[tokio::test]
async fn a_workbook_keeps_text_as_text_and_long_values_whole() {
    let world = world_with_topic().await;
    let long = "é".repeat(40_000);
    send(&world, vec![record("00123", "=1+1"), record("1e5", &long), record("k", "a\u{1}<b>")]).await;
    let file = world.get("/topics/letters/export?format=xlsx").await.bytes;
    let mut sheet = String::new();
    let mut archive = zip::ZipArchive::new(Cursor::new(file)).unwrap();
    archive.by_name("xl/worksheets/sheet1.xml").unwrap().read_to_string(&mut sheet).unwrap();
    for text in ["00123", "=1+1", "1e5", "a_x0001_&lt;b&gt;"] {
        assert!(sheet.contains(&format!(r#"t="inlineStr"><is><t>{text}</t>"#)), "{text}");
    }
    assert_eq!((sheet.matches('é').count(), sheet.matches("<row ").count()), (40_000, 6));
}

#[tokio::test]
async fn a_group_links_to_the_transaction_that_has_staged_its_offsets() {
    let world = World::new().await;
    let mut producer = open_transaction(&world).await;
    let page = format!("/group?id={HOSTILE_IN_QUERY}");
    let awaited = world.json(&page).await["awaited_transactions"].take();
    assert_eq!(column(&awaited, "transactional_id"), json!([HOSTILE]));
    assert_eq!([&awaited[0]["has_staged_offsets"], &awaited[0]["holds_records"]], [true, false]);
    assert!(world.page(&page).await.contains("href=\"/transaction?id=%3Cscript"));
    world.commit("reader", 0, 0).await;
    assert_eq!(
        column(&world.json("/group?id=reader").await["awaited_transactions"], "holds_records"),
        json!([true])
    );
    producer.commit().await.unwrap();
    assert_eq!(world.json(&page).await["awaited_transactions"], json!([]));
}

#[tokio::test]
async fn long_lists_of_partitions_have_further_pages() {
    let world = World::new().await;
    world.create("letters", 1200).await;
    world.commit("g", 0, 0).await;
    for (path, query, rows) in [("/group", "?id=g", "offsets"), ("/topics/letters", "", "partitions")] {
        let next = world.json(&format!("{path}{query}")).await["next"].as_str().unwrap().to_owned();
        let second = world.json(&format!("{path}{next}")).await;
        assert_eq!(
            (column(&second[rows], "partition"), &second["next"]),
            ((1000..1200).collect(), &json!(null))
        );
    }
}

#[tokio::test]
async fn totals_and_lists_are_whole_across_pieces() {
    let world = World::new().await;
    for name in ["a", "b", "c"] {
        world.create(name, 3000).await;
    }
    for number in 0..4200 {
        world.producer(Some(&format!("id-{number:04}"))).await;
    }
    let mut last = world.producer(Some("id-last")).await;
    last.begin().await.unwrap();
    last.send("c", Some(2999), vec![record("k", "v")]).await.unwrap();
    let totals = world.json("/").await["state"].take();
    assert_eq!(
        ["partitions", "transactional_ids", "open_transactions"].map(|name| totals[name].clone()),
        [9000, 4201, 1]
    );
    let page = world.json("/transactions").await;
    assert_eq!([&page["transactions"][0]["id"], &page["transactions"][1]["id"]], ["id-last", "id-0000"]);
    assert_eq!([&page["left_out"], &page["held"][0]["partition"]], [3201, 2999]);
    assert_eq!(column(&world.json("/topics").await["topics"], "name"), json!(["a", "b", "c"]));
}
