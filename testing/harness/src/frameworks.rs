//! `cargo xtask frameworks`: frameworks with their default error handling copy a topic exactly once, while nodes crash
//! and pause. e2e/frameworks/README.md describes the check.

mod all_nodes;
mod brokers;
mod connection;
mod doctor;
mod error_lines;
mod input;
mod metrics;
mod one_node;
mod outcome;
mod pipeline;
mod programs;
mod run;
mod topics;

use crate::launch::ottla;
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
}

impl Scenario {
    fn name(self) -> &'static str {
        match self {
            Scenario::Cluster => "cluster",
            Scenario::Disk => "disk",
            Scenario::AllNodes => "all-nodes",
        }
    }
}

pub(crate) fn run(options: &Options) -> Result<(), String> {
    ottla::build()?;
    let mut run = Run::start(options)?;
    let result = match options.scenario {
        Scenario::Cluster | Scenario::Disk => one_node::check(&mut run, options.rounds),
        Scenario::AllNodes => all_nodes::check(&mut run, options.rounds),
    };
    let result = result.map_err(|why| format!("{why}; see {}", run.brokers.folder().display()));
    run.stop();
    result
}
