//! Schemas and versions as a registry gives them, and the references that their parser needs.

use super::client::{ErrorKind, RegistryClient, RegistryError, Request, code};
use super::subject::{Version, VersionName, context_of};
use crate::failure::Failure;
use crate::output::advice::last_argument;
use ottla_registry_formats::limits::{MAX_IMPORTS, MAX_TOTAL_BYTES};
use ottla_registry_formats::{Import, Schema, Source, Strictness};
use ottla_types::registry::SchemaType;
use reqwest::Method;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use std::collections::BTreeSet;

/// A schema with its references. Registries omit the type of Avro, and empty references.
#[derive(Clone, Deserialize)]
pub(crate) struct SchemaBody {
    #[serde(rename = "schema")]
    pub(crate) text: String,
    #[serde(rename = "schemaType")]
    type_name: Option<String>,
    references: Option<Vec<Reference>>,
    pub(crate) metadata: Option<Value>,
    #[serde(rename = "ruleSet")]
    pub(crate) rule_set: Option<Value>,
}

/// A version that a schema uses.
#[derive(Clone, Deserialize, Serialize)]
pub(crate) struct Reference {
    /// Avro's full name, Protobuf's import path, or the URL of a `$ref`.
    pub(crate) name: String,
    pub(crate) subject: String,
    pub(crate) version: i32,
}

/// A version of a subject.
#[derive(Deserialize)]
pub(crate) struct SubjectVersion {
    pub(crate) subject: String,
    pub(crate) version: i32,
    pub(crate) id: i32,
    pub(crate) guid: Option<String>,
    #[serde(flatten)]
    pub(crate) body: SchemaBody,
}

/// Whether a subject would accept a schema, and why not.
#[derive(Deserialize)]
pub(crate) struct Verdict {
    pub(crate) is_compatible: bool,
    pub(crate) messages: Option<Vec<String>>,
}

/// A step of the search through references.
enum Step {
    Fetch(Reference),
    /// All that this schema uses is in the list.
    Add {
        name: String,
        text: String,
    },
}

impl SchemaBody {
    pub(crate) fn new(schema_type: SchemaType, text: String, references: Vec<Reference>) -> SchemaBody {
        SchemaBody {
            text,
            type_name: Some(schema_type.name().to_owned()),
            references: Some(references),
            metadata: None,
            rule_set: None,
        }
    }

    pub(crate) fn type_name(&self) -> &str {
        self.type_name.as_deref().unwrap_or(SchemaType::Avro.name())
    }

    pub(crate) fn references(&self) -> &[Reference] {
        self.references.as_deref().unwrap_or_default()
    }

    /// The body of a request.
    pub(crate) fn to_json(&self) -> Value {
        json!({ "schema": self.text, "schemaType": self.type_name(), "references": self.references() })
    }

    /// The steps for its references, the first one last. A subject without a context is in that of `subject`.
    fn steps(&self, subject: &str) -> Vec<Step> {
        let step = |reference: &Reference| {
            let context = if context_of(&reference.subject).is_empty() { context_of(subject) } else { "" };
            Step::Fetch(Reference { subject: format!("{context}{}", reference.subject), ..reference.clone() })
        };
        self.references().iter().rev().map(step).collect()
    }
}

impl RegistryClient {
    /// Compares a schema with the versions that the subject's level names. The subject need not exist.
    pub(crate) async fn check(&self, subject: &str, body: &SchemaBody) -> Result<Verdict, RegistryError> {
        match self.check_against(subject, None, body).await {
            Err(error) if error.code() == Some(code::NO_SUBJECT) => {
                self.parse(body, subject).await.map(|_| Verdict { is_compatible: true, messages: None })
            }
            // Older registries have only the route with a version.
            Err(error) if matches!(error.code(), Some(404 | 405)) => {
                self.check_against(subject, Some(Version::Latest), body).await
            }
            verdict => verdict,
        }
    }

    pub(crate) async fn check_against(
        &self,
        subject: &str,
        version: Option<Version>,
        body: &SchemaBody,
    ) -> Result<Verdict, RegistryError> {
        let version = version.map(|version| version.to_string());
        let path = Vec::from_iter(
            ["compatibility", "subjects", subject, "versions"].into_iter().chain(version.as_deref()),
        );
        self.call(Request::new(Method::POST, &path).flag("verbose", true).body(&body.to_json())).await
    }

    pub(crate) async fn version(
        &self,
        subject: &str,
        version: Version,
        with_deleted: bool,
    ) -> Result<SubjectVersion, RegistryError> {
        let request = Request::get(&["subjects", subject, "versions", &version.to_string()]);
        self.call(request.flag("deleted", with_deleted)).await
    }

    /// The version that the user has named; the latest one if the name is only a subject.
    pub(crate) async fn named_version(
        &self,
        name: &VersionName,
        with_deleted: bool,
    ) -> Result<SubjectVersion, Failure> {
        match self.version(&name.subject, name.version.unwrap_or(Version::Latest), with_deleted).await {
            Ok(version) => Ok(version),
            Err(error) => Err(self.explain(&name.subject, error).await),
        }
    }

    /// Adds what to do if the error says that a subject or a version does not exist.
    pub(crate) async fn explain(&self, subject: &str, error: RegistryError) -> Failure {
        match error.code() {
            Some(code::NO_SUBJECT) => {
                let known: Vec<String> = self.call(Request::get(&["subjects"])).await.unwrap_or_default();
                let failure = Failure::new(format!("subject {subject:?} does not exist"));
                let of_topic = format!("{subject}-value");
                if known.contains(&of_topic) {
                    return failure.remedy(format!("Did you mean {of_topic:?}?"));
                }
                failure.remedy("Run `ottla schema list` to see the subjects.").suggest(subject, known)
            }
            Some(code::NO_VERSION) => Failure::from(error)
                .remedy(format!("Run `ottla schema list {}` to see the versions.", last_argument(subject))),
            _ => error.into(),
        }
    }

    /// Fetches the references of a schema of `subject`, and parses it.
    pub(crate) async fn parse(&self, body: &SchemaBody, subject: &str) -> Result<Schema, RegistryError> {
        let invalid =
            |why: String| RegistryError::new(ErrorKind::Refusal(code::INVALID_SCHEMA), Failure::new(why));
        let schema_type = SchemaType::from_name(body.type_name())
            .ok_or_else(|| invalid(format!("schemas of type {} are not supported", body.type_name())))?;
        let mut names = BTreeSet::new();
        let mut bytes = 0;
        let mut texts = Vec::new();
        let mut steps = body.steps(subject);
        while let Some(step) = steps.pop() {
            match step {
                Step::Add { name, text } => texts.push((name, text)),
                Step::Fetch(reference) if names.contains(&reference.name) => {}
                Step::Fetch(_) if names.len() >= MAX_IMPORTS || bytes > MAX_TOTAL_BYTES => {
                    return Err(invalid(format!(
                        "the schema's references exceed {MAX_IMPORTS} schemas or {MAX_TOTAL_BYTES} bytes"
                    )));
                }
                Step::Fetch(Reference { name, subject, version }) => {
                    let used = self.version(&subject, Version::Number(version), true).await?.body;
                    let nested = used.steps(&subject);
                    bytes += used.text.len();
                    names.insert(name.clone());
                    steps.push(Step::Add { name, text: used.text });
                    steps.extend(nested);
                }
            }
        }
        let imports: Vec<Import<'_>> = texts.iter().map(|(name, text)| Import { name, text }).collect();
        let source = Source { text: &body.text, imports: &imports, strictness: Strictness::Accepted };
        Schema::parse(schema_type, source).map_err(|error| invalid(error.to_string()))
    }
}
