//! `cargo xtask wal`: the ways in which a log in PostgreSQL could go wrong, each with real servers and the real binary.

use crate::e2e::clients;
use crate::launch::store::Store;
use crate::{files, launch};
use clap::builder::PossibleValuesParser;
use deployment::Deployment;
use std::num::NonZeroUsize;
use std::path::Path;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Instant;

mod commands;
mod connections;
mod copy_lag;
mod deployment;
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

type Check = fn(&mut Deployment) -> Result<(), String>;

const CASES: [(&str, Check); 32] = [
    ("stopped-standby", durability::stopped_standby),
    ("unreplicated-rows", durability::unreplicated_rows),
    ("asynchronous-standby", durability::asynchronous_standby),
    ("asynchronous-failover", durability::asynchronous_failover),
    ("unsafe-server", durability::unsafe_server),
    ("synchronous-commit", durability::synchronous_commit),
    ("standby-first", servers::standby_first),
    ("demoted-primary", servers::demoted_primary),
    ("two-primaries", servers::two_primaries),
    ("pgbouncer", servers::pgbouncer),
    ("table-size", tables::bounded_size),
    ("other-wal", tables::other_wal),
    ("two-clusters", tables::two_clusters),
    ("commands", commands::import_user_history_restore),
    ("add-remove", commands::add_and_remove),
    ("stored", stored::open_fixtures),
    ("password", security::password),
    ("sslmode", security::sslmode),
    ("psql", libpq::compare),
    ("grants", security::grants),
    ("new-schema", tables::new_schema),
    ("refused-connection", connections::refused_connection),
    ("blocked-commits", connections::blocked_commits),
    ("pgbouncer-cancellation", connections::pgbouncer_cancellation),
    ("slow-link", connections::slow_link),
    ("slow-uploads", copy_lag::slow_uploads),
    ("slow-bucket", copy_lag::slow_bucket),
    ("dropped-database", recovery::dropped_database),
    ("old-backup", recovery::old_backup),
    ("clone", recovery::clone),
    ("older-bucket", recovery::older_bucket),
    ("lost-folder", recovery::lost_folder),
];

/// What to run.
#[derive(clap::Args)]
pub struct Options {
    /// The cases [default: all]
    #[arg(value_parser = PossibleValuesParser::new(CASES.map(|(name, _)| name)))]
    cases: Vec<String>,
    /// Leave this case out; may be given more than once.
    #[arg(long, value_name = "CASE", value_parser = PossibleValuesParser::new(CASES.map(|(name, _)| name)))]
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
    let cases = Vec::from_iter(CASES.into_iter().filter(|(name, _)| is_selected(name.to_string())));
    let next = AtomicUsize::new(0);
    let failed_cases = || {
        let own = std::iter::from_fn(|| cases.get(next.fetch_add(1, Ordering::Relaxed)));
        Vec::from_iter(own.filter(|(name, check)| !report(name, *check, &binary)).map(|(name, _)| *name))
    };
    let failed = std::thread::scope(|scope| {
        let jobs = Vec::from_iter((0..options.jobs.get()).map(|_| scope.spawn(failed_cases)));
        Vec::from_iter(jobs.into_iter().flat_map(|job| job.join().unwrap_or_else(|_| vec!["(a panic)"])))
    });
    if failed.is_empty() { Ok(()) } else { Err(format!("these cases failed: {}", failed.join(" "))) }
}

/// Runs a case and prints its result. Returns whether it has passed.
fn report(name: &str, check: Check, binary: &Path) -> bool {
    let begun = Instant::now();
    let outcome = files::fresh_folder(&format!("wal/{name}")).and_then(|folder| {
        run_case(check, binary, &folder).map_err(|why| format!("{why}; logs are in {}", folder.display()))
    });
    match &outcome {
        Ok(()) => println!("wal: {name}: ok, {:.1?}", begun.elapsed()),
        Err(why) => println!("wal: {name}: FAILED: {why}"),
    }
    outcome.is_ok()
}

fn run_case(check: Check, binary: &Path, folder: &Path) -> Result<(), String> {
    let mut deployment = Deployment::new(binary, folder)?;
    check(&mut deployment)?;
    deployment.check_nodes()?;
    if deployment.pair.primary.number(&format!("SELECT count(*) FROM {}", tables::TABLES))? == 0 {
        return Err("the nodes have not used PostgreSQL".to_owned());
    }
    deployment.expect_no_password_in_logs()?;
    drop(deployment);
    files::remove_folder(folder)
}
