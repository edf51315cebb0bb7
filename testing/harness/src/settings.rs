//! `cargo xtask settings`: Kafka's table of broker keys, and what Kafka and Ottla do with each key.

use crate::e2e::broker;
use crate::launch::kafka;
use crate::process;
use ottla_conformance::settings::{Answers, Case, cases};
use std::fs;
use std::path::Path;
use std::process::Command;
use std::time::Duration;

const KEYS: &str = "crates/core/src/config/kafka_keys.tsv";
const ANSWERS: &str = "e2e/settings/kafka.tsv";

/// What to do with the answers of Apache Kafka.
#[derive(clap::Args)]
pub struct Options {
    /// Write Kafka's keys and answers, instead of checking that they are as committed.
    #[arg(long)]
    record: bool,
}

pub(crate) fn run(options: &Options) -> Result<(), String> {
    let keys = kafka_keys()?;
    keep(options, KEYS, &keys)?;
    let cases = cases(&keys, &read("e2e/settings/changes.tsv")?);
    let kafka = answers_of_kafka(&cases)?;
    keep(options, ANSWERS, &kafka.table())?;
    answers_of_ottla(&cases)?.check(&kafka, &read("e2e/settings/differences.tsv")?)?;
    println!(
        "{} keys: Ottla answers as Apache Kafka {}, or the difference is listed",
        cases.len(),
        kafka::VERSION
    );
    Ok(())
}

fn kafka_keys() -> Result<String, String> {
    let mut command = Command::new("java");
    command
        .arg("-cp")
        .arg(kafka::fetch()?.join("*"))
        .arg(process::root().join("e2e/settings/KafkaKeys.java"));
    let output = process::capture(&mut command, Duration::from_secs(300))?;
    if output.status.is_some_and(|status| status.success()) { Ok(output.stdout) } else { Err(output.stderr) }
}

fn answers_of_kafka(cases: &[Case]) -> Result<Answers, String> {
    Answers::of_broker(cases, |settings| {
        let (port, folder) = (process::free_port()?, kafka::fresh_folder("settings")?);
        let options = kafka::Options { port, advertised: port, listeners: Vec::new(), folder, settings };
        Ok((kafka::start(&options)?, process::local(port)))
    })
}

fn answers_of_ottla(cases: &[Case]) -> Result<Answers, String> {
    let binary = broker::build_ottla()?;
    Answers::of_broker(cases, |settings| {
        let (port, folder) = (process::free_port()?, kafka::fresh_folder("settings-ottla")?);
        let (file, log) = (folder.with_extension("properties"), folder.with_extension("log"));
        let lines: Vec<String> = settings.iter().map(|(key, value)| format!("{key}={value}")).collect();
        write(&file, &lines.join("\n"))?;
        let mut command = broker::ottla_with_defaults(&binary, port, port, &folder, &log)?;
        command.arg("--config").arg(file);
        Ok((broker::wait_until_ready(command, port, &log)?, process::local(port)))
    })
}

fn keep(options: &Options, path: &str, text: &str) -> Result<(), String> {
    if read(path).is_ok_and(|committed| committed == text) {
        return Ok(());
    }
    if options.record {
        return write(&process::root().join(path), text);
    }
    Err(format!("{path} is not what Apache Kafka gives: run with --record, and see git diff"))
}

fn read(path: &str) -> Result<String, String> {
    fs::read_to_string(process::root().join(path)).map_err(|error| format!("{path}: {error}"))
}

fn write(path: &Path, text: &str) -> Result<(), String> {
    fs::write(path, text).map_err(|error| format!("{}: {error}", path.display()))
}
