//! An archive that is added to an existing data directory. The simulator kills the broker at every step.

use crate::compatibility::files::{Files, pack, read_folder, unpack};
use crate::compatibility::here;
use crate::storage::world::{Serving, World, wait_until};
use ottla_test_support::s3::Response;
use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering::SeqCst};

const BUCKET: &str = "s3://events/s";
/// The erasure pass of each start would fill a whole segment.
const ARCHIVED: &str = "--data data --archive --bucket s3://events/s --set ottla.erase.delay.ms=1h";
const COMPLETE: &str = "the archive is complete";
/// A directory below `data/` and its archive below `bucket/`, from a broker that was killed during the upload.
const FIXTURE: &str = "fixtures/backfill/archive.zip";

fn ask(world: &World, broker: &Serving, line: &str, input: &str) -> String {
    world.out(&format!("{line} -b {}", broker.address), input)
}

fn files(world: &World, prefix: &str) -> BTreeSet<String> {
    let names = world.path("data").read_dir().unwrap().map(|file| file.unwrap().file_name());
    names.map(|name| name.into_string().unwrap()).filter(|name| name.starts_with(prefix)).collect()
}

fn large_records() -> String {
    (0..200).map(|number| format!("{number:03}{}\n", "x".repeat(100_000))).collect()
}

/// Leaves records in an adopted segment, in a run and in the tail.
fn fill_directory(world: &World, flags: &str) {
    world.out("user add ann --data data", "secret\n");
    let broker = world.serve(&format!("--data data{flags}"));
    ask(world, &broker, "produce small", "in a run\n");
    broker.stop();
    // An erasure pass ends the segment and flushes it. The start causes the first one, and the deletion the second.
    let broker = world.serve("--data data --set ottla.erase.delay.ms=100");
    wait_until("a run is written", || files(world, "run-").iter().any(|name| !name.ends_with(".tmp")));
    ask(world, &broker, "produce large", &large_records());
    ask(world, &broker, "produce gone", "gone\n");
    ask(world, &broker, "topic delete-records gone --before end", "");
    wait_until("the segment is adopted", || {
        files(world, "index-").iter().any(|name| !name.ends_with(".tmp"))
    });
    ask(world, &broker, "produce small", "in the tail\n");
    broker.stop();
}

fn assert_serves(world: &World, broker: &Serving, later_records: &str) {
    assert!(ask(world, broker, "consume large --exit-at-end", "") == large_records());
    let small = ask(world, broker, "consume small --exit-at-end", "");
    assert_eq!(small, format!("in a run\nin the tail\n{later_records}"));
    assert!(ask(world, broker, "user list", "").contains("ann"));
}

/// A world whose store damages every run while the flag is set, and the number of those uploads.
fn damaging_store() -> (World, Arc<AtomicBool>, Arc<AtomicUsize>) {
    let is_faulty = Arc::new(AtomicBool::new(true));
    let damaged_uploads = Arc::new(AtomicUsize::new(0));
    let (store_is_faulty, counter) = (Arc::clone(&is_faulty), Arc::clone(&damaged_uploads));
    let world = World::with_store(move |mut request, store| -> Response {
        if request.method == "PUT" && request.key.contains("/run/") && store_is_faulty.load(SeqCst) {
            let mut body = request.body.to_vec();
            let middle = body.len() / 2;
            body[middle] ^= 1;
            request.body = body.into();
            counter.fetch_add(1, SeqCst);
        }
        store.answer(&request)
    });
    (world, is_faulty, damaged_uploads)
}

#[test]
fn a_directory_keeps_its_data_until_the_archive_has_a_verified_copy() {
    let (world, is_faulty, damaged_uploads) = damaging_store();
    fill_directory(&world, "");
    let mut stored = files(&world, "index-");
    // A later run may hold only the deleted record.
    stored.extend(files(&world, "run-").pop_first());

    let broker = world.serve(ARCHIVED);
    wait_until("the uploads were repeated", || damaged_uploads.load(SeqCst) > 5);
    ask(&world, &broker, "produce small", "during the upload\n");
    assert_serves(&world, &broker, "during the upload\n");
    let log = broker.log();
    assert!(log.contains("differs from what was uploaded") && log.contains("remaining_bytes="), "{log}");
    assert!(!log.contains(COMPLETE) && stored.is_subset(&files(&world, "")), "{log}");
    assert!(world.err(&format!("restore {BUCKET} copy"), 2).contains("this archive is not complete"));
    drop(broker);
    assert!(world.refusal("--data data").contains("serve it with --bucket and --archive"));
    let elsewhere = world.refusal("--data data --archive --bucket s3://events/other");
    assert!(elsewhere.contains("this bucket is empty"), "{elsewhere}");

    is_faulty.store(false, SeqCst);
    let broker = world.serve(ARCHIVED);
    wait_until("the directory has only the recent log", || files(&world, "backfill-").is_empty());
    assert!(broker.log().contains(COMPLETE));
    for prefix in ["run-", "index-", "snapshot-", "reserve", "segment-000000000000"] {
        assert_eq!(files(&world, prefix), BTreeSet::new());
    }
    assert_serves(&world, &broker, "during the upload\n");
    broker.stop();

    std::fs::remove_dir_all(world.path("data")).unwrap();
    world.out(&format!("restore {BUCKET} data --resume"), "");
    assert_serves(&world, &world.serve(ARCHIVED), "during the upload\n");
}

#[test]
fn the_history_from_before_the_archive_stays_in_the_directory() {
    let world = World::new();
    fill_directory(&world, " --set ottla.history.ms=1h");
    let broker = world.serve("--data data");
    ask(&world, &broker, "topic delete-records large --before end", "");
    broker.stop();
    let broker = world.serve(ARCHIVED);
    wait_until("the archive is complete", || broker.log().contains(COMPLETE));

    let listing: serde_json::Value =
        serde_json::from_str(&world.out("history data --subject large -o json", "")).unwrap();
    world.out(&format!("restore data past --until {}", listing["changes"][0]["until"].as_str().unwrap()), "");
    assert_serves(&world, &world.serve("--data past"), "");
    assert!(world.err("restore data later --until now", 1).contains("outside the history"));
    world.out(&format!("restore {BUCKET} later --until now"), "");
    broker.stop();

    let _broker =
        world.serve(&format!("{ARCHIVED} --set ottla.history.ms=1s --set ottla.retention.grace.ms=0"));
    wait_until("that history has expired", || files(&world, "backfill-").is_empty());
    assert_eq!(&files(&world, "run-") | &files(&world, "history-"), BTreeSet::new());
}

#[test]
fn a_bucket_that_is_in_use_leaves_the_directory_as_it_was() {
    let world = World::new();
    world.out("user add ann --data data", "secret\n");
    world.out("user add ann --bucket s3://events/cluster", "secret\n");
    world.out("user add ann --data other --archive --bucket s3://events/archive", "secret\n");
    world.out("user add ann --data third", "secret\n");
    world.out("user add bob --data third --archive --bucket s3://events/backfill", "secret\n");
    for prefix in ["cluster", "archive", "backfill"] {
        let refusal = world.refusal(&format!("--data data --archive --bucket s3://events/{prefix}"));
        assert!(refusal.contains("choose an empty prefix"), "{refusal}");
    }
    world.serve("--data data").stop();
}

#[test]
#[ignore = "writes a fixture"]
fn write_unfinished_archive() {
    assert!(!here(FIXTURE).exists(), "a fixture is never replaced");
    let (world, _, damaged_uploads) = damaging_store();
    fill_directory(&world, " --set log.retention.ms=-1");
    let broker = world.serve(ARCHIVED);
    ask(&world, &broker, "produce small", "during the upload\n");
    wait_until("the uploads were repeated", || damaged_uploads.load(SeqCst) > 5);
    drop(broker);
    let folder = read_folder(&world.path("data")).into_iter().filter(|(name, _)| !name.starts_with("born-"));
    let mut stored = Files::from_iter(folder.map(|(name, bytes)| (format!("data/{name}"), bytes)));
    stored.extend(world.store.objects().iter().map(|(key, bytes)| (format!("bucket/{key}"), bytes.to_vec())));
    std::fs::create_dir_all(here(FIXTURE).parent().unwrap()).unwrap();
    pack(&stored, &here(FIXTURE));
}

#[test]
fn a_stored_unfinished_archive_is_completed() {
    let world = World::new();
    std::fs::create_dir(world.path("data")).unwrap();
    for (name, bytes) in unpack(&here(FIXTURE)) {
        match name.strip_prefix("bucket/") {
            Some(key) => drop(world.store.objects().insert(key.to_owned(), bytes.into())),
            None => std::fs::write(world.path(&name), bytes).unwrap(),
        }
    }
    assert_eq!(files(&world, "backfill-").len(), 1);
    let broker = world.serve(ARCHIVED);
    wait_until("the directory has only the recent log", || files(&world, "backfill-").is_empty());
    broker.stop();

    std::fs::remove_dir_all(world.path("data")).unwrap();
    world.out(&format!("restore {BUCKET} data --resume"), "");
    assert_serves(&world, &world.serve(ARCHIVED), "during the upload\n");
}
