//! The chores of the repository, one file each: run as `cargo xtask NAME`.
//! It must not know how the broker works inside. The test drivers are in testing/harness, the benchmarks in bench.

use clap::{CommandFactory, FromArgMatches, Parser};
use grouped_help::{Group, group_subcommands};
use ottla_harness::process;
use std::process::ExitCode;

mod apis;
#[path = "../../crates/cli/src/commands/grouped_help.rs"]
mod grouped_help;
mod rules;
mod schemas;

/// The commands by task, as the help lists them.
const GROUPS: &[Group] = &[
    ("Check the repository", &["schemas", "apis", "rules"]),
    (
        "Compare with Apache Kafka",
        &["conformance", "settings", "logins", "tls", "compaction", "tools", "import"],
    ),
    ("Run stock clients", &["e2e", "client-faults", "registry", "frameworks"]),
    ("Verify exactly-once processing", &["sim", "eos", "streams", "early-acks", "recoveries", "torn"]),
    ("Inject failures", &["faults", "failover", "rolling", "network", "one-address", "takeovers", "wal"]),
    ("Check what operators see", &["pages", "monitoring", "false-alarms"]),
    ("Measure", &["bench", "count", "soak"]),
    ("Utilities", &["kafka", "launch", "install"]),
];

/// `cargo xtask`: the chores of the repository.
#[derive(Parser)]
enum Chore {
    /// Import or check the facts of Kafka's messages.
    #[command(subcommand)]
    Schemas(schemas::Schemas),
    /// Gather what is served into docs/evidence/apis.md.
    Apis(apis::Options),
    /// Run the tests that name rules or bug reports, print which shows what, and write docs/evidence/rules.md.
    Rules(rules::Options),
    /// Measure Ottla next to Apache Kafka; --list shows the scenarios.
    Bench(ottla_benchmarks::Options),
    /// Count the instructions of the hot paths and compare them with the committed list.
    Count(ottla_benchmarks::count::Options),
    #[command(flatten)]
    Driver(ottla_harness::Driver),
}

fn main() -> ExitCode {
    let matches = group_subcommands(Chore::command(), GROUPS).get_matches();
    let chore = Chore::from_arg_matches(&matches).unwrap_or_else(|error| error.exit());
    let outcome = match chore {
        Chore::Schemas(what) => schemas::run(&what),
        Chore::Apis(options) => apis::run(&options),
        Chore::Rules(options) => rules::run(&options),
        Chore::Bench(options) => ottla_benchmarks::run(&options),
        Chore::Count(options) => ottla_benchmarks::count::run(&options),
        Chore::Driver(driver) => ottla_harness::run(driver),
    };
    match outcome {
        Ok(()) => ExitCode::SUCCESS,
        Err(message) => {
            eprintln!("xtask: {message}");
            ExitCode::FAILURE
        }
    }
}
