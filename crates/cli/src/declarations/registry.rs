//! The calls of a schema registry that declared schemas need: over REST, or inside a node that serves no HTTP yet.

use crate::failure::Failure;
use crate::registry::client::{RegistryClient, Request, if_found};
use crate::registry::schemas::SchemaBody;
use ottla_broker::registry::{
    self as local, Deletion, Registration, RegistryCode, SubjectConfig, SubjectFilter, Visibility,
};
use ottla_types::registry::{Compatibility, SchemaReference, SchemaType};
use reqwest::Method;
use serde::Deserialize;
use serde::de::IgnoredAny;
use serde_json::{Value, json};

pub(super) enum Registry<'a> {
    Rest(&'a RegistryClient),
    Node(local::Registry),
}

#[derive(Deserialize)]
struct FoundVersion {
    version: i32,
}

#[derive(Deserialize)]
struct Registered {
    version: Option<i32>,
}

impl Registry<'_> {
    pub(super) async fn subjects(&self) -> Result<Vec<String>, Failure> {
        match self {
            Registry::Rest(client) => Ok(client.call(Request::get(&["subjects"])).await?),
            Registry::Node(registry) => Ok(registry.subjects(&SubjectFilter::default()).await?),
        }
    }

    /// The version of the subject that has this schema.
    pub(super) async fn look_up(&self, subject: &str, body: &SchemaBody) -> Result<Option<i32>, Failure> {
        match self {
            Registry::Rest(client) => {
                let request = Request::new(Method::POST, &["subjects", subject]).body(&body.to_json());
                Ok(if_found(client.call::<FoundVersion>(request).await)?.map(|found| found.version))
            }
            Registry::Node(registry) => {
                let found = registry.look_up(subject, registration(body), Visibility::Live).await;
                Ok(if_found_here(found)?.map(|found| found.version))
            }
        }
    }

    /// Why the subject would not accept the schema; none if it would.
    pub(super) async fn conflicts(
        &self,
        subject: &str,
        body: &SchemaBody,
    ) -> Result<Option<Vec<String>>, Failure> {
        match self {
            Registry::Rest(client) => {
                let verdict = client.check(subject, body).await?;
                Ok((!verdict.is_compatible).then(|| verdict.messages.unwrap_or_default()))
            }
            Registry::Node(registry) => {
                let reasons = registry.check(subject, registration(body), None).await?;
                Ok((!reasons.is_empty()).then_some(reasons))
            }
        }
    }

    /// Returns the version.
    pub(super) async fn register(&self, subject: &str, body: &SchemaBody) -> Result<i32, Failure> {
        match self {
            Registry::Rest(client) => {
                let request =
                    Request::new(Method::POST, &["subjects", subject, "versions"]).body(&body.to_json());
                // Older registries answer a registration only with the id.
                if let Registered { version: Some(version @ 1..) } = client.call(request).await? {
                    return Ok(version);
                }
                let version = self.look_up(subject, body).await?;
                version
                    .ok_or_else(|| Failure::new("the registry does not find the schema that it has accepted"))
            }
            Registry::Node(registry) => Ok(registry.register(subject, registration(body)).await?.version),
        }
    }

    /// The subject's own level.
    pub(super) async fn compatibility(&self, subject: &str) -> Result<Option<Compatibility>, Failure> {
        match self {
            Registry::Rest(client) => {
                let config = if_found(client.call::<Value>(Request::get(&["config", subject])).await)?;
                Ok(config.and_then(|config| Compatibility::from_name(config["compatibilityLevel"].as_str()?)))
            }
            Registry::Node(registry) => {
                Ok(if_found_here(registry.config(subject, false).await)?
                    .and_then(|config| config.compatibility))
            }
        }
    }

    pub(super) async fn set_compatibility(&self, subject: &str, level: Compatibility) -> Result<(), Failure> {
        match self {
            Registry::Rest(client) => {
                let request = Request::new(Method::PUT, &["config", subject])
                    .body(&json!({ "compatibility": level.name() }));
                Ok(client.call::<IgnoredAny>(request).await.map(drop)?)
            }
            Registry::Node(registry) => Ok(registry
                .set_config(subject, SubjectConfig { compatibility: Some(level), ..SubjectConfig::default() })
                .await?),
        }
    }

    /// The deletion is soft, so records that use the schemas stay readable.
    pub(super) async fn delete(&self, subject: &str) -> Result<(), Failure> {
        match self {
            Registry::Rest(client) => Ok(client
                .call::<IgnoredAny>(Request::new(Method::DELETE, &["subjects", subject]))
                .await
                .map(drop)?),
            Registry::Node(registry) => {
                Ok(registry.delete_subject(subject, Deletion::Soft).await.map(drop)?)
            }
        }
    }
}

impl From<local::RegistryError> for Failure {
    fn from(error: local::RegistryError) -> Failure {
        Failure::new(error.message)
    }
}

fn if_found_here<T>(result: Result<T, local::RegistryError>) -> Result<Option<T>, local::RegistryError> {
    match result {
        Err(error)
            if matches!(
                error.code,
                RegistryCode::NoSubject | RegistryCode::NoSchema | RegistryCode::NoConfig
            ) =>
        {
            Ok(None)
        }
        result => result.map(Some),
    }
}

fn registration(body: &SchemaBody) -> Registration {
    let references = body.references().iter().map(|one| SchemaReference {
        name: one.name.clone(),
        subject: one.subject.clone(),
        version: one.version,
    });
    let body = local::SchemaBody {
        schema_type: SchemaType::from_name(body.type_name()).unwrap_or_default(),
        text: body.text.as_str().into(),
        references: references.collect(),
        ..Default::default()
    };
    Registration { body, ..Registration::default() }
}
