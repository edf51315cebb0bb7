//! Asks `ottla doctor` which producers its findings name.

use super::LIMIT;
use super::brokers::Brokers;
use super::programs::Program;
use crate::launch::ottla;
use crate::{files, process};
use serde_json::Value;
use std::collections::BTreeSet;
use std::io::Write;
use std::process::Command;
use std::thread::sleep;
use std::time::{Duration, Instant};

/// The doctor may first watch what a consumer does after a refused commit.
const FINDING_LIMIT: Duration = Duration::from_secs(30);
const RETRY_PAUSE: Duration = Duration::from_secs(1);

/// Waits until a finding of any severity names each of these transactional ids. Appends the findings to doctor.jsonl.
pub(super) fn await_findings(brokers: &Brokers, ids: &BTreeSet<&str>) -> Result<(), String> {
    let begun = Instant::now();
    loop {
        let findings = findings(brokers)?;
        let is_named = |id: &&str| findings.iter().any(|finding| finding["transactional_id"] == **id);
        let unnamed: Vec<&str> = ids.iter().copied().filter(|id| !is_named(id)).collect();
        if unnamed.is_empty() {
            return save(brokers, &findings);
        }
        if begun.elapsed() > FINDING_LIMIT {
            save(brokers, &findings)?;
            return Err(format!(
                "the doctor does not name {}, whose commits were refused",
                unnamed.join(", ")
            ));
        }
        sleep(RETRY_PAUSE);
    }
}

/// Fails unless a warning names a producer of the program.
pub(super) fn check_warns_of(brokers: &Brokers, program: &Program) -> Result<(), String> {
    let findings = findings(brokers)?;
    save(brokers, &findings)?;
    let mut warnings = findings.iter().filter(|finding| finding["severity"] == "warning");
    match warnings.any(|finding| finding["transactional_id"].as_str().is_some_and(|id| program.owns(id))) {
        true => Ok(()),
        false => Err(format!("{} hangs, and the doctor does not name it", program.name)),
    }
}

fn findings(brokers: &Brokers) -> Result<Vec<Value>, String> {
    let console = brokers.console(brokers.leader()?).to_string();
    let mut command = Command::new(ottla::binary());
    command.args(["doctor", "-o", "json", "--http", &console, "-b", &brokers.bootstrap()]);
    // The exit status is 1 if there is a warning.
    let output = process::capture(&mut command, LIMIT)?;
    let page: Value = serde_json::from_str(&output.stdout).unwrap_or_default();
    page["findings"].as_array().cloned().ok_or_else(|| format!("the doctor has failed: {}", output.stderr))
}

fn save(brokers: &Brokers, findings: &[Value]) -> Result<(), String> {
    let mut file = files::append(&brokers.folder().join("doctor.jsonl"))?;
    let written = findings.iter().try_for_each(|finding| writeln!(file, "{finding}"));
    written.map_err(|error| format!("cannot save the findings: {error}"))
}
