//! An exactly-once pipeline of a stock client (e2e/exactly-once.md), and a transaction that stays open.

use super::case::Case;
use super::requests::LIMIT;
use crate::program::Running;
use crate::{files, process};
use std::ops::Range;
use std::process::Command;

const INPUT: &str = "input";
const OUTPUT: &str = "output";
const GROUP: &str = "pipeline";
const UNCOMMITTED: &str = "never committed";

pub(super) fn prepare(case: &Case) -> Result<(), String> {
    case.client(&["topic", "create", INPUT, OUTPUT, "--partitions=3"]).map(drop)
}

fn program(case: &Case, verb: &str) -> Command {
    let mut command = Command::new(process::root().join("target/e2e/franz-go/eos"));
    command.args([verb, &case.deployment.nodes[0].address().to_string()]);
    command
}

/// It moves up to 20 records and their offsets in each transaction, and aborts one in ten.
pub(super) fn start_worker(case: &Case, seed: u32) -> Result<Running, String> {
    let mut command = program(case, "work");
    command.args([INPUT, OUTPUT, GROUP, "0", "static", &seed.to_string()]);
    Running::start(command, &case.folder, &format!("worker-{seed}"), |_| {})
}

pub(super) fn send(case: &Case, numbers: Range<usize>) -> Result<(), String> {
    let file = case.folder.join("input.txt");
    files::write(&file, String::from_iter(numbers.map(|number| format!("{number}:v{number}\n"))))?;
    case.client(&["produce", INPUT, "-K:", "--file", &file.display().to_string()]).map(drop)
}

pub(super) fn count_output(case: &Case) -> Result<usize, String> {
    Ok(case.client(&["consume", OUTPUT, "--exit-at-end"])?.lines().count())
}

/// Returns when the transaction has a record in the input. The worker cannot read beyond it in that partition.
pub(super) fn open_transaction(case: &Case) -> Result<Running, String> {
    let mut command = Command::new(&case.binary);
    command.args(["produce", INPUT, "--transactional-id=unfinished", "--transaction-timeout=15m", "-b"]);
    command.arg(case.deployment.nodes[0].address().to_string());
    let mut producer = Running::start(command, &case.folder, "unfinished", |_| {})?;
    producer.say(UNCOMMITTED)?;
    process::wait_until(LIMIT, "a record of the open transaction", || {
        let words = ["consume", INPUT, "--exit-at-end", "--isolation=read_uncommitted"];
        Ok(case.client(&words)?.contains(UNCOMMITTED))
    })?;
    Ok(producer)
}

/// The committed input as lines `PARTITION OFFSET VALUE`, sorted.
pub(super) fn input(case: &Case) -> Result<Vec<String>, String> {
    let text = case.client(&["consume", INPUT, "--exit-at-end", r"--format=%p %o %s\n"])?;
    if text.contains(UNCOMMITTED) {
        return Err("the open transaction was committed".to_owned());
    }
    Ok(sorted(text.lines()))
}

/// Waits until the worker has moved as many records as the input has. The output must then have each of them once.
pub(super) fn expect_exactly_once(case: &Case, mut worker: Running) -> Result<(), String> {
    let input = input(case)?;
    process::wait_until(3 * LIMIT, "the output", || Ok(count_output(case)? >= input.len()))?;
    worker.finish(LIMIT)?;
    let text = case.client(&["consume", OUTPUT, "--exit-at-end"])?;
    // The last word names the attempt.
    let output = sorted(text.lines().map(|line| line.rsplit_once(' ').map_or(line, |(source, _)| source)));
    if output == input {
        return Ok(());
    }
    let first = input.iter().zip(&output).find(|(input, output)| input != output);
    Err(format!(
        "{} input records have {} outputs; the first difference is {first:?}",
        input.len(),
        output.len()
    ))
}

fn sorted<'a>(lines: impl Iterator<Item = &'a str>) -> Vec<String> {
    let mut lines = Vec::from_iter(lines.map(str::to_owned));
    lines.sort();
    lines
}
