//! `cargo xtask faults`: the faults of crates/ottla/tests/faults against the release build, those too that need strace,
//! a loop device, root, or many file descriptors. docs/internals/reliability.md says which line of the fault matrix
//! each belongs to.

use crate::{launch, process};
use clap::Args;

/// Which faults.
#[derive(Args)]
pub struct Options {
    /// Only the tests of this module, such as `memory`, or one test, as `MODULE::NAME`.
    only: Option<String>,
}

/// Installs what is needed and runs the tests with all they print.
pub(crate) fn run(options: &Options) -> Result<(), String> {
    process::install_package("strace")?;
    let root = process::root();
    let binary = launch::ottla::build()?;
    let test = "ulimit -n 20000 && exec cargo test --quiet --workspace --test ottla_tests -- --include-ignored --nocapture --test-threads 1";
    let only = format!("faults::{}", options.only.as_deref().unwrap_or_default());
    let binary = format!("OTTLA_BINARY={}", binary.display());
    let script = format!("{test} \"$0\"");
    process::run(&root, &["env", &binary, "sh", "-c", &script, &only])
}
