//! The handlers below `/subjects` and `/compatibility`.

use super::answer::{self, BareText, SchemaView};
use super::call::{Call, Outcome};
use super::error::{ApiError, unless_refused};
use super::target::ALL_CONTEXTS;
use ottla_broker::SubjectRight;
use ottla_broker::registry::{
    Deletion, Registration, RegistryCode, SubjectVersion, VersionChoice, Visibility,
};
use ottla_registry_formats::framing::SchemaKey;
use serde_json::{Value, json};

/// Stands for the reasons of an incompatibility.
const HIDDEN_REASONS: &str = "the schema is incompatible with the subject; the reasons are omitted because \
    they would reveal a schema that this user is not allowed to read";

pub(super) async fn subjects(call: Call) -> Outcome {
    let _turn = call.memory().listings.reserve(1).await?;
    let mut names = call.registry().subjects(&call.query.filter(&call.target, ALL_CONTEXTS)).await?;
    names.retain(|name| call.may_read(name));
    call.send_page(names).await
}

pub(super) async fn versions(call: Call) -> Outcome {
    call.require(SubjectRight::Read, call.subject())?;
    call.send_page(call.registry().versions(call.subject(), call.query.list_visibility()).await?).await
}

fn version_choice(call: &Call) -> VersionChoice {
    call.target.version.unwrap_or(VersionChoice::Latest)
}

async fn find_version(call: &Call) -> Result<SchemaView, ApiError> {
    let find = call.registry().version(call.subject(), version_choice(call), call.query.visibility());
    call.read_version(call.subject(), find).await.map(SchemaView::of_version)
}

pub(super) async fn version(call: Call) -> Outcome {
    call.send_schema(find_version(&call).await?).await
}

pub(super) async fn version_text(call: Call) -> Outcome {
    let view = call.formatted(find_version(&call).await?).await?;
    answer::one(call.memory(), BareText(view)).await
}

/// The highest version whose metadata has all the properties that the parameters `key` and `value` name.
pub(super) async fn version_with_metadata(call: Call) -> Outcome {
    let subject = call.subject();
    call.require(SubjectRight::Read, subject)?;
    let visibility = call.query.visibility();
    let wanted: Vec<_> = call.query.all("key").zip(call.query.all("value")).collect();
    for number in call.registry().versions(subject, visibility).await?.into_iter().rev() {
        let found = call.registry().version(subject, VersionChoice::Number(number), visibility).await;
        if let Some(found) = unless_refused(found)?.filter(|found| has_properties(found, &wanted)) {
            return call.send_schema(SchemaView::of_version(found)).await;
        }
    }
    let why = format!("no version of the subject {subject:?} has the metadata properties {wanted:?}");
    Err(ApiError::of(RegistryCode::NoSchema, why))
}

fn has_properties(version: &SubjectVersion, wanted: &[(&str, &str)]) -> bool {
    let metadata = version.schema.body.metadata.as_deref().unwrap_or_default();
    let metadata: Value = serde_json::from_str(metadata).unwrap_or_default();
    wanted.iter().all(|(key, value)| metadata["properties"][*key] == *value)
}

pub(super) async fn referenced_by(call: Call) -> Outcome {
    call.require(SubjectRight::Read, call.subject())?;
    let _turn = call.memory().searches.reserve(1).await?;
    let mut readable = Vec::new();
    for id in call.registry().referenced_by(call.subject(), version_choice(&call)).await? {
        let is_readable = call.limited_user().is_none() || {
            let uses = call.registry().uses(SchemaKey::Id(id), call.subject(), Visibility::All).await;
            unless_refused(uses)?.iter().flatten().any(|version| call.may_read(&version.subject))
        };
        readable.extend(is_readable.then_some(id.0));
    }
    call.send_page(readable).await
}

pub(super) async fn look_up(mut call: Call) -> Outcome {
    let request = call.take_registration()?;
    call.require_references(&request.body.references).await?;
    let find = call.registry().look_up(call.subject(), request, call.query.visibility());
    call.send_schema(SchemaView::of_version(call.read_version(call.subject(), find).await?)).await
}

/// Serializers register their schema and its imports at each start. If the subject has the schema, nothing changes, so
/// the right to read it is enough.
pub(super) async fn register(mut call: Call) -> Outcome {
    let request = call.take_registration()?;
    call.require_references(&request.body.references).await?;
    let subject = call.subject();
    let existing = match call.may(SubjectRight::Write, subject) {
        true => None,
        false => existing_version(&call, request.clone()).await?,
    };
    let SubjectVersion { version, schema, .. } = match existing {
        Some(existing) => existing,
        None => {
            call.require(SubjectRight::Write, subject)?;
            match call.registry().register(subject, request).await {
                Err(error)
                    if error.code == RegistryCode::Incompatible && !call.may_read_reasons().await? =>
                {
                    return Err(ApiError::of(error.code, HIDDEN_REASONS));
                }
                registered => registered?,
            }
        }
    };
    Ok(answer::small(&json!({"id": schema.id.0, "version": version, "guid": schema.guid.to_string()})))
}

/// The version that a registration would answer with, if it exists and the user may read it.
async fn existing_version(call: &Call, request: Registration) -> Result<Option<SubjectVersion>, ApiError> {
    if request.id.is_some() || request.version.is_some() {
        return Ok(None);
    }
    let find = call.registry().look_up(call.subject(), request, Visibility::Live);
    match call.may_read(call.subject()) {
        true => unless_refused(find.await),
        false => call.through_references(call.subject(), find).await,
    }
}

pub(super) async fn check(mut call: Call) -> Outcome {
    call.require(SubjectRight::Read, call.subject())?;
    let request = call.take_registration()?;
    call.require_references(&request.body.references).await?;
    let mut messages = call.registry().check(call.subject(), request, call.target.version).await?;
    let is_compatible = messages.is_empty();
    if !call.query.is_true("verbose") {
        return Ok(answer::small(&json!({"is_compatible": is_compatible})));
    }
    if !is_compatible && !call.may_read_reasons().await? {
        messages = vec![HIDDEN_REASONS.to_owned()];
    }
    answer::one(call.memory(), answer::Verdict { is_compatible, messages }).await
}

pub(super) async fn delete_subject(call: Call) -> Outcome {
    call.require(SubjectRight::Delete, call.subject())?;
    let deletion = call.query.deletion();
    let deleted = call.registry_as_user().delete_subject(call.subject(), deletion).await;
    let numbers = deleted.map_err(|error| call.without_referrer(error))?;
    let what = match deletion {
        Deletion::Soft => "subject soft-deleted",
        Deletion::Permanent => "subject deleted permanently",
    };
    call.audit(what, call.subject());
    Ok(answer::small(&json!(numbers)))
}

pub(super) async fn delete_version(call: Call) -> Outcome {
    call.require(SubjectRight::Delete, call.subject())?;
    let deletion = call.query.deletion();
    let deleted =
        call.registry_as_user().delete_version(call.subject(), version_choice(&call), deletion).await;
    let number = deleted.map_err(|error| call.without_referrer(error))?;
    let what = match deletion {
        Deletion::Soft => "schema version soft-deleted",
        Deletion::Permanent => "schema version deleted permanently",
    };
    call.audit(what, format_args!("{} version {number}", call.subject()));
    Ok(answer::small(&json!(number)))
}
