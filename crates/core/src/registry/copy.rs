//! Copies another registry: builds its state outside any log, and finds the records that lead to that state.

use super::command::{NewVersion, Precondition};
use super::register::stored;
use super::subject::Version;
use super::{Schemas, names};
use crate::reach::Reach;
use ottla_types::record::{
    ContextRestored, ContractConfigured, LogRecord, RegistryRecord, SchemaContent, SchemaDigest,
    SubjectConfigured, VersionRegistered, VersionsRemoved,
};
use ottla_types::registry::{SchemaGuid, SchemaId};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// A schema of another registry, with the versions that have it.
#[derive(Clone, Debug)]
pub struct ForeignSchema {
    /// Its id, in the context of its versions.
    pub id: SchemaId,
    /// Without one, it gets the GUID that a registration would give.
    pub guid: Option<SchemaGuid>,
    /// Its content.
    pub content: SchemaContent,
    /// The hash of its content.
    pub digest: SchemaDigest,
    /// All are in one context.
    pub versions: Vec<ForeignVersion>,
}

/// A version of a subject in another registry.
#[derive(Clone, Debug)]
pub struct ForeignVersion {
    /// As [`names::canonical`] writes it.
    pub subject: String,
    /// From 1.
    pub number: i32,
    /// Whether it is soft-deleted.
    pub is_deleted: bool,
}

/// How many versions have each schema, by context and id.
type UseCounts = BTreeMap<(String, SchemaId), usize>;

impl Schemas {
    /// The state of another registry. Nothing is checked.
    pub fn of_foreign(
        schemas: impl IntoIterator<Item = ForeignSchema>,
        settings: impl IntoIterator<Item = SubjectConfigured>,
        contexts: impl IntoIterator<Item = ContextRestored>,
    ) -> Schemas {
        let mut state = Schemas::default();
        let settings = settings.into_iter().map(RegistryRecord::SubjectConfigured);
        for record in settings.chain(contexts.into_iter().map(RegistryRecord::ContextRestored)) {
            state.apply(&record, &Reach::ALL);
        }
        schemas.into_iter().for_each(|schema| state.add_foreign(schema));
        state
    }

    /// The same state with these contracts.
    pub fn with_contracts(mut self, contracts: impl IntoIterator<Item = ContractConfigured>) -> Schemas {
        for record in contracts {
            self.apply(&RegistryRecord::ContractConfigured(record), &Reach::ALL);
        }
        self
    }

    fn add_foreign(&mut self, ForeignSchema { id, guid, content, digest, versions }: ForeignSchema) {
        let Some(subject) = versions.first().map(|version| version.subject.clone()) else { return };
        let precondition = Precondition::default();
        let new = NewVersion { subject, content, digest, id: Some(id), version: None, guid, precondition };
        let mut schema = Some(stored(&new, id, guid.unwrap_or_else(|| self.free_guid(&new))));
        for ForeignVersion { subject, number, is_deleted } in versions {
            let record =
                VersionRegistered { subject, version: number, id, is_deleted, schema: schema.take() };
            self.apply(&RegistryRecord::VersionRegistered(record), &Reach::ALL);
        }
    }

    /// All versions, with the soft-deleted ones.
    pub fn all_versions(&self) -> impl Iterator<Item = Version> {
        self.subjects.values().flat_map(|subject| {
            subject.live.keys().chain(subject.deleted.keys()).filter_map(|number| subject.get(*number))
        })
    }

    /// The records that make this registry equal to `goal`, except that no highest id is lowered. After each of them,
    /// every version has its schema and every schema has a version.
    pub fn records_towards(&self, goal: &Schemas) -> Vec<LogRecord> {
        let mut uses = UseCounts::new();
        self.all_versions().for_each(|version| *use_count(&mut uses, &version) += 1);
        let mut records = Vec::new();
        for (name, context) in goal.contexts.iter().filter(|(name, one)| one.max_id > self.max_id(name).0) {
            records
                .push(ContextRestored { context: name.to_string(), max_id: SchemaId(context.max_id) }.into());
        }
        for version in self.all_versions().filter(|version| goal.counterpart(version).is_none()) {
            let count = use_count(&mut uses, &version);
            *count -= 1;
            records.push(LogRecord::from(VersionsRemoved {
                subject: version.subject.to_string(),
                versions: vec![version.number],
                ids: Vec::from_iter((*count == 0).then_some(version.schema.id)),
            }));
        }
        let is_missing = |version: &Version| {
            self.counterpart(version).is_none_or(|own| own.is_deleted != version.is_deleted)
        };
        for version in goal.all_versions().filter(is_missing) {
            let count = use_count(&mut uses, &version);
            records.push(LogRecord::from(VersionRegistered {
                subject: version.subject.to_string(),
                version: version.number,
                id: version.schema.id,
                is_deleted: version.is_deleted,
                schema: (*count == 0).then(|| Arc::clone(&version.schema)),
            }));
            *count += 1;
        }
        let scopes: BTreeSet<&String> = self.settings.keys().chain(goal.settings.keys()).collect();
        let changed = scopes.into_iter().filter(|scope| self.settings(scope) != goal.settings(scope));
        records.extend(changed.map(|scope| goal.settings_row(scope)));
        let scopes: BTreeSet<&String> = self.contracts.keys().chain(goal.contracts.keys()).collect();
        let changed =
            scopes.into_iter().filter(|scope| self.contracts.get(*scope) != goal.contracts.get(*scope));
        records.extend(changed.map(|scope| goal.contract_row(scope)));
        records
    }

    /// The version with the same subject, number and schema.
    fn counterpart(&self, other: &Version) -> Option<Version> {
        self.numbered(&other.subject, other.number).filter(|own| own.schema == other.schema)
    }
}

fn use_count<'a>(uses: &'a mut UseCounts, version: &Version) -> &'a mut usize {
    uses.entry((names::context_of(&version.subject).to_owned(), version.schema.id)).or_default()
}

#[cfg(test)]
mod tests {
    use super::*;
    use ottla_types::record::SubjectSettings;
    use proptest::collection::btree_map;
    use proptest::prelude::*;

    const SUBJECTS: [&str; 3] = ["a", "b", ":.x:a"];

    /// Few names and texts, so that two registries disagree about the same ids and versions.
    fn registry() -> impl Strategy<Value = Schemas> {
        let versions = btree_map((0..3usize, 1..4), (0..3usize, any::<bool>()), 0..8);
        let settings = btree_map(0..3usize, any::<Option<bool>>(), 0..3);
        (versions, [0..2u8, 0..2, 0..2], settings, 0..9).prop_map(|(versions, texts, settings, max_id)| {
            let mut schemas = BTreeMap::new();
            for ((subject, number), (id, is_deleted)) in versions {
                let subject = SUBJECTS[subject];
                let schema = schemas.entry((names::context_of(subject), id)).or_insert(ForeignSchema {
                    id: SchemaId(id as i32),
                    guid: None,
                    content: SchemaContent { text: texts[id].to_string().into(), ..SchemaContent::default() },
                    digest: SchemaDigest([texts[id]; 16]),
                    versions: Vec::new(),
                });
                schema.versions.push(ForeignVersion { subject: subject.to_owned(), number, is_deleted });
            }
            let settings = settings.into_iter().map(|(subject, normalize)| SubjectConfigured {
                scope: SUBJECTS[subject].to_owned(),
                settings: SubjectSettings { normalize, ..SubjectSettings::default() },
            });
            let context = ContextRestored { context: ".".to_owned(), max_id: SchemaId(max_id) };
            Schemas::of_foreign(schemas.into_values(), settings, [context])
        })
    }

    fn follow(copy: &mut Schemas, goal: &Schemas, max_records: usize) {
        for record in copy.records_towards(goal).into_iter().take(max_records) {
            let LogRecord::Registry(record) = record else { panic!("{record:?}") };
            copy.apply(&record, &Reach::ALL);
            // Replay between the pieces of a snapshot cannot check this.
            if let RegistryRecord::VersionsRemoved(VersionsRemoved { subject, ids, .. }) = record {
                assert!(ids.iter().all(|id| copy.schema_in(names::context_of(&subject), *id).is_none()));
            }
        }
    }

    proptest! {
        #[test]
        fn a_copy_reaches_its_goal_from_any_interruption(
            mut copy in registry(), earlier in registry(), goal in registry(), cuts in [0..16usize, 0..16],
        ) {
            follow(&mut copy, &earlier, cuts[0]);
            follow(&mut copy, &goal, cuts[1]);
            follow(&mut copy, &goal, usize::MAX);
            prop_assert_eq!(Vec::from_iter(copy.all_versions()), Vec::from_iter(goal.all_versions()));
            prop_assert_eq!(&copy.guids, &goal.guids);
            prop_assert_eq!(&copy.settings, &goal.settings);
            prop_assert!(copy.max_id(".") >= goal.max_id("."));
            prop_assert_eq!(copy.records_towards(&goal), []);
        }
    }
}
