//! `ottla import`: the ways to fill a new folder or bucket with existing data, at the same offsets.

mod folder;
mod kafka;

use crate::failure::Failure;
use crate::output::out::Out;

/// Copy a Kafka cluster, or a single broker's data directory, preserving offsets.
#[derive(clap::Args)]
pub(crate) struct Import {
    #[command(subcommand)]
    source: ImportSource,
}

#[derive(clap::Subcommand)]
enum ImportSource {
    Kafka(Box<kafka::ImportKafka>),
    Folder(folder::ImportFolder),
}

impl Import {
    pub(crate) async fn run(self, out: &mut Out) -> Result<(), Failure> {
        match self.source {
            ImportSource::Kafka(command) => command.run(out).await,
            ImportSource::Folder(command) => command.run(out),
        }
    }
}
