//! `cargo xtask sim`: runs seeds of the simulator, optimized and with assertions, until one fails or the time is over.

use crate::planted::{self, Part};
use crate::process;
use clap::Args;
use std::process::Command;

/// What to run.
#[derive(Args)]
pub struct Options {
    /// How many seeds, each run twice.
    #[arg(long, default_value_t = 1000)]
    seeds: u64,
    /// Stop after so many minutes.
    #[arg(long)]
    minutes: Option<f64>,
    /// Only this seed.
    #[arg(long)]
    seed: Option<u64>,
    /// The first seed, where there are many.
    #[arg(long, default_value_t = 0, conflicts_with = "seed")]
    from: u64,
    /// Plant bugs in a copy of the sources and see whether the simulator finds each within 2,000 seeds. --minutes
    /// limits the time for each bug (default: 30).
    #[arg(long, conflicts_with_all = ["seed", "from", "seeds"])]
    planted: bool,
    /// With --planted: only these bugs.
    #[arg(requires = "planted")]
    bugs: Vec<String>,
    /// With --planted: only this part of the bugs, such as 1/8.
    #[arg(long, requires = "planted", conflicts_with = "bugs")]
    part: Option<Part>,
    /// With --planted: only verify that every bug still applies and compiles.
    #[arg(long, requires = "planted", conflicts_with_all = ["bugs", "part", "build"])]
    check: bool,
    /// With --planted: only build the simulator with the bugs in it.
    #[arg(long, requires = "planted", conflicts_with_all = ["bugs", "part"])]
    build: bool,
}

/// Builds the simulator and lets it print rate, figures, and the first seed that fails with the command that repeats
/// it.
pub(crate) fn run(options: &Options) -> Result<(), String> {
    if options.check {
        return planted::check();
    }
    if options.build {
        return planted::build();
    }
    if options.planted {
        return planted::run(&options.bugs, options.part, options.minutes.unwrap_or(30.0));
    }
    process::run(
        &process::root(),
        &["cargo", "build", "--quiet", "--profile", "checked", "-p", "ottla-sim"],
    )?;
    let mut command = Command::new(process::built("checked/ottla-sim"));
    match options.seed {
        Some(seed) => command.arg("--seed").arg(seed.to_string()),
        None => {
            command.arg("--from").arg(options.from.to_string());
            command.arg("--seeds").arg(options.seeds.to_string())
        }
    };
    if let Some(minutes) = options.minutes {
        command.arg("--minutes").arg(minutes.to_string());
    }
    let status = command.status().map_err(|error| format!("ottla-sim: {error}"))?;
    if status.success() { Ok(()) } else { Err("a promise was broken in simulation".to_owned()) }
}
