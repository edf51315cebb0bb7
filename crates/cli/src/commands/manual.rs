//! `ottla completions` and `ottla man`: both are generated from the table of commands.

use super::Arguments;
use crate::failure::Failure;
use crate::output::out::{Out, OutputFlags};
use clap::{Args, CommandFactory};
use clap_complete::Shell;
use serde_json::json;
use std::fs;
use std::path::PathBuf;

/// Print a shell completion script for commands and flags.
///
/// For bash, add `source <(ottla completions bash)` to ~/.bashrc.
#[derive(Args)]
pub(crate) struct Completions {
    /// The shell.
    shell: Shell,
}

/// Write a man page for every command to a directory.
#[derive(Args)]
pub(crate) struct Man {
    /// The directory, such as ~/.local/share/man/man1; created if it does not exist.
    #[arg(value_name = "DIR")]
    folder: PathBuf,
    #[command(flatten)]
    output: OutputFlags,
}

impl Completions {
    pub(super) fn run(self, out: &mut Out) -> Result<(), Failure> {
        // The generator panics if a write fails, so it writes to memory.
        let mut script = Vec::new();
        clap_complete::generate(self.shell, &mut Arguments::command(), "ottla", &mut script);
        Ok(out.raw(&script)?)
    }
}

impl Man {
    pub(super) fn run(self, out: &mut Out) -> Result<(), Failure> {
        let folder = self.folder.display().to_string();
        fs::create_dir_all(&self.folder)
            .and_then(|()| clap_mangen::generate_to(Arguments::command(), &self.folder))
            .map_err(|error| {
                Failure::new(format!("cannot write man pages to {folder}: {error}"))
                    .remedy("Specify a writable directory.")
            })?;
        match self.output.is_json() {
            true => Ok(out.json(&json!({ "folder": folder }))?),
            false => Ok(out.line(format!("man pages written to {folder}"))?),
        }
    }
}
