//! `cargo xtask takeovers`: what a change of the leader and a restart cost, on three nodes and a store in memory.
//! e2e/workload/README.md describes the checks.

mod age;
mod restart;
mod stalls;

use crate::files;
use crate::launch::{Delays, Deployment, Layout, ottla};
use crate::workload::{self, Activity, Load, Workload};
use std::time::{Duration, Instant};

/// Each worker always has input, so its transactions follow each other without a pause.
const LOAD: Load = Load { workers: 3, record_bytes: 10, pause: Duration::from_millis(20) };

/// What to check.
#[derive(clap::Subcommand)]
pub enum Check {
    /// Transactional workers of librdkafka must continue after every takeover.
    Stalls {
        /// The number of takeovers.
        #[arg(long, default_value_t = 50)]
        count: usize,
    },
    /// A takeover must be nearly as fast on a bucket with a long history as on a young one.
    Age,
    /// A restarted node must be ready soon, however many small transactions there were.
    Restart {
        /// How long the transactions run before the restarts.
        #[arg(long, default_value_t = 10)]
        minutes: u64,
    },
}

pub(crate) fn run(check: &Check) -> Result<(), String> {
    ottla::build()?;
    match *check {
        Check::Stalls { count } => stalls::run(count),
        Check::Age => age::run(),
        Check::Restart { minutes } => restart::run(minutes),
    }
}

/// Starts no node.
fn three_nodes(name: &str, delays: impl Into<Delays>) -> Result<Deployment, String> {
    let folder = files::fresh_folder(&format!("takeovers/{name}"))?;
    Deployment::builder(Layout::Bucket(3), &folder).store_in_memory(delays).with_metrics().build()
}

/// Starts three transactional workers of librdkafka, and returns when they work.
fn start_workers(deployment: &Deployment, name: &str) -> Result<Workload, String> {
    let clients = workload::load_clients(&["librdkafka"])?;
    let mut workload =
        Workload::create(name, Activity::VERIFIABLE, &deployment.bootstrap(), &[], &deployment.folder)?;
    let begun = Instant::now();
    workload.start(clients[0].command()?, LOAD, &deployment.folder)?;
    workload.await_work(begun).map(|()| workload)
}
