//! `ottla apply`, `ottla serve --apply` and `ottla export yaml`.

use crate::broker_process::BrokerProcess;
use crate::cli::registry::{ORDER, World};
use crate::cli::{command, finish, run};
use serde_json::json;
use std::fs;

const SHOP: &str = "\
topics:
  - name: orders
    partitions: 3
    config:
      retention.ms: 30d
      min.cleanable.dirty.ratio: 0.50
      cleanup.policy: compact, delete
  - name: 007
users:
  - name: billing
    password_file: billing.password
acls:
  - principal: User:billing
    consumer: true
    topics: [orders]
    groups: [billing]
quotas:
  - user: <default>
    limits:
      producer_byte_rate: 10MiB
schemas:
  - subject: invoices-value
    schema: '{\"type\":\"record\",\"name\":\"Invoice\",\"fields\":[{\"name\":\"of\",\"type\":\"Order\"}]}'
    references: {Order: orders-value}
  - subject: orders-value
    file: order.avsc
    compatibility: full
";
const MATCHES: &str = "the cluster matches the files\n";

fn with_files(world: World) -> World {
    world.write("shop.yaml", SHOP);
    world.write("billing.password", "secret\n");
    world.write("order.avsc", ORDER);
    world
}

fn with_authorizer() -> World {
    with_files(World::with_authorizer())
}

/// The output of a run that must succeed.
fn apply(world: &World, arguments: &str) -> String {
    let ended = world.run(&format!("apply {arguments}"), "");
    assert_eq!(ended.status, 0, "{arguments}: {ended:?}");
    ended.out
}

fn retention(world: &World) -> String {
    world.json("topic describe orders")[0]["configs"]["retention.ms"].as_str().unwrap().to_owned()
}

#[test]
fn a_dry_run_reports_drift_until_a_run_has_converged() {
    let world = with_authorizer();
    let dry = world.run("apply shop.yaml --dry-run", "");
    assert!(dry.status == 3 && dry.out.contains("+ topic orders: 3 partitions, "), "{dry:?}");
    assert_eq!(world.json("topic list"), json!([]));

    assert_eq!(apply(&world, "shop.yaml"), dry.out + "9 created, 1 updated, 0 deleted\n");
    assert_eq!(retention(&world), "2592000000");
    assert_eq!(world.json("topic describe 007")[0]["partitions"].as_array().unwrap().len(), 1);
    assert_eq!(world.json("acl list").as_array().unwrap().len(), 3);
    assert_eq!(world.json("quota list")[0]["limit"], 10_485_760.0);
    world.out("produce 007 --schema invoices-value", r#"{"of":{"id":1}}"#);
    assert_eq!(apply(&world, "shop.yaml --dry-run"), MATCHES);

    world.out("topic alter orders --config retention.ms=1d", "");
    let drift = world.run("apply shop.yaml --dry-run", "");
    assert_eq!((drift.status, &*drift.out), (3, "~ topic orders: retention.ms 86400000 -> 2592000000\n"));
}

#[test]
fn only_the_pruned_kinds_are_removed() {
    let world = with_authorizer();
    apply(&world, "shop.yaml");
    world.out("topic create extra app-counts-changelog", "");
    world.out("acl add --principal User:eve --operation read --topic orders", "");
    world.out("quota set --user eve producer_byte_rate=1000", "");
    let kept = world.run("apply shop.yaml", "");
    assert!(kept.out == MATCHES && kept.err.contains("topics (1), acls (1), quotas (1)"), "{kept:?}");

    assert!(apply(&world, "shop.yaml --prune acls").ends_with("0 created, 0 updated, 1 deleted\n"));
    assert_eq!(world.json("acl list").as_array().unwrap().len(), 3);
    assert_eq!(world.json("quota list").as_array().unwrap().len(), 2);
    assert!(world.err("apply shop.yaml --prune outboxes", "").contains("no file lists any"));

    let refused = world.run("apply shop.yaml --prune topics,quotas", "");
    assert!(refused.status == 1 && refused.err.contains("topic extra (deletes its records)"), "{refused:?}");
    assert_eq!(world.json("quota list").as_array().unwrap().len(), 2);
    apply(&world, "shop.yaml --prune topics,quotas --yes");
    assert!(world.err("topic describe extra", "").contains("UNKNOWN_TOPIC_OR_PARTITION"));
    world.out("topic describe app-counts-changelog", "");
}

#[test]
fn every_setting_that_can_delete_records_needs_a_confirmation() {
    let world = World::new();
    world.out("topic create orders --config retention.ms=-1", "");
    for (config, flags) in [
        ("{retention.ms: 1d}", ""),
        ("{retention.bytes: 1GiB}", ""),
        ("{cleanup.policy: compact}", ""),
        ("{}", " --prune configs"),
    ] {
        world.write("a.yaml", format!("topics: [{{name: orders, config: {config}}}, {{name: new}}]"));
        let ended = world.run(&format!("apply a.yaml{flags}"), "");
        assert!(ended.status == 1 && ended.err.contains("add --yes"), "{config}: {ended:?}");
        assert_eq!(world.json("topic describe orders")[0]["configs"], json!({ "retention.ms": "-1" }));
    }
    assert!(world.err("topic describe new", "").contains("UNKNOWN_TOPIC_OR_PARTITION"));
    world.write("a.yaml", "topics: [{name: orders, config: {retention.ms: 1d}}]");
    apply(&world, "a.yaml --yes");
    assert_eq!(retention(&world), "86400000");
}

#[test]
fn a_mistake_names_its_line_and_nothing_is_changed() {
    let world = with_authorizer();
    world.out("topic create wide -p 2", "");
    world.out("schema register wide-value", ORDER);
    for (rest, expected) in [
        ("  - name: b\n    partitons: 3\n", ["line 4", "partitons"]),
        ("  - name: b\n    config:\n      retention.msec: 1\n", ["line 5", "\"retention.ms\"?"]),
        ("  - name: b\n    config:\n      retention.ms: soon\n", ["line 5", "soon"]),
        ("  - name: b\n    partitions: 0\n", ["line 4", "at least 1"]),
        ("  - name: a b\n", ["line 3", "a b"]),
        ("  - name: first\n", ["line 3", "already declared"]),
        ("  - name: wide\n    partitions: 1\n", ["line 3", "cannot be reduced"]),
        ("topic:\n  - name: b\n", ["line 3", "topic"]),
        ("users:\n  - {name: u, password_env: OTTLA_TEST_UNSET}\n", ["line 4", "OTTLA_TEST_UNSET"]),
        ("users:\n  - {name: u, password: hunter2}\n", ["line 4", "password_file"]),
        ("acls:\n  - {principal: User:u, operations: [read], topics: [o-*]}\n", ["line 4", "prefixed: true"]),
        ("quotas:\n  - {user: u, limits: {producer_rate: 1}}\n", ["line 4", "producer_byte_rate"]),
        (
            "schemas:\n  - {subject: wide-value, type: avro, schema: '\"int\"'}\n",
            ["line 4", "not compatible"],
        ),
    ] {
        world.write("bad.yaml", format!("topics:\n  - name: first\n{rest}"));
        let error = world.err("apply bad.yaml", "");
        assert!(expected.iter().all(|part| error.contains(part)) && !error.contains("hunter2"), "{error}");
    }
    assert_eq!(world.json("topic list").as_array().unwrap().len(), 1);
}

#[test]
fn files_as_editors_save_them_declare_the_same() {
    let world = with_authorizer();
    apply(&world, "shop.yaml");
    let utf16 = Vec::from_iter(format!("\u{feff}{SHOP}").encode_utf16().flat_map(u16::to_le_bytes));
    let documents = format!(
        "---\n{}---\n# Nothing yet.\n",
        SHOP.replace("users:", "---\nusers:").replace(": 3\n", ": '3'\n")
    );
    for content in
        [format!("\u{feff}{}", SHOP.replace('\n', "\r\n")).into_bytes(), utf16, documents.into_bytes()]
    {
        world.write("shop.yaml", content);
        assert_eq!(
            apply(&world, "shop.yaml --dry-run --prune topics,configs,users,acls,quotas,schemas"),
            MATCHES
        );
    }
}

#[test]
fn a_folder_is_read_without_its_hidden_copies() {
    let world = World::new();
    for (folder, topic) in [("all", "a"), ("all/more", "b"), ("all/..data", "a")] {
        fs::create_dir(world.folder.path().join(folder)).unwrap();
        world.write(&format!("{folder}/topics.yml"), format!("topics: [{{name: {topic}}}]"));
    }
    world.write("all/README.md", "Our topics.");
    assert_eq!(apply(&world, "all"), "+ topic a\n+ topic b\n2 created, 0 updated, 0 deleted\n");
}

#[test]
fn the_written_file_matches_its_cluster_and_recreates_it() {
    let world = with_authorizer();
    apply(&world, "shop.yaml");
    world
        .out("acl add --principal User:* --deny --operation all --prefixed --topic no --host 10.0.0.0/8", "");
    let written = world.out("export yaml", "");
    world.write("written.yaml", &written);
    let everything = "--prune topics,configs,users,acls,quotas,schemas,outboxes";
    assert_eq!(apply(&world, &format!("written.yaml --dry-run {everything}")), MATCHES);

    let other = with_authorizer();
    other.write("written.yaml", &written);
    assert!(other.err("apply written.yaml", "").contains("password_file"));
    other.out("user add billing --password-file billing.password", "");
    apply(&other, "written.yaml");
    assert_eq!(other.out("export yaml", ""), written);
}

#[test]
fn a_broker_without_an_authorizer_applies_the_file_before_it_serves() {
    let world = with_files(World::new());
    let serve = || {
        let mut serve = command("", "serve --data data --listen 127.0.0.1:0 --http off --apply shop.yaml");
        serve.current_dir(&world.folder);
        serve
    };
    let describe = || {
        let broker = BrokerProcess::start(&mut serve());
        run(&broker.address().to_string(), "topic describe orders --timeout 0", "").out
    };
    assert!(describe().contains("retention.ms=2592000000"));
    // Nobody can confirm a shorter retention, and the broker must still start.
    world.write("shop.yaml", SHOP.replace("30d", "1d").replace("0.50", "0.25"));
    let described = describe();
    assert!(described.contains("retention.ms=2592000000") && described.contains("ratio=0.25"), "{described}");

    world.write("shop.yaml", SHOP.replace("partitions", "partitons"));
    let refused = finish(serve().spawn().unwrap(), "");
    assert!(refused.status != 0 && refused.err.contains("line 3"), "{refused:?}");
}
