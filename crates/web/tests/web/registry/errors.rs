//! Every error has its code, and exactly the fields `error_code` and `message`.

use super::{Api, avro, code, record, referring, with};
use crate::web::world::World;
use axum::body::{Body, to_bytes};
use axum::http::Request;
use bytes::Bytes;
use futures_util::stream;
use serde_json::{Value, json};
use std::io;
use tower::ServiceExt;

#[tokio::test]
async fn each_refusal_of_the_registry_has_its_code() {
    let world = World::new().await;
    let api = Api::at_own_address(&world);
    let money = record("Money", &[]);
    api.register("money", &money).await;
    api.register("order", &referring("Order", "Money", "money")).await;
    for (subject, text) in [("gone", "int"), ("two", "int"), ("two", "long")] {
        api.register(subject, &avro(&json!(text))).await;
    }
    api.delete("/subjects/gone").await;
    api.delete("/subjects/two/versions/1").await;
    api.ok("PUT /mode/frozen", &json!({"mode": "READONLY"})).await;
    api.ok("PUT /mode/money?force=true", &json!({"mode": "IMPORT"})).await;
    for (line, body, expected) in [
        ("GET /subjects/none/versions", Value::Null, 40401),
        ("POST /subjects/none", money.clone(), 40401),
        ("GET /subjects/money/versions/2", Value::Null, 40402),
        ("GET /schemas/ids/99", Value::Null, 40403),
        ("GET /schemas/ids/99/versions", Value::Null, 40403),
        ("GET /schemas/ids/one", Value::Null, 40403),
        ("GET /schemas/guids/0123abcd-4567-89ef-0011-223344556677", Value::Null, 40403),
        ("GET /schemas/guids/0123/ids", Value::Null, 40403),
        ("DELETE /subjects/gone", Value::Null, 40404),
        ("DELETE /subjects/order?permanent=true", Value::Null, 40405),
        ("DELETE /subjects/two/versions/1", Value::Null, 40406),
        ("DELETE /subjects/two/versions/2?permanent=true", Value::Null, 40407),
        ("GET /config/order", Value::Null, 40408),
        ("GET /mode/order", Value::Null, 40409),
        ("POST /subjects/two/versions", money.clone(), 409),
        ("POST /subjects/s/versions", json!({"schema": "{"}), 42201),
        ("POST /subjects/s/versions", referring("Order", "Money", "none"), 42201),
        ("GET /subjects/money/versions/0", Value::Null, 42202),
        ("GET /subjects/money/versions/first", Value::Null, 42202),
        ("DELETE /subjects/money/versions/2147483648", Value::Null, 42202),
        ("PUT /config", json!({"compatibility": "SIDEWAYS"}), 42203),
        ("PUT /config", json!({"level": "FULL"}), 42205),
        ("PUT /mode", json!({"mode": "OFF"}), 42204),
        ("PUT /mode", Value::Null, 42204),
        ("POST /subjects/frozen/versions", money.clone(), 42205),
        ("PUT /config", json!({"compatibility": "NONE", "validateRules": true}), 42205),
        ("DELETE /subjects/money", Value::Null, 42206),
        ("POST /subjects/money/versions", with(money.clone(), json!({"id": 50, "version": 1})), 42207),
        ("POST /subjects/a%0Ab/versions", money.clone(), 42208),
        ("GET /contexts/.a:b/subjects", Value::Null, 42208),
    ] {
        assert_eq!(api.code(line, &body).await, expected, "{line} {body}");
    }
    world.host.stop();
    assert_eq!(api.code("POST /subjects/s/versions", &money).await, 50001);
}

#[tokio::test]
async fn a_wrong_field_is_named() {
    let world = World::new().await;
    let api = Api::at_own_address(&world);
    for (field, value) in [
        ("schema", Value::Null),
        ("schema", json!({"type": "string"})),
        ("schemaType", json!("THRIFT")),
        ("references", json!({})),
        ("metadata", json!([])),
        ("ruleSet", json!("none")),
        ("id", json!(1_u64 << 31)),
        ("version", json!(1.5)),
        ("guid", json!("0123")),
    ] {
        let answer =
            api.send("POST /subjects/s/versions", &with(record("R", &[]), json!({field: value}))).await;
        assert_eq!(code(&answer), 42201);
        assert!(answer.text.contains(&format!("{field} field")), "{}", answer.text);
    }
    for reference in [json!(null), json!(1), json!({"name": "n", "subject": "s"})] {
        let body = with(record("R", &[]), json!({"references": [reference]}));
        assert_eq!(api.code("POST /subjects/s/versions", &body).await, 42201);
    }
    assert_eq!(api.get("/subjects").await, json!([]));
}

#[tokio::test]
async fn errors_of_http_have_the_same_form() {
    let world = World::new().await;
    for api in [Api::at_own_address(&world), Api::at_console(&world)] {
        for (line, expected) in [
            ("GET /metrics", 404),
            ("GET /subjects/a/b/versions", 404),
            ("GET /contexts/.a/subjects/s/versions/1/schema/and/more", 404),
            ("GET /subjects/%ff/versions", 400),
            ("GET /subjects?limit=many", 400),
            ("OPTIONS /subjects", 405),
            ("DELETE /subjects/s/versions/", 405),
        ] {
            assert_eq!(api.code_of(line).await, expected, "{line}");
        }
        assert_eq!(api.send("PATCH /config", &Value::Null).await.headers["allow"], "GET, PUT, DELETE");
        let deep = format!(r#"{{"metadata":{}"#, "[".repeat(10_000));
        for body in [&b"{"[..], b"[]", b"{} {}", b"\xff", deep.as_bytes()] {
            assert_eq!(code(&api.send_body("POST /subjects/s/versions", body.to_vec()).await), 400);
        }
    }
}

#[tokio::test]
async fn a_body_beyond_a_limit_is_refused() {
    let world = World::new().await;
    let api = Api::at_own_address(&world);
    let megabytes = |count| (0..count).map(|_| Ok::<_, io::Error>(Bytes::from(vec![b' '; 1 << 20])));
    for body in [
        Body::from(vec![b' '; 11 << 20]),
        Body::from_stream(stream::iter(megabytes(11))),
        Body::from(format!(r#"{{"schema":"{}"}}"#, " ".repeat((4 << 20) + 1))),
        Body::from(format!(r#"{{"schema":"\"int\"","other":[{}0]}}"#, "0,".repeat(60_000))),
    ] {
        assert_eq!(code(&api.send_body("POST /subjects/s/versions", body).await), 42209);
    }
    // Punctuation inside a string does not count.
    let doc = "\\\",:[{".repeat(20_000);
    api.register("s", &avro(&json!({"type": "enum", "name": "E", "doc": doc, "symbols": ["A"]}))).await;
}

#[tokio::test]
async fn an_answer_that_is_not_read_gives_its_memory_to_the_next() {
    let world = World::new().await;
    let api = Api::at_own_address(&world);
    let large = json!({"type": "enum", "name": "E", "doc": "x".repeat(3 << 19), "symbols": ["A"]});
    api.register("s", &avro(&large)).await;
    let mut unread = Vec::new();
    // Each reserves twice its size, so five leave no room for a sixth.
    for _ in 0..5 {
        let request = Request::builder().uri("/schemas/ids/1").body(Body::empty()).unwrap();
        unread.push(api.router.clone().oneshot(request).await.unwrap());
    }
    assert_eq!(api.get("/subjects").await, json!(["s"]));
    assert_eq!(api.get("/schemas/ids/1/schema").await, large);
    let first = to_bytes(unread.remove(0).into_body(), usize::MAX).await;
    assert!(first.is_err(), "a part of an answer must not look like the whole");
}
