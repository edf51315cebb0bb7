//! A folder remembers the settings that protect its data, logs what retention deletes, and notices its own removal.

use crate::storage::world::{Serving, World, wait_until};
use std::time::{SystemTime, UNIX_EPOCH};

const KEEP_ALL: &str = "--set log.retention.hours=-1";
const OFTEN: &str = "--set log.retention.check.interval.ms=100";
const NO_GRACE: &str = "--set ottla.retention.grace.ms=0";

fn ask(world: &World, broker: &Serving, line: &str, input: &str) -> String {
    world.out(&format!("{line} -b {}", broker.address), input)
}

/// Writes a record that is 30 days old.
fn produce_old(world: &World, broker: &Serving, topic: &str) {
    let time = SystemTime::now().duration_since(UNIX_EPOCH).unwrap().as_millis() - 30 * 86_400_000;
    let record = format!("{{\"value\": \"old\", \"timestamp\": {time}}}\n");
    ask(world, broker, &format!("produce {topic} --input json"), &record);
}

/// A consumer fails if the records are deleted under it, so a failure counts as not yet.
fn await_deletion(world: &World, broker: &Serving, topic: &str) {
    wait_until("retention has deleted the record", || {
        let outcome = world.run(&format!("consume {topic} --exit-at-end -b {}", broker.address), "");
        outcome.status == Some(0) && outcome.out.is_empty()
    });
}

fn records_of(world: &World, broker: &Serving, topic: &str) -> String {
    ask(world, broker, &format!("consume {topic} --exit-at-end"), "")
}

/// Returns when retention has run: it has emptied a topic with a retention of its own.
fn await_retention(world: &World, broker: &Serving) {
    ask(world, broker, "topic create canary --config retention.ms=1000", "");
    produce_old(world, broker, "canary");
    await_deletion(world, broker, "canary");
    ask(world, broker, "topic delete canary", "");
}

/// A stopped broker that has kept an old record.
fn with_an_old_record(place: &str) -> World {
    let world = World::new();
    let broker = world.serve(&format!("{place} {KEEP_ALL} --set ottla.history.ms=24h"));
    produce_old(&world, &broker, "orders");
    broker.stop();
    world
}

fn assert_keeps_the_record(world: &World, flags: &str) -> String {
    let broker = world.serve(&format!("{flags} {OFTEN}"));
    await_retention(world, &broker);
    assert_eq!(records_of(world, &broker, "orders"), "old\n", "{flags}");
    broker.stop()
}

#[test]
fn the_command_that_a_backup_prints_keeps_its_records_and_its_history() {
    let world = with_an_old_record("--data data");
    let history_start = |folder| {
        let listing = world.out(&format!("history {folder} -o json"), "");
        serde_json::from_str::<serde_json::Value>(&listing).unwrap()["from"].as_str().unwrap().to_owned()
    };
    let printed = world.out("backup saved --data data", "");
    let restore = printed.trim().split_once("restore with: ottla ").unwrap().1;
    let printed = world.out(&restore.replace("DIRECTORY", "copy"), "");
    let flags = printed.trim().split_once("ottla serve ").unwrap().1;
    for _ in 0..2 {
        let log = assert_keeps_the_record(&world, &format!("{flags} {NO_GRACE}"));
        for key in ["log.retention.ms", "ottla.history.ms"] {
            assert!(log.lines().any(|line| line.contains("keeps the value") && line.contains(key)), "{log}");
        }
        assert_eq!(history_start("copy"), history_start("data"));
    }
}

#[test]
fn retention_travels_with_a_restore_and_an_import() {
    let world = with_an_old_record("--data data --archive --bucket s3://events/archive");
    world.out("restore s3://events/archive restored", "");
    world.out("import folder restored --bucket s3://events/cluster", "");
    assert_keeps_the_record(&world, &format!("--data restored {NO_GRACE}"));
    assert_keeps_the_record(&world, &format!("--bucket s3://events/cluster {NO_GRACE}"));
}

#[test]
fn a_command_on_a_stopped_folder_deletes_nothing() {
    let world = with_an_old_record("--data data");
    world.out("user add ann --data data", "secret\n");
    assert_keeps_the_record(&world, &format!("--data data {NO_GRACE}"));
}

#[test]
fn a_shorter_value_warns_and_can_be_taken_back_within_the_grace_period() {
    let world = with_an_old_record("--data data");
    let log = assert_keeps_the_record(&world, "--data data --set log.retention.hours=1");
    assert!(
        log.lines().any(|line| line.contains("WARN") && line.contains("ottla.retention.grace.ms")),
        "{log}"
    );
    assert_keeps_the_record(&world, &format!("--data data {NO_GRACE}"));
}

#[test]
fn a_shorter_value_applies_after_the_grace_period_and_the_deletion_is_logged() {
    let world = with_an_old_record("--data data");
    let broker = world.serve("--data data");
    ask(&world, &broker, "group reset billing --topic orders --to earliest --create", "");
    broker.stop();
    let flags = format!("--data data {OFTEN} --set log.retention.hours=1 --set ottla.retention.grace.ms=500");
    let broker = world.serve(&flags);
    await_deletion(&world, &broker, "orders");
    let log = broker.stop();
    let has_line = |words: &[&str]| log.lines().any(|line| words.iter().all(|word| line.contains(word)));
    assert!(has_line(&["INFO", "retention deleted records", "orders", "3600000"]), "{log}");
    assert!(has_line(&["WARN", "a group has not read", "orders", "billing"]), "{log}");
}

#[test]
fn a_broker_whose_folder_is_removed_or_replaced_stops() {
    for is_replaced in [false, true] {
        let world = World::new();
        let broker = world.serve("--data data");
        ask(&world, &broker, "produce orders", "one\n");
        if is_replaced {
            world.out("backup copy --data data", "");
            std::fs::rename(world.path("data"), world.path("moved")).unwrap();
            std::fs::rename(world.path("copy"), world.path("data")).unwrap();
        } else {
            std::fs::remove_dir_all(world.path("data")).unwrap();
        }
        let log = broker.await_failure();
        assert!(log.contains("removed"), "{log}");
    }
}

#[test]
fn a_start_on_a_new_folder_says_that_it_is_empty() {
    let world = World::new();
    let said = [(); 2].map(|()| world.serve("--data typo").stop().contains("found no data"));
    assert_eq!(said, [true, false]);
}

/// A broker at the defaults stores nothing, so its folder is like one from before settings were stored.
#[test]
fn records_far_past_the_default_retention_get_the_grace_period() {
    let world = World::new();
    let broker = world.serve("--data data");
    produce_old(&world, &broker, "orders");
    broker.stop();
    let log = assert_keeps_the_record(&world, "--data data");
    assert!(log.lines().any(|line| line.contains("WARN") && line.contains("orders")), "{log}");
    let broker = world.serve(&format!("--data data {OFTEN} --set ottla.retention.grace.ms=500"));
    await_deletion(&world, &broker, "orders");
}
