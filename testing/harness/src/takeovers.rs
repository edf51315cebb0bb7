//! `cargo xtask takeovers`: what a change of the leader and a restart cost, on three nodes and a store in memory.
//! e2e/workload/README.md describes the checks.

mod age;
pub(crate) mod deployment;
mod restart;
mod stalls;

use crate::launch::ottla;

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
