//! Runs a scenario. Within a round each case is measured on one side after the other, seconds apart, so that a slow
//! minute of the machine affects all sides.

use crate::brokers::{Broker, FLAGS, PROMPT_CLEANUP};
use crate::figures::Sample;
use crate::measure::backlog::Backlogs;
use crate::measure::cluster::Clusters;
use crate::measure::registry::Registries;
use crate::measure::start::Starts;
use crate::measure::transactions::Workers;
use crate::measure::{self, Pace};
use crate::programs;
use crate::results::{Results, Series};
use crate::scenario::{Case, Scenario, Schedule};
use crate::sides::Side;
use crate::work::{Load, Rate, Work};
use ottla_harness::launch::ottla;
use ottla_harness::process;
use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::process::Command;
use std::time::{Duration, Instant};

/// The options that change what a scenario measures.
#[derive(clap::Args, Default)]
pub(crate) struct Selection {
    /// Only the cases whose name contains this text; may be given more than once.
    #[arg(long, value_name = "TEXT")]
    case: Vec<String>,
    /// Only these brokers and sinks.
    #[arg(long, value_enum, value_delimiter = ',')]
    sides: Vec<Side>,
    /// The length of each measurement, such as 0.5 [default: that of the scenario]
    #[arg(long)]
    seconds: Option<f64>,
    /// A round measures each case on each side once [default: that of the scenario]
    #[arg(long, value_parser = clap::value_parser!(u16).range(1..))]
    rounds: Option<u16>,
    /// The size of the data of `import`, and half that of `fetch-large-batches` and `backlog`.
    #[arg(long, default_value_t = 1000)]
    megabytes: u64,
    /// The size of `registry`: the versions at its start. The requests of a round are in proportion.
    #[arg(long, default_value_t = 100_000, value_parser = clap::value_parser!(u32).range(1..))]
    versions: u32,
    /// Also measure this build of Ottla, as the sides other-disk and other-os.
    #[arg(long, value_name = "PROGRAM")]
    other: Option<PathBuf>,
    /// Measure Ottla, the load and kfake below target as they are, without building them.
    #[arg(long)]
    no_build: bool,
}

impl Selection {
    /// The selected cases with their selected sides, and what they need: warm-ups, and the sources of their rates.
    fn cases(&self, scenario: &Scenario) -> Vec<Case> {
        let mut selected: Vec<Case> = Vec::new();
        // Backwards, because a case needs only earlier ones.
        for case in scenario.cases.iter().rev().filter(|case| !case.is_warm_up()) {
            let is_named = self.case.is_empty() || self.case.iter().any(|text| case.name.contains(text));
            let is_wanted = is_named && !matches!(case.schedule, Schedule::Calibration { .. });
            let is_source = |source: Side| {
                let mut rates = selected.iter().filter_map(|later| later.work.rate());
                rates.any(|rate| matches!(rate, Rate { case: name, side, .. } if name == case.name && side == source))
            };
            let mut sides = self.with_other(&case.sides);
            sides.retain(|side| {
                is_source(*side) || (is_wanted && (self.sides.is_empty() || self.sides.contains(side)))
            });
            selected.extend((!sides.is_empty()).then(|| Case { sides, ..case.clone() }));
        }
        selected.reverse();
        let mut warm_ups: Vec<Case> =
            scenario.cases.iter().filter(|case| case.is_warm_up()).cloned().collect();
        for warm_up in &mut warm_ups {
            let similar = || selected.iter().filter(|case| case.work.client() == warm_up.work.client());
            let mut sides = self.with_other(&warm_up.sides);
            sides.retain(|side| similar().any(|case| case.sides.contains(side)));
            warm_up.sides = sides;
        }
        warm_ups.retain(|case| !case.sides.is_empty());
        [warm_ups, selected].concat()
    }

    fn with_other(&self, sides: &[Side]) -> Vec<Side> {
        let others = sides.iter().filter_map(|side| side.other()).filter(|_| self.other.is_some());
        sides.iter().copied().chain(others).collect()
    }

    fn millis(&self, scenario: &Scenario) -> u64 {
        self.seconds.map_or(scenario.millis, |seconds| ((seconds * 1e3) as u64).max(1))
    }

    fn rounds(&self, scenario: &Scenario) -> usize {
        self.rounds.map_or(scenario.rounds, usize::from)
    }

    /// The command that repeats a run.
    fn command(&self, scenario: &Scenario) -> String {
        let mut text = std::env::var(FLAGS).map_or(String::new(), |flags| format!("{FLAGS}='{flags}' "));
        text += &format!("cargo xtask bench {} --rounds {}", scenario.name, self.rounds(scenario));
        match scenario.cases[0].work {
            Work::Readback | Work::Copy(_) | Work::Backlog(..) => {
                text += &format!(" --megabytes {}", self.megabytes)
            }
            Work::Registry(_) => text += &format!(" --versions {}", self.versions),
            Work::Start(_) => {}
            _ => text += &format!(" --seconds {}", self.millis(scenario) as f64 / 1e3),
        }
        text.extend(self.case.iter().map(|case| format!(" --case {case:?}")));
        if !self.sides.is_empty() {
            let sides: Vec<String> = self.sides.iter().map(Side::to_string).collect();
            text += &format!(" --sides {}", sides.join(","));
        }
        text + if self.other.is_some() { " --other PROGRAM" } else { "" }
    }
}

/// The processes that outlast a measurement.
pub(crate) struct Runner<'a> {
    selection: &'a Selection,
    /// Apache Kafka takes seconds to start and to become fast, so it also outlasts a scenario.
    brokers: BTreeMap<Side, Broker>,
    workers: Workers,
    starts: Starts,
    registries: Registries,
    clusters: Clusters,
    backlogs: Backlogs,
    started: Instant,
}

impl<'a> Runner<'a> {
    /// Builds and fetches the programs that the selected cases need.
    pub(crate) fn prepare(selection: &'a Selection, scenarios: &[Scenario]) -> Result<Runner<'a>, String> {
        let cases: Vec<Case> = scenarios.iter().flat_map(|scenario| selection.cases(scenario)).collect();
        if cases.is_empty() {
            return Err(
                "--case and --sides select nothing; `cargo xtask bench --list NAME` shows both".to_owned()
            );
        }
        if !selection.no_build {
            ottla::build()?;
            programs::build_load()?;
            if cases.iter().flat_map(|case| &case.sides).any(|side| side.is_kfake()) {
                programs::build_kfake()?;
            }
        }
        cases.iter().try_for_each(|case| measure::prepare(case.work))?;
        Ok(Runner {
            selection,
            brokers: BTreeMap::new(),
            workers: Workers::default(),
            starts: Starts::default(),
            registries: Registries::default(),
            clusters: Clusters::default(),
            backlogs: Backlogs::default(),
            started: Instant::now(),
        })
    }

    /// Returns nothing if no case is selected. A measurement that has failed is not repeated.
    pub(crate) fn run(&mut self, scenario: &Scenario) -> Option<Results> {
        let cases = self.selection.cases(scenario);
        let sides: BTreeSet<Side> = cases.iter().flat_map(|case| case.sides.clone()).collect();
        sides.first()?;
        let mut results = Results {
            command: self.selection.command(scenario),
            cores: std::thread::available_parallelism().map_or(0, std::num::NonZero::get),
            java: sides.iter().any(|side| side.is_kafka() || *side == Side::Apicurio).then(java_version),
            measurements: Vec::new(),
        };
        if matches!(cases[0].work, Work::Cluster(_) | Work::Backlog(..) | Work::CatchUp(_)) {
            self.brokers.clear();
            sides.into_iter().for_each(|side| self.run_alone(scenario, &cases, side, &mut results));
            return Some(results);
        }
        let shares_brokers = !matches!(cases[0].work, Work::Start(_) | Work::Registry(_));
        for side in sides.into_iter().filter(|side| shares_brokers && !is_fresh(scenario, *side)) {
            if let Err(why) = self.start(side) {
                eprintln!("bench: FAILED: {side} does not start: {why}");
                results.add(Series::new("the start", side), 0, Err(why));
            }
        }
        if results.measurements.is_empty() {
            for round in 0..self.selection.rounds(scenario) {
                self.round(scenario, &cases, round, &mut results);
            }
        }
        self.brokers.retain(|side, _| side.is_kafka());
        self.workers = Workers::default();
        self.starts = Starts::default();
        self.registries = Registries::default();
        Some(results)
    }

    /// Measures all rounds of one case before the next case, so that light loads precede the rewriting of heavy ones.
    fn run_alone(&mut self, scenario: &Scenario, cases: &[Case], side: Side, results: &mut Results) {
        for case in cases.iter().filter(|case| case.sides.contains(&side)) {
            let mut case = Case { sides: vec![side], ..case.clone() };
            if let Schedule::WarmUp { millis } = &mut case.schedule {
                // These warm-ups are long, so they follow --seconds.
                *millis = *millis * self.selection.millis(scenario) / scenario.millis;
            }
            for round in 0..self.selection.rounds(scenario) {
                self.round(scenario, std::slice::from_ref(&case), round, results);
            }
        }
        self.clusters = Clusters::default();
        self.backlogs = Backlogs::default();
    }

    fn round(&mut self, scenario: &Scenario, cases: &[Case], round: usize, results: &mut Results) {
        for case in cases {
            for side in case.sides.iter().copied().cycle().skip(round).take(case.sides.len()) {
                let series = Series::new(&case.name, side);
                let millis = match case.schedule {
                    Schedule::Calibration { .. } | Schedule::WarmUp { .. } if round > 0 => continue,
                    Schedule::Calibration { millis } | Schedule::WarmUp { millis } => millis,
                    Schedule::FirstRound if round > 0 => continue,
                    Schedule::KafkaEveryThirdRound if side.is_kafka() && !round.is_multiple_of(3) => continue,
                    _ if results.has_failed(&series) => continue,
                    _ => self.selection.millis(scenario),
                };
                let seconds = self.started.elapsed().as_secs();
                eprintln!(
                    "bench: {seconds} s: {}, round {}: {} on {side}",
                    scenario.name,
                    round + 1,
                    case.name
                );
                let pace = Pace {
                    millis,
                    warm_millis: case.warm_millis,
                    max_bytes: scenario.max_bytes,
                    data_bytes: self.selection.megabytes * 1_000_000,
                    requests_per_second: 0.0,
                };
                let outcome = pace
                    .at_rate_of(case.work, results)
                    .and_then(|pace| self.measure(scenario, case, side, pace));
                match &outcome {
                    Ok(_) if case.is_warm_up() => continue,
                    Ok(_) => {}
                    Err(why) => {
                        eprintln!("bench: FAILED: {why}");
                        // A broker that has failed may not recover.
                        self.brokers.remove(&side);
                    }
                }
                results.add(series, round, outcome);
            }
        }
    }

    fn measure(
        &mut self,
        scenario: &Scenario,
        case: &Case,
        side: Side,
        pace: Pace,
    ) -> Result<Sample, String> {
        let other = self.selection.other.as_deref();
        if let Work::Start(start) = case.work {
            return self.starts.measure(start, side, other);
        }
        if let Work::Registry(work) = case.work {
            return self.registries.measure(work, side, other, self.selection.versions);
        }
        if let Work::Cluster(work) = case.work {
            return self.clusters.measure(work, side, pace.millis);
        }
        if let Work::Backlog(backlog, reader) = case.work {
            return self.backlogs.measure(backlog, reader, side, 2 * pace.data_bytes);
        }
        if let Work::CatchUp(client) = case.work {
            return self.backlogs.catch_up(client, Duration::from_millis(300 * self.selection.megabytes));
        }
        if is_fresh(scenario, side) {
            let mut broker = Broker::start(side, other, &[PROMPT_CLEANUP, case.properties].concat())?;
            let outcome = measure::run(case.work, &mut broker, pace, &mut self.workers);
            drop(broker);
            // The file system frees the removed data here, and not during the next measurement.
            rustix::fs::sync();
            return outcome;
        }
        self.start(side)?;
        let broker = self.brokers.get_mut(&side).ok_or_else(|| format!("{side} does not run"))?;
        measure::run(case.work, broker, pace, &mut self.workers)
    }

    /// Starts a side unless it runs.
    fn start(&mut self, side: Side) -> Result<(), String> {
        if self.brokers.contains_key(&side) {
            return Ok(());
        }
        let mut broker = Broker::start(side, self.selection.other.as_deref(), &[])?;
        if side.is_kafka() {
            // Java's compiler needs some load before the first measurement.
            let pace = Pace { millis: 1500, warm_millis: 0, max_bytes: 1 << 30, ..Pace::default() };
            let single = Load { in_flight: 64, ..Load::SINGLE };
            for load in [Load::DEFAULT, Load::DEFAULT.times(3), Load::DEFAULT.times(50), single] {
                measure::run(Work::Produce(load), &mut broker, pace, &mut self.workers)?;
            }
        }
        self.brokers.insert(side, broker);
        Ok(())
    }
}

fn is_fresh(scenario: &Scenario, side: Side) -> bool {
    scenario.has_fresh_brokers && !side.is_kafka() && !side.is_sink()
}

/// The speed of Apache Kafka depends on it, above all with TLS.
fn java_version() -> String {
    let text =
        process::output(Command::new("java").arg("--version"), Duration::from_secs(30)).unwrap_or_default();
    text.lines().next().unwrap_or("an unknown Java").to_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn selected(name: &str, case: &str, side: Side) -> Vec<String> {
        let scenario = crate::scenarios::all().into_iter().find(|one| one.name == name).unwrap();
        let selection = Selection { case: vec![case.to_owned()], sides: vec![side], ..Selection::default() };
        selection.cases(&scenario).iter().map(|case| format!("{} {:?}", case.name, case.sides)).collect()
    }

    #[test]
    fn a_selection_keeps_the_case_from_which_a_rate_is_taken() {
        let expected = ["16 KiB batches, full speed [KafkaCache]", "while a backlog is read [OttlaDisk]"];
        assert_eq!(selected("latency-tail", "backlog", Side::OttlaDisk), expected);
    }

    #[test]
    fn a_selection_keeps_only_the_warm_ups_of_its_sides_and_clients() {
        let case = "Java client, version 2, 1 producer, 750 records";
        let expected = ["warm-up [OttlaOs]".to_owned(), format!("{case} [OttlaOs]")];
        assert_eq!(selected("transactions", case, Side::OttlaOs), expected);
        assert!(selected("transactions", "no such case", Side::OttlaOs).is_empty());
    }
}
