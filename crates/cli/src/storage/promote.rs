//! `ottla promote`: the operator's word that a copy replaces its original.

use crate::failure::Failure;
use crate::output::out::{Out, OutputFlags};
use ottla_store::DiskMedium;
use serde_json::json;
use std::path::PathBuf;

/// Declare that a copy of a data directory replaces the original, which must not run again.
///
/// The next broker on the directory takes over the original's archive and its outboxes, except those that are already
/// held and need `ottla outbox resume`. Unless you add --moved, it also aborts open transactions and makes groups
/// rejoin, because clients may remember writes that the copy lacks. Use this command after you have rolled a directory
/// back to a file system snapshot, too.
#[derive(clap::Args)]
pub(crate) struct Promote {
    /// A working copy from `ottla restore`, or a copy that another program has made. No broker may be using it.
    #[arg(value_name = "DIR")]
    folder: PathBuf,
    /// The original was stopped before it was copied, so nothing is missing, and clients continue where they were.
    #[arg(long)]
    moved: bool,
    #[command(flatten)]
    output: OutputFlags,
}

impl Promote {
    pub(crate) fn run(self, out: &mut Out) -> Result<(), Failure> {
        let folder = self.folder.display();
        if let Ok(false) = self.folder.join("identity").try_exists() {
            return Err(Failure::new(format!("{folder} is not an Ottla data directory")));
        }
        let promoted =
            DiskMedium::open(&self.folder).and_then(|medium| ottla_store::promote(&medium, self.moved));
        promoted.map_err(|error| Failure::new(error.to_string()))?;
        if self.output.is_json() {
            return Ok(out.json(&json!({ "folder": folder.to_string(), "moved": self.moved }))?);
        }
        let clients = match self.moved {
            true => "its clients continue where they were",
            false => "its next start aborts open transactions and makes groups rejoin",
        };
        Ok(out.line(format!("{folder} replaces its original; {clients}"))?)
    }
}
