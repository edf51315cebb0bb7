//! Applies the records of the registry. A record may name what does not exist: a snapshot has not reached it, or
//! salvage has lost it.

use super::memory::{
    VERSION_BYTES, context_bytes, contract_bytes, schema_bytes, settings_bytes, subject_bytes,
};
use super::subject::Subject;
use super::{SchemaContext, Schemas, names};
use crate::reach::Reach;
use ottla_types::record::{
    Contract, ContractConfigured, RegistryRecord, SnapshotUnit, StoredSchema, SubjectConfigured,
    SubjectSettings, VersionRegistered, VersionsDeleted, VersionsRemoved,
};
use ottla_types::registry::SchemaId;
use std::sync::Arc;

impl Schemas {
    /// Takes a record.
    pub(crate) fn apply(&mut self, record: &RegistryRecord, reach: &Reach) {
        match record {
            RegistryRecord::VersionRegistered(registered) => self.apply_registered(registered, reach),
            RegistryRecord::VersionsDeleted(deleted) => self.apply_deleted(deleted),
            RegistryRecord::VersionsRemoved(removed) => self.apply_removed(removed),
            RegistryRecord::SubjectConfigured(configured) => self.apply_configured(configured, reach),
            RegistryRecord::ContractConfigured(configured) => self.apply_contract(configured, reach),
            RegistryRecord::SchemaRestored(row) => self.insert_schema(&row.schema),
            RegistryRecord::ContextRestored(row) => self.note_id(&row.context, row.max_id),
        }
    }

    fn apply_registered(&mut self, registered: &VersionRegistered, reach: &Reach) {
        let VersionRegistered { subject, version, id, is_deleted, schema } = registered;
        let context = names::context_of(subject);
        self.note_id(context, *id);
        if let Some(schema) = schema
            && reach.covers(|| SnapshotUnit::Schema(context.to_owned(), *id))
        {
            self.insert_schema(schema);
        }
        if !reach.covers(|| SnapshotUnit::SubjectVersion(subject.clone(), *version)) {
            return;
        }
        let Some(schema) = self.schema_in(context, *id).cloned() else { return };
        if !self.subjects.contains_key(subject.as_str()) {
            let name: Arc<str> = subject.as_str().into();
            self.counts.bytes += subject_bytes(&name);
            self.subjects.insert(Arc::clone(&name), Subject { name, ..Subject::default() });
        }
        self.change_subject(subject, |subject, context| {
            remove_version(subject, context, *version);
            context.uses.insert((*id, Arc::clone(&subject.name), *version));
            let versions = if *is_deleted { &mut subject.deleted } else { &mut subject.live };
            versions.insert(*version, schema);
        });
    }

    fn apply_deleted(&mut self, VersionsDeleted { subject, first, last }: &VersionsDeleted) {
        let range = *first..=*last;
        self.change_subject(subject, |Subject { live, deleted, .. }, _| {
            let ends = [live.keys().next(), live.keys().next_back()];
            if ends.into_iter().flatten().all(|number| range.contains(number)) {
                return deleted.append(&mut std::mem::take(live));
            }
            while let Some((&number, _)) = live.range(*first..).next().filter(|(number, _)| *number <= last) {
                deleted.extend(live.remove_entry(&number));
            }
        });
    }

    fn apply_removed(&mut self, VersionsRemoved { subject, versions, ids }: &VersionsRemoved) {
        self.change_subject(subject, |subject, context| {
            versions.iter().for_each(|number| remove_version(subject, context, *number));
        });
        for id in ids {
            self.remove_schema(names::context_of(subject), *id);
        }
    }

    fn apply_configured(&mut self, SubjectConfigured { scope, settings }: &SubjectConfigured, reach: &Reach) {
        if !reach.covers(|| SnapshotUnit::SubjectSettings(scope.clone())) {
            return;
        }
        let old = if *settings == SubjectSettings::default() {
            self.settings.remove(scope)
        } else {
            self.settings.insert(scope.clone(), settings.clone())
        };
        self.counts.bytes += settings_bytes(scope, settings);
        self.counts.bytes -= old.map_or(0, |old| settings_bytes(scope, &old));
    }

    fn apply_contract(&mut self, ContractConfigured { scope, contract }: &ContractConfigured, reach: &Reach) {
        if !reach.covers(|| SnapshotUnit::SubjectSettings(scope.clone())) {
            return;
        }
        let old = if **contract == Contract::default() {
            self.contracts.remove(scope)
        } else {
            self.contracts.insert(scope.clone(), Arc::clone(contract))
        };
        self.counts.bytes += contract_bytes(scope, contract);
        self.counts.bytes -= old.map_or(0, |old| contract_bytes(scope, &old));
    }

    /// Changes the versions of a subject that exists, and keeps the counts right. A subject without versions ends.
    fn change_subject(&mut self, name: &str, change: impl FnOnce(&mut Subject, &mut SchemaContext)) {
        let Some(subject) = self.subjects.get_mut(name) else { return };
        let Some(context) = self.contexts.get_mut(names::context_of(name)) else { return };
        let live_before = subject.live.len();
        let all_before = live_before + subject.deleted.len();
        change(subject, context);
        let live = subject.live.len();
        let all = live + subject.deleted.len();
        self.revision += 1;
        subject.revision = self.revision;
        context.live_versions = context.live_versions + live - live_before;
        let counts = &mut self.counts;
        counts.versions = counts.versions + live - live_before;
        counts.subjects = counts.subjects + usize::from(live > 0) - usize::from(live_before > 0);
        counts.bytes = counts.bytes + all * VERSION_BYTES - all_before * VERSION_BYTES;
        if all == 0 {
            counts.bytes -= subject_bytes(name);
            self.subjects.remove(name);
        }
    }

    /// Creates a context, or raises its highest id.
    fn note_id(&mut self, name: &str, id: SchemaId) {
        if let Some(context) = self.contexts.get_mut(name) {
            context.max_id = context.max_id.max(id.0);
        } else {
            self.counts.bytes += context_bytes(name);
            self.contexts.insert(name.into(), SchemaContext { max_id: id.0, ..SchemaContext::default() });
        }
    }

    fn context_mut(&mut self, name: &str) -> Option<(Arc<str>, &mut SchemaContext)> {
        let name = Arc::clone(self.contexts.get_key_value(name)?.0);
        self.contexts.get_mut(&*name).map(|context| (name, context))
    }

    fn insert_schema(&mut self, schema: &Arc<StoredSchema>) {
        // The id is in use only if salvage has lost the permanent deletion of its versions.
        for stale in self.uses_of(&schema.context, schema.id, None).collect::<Vec<_>>() {
            self.change_subject(&stale.subject, |subject, context| {
                remove_version(subject, context, stale.number)
            });
        }
        self.unlist_schema(&schema.context, schema.id);
        let Some((name, context)) = self.context_mut(&schema.context) else { return };
        context.schemas.insert(schema.id, Arc::clone(schema));
        context.digests.insert((schema.digest, schema.id));
        for reference in &schema.content.references {
            let subject = names::relative_to(&name, &reference.subject);
            self.referrers.insert((subject, reference.version, Arc::clone(&name), schema.id));
        }
        self.counts.schemas += 1;
        self.counts.bytes += schema_bytes(&name, &schema.content);
        self.guids.insert((schema.guid, name, schema.id));
    }

    fn remove_schema(&mut self, context: &str, id: SchemaId) {
        // A version remains if salvage has lost its deletion.
        if self.uses_of(context, id, None).next().is_none() {
            self.unlist_schema(context, id);
        }
    }

    fn unlist_schema(&mut self, context: &str, id: SchemaId) {
        let Some((name, context)) = self.context_mut(context) else { return };
        let Some(schema) = context.schemas.remove(&id) else { return };
        context.digests.remove(&(schema.digest, id));
        for reference in &schema.content.references {
            let subject = names::relative_to(&name, &reference.subject);
            self.referrers.remove(&(subject, reference.version, Arc::clone(&name), id));
        }
        self.counts.schemas -= 1;
        self.counts.bytes -= schema_bytes(&name, &schema.content);
        self.guids.remove(&(schema.guid, name, id));
    }
}

fn remove_version(subject: &mut Subject, context: &mut SchemaContext, number: i32) {
    if let Some(schema) = subject.live.remove(&number).or_else(|| subject.deleted.remove(&number)) {
        context.uses.remove(&(schema.id, Arc::clone(&subject.name), number));
    }
}
