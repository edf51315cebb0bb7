//! Declared schemas. A subject must have its schema as one of its versions, so an older file registers nothing.

use super::diff::{Action, Change, Diff, Kind};
use super::registry::Registry;
use super::yaml::{Declared, Place, Table, declare};
use crate::admin::schema::file;
use crate::failure::Failure;
use crate::registry::client::{RegistryClient, call_all};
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

    /// Fails if the registry would refuse the schema.
    async fn compare(
        &self,
        registry: &Registry<'_>,
        subject: &str,
        exists: bool,
        versions: &BTreeMap<&str, i32>,
    ) -> Result<Comparison, Failure> {
        let mut comparison = Comparison { old_level: None, version: None };
        if self.compatibility.is_some() {
            let old = registry.compatibility(subject).await?;
            comparison.old_level = (old != self.compatibility).then_some(old);
        }
        // Only its registration can judge a schema whose references or level are new.
        let Some(body) = self.body(versions) else { return Ok(comparison) };
        if exists {
            comparison.version = registry.look_up(subject, &body).await?;
        }
        if comparison.version.is_none()
            && let Some(reasons) = registry.conflicts(subject, &body).await?
            && comparison.old_level.is_none()
        {
            let reasons = reasons.join("; ");
            return Err(Failure::new(format!(
                "the schema is not compatible with subject {subject}: {reasons}"
            )));
        }
        Ok(comparison)
    }

    /// The subjects whose declared schemas it uses.
    fn dependencies(&self) -> impl Iterator<Item = &str> {
        let unpinned =
            self.references.iter().filter(|(_, target)| !matches!(target.version, Some(Version::Number(_))));
        unpinned.map(|(_, target)| target.subject.as_str())
    }
}

type Round<'a> = Vec<(&'a str, &'a Declared<Schema>)>;

/// What the registry has of a declared schema.
struct Comparison {
    /// The subject's level, if the declared one differs from it.
    old_level: Option<Option<Compatibility>>,
    version: Option<i32>,
}

#[derive(Default)]
pub(super) struct SchemaPlan<'a> {
    levels: Vec<(&'a str, Compatibility)>,
    /// In rounds. A schema refers only to those of earlier rounds.
    registered: Vec<Round<'a>>,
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
        for round in in_order_of_use(declared)? {
            let (versions, live) = (&plan.versions, &live);
            let comparisons = round.iter().map(|&(subject, Declared { place, value })| async move {
                let compared = value.compare(registry, subject, live.contains(subject), versions).await;
                compared.map_err(|failure| place.blame(failure))
            });
            let comparisons = call_all(comparisons).await?;
            plan.add_round(round, comparisons, live, diff);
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

    fn add_round(
        &mut self,
        round: Round<'a>,
        comparisons: Vec<Comparison>,
        live: &BTreeSet<String>,
        diff: &mut Diff,
    ) {
        let mut registered = Round::new();
        for ((subject, schema), Comparison { old_level, version }) in round.into_iter().zip(comparisons) {
            let object = format!("subject {subject}");
            if let Some((old, level)) = old_level.zip(schema.value.compatibility) {
                diff.add(Change::setting(
                    &object,
                    "compatibility",
                    old.map(Compatibility::name),
                    Some(level.name()),
                ));
                self.levels.push((subject, level));
            }
            if let Some(version) = version {
                self.versions.insert(subject, version);
                continue;
            }
            diff.add(match live.contains(subject) {
                true => Change::new(Action::Update, object, "a new version"),
                false => Change::new(Action::Create, object, schema.value.language.name()),
            });
            registered.push((subject, schema));
        }
        self.registered.push(registered);
    }

    pub(super) async fn create_and_update(&self, registry: &Registry<'_>) -> Result<(), Failure> {
        call_all(self.levels.iter().map(|(subject, level)| registry.set_compatibility(subject, *level)))
            .await?;
        let mut versions = self.versions.clone();
        // A broker that starts from the same files then has the same ids, which suits tests.
        let at_once = if matches!(registry, Registry::Node(_)) { 1 } else { usize::MAX };
        for some in self.registered.iter().flat_map(|round| round.chunks(at_once)) {
            let known = &versions;
            let registrations = some.iter().map(|&(subject, Declared { place, value })| async move {
                let Some(body) = value.body(known) else {
                    unreachable!("a schema follows those that it refers to")
                };
                let version =
                    registry.register(subject, &body).await.map_err(|failure| place.blame(failure))?;
                Ok::<_, Failure>((subject, version))
            });
            let registered = call_all(registrations).await?;
            versions.extend(registered);
        }
        Ok(())
    }

    /// A registry refuses to delete a schema that another one refers to, so such a subject waits for the next round.
    pub(super) async fn remove(&self, registry: &Registry<'_>) -> Result<(), Failure> {
        let mut remaining = Vec::from_iter(&self.deleted);
        while !remaining.is_empty() {
            let deletions = remaining.iter().map(|&subject| async move {
                Ok::<_, Failure>(registry.delete(subject).await.err().map(|failure| (subject, failure)))
            });
            let mut refused = Vec::from_iter(call_all(deletions).await?.into_iter().flatten());
            if refused.len() == remaining.len() {
                return Err(refused.swap_remove(0).1);
            }
            remaining = refused.into_iter().map(|(subject, _)| subject).collect();
        }
        Ok(())
    }
}

fn in_order_of_use(declared: &DeclaredSchemas) -> Result<Vec<Round<'_>>, Failure> {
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
        ordered.push(ready);
    }
    Ok(ordered)
}

/// The latest schema of each subject.
pub(super) async fn entries(client: &RegistryClient) -> Result<Vec<Value>, Failure> {
    let registry = Registry::Rest(client);
    let subjects = registry.subjects().await?;
    let versions =
        call_all(subjects.iter().map(|subject| client.version(subject, Version::Latest, false))).await?;
    let latest = BTreeMap::from_iter(subjects.into_iter().zip(versions));
    let levels = call_all(latest.keys().map(|subject| registry.compatibility(subject))).await?;
    let target = |Reference { subject, version, .. }: &Reference| match latest.get(subject) {
        Some(declared) if declared.version == *version => subject.clone(),
        _ => format!("{subject}:{version}"),
    };
    let mut entries = Vec::new();
    for ((subject, version), level) in latest.iter().zip(levels) {
        let body = &version.body;
        let mut entry = json!({ "subject": subject, "type": body.type_name().to_lowercase() });
        if let Some(level) = level {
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
