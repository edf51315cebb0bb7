//! `ottla redrive`.

use crate::cli::TestBroker;
use serde_json::{Value, json};
use std::time::Duration;

fn letter(prefix: &str, offset: usize, value: Option<String>) -> String {
    let headers =
        [("topic", "orders".to_owned()), ("partition", "1".to_owned()), ("offset", offset.to_string())];
    format!(
        "{}\n",
        json!({ "value": value, "headers": headers.map(|(name, value)| (format!("{prefix}{name}"), value)) })
    )
}

#[test]
fn dead_letters_go_back_once() {
    let broker = TestBroker::new();
    broker.out("topic create orders -p 2", "");
    let letters = (0..250).map(|id| letter("__connect.errors.", id, Some(json!({ "id": id }).to_string())));
    broker.out("produce failed -i json", &letters.collect::<String>());
    assert_eq!(broker.out("redrive failed --dry-run", ""), "250 records would be sent to orders\n");
    assert_eq!(broker.out("redrive failed --where id>=240", ""), "10 records sent to orders\n");
    let rest = broker.run("redrive failed", "");
    assert!(
        rest.out == "240 records sent to orders\n" && rest.err.contains("skipped 10 records"),
        "{rest:?}"
    );
    assert_eq!(broker.run("redrive failed", "").out, "no records to send\n");
    let sent = broker.out("consume orders -e --partition 1 -o json", "");
    assert!(sent.lines().count() == 250 && !sent.contains("__connect"));
    assert_eq!(broker.json("redrive failed --again --from -2")["sent"], json!({ "orders": 2 }));
}

#[test]
fn a_reference_is_resolved_and_a_record_without_an_origin_needs_a_target() {
    let broker = TestBroker::with_digits("orders", 2);
    broker.out("produce failed -i json", &letter("__dlq.errors.", 7, None));
    broker.out("redrive failed", "");
    assert_eq!(broker.out("consume orders -e --partition 1 --from 10", ""), "7\n");
    broker.out("produce plain", "x\n");
    assert!(broker.err("redrive plain").contains("--to"));
    assert!(broker.err("redrive plain --to ordrs").contains("orders"));
    assert_eq!(broker.out("redrive plain --to orders", ""), "1 record sent to orders\n");
}

#[test]
fn the_marks_last_as_long_as_the_dead_letters() {
    let broker = TestBroker::with_digits("orders failed", 1);
    assert_eq!(broker.out("redrive failed --to orders", ""), "10 records sent to orders\n");
    // A reset commits without a retention time, as the console does.
    let marks = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&marks, broker.json("group offsets ottla-redrive.failed").to_string()).unwrap();
    for group in ["ottla-redrive.failed", "ordinary"] {
        broker.out(&format!("group reset {group} --create --from-file {}", marks.path().display()), "");
    }
    for _ in 0..2 {
        broker.0.advance_clock(Duration::from_secs(30 * 86_400)).unwrap();
    }
    assert_eq!(broker.0.committed_offset("ordinary", "failed", 0).unwrap(), None);
    assert_eq!(broker.run("redrive failed --to orders", "").out, "no records to send\n");
}

/// The headers with which Spring says that a record failed in this partition of this topic.
fn spring_place(prefix: &str, topic: &str, partition: i32) -> Vec<Value> {
    vec![
        json!([format!("{prefix}topic"), topic]),
        json!([format!("{prefix}partition"), { "hex": format!("{partition:08x}") }]),
        json!([format!("{prefix}offset"), { "hex": "0000000000000007" }]),
        json!([format!("{prefix}timestamp-type"), "CreateTime"]),
    ]
}

#[test]
fn each_convention_of_spring_returns_a_record_without_its_failure_and_retry_headers() {
    let retried = [
        spring_place("kafka_original-", "orders", 2),
        vec![
            json!(["kafka_dlt-original-consumer-group", "billing"]),
            json!(["kafka_exception-message", "no stock"]),
            json!(["retry_topic-attempts", { "hex": "00000004" }]),
            json!(["retry_topic-backoff-timestamp", { "hex": "019b" }]),
        ],
    ]
    .concat();
    let with_retry_topic = [retried.clone(), spring_place("kafka_original-", "orders-retry", 0)].concat();
    let cases = [
        (retried.clone(), ""),
        (retried, " --to orders"),
        (with_retry_topic, ""),
        (spring_place("kafka_dlt-original-", "orders", 2), ""),
        ([spring_place("x-original-", "orders", 2), vec![json!(["x-exception-fqcn", "E"])]].concat(), ""),
    ];
    let broker = TestBroker::new();
    broker.out("topic create orders -p 3", "");
    // The record was a dead letter of Kafka Connect before, and keeps those headers.
    let own = [json!(["x-original-url", "/cart"]), json!(["__connect.errors.topic", "carts"])];
    for (index, (headers, flags)) in cases.iter().enumerate() {
        let letter = json!({ "value": "order", "headers": ([&own[..], headers].concat()) });
        broker.out("produce orders-dlt -i json", &letter.to_string());
        assert_eq!(broker.run(&format!("redrive orders-dlt{flags}"), "").out, "1 record sent to orders\n");
        let sent = broker.json(&format!("consume orders -e --partition 2 --from {index}"));
        assert_eq!(sent["headers"].as_array().unwrap().len(), own.len(), "{sent}");
    }
}
