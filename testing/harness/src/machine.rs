//! What a driver needs from the machine and cannot install, such as root or a loop device.

use crate::process;
use std::process::Command;

/// The exit status that the step runner records as "could not run".
const CANNOT_RUN: i32 = 77;

/// Checks requirements by their names in .ci/require. If one is not met, this process exits with [`CANNOT_RUN`] and
/// runs no destructors, so a driver calls this before it starts any server.
pub(crate) fn require(names: &[&str]) -> Result<(), String> {
    let mut command = Command::new(process::root().join(".ci/require"));
    let status = command.args(names).status().map_err(|error| format!("cannot run {command:?}: {error}"))?;
    match status.code() {
        Some(0) => Ok(()),
        Some(CANNOT_RUN) => std::process::exit(CANNOT_RUN),
        _ => Err(format!("{command:?} ended with {status}")),
    }
}
