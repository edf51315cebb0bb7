//! `cargo xtask bench goals`: the goals at the top of docs/evidence/benchmarks.md, in sections that can run separately.
//!
//! It uses the brokers, sinks and loads of `bench data`. Apache Kafka and the sinks start once. Ottla and kfake start
//! anew for each measurement, so that their background work does not affect the next one.

use super::figures::{Figures, Sample};
use super::sides::{FLAGS, Running, Side};
use super::{Pace, warm};
use crate::peers;
use crate::process;
use clap::ValueEnum;
use sections::{Scenario, Section};
use std::path::PathBuf;
use std::time::Instant;

mod charts;
mod commands;
mod criteria;
mod parts;
mod sections;
mod tasks;

/// What to measure, and for how long.
#[derive(clap::Args)]
pub struct Options {
    /// Only these sections.
    #[arg(long, value_enum, value_delimiter = ',')]
    only: Vec<Section>,
    /// Only these loads, such as 1m-3,128k-50; an unknown name prints the list.
    #[arg(long, value_delimiter = ',')]
    cells: Vec<String>,
    /// Seconds of each measurement [default: large 60, p99 20, plots 3, others 5]
    #[arg(long, value_parser = clap::value_parser!(u64).range(1..))]
    seconds: Option<u64>,
    /// Rounds; each measures every load on every side once [default: large and plots 1, p99 5, others 3]
    #[arg(long, value_parser = clap::value_parser!(u64).range(1..))]
    rounds: Option<u64>,
    /// Megabytes of lines for the section commands; readback writes twice as many.
    #[arg(long, default_value_t = 1000)]
    megabytes: u64,
    /// Also measure this older build of Ottla, for the column "before".
    #[arg(long, value_name = "PROGRAM")]
    before: Option<PathBuf>,
    /// Write the parts of the measured sections to docs/evidence/benchmarks.md.
    #[arg(long)]
    docs: bool,
}

/// For Ottla and Apache Kafka alike: retention and compaction begin without delay.
const PROPERTIES: [(&str, &str); 2] =
    [("log.retention.check.interval.ms", "1000"), ("log.cleaner.backoff.ms", "500")];
/// Milliseconds of a load that Apache Kafka receives unmeasured, if its start did not warm that code up.
const JAVA_WARM_MILLIS: u64 = 3000;

pub(crate) fn run(options: &Options) -> Result<(), String> {
    let plan = options.plan()?;
    peers::build()?;
    if plan.iter().any(|(section, _)| *section == Section::Plots) {
        peers::build_kfake()?;
    }
    if plan.iter().any(|(section, _)| *section == Section::Commands) {
        process::install_package("kcat")?;
    }
    let mut runner = Runner { options, lasting: Vec::new(), started: Instant::now() };
    let mut failures = Vec::new();
    for (section, scenarios) in &plan {
        let figures = runner.section(*section, scenarios);
        let text = parts::text(*section, &figures, options);
        println!("## {}\n\n{text}", section.title());
        if options.docs {
            parts::write(*section, &text, &figures)?;
        }
        failures.extend(figures.failures());
    }
    eprintln!("bench: the logs of Ottla are in {}", process::root().join("target/bench").display());
    if failures.is_empty() { Ok(()) } else { Err(format!("measurements failed: {}", failures.join("; "))) }
}

impl Options {
    /// The selected sections, each with its selected loads.
    fn plan(&self) -> Result<Vec<(Section, Vec<Scenario>)>, String> {
        let sections =
            Section::value_variants().iter().filter(|one| self.only.is_empty() || self.only.contains(one));
        let mut plan: Vec<_> = sections.map(|section| (*section, section.scenarios())).collect();
        let known: Vec<&str> = plan.iter().flat_map(|(_, all)| all).map(|one| one.key.as_str()).collect();
        if let Some(unknown) = self.cells.iter().find(|key| !known.contains(&key.as_str())) {
            return Err(format!("--cells {unknown} is none of {}", known.join(", ")));
        }
        for (_, scenarios) in &mut plan {
            scenarios.retain(|scenario| self.cells.is_empty() || self.cells.contains(&scenario.key));
        }
        plan.retain(|(_, scenarios)| !scenarios.is_empty());
        Ok(plan)
    }

    /// Seconds of a measurement, and rounds.
    fn durations(&self, section: Section) -> (u64, u64) {
        let (seconds, rounds) = section.default_durations();
        (self.seconds.unwrap_or(seconds), self.rounds.unwrap_or(rounds))
    }

    /// The command that repeats the measurements of a section.
    fn command(&self, section: Section) -> String {
        let (seconds, rounds) = self.durations(section);
        let flags = std::env::var(FLAGS).map_or(String::new(), |flags| format!("{FLAGS}='{flags}' "));
        let mut text = format!("{flags}cargo xtask bench goals --only {} --rounds {rounds}", section.name());
        text += &if section.is_timed() {
            format!(" --seconds {seconds}")
        } else {
            format!(" --megabytes {}", self.megabytes)
        };
        let keys = section.scenarios().into_iter().map(|scenario| scenario.key);
        let cells: Vec<String> = keys.filter(|key| self.cells.contains(key)).collect();
        if !cells.is_empty() {
            text += &format!(" --cells {}", cells.join(","));
        }
        if self.before.is_some() && section != Section::Plots {
            text += " --before PROGRAM";
        }
        text + " --docs"
    }
}

struct Runner<'a> {
    options: &'a Options,
    /// Apache Kafka and the sinks, as far as they were needed.
    lasting: Vec<Running>,
    started: Instant,
}

impl Runner<'_> {
    /// Measures all rounds. Each round begins with another side. A measurement that failed is not repeated.
    fn section(&mut self, section: Section, scenarios: &[Scenario]) -> Figures {
        let (seconds, rounds) = self.options.durations(section);
        let mut figures = Figures::default();
        for scenario in sections::calibrations(scenarios) {
            self.record(&scenario, scenario.sides[0], (0, 2000), &mut figures);
        }
        for round in 0..rounds as usize {
            eprintln!("bench: {}, round {} of {rounds}", section.name(), round + 1);
            for scenario in scenarios {
                let mut sides = scenario.sides.clone();
                if self.options.before.is_some() && section != Section::Plots {
                    sides.extend(scenario.sides.iter().filter_map(|side| side.other()));
                }
                sides.retain(|side| !figures.has_failed(&scenario.name, *side));
                for side in sides.iter().cycle().skip(round).take(sides.len()) {
                    self.record(scenario, *side, (round, seconds * 1000), &mut figures);
                }
            }
        }
        figures
    }

    fn record(
        &mut self,
        scenario: &Scenario,
        side: Side,
        (round, millis): (usize, u64),
        figures: &mut Figures,
    ) {
        let outcome = self.measure(scenario, side, (round, millis), figures);
        let head =
            format!("bench: {} s: {}, {}", self.started.elapsed().as_secs(), scenario.name, side.title());
        match outcome {
            Ok(sample) => {
                eprintln!("{head}: {}", parts::progress(&sample));
                figures.add(&scenario.name, side, round, sample);
            }
            Err(why) => {
                eprintln!("{head}: FAILED: {why}");
                figures.failed(&scenario.name, side);
                // A broker that failed may not recover.
                self.lasting.retain(|broker| broker.side != side);
            }
        }
    }

    fn measure(
        &mut self,
        scenario: &Scenario,
        side: Side,
        (round, millis): (usize, u64),
        figures: &Figures,
    ) -> Result<Sample, String> {
        let pace = Pace { millis, warm: scenario.warm_millis, sustained: 0, bytes: scenario.most_bytes };
        let size_bytes = self.options.megabytes * 1_000_000;
        if !side.is_kafka() && !side.is_sink() {
            let properties = [&PROPERTIES, scenario.properties].concat();
            let mut broker = Running::start(side, self.options.before.as_deref(), &properties)?;
            let outcome = scenario.task.run(&mut broker, &pace, figures, size_bytes);
            drop(broker);
            // The file system frees the removed data now, and not during the next measurement.
            rustix::fs::sync();
            return outcome;
        }
        let broker = self.lasting(side)?;
        if side.is_kafka() && round == 0 && scenario.warms_java {
            scenario.task.run(broker, &Pace { millis: JAVA_WARM_MILLIS, ..pace }, figures, size_bytes)?;
        }
        scenario.task.run(broker, &pace, figures, size_bytes)
    }

    fn lasting(&mut self, side: Side) -> Result<&mut Running, String> {
        if let Some(place) = self.lasting.iter().position(|broker| broker.side == side) {
            return Ok(&mut self.lasting[place]);
        }
        let broker = Running::start(side, None, &PROPERTIES)?;
        self.lasting.push(if side.is_kafka() { warm(broker)? } else { broker });
        self.lasting.last_mut().ok_or_else(|| format!("{} did not start", side.title()))
    }
}
