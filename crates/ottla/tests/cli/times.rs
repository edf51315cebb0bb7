//! Times that could mean something else than the user intends.

use crate::cli::{CommandResult, TestBroker, command, finish};

fn run_in_zone(broker: &TestBroker, zone: &str, line: &str) -> CommandResult {
    finish(command(&broker.0.address().to_string(), line).env("TZ", zone).spawn().unwrap(), "")
}

#[test]
fn a_time_needs_a_zone_unless_local_time_is_utc() {
    let broker = TestBroker::with_digits("t", 1);
    for flag in [
        "topic delete-records t --before",
        "group reset g --create --topic t --to",
        "redrive t --to t --from",
        "produce t --timestamp",
        "consume t -e --until",
        "restore source target --until",
    ] {
        let refused = run_in_zone(&broker, "CET-1", &format!("{flag} 1970-01-01T01:00:04"));
        let advice = "write 1970-01-01T01:00:04Z for UTC, or 1970-01-01T01:00:04+01 for local time";
        assert!(refused.status == 2 && refused.err.contains(advice), "{flag}: {refused:?}");
    }
    assert_eq!(run_in_zone(&broker, "Not/Installed", "topic delete-records t --before 1970-01-02").status, 2);
    for (zone, time, earliest) in [
        ("CET-1", "1970-01-01T01:00:04+01", "4"),
        ("CET-1", "1970-01-01T00:00:05Z", "5"),
        ("UTC0", "1970-01-01T00:00:06", "6"),
    ] {
        assert_eq!(run_in_zone(&broker, zone, &format!("topic delete-records t --before {time}")).status, 0);
        assert_eq!(broker.column("topic offsets t", "earliest"), earliest);
    }
}

#[test]
fn no_records_are_deleted_before_a_future_time() {
    let broker = TestBroker::with_digits("t", 1);
    assert!(broker.err("topic delete-records t --before 2999-01-01T00:00Z").contains("--before end"));
    assert_eq!(broker.column("topic offsets t", "earliest"), "0");
    assert_eq!(broker.column("topic delete-records t --before now", "earliest"), "10");
}
