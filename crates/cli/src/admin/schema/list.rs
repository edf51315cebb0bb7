//! `ottla schema list`: the subjects, or the versions of one.

use crate::failure::Failure;
use crate::output::out::Out;
use crate::registry::client::{RegistryClient, RegistryError, Request, call_all};
use crate::registry::schemas::SubjectVersion;
use crate::registry::subject::{Version, subject};
use clap::Args;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};

/// List the subjects with their latest version, or all versions of one subject.
#[derive(Args)]
pub(super) struct List {
    /// List the versions of this subject.
    #[arg(value_parser = subject)]
    subject: Option<String>,
    /// Only list subjects whose names start with this text; :.NAME: selects a context.
    #[arg(long, value_name = "TEXT", conflicts_with = "subject")]
    prefix: Option<String>,
    /// Include soft-deleted subjects and versions.
    #[arg(long)]
    deleted: bool,
}

impl List {
    pub(super) async fn run(self, client: &RegistryClient, json: bool, out: &mut Out) -> Result<(), Failure> {
        let rows = match &self.subject {
            Some(subject) => match self.versions(client, subject).await {
                Ok(rows) => rows,
                Err(error) => return Err(client.explain(subject, error).await),
            },
            None => self.subjects(client).await?,
        };
        let columns = ["subject", "version", "id", "type", "deleted"];
        Ok(out.objects(json, &columns[..columns.len() - usize::from(!self.deleted)], &rows)?)
    }

    async fn subjects(&self, client: &RegistryClient) -> Result<Vec<Value>, RegistryError> {
        let request = |path: &str| match &self.prefix {
            Some(prefix) => Request::get(&[path]).query("subjectPrefix", prefix),
            None => Request::get(&[path]),
        };
        let names: BTreeMap<String, bool> = self.with_deletion(client, || request("subjects")).await?;
        // One request replaces one for each subject. Not every registry has it, and some cut its answer.
        let latest: Vec<SubjectVersion> =
            client.call(request("schemas").flag("latestOnly", true)).await.unwrap_or_default();
        let mut known = BTreeMap::new();
        for version in latest {
            if known
                .get(&version.subject)
                .is_none_or(|other: &SubjectVersion| other.version < version.version)
            {
                known.insert(version.subject.clone(), version);
            }
        }
        // Some registries ignore the prefix. One with a context is not always a prefix of the names.
        let prefix = self.prefix.as_deref().filter(|prefix| !prefix.starts_with(':')).unwrap_or_default();
        let known = &known;
        let selected = names.iter().filter(|(name, _)| name.starts_with(prefix));
        let rows = selected.map(|(name, is_deleted)| async move {
            if let Some(version) = known.get(name) {
                return Ok(row(name, Some(version), *is_deleted));
            }
            let request =
                Request::get(&["subjects", name, "versions", "latest"]).flag("deleted", *is_deleted);
            Ok(row(name, client.try_call::<SubjectVersion>(request).await?.as_ref(), *is_deleted))
        });
        call_all(rows).await
    }

    async fn versions(&self, client: &RegistryClient, subject: &str) -> Result<Vec<Value>, RegistryError> {
        let numbers = self.with_deletion(client, || Request::get(&["subjects", subject, "versions"])).await?;
        let rows = numbers.into_iter().map(|(number, is_deleted)| async move {
            let version = client.version(subject, Version::Number(number), is_deleted).await?;
            Ok(row(subject, Some(&version), is_deleted))
        });
        call_all(rows).await
    }

    /// The items of a list, each with whether it is soft-deleted.
    async fn with_deletion<T: DeserializeOwned + Ord>(
        &self,
        client: &RegistryClient,
        request: impl Fn() -> Request,
    ) -> Result<BTreeMap<T, bool>, RegistryError> {
        let all: Vec<T> = client.call(request().flag("deleted", self.deleted)).await?;
        let live: BTreeSet<T> = match self.deleted {
            true => client.try_call(request()).await?.unwrap_or_default(),
            false => BTreeSet::new(),
        };
        let with_state = |item: T| {
            let is_deleted = self.deleted && !live.contains(&item);
            (item, is_deleted)
        };
        Ok(all.into_iter().map(with_state).collect())
    }
}

/// `version` is none if the registry lists the subject and refuses to show it.
fn row(subject: &str, version: Option<&SubjectVersion>, is_deleted: bool) -> Value {
    json!({
        "subject": subject,
        "version": version.map(|version| version.version),
        "id": version.map(|version| version.id),
        "type": version.map(|version| version.body.type_name()),
        "deleted": is_deleted,
    })
}
