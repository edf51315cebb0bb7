//! `cargo xtask import`: imports from Apache Kafka, and lets stock clients compare the copy with its source. The cases
//! are in e2e/ecosystem/imports.

use crate::{launch, process};
use std::os::unix::process::CommandExt;
use std::process::Command;

const CASES: [&str; 6] = ["guide", "records", "cluster", "applications", "running", "old"];

/// What to check.
#[derive(clap::Args)]
pub struct Options {
    /// The cases [default: all]
    #[arg(value_parser = CASES)]
    cases: Vec<String>,
    /// Determines the records, the transactions and the delays of kills [default: a random one]
    #[arg(long)]
    seed: Option<u32>,
}

/// Replaces this process by the runner of the ecosystem checks, which ends its brokers when it receives a signal.
pub(crate) fn run(options: &Options) -> Result<(), String> {
    let is_selected = |case: &&str| options.cases.is_empty() || options.cases.iter().any(|name| name == case);
    let mut command = Command::new(process::root().join(".ci/ecosystem"));
    command.arg("--binary").arg(launch::ottla::build()?);
    command.args(options.seed.map(|seed| format!("--seed={seed}")));
    command.args(CASES.into_iter().filter(is_selected).map(|case| format!("import-{case}")));
    let error = command.exec();
    Err(format!("cannot start {command:?}: {error}"))
}
