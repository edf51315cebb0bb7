//! Reads a registry through its REST API, subject by subject. Only the routes of subjects and versions are required.

use super::contents::{RegistryContents, describe, integer};
use crate::failure::Failure;
use crate::registry::client::{RegistryClient, RegistryError, Request};
use ottla_core::registry::{ForeignVersion, names};
use ottla_types::registry::SchemaId;
use serde::de::DeserializeOwned;
use serde_json::Value;
use std::collections::BTreeSet;

struct RestReader<'a> {
    client: &'a RegistryClient,
    contents: RegistryContents,
}

pub(super) async fn read(client: &RegistryClient) -> Result<RegistryContents, Failure> {
    let mut reader = RestReader { client, contents: RegistryContents::default() };
    let mut contexts: BTreeSet<String> = reader.find(Request::get(&["contexts"])).await?.unwrap_or_default();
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
    /// None if the registry lacks the route, or what it names.
    async fn find<T: DeserializeOwned>(&self, request: Request) -> Result<Option<T>, RegistryError> {
        match self.client.call(request).await {
            Err(error) if error.is_not_found() || error.is_unknown_route() => Ok(None),
            result => result.map(Some),
        }
    }

    /// A registry may cut the list without saying so, and may ignore `offset`.
    async fn subjects(&mut self, context: &str) -> Result<BTreeSet<String>, Failure> {
        let mut subjects = BTreeSet::new();
        loop {
            let known = subjects.len();
            let mut request =
                Request::get(&["subjects"]).flag("deleted", true).query("offset", &known.to_string());
            if context != names::DEFAULT_CONTEXT {
                request = request.query("subjectPrefix", &names::join(context, ""));
            }
            for subject in self.client.call::<Vec<String>>(request).await? {
                self.contents.reserve(size_of::<String>() + subject.len())?;
                subjects.insert(names::canonical(&subject));
            }
            if subjects.len() == known {
                return Ok(subjects);
            }
        }
    }

    async fn read_versions(&mut self, subject: &str) -> Result<(), Failure> {
        let list = || Request::get(&["subjects", subject, "versions"]);
        // In this order, a version that is registered meanwhile does not count as deleted.
        let Some(all) = self.find::<BTreeSet<i32>>(list().flag("deleted", true)).await? else {
            self.contents
                .warn(&format!("subject {subject:?} is skipped: the source does not list its versions"));
            return Ok(());
        };
        let live: BTreeSet<i32> = self.find(list()).await?.unwrap_or_default();
        for number in all {
            let request = Request::get(&["subjects", subject, "versions", &number.to_string()]);
            let version =
                ForeignVersion { subject: subject.to_owned(), number, is_deleted: !live.contains(&number) };
            match self.find(request.flag("deleted", true)).await? {
                Some(body) => self.contents.set_version(version, &body),
                None => self.contents.warn(&format!(
                    "version {number} of subject {subject:?} is skipped: the source does not return it"
                )),
            }
            self.contents.reserve(0)?;
        }
        Ok(())
    }

    async fn read_settings(&mut self, scope: &str) -> Result<(), Failure> {
        let config = self.setting("config", scope).await?;
        self.contents.set_config(scope, &config);
        let mode = self.setting("mode", scope).await?;
        self.contents.set_mode(scope, &mode);
        self.contents.reserve(0)
    }

    /// Null if the scope has none of its own.
    async fn setting(&mut self, route: &str, scope: &str) -> Result<Value, Failure> {
        let request = if scope.is_empty() { Request::get(&[route]) } else { Request::get(&[route, scope]) };
        match self.find(request).await {
            Err(error) if error.code().is_some() => {
                let failure = Failure::from(error);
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
    async fn read_max_id(&mut self, context: &str) -> Result<(), Failure> {
        let Some(known) = self.contents.max_id(context) else { return Ok(()) };
        let request = Request::get(&["schemas", "ids", &known.to_string()]).flag("fetchMaxId", true);
        let answer: Option<Value> = self.find(request.query("subject", &names::join(context, ""))).await?;
        if let Some(max_id) = answer.and_then(|answer| integer(&answer["maxId"])) {
            self.contents.raise_max_id(context, SchemaId(max_id));
        }
        Ok(())
    }
}
