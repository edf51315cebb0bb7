//! `ottla erase` on every kind of storage: when it ends, no file and no object has the values.

use crate::storage::world::{Serving, World, finish, wait_until};
use serde_json::{Value, json};
use std::io::{BufRead, BufReader, Write};

const SECRET: &str = "12 Secret Street";
/// Only the command may start a pass.
const SETTINGS: &str = "--set ottla.erase.delay.ms=1h --set ottla.bucket.delete.delay.ms=1s";
const ERASE: &str = "erase invoices --where customer=42";

fn ask(world: &World, broker: &Serving, line: &str, input: &str) -> String {
    world.out(&format!("{line} -b {}", broker.address), input)
}

fn keeps_secret(world: &World) -> bool {
    let has_secret = |bytes: &[u8]| memchr::memmem::find(bytes, SECRET.as_bytes()).is_some();
    let mut files = world.path("data").read_dir().into_iter().flatten();
    files.any(|file| std::fs::read(file.unwrap().path()).is_ok_and(|bytes| has_secret(&bytes)))
        || world.store.objects().values().any(|bytes| has_secret(bytes))
}

fn invoice(key: &str, customer: u32) -> String {
    let address = if customer == 42 { SECRET } else { "elsewhere" };
    format!("{key}\t{}\n", json!({ "customer": customer, "address": address }))
}

/// Writes the invoices of customer 42 with two partitioners. One of the keys then passes to another customer.
fn write_invoices(world: &World, broker: &Serving) {
    ask(world, broker, "topic create invoices --partitions 5 --config cleanup.policy=compact", "");
    let lines: String = (0..8).map(|number| invoice(&format!("i{number}"), 42)).collect();
    ask(world, broker, "produce invoices -K \t --partitioner librdkafka", &lines);
    ask(world, broker, "produce invoices -K \t --transactional-id billing", &lines);
    ask(
        world,
        broker,
        "produce invoices -K \t",
        &[("seat", 42), ("seat", 7), ("i9", 7)].map(|(k, c)| invoice(k, c)).concat(),
    );
}

fn remaining_values(world: &World, broker: &Serving) -> Vec<String> {
    let lines = ask(world, broker, "consume invoices --exit-at-end -o json", "");
    let records = lines.lines().map(|line| serde_json::from_str::<Value>(line).unwrap());
    let mut keys: Vec<String> = records
        .filter(|record| !record["value"].is_null())
        .map(|record| record["key"].as_str().unwrap().to_owned())
        .collect();
    keys.sort();
    keys
}

fn erases_a_customer(world: &World, broker: &Serving) {
    write_invoices(world, broker);
    ask(world, broker, "produce orders", "{\"customer\":42}\n{\"customer\":7}\n");
    assert!(keeps_secret(world));
    let report: Value =
        serde_json::from_str(&ask(world, broker, &format!("{ERASE} --yes -o json"), "")).unwrap();
    assert!(!keeps_secret(world));
    assert_eq!([&report["topics"][0]["records"], &report["topics"][0]["remaining_records"]], [17, 0]);
    assert!(report["topics"][0]["keys"].as_u64() > Some(8), "the partitioners agree on every key: {report}");
    assert_eq!(
        (&report["other_topics"][0]["topic"], &report["other_topics"][0]["records"]),
        (&json!("orders"), &json!(1))
    );
    assert_eq!(remaining_values(world, broker), ["i9", "seat"]);
}

#[test]
fn a_customer_leaves_the_folder() {
    let world = World::new();
    let broker = world.serve(&format!("--data data {SETTINGS}"));
    erases_a_customer(&world, &broker);
    assert!(ask(&world, &broker, ERASE, "").starts_with("invoices: no matching record\n"));
    assert!(broker.stop().contains("erasure requested"));
    world.out("log verify data", "");
}

#[test]
fn a_customer_leaves_the_bucket_of_a_cluster() {
    let world = World::new();
    let flags = format!("--bucket s3://events/s {SETTINGS} --set ottla.cluster.inline.max.bytes=0");
    let _leader = world.serve(&flags);
    erases_a_customer(&world, &world.serve(&flags));
}

#[test]
#[ignore = "slow: .ci/run slow-tests"]
fn a_customer_leaves_the_folder_and_its_archive() {
    let world = World::new();
    erases_a_customer(
        &world,
        &world.serve(&format!("--data data --archive --bucket s3://events/s {SETTINGS}")),
    );
}

#[test]
fn nothing_changes_without_a_confirmation_or_where_erasing_is_impossible() {
    let world = World::new();
    let broker = world.serve(&format!("--data data {SETTINGS}"));
    let off = world.serve("--data off --set ottla.erase.delay.ms=-1");
    write_invoices(&world, &broker);
    write_invoices(&world, &off);
    ask(&world, &broker, "produce orders", "{\"customer\":42}\n");
    let before = remaining_values(&world, &broker);
    for (broker, line, status, words) in [
        (&broker, ERASE, 1, "cannot be undone"),
        (&broker, "erase invoices --yes", 2, "nothing says which records"),
        (&broker, "erase invoices orders --key i1 --yes", 1, "\"orders\" is not compacted"),
        (&broker, "erase invoice --key i1 --yes", 1, "invoices"),
        (&off, "erase invoices --key i1 --yes", 1, "erasure is turned off"),
    ] {
        let message = world.err(&format!("{line} -b {}", broker.address), status);
        assert!(message.contains(words), "{line}: {message}");
        assert_eq!(remaining_values(&world, broker), before);
    }
    let preview = ask(&world, &broker, "erase invoices --key i1 --key i --key i.* --dry-run", "");
    assert!(preview.starts_with("invoices: would erase 2 records"), "{preview}");
    assert_eq!(remaining_values(&world, &broker), before);
}

#[test]
fn the_report_names_the_history_and_a_minimum_lag() {
    let world = World::new();
    let broker = world.serve(&format!("--data data {SETTINGS} --set ottla.history.ms=1h"));
    write_invoices(&world, &broker);
    ask(&world, &broker, "topic create copy", "");
    ask(&world, &broker, "topic delete copy", "");
    ask(&world, &broker, "topic alter invoices --config min.compaction.lag.ms=1h", "");
    let refusal = world.err(&format!("{ERASE} --yes -b {}", broker.address), 1);
    assert!(refusal.contains("min.compaction.lag.ms still protects"), "{refusal}");
    ask(&world, &broker, "topic alter invoices --config min.compaction.lag.ms=0", "");
    let report = ask(&world, &broker, ERASE, "");
    for words in
        ["erased 17 records", "the history keeps the erased records for another 1h", "copy was not searched"]
    {
        assert!(report.contains(words), "{report}");
    }
}

#[test]
fn it_waits_for_an_open_transaction_and_continues_after_a_restart() {
    let world = World::new();
    let broker = world.serve(&format!("--data data {SETTINGS}"));
    let address = broker.address.clone();
    ask(&world, &broker, "topic create invoices --partitions 1 --config cleanup.policy=compact", "");
    ask(&world, &broker, "produce invoices -K \t", &invoice("i1", 42));
    let open =
        format!("produce invoices -K \t --transactional-id open --transaction-timeout 10m -b {address}");
    let mut producer = world.command(&open).spawn().unwrap();
    producer.stdin.as_mut().unwrap().write_all(invoice("i2", 42).as_bytes()).unwrap();
    wait_until("the transaction is open", || ask(&world, &broker, "txn list", "").contains("Ongoing"));
    producer.kill().unwrap();
    producer.wait().unwrap();

    let mut erase = world.command(&format!("{ERASE} --yes -b {address}")).spawn().unwrap();
    let mut messages = BufReader::new(erase.stderr.take().unwrap()).lines();
    assert!(messages.any(|line| line.unwrap().contains("waiting for an open transaction")));
    drop(broker);
    let broker = world.serve(&format!("--data data {SETTINGS} --listen {address}"));
    // Starting the producer again aborts its transaction.
    world.out(&open, "");
    let outcome = finish(erase, "");
    assert_eq!(outcome.status, Some(0), "{:?}", Vec::from_iter(messages));
    assert!(outcome.out.starts_with("invoices: erased 2 records"), "{}", outcome.out);
    assert!(!keeps_secret(&world) && remaining_values(&world, &broker).is_empty());
}
