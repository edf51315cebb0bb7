//! `cargo xtask false-alarms`: offers the search of [`false_alarms`] to the ecosystem checks, and runs its positive
//! control.

use crate::e2e::clients;
use crate::eos::broker::Broker;
use crate::{false_alarms, files, launch, process};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

const LIMIT: Duration = Duration::from_secs(120);
/// The code of the warning that e2e/doctor/provoke_warning.py causes.
const CODE: &str = "shared-transactional-id";

/// What to do.
#[derive(clap::Subcommand)]
pub enum Action {
    /// Print the warnings about applications in these logs of Ottla.
    Search {
        /// The log files.
        logs: Vec<PathBuf>,
    },
    /// Provoke a warning in brokers that start as in `eos`, `streams` and the ecosystem checks, and require the search
    /// to find it.
    Control,
}

pub(crate) fn run(action: &Action) -> Result<(), String> {
    match action {
        Action::Search { logs } => {
            false_alarms::find_in_logs(logs)?.iter().for_each(|warning| println!("{warning}"));
            Ok(())
        }
        Action::Control => {
            let binary = launch::ottla::build()?;
            control_kill_tests(&binary)?;
            let runner = process::root().join(".ci/ecosystem");
            let words =
                [runner.as_os_str(), "--binary".as_ref(), binary.as_os_str(), "false-alarms".as_ref()];
            process::run(Path::new("."), &words)
        }
    }
}

fn control_kill_tests(binary: &Path) -> Result<(), String> {
    clients::prepare("confluent-kafka")?;
    let folder = files::fresh_folder("false-alarms/control")?;
    let broker = Broker::start("ottla", Some(binary.to_owned()), &folder)?;
    if let Some(warning) = false_alarms::find(&folder)?.first() {
        return Err(format!("the search finds a warning before any client has connected: {warning}"));
    }
    let root = process::root();
    let mut python = Command::new(root.join("target/e2e/confluent-kafka/venv/bin/python"));
    process::output(python.arg(root.join("e2e/doctor/provoke_warning.py")).arg(broker.bootstrap()), LIMIT)?;
    let is_found = || Ok(false_alarms::find(&folder)?.iter().any(|warning| warning.contains(CODE)));
    process::wait_until(LIMIT, &format!("the search finds {CODE} below {}", folder.display()), is_found)?;
    println!("the search of the kill tests finds a real warning");
    Ok(())
}
