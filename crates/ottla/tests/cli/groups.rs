//! Lag, and the commands that change the offsets of a group.

use crate::cli::{TestBroker, join_each_type, leave_open};
use ottla::Broker;
use ottla_client::{Client, Node};
use ottla_wire::messages::ConsumerGroupHeartbeatRequest;

#[test]
fn reset_creates_no_group_by_accident_and_stays_within_the_partition() {
    let broker = TestBroker::with_digits("t", 1);
    broker.out("group reset readers -t t --to 1 --create", "");
    let error = broker.err("group reset raeders -t t --to 1");
    assert!(error.contains("Did you mean \"readers\"? Add --create"), "{error}");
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
    let broker = TestBroker::with_digits("a b c", 2);
    let saved = tempfile::NamedTempFile::new().unwrap();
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

#[tokio::test]
async fn lag_that_an_open_transaction_holds_back_is_named() {
    let broker = TestBroker::with_digits("t", 1);
    broker.out("group reset g -t t --to 4 --create", "");
    broker.out("group reset s -t t --to 4 --share", "");
    let mut open = leave_open(&broker, "x").await;
    broker.out("produce t", "after\n");
    let group = broker.json("group describe g");
    assert_eq!([&group["lag"], &group["held_back"], &group["offsets"][0]["held_back"]], [8, 2, 2]);
    assert_eq!(broker.column("group list", "held_back"), "2 null");
    broker.out("group config s --set share.isolation.level=read_committed", "");
    assert_eq!(broker.column("group list", "held_back"), "2 2");
    let lines = ["group describe g", "group offsets g", "group describe s", "group list"];
    for line in lines {
        let text = broker.out(line, "");
        assert!(text.contains("HELD-BACK"), "{text}");
        assert_eq!(text.contains("held back by an open transaction"), line.contains("describe"), "{text}");
    }
    open.commit().await.unwrap();
    for text in lines.map(|line| broker.out(line, "")) {
        assert!(!text.contains("HELD-BACK") && !text.contains("transaction"), "{text}");
    }
}

#[tokio::test]
async fn the_command_and_the_console_agree_on_lag() {
    let broker = TestBroker(Broker::in_memory().http("127.0.0.1:0").start().unwrap());
    broker.out("produce t", &"record\n".repeat(10));
    broker.out("group reset behind -t t --to 1 --create", "");
    broker.out("group reset share -t t --to 6 --share", "");
    broker.out("topic delete-records t --before 4", "");
    let _open = leave_open(&broker, "x").await;
    broker.out("produce t", "after\n");
    broker.out("group reset uncommitted -t t --to 11 --create", "");

    let response = crate::security::world::http_get(&broker.0, "/api/v1/groups");
    let console: serde_json::Value = serde_json::from_str(&response.body).unwrap();
    for groups in [&broker.json("group list"), &console["groups"]] {
        let figures =
            [0, 1, 2].map(|row| ["lag", "held_back"].map(|name| groups[row][name].as_i64().unwrap_or(0)));
        assert_eq!(figures, [[8, 2], [6, 0], [1, 0]], "{groups}");
    }
    assert_eq!(broker.column("group offsets behind", "deleted"), "3");
}

#[tokio::test]
async fn a_group_of_2000_members_is_described_in_short_lines() {
    let builder = Broker::in_memory()
        .set("group.consumer.max.session.timeout.ms", "3600000")
        .set("group.consumer.session.timeout.ms", "3600000");
    let broker = TestBroker(builder.start().unwrap());
    broker.out("topic create t -p 2000", "");
    broker.out("topic create other -p 1", "");
    let client = Client::connect(&broker.0.address().to_string()).await.unwrap();
    // The first member has all partitions of `t`.
    for number in 0..2000 {
        let join = ConsumerGroupHeartbeatRequest {
            group_id: "g".into(),
            member_id: format!("m{number:04}").into(),
            rebalance_timeout_ms: 3_600_000,
            subscribed_topic_names: Some(vec![if number == 0 { "t" } else { "other" }.into()]),
            topic_partitions: Some(vec![]),
            ..Default::default()
        };
        assert_eq!(client.call(Node::Any, join).await.unwrap().error_code, 0);
    }
    let text = broker.out("group describe g", "");
    assert!(text.contains("2000 members") && text.contains("t[0-1999]"), "{text:.500}");
    assert!(text.len() < 400_000, "{} bytes", text.len());
    let group = broker.json("group describe g");
    let first = group["members"].as_array().unwrap().iter().find(|one| one["member"] == "m0000").unwrap();
    assert_eq!(first["assignment"]["t"].as_array().unwrap().len(), 2000);
}

#[test]
fn saved_offsets_are_restored_exactly_even_where_there_was_none() {
    let broker = TestBroker::with_digits("t", 2);
    let file = tempfile::NamedTempFile::new().unwrap();
    let restore = |text: &str| {
        std::fs::write(&file, text).unwrap();
        broker.run(&format!("group reset g --create --from-file {}", file.path().display()), "")
    };
    restore(r#"[{"topic":"t","partition":0,"committed":4,"metadata":"kept"}]"#);
    let saved = broker.out("group offsets g -o json", "");
    assert_eq!(broker.column("group list", "lag"), "16", "the console counts the second partition too");
    assert!(broker.run("group reset g --all-topics --to end", "").err.contains("t[1] has no offset"));
    assert_eq!(broker.column("group offsets g", "lag"), "0 10");
    broker.out("group reset g -t t --to end", "");
    assert_eq!(restore(&saved).err, "");
    assert_eq!(broker.out("group offsets g -o json", ""), saved);
    assert!(saved.contains("kept"));

    assert!(restore("t,0,1\nt,1,2\n").err.contains("clears the metadata of t[0]"));
    assert!(restore("t,0,3\n").err.contains("does not include t[1]"));
    assert_eq!(broker.column("group offsets g", "committed"), "3 2");
}

#[test]
fn a_time_is_not_taken_for_an_offset() {
    let broker = TestBroker::with_digits("t", 1);
    broker.out("group reset g -t t --to 1 --create", "");
    for time in ["1769860800000", "1769860800", "@1769860800"] {
        let ended = broker.run(&format!("group seek g -t t --to {time}"), "");
        assert!(ended.status == 2 && ended.err.contains("1769860800000"), "{ended:?}");
    }
    assert_eq!(broker.column("group offsets g", "committed"), "1");
}

#[test]
fn a_file_without_metadata_keeps_it_or_says_that_it_is_cleared() {
    let broker = TestBroker::with_digits("t", 2);
    let file = tempfile::NamedTempFile::new().unwrap();
    let restore = |text: &str| {
        std::fs::write(&file, text).unwrap();
        broker.run(&format!("group reset g --create --from-file {}", file.path().display()), "")
    };
    restore("topic,partition,offset,metadata\nt,0,4,first\nt,1,4,second\n");
    assert!(restore("t,0,4\nt,1,10\n").err.contains("clears the metadata of t[1]"));
    assert_eq!(broker.column("group offsets g", "metadata"), "first ");
    let rows = &broker.json("group describe g")["offsets"];
    assert!(rows[0]["lag_seconds"].as_i64() > Some(1_000_000) && rows[1]["lag_seconds"] == 0, "{rows}");
}
