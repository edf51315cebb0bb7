//! `cargo xtask client-faults`: provokes faults of stock clients on Ottla and on Apache Kafka. A fault is the client's
//! if it occurs on both, and on neither without the provocation. docs/internals/reliability.md explains each.

use crate::e2e::{broker, clients};
use crate::{process, streams};
use std::time::Duration;

const LIMIT: Duration = Duration::from_secs(600);

/// What to run.
#[derive(clap::Args)]
pub struct Options {
    /// The broker, as for `cargo xtask e2e`; may be given more than once.
    #[arg(long, default_values = ["ottla", "kafka"])]
    against: Vec<String>,
}

/// A program in e2e/client-faults, which prints one word.
struct Provocation {
    title: &'static str,
    command: Vec<String>,
    provoked: &'static str,
    control: &'static str,
}

fn prepare() -> Result<[Provocation; 5], String> {
    clients::prepare("confluent-kafka")?;
    streams::program::prepare()?;
    let python = "target/e2e/confluent-kafka/venv/bin/python -B e2e/client-faults";
    let java = "java -XX:TieredStopAtLevel=1 -Xmx256m -cp target/e2e/streams/jars/* e2e/client-faults";
    let words = |line: &str| line.split(' ').map(str::to_owned).collect();
    Ok([
        Provocation {
            title: "close() of librdkafka's share consumer",
            command: words(&format!("{python}/share_close.py")),
            provoked: "hangs",
            control: "returns",
        },
        Provocation {
            title: "transactions of librdkafka after an outage",
            command: words(&format!("{python}/outage.py")),
            provoked: "hang",
            control: "continue",
        },
        Provocation {
            title: "a new consumer of librdkafka after a lost connection",
            command: words(&format!("{python}/lost_metadata.py")),
            provoked: "waits",
            control: "reads",
        },
        Provocation {
            title: "Kafka Streams with a corrupted task",
            command: words(&format!("{java}/StreamsCorruption.java")),
            provoked: "loses",
            control: "keeps",
        },
        Provocation {
            title: "offsets of the Java producer after an abort",
            command: words(&format!("{java}/UnsentOffsets.java")),
            provoked: "hangs",
            control: "returns",
        },
    ])
}

/// Fails if a client behaves otherwise than described, also if a new version has mended its fault.
pub(crate) fn run(options: &Options) -> Result<(), String> {
    let provocations = prepare()?;
    let mut failed = 0;
    for against in &options.against {
        let broker = broker::start(against, None)?;
        for provocation in &provocations {
            for (mode, expected) in [("control", provocation.control), ("provoke", provocation.provoked)] {
                let mut command = process::command(&process::root(), &provocation.command)?;
                let output = process::capture(command.args([&broker.address.to_string(), mode]), LIMIT)?;
                println!("{}, {}, {mode}: {}", broker.title, provocation.title, output.stdout.trim());
                if output.stdout.trim() != expected {
                    eprintln!("{}\nexpected: {expected}", output.stderr);
                    failed += 1;
                }
            }
        }
    }
    if failed == 0 { Ok(()) } else { Err(format!("{failed} runs ended otherwise than expected")) }
}
