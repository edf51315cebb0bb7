//! Finds one schema, one version, or the settings in force.

use super::Schemas;
use super::names::{self, DEFAULT_CONTEXT};
use super::policy::Policy;
use super::refusal::RegistryRefusal;
use super::subject::{Version, VersionChoice, Visibility};
use ottla_types::record::{Contract, SchemaContent, SchemaDigest, StoredSchema, SubjectSettings};
use ottla_types::registry::{Mode, SchemaGuid, SchemaId};
use std::sync::Arc;

/// How many of the newest versions of a subject are compared with a text one by one.
const MAX_SEARCHED_VERSIONS: usize = 10_000;

/// The size of the registry.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct RegistryCounts {
    /// The subjects that have a live version.
    pub subjects: usize,
    /// The live versions.
    pub versions: usize,
    /// The ids that resolve, in all contexts.
    pub schemas: usize,
    /// The estimated memory of all that is stored.
    pub bytes: usize,
}

impl Schemas {
    /// The size of the registry.
    pub fn counts(&self) -> RegistryCounts {
        self.counts
    }

    /// The default context, and those that have schemas, in order.
    pub fn contexts(&self) -> Vec<Arc<str>> {
        let others = self.contexts.iter();
        let others =
            others.filter(|(name, context)| &***name != DEFAULT_CONTEXT && !context.schemas.is_empty());
        [DEFAULT_CONTEXT.into()].into_iter().chain(others.map(|(name, _)| Arc::clone(name))).collect()
    }

    /// The highest id that a context has ever had; 0 if it has had none.
    pub fn max_id(&self, context: &str) -> SchemaId {
        SchemaId(self.contexts.get(context).map_or(0, |context| context.max_id))
    }

    /// What is set for exactly this scope.
    pub fn settings(&self, scope: &str) -> SubjectSettings {
        self.settings.get(scope).cloned().unwrap_or_default()
    }

    /// The settings in force for a scope.
    pub fn policy(&self, scope: &str) -> Policy {
        let context = names::join(names::context_of(scope), "");
        let layers = [scope, &context, ""].map(|scope| self.settings.get(scope));
        let layers = || layers.iter().flatten();
        let modes = || layers().filter_map(|settings| settings.mode);
        Policy {
            compatibility: layers().find_map(|settings| settings.compatibility).unwrap_or_default(),
            normalize: layers().find_map(|settings| settings.normalize),
            mode: modes().find(|mode| *mode == Mode::ReadOnlyOverride).or(modes().next()).unwrap_or_default(),
        }
    }

    /// The contract of exactly this scope.
    pub fn contract(&self, scope: &str) -> Contract {
        self.contracts.get(scope).map(|contract| Contract::clone(contract)).unwrap_or_default()
    }

    /// Each setting of the scope's own contract, else that of its context, else that of the registry.
    pub fn contract_in_force(&self, scope: &str) -> Contract {
        let context = names::join(names::context_of(scope), "");
        let layers = [scope, &context, ""].into_iter().filter_map(|scope| self.contracts.get(scope));
        layers.fold(Contract::default(), |contract, fallback| contract.or(fallback))
    }

    /// The subject that a name stands for: its alias, or itself. The alias of an alias is not followed.
    pub fn resolve(&self, subject: &str) -> String {
        match self.settings.get(subject).and_then(|settings| settings.alias.as_deref()) {
            Some(alias) => names::relative_to(names::context_of(subject), alias),
            None => subject.to_owned(),
        }
    }

    /// A number that differs whenever the versions of the subject do. It is valid until the process ends.
    pub fn revision(&self, subject: &str) -> u64 {
        self.subjects.get(subject).map_or(0, |subject| subject.revision)
    }

    /// A version of a subject.
    ///
    /// # Errors
    /// The subject or the version does not exist, or is hidden.
    pub fn version(
        &self,
        subject: &str,
        choice: VersionChoice,
        visibility: Visibility,
    ) -> Result<Version, RegistryRefusal> {
        let subject = self.subjects.get(subject);
        let subject = subject.filter(|subject| visibility != Visibility::Live || !subject.is_deleted());
        let version = subject.ok_or(RegistryRefusal::NoSubject)?.choose(choice, visibility);
        version.ok_or(RegistryRefusal::NoVersion(choice))
    }

    pub(super) fn numbered(&self, subject: &str, number: i32) -> Option<Version> {
        self.subjects.get(subject)?.get(number)
    }

    /// The schema with an id in exactly this context.
    pub fn schema_in(&self, context: &str, id: SchemaId) -> Option<&Arc<StoredSchema>> {
        self.contexts.get(context)?.schemas.get(&id)
    }

    /// The schema with an id, for a client that names a subject as it likes, or none. If the subject names no context,
    /// the first choice is a context in which a subject of that name has the id, and then any context that has the
    /// id. The default context precedes the others.
    pub fn schema(&self, id: SchemaId, subject: &str) -> Option<&Arc<StoredSchema>> {
        let target = self.resolve(&names::canonical(subject));
        let (context, name) = names::split(&target);
        if let Some(context) = context.or(names::split(subject).0.map(|_| DEFAULT_CONTEXT)) {
            return self.schema_in(context, id);
        }
        let candidates = || self.contexts.values().filter_map(|context| context.schemas.get(&id));
        let is_used = |schema: &&Arc<StoredSchema>| {
            name.is_empty() || self.version_of(schema, &names::join(&schema.context, name)).is_some()
        };
        candidates().find(is_used).or_else(|| candidates().next())
    }

    /// The schemas with a GUID, by context and id. They have the same content.
    pub fn schemas_with(&self, guid: SchemaGuid) -> impl Iterator<Item = &Arc<StoredSchema>> {
        let found = self.guids.range((guid, Arc::default(), SchemaId(i32::MIN))..);
        found.take_while(move |one| one.0 == guid).filter_map(|(_, context, id)| self.schema_in(context, *id))
    }

    /// The versions that have a schema, by subject and number; only those after `after`.
    pub(super) fn uses_of(
        &self,
        context: &str,
        id: SchemaId,
        after: Option<(Arc<str>, i32)>,
    ) -> impl Iterator<Item = Version> + use<'_> {
        let (subject, number) = after.unwrap_or((Arc::default(), i32::MIN));
        let start = (std::ops::Bound::Excluded((id, subject, number)), std::ops::Bound::Unbounded);
        let uses = self.contexts.get(context).map(|context| context.uses.range(start));
        let uses = uses.into_iter().flatten().take_while(move |one| one.0 == id);
        uses.filter_map(|(_, subject, number)| self.numbered(subject, *number))
    }

    /// The versions of a subject that have a schema, the highest first.
    fn uses_in(&self, schema: &StoredSchema, subject: &str) -> impl Iterator<Item = Version> + use<'_> {
        let subject = self.subjects.get(subject).filter(|_| names::context_of(subject) == schema.context);
        let id = schema.id;
        subject.zip(self.contexts.get(schema.context.as_str())).into_iter().flat_map(
            move |(subject, context)| {
                let key = |number| (id, Arc::clone(&subject.name), number);
                context.uses.range(key(i32::MIN)..=key(i32::MAX)).rev().filter_map(|one| subject.get(one.2))
            },
        )
    }

    /// The highest live version of a subject that has a schema, or else the highest soft-deleted one.
    pub fn version_of(&self, schema: &StoredSchema, subject: &str) -> Option<Version> {
        let uses = || self.uses_in(schema, subject);
        uses().find(|version| !version.is_deleted).or_else(|| uses().next())
    }

    /// The schemas of a context with this content, by id. Only imports make more than one.
    pub(super) fn schemas_like<'a>(
        &'a self,
        context: &str,
        digest: SchemaDigest,
        content: &'a SchemaContent,
    ) -> impl Iterator<Item = &'a Arc<StoredSchema>> + use<'a> {
        self.contexts.get(context).into_iter().flat_map(move |context| {
            let ids = context.digests.range((digest, SchemaId(i32::MIN))..=(digest, SchemaId(i32::MAX)));
            ids.filter_map(|(_, id)| context.schemas.get(id)).filter(move |schema| schema.content == *content)
        })
    }

    /// The highest version of a subject with this content. Live versions precede soft-deleted ones.
    pub fn find(
        &self,
        subject: &str,
        digest: SchemaDigest,
        content: &SchemaContent,
        visibility: Visibility,
    ) -> Option<Version> {
        let schemas = self.schemas_like(names::context_of(subject), digest, content);
        let versions = schemas.flat_map(|schema| self.uses_in(schema, subject));
        let versions = versions.filter(|version| visibility.shows(version.is_deleted));
        versions.max_by_key(|version| (!version.is_deleted, version.number))
    }

    /// As [`Schemas::find`], but for a version with any metadata and rules that `accepts`.
    pub fn find_by_text(
        &self,
        subject: &str,
        content: &SchemaContent,
        visibility: Visibility,
        accepts: impl Fn(&SchemaContent) -> bool,
    ) -> Option<Version> {
        let subject = self.subjects.get(subject)?;
        let mut newest =
            subject.maps(visibility).flat_map(|map| map.iter().rev().take(MAX_SEARCHED_VERSIONS));
        let (number, _) = newest.find(|(_, schema)| {
            let stored = &schema.content;
            (stored.metadata.is_some() || stored.rule_set.is_some())
                && stored.schema_type == content.schema_type
                && stored.text == content.text
                && stored.references == content.references
                && accepts(stored)
        })?;
        subject.get(*number)
    }
}
