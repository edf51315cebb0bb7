//! Preconditions, collisions of digests, levels, memory, and the size of steps and snapshots.

use crate::registry::world::{World, reference};
use ottla_core::Shard;
use ottla_core::config::Settings;
use ottla_core::registry::{
    ConfigureSubject, Deletion, NewVersion, RegistryRefusal, SettingsChange, SubjectRange, Visibility,
};
use ottla_types::record::{LogRecord, RegistryRecord, SubjectSettings};
use ottla_types::registry::{Compatibility, Mode, SchemaId};

fn purge(world: &mut World, subject: &str) {
    world.delete(subject, None, Deletion::Soft).unwrap();
    while world.delete(subject, None, Deletion::Permanent).unwrap().has_more {}
}

#[test]
fn a_change_of_the_subject_its_level_or_a_reference_outdates_a_registration() {
    let changes: [fn(&mut World); 4] = [
        |world| drop(world.register("s", "other").unwrap()),
        |world| drop(world.delete("s", Some(1), Deletion::Soft).unwrap()),
        |world| {
            let settings = SubjectSettings { compatibility: Some(Compatibility::Full), ..Default::default() };
            world
                .submit(ConfigureSubject {
                    scope: String::new(),
                    change: SettingsChange::SetConfig(settings, Box::default()),
                })
                .unwrap();
        },
        |world| {
            purge(world, "used");
            world.register("used", "replaced").unwrap();
        },
    ];
    for change in changes.map(Some).into_iter().chain([None]) {
        let world = &mut World::new();
        let used = world.register("used", "used").unwrap();
        world.register("s", "first").unwrap();
        let mut new = world.version("s", "second", &[reference("used", 1)]);
        new.precondition.references.push(("used".to_owned(), 1, Some(used.schema.guid)));
        world.register("unrelated", "unrelated").unwrap();
        change.inspect(|change| change(world));
        assert_eq!(world.add(new).err(), change.map(|_| RegistryRefusal::Outdated));
    }
}

#[test]
fn two_contents_with_one_digest_have_their_own_ids_and_guids() {
    let world = &mut World::new();
    let texts = ["0123456789abcdef-1", "0123456789abcdef-2"];
    let [first, second] = texts.map(|text| world.register("s", text).unwrap().schema);
    assert_eq!(first.digest, second.digest);
    assert!(first.id != second.id && first.guid != second.guid);
    let world = &mut world.restored();
    assert_eq!(texts.map(|text| world.register("t", text).unwrap().schema), [first, second.clone()]);
    assert_eq!(world.register(":.x:s", texts[1]).unwrap().schema.guid, second.guid);
}

#[test]
fn equal_texts_whose_references_mean_different_schemas_have_different_guids() {
    let world = &mut World::new();
    let [one, same, other] = [("", "1"), (":.x:", "1"), (":.y:", "2")].map(|(context, used)| {
        world.register(&format!("{context}used"), used).unwrap();
        world.add(world.version(&format!("{context}s"), "text", &[reference("used", 1)])).unwrap().schema.guid
    });
    assert!(one == same && one != other);
}

#[test]
fn an_id_is_not_given_again_after_a_permanent_deletion_and_a_snapshot() {
    let world = &mut World::new();
    world.register(":.x:s", "text").unwrap();
    purge(world, ":.x:s");
    assert_eq!(world.schemas().counts().schemas, 0);
    assert_eq!(world.restored().register(":.x:s", "text").unwrap().schema.id, SchemaId(2));
}

#[test]
fn the_highest_id_and_the_highest_version_have_no_successor() {
    let world = &mut World::new();
    world.set_mode("", Mode::Import);
    let highest =
        NewVersion { id: Some(SchemaId(i32::MAX)), version: Some(i32::MAX), ..world.version("s", "1", &[]) };
    world.add(highest).unwrap();
    world.set_mode("", Mode::ReadWrite);
    assert_eq!(world.register("t", "2"), Err(RegistryRefusal::NumbersExhausted));
    world.register("t", "1").unwrap();
    world.delete("s", None, Deletion::Soft).unwrap();
    assert_eq!(world.register("s", "1"), Err(RegistryRefusal::NumbersExhausted));
    assert_eq!(world.restored().shard.snapshot(), world.shard.snapshot());
}

#[test]
fn at_the_memory_limit_known_schemas_are_answered_and_deletions_make_room() {
    let limit = [("ottla.memory.limit.bytes".to_owned(), "134217728".to_owned())].into();
    let world = &mut World { shard: Shard::new(Settings::from_configs(&limit).unwrap()), log: Vec::new() };
    let text = |number: usize| format!("{number}{}", " ".repeat(200_000));
    let count = (0..1000).take_while(|number| world.register("s", &text(*number)).is_ok()).count();
    assert_eq!(world.register("s", &text(count)), Err(RegistryRefusal::NoMemory));
    assert_eq!(world.register("t", "small"), Err(RegistryRefusal::NoMemory));
    assert_eq!(world.register("s", &text(0)).unwrap().number, 1);
    purge(world, "s");
    assert!(world.schemas().counts().bytes < 2000);
    world.register("t", &text(count)).unwrap();
}

#[test]
fn a_text_that_many_subjects_share_is_once_in_the_log_and_once_in_a_snapshot() {
    let world = &mut World::new();
    (0..10).for_each(|number| drop(world.register(&number.to_string(), "text").unwrap()));
    let has_text = |record: &&LogRecord| match record {
        LogRecord::Registry(RegistryRecord::VersionRegistered(registered)) => registered.schema.is_some(),
        record => matches!(record, LogRecord::Registry(RegistryRecord::SchemaRestored(_))),
    };
    assert_eq!(world.log.iter().map(|(_, record)| record).filter(has_text).count(), 1);
    assert_eq!(world.shard.snapshot().iter().filter(has_text).count(), 1);
}

#[test]
fn a_large_subject_is_listed_written_and_removed_in_pieces() {
    let world = &mut World::new();
    (0..1500).for_each(|number| drop(world.register("s", &number.to_string()).unwrap()));
    let range = SubjectRange::new("");
    let first = world.schemas().list_all(&range, Visibility::Live, None);
    let second = world.schemas().list_all(&range, Visibility::Live, first.last.as_ref());
    assert!(first.rows.len() < 1500 && second.last.is_none());
    assert!(first.rows.iter().chain(&second.rows).map(|version| version.number).eq(1..=1500));
    assert!(world.shard.snapshot_piece(None, 100).0.len() <= 101);
    world.delete("s", None, Deletion::Soft).unwrap();
    let removed = world.delete("s", None, Deletion::Permanent).unwrap();
    assert!(removed.has_more && removed.numbers.last() == Some(&1500));
}

#[test]
fn references_come_after_what_they_use_and_each_name_stands_once() {
    let world = &mut World::new();
    world.register("base", "1").unwrap();
    world.register("base", "2").unwrap();
    world.add(world.version("left", "left", &[reference("base", 1)])).unwrap();
    world.add(world.version("right", "right", &[reference("left", 1), reference("base", 1)])).unwrap();
    let own = [reference("right", 1), reference("left", 1), reference("base", 2)];
    let closure = world.schemas().closure(".", &own, 3);
    let found: Vec<_> = closure.references.into_iter().map(|one| one.reference).collect();
    assert_eq!(found, [reference("base", 2), reference("left", 1), reference("right", 1)]);
    assert!(!closure.is_cut && world.schemas().closure(".", &own, 2).is_cut);
}

#[test]
fn a_version_whose_deletion_salvage_has_lost_never_gets_the_next_schema_with_its_id() {
    let world = &mut World::new();
    world.register("old", "old").unwrap();
    purge(world, "old");
    world.set_mode("", Mode::Import);
    let new = world.add(NewVersion { id: Some(SchemaId(1)), ..world.version("new", "new", &[]) }).unwrap();
    let mut salvaged = World::new();
    for (at, record) in [world.log.first(), world.log.last()].into_iter().flatten() {
        salvaged.shard.apply(*at, record);
    }
    assert_eq!(
        salvaged.restored().schemas().list_all(&SubjectRange::new(""), Visibility::All, None).rows,
        [new]
    );
}
