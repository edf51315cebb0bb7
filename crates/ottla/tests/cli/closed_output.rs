//! Commands whose reader has closed standard output, as `head` does.

use crate::cli::{TestBroker, command, finish};

/// The exit status and standard error of a command whose output is closed from the start.
fn run_unread(broker: &TestBroker, line: &str, input: &str) -> (i32, String) {
    let (reader, writer) = std::io::pipe().unwrap();
    drop(reader);
    let ended = finish(command(&broker.0.bootstrap(), line).stdout(writer).spawn().unwrap(), input);
    (ended.status, ended.err)
}

#[test]
fn produce_sends_all_its_input() {
    // More than one call of the producer takes.
    const RECORDS: usize = 12_000;
    let broker = TestBroker::new();
    for (topic, flags) in [("a", "-v"), ("b", "-o json"), ("c", "-v --transactional-id x")] {
        broker.0.create_topic(topic, 1).unwrap();
        let ended = run_unread(&broker, &format!("produce {topic} {flags}"), &"x\n".repeat(RECORDS));
        assert_eq!(ended, (0, String::new()), "{flags}");
        assert_eq!(broker.0.records(topic).unwrap().len(), RECORDS, "{flags}");
    }
}

#[test]
fn every_change_is_made_and_a_failure_keeps_its_status() {
    let broker = TestBroker::new();
    // The output for these names exceeds the buffer.
    let names: Vec<String> = (0..50).map(|number| format!("{number:0>200}")).collect();
    let names = names.join(" ");
    assert_eq!(run_unread(&broker, &format!("topic create {names}"), "").0, 0);
    assert_eq!(broker.column("topic list", "internal").matches("false").count(), 50);
    assert_eq!(run_unread(&broker, &format!("topic delete {names} missing"), "").0, 1);
    assert_eq!(run_unread(&broker, "demo --keep", ""), (0, String::new()));
    assert_eq!(broker.column("txn list", "state"), "CompleteCommit");
}

#[test]
fn consume_ends_and_commits_nothing_that_it_could_not_print() {
    let broker = TestBroker::with_digits("t", 1);
    assert_eq!(run_unread(&broker, "consume t -g g", ""), (0, String::new()));
    assert_eq!(broker.out("consume t -g g -c 1", ""), "0\n");
}
