//! `cargo xtask wal`: the ways in which a log in PostgreSQL could go wrong, each with real servers and the real binary.

use crate::e2e::clients;
use crate::launch::store::Store;
use crate::{files, launch};
use case::Case;
use clap::builder::PossibleValuesParser;
use std::num::NonZeroUsize;
use std::path::Path;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Instant;

mod case;
mod commands;
mod connections;
mod copy_lag;
mod durability;
mod guide;
mod libpq;
mod pipeline;
mod recovery;
mod requests;
mod security;
mod servers;
mod stored;
mod tables;

type Check = fn(&mut Case) -> Result<(), String>;

/// The name, the number of nodes, and the check.
const CASES: [(&str, usize, Check); 32] = [
    ("stopped-standby", 3, durability::stopped_standby),
    ("unreplicated-rows", 3, durability::unreplicated_rows),
    ("asynchronous-standby", 3, durability::asynchronous_standby),
    ("asynchronous-failover", 3, durability::asynchronous_failover),
    ("unsafe-server", 3, durability::unsafe_server),
    ("synchronous-commit", 3, durability::synchronous_commit),
    ("standby-first", 3, servers::standby_first),
    ("demoted-primary", 3, servers::demoted_primary),
    ("two-primaries", 3, servers::two_primaries),
    ("pgbouncer", 3, servers::pgbouncer),
    ("table-size", 3, tables::bounded_size),
    ("other-wal", 3, tables::other_wal),
    ("two-clusters", 3, tables::two_clusters),
    ("commands", 3, commands::import_user_history_restore),
    ("add-remove", 3, commands::add_and_remove),
    ("stored", 3, stored::open_fixtures),
    ("password", 3, security::password),
    ("sslmode", 3, security::sslmode),
    ("psql", 1, libpq::compare),
    ("grants", 1, security::grants),
    ("new-schema", 3, tables::new_schema),
    ("refused-connection", 1, connections::refused_connection),
    ("blocked-commits", 3, connections::blocked_commits),
    ("pgbouncer-cancellation", 3, connections::pgbouncer_cancellation),
    ("slow-link", 1, connections::slow_link),
    ("slow-uploads", 1, copy_lag::slow_uploads),
    ("slow-bucket", 1, copy_lag::slow_bucket),
    ("dropped-database", 3, recovery::dropped_database),
    ("old-backup", 3, recovery::old_backup),
    ("clone", 3, recovery::clone),
    ("older-bucket", 3, recovery::older_bucket),
    ("lost-folder", 3, recovery::lost_folder),
];

/// What to run.
#[derive(clap::Args)]
pub struct Options {
    /// The cases [default: all]
    #[arg(value_parser = PossibleValuesParser::new(CASES.map(|(name, ..)| name)))]
    cases: Vec<String>,
    /// Leave this case out; may be given more than once.
    #[arg(long, value_name = "CASE", value_parser = PossibleValuesParser::new(CASES.map(|(name, ..)| name)))]
    skip: Vec<String>,
    /// How many cases run at once. They spend most of their time waiting for leases and timeouts.
    #[arg(long, default_value = "3")]
    jobs: NonZeroUsize,
}

/// Runs each case on new servers. The logs of a case that fails are kept.
pub(crate) fn run(options: &Options) -> Result<(), String> {
    let binary = launch::ottla::build()?;
    // Cases that run at once must not each install these.
    Store::install()?;
    clients::prepare("franz-go")?;
    let is_selected = |name: String| {
        (options.cases.is_empty() || options.cases.contains(&name)) && !options.skip.contains(&name)
    };
    let cases = Vec::from_iter(CASES.into_iter().filter(|(name, ..)| is_selected(name.to_string())));
    let next = AtomicUsize::new(0);
    let failed_cases = || {
        let own = std::iter::from_fn(|| cases.get(next.fetch_add(1, Ordering::Relaxed)));
        Vec::from_iter(
            own.filter(|(name, nodes, check)| !report(name, *nodes, *check, &binary)).map(|(name, ..)| *name),
        )
    };
    let failed = std::thread::scope(|scope| {
        let jobs = Vec::from_iter((0..options.jobs.get()).map(|_| scope.spawn(failed_cases)));
        Vec::from_iter(jobs.into_iter().flat_map(|job| job.join().unwrap_or_else(|_| vec!["(a panic)"])))
    });
    if failed.is_empty() { Ok(()) } else { Err(format!("these cases failed: {}", failed.join(" "))) }
}

/// Runs a case and prints its result. Returns whether it has passed.
fn report(name: &str, nodes: usize, check: Check, binary: &Path) -> bool {
    let begun = Instant::now();
    let outcome = files::fresh_folder(&format!("wal/{name}")).and_then(|folder| {
        run_case(nodes, check, binary, &folder)
            .map_err(|why| format!("{why}; logs are in {}", folder.display()))
    });
    match &outcome {
        Ok(()) => println!("wal: {name}: ok, {:.1?}", begun.elapsed()),
        Err(why) => println!("wal: {name}: FAILED: {why}"),
    }
    outcome.is_ok()
}

fn run_case(nodes: usize, check: Check, binary: &Path, folder: &Path) -> Result<(), String> {
    let mut case = Case::new(nodes, binary, folder)?;
    check(&mut case)?;
    case.check_nodes()?;
    if case.pair.primary.number(&format!("SELECT count(*) FROM {}", tables::TABLES))? == 0 {
        return Err("the nodes have not used PostgreSQL".to_owned());
    }
    case.expect_no_password_in_logs()?;
    drop(case);
    files::remove_folder(folder)
}
