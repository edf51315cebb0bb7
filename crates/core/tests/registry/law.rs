//! After any history, the log, a snapshot, and a snapshot in pieces each give the live state.

use crate::pieces::Pieces;
use crate::registry::world::{World, reference};
use ottla_core::registry::{
    ConfigureSubject, Deletion, NewVersion, Schemas, SettingsChange, SubjectRange, Visibility, names,
};
use ottla_types::record::SubjectSettings;
use ottla_types::registry::{Mode, SchemaId};
use proptest::prelude::*;
use proptest::{collection::vec, option, sample::select};
use std::collections::BTreeSet;

const SUBJECTS: &[&str] = &["a", "b", "c", ":.x:a", ":.x:b"];
const SCOPES: &[&str] = &["", ":.x:", "a", "b", ":.x:a"];
/// The last two have the same digest.
const TEXTS: &[&str] = &["1", "2", "3", "0123456789abcdef-4", "0123456789abcdef-5"];

#[derive(Clone, Debug)]
enum Step {
    Register(&'static str, &'static str, Option<(&'static str, i32)>),
    Import(&'static str, &'static str, i32, Option<i32>),
    Delete(&'static str, Option<i32>, Deletion),
    Configure(&'static str, SettingsChange),
    Piece(usize),
}

fn any_step() -> impl Strategy<Value = Step> {
    let alias = |alias: &str| SubjectSettings { alias: Some(alias.to_owned()), ..Default::default() };
    let group = |name: &str| {
        Box::new(ottla_types::record::Contract {
            compatibility_group: Some(name.to_owned()),
            ..Default::default()
        })
    };
    let changes = vec![
        SettingsChange::SetConfig(alias("c"), Box::default()),
        SettingsChange::SetConfig(SubjectSettings { normalize: Some(true), ..alias("") }, Box::default()),
        SettingsChange::SetConfig(SubjectSettings::default(), group("major")),
        SettingsChange::SetConfig(alias("c"), group("")),
        SettingsChange::RemoveConfig,
        SettingsChange::RemoveMode,
    ];
    let target = option::weighted(0.2, (select(SUBJECTS), 1..3));
    prop_oneof![
        6 => (select(SUBJECTS), select(TEXTS), target)
            .prop_map(|(subject, text, target)| Step::Register(subject, text, target)),
        2 => (select(SUBJECTS), select(TEXTS), 0..8, option::of(1..5))
            .prop_map(|(subject, text, id, version)| Step::Import(subject, text, id, version)),
        8 => (select(SUBJECTS), option::of(1..4), select(&[Deletion::Soft, Deletion::Permanent][..]))
            .prop_map(|(subject, number, deletion)| Step::Delete(subject, number, deletion)),
        1 => (select(SCOPES), select(changes)).prop_map(|(scope, change)| Step::Configure(scope, change)),
        3 => (1..4_usize).prop_map(Step::Piece),
    ]
}

/// All that the indexes answer.
fn answers(schemas: &Schemas) -> String {
    let versions = schemas.list_all(&SubjectRange::new(":*:"), Visibility::All, None).rows;
    let answers = versions.iter().map(|version| {
        let schema = &version.schema;
        let uses = schemas.list_uses(schemas.schemas_with(schema.guid), Visibility::All, None);
        let found = schemas.find(&version.subject, schema.digest, &schema.content, Visibility::All);
        (uses, found.unwrap(), schemas.list_referrers(version, None))
    });
    format!("{:?} {:?} {:?}", answers.collect::<Vec<_>>(), schemas.counts(), schemas.contexts())
}

/// The counts are right, each schema has a version, and one GUID is one content.
fn check_invariants(schemas: &Schemas) {
    let versions = schemas.list_all(&SubjectRange::new(":*:"), Visibility::All, None).rows;
    let live = || versions.iter().filter(|version| !version.is_deleted);
    let ids: BTreeSet<_> = versions.iter().map(|one| (&one.schema.context, one.schema.id)).collect();
    let subjects: BTreeSet<_> = live().map(|version| &version.subject).collect();
    let counts = schemas.counts();
    assert_eq!(
        [counts.subjects, counts.versions, counts.schemas],
        [subjects.len(), live().count(), ids.len()]
    );
    for version in &versions {
        assert_eq!(
            schemas.schema_in(names::context_of(&version.subject), version.schema.id),
            Some(&version.schema)
        );
        assert!(
            schemas.schemas_with(version.schema.guid).all(|other| other.content == version.schema.content)
        );
    }
}

fn play(steps: Vec<Step>) -> (World, Pieces) {
    let mut world = World::new();
    let mut pieces = Pieces::default();
    let mut given = BTreeSet::new();
    for step in steps {
        let before = world.schemas().counts().schemas;
        match step {
            Step::Register(subject, text, target) => {
                let references = Vec::from_iter(target.map(|(subject, version)| reference(subject, version)));
                if let Ok(version) = world.add(world.version(subject, text, &references)) {
                    let is_unused = given.insert((names::context_of(subject), version.schema.id));
                    assert_eq!(is_unused, world.schemas().counts().schemas > before, "{version:?}");
                }
            }
            Step::Import(subject, text, id, version) => {
                world.set_mode(subject, Mode::Import);
                let id = SchemaId(id);
                if world
                    .add(NewVersion { id: Some(id), version, ..world.version(subject, text, &[]) })
                    .is_ok()
                {
                    given.insert((names::context_of(subject), id));
                }
                world.set_mode(subject, Mode::ReadWrite);
            }
            Step::Delete(subject, number, deletion) => drop(world.delete(subject, number, deletion)),
            Step::Configure(scope, change) => {
                drop(world.submit(ConfigureSubject { scope: scope.to_owned(), change }))
            }
            Step::Piece(most) if world.log.len() > 8 => pieces.take(&world.shard, world.log.len(), most),
            Step::Piece(_) => {}
        }
        check_invariants(world.schemas());
    }
    while !pieces.are_all() {
        pieces.take(&world.shard, world.log.len(), 2);
    }
    (world, pieces)
}

proptest! {
    #[test]
    fn the_log_and_every_snapshot_give_the_live_state(steps in vec(any_step(), 0..120)) {
        let (live, pieces) = play(steps);
        let mut replayed = World::new();
        live.log.iter().for_each(|(at, record)| replayed.shard.apply(*at, record));
        let mut pieced = World::new();
        pieces.restore(&mut pieced.shard, &live.log);
        for other in [replayed, pieced, live.restored()] {
            prop_assert_eq!(other.shard.snapshot(), live.shard.snapshot());
            prop_assert_eq!(answers(other.schemas()), answers(live.schemas()));
        }
    }

    /// Salvage leaves out the records that are damaged.
    #[test]
    fn a_log_with_lost_records_gives_a_whole_state(steps in vec(any_step(), 0..80), lost in vec(0..40_usize, 1..6)) {
        let (live, _) = play(steps);
        let mut salvaged = World::new();
        let kept = live.log.iter().enumerate().filter(|(index, _)| !lost.contains(index));
        kept.for_each(|(_, (at, record))| salvaged.shard.apply(*at, record));
        prop_assert_eq!(answers(salvaged.restored().schemas()), answers(salvaged.schemas()));
    }
}
