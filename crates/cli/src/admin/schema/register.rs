//! `ottla schema register` and `ottla schema check`: a file as the next version of a subject.

use super::file::{FileFlags, SchemaFile};
use crate::failure::Failure;
use crate::output::advice::last_argument;
use crate::output::out::Out;
use crate::output::terminal::say;
use crate::registry::client::{RegistryClient, RegistryError, Request, code};
use crate::registry::schemas::Verdict;
use crate::registry::subject::{VersionName, subject};
use clap::Args;
use reqwest::Method;
use serde::Deserialize;
use serde_json::json;
use std::path::PathBuf;

/// Register a schema as the next version of a subject. Does nothing if the subject already has that schema.
#[derive(Args)]
pub(super) struct Register {
    /// The subject, such as orders-value for the values of the topic orders.
    #[arg(value_parser = subject)]
    subject: String,
    /// The schema file [default: standard input]
    file: Option<PathBuf>,
    #[command(flatten)]
    flags: FileFlags,
    /// Have the registry normalize the schema, so that insignificant differences in ordering do not create a new
    /// version.
    #[arg(long)]
    normalize: bool,
    /// In IMPORT mode: the id to assign to the schema.
    #[arg(long, value_name = "N")]
    id: Option<u32>,
    /// In IMPORT mode: the version to assign to the schema.
    #[arg(long, value_name = "N", requires = "id")]
    version: Option<u32>,
}

/// Check whether a subject would accept a schema. Exits with status 0 if so, and otherwise prints the reasons and exits
/// with status 3.
#[derive(Args)]
pub(super) struct Check {
    /// The subject. If a version is given, the schema is only compared with that version.
    #[arg(value_name = "SUBJECT[:VERSION]")]
    name: VersionName,
    /// The schema file [default: standard input]
    file: Option<PathBuf>,
    #[command(flatten)]
    flags: FileFlags,
}

/// The answer to a registration or a lookup.
#[derive(Deserialize)]
struct Registration {
    id: u32,
    /// Older registries answer a registration only with the id.
    version: Option<u32>,
}

impl Register {
    pub(super) async fn run(self, client: &RegistryClient, json: bool, out: &mut Out) -> Result<(), Failure> {
        let subject = &self.subject;
        let file = self.flags.load(self.file.as_deref(), client).await?;
        let post = |path: &[&str]| Request::new(Method::POST, path).flag("normalize", self.normalize);
        let look_up = async || {
            client.try_call::<Registration>(post(&["subjects", subject]).body(&file.body.to_json())).await
        };
        let before = look_up().await?;
        let mut body = file.body.to_json();
        for (name, number) in [("id", self.id), ("version", self.version)] {
            number.into_iter().for_each(|number| body[name] = number.into());
        }
        let registered = client.call(post(&["subjects", subject, "versions"]).body(&body)).await;
        let Registration { id, mut version } = registered.map_err(|error| refusal(error, &file, subject))?;
        if version.is_none() {
            version = look_up().await?.and_then(|found| found.version);
        }
        let is_new = before.is_none_or(|before| before.id != id || before.version != version);
        if json {
            return Ok(
                out.json(&json!({ "subject": subject, "version": version, "id": id, "created": is_new }))?
            );
        }
        let version = version.map(|number| format!(" version {number}")).unwrap_or_default();
        let outcome = if is_new { "registered" } else { "already exists" };
        Ok(out.line(format!("subject {subject}{version} {outcome}, id {id}"))?)
    }
}

impl Check {
    pub(super) async fn run(self, client: &RegistryClient, json: bool, out: &mut Out) -> Result<(), Failure> {
        let subject = &self.name.subject;
        let file = self.flags.load(self.file.as_deref(), client).await?;
        let Verdict { is_compatible, messages } = self.verdict(client, &file).await?;
        let reasons = messages.unwrap_or_default();
        if json {
            out.json(&json!({ "subject": subject, "compatible": is_compatible, "reasons": reasons }))?;
        } else if is_compatible {
            out.line(format!("{} is compatible with subject {subject}", file.name))?;
        } else {
            reasons.iter().try_for_each(|reason| out.line(reason))?;
        }
        if is_compatible {
            return Ok(());
        }
        Err(Failure::faults(format!("{} is not compatible with subject {subject:?}", file.name))
            .remedy(level_advice(subject)))
    }

    async fn verdict(&self, client: &RegistryClient, file: &SchemaFile) -> Result<Verdict, Failure> {
        let subject = &self.name.subject;
        if let Some(version) = self.name.version {
            client.named_version(&self.name, false).await?;
            let verdict = client.check_against(subject, Some(version), &file.body).await;
            return verdict.map_err(|error| refusal(error, file, subject));
        }
        // Registries differ in their answer for a subject without versions, and its name may be a typo.
        match client.call::<Vec<i32>>(Request::get(&["subjects", subject, "versions"])).await {
            Err(error) if error.code() == Some(code::NO_SUBJECT) => {
                let failure = client.explain(subject, error).await;
                say(failure.also("Any valid schema can be its first version.").to_string());
            }
            result => drop(result?),
        }
        client.check(subject, &file.body).await.map_err(|error| refusal(error, file, subject))
    }
}

fn level_advice(subject: &str) -> String {
    format!(
        "Use `ottla schema compatibility {}` to view or change the compatibility level.",
        last_argument(subject)
    )
}

fn refusal(error: RegistryError, file: &SchemaFile, subject: &str) -> Failure {
    match error.code() {
        Some(code::INCOMPATIBLE) => Failure::from(error).within(&file.name).remedy(level_advice(subject)),
        Some(code::INVALID_SCHEMA) => {
            Failure::from(error).within(&format!("{} as {}", file.name, file.body.type_name()))
        }
        _ => error.into(),
    }
}
