//! A version of a subject: its schema, the versions that it uses and that use it, and its topics.

use super::{indent, level, requested_version};
use crate::error::HttpError;
use crate::json_text::Token;
use crate::layout::Layout;
use crate::pages::{MAX_ROWS, truncate};
use crate::request::PageRequest;
use crate::shard::topics;
use crate::subject;
use askama::Template;
use ottla_broker::registry::{Registry, RegistryCode, SubjectVersion, VersionChoice, Visibility};
use ottla_registry_formats::framing::SchemaKey;
use ottla_types::registry::SchemaId;
use serde::Serialize;
use std::collections::BTreeSet;

/// The most versions that are listed before the one that is shown, and after it.
const NEIGHBOURS: usize = 50;
/// The most schemas that refer to the version and whose subjects are looked up.
const MAX_REFERRERS: usize = 200;

/// A version of a subject.
#[derive(Template, Serialize)]
#[template(path = "schema.html")]
pub(crate) struct VersionPage {
    #[serde(skip)]
    layout: Layout,
    subject: String,
    version: i32,
    deleted: bool,
    #[serde(rename = "type")]
    schema_type: &'static str,
    id: i32,
    guid: String,
    compatibility: &'static str,
    mode: &'static str,
    versions: Vec<VersionLink>,
    versions_left_out: usize,
    /// The text as the registry gives it.
    schema: String,
    #[serde(skip)]
    tokens: Vec<Token>,
    metadata: Option<String>,
    rule_set: Option<String>,
    references: Vec<ReferenceRow>,
    referenced_by: Vec<VersionLink>,
    /// Whether more versions may refer to this one.
    referenced_by_more: bool,
    /// The topics of this subject, and of the other subjects that have this schema.
    topics: Vec<String>,
    topics_left_out: usize,
}

#[derive(Serialize)]
struct VersionLink {
    subject: String,
    version: i32,
    deleted: bool,
}

#[derive(Serialize)]
struct ReferenceRow {
    name: String,
    /// With its context.
    subject: String,
    version: i32,
}

pub(crate) async fn version(request: PageRequest) -> Result<VersionPage, HttpError> {
    let registry = request.app.registry();
    let shown = requested_version(&request, "version").await?;
    let (versions, versions_left_out) = neighbours(&registry, &shown).await?;
    let (referenced_by, referenced_by_more) = referrers(&request, &shown).await?;
    let (topics, topics_left_out) = truncate(topics_of(&request, &shown).await?);
    let references = references(&shown);
    let SubjectVersion { subject, version, is_deleted, schema } = shown;
    let body = schema.body.clone();
    Ok(VersionPage {
        layout: Layout { refresh: false, ..request.layout(format!("Subject {subject}"), "Schemas") },
        version,
        deleted: is_deleted,
        schema_type: schema.body.schema_type.name(),
        id: schema.id.0,
        guid: schema.guid.to_string(),
        compatibility: level(&registry, &subject).await?.name(),
        mode: registry.mode(&subject, true).await?.name(),
        subject,
        versions,
        versions_left_out,
        schema: schema.body.text.to_string(),
        tokens: request.app.in_background(move || indent(&body)).await?,
        metadata: schema.body.metadata,
        rule_set: schema.body.rule_set,
        references,
        referenced_by,
        referenced_by_more,
        topics,
        topics_left_out,
    })
}

/// The versions around one, and the number of the others.
async fn neighbours(
    registry: &Registry,
    shown: &SubjectVersion,
) -> Result<(Vec<VersionLink>, usize), HttpError> {
    let all = registry.versions(&shown.subject, Visibility::All).await?;
    let live = match registry.versions(&shown.subject, Visibility::Live).await {
        Err(error) if error.code == RegistryCode::NoSubject => Vec::new(),
        live => live?,
    };
    let place = all.partition_point(|version| *version < shown.version);
    let near = all.iter().take(place + NEIGHBOURS + 1).skip(place.saturating_sub(NEIGHBOURS));
    let link = |version: &i32| VersionLink {
        subject: shown.subject.clone(),
        version: *version,
        deleted: live.binary_search(version).is_err(),
    };
    let links: Vec<_> = near.map(link).collect();
    let left_out = all.len() - links.len();
    Ok((links, left_out))
}

/// A reference without a context means the context of the schema.
fn references(shown: &SubjectVersion) -> Vec<ReferenceRow> {
    let own_context = subject::split_context(&shown.subject).0;
    let rows = shown.schema.body.references.iter().map(|reference| ReferenceRow {
        name: reference.name.clone(),
        subject: match subject::split_context(&reference.subject) {
            ("", name) => format!("{own_context}{name}"),
            _ => reference.subject.clone(),
        },
        version: reference.version,
    });
    rows.collect()
}

/// The versions that refer to one, and whether there may be more.
async fn referrers(
    request: &PageRequest,
    shown: &SubjectVersion,
) -> Result<(Vec<VersionLink>, bool), HttpError> {
    // No version refers to a deleted one.
    if shown.is_deleted {
        return Ok((Vec::new(), false));
    }
    let ids =
        request.app.registry().referenced_by(&shown.subject, VersionChoice::Number(shown.version)).await?;
    let mut links = Vec::new();
    for id in ids.iter().take(MAX_REFERRERS) {
        links.extend(uses(request, *id, &shown.subject).await?);
        if links.len() > MAX_ROWS {
            break;
        }
    }
    let (links, left_out) = truncate(links);
    Ok((links, left_out > 0 || ids.len() > MAX_REFERRERS))
}

async fn topics_of(request: &PageRequest, shown: &SubjectVersion) -> Result<Vec<String>, HttpError> {
    let others = uses(request, shown.schema.id, &shown.subject).await?;
    let subjects = others.iter().map(|other| &other.subject).chain([&shown.subject]);
    let names: BTreeSet<_> =
        subjects.filter_map(|name| Some(subject::split_topic(name)?.0.to_owned())).collect();
    let mut topics = topics::existing(&request.app.broker, names).await?;
    topics.retain(|topic| request.user.sees_topic(topic));
    Ok(topics)
}

/// The live versions that have an id in the context of a subject, and that the user may read.
async fn uses(request: &PageRequest, id: SchemaId, subject: &str) -> Result<Vec<VersionLink>, HttpError> {
    let context = subject::split_context(subject).0;
    let versions = match request.app.registry().uses(SchemaKey::Id(id), context, Visibility::Live).await {
        Err(error) if error.code == RegistryCode::NoSchema => Vec::new(),
        versions => versions?,
    };
    let visible = versions.into_iter().filter(|version| request.user.sees_subject(&version.subject));
    let link = |one: SubjectVersion| VersionLink {
        subject: one.subject,
        version: one.version,
        deleted: one.is_deleted,
    };
    Ok(visible.map(link).collect())
}

impl VersionPage {
    /// The version before the one that is shown.
    fn previous_version(&self) -> Option<i32> {
        self.versions.iter().map(|link| link.version).rfind(|version| *version < self.version)
    }
}
