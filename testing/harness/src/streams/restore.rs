//! `--restore`: the broker keeps a history, and its folder is replaced by the state of an earlier instant.

use crate::launch::{Node, Program};
use crate::{files, process};
use serde::Deserialize;
use std::ops::Range;
use std::path::Path;
use std::process::Command;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

const LIMIT: Duration = Duration::from_secs(300);
/// How many instants are tried to find one with an open transaction.
const MAX_ATTEMPTS: usize = 50;

/// The output of `ottla restore --until`.
#[derive(Deserialize)]
struct Outcome {
    until: String,
    aborted_transactions: Vec<String>,
}

/// Milliseconds since 1970.
pub(super) fn now() -> u128 {
    SystemTime::now().duration_since(UNIX_EPOCH).map_or(0, |time| time.as_millis())
}

pub(super) fn keep_history(node: &mut Node) -> Result<(), String> {
    node.set([("ottla.history.ms", "10m")]);
    node.start()
}

/// Restores the running node to a random one of these times at which a transaction was open.
pub(super) fn copy(
    node: &Node,
    times: Range<u128>,
    random: &mut fastrand::Rng,
    to: &Path,
) -> Result<(), String> {
    let Program::Ottla(binary) = &node.program else { return Err("only Ottla has a history".to_owned()) };
    for _ in 0..MAX_ATTEMPTS {
        files::remove_folder(to)?;
        let mut command = Command::new(binary);
        command.arg("restore").arg(node.data()).arg(to);
        command.args(["-o", "json", "--until", &format!("@{}", random.u128(times.start..=times.end))]);
        let Outcome { until, aborted_transactions } =
            serde_json::from_str(&process::output(&mut command, LIMIT)?)
                .map_err(|error| error.to_string())?;
        if !aborted_transactions.is_empty() {
            println!("streams: restored to {until}; aborted transactions: {}", aborted_transactions.len());
            return Ok(());
        }
    }
    Err(format!("no transaction was open at {MAX_ATTEMPTS} instants"))
}

pub(super) fn serve_copy(node: &mut Node, copy: &Path) -> Result<(), String> {
    node.kill();
    files::remove_folder(&node.data())?;
    std::fs::rename(copy, node.data()).map_err(|error| format!("cannot move {}: {error}", copy.display()))?;
    node.start()
}
