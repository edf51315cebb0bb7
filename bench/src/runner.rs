//! Runs a scenario. Within a round each case is measured on one side after the other, seconds apart, so that a slow
//! minute of the machine affects all sides.

use crate::brokers::{Broker, FLAGS};
use crate::figures::Sample;
use crate::measure;
use crate::measure::backlog::Backlogs;
use crate::measure::cluster::Clusters;
use crate::measure::pipeline::Pipelines;
use crate::measure::start::Starts;
use crate::measure::transactions::TransactionClient;
use crate::measure::volume::Volumes;
use crate::programs;
use crate::results::{Results, Series};
use crate::scenario::{Case, Scenario, Schedule};
use crate::sides::Side;
use crate::work::Work;
use ottla_harness::launch::ottla;
use ottla_harness::process;
use std::collections::btree_map::Entry;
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
    /// Only these brokers.
    #[arg(long, value_enum, value_delimiter = ',')]
    sides: Vec<Side>,
    /// The length of each measurement, such as 0.5 [default: that of the scenario]
    #[arg(long)]
    seconds: Option<f64>,
    /// A round measures each case on each side once [default: that of the scenario]
    #[arg(long, value_parser = clap::value_parser!(u16).range(1..))]
    rounds: Option<u16>,
    /// The scale of the data of `backlog` and `volume`. A backlog is twice this size.
    #[arg(long, default_value_t = 1000)]
    megabytes: u64,
    /// Also measure this build of Ottla, as the sides whose names begin with other-.
    #[arg(long, value_name = "PROGRAM")]
    other: Option<PathBuf>,
    /// Measure Ottla, the load and kfake below target as they are, without building them.
    #[arg(long)]
    no_build: bool,
}

impl Selection {
    /// The selected cases with their selected sides, and the warm-ups that they need.
    fn cases(&self, scenario: &Scenario) -> Vec<Case> {
        let mut selected: Vec<Case> = Vec::new();
        for case in scenario.cases.iter().filter(|case| !case.is_warm_up()) {
            let is_named = self.case.is_empty() || self.case.iter().any(|text| case.name.contains(text));
            let mut sides = self.with_other(&case.sides);
            sides.retain(|side| !side.is_other() || !matches!(case.work, Work::Outbox));
            sides.retain(|side| self.sides.is_empty() || self.sides.contains(side));
            if is_named && !sides.is_empty() {
                selected.push(Case { sides, ..case.clone() });
            }
        }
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
            Work::Backlog(..) | Work::Volume(_) => text += &format!(" --megabytes {}", self.megabytes),
            Work::Start(_) | Work::Fleet(_) | Work::Traffic(_) => {}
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
    /// Apache Kafka takes seconds to start and to become fast, so it also outlasts a scenario. A single Ottla starts
    /// anew for each measurement, so that its background work does not affect the next one.
    brokers: BTreeMap<Side, Broker>,
    transaction_client: TransactionClient,
    starts: Starts,
    clusters: Clusters,
    backlogs: Backlogs,
    pipelines: Pipelines,
    volumes: Volumes,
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
            if cases.iter().flat_map(|case| &case.sides).any(|side| *side == Side::Kfake) {
                programs::build_kfake()?;
            }
        }
        cases.iter().try_for_each(|case| measure::prepare(case.work))?;
        Ok(Runner {
            selection,
            brokers: BTreeMap::new(),
            transaction_client: TransactionClient::default(),
            starts: Starts::default(),
            clusters: Clusters::default(),
            backlogs: Backlogs::default(),
            pipelines: Pipelines::default(),
            volumes: Volumes::default(),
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
            java: sides.iter().any(|side| side.is_kafka()).then(java_version),
            measurements: Vec::new(),
        };
        if matches!(
            cases[0].work,
            Work::Cluster(_)
                | Work::Backlog(..)
                | Work::CatchUp(_)
                | Work::Pipeline(_)
                | Work::Fleet(_)
                | Work::Traffic(_)
                | Work::Volume(_)
        ) {
            self.brokers.clear();
            sides.into_iter().for_each(|side| self.run_alone(scenario, &cases, side, &mut results));
            self.pipelines = Pipelines::default();
            return Some(results);
        }
        let shares_kafka = !matches!(cases[0].work, Work::Start(_));
        for side in sides.into_iter().filter(|side| shares_kafka && side.is_kafka()) {
            if let Err(why) = self.start_kafka(side) {
                eprintln!("bench: FAILED: {side} does not start: {why}");
                results.add(Series::new("the start", side), 0, Err(why));
            }
        }
        if results.measurements.is_empty() {
            for round in 0..self.selection.rounds(scenario) {
                self.round(scenario, &cases, round, &mut results);
            }
        }
        self.transaction_client = TransactionClient::default();
        self.starts = Starts::default();
        Some(results)
    }

    /// Measures all rounds of one case before the next case, so that light loads precede the rewriting of heavy ones.
    fn run_alone(&mut self, scenario: &Scenario, cases: &[Case], side: Side, results: &mut Results) {
        for case in cases.iter().filter(|case| case.sides.contains(&side)) {
            let mut case = Case { sides: vec![side], ..case.clone() };
            if let Schedule::WarmUp { millis } = &mut case.schedule {
                // These warm-ups are long, so they follow --seconds.
                *millis = *millis * self.selection.millis(scenario) / scenario.millis.max(1);
            }
            for round in 0..self.selection.rounds(scenario) {
                self.round(scenario, std::slice::from_ref(&case), round, results);
            }
        }
        self.clusters = Clusters::default();
        self.backlogs = Backlogs::default();
        self.volumes = Volumes::default();
    }

    fn round(&mut self, scenario: &Scenario, cases: &[Case], round: usize, results: &mut Results) {
        for case in cases {
            for side in case.sides.iter().copied().cycle().skip(round).take(case.sides.len()) {
                let series = Series::new(&case.name, side);
                let millis = match case.schedule {
                    Schedule::WarmUp { .. } if round > 0 => continue,
                    Schedule::WarmUp { millis } => millis,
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
                let outcome = self.measure(case.work, side, millis);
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

    fn measure(&mut self, work: Work, side: Side, millis: u64) -> Result<Sample, String> {
        let other = self.selection.other.as_deref();
        let megabytes = self.selection.megabytes;
        match work {
            Work::Start(start) => self.starts.measure(start, side, other),
            Work::Pipeline(work) => self.pipelines.measure(work, side, other, millis),
            Work::Outbox => measure::outbox::measure(side, millis),
            Work::Fleet(fleet) => measure::fleet::measure(fleet),
            Work::Traffic(traffic) => measure::fleet::traffic::measure(traffic, side),
            Work::Cluster(work) => self.clusters.measure(work, side, millis),
            Work::Backlog(backlog, reader) => {
                self.backlogs.measure(backlog, reader, side, 2 * megabytes * 1_000_000)
            }
            Work::CatchUp(client) => self.backlogs.catch_up(client, Duration::from_millis(300 * megabytes)),
            Work::Volume(work) => self.volumes.measure(work, side, other, megabytes * 1_000_000),
            _ if side.is_kafka() => {
                self.start_kafka(side)?;
                let broker = self.brokers.get(&side).ok_or_else(|| format!("{side} does not run"))?;
                measure::run(work, broker, millis, &mut self.transaction_client)
            }
            _ => {
                let broker = Broker::start(side, other)?;
                let outcome = measure::run(work, &broker, millis, &mut self.transaction_client);
                drop(broker);
                // The file system frees the removed data here, and not during the next measurement.
                rustix::fs::sync();
                outcome
            }
        }
    }

    /// Starts and warms up a side of Apache Kafka, unless it runs.
    fn start_kafka(&mut self, side: Side) -> Result<(), String> {
        if let Entry::Vacant(entry) = self.brokers.entry(side) {
            let broker = Broker::start(side, None)?;
            measure::produce::warm_up(&broker)?;
            entry.insert(broker);
        }
        Ok(())
    }
}

/// The speed of Apache Kafka depends on it.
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
    fn a_selection_keeps_only_the_warm_ups_of_its_sides_and_clients() {
        let case = "librdkafka: records of 1 KiB";
        let expected = ["warm-up [KafkaCache]".to_owned(), format!("{case} [KafkaCache]")];
        assert_eq!(selected("headline", case, Side::KafkaCache), expected);
        assert_eq!(selected("headline", case, Side::OttlaDisk), [format!("{case} [OttlaDisk]")]);
        assert!(selected("headline", "no such case", Side::KafkaCache).is_empty());
    }
}
