//! `ottla schema compatibility` and `ottla schema mode`: the settings of a subject, or the defaults of the registry.

use crate::failure::Failure;
use crate::output::out::Out;
use crate::registry::client::{RegistryClient, Request};
use crate::registry::subject::subject;
use clap::Args;
use clap::builder::PossibleValuesParser;
use ottla_types::registry::{Compatibility, Mode};
use reqwest::Method;
use serde::de::IgnoredAny;
use serde_json::{Value, json};

/// Show or change the compatibility level that new versions must meet.
///
/// With BACKWARD, the new version must be able to read data written with the latest one. With FORWARD, the latest
/// version must be able to read data written with the new one. FULL requires both. The _TRANSITIVE levels check against
/// all versions.
#[derive(Args)]
pub(super) struct CompatibilityCommand {
    #[command(flatten)]
    target: Target,
    /// Set the level.
    #[arg(long, value_name = "LEVEL", ignore_case = true, conflicts_with = "delete")]
    #[arg(value_parser = PossibleValuesParser::new(Compatibility::ALL.iter().map(|level| level.name())))]
    set: Option<String>,
}

/// Show or change the mode, which determines what changes the registry accepts.
///
/// READONLY rejects all changes. IMPORT accepts schemas with explicit ids and skips compatibility checks.
#[derive(Args)]
pub(super) struct ModeCommand {
    #[command(flatten)]
    target: Target,
    /// Set the mode.
    #[arg(long, value_name = "MODE", ignore_case = true, conflicts_with = "delete")]
    #[arg(value_parser = PossibleValuesParser::new(Mode::ALL.iter().map(|mode| mode.name())))]
    set: Option<String>,
    /// Switch to IMPORT even if schemas already exist.
    #[arg(long, requires = "set")]
    force: bool,
}

#[derive(Args)]
struct Target {
    /// The subject, which does not have to exist yet. Omit it to use the default for all subjects.
    #[arg(value_parser = subject)]
    subject: Option<String>,
    /// Remove the subject's own setting, so that the default applies.
    #[arg(long, requires = "subject")]
    delete: bool,
}

/// The names of a setting in the REST API.
struct Setting {
    route: &'static str,
    /// Its field in a request, and in the output of the command.
    name: &'static str,
    /// Its field in the answer to GET.
    answer: &'static str,
}

const COMPATIBILITY: Setting =
    Setting { route: "config", name: "compatibility", answer: "compatibilityLevel" };
const MODE: Setting = Setting { route: "mode", name: "mode", answer: "mode" };

impl CompatibilityCommand {
    pub(super) async fn run(self, client: &RegistryClient, json: bool, out: &mut Out) -> Result<(), Failure> {
        self.target.change(client, &COMPATIBILITY, self.set.as_deref(), false).await?;
        self.target.show(client, &COMPATIBILITY, json, out).await
    }
}

impl ModeCommand {
    pub(super) async fn run(self, client: &RegistryClient, json: bool, out: &mut Out) -> Result<(), Failure> {
        self.target.change(client, &MODE, self.set.as_deref(), self.force).await?;
        self.target.show(client, &MODE, json, out).await
    }
}

impl Target {
    fn request(&self, method: Method, setting: &Setting) -> Request {
        let path: Vec<&str> = [setting.route].into_iter().chain(self.subject.as_deref()).collect();
        Request::new(method, &path)
    }

    async fn change(
        &self,
        client: &RegistryClient,
        setting: &Setting,
        value: Option<&str>,
        force: bool,
    ) -> Result<(), Failure> {
        let request = match value {
            Some(value) => {
                self.request(Method::PUT, setting).body(&json!({ setting.name: value.to_uppercase() }))
            }
            None if self.delete => self.request(Method::DELETE, setting),
            None => return Ok(()),
        };
        match client.call::<IgnoredAny>(request.flag("force", force)).await {
            Err(error) if !(self.delete && error.is_not_found()) => Err(error.into()),
            _ => Ok(()),
        }
    }

    async fn show(
        &self,
        client: &RegistryClient,
        setting: &Setting,
        json: bool,
        out: &mut Out,
    ) -> Result<(), Failure> {
        let get = async |request: Request| match client.call::<Value>(request).await {
            Ok(answer) => Ok(answer[setting.answer].as_str().map(str::to_owned)),
            Err(error) if error.is_not_found() => Ok(None),
            Err(error) => Err(error),
        };
        let mut value = get(self.request(Method::GET, setting)).await?;
        let source = if value.is_some() && self.subject.is_some() { "subject" } else { "default" };
        // The first of these also finds the default of a context. Older registries need the second.
        for request in
            [self.request(Method::GET, setting).flag("defaultToGlobal", true), Request::get(&[setting.route])]
        {
            if value.is_none() {
                value = get(request).await?;
            }
        }
        let value = value.ok_or_else(|| {
            Failure::new(format!("the schema registry does not report its {}", setting.name))
        })?;
        let object = json!({ "subject": self.subject, setting.name: value, "source": source });
        Ok(if json {
            out.json(&object)
        } else {
            out.objects(false, &["subject", setting.name, "source"], &[object])
        }?)
    }
}
