//! The pages of the schema registry: the list of subjects, a version of a subject, and the difference between two.

pub(crate) mod diff;
pub(crate) mod list;
pub(crate) mod version;

use crate::error::HttpError;
use crate::json_text::{self, Token};
use crate::request::PageRequest;
use crate::user::Right;
use ottla_broker::registry::{Registry, SchemaBody, SubjectVersion, VersionChoice, Visibility};
use ottla_types::registry::{Compatibility, SchemaType};

/// The version that a parameter of the request names; without it, the latest.
async fn requested_version(request: &PageRequest, parameter: &str) -> Result<SubjectVersion, HttpError> {
    let registry = request.app.registry();
    let subject = request.param("subject");
    let version = match request.number(parameter)? {
        Some(number) => registry.version(subject, VersionChoice::Number(number), Visibility::All).await?,
        None => latest_version(&registry, subject).await?,
    };
    // The name may be an alias.
    if version.subject != subject {
        request.require(Right::Subject, &version.subject)?;
    }
    Ok(version)
}

/// The latest version that is not soft-deleted, or else the latest one.
async fn latest_version(registry: &Registry, subject: &str) -> Result<SubjectVersion, HttpError> {
    match registry.version(subject, VersionChoice::Latest, Visibility::Live).await {
        Ok(version) => Ok(version),
        Err(_) => Ok(registry.version(subject, VersionChoice::Latest, Visibility::All).await?),
    }
}

/// The compatibility level that is in force for a subject.
async fn level(registry: &Registry, subject: &str) -> Result<Compatibility, HttpError> {
    Ok(registry.config(subject, true).await?.compatibility.unwrap_or_default())
}

/// A schema with its JSON indented.
fn indent(body: &SchemaBody) -> Vec<Token> {
    let is_json = body.schema_type != SchemaType::Protobuf;
    let tokens = is_json.then(|| json_text::indent_schema(&body.text)).flatten();
    tokens.unwrap_or_else(|| vec![Token { class: "", text: body.text.trim_end().to_owned() }])
}
