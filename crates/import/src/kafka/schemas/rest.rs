//! Reads a registry through its REST API, subject by subject. Only the routes of subjects and versions are required.

use super::contents::{RegistryContents, describe, integer};
use crate::failure::ImportFailure;
use ottla_core::registry::{ForeignVersion, names};
use ottla_types::registry::SchemaId;
use serde::de::DeserializeOwned;
use serde_json::Value;
use std::collections::BTreeSet;
use std::pin::Pin;

/// The client of a registry, which knows its addresses and logins.
pub trait RegistryApi {
    /// Sends a GET, and returns the body.
    fn get(
        &self,
        request: RegistryRequest,
    ) -> Pin<Box<dyn Future<Output = Result<Value, RegistryFailure>> + '_>>;
}

/// A GET without its address.
#[derive(Debug)]
pub struct RegistryRequest {
    /// Each element is one segment, whatever it contains.
    pub path: Vec<String>,
    /// The parameters, not encoded.
    pub query: Vec<(&'static str, String)>,
}

/// Why a request has failed.
#[derive(Debug)]
pub enum RegistryFailure {
    /// The registry lacks the route, or what it names.
    NotFound(ImportFailure),
    /// It works, and refuses this request.
    Refusal(ImportFailure),
    /// It cannot be used.
    Other(ImportFailure),
}

impl RegistryRequest {
    fn get(path: &[&str]) -> RegistryRequest {
        RegistryRequest {
            path: path.iter().map(|segment| (*segment).to_owned()).collect(),
            query: Vec::new(),
        }
    }

    fn query(mut self, name: &'static str, value: &str) -> RegistryRequest {
        self.query.push((name, value.to_owned()));
        self
    }

    fn flag(self, name: &'static str) -> RegistryRequest {
        self.query(name, "true")
    }
}

impl From<RegistryFailure> for ImportFailure {
    fn from(failure: RegistryFailure) -> ImportFailure {
        let (RegistryFailure::NotFound(failure)
        | RegistryFailure::Refusal(failure)
        | RegistryFailure::Other(failure)) = failure;
        failure
    }
}

struct RestReader<'a> {
    client: &'a dyn RegistryApi,
    contents: RegistryContents,
}

pub(super) async fn read(client: &dyn RegistryApi) -> Result<RegistryContents, ImportFailure> {
    let mut reader = RestReader { client, contents: RegistryContents::default() };
    let mut contexts: BTreeSet<String> =
        reader.find(RegistryRequest::get(&["contexts"])).await?.unwrap_or_default();
    contexts.retain(|context| context.starts_with('.'));
    contexts.insert(names::DEFAULT_CONTEXT.to_owned());
    let mut subjects = BTreeSet::new();
    for context in &contexts {
        subjects.extend(reader.subjects(context).await?);
    }
    for subject in &subjects {
        reader.read_versions(subject).await.map_err(|failure| failure.within(&describe(subject)))?;
        reader.read_settings(subject).await?;
    }
    for context in &contexts {
        reader.read_settings(&names::join(context, "")).await?;
        reader.read_max_id(context).await?;
    }
    Ok(reader.contents)
}

impl RestReader<'_> {
    async fn call<T: DeserializeOwned>(&self, request: RegistryRequest) -> Result<T, RegistryFailure> {
        let what =
            format!("the schema registry's response to /{} has an unknown format", request.path.join("/"));
        serde_json::from_value(self.client.get(request).await?)
            .map_err(|_| RegistryFailure::Other(ImportFailure::new(what)))
    }

    /// None if the registry lacks the route, or what it names.
    async fn find<T: DeserializeOwned>(
        &self,
        request: RegistryRequest,
    ) -> Result<Option<T>, RegistryFailure> {
        match self.call(request).await {
            Err(RegistryFailure::NotFound(_)) => Ok(None),
            result => result.map(Some),
        }
    }

    /// A registry may cut the list without saying so, and may ignore `offset`.
    async fn subjects(&mut self, context: &str) -> Result<BTreeSet<String>, ImportFailure> {
        let mut subjects = BTreeSet::new();
        loop {
            let known = subjects.len();
            let mut request =
                RegistryRequest::get(&["subjects"]).flag("deleted").query("offset", &known.to_string());
            if context != names::DEFAULT_CONTEXT {
                request = request.query("subjectPrefix", &names::join(context, ""));
            }
            for subject in self.call::<Vec<String>>(request).await? {
                self.contents.reserve(size_of::<String>() + subject.len())?;
                subjects.insert(names::canonical(&subject));
            }
            if subjects.len() == known {
                return Ok(subjects);
            }
        }
    }

    async fn read_versions(&mut self, subject: &str) -> Result<(), ImportFailure> {
        let list = || RegistryRequest::get(&["subjects", subject, "versions"]);
        // In this order, a version that is registered meanwhile does not count as deleted.
        let Some(all) = self.find::<BTreeSet<i32>>(list().flag("deleted")).await? else {
            self.contents
                .warn(&format!("subject {subject:?} is skipped: the source does not list its versions"));
            return Ok(());
        };
        let live: BTreeSet<i32> = self.find(list()).await?.unwrap_or_default();
        for number in all {
            let request = RegistryRequest::get(&["subjects", subject, "versions", &number.to_string()]);
            let version =
                ForeignVersion { subject: subject.to_owned(), number, is_deleted: !live.contains(&number) };
            match self.find(request.flag("deleted")).await? {
                Some(body) => self.contents.set_version(version, &body),
                None => self.contents.warn(&format!(
                    "version {number} of subject {subject:?} is skipped: the source does not return it"
                )),
            }
            self.contents.reserve(0)?;
        }
        Ok(())
    }

    async fn read_settings(&mut self, scope: &str) -> Result<(), ImportFailure> {
        let config = self.setting("config", scope).await?;
        self.contents.set_config(scope, &config);
        let mode = self.setting("mode", scope).await?;
        self.contents.set_mode(scope, &mode);
        self.contents.reserve(0)
    }

    /// Null if the scope has none of its own.
    async fn setting(&mut self, route: &str, scope: &str) -> Result<Value, ImportFailure> {
        let request = if scope.is_empty() {
            RegistryRequest::get(&[route])
        } else {
            RegistryRequest::get(&[route, scope])
        };
        match self.find(request).await {
            Err(RegistryFailure::Refusal(failure)) => {
                self.contents.warn(&format!(
                    "the {route} of {} is skipped: {}",
                    describe(scope),
                    failure.what()
                ));
                Ok(Value::Null)
            }
            found => Ok(found?.unwrap_or_default()),
        }
    }

    /// Old records may carry the id of a schema that was deleted permanently, so no new schema may get it.
    async fn read_max_id(&mut self, context: &str) -> Result<(), ImportFailure> {
        let Some(known) = self.contents.max_id(context) else { return Ok(()) };
        let request = RegistryRequest::get(&["schemas", "ids", &known.to_string()]).flag("fetchMaxId");
        let answer: Option<Value> = self.find(request.query("subject", &names::join(context, ""))).await?;
        if let Some(max_id) = answer.and_then(|answer| integer(&answer["maxId"])) {
            self.contents.raise_max_id(context, SchemaId(max_id));
        }
        Ok(())
    }
}
