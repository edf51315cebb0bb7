//! `ottla schema`: the subjects and schemas of a schema registry.

mod delete;
mod diff;
pub(crate) mod file;
mod list;
mod register;
mod settings;
mod show;

use crate::connection::Connect;
use crate::failure::Failure;
use crate::output::out::Out;
use crate::registry::locator::{Need, RegistryFlags};
use clap::{Args, Subcommand};

/// List, show, register, check, compare and delete schemas in a schema registry.
///
/// Works with any registry that implements Confluent's REST API. By convention, a topic's values use the subject
/// TOPIC-value and its keys use TOPIC-key. A VERSION is a number or latest.
#[derive(Args)]
pub(crate) struct SchemaCommand {
    #[command(flatten)]
    registry: RegistryFlags,
    #[command(flatten)]
    connect: Connect,
    #[command(subcommand)]
    command: Command,
}

#[derive(Subcommand)]
enum Command {
    #[command(visible_alias = "ls")]
    List(list::List),
    #[command(visible_alias = "describe")]
    Show(show::Show),
    Register(register::Register),
    Check(register::Check),
    Diff(diff::Diff),
    Delete(delete::Delete),
    Compatibility(settings::CompatibilityCommand),
    Mode(settings::ModeCommand),
}

impl SchemaCommand {
    pub(crate) async fn run(self, out: &mut Out) -> Result<(), Failure> {
        let client = self.registry.locator(&self.connect.access()?)?.connect(Need::Required).await?;
        let json = self.connect.is_json();
        match self.command {
            Command::List(list) => list.run(&client, json, out).await,
            Command::Show(show) => show.run(&client, json, out).await,
            Command::Register(register) => register.run(&client, json, out).await,
            Command::Check(check) => check.run(&client, json, out).await,
            Command::Diff(diff) => diff.run(&client, json, out).await,
            Command::Delete(delete) => delete.run(&client, json, out).await,
            Command::Compatibility(compatibility) => compatibility.run(&client, json, out).await,
            Command::Mode(mode) => mode.run(&client, json, out).await,
        }
    }
}
