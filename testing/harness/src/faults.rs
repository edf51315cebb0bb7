//! `cargo xtask faults`: the faults of crates/ottla/tests/faults against the release build, those too that need strace,
//! a loop device, root, or many file descriptors. docs/internals/reliability.md says which line of the fault matrix
//! each belongs to.

use crate::{launch, machine, process};
use clap::Args;
use serde_json::Value;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::Duration;

/// The modules that need more than file descriptors, each with its requirement in .ci/require.
const REQUIREMENTS: [(&str, &str); 3] =
    [("full", "loop-device"), ("peers", "network-namespace"), ("syscalls", "ptrace")];

/// Which faults.
#[derive(Args)]
pub struct Options {
    /// Only the tests of this module, such as `memory`, or one test, as `MODULE::NAME`.
    only: Option<String>,
    /// Leave this module out; may be given more than once.
    #[arg(long, value_name = "MODULE")]
    skip: Vec<String>,
}

/// Installs what is needed and runs the tests with all they print.
pub(crate) fn run(options: &Options) -> Result<(), String> {
    let program = build_tests()?;
    let tests = select_tests(&program, options)?;
    let is_used = |module| tests.iter().any(|test| is_in_module(test, module));
    let mut requirements = vec!["file-descriptors"];
    requirements.extend(REQUIREMENTS.iter().filter(|(module, _)| is_used(module)).map(|(_, name)| name));
    machine::require(&requirements)?;

    let binary = std::path::absolute(launch::ottla::build()?).map_err(|error| error.to_string())?;
    let variable = format!("OTTLA_BINARY={}", binary.display());
    let program = program.to_string_lossy();
    let mut words = vec!["env", &variable, "sh", "-c", r#"ulimit -n 20000 && exec "$0" "$@""#, &program];
    words.extend(["--include-ignored", "--nocapture", "--test-threads=1", "--exact"]);
    words.extend(tests.iter().map(String::as_str));
    process::run(&process::root().join("crates/ottla"), &words)
}

/// Returns the binary of Ottla's integration tests. With `--test`, Cargo would compile most dependencies again and
/// replace target/debug/ottla, so this builds the same targets as `cargo test --workspace`.
fn build_tests() -> Result<PathBuf, String> {
    let mut cargo = Command::new("cargo");
    cargo.args(["test", "--quiet", "--locked", "--workspace", "--no-run"]);
    cargo
        .arg("--message-format=json-render-diagnostics")
        .current_dir(process::root())
        .stderr(Stdio::inherit());
    let output = cargo.output().map_err(|error| format!("cannot run cargo: {error}"))?;
    if !output.status.success() {
        return Err("the tests do not compile".to_owned());
    }
    String::from_utf8_lossy(&output.stdout)
        .lines()
        .filter_map(|line| serde_json::from_str::<Value>(line).ok())
        .filter(|message| message["target"]["name"] == "ottla_tests")
        .find_map(|message| message["executable"].as_str().map(PathBuf::from))
        .ok_or_else(|| "Cargo has built no test named ottla_tests".to_owned())
}

/// Returns the full names of the tests to run. The test harness would pass if a filter matched nothing.
fn select_tests(program: &Path, options: &Options) -> Result<Vec<String>, String> {
    let listing = process::output(Command::new(program).arg("--list"), Duration::from_secs(60))?;
    let prefix = format!("faults::{}", options.only.as_deref().unwrap_or_default());
    let tests: Vec<String> = listing
        .lines()
        .filter_map(|line| line.strip_suffix(": test"))
        .filter(|test| test.starts_with(&prefix))
        .filter(|test| !options.skip.iter().any(|module| is_in_module(test, module)))
        .map(str::to_owned)
        .collect();
    if tests.is_empty() { Err(format!("no selected test begins with {prefix}")) } else { Ok(tests) }
}

fn is_in_module(test: &str, module: &str) -> bool {
    test.starts_with(&format!("faults::{module}::"))
}
