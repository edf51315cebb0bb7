//! Declared schemas. A subject must have its schema as one of its versions, so an older file registers nothing.

use super::diff::{Action, Change, Diff, Kind};
use super::registry::Registry;
use super::yaml::{Declared, Place, Table, declare};
use crate::admin::schema::file;
use crate::failure::Failure;
use crate::registry::client::RegistryClient;
use crate::registry::schemas::{Reference, SchemaBody};
use crate::registry::subject::{self, Version, VersionName};
use ottla_types::registry::{Compatibility, SchemaType};
use serde::Deserialize;
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct SchemaEntry {
    subject: String,
    file: Option<PathBuf>,
    schema: Option<String>,
    #[serde(rename = "type")]
    language: Option<String>,
    compatibility: Option<String>,
    references: Option<Table>,
}

pub(super) struct Schema {
    language: SchemaType,
    text: String,
    compatibility: Option<Compatibility>,
    /// By the name that the schema uses. One without a version stands for the declared schema of its subject.
    references: Vec<(String, VersionName)>,
}

pub(super) type DeclaredSchemas = BTreeMap<String, Declared<Schema>>;

impl SchemaEntry {
    pub(super) fn declare(self, place: Place, all: &mut DeclaredSchemas) -> Result<(), Failure> {
        let subject = subject::subject(&self.subject).map_err(|why| place.error(why))?;
        let path = self.file.map(|path| place.resolve(&path));
        let text = match (&path, self.schema) {
            (Some(path), None) => {
                file::read(Some(path), &path.display().to_string()).map_err(|failure| place.blame(failure))?
            }
            (None, Some(text)) => text,
            _ => return Err(place.error("the entry needs either a file or a schema")),
        };
        let language = match self.language {
            Some(name) => SchemaType::from_name(&name.to_uppercase()),
            None => file::infer_type(path.as_deref(), &text).ok(),
        };
        let language =
            language.ok_or_else(|| place.error("the entry needs a type: avro, protobuf or json"))?;
        let level = |name: String| {
            let levels = Vec::from_iter(Compatibility::ALL.iter().map(|level| level.name())).join(", ");
            Compatibility::from_name(&name.to_uppercase())
                .ok_or_else(|| place.error(format!("{name:?} is none of {levels}")))
        };
        let compatibility = self.compatibility.map(level).transpose()?;
        let mut references = Vec::new();
        for (name, target) in self.references.unwrap_or_default().0 {
            let target = target.parse().map_err(|why: String| place.at(&name).error(why))?;
            references.push((name.value, target));
        }
        let what = format!("subject {subject:?}");
        declare(
            all,
            subject,
            &what,
            Declared { place, value: Schema { language, text, compatibility, references } },
        )
    }
}

impl Schema {
    /// None if it refers to a declared schema that has no version yet.
    fn body(&self, versions: &BTreeMap<&str, i32>) -> Option<SchemaBody> {
        let references = self.references.iter().map(|(name, target)| {
            let version = match target.version {
                Some(Version::Number(number)) => number,
                Some(Version::Latest) | None => *versions.get(target.subject.as_str())?,
            };
            Some(Reference { name: name.clone(), subject: target.subject.clone(), version })
        });
        Some(SchemaBody::new(self.language, self.text.clone(), references.collect::<Option<_>>()?))
    }

    /// The subjects whose declared schemas it uses.
    fn dependencies(&self) -> impl Iterator<Item = &str> {
        let unpinned =
            self.references.iter().filter(|(_, target)| !matches!(target.version, Some(Version::Number(_))));
        unpinned.map(|(_, target)| target.subject.as_str())
    }
}

#[derive(Default)]
pub(super) struct SchemaPlan<'a> {
    levels: Vec<(&'a str, Compatibility)>,
    /// Each follows those that it refers to.
    registered: Vec<(&'a str, &'a Declared<Schema>)>,
    /// The versions of the declared schemas that exist.
    versions: BTreeMap<&'a str, i32>,
    deleted: Vec<String>,
}

impl<'a> SchemaPlan<'a> {
    pub(super) async fn new(
        registry: &Registry<'_>,
        declared: &'a DeclaredSchemas,
        diff: &mut Diff,
    ) -> Result<SchemaPlan<'a>, Failure> {
        let live = BTreeSet::from_iter(registry.subjects().await?);
        let mut plan = SchemaPlan::default();
        for (subject, schema) in in_order_of_use(declared)? {
            let compared = plan.compare(registry, subject, schema, live.contains(subject), diff).await;
            compared.map_err(|failure| schema.place.blame(failure))?;
        }
        let referenced = BTreeSet::from_iter(
            declared.values().flat_map(|one| &one.value.references).map(|(_, target)| &target.subject),
        );
        for subject in live
            .into_iter()
            .filter(|subject| !declared.contains_key(subject) && !referenced.contains(subject))
        {
            let removal = Change::new(Action::Delete, format!("subject {subject}"), "");
            if diff.prune(Kind::Schemas, removal.with_danger(Some("deletes its versions"))) {
                plan.deleted.push(subject);
            }
        }
        Ok(plan)
    }

    async fn compare(
        &mut self,
        registry: &Registry<'_>,
        subject: &'a str,
        schema: &'a Declared<Schema>,
        exists: bool,
        diff: &mut Diff,
    ) -> Result<(), Failure> {
        let object = format!("subject {subject}");
        let mut keeps_level = true;
        if let Some(level) = schema.value.compatibility {
            let old = registry.compatibility(subject).await?;
            keeps_level = old == Some(level);
            if !keeps_level {
                diff.add(Change::setting(
                    &object,
                    "compatibility",
                    old.map(Compatibility::name),
                    Some(level.name()),
                ));
                self.levels.push((subject, level));
            }
        }
        // Only its registration can judge a schema whose references or level are new.
        if let Some(body) = schema.value.body(&self.versions) {
            if exists && let Some(version) = registry.look_up(subject, &body).await? {
                self.versions.insert(subject, version);
                return Ok(());
            }
            if let Some(reasons) = registry.conflicts(subject, &body).await?.filter(|_| keeps_level) {
                return Err(Failure::new(format!(
                    "the schema is not compatible with {object}: {}",
                    reasons.join("; ")
                )));
            }
        }
        diff.add(match exists {
            true => Change::new(Action::Update, object, "a new version"),
            false => Change::new(Action::Create, object, schema.value.language.name()),
        });
        self.registered.push((subject, schema));
        Ok(())
    }

    pub(super) async fn create_and_update(&self, registry: &Registry<'_>) -> Result<(), Failure> {
        for (subject, level) in &self.levels {
            registry.set_compatibility(subject, *level).await?;
        }
        let mut versions = self.versions.clone();
        for (subject, Declared { place, value }) in &self.registered {
            let Some(body) = value.body(&versions) else {
                unreachable!("a schema follows those that it refers to")
            };
            versions.insert(
                subject,
                registry.register(subject, &body).await.map_err(|failure| place.blame(failure))?,
            );
        }
        Ok(())
    }

    /// A registry refuses to delete a schema that another one refers to, so such a subject waits for the next round.
    pub(super) async fn remove(&self, registry: &Registry<'_>) -> Result<(), Failure> {
        let mut remaining = Vec::from_iter(&self.deleted);
        while !remaining.is_empty() {
            let mut refused = Vec::new();
            for subject in &remaining {
                refused.extend(registry.delete(subject).await.err().map(|failure| (*subject, failure)));
            }
            if refused.len() == remaining.len() {
                return Err(refused.swap_remove(0).1);
            }
            remaining = refused.into_iter().map(|(subject, _)| subject).collect();
        }
        Ok(())
    }
}

fn in_order_of_use(declared: &DeclaredSchemas) -> Result<Vec<(&str, &Declared<Schema>)>, Failure> {
    let mut waiting = Vec::from_iter(declared.iter().map(|(subject, schema)| (subject.as_str(), schema)));
    let mut ordered = Vec::new();
    let mut placed = BTreeSet::new();
    while let Some(&(_, first)) = waiting.first() {
        let is_ready = |(_, schema): &mut (&str, &Declared<Schema>)| {
            schema.value.dependencies().all(|one| placed.contains(one))
        };
        let ready = Vec::from_iter(waiting.extract_if(.., is_ready));
        if ready.is_empty() {
            let missing = first.value.dependencies().find(|one| !placed.contains(one)).unwrap_or_default();
            let what = format!(
                "the referenced subject {missing:?} is not declared, or its own references cannot be resolved"
            );
            return Err(first
                .place
                .error(what)
                .remedy(format!("Declare it, or name an existing version, as in {missing}:1.")));
        }
        placed.extend(ready.iter().map(|(subject, _)| *subject));
        ordered.extend(ready);
    }
    Ok(ordered)
}

/// The latest schema of each subject.
pub(super) async fn entries(client: &RegistryClient) -> Result<Vec<Value>, Failure> {
    let registry = Registry::Rest(client);
    let mut latest = BTreeMap::new();
    for subject in registry.subjects().await? {
        let version = client.version(&subject, Version::Latest, false).await?;
        latest.insert(subject, version);
    }
    let target = |Reference { subject, version, .. }: &Reference| match latest.get(subject) {
        Some(declared) if declared.version == *version => subject.clone(),
        _ => format!("{subject}:{version}"),
    };
    let mut entries = Vec::new();
    for (subject, version) in &latest {
        let body = &version.body;
        let mut entry = json!({ "subject": subject, "type": body.type_name().to_lowercase() });
        if let Some(level) = registry.compatibility(subject).await? {
            entry["compatibility"] = level.name().into();
        }
        if !body.references().is_empty() {
            entry["references"] =
                body.references().iter().map(|one| (one.name.clone(), target(one))).collect();
        }
        entry["schema"] = body.text.as_str().into();
        entries.push(entry);
    }
    Ok(entries)
}
