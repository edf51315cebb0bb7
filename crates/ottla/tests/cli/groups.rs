//! Lag, and the commands that change the offsets of a group.

use crate::{TestBroker, join_each_type};
use ottla::Broker;
use ottla_client::Client;

#[test]
fn reset_creates_no_group_by_accident_and_stays_within_the_partition() {
    let broker = TestBroker::with_digits("t", 1);
    broker.out("group reset readers -t t --to 1 --create", "");
    let error = broker.err("group reset raeders -t t --to 1");
    assert!(error.contains("Did you mean \"readers\"? --create"), "{error}");
    assert_eq!(broker.run("group reset new -t t --to 1 --create --dry-run", "").status, 0);
    assert_eq!(broker.column("group list", "group"), "readers");
    for (flags, warning, committed) in [
        ("--to 5 --dry-run", "dry run", "1"),
        ("--to 99999", "offset 99999 is after the end of t[0]; using 10", "10"),
        ("--shift 9223372036854775807", "after the end", "10"),
        ("--shift -11", "before the beginning", "0"),
    ] {
        let ended = broker.run(&format!("group reset readers -t t {flags}"), "");
        assert!(ended.status == 0 && ended.err.contains(warning), "{ended:?}");
        assert_eq!(broker.column("group offsets readers", "committed"), committed, "{flags}");
    }
    for wrong in ["-t t", "--to 1", "-t t --to 1 --shift 1", "-t t --all-topics --to 1", "-t t --from-file f"]
    {
        assert_eq!(broker.run(&format!("group reset readers {wrong}"), "").status, 2, "{wrong}");
    }
}

#[test]
fn offsets_are_moved_restored_and_deleted() {
    let (broker, saved) = (TestBroker::with_digits("a b c", 2), tempfile::NamedTempFile::new().unwrap());
    for (group, create, key) in [("g", "--create", "committed"), ("s", "--share", "start")] {
        let reset = |flags: &str| {
            broker.out(&format!("group reset {group} {flags}"), "");
            broker.column(&format!("group offsets {group}"), key)
        };
        assert_eq!(reset(&format!("-t b,a --to @2500 {create}")), "3 3 3 3");
        assert_eq!(reset("-t b -p 1 --to -1"), "3 3 3 9");
        assert_eq!(reset("--all-topics --shift -2"), "1 1 1 7");
        std::fs::write(&saved, broker.out(&format!("group offsets {group} --json"), "")).unwrap();
        assert_eq!(reset("--all-topics --to -1h"), "10 10 10 10");
        assert_eq!(reset(&format!("--from-file {}", saved.path().display())), "1 1 1 7");
        assert!(broker.err(&format!("group reset {group} -t c --shift 1")).contains("no offsets"));
        broker.out(&format!("group delete-offsets {group} -t a"), "");
    }
    assert_eq!(broker.column("group list", "lag"), "12 12");
}

#[tokio::test]
async fn an_assigned_partition_without_an_offset_has_a_member_and_a_lag() {
    let builder = Broker::in_memory().set("group.streams.initial.rebalance.delay.ms", "0");
    let broker = TestBroker(builder.start().unwrap());
    broker.out("produce t", "a\nb\nc\n");
    join_each_type(&Client::connect(&broker.0.address().to_string()).await.unwrap()).await;
    for group in ["consumer", "streams"] {
        let text = broker.out(&format!("group describe {group}"), "");
        assert_eq!(
            text.lines().last().unwrap().split_whitespace().collect::<Vec<_>>(),
            ["t", "0", "-", "3", "3", "m"]
        );
    }
    assert_eq!(broker.column("group list", "members"), "1 1 1");
}
