//! Several topics in a call, deletion of records, `ottla cluster`, `ottla txn find-hanging` and `ottla top`.

use crate::cli::{TestBroker, leave_open};
use ottla::Broker;

#[test]
fn several_topics_are_changed_and_a_typo_changes_none() {
    let broker = TestBroker::new();
    assert_eq!(broker.column("topic create a1 a2 ba1", "created"), "true true true");
    let ended = broker.run("topic create c a1 d", "");
    assert_eq!((ended.status, ended.out.as_str()), (1, "topic c created\ntopic d created\n"));
    broker.out("topic delete d", "");
    broker.out("topic alter a1 a2 -p 2", "");
    broker.err("topic alter c -p 5 -c wrong=1");
    broker.err("topic delete a1 typo");
    assert_eq!(broker.column("topic delete -r a. --dry-run", "name"), "a1 a2");
    assert_eq!(broker.column("topic offsets -r .*", "topic"), "a1 a1 a2 a2 ba1 c");
    broker.out("topic delete -r a.", "");
    broker.out("topic delete c typo --if-exists", "");
    assert_eq!(broker.run("topic delete", "").status, 2);
    assert_eq!(broker.column("topic describe -r .*", "name"), "ba1");
    assert!(broker.out("topic describe", "").contains("topic ba1"));
}

#[test]
fn records_are_found_and_deleted_by_time_and_offset() {
    let broker = TestBroker::with_digits("t", 2);
    assert_eq!(broker.column("topic offsets t --at @3500", "at_time"), "4 4");
    assert_eq!(broker.column("topic offsets t --at now -p 1", "at_time"), "10");
    broker.out("produce t -p 0", "one more\n");
    assert!(broker.err("topic delete-records t --before 11").contains("t[1] ends at 10"));
    assert_eq!(broker.run("topic delete-records t --before end --dry-run", "").status, 0);
    assert_eq!(broker.column("topic delete-records t -p 1 --before @3500", "deleted_offsets"), "4");
    assert_eq!(broker.column("topic delete-records t --before 2", "deleted_offsets"), "2 0");
    assert_eq!(broker.column("topic offsets t", "earliest"), "2 4");
}

#[test]
fn the_cluster_is_described_and_configured() {
    let broker = TestBroker::with_digits("t u", 2);
    assert_eq!(broker.json("cluster describe")["brokers"][0]["port"], broker.0.address().port());
    let sizes = &broker.json("cluster log-dirs u")[0]["partitions"];
    assert!(sizes[0]["topic"] == "u" && sizes[0]["bytes"].as_u64() > Some(60), "{sizes}");
    broker.out("cluster config --set message.max.bytes=5000", "");
    assert_eq!(broker.column("cluster config message.max.bytes", "value"), "5000");
    assert_eq!(broker.json("topic describe t --all")[0]["config_sources"]["max.message.bytes"], "cluster");
    let is_listed = |line| broker.out(line, "").contains("\nmessage.max.bytes");
    assert!(is_listed("cluster config"));
    broker.out("cluster config --delete message.max.bytes", "");
    assert!(!is_listed("cluster config") && is_listed("cluster config --all"));
    assert!(broker.err("cluster config --broker 77").contains("broker 77 does not exist"));
}

#[tokio::test]
async fn an_old_transaction_is_found_with_its_remedy() {
    let broker = TestBroker::with_digits("t u", 1);
    let _open = leave_open(&broker, "x").await;
    let find = "txn find-hanging --older-than 0s";
    assert_eq!(
        ["topic", "start_offset", "transactional_id", "remedy"].map(|key| broker.column(find, key)),
        ["t", "10", "x", "fence"]
    );
    assert_eq!(broker.column(&format!("{find} u"), "topic"), "");
    assert_eq!(broker.column("txn find-hanging --older-than 1d", "topic"), "");
    broker.out("txn fence x", "");
    assert_eq!(broker.out(find, ""), "no hanging transactions\n");
}

#[tokio::test]
async fn top_reads_the_cluster_and_its_metrics() {
    let broker = TestBroker(Broker::in_memory().http("127.0.0.1:0").start().unwrap());
    let _open = leave_open(&broker, "x").await;
    broker.out("group reset g -t t --to 0 --create", "");
    let report = broker.json(&format!("top --interval 100ms --http {}", broker.0.http_address().unwrap()));
    assert_eq!(report["topics"][0]["kib_in_per_s"], 0, "{report}");
    assert_eq!(report["groups"][0]["lag"], 1);
    assert_eq!(report["transactions"][0]["partitions"], "t[0]");
    // These are the requests of the command itself.
    assert!(report["requests"][0]["p99_ms"].as_f64() > Some(0.0), "{report}");
    assert!(broker.out("top --interval 100ms", "").contains("--http"));
}
