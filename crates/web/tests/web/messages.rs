//! The messages of a topic: order, pages, search, streaming, downloads.

use crate::web::actions::act;
use crate::web::world::{HOSTILE, HOSTILE_IN_QUERY, World, column, open_transaction, record, request};
use axum::body::Body;
use axum::http::{Method, StatusCode};
use futures_util::StreamExt;
use ottla_client::Record;
use serde_json::json;
use tower::ServiceExt;

/// The timestamps of the matches of all pages.
async fn times(world: &World, query: &str) -> Vec<i64> {
    let mut times = Vec::new();
    let mut next = Some(format!("?{query}"));
    while let Some(query) = next {
        let page = world.json(&format!("/topics/letters/messages{query}")).await;
        times.extend(
            page["records"].as_array().unwrap().iter().map(|row| row["timestamp_ms"].as_i64().unwrap()),
        );
        next = page["next"].as_str().map(str::to_owned);
    }
    times
}

/// Records with the timestamps 0 to 1799, in batches that are smaller and larger than a window of the search.
async fn three_partitions() -> World {
    let world = World::new().await;
    world.create("letters", 3).await;
    for (partition, batch) in [(0, 7), (1, 100), (2, 400)] {
        let times: Vec<_> = (i64::from(partition)..1800).step_by(3).collect();
        for times in times.chunks(batch) {
            world.append(partition, times.to_vec(), &"x".repeat(1000)).await;
        }
    }
    world
}

#[tokio::test]
async fn pages_hold_every_match_once_and_newest_first() {
    let world = three_partitions().await;
    let expected = |keep: fn(&i64) -> bool| (0..1800).rev().filter(keep).collect::<Vec<_>>();
    assert_eq!(times(&world, "count=333").await, expected(|_| true));
    assert_eq!(times(&world, "key=77&count=4").await, expected(|time| time.to_string().contains("77")));
    assert_eq!(times(&world, "partition=1&count=250").await, expected(|time| time % 3 == 1));
    assert_eq!(times(&world, "from=@998&until=1970-01-01+00:00:01").await, [1000, 999, 998]);
    act(&world, "delete-records?topic=letters", &[("offset", "599")]).await;
    assert_eq!(times(&world, "").await, [1799, 1798, 1797]);
    assert_eq!(world.get("/topics/letters/1/598/value").await.status, StatusCode::NOT_FOUND);
    for query in ["from=noon", "before=x", "partition=3"] {
        assert!(world.get(&format!("/topics/letters/messages?{query}")).await.status.is_client_error());
    }
}

#[tokio::test]
async fn a_search_advances_only_while_its_response_is_read() {
    let world = three_partitions().await;
    let search = request(Method::GET, "/topics/letters/messages?value=absent").body(Body::empty()).unwrap();
    let mut body = world.router.clone().oneshot(search).await.unwrap().into_body().into_data_stream();
    let mut next = async || String::from_utf8(body.next().await.unwrap().unwrap().to_vec()).unwrap();
    assert!(next().await.contains("<form") && next().await.contains("<progress"));
    act(&world, "delete-topic?topic=letters", &[]).await;
    assert!(next().await.contains("The search failed") && next().await.contains("</html>"));
}

#[tokio::test]
async fn a_large_binary_value_is_searched_and_downloaded_whole() {
    let world = World::new().await;
    open_transaction(&world).await.abort().await.unwrap();
    let value = [&[0xff; 900_000][..], b"needle"].concat();
    let headers = vec![("trace".to_owned(), Some("abc".into()))];
    let large =
        Record { value: Some(value.clone().into()), headers, timestamp: Some(5), ..Default::default() };
    let json = record("k", &json!({HOSTILE: [HOSTILE]}).to_string());
    world.producer(None).await.send("letters", Some(0), vec![json, large]).await.unwrap();
    for query in ["value=needle", "header=trace=ab", "until=@5"] {
        assert_eq!(times(&world, query).await, [5], "{query}");
    }
    assert!(times(&world, "value=needle&header=other").await.is_empty());
    let file = world.get("/topics/letters/0/3/value").await;
    assert!(file.bytes == value && file.headers["content-type"] == "application/octet-stream");
    assert_eq!(file.headers["content-disposition"], "attachment; filename=\"letters-0-3.value\"");
    let all = world.json("/topics/letters/messages").await;
    assert_eq!(column(&all["records"], "fate"), json!(["plain", "plain", "aborted"]));
    assert!(world.page("/topics/letters/messages").await.contains("<pre class=\"json\">{\n  <span"));
    assert!(
        world.page(&format!("/topics/letters/messages?key={HOSTILE_IN_QUERY}")).await.contains("\\u{202e}")
    );
}

#[tokio::test]
async fn a_search_crosses_the_gaps_of_compaction_in_runs() {
    let settings = [
        ("log.cleanup.policy", "compact"),
        ("log.cleaner.backoff.ms", "10"),
        ("log.cleaner.max.compaction.lag.ms", "1"),
        ("log.roll.ms", "1"),
    ];
    let world = World::with(&settings, false).await;
    world.create("letters", 1).await;
    // The keys from 300 on are written twice.
    for first in (0..900).step_by(50).chain((300..900).step_by(50)) {
        world.append(0, first..first + 50, &"x".repeat(1000)).await;
    }
    while world.get("/topics/letters/0/899/key").await.status == StatusCode::OK {
        tokio::time::sleep(std::time::Duration::from_millis(20)).await;
    }
    assert_eq!(times(&world, "count=200").await, (0..900).rev().collect::<Vec<_>>());
    assert_eq!(times(&world, "from=@299&until=@300").await, [300, 299]);
    assert_eq!(world.get("/topics/letters/0/975/key").await.text, "k375");
}

#[tokio::test]
async fn a_search_finds_what_a_page_shows() {
    let world = World::new().await;
    world.create("letters", 1).await;
    let records = [&b"\0\0\xab\x2a"[..], br#"{"name":"\u017dofie"}"#, b"a*b", "Žofie".as_bytes()];
    let records = records.into_iter().zip(0..).map(|(bytes, time)| Record {
        key: Some(bytes.into()),
        value: Some(bytes.into()),
        headers: vec![("h".to_owned(), Some(bytes.into()))],
        timestamp: Some(time),
    });
    world.producer(None).await.send("letters", Some(0), records.collect()).await.unwrap();
    for (query, expected) in [
        ("key=0000ab2a", &[0][..]),
        ("value=0xAB2A", &[0]),
        ("key=2a", &[0]),
        ("header=h%3D0000ab2a", &[0]),
        ("value=%C5%BDofie", &[3, 1]),
        ("header=%C5%BDofie", &[3, 1]),
        ("key=u017d", &[1]),
    ] {
        assert_eq!(times(&world, query).await, expected, "{query}");
    }
}

#[tokio::test]
async fn pages_can_start_with_the_oldest_record_or_at_an_offset() {
    let world = three_partitions().await;
    assert_eq!(times(&world, "order=oldest&count=333").await, Vec::from_iter(0..1800));
    let matches = (0..1800).filter(|time: &i64| time.to_string().contains("77"));
    assert_eq!(times(&world, "order=oldest&key=77&count=4").await, Vec::from_iter(matches));
    assert_eq!(times(&world, "order=oldest&partition=1&offset=598&count=1").await, [1795, 1798]);
    assert_eq!(times(&world, "partition=1&offset=1&count=1").await, [4, 1]);
}

#[tokio::test]
async fn a_search_shows_its_fields_and_explains_its_mistakes() {
    let world = World::new().await;
    world.create("letters", 1).await;
    world
        .append(0, [1], &json!({ "padding": "x".repeat(5000), "total": 7, "who": HOSTILE }).to_string())
        .await;
    let search = async |query: &str| world.json(&format!("/topics/letters/messages?{query}")).await;
    assert_eq!(search("where=total%3E5").await["records"][0]["columns"], json!(["7"]));
    assert_eq!(search("columns=who,none").await["records"][0]["columns"], json!([HOSTILE, null]));
    assert!(!world.page("/topics/letters/messages?columns=who").await.contains(HOSTILE));
    assert_eq!(search("where=totl%3E5").await["unseen_fields"], json!(["totl"]));
    let refused = world.get("/topics/letters/messages?from=30.12.2026").await;
    assert_eq!(refused.status, StatusCode::BAD_REQUEST);
    assert!(refused.text.contains("value=\"30.12.2026\"") && refused.text.contains("id=\"error-from\""));
}
