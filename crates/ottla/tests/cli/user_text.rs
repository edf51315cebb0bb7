//! What users bring to `produce` and `consume`: files of editors, JSON of other tools, flags of Kafka's tools.

use crate::cli::{CommandResult, TestBroker, command, finish, leave_open};
use serde_json::{Value, json};
use std::io::Write;

/// Produces to a new topic. Returns how the command ended, and the records in this format.
fn produce(broker: &TestBroker, flags: &str, input: &[u8], format: &str) -> (CommandResult, String) {
    broker.out("topic create t -c retention.ms=-1", "");
    let line = format!("produce t {flags}");
    let mut child = command(&broker.0.address().to_string(), line.trim_end()).spawn().unwrap();
    let _ = child.stdin.as_mut().unwrap().write_all(input);
    let ended = finish(child, "");
    let records = broker.out(&format!("consume t -e {format}"), "");
    broker.out("topic delete t", "");
    (ended, records)
}

fn utf16(text: &str) -> Vec<u8> {
    text.encode_utf16().flat_map(u16::to_le_bytes).collect()
}

fn hex(bytes: &[u8]) -> String {
    bytes.iter().map(|byte| format!("{byte:02x}")).collect()
}

#[test]
fn text_gives_the_same_records_however_it_was_saved() {
    let broker = TestBroker::new();
    let windows = "\u{feff}a:Žofie\r\nb:上😀\r\n";
    for (input, note) in [
        (windows.into(), ""),
        ("\u{feff}a:Žofie\n\u{feff}b:上😀".into(), ""),
        (utf16(windows), "is UTF-16LE"),
        (windows.encode_utf16().flat_map(u16::to_be_bytes).collect(), "is UTF-16BE"),
    ] {
        let (ended, records) = produce(&broker, "-K :", &input, "-f %k=%s;");
        assert_eq!((ended.status, records.as_str()), (0, "a=Žofie;b=上😀;"), "{ended:?}");
        assert!(ended.err.contains(note) && ended.err.is_empty() == note.is_empty(), "{ended:?}");
    }
}

#[test]
fn input_that_would_be_misread_is_refused_unless_it_is_sent_exactly() {
    let broker = TestBroker::new();
    for (input, cause) in [
        (utf16("one\r"), "UTF-16 without a byte order mark"),
        ("\u{feff}one".chars().flat_map(|c| u32::from(c).to_le_bytes()).collect(), "UTF-32"),
        (b"one\rtwo\r".into(), r"end with \r alone"),
        (b"\xff\xfe\x00\xd8\x01\x02\x03\x04".into(), "not valid UTF-16"),
        (b"\xef\xbb\xbf\0\x01".into(), "binary"),
    ] {
        let (ended, records) = produce(&broker, "", &input, "-f %s;");
        assert!(ended.status == 1 && ended.err.contains(cause) && ended.err.contains("--exact"), "{ended:?}");
        assert_eq!(records, "");
        assert_eq!(produce(&broker, "--exact", &input, "--hex -f %s;").1, hex(&input) + ";");
    }
}

#[test]
fn other_bytes_are_sent_exactly() {
    let broker = TestBroker::new();
    for (flags, input) in [
        ("", &b"M\xfcller"[..]),
        ("--exact", b"\xef\xbb\xbfa\rb\r"),
        ("--exact", b"o\0n\0e\0s\0"),
        ("-i whole", b"\xff\xfea\0\r\0\n\0"),
    ] {
        let (ended, records) = produce(&broker, flags, input, "--hex -f %s;");
        assert_eq!((ended.status, records), (0, hex(input) + ";"), "{ended:?}");
    }
    assert_eq!(produce(&broker, "--exact", b"a\r\nb\r\n", "-f %s;").1, "a\r;b\r;");
    assert_eq!(produce(&broker, r"-D \0", b"a\0b\0c\0d\0", "-f %s;").1, "a;b;c;d;");
}

#[test]
fn json_values_stay_as_written_in_every_layout() {
    let broker = TestBroker::new();
    let value = r#"{"z":12345678901234567890123,"a":[1.10,1e999],"z":"} \" \u017d,:\\"}"#;
    let [first, second] =
        [format!(r#"{{"key":7,"value":{value}}}"#), r#"{"key":{"id":1},"value":[]}"#.to_owned()];
    let pretty =
        |object: &str| object.replace("{\"", "{\r\n  \"").replace("\":", "\" : ").replace(",\"", ",\r\n\t\"");
    for input in [
        format!("{first}\n\n{second}").into_bytes(),
        format!("{first}{second}").into(),
        format!("[{first}, {second}]\n[]").into(),
        format!("{}\r\n{}\r\n", pretty(&first), pretty(&second)).into(),
        utf16(&format!("\u{feff}[\r\n{},\r\n{second}\r\n]\r\n", pretty(&first))),
    ] {
        let (ended, records) = produce(&broker, "-i json", &input, "-f %k=%s;");
        assert_eq!((ended.status, records), (0, format!(r#"7={value};{{"id":1}}=[];"#)), "{ended:?}");
    }
    assert_eq!(produce(&broker, "-i json -D ;", br#"{"value":"a"};{"value":true};"#, "-f %s;").1, "a;true;");
}

#[test]
fn wrong_json_is_named_by_its_line() {
    let broker = TestBroker::new();
    for (rest, expected) in [
        (
            &b"[\n{\"value\":\"b\",\n\"key\" 1}]"[..],
            "line 4: the object is not valid JSON: expected `:` on line 5",
        ),
        (b"{\"value\":\"b\"\n{\"value\":\"c\"}", "line 3: the object is not valid JSON"),
        (b"[", "line 3: the input ends inside an array"),
        (b"[1]", "line 3: expected a JSON object"),
        (b"{\"value\":\"M\xfcller\"}", "line 3: \"value\" must be UTF-8"),
        (b"{\"id\":1}", "omit --input json"),
    ] {
        let (ended, records) =
            produce(&broker, "-i json", &[b"{\n\"value\":\"a\"}\n", rest].concat(), "-f %s;");
        assert!(ended.status == 1 && ended.err.contains(expected), "{ended:?}");
        assert_eq!(records, "a;");
    }
}

#[test]
fn the_json_of_kcat_and_rpk_is_read() {
    let broker = TestBroker::new();
    let fields = |flags: &str, input: &[u8]| {
        let (ended, records) = produce(&broker, flags, input, "-o json");
        assert_eq!(ended.status, 0, "{ended:?}");
        let records = records.lines().map(|line| serde_json::from_str::<Value>(line).unwrap());
        records.map(|r| json!([r["timestamp"], r["key"], r["value"], r["headers"]])).collect::<Value>()
    };
    // The output of `kcat -C -J`, version 1.7.1.
    assert_eq!(
        fields("-i json", include_bytes!("../data/kcat.jsonl")),
        json!([
            [1_700_000_000_000_i64, "k", "Žofie \"x\"\n", [["a", "1"], ["b", null], ["a", "2"]]],
            [1_798_300_335_367_i64, {"hex": "ff00"}, null, []],
            [-1, null, {"hex": "0080ff"}, []],
            [1_798_300_335_367_i64, "", "", []],
        ])
    );
    // Written by hand in the layout of `rpk topic consume`.
    let rpk = br#"{
  "topic": "orders",
  "key": "k",
  "value": "{\"id\":1}",
  "headers": [
    {
      "key": "a",
      "value": "1"
    }
  ],
  "timestamp": 5,
  "partition": 3,
  "offset": 0
}
{"topic":"orders","key":"k","timestamp":6,"partition":3,"offset":1}"#;
    assert_eq!(fields("-i json -Z", rpk), json!([[5, "k", "{\"id\":1}", [["a", "1"]]], [6, "k", null, []]]));
}

#[test]
fn a_topic_that_produce_creates_is_reported() {
    let broker = TestBroker::new();
    let said = |topic: &str| broker.run(&format!("produce {topic}"), "a\n").err;
    assert_eq!(said("orders"), "ottla: created topic \"orders\", which did not exist.\n");
    assert_eq!(said("orders"), "");
    assert_eq!(
        said("ordrs"),
        "ottla: created topic \"ordrs\", which did not exist. Did you mean \"orders\"?\n"
    );
    assert_eq!(broker.out("consume ordrs -e", ""), "a\n");
}

#[test]
fn the_flags_of_kafkas_console_tools_work() {
    let broker = TestBroker::new();
    let file = tempfile::NamedTempFile::new().unwrap();
    let config = file.path().display();
    broker.out("topic create t", "");
    broker.out("produce --topic t --property parse.key=true --property key.separator=:", "a:1\n");
    broker.out("produce --topic t --reader-property parse.key=true --compression-codec lz4", "b\t2\n");
    broker.out(&format!("produce --topic t --producer.config {config}"), "c:3\n");
    for (flags, expected) in [
        ("--topic t --from-beginning --max-messages 2", "1\n2\n"),
        ("--topic t --partition 0 --offset 2 --timeout-ms 1", "c:3\n"),
        ("--topic t --group g --from-beginning --timeout-ms 1", "1\n2\nc:3\n"),
        ("--include [st] --isolation-level read_uncommitted --offset latest -e", ""),
        ("t -e --property print.key=true", "a\t1\nb\t2\nnull\tc:3\n"),
        ("t -c 1 --formatter-property print.offset=true --property key.separator=%", "Offset:0%1\n"),
        (&format!("t -c 1 --consumer.config {config}"), "1\n"),
    ] {
        assert_eq!(broker.out(&format!("consume {flags}"), ""), expected, "{flags}");
    }
    for wrong in [
        "produce",
        "produce t --topic u",
        "produce t --property parse.headers=true",
        "consume t --topic u",
        "consume t --from-beginning --from end",
        "consume t --property print.epoch=true",
    ] {
        assert_eq!(broker.run(wrong, "").status, 2, "{wrong}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn consume_says_that_an_open_transaction_holds_records_back() {
    let broker = TestBroker::new();
    broker.out("topic create t", "");
    broker.out("produce t", "before\n");
    let mut open = leave_open(&broker, "x").await;
    broker.out("produce t", "after\n");
    for flags in ["-e", "--until 99", "-g g -e", "--timeout-ms 1"] {
        let ended = broker.run(&format!("consume t {flags}"), "");
        assert_eq!((ended.status, ended.out.as_str()), (0, "before\n"), "{flags}");
        let expected =
            "an open transaction holds back the records from offset 1 in partition 0 of topic \"t\"";
        assert!(ended.err.contains(expected), "{flags}: {ended:?}");
    }
    assert_eq!(broker.out("consume t -c 1", ""), "before\n");
    assert_eq!(broker.out("consume t -e -i read_uncommitted", ""), "before\nopen\nafter\n");
    open.commit().await.unwrap();
    assert_eq!(broker.out("consume t -e", ""), "before\nopen\nafter\n");
}

#[test]
fn filters_find_characters_that_json_escapes() {
    let broker = TestBroker::new();
    broker.out("topic create t", "");
    broker.out("produce t -K |", "a|{\"name\":\"\\u017dofie\"}\nb|{\"name\":\"Žofie\"}\nc|\\u017dofie\n");
    for (filter, keys) in [("--where name=Žofie", "ab"), ("--grep Žofie", "ab"), ("--grep u017d", "ac")] {
        assert_eq!(broker.out(&format!("consume t -e -f %k {filter}"), ""), keys, "{filter}");
    }
}

#[test]
fn parse_key_stops_at_a_line_without_the_separator() {
    let broker = TestBroker::new();
    let ended = broker.run("produce t --property parse.key=true", "a\t1\n\n \nb 2\nc\t3\n");
    assert!(ended.status == 1 && ended.err.contains("line 4: it has no key.separator"), "{ended:?}");
    assert_eq!(broker.out("consume t -e -f %k=%s", ""), "a=1");
}
