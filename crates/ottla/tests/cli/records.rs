//! `ottla produce` and `ottla consume`.

use crate::cli::{TestBroker, command, finish};
use std::ffi::OsStr;
use std::fs;
use std::os::unix::ffi::OsStrExt;

#[test]
fn ranges_are_given_by_offsets_and_times() {
    let broker = TestBroker::with_digits("t", 1);
    for (flags, expected) in [
        ("--from -2 -e", "89"),
        ("--from -99 --until 2", "01"),
        ("--from 3 --until -5", "34"),
        ("--from 8 --until 99", "89"),
        ("--from 5 --until 5", ""),
        ("--from @2500 --until 1970-01-01T00:00:05Z", "34"),
        ("--from -1h -e", ""),
        ("--from 9 --until now", "9"),
        ("--last 2 --until 5", "34"),
        ("--last 2 --grep [013] -e", "13"),
        ("--last 0 -e", ""),
        ("--last 99 -e", "0123456789"),
        ("--from @7000 -g g -e", "789"),
        ("--from now -g h -e", ""),
    ] {
        assert_eq!(broker.out(&format!("consume t -f %s {flags}"), ""), expected, "{flags}");
    }
}

#[test]
fn last_counts_neither_markers_nor_aborted_records() {
    let broker = TestBroker::new();
    broker.out("produce t --transactional-id x", "a\nb\nc\n");
    let aborted = "{\"value\":\"x\"}\n".repeat(50) + "wrong\n";
    assert_eq!(broker.run("produce t -i json --transactional-id x", &aborted).status, 1);
    assert_eq!(broker.out("consume t -n 2 -e", ""), "b\nc\n");
    assert_eq!(broker.out("consume t -n 1 -e -i read_uncommitted", ""), "x\n");
}

#[test]
fn several_topics_and_partitions_are_read() {
    let broker = TestBroker::with_digits("a ab b", 3);
    let sorted = |flags: &str| {
        let text = broker.out(&format!(r"consume {flags} -f %t%p:%s\n"), "");
        let mut lines: Vec<String> = text.lines().map(str::to_owned).collect();
        lines.sort();
        lines
    };
    assert_eq!(sorted("a b a -p 0,2 -n 1 -e"), ["a0:9", "a2:9", "b0:9", "b2:9"]);
    assert_eq!(sorted("-r a|b -p 1 --until 1"), ["a1:0", "b1:0"]);
    let mut in_two_steps = [sorted("a b -g g -c 45"), sorted("a b -g g -e")].concat();
    in_two_steps.sort();
    assert_eq!(in_two_steps, sorted("a b -e"));
    assert!(broker.err("consume -r c.*").contains("no topic matches c.*"));
    assert_eq!(broker.run("consume -r a)|(b", "").status, 2);
}

#[test]
fn filters_select_and_values_are_rendered() {
    let broker = TestBroker::new();
    broker.out("produce t -K | -H from=max", "a|{\"n\":[1]}\nb|{\"n\":[2],\"s\":\"x\"}\n");
    broker.out("produce t -k c", "Plain\n");
    for (flags, keys) in [
        ("--grep (?i)plain", "c"),
        ("--grep-key [bc] --grep-header ^from=m", "b"),
        ("--where n.0=1", "a"),
        ("--where s=x -c 1", "b"),
        ("--where s=x --where n.0=1", ""),
    ] {
        assert_eq!(broker.out(&format!("consume t -e -f %k {flags}"), ""), keys, "{flags}");
    }
    assert_eq!(
        broker.out("consume t -e --grep-key a|c --pretty", ""),
        "{\n  \"n\": [\n    1\n  ]\n}\nPlain\n"
    );
    assert_eq!(broker.out("consume t -c 1 --hex -f %k,%h", ""), "61,from=6d6178");
    assert_eq!(broker.json("consume t -c 1 --hex")["key"]["hex"], "61");
}

#[test]
fn json_lines_round_trip() {
    let broker = TestBroker::new();
    broker.out("topic create t -p 2 -c retention.ms=-1", "");
    let lines = concat!(
        r#"{"topic":"t","partition":1,"offset":0,"timestamp":5,"key":{"hex":"ff00"},"value":null,"#,
        r#""headers":[["h",null],["h",{"hex":"80"}]]}"#,
        "\n",
        r#"{"topic":"t","partition":1,"offset":1,"timestamp":-1,"key":null,"value":"é\n\u202e","#,
        r#""headers":[]}"#,
        "\n"
    );
    broker.out("produce t -i json --keep-partitions", lines);
    assert_eq!(broker.out("consume t -e --json", ""), lines);
}

#[test]
fn a_wrong_line_is_named_and_exactly_the_lines_before_it_are_sent() {
    let broker = TestBroker::new();
    let ended = broker.run("produce t -i json", "{\"value\":\"a\"}\n\n{\"key\":\"k\"}\n{\"value\":\"b\"}\n");
    assert!(ended.status == 1 && ended.err.contains("standard input, line 3"), "{ended:?}");
    assert_eq!(broker.out("consume t -e", ""), "a\n");
}

#[test]
fn delimiters_have_escapes_and_keys_may_be_any_bytes() {
    let broker = TestBroker::new();
    for (topic, (flags, input, expected)) in (0..).zip([
        (r"-K \t", "k\tv\r\n", "k=v/1;"),
        (r"-D \n", "v\r\n", "=v\r/2;"),
        (r"-D \n\n", "a\nb\n\nc", "=a\nb/3;=c/1;"),
        ("-K : -Z", "k:\nl:v\n", "k=/-1;l=v/1;"),
        ("-i whole", "a\nb\n", "=a\nb\n/4;"),
    ]) {
        broker.out(&format!("produce t{topic} {flags}"), input);
        assert_eq!(broker.out(&format!("consume t{topic} -e -f %k=%s/%S;"), ""), expected, "{flags}");
    }
    broker.out("topic create t -c retention.ms=-1", "");
    let mut produce = command(&broker.0.address().to_string(), "produce t --timestamp 2020-02-29 -k");
    finish(produce.arg(OsStr::from_bytes(b"\xff")).spawn().unwrap(), "v\n");
    assert_eq!(broker.out("consume t -e --hex -f %k,%d", ""), "ff,2020-02-29T00:00:00.000Z");
}

#[test]
fn files_are_sent_by_line_or_whole() {
    let broker = TestBroker::new();
    let folder = tempfile::tempdir().unwrap();
    let [a, b, missing] = ["a", "b", "missing"].map(|name| folder.path().join(name).display().to_string());
    fs::write(&a, "1\n2").unwrap();
    fs::write(&b, "3").unwrap();
    broker.out("topic create t", "");
    assert!(broker.err(&format!("produce t -f {a} {missing}")).contains(&missing));
    assert!(broker.err("produce t -i whole -f /dev/zero").contains("100 MiB"));
    broker.out(&format!("produce t -f {a} {b}"), "");
    broker.out(&format!("produce t -i whole --key-file {b} -f {a}"), "");
    assert_eq!(broker.out("consume t -e -f %k=%s;", ""), "=1;=2;=3;3=1\n2;");
}

#[test]
fn a_value_that_looks_like_syntax_needs_quotes() {
    let broker = TestBroker::new();
    broker.out("produce t", "{\"t\":\"R&&D\"}\n{\"t\":\"~home\"}\n{\"t\":\"a||b\"}\n{\"t\":\"=1\"}\n");
    for value in ["R&&D", "~home", "a||b"] {
        assert_eq!(broker.run(&format!("consume t -e --where t={value}"), "").status, 2, "{value}");
        let found = broker.out(&format!("consume t -e --where t='{value}'"), "");
        assert_eq!(found, format!("{{\"t\":\"{value}\"}}\n"));
    }
}

#[test]
fn the_partitioner_of_librdkafka_uses_the_crc_of_the_key() {
    let broker = TestBroker::new();
    broker.out("topic create t -p 7", "");
    let placed = broker.out("produce t -K : -v --partitioner librdkafka", "123456789:\nalice:\nbob:\n");
    assert_eq!(placed, "partition 5 offset 0\npartition 5 offset 1\npartition 2 offset 0\n");
}
