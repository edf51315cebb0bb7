//! `cargo xtask sim --planted`: bugs are planted in a copy of the sources, and the simulator must find each.
//! The bugs are in testing/sim/planted/bugs.toml; the product never contains them.
//!
//! Each bug is searched for with `debug_check!` off, because an assertion would hide whether the checks of the clients'
//! histories still find it. A bug that names an assertion must also trip that one.

mod list;
mod sources;

pub(crate) use list::Part;

use crate::files;
use list::{Bug, LIST};
use sources::{ASSERTIONS_SWITCH, BUG_SWITCH};
use std::collections::BTreeSet;
use std::fs;
use std::ops::Range;
use std::path::PathBuf;
use std::process::Command;
use std::time::{Duration, Instant};

/// How many seeds may pass until one finds a bug. Unlike a time, this does not depend on the machine.
const MAX_SEEDS: u64 = 2000;

/// The simulator with the bugs in it.
struct Simulator {
    program: PathBuf,
    /// The time limit of one search.
    minutes: f64,
}

/// What a search turns on.
#[derive(Clone, Copy)]
struct Switches<'a> {
    bug: Option<&'a str>,
    has_assertions: bool,
}

/// The first seed that has failed, and its first finding.
type Failure = (u64, String);

/// Fails unless every bug still applies and compiles.
pub(crate) fn check() -> Result<(), String> {
    let bugs = list::read()?;
    sources::check(&bugs)?;
    println!("all {} bugs of {LIST} apply and compile", bugs.len());
    Ok(())
}

/// Builds the simulator with all bugs in it.
pub(crate) fn build() -> Result<(), String> {
    sources::build(&list::read()?).map(drop)
}

/// Plants all bugs, builds once, and lets the simulator look for each; `only` and `part` select some of them.
///
/// # Errors
/// A text is not found exactly once, the build fails, a bug is not found, or something is found that was not planted.
pub(crate) fn run(only: &[String], part: Option<Part>, minutes: f64) -> Result<(), String> {
    let bugs = list::read()?;
    if let Some(name) = only.iter().find(|name| !bugs.iter().any(|bug| bug.name == **name)) {
        return Err(format!("{LIST} has no bug named {name}"));
    }
    let simulator = Simulator { program: sources::build(&bugs)?, minutes };
    let mut missed = Vec::new();
    let mut failed_seeds = BTreeSet::new();
    println!("| planted bug | seeds | seconds | found as |\n| --- | --- | --- | --- |");
    for (index, bug) in bugs.iter().enumerate() {
        if part.is_some_and(|part| !part.contains(index)) || !(only.is_empty() || only.contains(&bug.name)) {
            continue;
        }
        match simulator.find(bug, false)? {
            Some((seed, _)) => _ = failed_seeds.insert(seed),
            None => missed.push(bug.name.clone()),
        }
        let Some(assertion) = &bug.assertion else { continue };
        match simulator.find(bug, true)? {
            Some((seed, finding)) if finding.contains(assertion) => _ = failed_seeds.insert(seed),
            _ => missed.push(format!("{} by the assertion \"{assertion}\"", bug.name)),
        }
    }
    for &seed in &failed_seeds {
        let switches = Switches { bug: None, has_assertions: true };
        if let Some((_, finding)) = simulator.search(switches, seed..seed + 1)? {
            return Err(format!("without any planted bug awake, seed {seed} fails: {finding}"));
        }
    }
    println!("the {} seeds that found a bug pass without it", failed_seeds.len());
    if missed.is_empty() {
        Ok(())
    } else {
        Err(format!("not found within {MAX_SEEDS} seeds or {minutes} min: {}", missed.join(", ")))
    }
}

impl Simulator {
    /// Searches for a bug, and prints a row of the table.
    fn find(&self, bug: &Bug, has_assertions: bool) -> Result<Option<Failure>, String> {
        let begun = Instant::now();
        let switches = Switches { bug: Some(&bug.name), has_assertions };
        let failure = self.search(switches, bug.from..bug.from + MAX_SEEDS)?;
        let (seeds, found) = match &failure {
            Some((seed, finding)) => ((seed - bug.from + 1).to_string(), finding.chars().take(100).collect()),
            None => ("-".to_owned(), "**not found**".to_owned()),
        };
        let says = if has_assertions { "with assertions" } else { &bug.says };
        println!("| `{}`: {says} | {seeds} | {:.1} | {found} |", bug.name, begun.elapsed().as_secs_f64());
        Ok(failure)
    }

    /// Runs seeds until one fails, all are done, or the time is over.
    fn search(&self, switches: Switches<'_>, seeds: Range<u64>) -> Result<Option<Failure>, String> {
        let begun = Instant::now();
        // Several parts may run at once.
        let log = self.program.with_file_name(format!("planted-{}.log", std::process::id()));
        let fail = |error: std::io::Error| format!("{}: {error}", self.program.display());
        let output = fs::File::create(&log).map_err(fail)?;
        let mut command = Command::new(&self.program);
        command.args(["--once", "--from", &seeds.start.to_string()]);
        command.args(["--seeds", &(seeds.end - seeds.start).to_string()]);
        command.args(["--minutes", &self.minutes.to_string()]);
        command.env_remove(BUG_SWITCH).envs(switches.bug.map(|bug| (BUG_SWITCH, bug)));
        command
            .env_remove(ASSERTIONS_SWITCH)
            .envs(switches.has_assertions.then_some((ASSERTIONS_SWITCH, "1")));
        command.stderr(output.try_clone().map_err(fail)?).stdout(output);
        let mut child = command.spawn().map_err(fail)?;
        let longest = Duration::from_secs_f64(self.minutes * 60.0 + 30.0);
        let mut ended = None;
        while ended.is_none() && begun.elapsed() < longest {
            std::thread::sleep(Duration::from_millis(50));
            ended = child.try_wait().map_err(fail)?;
        }
        let Some(status) = ended else {
            child.kill().and_then(|()| child.wait()).map_err(fail)?;
            return Err(format!(
                "one of the seeds {seeds:?} hangs with {}",
                switches.bug.unwrap_or("no bug")
            ));
        };
        let failure = failed_seed(&files::read(&log)?);
        if failure.is_none() && !status.success() {
            return Err(format!("the simulator ended without a seed that failed; see {}", log.display()));
        }
        fs::remove_file(&log).map_err(fail)?;
        Ok(failure)
    }
}

fn failed_seed(text: &str) -> Option<Failure> {
    let mut lines = text.lines();
    let seed = loop {
        let words: Vec<&str> = lines.next()?.split_whitespace().collect();
        if let ["seed", seed, "fails;", ..] = words[..] {
            break seed.parse().ok()?;
        }
    };
    let finding = lines.next().unwrap_or_default().trim();
    Some((seed, finding.to_owned()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_failed_seed_is_told_with_its_first_finding() {
        let text = "seed 17 fails; again: cargo run\n  duplicate: v1 of x\n  lost-write: y\n18 seeds\n";
        assert_eq!(failed_seed(text), Some((17, "duplicate: v1 of x".to_owned())));
        assert_eq!(failed_seed("100 seeds, each twice, in 3 s; 0 failed\n"), None);
    }
}
