//! `cargo xtask wal`: the ways in which a log in PostgreSQL could go wrong, each with real servers and the real binary.

use crate::{files, launch};
use clap::builder::PossibleValuesParser;
use deployment::Deployment;
use std::path::Path;
use std::time::Instant;

mod commands;
mod deployment;
mod durability;
mod requests;
mod security;
mod servers;
mod stored;
mod tables;

type Check = fn(&mut Deployment) -> Result<(), String>;

const CASES: [(&str, Check); 17] = [
    ("stopped-standby", durability::stopped_standby),
    ("unreplicated-rows", durability::unreplicated_rows),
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
}

/// Runs each case on new servers. The logs of a case that fails are kept.
pub(crate) fn run(options: &Options) -> Result<(), String> {
    let binary = launch::ottla::build()?;
    let is_selected = |name: String| {
        (options.cases.is_empty() || options.cases.contains(&name)) && !options.skip.contains(&name)
    };
    let mut failed = Vec::new();
    for (name, check) in CASES.into_iter().filter(|(name, _)| is_selected(name.to_string())) {
        let begun = Instant::now();
        let folder = files::fresh_folder(&format!("wal/{name}"))?;
        match run_case(check, &binary, &folder) {
            Ok(()) => println!("wal: {name}: ok, {:.1?}", begun.elapsed()),
            Err(why) => {
                println!("wal: {name}: FAILED: {why}; logs are in {}", folder.display());
                failed.push(name);
            }
        }
    }
    if failed.is_empty() { Ok(()) } else { Err(format!("these cases failed: {}", failed.join(" "))) }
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
