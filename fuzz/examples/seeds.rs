//! Writes what fuzzing starts from into `corpus/`: the golden samples and frames, and batches of every codec.

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
// This program is instrumented like the targets, and libFuzzer defines the functions that such code calls.
use libfuzzer_sys as _;
use ottla_auth::scram::Mechanism;
use ottla_fuzz::auth::{JWT_VECTORS, PLAIN_MODULE, scram_login};
use ottla_fuzz::{captured, chosen_by, unhex};
use ottla_wire::batch::{BatchBuilder, Header, NewRecord};
use ottla_wire::codec::{Compression, compress};
use ottla_wire::tables::TableSet;
use std::fs;
use std::path::Path;

const SAMPLES: &str = include_str!("../../crates/wire/tests/golden/samples.tsv");
const FRAMES: &str = include_str!("../../crates/wire/tests/golden/smallest_frames.tsv");

fn main() {
    for (number, row) in SAMPLES.lines().skip(1).enumerate() {
        let columns: Vec<&str> = row.split('\t').collect();
        let name = columns[0];
        let version = columns[2].parse().unwrap();
        let Some(mut seed) = chosen_by(name, version) else { continue };
        seed.extend(unhex(columns[3]));
        for target in ["frame", "explain", "json"] {
            put(target, &format!("sample-{number}"), &seed);
        }
        let table = TableSet::built_in().message(name).unwrap();
        let read = ottla_fuzz::as_json(table, version, seed[3..].to_vec());
        put("json", &format!("json-{number}"), &[&seed[..3], read.to_string().as_bytes()].concat());
    }
    for (number, row) in FRAMES.lines().skip(1).enumerate() {
        for column in row.split('\t').filter(|column| column.len() > 12).map(unhex) {
            if column.len() > 4 {
                put("frame", &format!("frame-{number}"), &column[4..]);
                put("explain", &format!("frame-{number}"), &[&[0, 0, 0, 0][..], &column].concat());
            }
        }
    }
    schemas();
    conversations();
    logins();
    tokens();
    names();
    replication();
    put(
        "json_schema",
        "pydantic",
        include_bytes!("../../crates/registry-formats/tests/json/data/pydantic-1.json"),
    );
    for codec in Compression::ALL {
        let mut batch = BatchBuilder::new(codec).producer(7, 1, 0).transactional(true);
        for value in [&b"one"[..], &[b'x'; 300]] {
            let headers = [Header { key: b"h", value: Some(b"v") }, Header { key: b"h", value: None }];
            batch.push(&NewRecord { timestamp: 5, key: Some(b"key"), value: Some(value), headers: &headers });
        }
        put("records", codec.name(), &batch.build().unwrap());
        let packed = compress(codec, b"some text, some text, some text").unwrap();
        put("records", &format!("{}-packed", codec.name()), &[&[codec.number()], &packed[..]].concat());
    }
}

/// Pairs of a request and its response, as turns and as capture files.
fn conversations() {
    let rows: Vec<Vec<&str>> = FRAMES.lines().skip(1).map(|row| row.split('\t').collect()).collect();
    for (number, row) in rows.iter().enumerate().filter(|(_, row)| row[2] == "request").step_by(7) {
        let answer = rows.iter().find(|other| (other[0], other[2], other[3]) == (row[0], "response", row[3]));
        let mut said = Vec::new();
        for (turn, frame) in [(0, Some(row)), (1, answer)] {
            let Some(frame) = frame.map(|frame| unhex(frame[5])) else { continue };
            said.push(turn);
            said.extend_from_slice(&(frame.len() as u16).to_be_bytes());
            said.extend(frame);
        }
        put("pcap", &format!("said-{number}"), &[&[0], &said[..]].concat());
        put("pcap", &format!("file-{number}"), &captured(&said));
    }
}

fn logins() {
    put("sasl", "plain", b"alice\0alice\0secret");
    put("sasl", "bearer", b"n,a=al=2Cice,\x01auth=Bearer a.b.c\x01trace=1\x01\x01");
    put("sasl", "extensions", b"n,a=a=3D,n=a=3D,r=x,tokenauth=true\nc=biws,r=xserver,x=y,p=AAAA");
    for mechanism in [Mechanism::Sha256, Mechanism::Sha512] {
        put("sasl", mechanism.name(), &scram_login(mechanism).1);
    }
}

fn tokens() {
    let vectors: serde_json::Value = serde_json::from_str(JWT_VECTORS).unwrap();
    for (name, token) in vectors["tokens"].as_object().unwrap() {
        let token = token.as_str().unwrap();
        put("jwt", name, token.as_bytes());
        for (part, text) in ["header", "claims"].iter().zip(token.split('.')) {
            put("jwt", &format!("{name}-{part}"), &URL_SAFE_NO_PAD.decode(text).unwrap());
        }
    }
    for (number, key) in vectors["keys"].as_array().unwrap().iter().enumerate() {
        put("jwt", &format!("key-{number}"), format!(r#"{{"keys":[{key}]}}"#).as_bytes());
    }
}

fn names() {
    let rows = |file: &'static str| {
        file.lines().filter(|row| !row.starts_with('#')).map(|row| row.split('\t').collect::<Vec<_>>())
    };
    let certificates = rows(include_str!("../../crates/auth/tests/data/certificate.tsv"));
    let subjects = rows(include_str!("../../crates/auth/tests/data/distinguished_names.tsv"));
    for (number, row) in certificates.chain(subjects).enumerate() {
        put("names", &format!("der-{number}"), &unhex(row[0]));
    }
    for (number, row) in rows(include_str!("../../crates/auth/tests/data/mapping_rules.tsv")).enumerate() {
        put("names", &format!("rules-{number}"), row[..2].join("\t").as_bytes());
    }
    put("names", "jaas", format!(r#"{PLAIN_MODULE} required user_a="x\"y" user_b=z;"#).as_bytes());
}

fn schemas() {
    put("avro", "envelope", include_bytes!("../../e2e/registry/oracles/avro/schemas/envelope.avsc"));
    put(
        "protobuf",
        "legacy",
        include_bytes!("../../crates/registry-formats/tests/protobuf/fixtures/legacy.proto"),
    );
    let order = r##"{"type":"object","required":["id"],"additionalProperties":false,"properties":{
        "id":{"type":"integer","minimum":1},"state":{"enum":["new","paid"]},
        "notes":{"type":"array","maxItems":3,"items":{"$ref":"#/definitions/note"}}},
        "definitions":{"note":{"oneOf":[{"type":"null"},{"type":"string","maxLength":9}]}}}"##;
    let payload = r#"{"id":7,"state":"paid","notes":["fragile",null]}"#;
    put("json_schema", "order", [order, order, payload].join("\0").as_bytes());
}

fn put(target: &str, name: &str, seed: &[u8]) {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("corpus").join(target);
    fs::create_dir_all(&folder).unwrap();
    fs::write(folder.join(name), seed).unwrap();
}

/// A transaction with a domain, an outbox row, an input offset and a heartbeat.
fn replication() {
    let column = |name: &str| [b"\0", name.as_bytes(), b"\0\0\0\0\x19\0\0\0\0"].concat();
    let offsets = ["group_id", "topic", "partition", "next_offset"].map(column).concat();
    let messages = [
        [&b"B"[..], &[0; 20]].concat(),
        b"Y\0\0\x40\0\0bytea\0".to_vec(),
        [&b"R\0\0\0\0s\0t\0d\0\x02"[..], &column("i"), b"\0v\0\0\0\x40\0\0\0\0\0"].concat(),
        b"I\0\0\0\0N\0\x02t\0\0\0\x24a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11t\0\0\0\x04\\xff".to_vec(),
        [&b"R\0\0\0\x01ottla\0offsets\0d\0\x04"[..], &offsets].concat(),
        [&b"U\0\0\0\x01K\0\x01nN\0\x04"[..], &b"t\0\0\0\x011".repeat(4)].concat(),
        b"M\x01\0\0\0\0\0\0\0\0ottla\0\0\0\0\x07ottla_o".to_vec(),
        [&b"C"[..], &[0; 25]].concat(),
    ];
    let framed = messages.map(|message| [vec![message.len() as u8], message].concat());
    put("pgoutput", "transaction", &[vec![0], framed.concat()].concat());
}
