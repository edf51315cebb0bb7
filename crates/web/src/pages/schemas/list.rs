//! The list of subjects.

use super::{latest_version, level};
use crate::error::HttpError;
use crate::layout::Layout;
use crate::request::PageRequest;
use crate::subject::{self, ALL_CONTEXTS};
use askama::Template;
use axum::http::StatusCode;
use futures_util::future::join_all;
use ottla_broker::registry::{Registry, SubjectFilter, Visibility};
use serde::Serialize;

/// The rows of a page. Each needs several calls of the registry.
const ROWS: usize = 100;

/// The list of subjects.
#[derive(Template, Serialize)]
#[template(path = "schemas.html")]
pub(crate) struct SubjectsPage {
    #[serde(skip)]
    layout: Layout,
    #[serde(skip)]
    filter: String,
    #[serde(skip)]
    shows_deleted: bool,
    subjects: Vec<SubjectRow>,
    /// Subjects after the rows that are shown.
    left_out: usize,
    /// The query of the page with those subjects.
    next: Option<String>,
    #[serde(skip)]
    previous: Option<String>,
}

#[derive(Serialize)]
struct SubjectRow {
    name: String,
    /// The subject that the row describes, if the name has become its alias.
    alias_of: Option<String>,
    /// That of the latest version, as is the id.
    #[serde(rename = "type")]
    schema_type: &'static str,
    id: i32,
    latest_version: i32,
    /// The number of versions; soft-deleted ones count only if the page shows them.
    versions: usize,
    compatibility: &'static str,
    mode: &'static str,
    /// Whether all versions are soft-deleted.
    deleted: bool,
}

pub(crate) async fn subjects(request: PageRequest) -> Result<SubjectsPage, HttpError> {
    let registry = request.app.registry();
    let filter = request.text("q");
    let shows_deleted = request.query_param("deleted").is_some_and(|on| !matches!(on, "" | "0" | "false"));
    let visibility = if shows_deleted { Visibility::All } else { Visibility::Live };
    let skip: usize = request.number("skip")?.unwrap_or(0);
    let all = registry.subjects(&SubjectFilter { prefix: ALL_CONTEXTS.to_owned(), visibility }).await?;
    let user = request.user.clone();
    let part = filter.clone();
    let select = move || {
        let mut names =
            all.into_iter().filter(|name| name.contains(&part) && user.sees_subject(name)).skip(skip);
        let page: Vec<String> = names.by_ref().take(ROWS).collect();
        (page, names.count())
    };
    let (names, left_out) = request.app.in_background(select).await?;
    let mut subjects = Vec::new();
    for row in join_all(names.into_iter().map(|name| SubjectRow::read(&registry, name, visibility))).await {
        match row {
            Ok(row) if row.alias_of.as_ref().is_some_and(|other| !request.user.sees_subject(other)) => {}
            Ok(row) => subjects.push(row),
            // A client has deleted the subject since it was listed.
            Err(error) if error.status == StatusCode::NOT_FOUND => {}
            Err(error) => return Err(error),
        }
    }
    let from = |skip: usize| request.query_with("skip", &skip.to_string());
    Ok(SubjectsPage {
        layout: request.layout("Schemas", "Schemas"),
        filter,
        shows_deleted,
        subjects,
        left_out,
        next: (left_out > 0).then(|| from(skip + ROWS)),
        previous: (skip > 0).then(|| from(skip.saturating_sub(ROWS))),
    })
}

impl SubjectRow {
    async fn read(
        registry: &Registry,
        name: String,
        visibility: Visibility,
    ) -> Result<SubjectRow, HttpError> {
        let latest = latest_version(registry, &name).await?;
        Ok(SubjectRow {
            schema_type: latest.schema.body.schema_type.name(),
            id: latest.schema.id.0,
            latest_version: latest.version,
            versions: registry.versions(&name, visibility).await?.len(),
            compatibility: level(registry, &latest.subject).await?.name(),
            mode: registry.mode(&latest.subject, true).await?.name(),
            deleted: latest.is_deleted,
            alias_of: (latest.subject != name).then_some(latest.subject),
            name,
        })
    }
}
