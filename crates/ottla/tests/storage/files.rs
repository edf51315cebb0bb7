//! What the files of a broker take and reveal.

use crate::storage::world::{World, wait_until};
use std::fs::Metadata;
use std::os::unix::fs::MetadataExt;
use std::path::Path;

const SECRET: &str = "a-record-that-must-go";

fn metadata(folder: &Path) -> Vec<Metadata> {
    folder.read_dir().unwrap().filter_map(|entry| entry.unwrap().metadata().ok()).collect()
}

fn has_secret(bytes: &[u8]) -> bool {
    String::from_utf8_lossy(bytes).contains(SECRET)
}

/// Whether a file of the folder `data`, or an object, has the secret.
fn keeps_secret(world: &World) -> bool {
    let mut files = world.path("data").read_dir().into_iter().flatten();
    // A file may be removed before it is read. It counts as having the secret, because it may have been renamed.
    files.any(|file| std::fs::read(file.unwrap().path()).map_or(true, |bytes| has_secret(&bytes)))
        || world.store.objects().values().any(|bytes| has_secret(bytes))
}

#[test]
fn new_folders_and_files_are_private() {
    let world = World::new();
    world.out("user add admin --data new/data", "secret\n");
    world.out("user add admin --bucket s3://events/s", "secret\n");
    world.out("backup backup --data new/data", "");
    world.out("log salvage new/data --to salvaged", "");
    world.out("restore s3://events/s restored", "");
    for folder in ["new/data", "backup", "salvaged", "restored"].map(|name| world.path(name)) {
        assert_eq!(folder.metadata().unwrap().mode() & 0o777, 0o700, "{folder:?}");
        let modes: Vec<u32> = metadata(&folder).iter().map(|file| file.mode() & 0o777).collect();
        assert!(modes.len() >= 3 && modes.iter().all(|mode| *mode == 0o600), "{folder:?}: {modes:?}");
    }
}

#[test]
fn a_folder_is_small_at_first_and_grows_with_use() {
    let world = World::new();
    let mebibytes =
        || metadata(&world.path("data")).iter().map(|file| file.blocks() * 512).sum::<u64>() >> 20;
    let broker = world.serve("--data data");
    let disk = rustix::fs::statvfs(world.path("data")).unwrap();
    // On a disk that is nearly full, a segment gets all its space at once.
    let is_roomy = disk.f_bavail * disk.f_frsize > 3 << 30;
    assert!(mebibytes() <= 3 || !is_roomy, "{} MiB", mebibytes());
    let records = format!("{}\n", "x".repeat(100_000)).repeat(60);
    world.out(&format!("produce t -b {}", broker.address), &records);
    broker.stop();
    let broker = world.serve("--data data");
    // The segment has 16 of its 128 MiB, or 32 if a request had to wait for room, because that room counts as used.
    assert!((5..=36).contains(&mebibytes()) || !is_roomy, "{} MiB", mebibytes());
    assert!(world.out(&format!("consume t --exit-at-end -b {}", broker.address), "") == records);
}

/// The broker is killed before it erases, so the next start has to.
fn erase_a_topic(place: &str) -> World {
    let world = World::new();
    let broker = world.serve(&format!("{place} --set ottla.erase.delay.ms=1h"));
    world.out(&format!("produce kept -b {}", broker.address), "one\n");
    world.out(&format!("produce gone -b {}", broker.address), &format!("{SECRET}\n").repeat(1000));
    world.out(&format!("topic delete gone -b {}", broker.address), "");
    drop(broker);
    assert!(keeps_secret(&world));
    let broker =
        world.serve(&format!("{place} --set ottla.erase.delay.ms=100 --set ottla.bucket.delete.delay.ms=0"));
    wait_until("the records were erased", || !keeps_secret(&world));
    world.out(&format!("produce kept -b {}", broker.address), "two\n");
    broker.stop();
    let broker = world.serve(place);
    assert_eq!(world.out(&format!("consume kept --exit-at-end -b {}", broker.address), ""), "one\ntwo\n");
    broker.stop();
    assert!(!keeps_secret(&world));
    world
}

#[test]
fn a_deleted_topic_leaves_the_folder() {
    for place in ["--data data", "--data data --durability os"] {
        let world = erase_a_topic(place);
        world.out("log verify data", "");
        world.out("backup copy --data data", "");
    }
}

#[test]
fn a_deleted_topic_leaves_the_bucket() {
    erase_a_topic("--bucket s3://events/s").out("restore s3://events/s copy", "");
}

#[test]
#[ignore = "slow: .ci/run slow-tests"]
fn a_deleted_topic_leaves_the_folder_and_its_archive() {
    erase_a_topic("--data data --archive --bucket s3://events/s").out("restore s3://events/s copy", "");
}

#[test]
#[ignore = "slow: .ci/run slow-tests"]
fn a_deleted_topic_leaves_every_place_after_its_history() {
    for place in ["--data data", "--bucket s3://events/s", "--data data --archive --bucket s3://events/s"] {
        erase_a_topic(&format!("{place} --set ottla.history.ms=1s"));
    }
}
