//! A backup records where it ends, and so does a broker that stops.

use crate::storage::world::{World, wait_until};
use std::fs::File;
use std::path::PathBuf;

/// The folder `copy` is a backup of `data`, whose broker has written one more record since.
fn with_a_backup() -> World {
    let world = World::new();
    let broker = world.serve("--data data --set ottla.history.ms=1h");
    wait_until("the history has begun", || world.run("history data", "").status == Some(0));
    let produce = |input: &str| world.out(&format!("produce orders -b {}", broker.address), input);
    produce(&"before\n".repeat(5000));
    world.out("backup copy --data data", "");
    produce("after\n");
    broker.stop();
    world
}

fn last_segment(world: &World) -> PathBuf {
    let files = world.path("copy").read_dir().unwrap().map(|entry| entry.unwrap().path());
    files.filter(|path| path.file_name().unwrap().to_string_lossy().starts_with("segment-")).max().unwrap()
}

#[test]
fn a_backup_that_was_cut_short_is_refused_everywhere() {
    for (is_removed, reason) in [(false, "the backup is incomplete"), (true, "is missing")] {
        let world = with_a_backup();
        // Otherwise `serve` would refuse it merely for being a backup.
        std::fs::remove_file(world.path("copy/this-is-a-backup")).unwrap();
        let segment = last_segment(&world);
        if is_removed {
            std::fs::remove_file(&segment).unwrap();
        } else {
            File::options().write(true).open(&segment).unwrap().set_len(16 << 10).unwrap();
        }
        for line in [
            "log verify copy",
            "serve --data copy",
            "restore copy restored --until now",
            "restore copy third",
            "backup second --data copy",
        ] {
            let outcome = world.run(line, "");
            let said = format!("{}{}", outcome.out, outcome.err);
            assert!(outcome.status != Some(0) && said.contains(reason), "{line}: {said}");
        }
    }
}

#[test]
fn a_stopped_directory_that_was_cut_short_is_refused_and_can_be_salvaged() {
    let world = World::new();
    let broker = world.serve("--data copy");
    for _ in 0..10 {
        world.out(&format!("produce orders -b {}", broker.address), "record\n");
    }
    broker.stop();
    File::options().write(true).open(last_segment(&world)).unwrap().set_len(40 << 10).unwrap();
    for line in ["log verify copy", "serve --data copy", "backup second --data copy"] {
        let outcome = world.run(line, "");
        let said = format!("{}{}", outcome.out, outcome.err);
        assert!(outcome.status != Some(0) && said.contains("directory is incomplete"), "{line}: {said}");
    }
    world.run("log salvage copy --to rest --skip-damaged", "");
    world.out("log verify rest", "");
}

#[test]
fn a_time_after_the_end_of_a_backup_is_refused() {
    let world = with_a_backup();
    let listing: serde_json::Value = serde_json::from_str(&world.out("history copy -o json", "")).unwrap();
    let end = listing["to"].as_str().unwrap();
    let message = world.err(&format!("restore copy restored --until @{}", now_millis()), 1);
    assert!(message.contains(end), "{message}");
    assert!(!world.path("restored").exists());
    world.out(&format!("restore copy restored --until {end}"), "");
    world.out("restore data complete --until now", "");
}

#[test]
fn an_unmarked_backup_opens_with_or_without_a_recorded_end_and_after_it_was_continued() {
    for has_end in [false, true] {
        let world = with_a_backup();
        std::fs::remove_file(world.path("copy/this-is-a-backup")).unwrap();
        if !has_end {
            std::fs::remove_file(world.path("copy/backup")).unwrap();
        }
        for round in 1..=2 {
            let broker = world.serve("--data copy");
            world.out(&format!("produce orders -b {}", broker.address), "later\n");
            let records = world.out(&format!("consume orders --exit-at-end -b {}", broker.address), "");
            assert_eq!(records.lines().count(), 5000 + round);
            broker.stop();
            world.out("log verify copy", "");
        }
    }
}

fn now_millis() -> u128 {
    std::time::UNIX_EPOCH.elapsed().unwrap().as_millis()
}
