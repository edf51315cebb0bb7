//! `cargo xtask torn`: librdkafka aborts a transaction whose batch has no response, and commits the next one
//! (docs/guide/exactly-once-limits.md).

use crate::e2e::{broker, clients};
use crate::process;
use clap::Args;
use std::path::PathBuf;

const CLIENT: &str = "confluent-kafka";
/// The exit status of the program if a transaction was torn.
const TORN: i32 = 3;

/// What to run.
#[derive(Args)]
pub struct Options {
    /// The broker under test: ottla or kafka; may be given more than once. Only Kafka may tear a transaction.
    #[arg(long, default_values = ["kafka", "ottla"], value_parser = ["ottla", "kafka"])]
    against: Vec<String>,
    /// The binary of Ottla to run as the broker [default: a release build of this tree]
    #[arg(long)]
    binary: Option<PathBuf>,
}

/// Plays the cases to each broker, and prints what a consumer reads.
pub(crate) fn run(options: &Options) -> Result<(), String> {
    clients::prepare(CLIENT)?;
    let python = process::root().join("target/e2e").join(CLIENT).join("venv/bin/python");
    for against in &options.against {
        let broker = broker::start(against, options.binary.clone())?;
        println!("{}", broker.title);
        let status = process::command(&process::root().join("e2e/clients").join(CLIENT), &[&python])?
            .arg("torn.py")
            .arg(broker.address.port().to_string())
            .status()
            .map_err(|error| format!("cannot run {}: {error}", python.display()))?;
        match status.code() {
            Some(0) => {}
            Some(TORN) if against == "kafka" => {}
            Some(TORN) => return Err("a transaction was torn".to_owned()),
            _ => return Err(format!("the client failed: {status}")),
        }
    }
    Ok(())
}
