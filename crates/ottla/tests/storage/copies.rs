//! A backup is never written to, and a working copy takes nothing from its original until it is promoted.

use crate::storage::world::{Serving, World, wait_until};
use std::collections::BTreeMap;
use std::ffi::OsString;

const ARCHIVE: &str = "--archive --bucket s3://events/log";

fn produce(world: &World, broker: &Serving, value: &str) {
    world.out(&format!("produce orders -b {}", broker.address), &format!("{value}\n"));
}

fn records(world: &World, broker: &Serving) -> String {
    world.out(&format!("consume orders --exit-at-end -b {}", broker.address), "")
}

fn files(world: &World, folder: &str) -> BTreeMap<OsString, Vec<u8>> {
    let entries = world.path(folder).read_dir().unwrap().map(Result::unwrap);
    entries.map(|entry| (entry.file_name(), std::fs::read(entry.path()).unwrap())).collect()
}

/// Copies the objects of s3://events/log whose names pass the filter, as another program would.
fn copy_bucket(world: &World, prefix: &str, is_copied: impl Fn(&str) -> bool) {
    let objects = world.store.objects().clone();
    let copies = objects.into_iter().filter_map(|(key, object)| {
        let name = key.strip_prefix("log/").filter(|name| is_copied(name))?;
        Some((format!("{prefix}{name}"), object))
    });
    world.store.objects().extend(copies);
}

#[test]
fn no_command_changes_a_backup_of_a_directory_or_a_bucket() {
    for place in ["--data data", "--bucket s3://events/log"] {
        let world = World::new();
        let broker = world.serve(place);
        produce(&world, &broker, "kept");
        world.out(&format!("backup monday {place}"), "");
        let before = files(&world, "monday");

        assert!(world.refusal("--data monday").contains("`ottla restore "));
        for line in ["user add ann --data monday", "promote monday"] {
            assert!(world.err(line, 1).contains("this is a backup"), "{line}");
        }
        world.out("log verify monday", "");
        world.out("import folder monday --bucket s3://events/staging", "");
        world.out("restore monday copy", "");
        let copy = world.serve("--data copy");
        produce(&world, &copy, "new");
        assert_eq!(records(&world, &copy), "kept\nnew\n");
        assert!(files(&world, "monday") == before, "{place}");
    }
}

#[test]
fn the_printed_commands_lead_from_a_backup_to_a_broker() {
    let world = World::new();
    produce(&world, &world.serve("--data data"), "kept");
    let advice = |output: String, label: &str| {
        let command = output.lines().find_map(|line| Some(line.split_once(label)?.1.to_owned()));
        command.unwrap_or_else(|| panic!("{output}"))
    };
    let restore = advice(world.shell("ottla backup 'last $week' --data data"), "restore with: ");
    let restored = world.shell(&restore);
    world.shell(&advice(restored.clone(), "first run: "));
    let broker = world.serve(&advice(restored, "ottla serve "));
    assert_eq!(records(&world, &broker), "kept\n");
}

#[test]
fn a_fresh_ext4_volume_counts_as_empty() {
    let world = World::new();
    produce(&world, &world.serve("--data data"), "kept");
    world.shell("mkdir -p backup/lost+found restored/lost+found salvaged/lost+found used/notes");
    world.out("backup backup --data data", "");
    world.out("restore backup restored", "");
    world.out("log salvage backup --to salvaged", "");
    assert_eq!(records(&world, &world.serve("--data restored")), "kept\n");
    assert!(world.err("restore backup used", 1).contains("not empty"));
}

#[test]
fn a_copy_takes_the_archive_only_once_it_is_promoted() {
    let world = World::new();
    let original = world.serve(&format!("--data data {ARCHIVE}"));
    produce(&world, &original, "archived");
    original.stop();
    world.shell("cp -a data copy");

    let objects = world.store.objects().clone();
    assert!(world.refusal(&format!("--data copy {ARCHIVE}")).contains("--moved`"));
    assert!(*world.store.objects() == objects);

    // A copy of the promoted directory has not been promoted itself.
    world.out("promote copy --moved", "");
    world.shell("cp -a copy second");
    world.refusal(&format!("--data second {ARCHIVE}"));
    let copy = world.serve(&format!("--data copy {ARCHIVE}"));
    produce(&world, &copy, "continued");
    let is_archived = |bytes: &bytes::Bytes| bytes.windows(9).any(|window| window == b"continued");
    wait_until("the archive has the record", || world.store.objects().values().any(is_archived));
    assert_eq!(records(&world, &copy), "archived\ncontinued\n");
}

#[test]
fn c_53_a_bucket_that_another_program_has_copied_is_served_only_once_it_is_declared() {
    let world = World::new();
    let broker = world.serve("--bucket s3://events/log");
    produce(&world, &broker, "kept");
    broker.stop();
    copy_bucket(&world, "copy/", |_| true);

    let endpoint = format!("--bucket-endpoint {}", world.endpoint);
    let refusal = world.refusal(&format!("--bucket s3://events/copy {endpoint}"));
    assert!(refusal.contains(r#"a copy of "s3://events/log""#), "{refusal}");
    let advice = Vec::from_iter(refusal.lines().last().unwrap().split('`').skip(1).step_by(2));
    let [promote, restore, import] = advice[..] else { panic!("{refusal}") };
    assert!(promote.ends_with(&endpoint) && restore.ends_with(&endpoint), "{refusal}");
    world.shell(&format!("{restore}; {import} DIRECTORY --bucket s3://events/staging"));
    assert_eq!(records(&world, &world.serve("--bucket s3://events/staging")), "kept\n");
    assert_eq!(records(&world, &world.serve("--bucket s3://events/log/")), "kept\n");

    assert!(world.err("promote s3://events/copy", 2).contains("only be promoted with --moved"));
    assert!(world.err("promote s3://events/nothing --moved", 1).contains("s3://events/nothing"));
    world.shell(promote);
    assert_eq!(records(&world, &world.serve("--bucket s3://events/copy")), "kept\n");
}

#[test]
fn c_53_an_incomplete_copy_of_a_bucket_cannot_be_declared_moved() {
    let world = World::new();
    let broker = world.serve("--bucket s3://events/log");
    produce(&world, &broker, "first");
    copy_bucket(&world, "running/", |_| true);
    produce(&world, &broker, "second");
    broker.stop();
    assert!(
        world.err("promote s3://events/running --moved", 1).contains("does not end with an orderly stop")
    );
    assert!(world.refusal("--bucket s3://events/running").contains("is a copy of"));

    // Whichever object a copy lacks, it is either refused or has all records.
    let names = Vec::from_iter(
        world.store.objects().keys().filter_map(|key| Some(key.strip_prefix("log/")?.to_owned())),
    );
    let mut refusals = 0;
    for (index, missing) in names.iter().enumerate() {
        copy_bucket(&world, &format!("copy-{index}/"), |name| name != missing);
        if world.run(&format!("promote s3://events/copy-{index} --moved"), "").status != Some(0) {
            refusals += 1;
            continue;
        }
        let broker = world.serve(&format!("--bucket s3://events/copy-{index}"));
        assert_eq!(records(&world, &broker), "first\nsecond\n", "without {missing}");
    }
    assert!(refusals > 1 && refusals < names.len(), "{refusals} of {names:?}");
}
