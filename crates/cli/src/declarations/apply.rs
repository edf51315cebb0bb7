//! `ottla apply`: shows how a cluster differs from the files, and makes it match them.

use super::diff::{Action, Diff, Kind};
use super::files::Declarations;
use super::plan::Plan;
use super::registry::Registry;
use super::target::Target;
use crate::connection::Connect;
use crate::failure::Failure;
use crate::output::out::{Out, counted};
use crate::output::terminal::{confirm, say};
use crate::registry::locator::{Need, RegistryFlags};
use clap::Args;
use serde_json::json;
use std::path::PathBuf;

/// Make the cluster match YAML files that declare topics, users, ACLs, quotas, schemas and outboxes.
///
/// It checks the files against the cluster, prints the differences, and then applies them. It removes only what --prune
/// names, and asks before any change that can delete records. `ottla export yaml` writes such a file.
#[derive(Args)]
pub(crate) struct Apply {
    /// A file, or a folder whose .yaml and .yml files are read, including those of its subfolders.
    #[arg(required = true, value_name = "PATH")]
    paths: Vec<PathBuf>,
    /// Only print the differences, and exit with status 3 if there are any.
    #[arg(long)]
    dry_run: bool,
    /// Comma-separated kinds of which everything that the files do not declare is removed.
    #[arg(long, value_enum, value_name = "KINDS", value_delimiter = ',')]
    prune: Vec<Kind>,
    /// Confirm the changes that can delete records, move keys or lock you out.
    #[arg(short, long)]
    yes: bool,
    #[command(flatten)]
    registry: RegistryFlags,
    #[command(flatten)]
    connect: Connect,
}

impl Apply {
    pub(crate) async fn run(self, out: &mut Out) -> Result<(), Failure> {
        let declarations = Declarations::read(&self.paths)?;
        // The wrong file, or only one of several, must not empty the cluster.
        if let Some(kind) =
            self.prune.iter().find(|kind| **kind != Kind::Configs && !declarations.sections.contains(kind))
        {
            return Err(Failure::new(format!("--prune names {kind}, but no file lists any"))
                .remedy(format!("To remove them all, add the line \"{kind}: []\".")));
        }
        let access = self.connect.access()?;
        let locator = self.registry.locator(&access)?;
        let target = Target::connect(access).await?;
        let needs_registry = !declarations.schemas.is_empty() || self.prune.contains(&Kind::Schemas);
        let registry = if needs_registry { Some(locator.connect(Need::Required).await?) } else { None };
        let mut diff = Diff::pruning(self.prune.iter().copied().collect());
        let plan =
            Plan::new(&target, registry.as_ref().map(Registry::Rest), &declarations, &mut diff).await?;
        self.print(&diff, out)?;
        if self.dry_run && !diff.changes.is_empty() {
            return Err(Failure::faults(format!(
                "the cluster differs from the files: {}",
                counted(diff.changes.len(), "change")
            )));
        }
        if !self.dry_run {
            self.confirm(&diff)?;
            plan.execute().await.map_err(|failure| {
                failure.also("Some changes may be done; the next run continues with the rest.")
            })?;
        }
        if self.connect.is_json() {
            return Ok(());
        }
        let [created, updated, deleted] =
            [Action::Create, Action::Update, Action::Delete].map(|action| diff.count(action));
        Ok(out.line(match diff.changes.is_empty() {
            true => "the cluster matches the files".to_owned(),
            false => format!("{created} created, {updated} updated, {deleted} deleted"),
        })?)
    }

    fn print(&self, diff: &Diff, out: &mut Out) -> Result<(), Failure> {
        if self.connect.is_json() {
            out.json(&json!({ "changes": diff.changes, "undeclared": diff.undeclared }))?;
        } else {
            diff.changes.iter().try_for_each(|change| out.line(change.to_string()))?;
        }
        out.flush()?;
        diff.notes.iter().for_each(say);
        if !diff.undeclared.is_empty() && !self.connect.is_json() {
            let counts =
                Vec::from_iter(diff.undeclared.iter().map(|(kind, count)| format!("{kind} ({count})")));
            say(format!(
                "kept without --prune, although the files do not declare them: {}",
                counts.join(", ")
            ));
        }
        Ok(())
    }

    fn confirm(&self, diff: &Diff) -> Result<(), Failure> {
        let dangerous = Vec::from_iter(diff.changes.iter().filter(|change| change.danger.is_some()));
        let Some(first) = dangerous.first().filter(|_| !self.yes) else { return Ok(()) };
        let what = match dangerous.len() {
            1 => format!("one change needs a confirmation: {first}"),
            count => format!("{count} changes need a confirmation, such as: {first}"),
        };
        if confirm(&what) {
            return Ok(());
        }
        Err(Failure::new(what).remedy("Nothing was changed. To confirm, add --yes."))
    }
}
