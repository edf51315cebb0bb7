//! `ottla produce` and `ottla consume` with schemas.

use super::{ORDER, StandIn, World, found, not_found};
use serde_json::{Value, json};

/// A schema that is registered as `common`, one that uses it, and the name of the reference.
const WITH_REFERENCES: [(&str, &str, &str); 3] = [
    (
        r#"{"type":"record","name":"Place","fields":[{"name":"city","type":"string"}]}"#,
        r#"{"type":"record","name":"Order","fields":[{"name":"id","type":"int"},{"name":"to","type":"Place"}]}"#,
        "Place",
    ),
    (
        "syntax = \"proto3\"; message Place { string city = 1; }",
        "syntax = \"proto3\"; import \"place.proto\"; message Order { int32 id = 1; Place to = 2; }",
        "place.proto",
    ),
    (
        r#"{"type":"object","properties":{"city":{"type":"string"}}}"#,
        r#"{"type":"object","properties":{"id":{"type":"integer"},"to":{"$ref":"place.json"}}}"#,
        "place.json",
    ),
];

#[test]
fn json_lines_are_encoded_and_decoded_in_each_format_with_references() {
    let first = r#"{"id":1,"to":{"city":"Brno"}}"#;
    let second = r#"{"id":2,"to":{"city":"Žilina"}}"#;
    let json_payload: String = first.bytes().map(|byte| format!("{byte:02x}")).collect();
    let payloads = ["020842726e6f", "00080112060a0442726e6f", &json_payload];
    for ((common, order, name), payload) in WITH_REFERENCES.into_iter().zip(payloads) {
        let world = World::new();
        world.out("topic create t", "");
        world.out("schema register common", common);
        world.out(&format!("schema register t-value --reference {name}=common"), order);
        world.out("produce t --schema t-value:1", &format!("\u{feff}{first}\r\n\r\n{second}\r\n"));
        assert_eq!(world.out("consume t -c 1 --hex", ""), format!("0000000002{payload}\n"));
        assert_eq!(world.out("consume t -e --decode", ""), format!("{first}\n{second}\n"));
        let found = world.run("consume t -e --where to.city=Žilina -f %o@%v", "");
        assert!(found.out == "1@t-value:1" && found.err.contains("%s prints the value"), "{found:?}");
        assert_eq!(world.out("consume t -e -n 1 --grep \"id\":1 -f %o", ""), "0");

        let wrong = format!("{first}\n{}\n{second}\n", second.replace("\"Žilina\"", "[]"));
        let error = world.err("produce t --schema t-value", &wrong);
        assert!(error.contains("line 2: the value does not match t-value:1: field to.city"), "{error}");
        assert_eq!(world.out("consume t -e -f %o", ""), "012");
    }
}

#[test]
fn scripts_get_the_same_bytes_and_fields_as_without_a_registry() {
    let world = World::with_order();
    assert_eq!(world.out("consume t -e", ""), "\0\0\0\0\u{1}\u{2}\n");
    let flag = format!("consume t -e --registry {}", world.registry);
    assert_eq!(world.out(&flag, ""), "{\"id\":1}\n");
    assert_eq!(world.out(&format!("{flag} --raw --where id=1"), ""), "\0\0\0\0\u{1}\u{2}\n");
    assert_eq!(world.out("consume t -e --pretty", ""), "{\n  \"id\": 1\n}\n");
    assert_eq!(world.out("consume t -e --decode --property print.offset=true", ""), "Offset:0\t{\"id\":1}\n");

    let mut expected = world.json("consume t -e --raw");
    expected["value_schema"] = json!({ "subject": "t-value", "version": 1, "id": 1, "type": "AVRO" });
    expected["value_decoded"] = json!({ "id": 1 });
    assert_eq!(world.json("consume t -e"), expected);
    assert_eq!(world.json("consume t -e --pretty"), expected);

    world.out("schema register other", "syntax = \"proto3\"; message A {} message B { int32 id = 1; }");
    let line = world.out("consume t -e -o json", "");
    world.out("produce t -i json", &line);
    world.out("produce t -i json --schema other --message B", &line);
    world.out(
        "produce t -i json --schema t-value",
        r#"{"value":{"id":2}} {"value":"{\"id\":3}"} {"value":null}"#,
    );
    let values = "000000000102;000000000102;000000000202020801;000000000104;000000000106;;";
    assert_eq!(world.out("consume t -e --hex -f %s;", ""), values);
    assert!(world.err("produce t --schema t-value --message B", "").contains("only Protobuf"));
    assert!(world.err("produce t --schema t", "").contains(r#"Did you mean "t-value"?"#));
}

#[test]
fn values_may_be_indented_in_an_array_or_have_a_decimal_point() {
    let world = World::with_order();
    world.out("produce t --schema t-value", "{\n\"id\": 2}\n[\n  {\"id\": 3.0},\n  {\"id\": 4}\n]\n");
    world.out("produce t --schema t-value -i whole", "\u{feff}{\n\"id\": 5}");
    for wrong in ["6.5", "9007199254740993.5"] {
        let error = world.err("produce t --schema t-value", &format!("\n{{\"id\":{wrong}}}"));
        assert!(error.contains("line 2") && error.contains("field id"), "{error}");
    }
    // No double has this value.
    world.out("produce t --schema t-value", r#"{"id": 9007199254740993.0}"#);
    world.out("schema register list -t avro", r#"{"type":"array","items":["long","double"]}"#);
    world.out("produce t --schema list", "[1, 2.0]\n\n[]\n");
    assert!(world.err("produce t --schema list", "[\n1]").contains("--input whole"));
    let values = r#"{"id":1}{"id":2}{"id":3}{"id":4}{"id":5}{"id":9007199254740993}[1,2.0][]"#;
    assert_eq!(world.out("consume t -e --decode -f %s", ""), values);
}

#[test]
fn an_id_belongs_to_the_context_that_has_the_subject_of_the_topic() {
    let world = World::with_order();
    world.out("topic create u", "");
    world.out("schema register :.test:u-value", r#""int""#);
    world.out("produce u --schema :.test:u-value", "1");
    assert_eq!(world.out("consume t u -e --hex", ""), "000000000102\n".repeat(2));
    let decoded = world.out("consume t u -e --decode -f %v=%s\\n", "");
    assert!(
        decoded.contains("t-value:1={\"id\":1}\n") && decoded.contains(":.test:u-value:1=1\n"),
        "{decoded}"
    );
}

#[test]
fn keys_tombstones_and_ids_in_headers() {
    let world = World::with_order();
    world.out("schema register t-key", r#""string""#);
    world
        .out("produce t --schema t-value --key-schema t-key -K ; -Z", "a;{\"id\":2}\n\"b\";\n7;{\"id\":3}\n");
    let guid = world.json("schema show t-value")["guid"].as_str().unwrap().replace('-', "");
    for header in ["0000000001".to_owned(), format!("01{guid}")] {
        let record =
            json!({ "value": { "hex": "08" }, "headers": { "__value_schema_id": { "hex": header } } });
        world.out("produce t -i json", &record.to_string());
    }
    let expected =
        [r#"t-key:1"a"{"id":2}"#, r#"t-key:1"b""#, r#"t-key:1"7"{"id":3}"#, r#"{"id":4}"#, r#"{"id":4}"#];
    assert_eq!(
        world.out("consume t -e --from 1 --decode -f %V%k%s\\n", "").lines().collect::<Vec<_>>(),
        expected
    );
    assert_eq!(world.out("consume t -e --grep-key ^\"b\"$ -f %S", ""), "-1");

    let last = world.json("consume t -n 1 -e");
    assert_eq!(last["value_schema"]["subject"], "t-value");
    world.out("produce t -i json --schema t-value", &last.to_string());
    assert_eq!(world.out("consume t -n 1 -e --hex -f %s[%h]", ""), "000000000108[]");
    world.out("schema delete t-value", "");
    assert_eq!(world.out("consume t -c 1 --decode -f %v%s", ""), r#"t-value:1{"id":1}"#);
}

#[test]
fn large_numbers_of_json_schema_keep_their_digits() {
    let world = World::new();
    world.out("topic create t", "");
    world.out("schema register t-value -t json", "{}");
    world.out("produce t --schema t-value", "[ 123456789012345678901234567890, 1.10 ]\n");
    assert!(
        world.out("consume t -e -o json", "").contains(r#"_decoded":[123456789012345678901234567890,1.10]"#)
    );
}

#[test]
fn a_whole_number_finds_a_floating_point_field() {
    let world = World::new();
    world.out("topic create t", "");
    world.out("schema register t-value", &ORDER.replace("long", "double"));
    world.out("produce t --schema t-value", "{\"id\":2.5}\n{\"id\":2}\n");
    assert_eq!(world.out("consume t -e --where id=2 -f %o", ""), "1");
}

#[test]
fn bytes_that_only_look_framed_cause_few_requests_and_warnings() {
    let mut world = World::new();
    let registry = StandIn::start(|request| match request.split('?').next().unwrap() {
        "GET /schemas/ids/1" => found(json!({ "schema": ORDER })),
        "GET /schemas" => found(json!([{ "id": 1 }])),
        _ => not_found(40403),
    });
    world.registry.clone_from(&registry.url);
    world.out("topic create t", "");
    world.produce_hex(["6869", "0000000000000007", "00ffffffff01", "000000"]);
    assert_eq!(world.out("consume t -e -o json", "").lines().count(), 4);
    world.produce_hex(["000000000902"; 50]);
    world.out("consume t -e --hex", "");
    assert_eq!(registry.take_heads(), Vec::<String>::new());
    assert_eq!(world.run("consume t -e -o json", "").err.lines().count(), 1);
    assert_eq!(registry.take_heads().len(), 2, "one with the subject, and one without");

    world.produce_hex((1000..3000).map(|id| format!("00{id:08x}02")));
    world.produce_hex(["0000000001ff", "0000000001ff", "000000000102"]);
    let started = std::time::Instant::now();
    let ended = world.run("consume t -e -o json", "");
    assert!(registry.take_heads().len() <= 2 * (25 + started.elapsed().as_secs() as usize));
    assert_eq!(
        (ended.status, ended.err.lines().count(), ended.out.lines().count()),
        (0, 3, 2057),
        "{}",
        ended.err
    );
    let last: Vec<Value> = ended.out.lines().rev().take(2).map(|line| line.parse().unwrap()).collect();
    assert_eq!(last[0]["value_decoded"], json!({ "id": 1 }));
    assert_eq!(last[1]["value"], json!({ "hex": "0000000001ff" }));
    assert!(last[1]["value_error"].is_string() && last[1].get("value_decoded").is_none(), "{}", last[1]);
}
