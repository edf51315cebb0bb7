//! `ottla import folder`: its sources, its refusals and its interruptions. The tests of compatibility import every kind
//! of state.

use crate::storage::world::{Serving, World, wait_until};
use ottla_store::{Callbacks, DiskMedium, Log, Options};
use ottla_test_support::s3::Objects;
use serde_json::Value;
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

const IMPORT: &str = "import folder data --bucket s3://events/new";
const CLUSTER: &str = "--bucket s3://events/new";
const ARCHIVED: &str = "--data data --archive --bucket s3://events/archive";
/// With it, the fifth batch waits for a run.
const SHORT_TAIL: &str = "--set ottla.tail.max.batches=4";

fn objects(world: &World, prefix: &str) -> Objects {
    let mut objects = world.store.objects().clone();
    objects.retain(|key, _| key.starts_with(prefix) && !key.ends_with("/secret"));
    objects
}

/// Without the lock file, which names the process that has it.
fn files(world: &World) -> Objects {
    let entries = world.path("data").read_dir().unwrap().map(Result::unwrap);
    let entries = entries.filter(|entry| entry.file_name() != "lock");
    entries
        .map(|entry| (entry.file_name().into_string().unwrap(), std::fs::read(entry.path()).unwrap().into()))
        .collect()
}

fn ask(world: &World, broker: &Serving, line: &str, input: &str) -> String {
    world.out(&format!("{line} -b {}", broker.address), input)
}

/// With their offsets and timestamps.
fn records(world: &World, broker: &Serving) -> String {
    ask(world, broker, "consume t --exit-at-end -o json", "")
}

/// Adds batches to runs and to the tail, stops the broker, and returns all records.
fn fill(world: &World, place: &str) -> String {
    let broker = world.serve(&format!("{place} {SHORT_TAIL}"));
    (0..6).for_each(|number| drop(ask(world, &broker, "produce t", &format!("{number}\n"))));
    broker.stop();
    let broker = world.serve(place);
    ask(world, &broker, "produce t", "last\n");
    let all = records(world, &broker);
    broker.stop();
    all
}

#[test]
fn an_import_that_ends_after_any_write_is_not_served_and_is_completed() {
    let written = Arc::<Mutex<Vec<String>>>::default();
    let noted = Arc::clone(&written);
    let world = World::with_store(move |request, store| {
        if request.method == "PUT" && !request.key.contains("probe/") {
            noted.lock().unwrap().push(request.key.clone());
        }
        store.answer(&request)
    });
    let expected = fill(&world, "--data data");
    let source = files(&world);
    world.out(IMPORT, "");
    let whole = objects(&world, "");
    let mut order = written.lock().unwrap().clone();
    order.dedup();
    assert!(order.iter().filter(|key| key.contains("run/")).count() >= 2, "a copied run and a new one");
    for count in 1..=order.len() {
        let kept = &order[..count];
        world.store.objects().retain(|key, _| kept.contains(key));
        if count < order.len() {
            let message = world.err(&format!("serve {CLUSTER}"), 1);
            assert!(message.contains("import into this bucket has not finished"), "{message}");
        }
        written.lock().unwrap().clear();
        world.out(IMPORT, "");
        assert!(objects(&world, "") == whole, "after {kept:?}");
        assert!(!written.lock().unwrap().iter().any(|key| key.contains("run/") && kept.contains(key)));
    }
    assert!(files(&world) == source);
    assert_eq!(records(&world, &world.serve(CLUSTER)), expected);
}

#[test]
fn a_running_source_a_used_bucket_and_a_changed_source_are_refused() {
    let world = World::new();
    let refuses = |line: &str, reason: &str| {
        let before = objects(&world, "");
        let message = world.err(line, 1);
        assert!(message.contains(reason) && objects(&world, "") == before, "{line}: {message}");
    };
    refuses(IMPORT, "data: this is not an Ottla data directory");
    let broker = world.serve("--data data");
    refuses(IMPORT, "is in use by process");
    broker.stop();
    world.serve("--bucket s3://events/used").stop();
    refuses("import folder data --bucket s3://events/used", "already holds a log");
    refuses(&format!("import folder s3://events/used {CLUSTER}"), "holds a cluster, not an archive");
    refuses(&format!("import folder s3://events/none {CLUSTER}"), "there is no archive");
    refuses(&format!("{IMPORT} --archive s3://events/used"), "has no archive");
    world.out(IMPORT, "");
    world.serve(CLUSTER).stop();
    refuses(IMPORT, "already holds a log");
    world.out("import folder data --bucket s3://events/unfinished", "");
    world.store.objects().retain(|key, _| !key.ends_with("/identity"));
    refuses(&format!("serve {CLUSTER}"), "`identity` was deleted");
    world.serve("--data data").stop();
    refuses("import folder data --bucket s3://events/unfinished", "a broker has run on this source");
}

#[test]
fn a_damaged_copy_is_not_served() {
    let world = World::with_store(|mut request, store| {
        if let Some(offset) = request.body.windows(4).position(|bytes| bytes == b"last") {
            let mut damaged = request.body.to_vec();
            damaged[offset] ^= 1;
            request.body = damaged.into();
        }
        store.answer(&request)
    });
    fill(&world, "--data data");
    for _ in 0..2 {
        let message = world.err(IMPORT, 1);
        assert!(message.contains("the copy of run-") && message.contains("is damaged"), "{message}");
    }
    assert!(world.err(&format!("serve {CLUSTER}"), 1).contains("not finished"));
}

#[test]
fn an_archive_is_imported_with_its_folder_or_alone() {
    let world = World::new();
    let archived = fill(&world, ARCHIVED);
    let archive = objects(&world, "");
    world.out("restore s3://events/archive outdated --resume", "");
    let broker = world.serve(ARCHIVED);
    ask(&world, &broker, "produce t", "only in the folder\n");
    let all = records(&world, &broker);
    broker.stop();
    let outdated = format!("import folder outdated --archive s3://events/archive {CLUSTER}");
    assert!(world.err(&outdated, 1).contains("the archive has records that are missing from this directory"));
    // As if the broker had crashed before its next copy.
    world.store.objects().clone_from(&archive);
    assert!(world.err(IMPORT, 1).contains("specify it with --archive"));
    world.out(&format!("{IMPORT} --archive s3://events/archive"), "");
    world.out("import folder s3://events/archive --bucket s3://events/alone", "");
    assert!(objects(&world, "archive/") == archive);
    world.store.objects().retain(|key, _| !key.starts_with("archive/"));
    assert_eq!(records(&world, &world.serve(CLUSTER)), all);
    assert_eq!(records(&world, &world.serve("--bucket s3://events/alone")), archived);
}

#[test]
fn an_archive_that_grows_during_the_import_is_refused() {
    let later = Arc::<Mutex<Objects>>::default();
    let pending = Arc::clone(&later);
    let world = World::with_store(move |request, store| {
        if request.key.starts_with("new/snap/") {
            store.objects().append(&mut pending.lock().unwrap());
        }
        store.answer(&request)
    });
    world.serve(ARCHIVED).stop();
    let earlier = objects(&world, "");
    world.serve(ARCHIVED).stop();
    *later.lock().unwrap() = std::mem::replace(&mut world.store.objects(), earlier);
    assert!(world.err(&format!("import folder s3://events/archive {CLUSTER}"), 1).contains("still writing"));
    assert!(objects(&world, "new/identity").is_empty());
}

#[test]
fn an_archive_that_still_grows_is_not_resumed() {
    let later = Arc::<Mutex<Objects>>::default();
    let pending = Arc::clone(&later);
    let last_request = Arc::new(Mutex::new(None::<Instant>));
    let seen = Arc::clone(&last_request);
    let world = World::with_store(move |request, store| {
        // The command pauses for two seconds to watch the archive.
        let previous = seen.lock().unwrap().replace(Instant::now());
        if previous.is_some_and(|previous| previous.elapsed() >= Duration::from_secs(2)) {
            store.objects().append(&mut pending.lock().unwrap());
        }
        store.answer(&request)
    });
    world.serve(ARCHIVED).stop();
    let earlier = objects(&world, "");
    world.serve(ARCHIVED).stop();
    *later.lock().unwrap() = std::mem::replace(&mut world.store.objects(), earlier);
    *last_request.lock().unwrap() = None;
    let resume = "restore s3://events/archive resumed --resume";
    assert!(world.err(resume, 2).contains("still writing"));
    world.out(resume, "");
}

#[test]
fn a_backup_goes_round_the_circle_and_forgets_its_former_cluster() {
    let world = World::new();
    let first = fill(&world, "--bucket s3://events/old --set ottla.cluster.level.max=11");
    world.out("restore s3://events/old data", "");
    let broker = world.serve("--data data");
    world.out("backup backup --data data", "");
    drop(broker);
    world.out(&format!("import folder backup {CLUSTER}"), "");
    assert!(
        world.err(&format!("serve {CLUSTER} --set ottla.cluster.level.max=11"), 2).contains("is at level")
    );
    // The former cluster would refuse this setting.
    let all = fill(&world, &format!("{CLUSTER} --set num.partitions=2"));
    assert!(all.starts_with(&first) && all.len() > first.len());
    world.out("restore s3://events/new restored", "");
    world.out("import folder restored --bucket s3://events/third", "");
    let leader = world.serve("--bucket s3://events/third");
    let replica = world.serve("--bucket s3://events/third");
    assert_eq!(records(&world, &replica), all);
    let json = |line| serde_json::from_str::<Value>(&ask(&world, &leader, line, "")).unwrap();
    let level = json("cluster level -o json");
    assert_eq!(level["level"], level["highest"]);
    let brokers = &json("cluster describe -o json")["brokers"];
    assert_eq!(Vec::from_iter(brokers.as_array().unwrap().iter().map(|one| one["broker"].clone())), [1, 2]);
}

/// Only a disk has adopted batches, and a small disk has small segments.
#[test]
fn adopted_batches_and_small_segments_leave_no_trace() {
    let world = World::new();
    let medium = Arc::new(DiskMedium::open(&world.path("data")).unwrap());
    let options = Options { segment_size: 1 << 20, ..Options::disk() };
    Log::open(medium, options, Callbacks::none(), &mut |_| {}).unwrap().log.close().unwrap();
    // The children of other tests may still hold the lock.
    std::fs::remove_file(world.path("data/lock")).unwrap();
    let broker = world.serve("--data data --set ottla.tail.max.bytes=1");
    let line = |letter: char, bytes| format!("{}\n", letter.to_string().repeat(bytes));
    let lines: Vec<String> = ('a'..='z').map(|letter| line(letter, 200_000)).collect();
    lines.iter().for_each(|line| drop(ask(&world, &broker, "produce t", line)));
    drop(broker);
    assert!(world.out("log dump data", "").contains("index of a segment"));
    world.out(IMPORT, "");
    let node =
        world.serve(&format!("{CLUSTER} --set ottla.erase.delay.ms=-1 --set ottla.bucket.delete.delay.ms=0"));
    let large = line('!', 900_000);
    ask(&world, &node, "produce t", &large);
    assert!(ask(&world, &node, "consume t --exit-at-end", "") == lines.concat() + &large);
    ask(&world, &node, "topic delete t", "");
    wait_until("the runs were deleted", || objects(&world, "new/run/").is_empty());
}
