//! `cargo xtask bench`: Ottla next to Apache Kafka. Only ratios of one run can be compared.
//! It must not know how a broker works inside.
//!
//! `scenarios` is the table of what is measured. The `runner` starts the `brokers` and calls `measure` for each case.
//! The `results` of a scenario are one JSON file, from which the `report` is written.

use ottla_harness::{files, process};
use results::Results;
use runner::{Runner, Selection};
use scenario::Scenario;
use std::path::PathBuf;

mod brokers;
pub mod count;
mod figures;
mod measure;
mod programs;
mod report;
mod results;
mod runner;
mod scenario;
mod scenarios;
mod sides;
mod system;
mod work;

/// What to measure.
#[derive(clap::Args)]
pub struct Options {
    /// The scenarios [default: all]
    names: Vec<String>,
    /// Print the scenarios, or the cases and sides of the named ones.
    #[arg(long)]
    list: bool,
    /// Print the reports of the last results, and measure nothing.
    #[arg(long, conflicts_with = "list")]
    report: bool,
    #[command(flatten)]
    selection: Selection,
}

/// Measures the scenarios and prints their reports. Fails if a measurement has failed.
pub fn run(options: &Options) -> Result<(), String> {
    let scenarios = named(&options.names)?;
    if options.list {
        print!("{}", report::list(&scenarios, !options.names.is_empty()));
        return Ok(());
    }
    if options.report {
        let exists = |scenario: &&Scenario| !options.names.is_empty() || file(scenario, "json").exists();
        return scenarios.iter().filter(exists).try_for_each(write_report);
    }
    let mut runner = Runner::prepare(&options.selection, &scenarios)?;
    let mut failures = Vec::new();
    for scenario in &scenarios {
        let Some(results) = runner.run(scenario) else { continue };
        results.save(&file(scenario, "json"))?;
        write_report(scenario)?;
        failures.extend(results.failures().map(|failure| format!("\n{}: {failure}", scenario.name)));
    }
    if failures.is_empty() { Ok(()) } else { Err(format!("measurements failed:{}", failures.concat())) }
}

/// In the order of the table.
fn named(names: &[String]) -> Result<Vec<Scenario>, String> {
    let mut scenarios = scenarios::all();
    if let Some(name) = names.iter().find(|name| scenarios.iter().all(|one| one.name != *name)) {
        return Err(format!("no scenario is named {name}; `cargo xtask bench --list` shows them"));
    }
    scenarios.retain(|scenario| names.is_empty() || names.iter().any(|name| name == scenario.name));
    Ok(scenarios)
}

fn file(scenario: &Scenario, extension: &str) -> PathBuf {
    process::root().join(format!("target/bench/results/{}.{extension}", scenario.name))
}

fn write_report(scenario: &Scenario) -> Result<(), String> {
    let results = Results::load(&file(scenario, "json"))?;
    let text = report::text(scenario, &results);
    println!("{text}");
    files::write(&file(scenario, "md"), text)
}
