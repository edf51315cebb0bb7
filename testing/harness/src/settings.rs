//! `cargo xtask settings`: Kafka's table of broker keys, and what Kafka and Ottla do with each key.

use crate::launch::{Node, Program, kafka};
use crate::{files, process};
use ottla_conformance::settings::{Answers, Case, cases};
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
    let kafka = answers(&Program::Kafka, &cases)?;
    keep(options, ANSWERS, &kafka.table())?;
    answers(&Program::ottla(None)?, &cases)?.check(&kafka, &read("e2e/settings/differences.tsv")?)?;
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
    process::output(&mut command, Duration::from_secs(300))
}

/// Both brokers read the settings from a properties file.
fn answers(program: &Program, cases: &[Case]) -> Result<Answers, String> {
    Answers::of_broker(cases, |settings| {
        let folder = files::fresh_folder("settings")?;
        let file = folder.join("ottla.properties");
        let mut node = Node::new(program.clone(), folder)?;
        match program {
            Program::Kafka => node.set(settings),
            Program::Ottla(_) => {
                let lines: Vec<String> =
                    settings.iter().map(|(key, value)| format!("{key}={value}")).collect();
                files::write(&file, lines.join("\n"))?;
                node.flags.push(format!("--config={}", file.display()));
            }
        }
        node.start()?;
        let address = node.address();
        Ok((node, address))
    })
}

fn keep(options: &Options, path: &str, text: &str) -> Result<(), String> {
    if read(path).is_ok_and(|committed| committed == text) {
        return Ok(());
    }
    if options.record {
        return files::write(&process::root().join(path), text);
    }
    Err(format!("{path} is not what Apache Kafka gives: run with --record, and see git diff"))
}

fn read(path: &str) -> Result<String, String> {
    files::read(&process::root().join(path))
}
