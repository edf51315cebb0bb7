//! The handlers below `/schemas` and `/contexts`.

use super::answer::{self, BareText, SchemaView, VersionName};
use super::call::{Call, Outcome};
use super::error::{ApiError, CONTEXT_NOT_EMPTY};
use super::target::{ALL_CONTEXTS, scope_of};
use axum::http::StatusCode;
use axum::response::IntoResponse;
use ottla_broker::SubjectRight;
use ottla_broker::registry::{RegistryCode, SubjectFilter, SubjectVersion, VersionChoice, Visibility};
use ottla_core::registry::names::{DEFAULT_CONTEXT, context_of};
use ottla_registry_formats::framing::SchemaKey;
use ottla_types::registry::SchemaType;
use serde_json::{Value, json};
use std::collections::BTreeSet;

/// Health checks and some clients ask for it.
pub(super) async fn root(_: Call) -> Outcome {
    Ok(answer::small(&json!({})))
}

/// Confluent's tools ask for this to tell registries apart.
pub(super) async fn cluster_id(call: Call) -> Outcome {
    let cluster_id = call.service.app.broker.cluster_id();
    let clusters = json!({"kafka-cluster": cluster_id, "schema-registry-cluster": "schema-registry"});
    Ok(answer::small(&json!({"scope": {"path": [], "clusters": clusters}})))
}

pub(super) async fn types(_: Call) -> Outcome {
    Ok(answer::small(&SchemaType::ALL.iter().map(|one| one.name()).collect()))
}

pub(super) async fn schemas(call: Call) -> Outcome {
    let _turn = call.memory().listings.reserve(1).await?;
    let only = call.query.is_true("latestOnly").then_some(VersionChoice::Latest);
    let versions = call.registry().list(&call.query.filter(&call.target, ""), only).await?;
    let readable = versions.into_iter().filter(|version| call.may_read(&version.subject));
    let page = call.query.page(readable.map(SchemaView::of_version))?;
    answer::list(call.memory(), page).await
}

fn key(call: &Call) -> Result<SchemaKey, ApiError> {
    call.target.key.ok_or_else(|| ApiError::of(RegistryCode::NoSchema, "the path does not identify a schema"))
}

/// The subject that chooses the context of an id.
fn subject_hint(call: &Call) -> String {
    call.target.qualify(call.query.text("subject").unwrap_or_default())
}

async fn find_schema(call: &Call) -> Result<SchemaView, ApiError> {
    let key = key(call)?;
    let hint = subject_hint(call);
    let schema = call.registry().schema(key, &hint).await?;
    call.require_schema(key, &schema, &hint).await?;
    call.formatted(SchemaView::of_schema(schema)).await
}

pub(super) async fn schema(call: Call) -> Outcome {
    let mut view = find_schema(&call).await?;
    if call.query.is_true("fetchMaxId") {
        view.max_id = Some(call.registry().max_id(&scope_of(&view.schema.context)).await?);
    }
    answer::one(call.memory(), view).await
}

pub(super) async fn schema_text(call: Call) -> Outcome {
    answer::one(call.memory(), BareText(find_schema(&call).await?)).await
}

async fn uses(call: &Call, visibility: Visibility) -> Result<Vec<SubjectVersion>, ApiError> {
    let mut uses = call.readable_uses(key(call)?, &subject_hint(call)).await?;
    uses.retain(|version| visibility == Visibility::All || !version.is_deleted);
    Ok(uses)
}

pub(super) async fn subjects_of_schema(call: Call) -> Outcome {
    let _turn = call.memory().searches.reserve(1).await?;
    let uses = uses(&call, call.query.visibility()).await?;
    let names: BTreeSet<String> = uses.into_iter().map(|version| version.subject).collect();
    call.send_page(names.into_iter().collect()).await
}

pub(super) async fn versions_of_schema(call: Call) -> Outcome {
    let _turn = call.memory().searches.reserve(1).await?;
    let uses = uses(&call, call.query.visibility()).await?.into_iter();
    call.send_page(uses.map(|one| VersionName { subject: one.subject, version: one.version }).collect()).await
}

pub(super) async fn ids_of_guid(call: Call) -> Outcome {
    let _turn = call.memory().searches.reserve(1).await?;
    let uses = uses(&call, Visibility::All).await?.into_iter();
    let ids: BTreeSet<_> = uses.map(|version| (version.schema.context, version.schema.id)).collect();
    let page = call.query.page(ids)?.into_iter();
    Ok(answer::small(&page.map(|(context, id)| json!({"context": context, "id": id.0})).collect::<Value>()))
}

/// A limited user sees the default context, and those with a subject that it may read.
pub(super) async fn contexts(call: Call) -> Outcome {
    let _turn = call.memory().listings.reserve(1).await?;
    let mut contexts = call.registry().contexts().await?;
    let prefix = call.query.text("contextPrefix").unwrap_or_default();
    contexts.retain(|context| context.starts_with(prefix));
    if call.limited_user().is_some() {
        let filter = SubjectFilter { prefix: ALL_CONTEXTS.to_owned(), visibility: Visibility::All };
        let subjects = call.registry().subjects(&filter).await?;
        let readable = subjects.iter().filter(|subject| call.may_read(subject));
        let visible: BTreeSet<&str> = readable.map(|subject| context_of(subject)).collect();
        contexts.retain(|context| context == DEFAULT_CONTEXT || visible.contains(context.as_str()));
    }
    call.send_page(contexts).await
}

/// A context is listed only while it has subjects, so an empty one needs no change.
pub(super) async fn delete_context(call: Call) -> Outcome {
    let context = call.target.context.as_deref().unwrap_or(DEFAULT_CONTEXT);
    let filter = SubjectFilter { prefix: scope_of(context), visibility: Visibility::All };
    call.require(SubjectRight::Configure, &filter.prefix)?;
    let _turn = call.memory().listings.reserve(1).await?;
    match call.registry().subjects(&filter).await?.len() {
        0 => Ok(StatusCode::NO_CONTENT.into_response()),
        count => {
            let why = format!("the context {context:?} has {count} subjects; delete them permanently first");
            Err(ApiError::new(CONTEXT_NOT_EMPTY, why))
        }
    }
}
