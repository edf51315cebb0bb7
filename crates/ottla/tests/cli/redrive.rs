//! `ottla redrive`.

use crate::cli::TestBroker;
use serde_json::json;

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
