//! `cargo xtask monitoring`: runs Prometheus with the files of integrations/grafana, unchanged, against brokers that
//! fail. The rules wait for minutes, so all cases run at the same time.

mod alerts;
mod dashboard;
mod prometheus;
mod scraped;

use crate::launch::store::Store;
use crate::launch::{Program, ottla};
use crate::machine;
use std::time::Instant;

/// A check, which gets the program and its own name.
type Case = fn(&Program, &str) -> Result<String, String>;

static CASES: [(&str, Case); 14] = [
    ("synthetic-series", |_, _| prometheus::test_rules()),
    ("dashboard", dashboard::agrees_on_one_node_and_three),
    ("rolling-restart", alerts::rolling_restart),
    ("healthy-archive", alerts::healthy_archive),
    ("bucket-away", alerts::bucket_away),
    ("no-leader", alerts::no_leader),
    ("missing-node", alerts::missing_node),
    ("standby-down", alerts::standby_down),
    ("bucket-away-with-wal", alerts::bucket_away_with_wal),
    ("archive-away", alerts::archive_away),
    ("stalled-maintenance", alerts::stalled_maintenance),
    ("outbox-stopped", alerts::outbox_stopped),
    ("limits", alerts::limits),
    ("full-disk", alerts::full_disk),
];

/// What to run.
#[derive(clap::Args)]
pub struct Options {
    /// The cases [default: all]
    #[arg(value_parser = CASES.map(|(name, _)| name))]
    cases: Vec<String>,
    /// Leave this case out; may be given more than once.
    #[arg(long, value_name = "CASE", value_parser = CASES.map(|(name, _)| name))]
    skip: Vec<String>,
}

pub(crate) fn run(options: &Options) -> Result<(), String> {
    let is_chosen = |name: &str| {
        (options.cases.is_empty() || options.cases.iter().any(|one| one == name))
            && !options.skip.iter().any(|one| one == name)
    };
    if is_chosen("full-disk") {
        machine::require(&["user-namespace"])?;
    }
    let program = Program::Ottla(ottla::build()?);
    prometheus::install()?;
    Store::install()?;
    let chosen = CASES.iter().filter(|(name, _)| is_chosen(name));
    let failed: Vec<&str> = std::thread::scope(|scope| {
        let start = |(name, case): &'static (&str, Case)| {
            let program = &program;
            (*name, scope.spawn(move || passes(name, *case, program)))
        };
        let threads: Vec<_> = chosen.map(start).collect();
        threads
            .into_iter()
            .filter_map(|(name, thread)| (!thread.join().unwrap_or(false)).then_some(name))
            .collect()
    });
    if failed.is_empty() {
        Ok(())
    } else {
        Err(format!("{} failed; see target/monitoring", failed.join(", ")))
    }
}

fn passes(name: &str, case: Case, program: &Program) -> bool {
    let begun = Instant::now();
    let outcome = case(program, name);
    let seconds = begun.elapsed().as_secs();
    match &outcome {
        Ok(summary) => println!("{name}: ok after {seconds} s: {summary}"),
        Err(why) => println!("{name}: FAILED after {seconds} s: {why}"),
    }
    outcome.is_ok()
}
