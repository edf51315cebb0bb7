//! `ottla export`: takes data and definitions out of a running cluster.

mod kafka;

use crate::declarations::write::ExportYaml;
use crate::failure::Failure;
use crate::output::out::Out;
use clap::{Args, Subcommand};

/// Copy a running cluster to Apache Kafka, or write its definitions to a file.
#[derive(Args)]
pub(crate) struct Export {
    #[command(subcommand)]
    command: Command,
}

#[derive(Subcommand)]
enum Command {
    Kafka(kafka::ExportKafka),
    Yaml(ExportYaml),
}

impl Export {
    pub(crate) async fn run(self, out: &mut Out) -> Result<(), Failure> {
        match self.command {
            Command::Kafka(command) => command.run(out).await,
            Command::Yaml(command) => command.run(out).await,
        }
    }
}
