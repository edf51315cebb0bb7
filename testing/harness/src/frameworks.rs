//! `cargo xtask frameworks`: frameworks with their default error handling copy a topic exactly once, while nodes crash,
//! pause and are recovered. e2e/frameworks/README.md describes the check.

mod all_nodes;
mod brokers;
mod connection;
mod doctor;
mod input;
mod metrics;
mod one_node;
mod outcome;
mod pipeline;
mod programs;
mod recovery;
mod run;
mod topics;

use crate::launch::ottla;
use crate::recoveries::RecoveryKind;
use run::Run;
use std::time::Duration;

/// The longest wait for the brokers.
const LIMIT: Duration = Duration::from_secs(60);

/// What to run.
#[derive(clap::Args)]
pub struct Options {
    /// Which nodes fail.
    scenario: Scenario,
    /// The programs that run side by side, such as `quarkus` or `spring-3-record`. `spring-3` selects all its modes
    /// [default: all]
    #[arg(long, value_delimiter = ',')]
    programs: Vec<String>,
    /// The group protocol. Only the programs that have it run.
    #[arg(long, value_enum, default_value_t = Protocol::Classic)]
    protocol: Protocol,
    /// The way to recover, in the scenario `recovery`.
    #[arg(long, value_enum, default_value_t = RecoveryKind::Backup)]
    kind: RecoveryKind,
    /// The situations of that scenario, each of which gets a run of its own.
    #[arg(long, value_enum, value_delimiter = ',', default_value = "idle,busy")]
    situations: Vec<recovery::Situation>,
    /// How often each fault occurs.
    #[arg(long, default_value_t = 1, value_parser = clap::value_parser!(u32).range(1..))]
    rounds: u32,
    /// Leave early acknowledgements off, to see what a framework does without them.
    #[arg(long)]
    no_early_acks: bool,
    /// A program hangs if it has input but commits nothing for this time.
    #[arg(long, default_value_t = 90)]
    hang_seconds: u64,
}

#[derive(Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
enum Scenario {
    /// The leader or a replica of three nodes on a bucket crashes or pauses
    Cluster,
    /// A single broker on a disk crashes or pauses
    Disk,
    /// Three nodes on a bucket crash together
    AllNodes,
    /// A single broker goes back to an earlier copy, with default settings
    Recovery,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
enum Protocol {
    Classic,
    /// That of KIP-848, and for Kafka Streams that of KIP-1071
    Consumer,
}

impl Options {
    /// Where the logs of a run go, below `target`.
    fn folder(&self) -> String {
        let scenario = match self.scenario {
            Scenario::Cluster => "cluster".to_owned(),
            Scenario::Disk => "disk".to_owned(),
            Scenario::AllNodes => "all-nodes".to_owned(),
            Scenario::Recovery => format!("recovery-{:?}", self.kind),
        };
        format!("frameworks/{scenario}-{:?}", self.protocol).to_lowercase()
    }
}

pub(crate) fn run(options: &Options) -> Result<(), String> {
    ottla::build()?;
    match options.scenario {
        Scenario::Cluster | Scenario::Disk => with_run(options, |run| one_node::check(run, options.rounds)),
        Scenario::AllNodes => with_run(options, |run| all_nodes::check(run, options.rounds)),
        Scenario::Recovery => options.situations.iter().try_for_each(|situation| {
            println!("{situation:?}");
            with_run(options, |run| recovery::check(run, options.kind, *situation))
        }),
    }
}

fn with_run(options: &Options, check: impl FnOnce(&mut Run) -> Result<(), String>) -> Result<(), String> {
    let mut run = Run::new(options)?;
    let result = check(&mut run).map_err(|why| format!("{why}; see {}", run.brokers.folder().display()));
    run.stop();
    result
}
