//! The results of a scenario, which are stored as JSON, and their statistics over the rounds.

use crate::figures::{Figure, Sample};
use crate::sides::Side;
use ottla_harness::files;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::path::Path;

/// The content of `target/bench/results/NAME.json`.
#[derive(Default, Serialize, Deserialize)]
pub(crate) struct Results {
    /// The command that repeats the run.
    pub(crate) command: String,
    /// The cores that load and broker have shared.
    pub(crate) cores: usize,
    /// The Java runtime of Apache Kafka, if it was measured.
    pub(crate) java: Option<String>,
    pub(crate) measurements: Vec<Measurement>,
}

/// One case on one side in one round.
#[derive(Serialize, Deserialize)]
pub(crate) struct Measurement {
    pub(crate) case: String,
    pub(crate) side: Side,
    pub(crate) round: usize,
    #[serde(flatten)]
    pub(crate) outcome: Outcome,
}

#[derive(Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum Outcome {
    Sample(Sample),
    Error(String),
}

/// The measurements of one case on one side.
#[derive(Clone, PartialEq)]
pub(crate) struct Series {
    pub(crate) case: String,
    pub(crate) side: Side,
}

impl Series {
    pub(crate) fn new(case: &str, side: Side) -> Series {
        Series { case: case.to_owned(), side }
    }
}

/// A value over several rounds, with the range of the single rounds.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) struct Spread {
    pub(crate) middle: f64,
    pub(crate) min: f64,
    pub(crate) max: f64,
}

impl Spread {
    /// The middle is the median.
    fn of(values: impl Iterator<Item = f64>) -> Option<Spread> {
        let mut values: Vec<f64> = values.collect();
        values.sort_by(f64::total_cmp);
        let last = values.len().checked_sub(1)?;
        let middle = f64::midpoint(values[last / 2], values[values.len() / 2]);
        Some(Spread { middle, min: values[0], max: values[last] })
    }
}

impl Results {
    pub(crate) fn save(&self, file: &Path) -> Result<(), String> {
        files::write(file, serde_json::to_string_pretty(self).map_err(|e| e.to_string())?)
    }

    pub(crate) fn load(file: &Path) -> Result<Results, String> {
        serde_json::from_str(&files::read(file)?).map_err(|e| format!("{}: {e}", file.display()))
    }

    pub(crate) fn add(&mut self, series: Series, round: usize, outcome: Result<Sample, String>) {
        let outcome = outcome.map_or_else(Outcome::Error, Outcome::Sample);
        self.measurements.push(Measurement { case: series.case, side: series.side, round, outcome });
    }

    pub(crate) fn failures(&self) -> impl Iterator<Item = String> {
        self.measurements.iter().filter_map(|one| match &one.outcome {
            Outcome::Error(why) => Some(format!("{} on {}: {why}", one.case, one.side)),
            Outcome::Sample(_) => None,
        })
    }

    pub(crate) fn has_failed(&self, series: &Series) -> bool {
        self.measurements_of(series).any(|one| matches!(one.outcome, Outcome::Error(_)))
    }

    fn measurements_of(&self, series: &Series) -> impl Iterator<Item = &Measurement> {
        self.measurements.iter().filter(|one| one.case == series.case && one.side == series.side)
    }

    /// The samples by their rounds.
    fn samples(&self, series: &Series) -> BTreeMap<usize, &Sample> {
        let samples = self.measurements_of(series).filter_map(|one| match &one.outcome {
            Outcome::Sample(sample) => Some((one.round, sample)),
            Outcome::Error(_) => None,
        });
        samples.collect()
    }

    pub(crate) fn value(&self, series: &Series, figure: Figure) -> Option<Spread> {
        let samples = self.samples(series);
        let mut spread = Spread::of(samples.values().filter_map(|sample| figure.of(sample)))?;
        if figure.is_pooled {
            spread.middle = figure.of(&Sample::sum(samples.into_values()))?;
        }
        Some(spread)
    }

    /// A figure of one series divided by that of another, over the rounds in which both were measured.
    pub(crate) fn ratio(&self, series: &Series, by: &Series, figure: Figure) -> Option<Spread> {
        let theirs = self.samples(by);
        let ratios = self.samples(series).into_iter().filter_map(|(round, sample)| {
            Some(figure.of(sample)? / figure.of(theirs.get(&round)?).filter(|by| *by > 0.0)?)
        });
        let mut spread = Spread::of(ratios)?;
        if figure.is_pooled {
            spread.middle = self.value(series, figure)?.middle / self.value(by, figure)?.middle;
        }
        Some(spread)
    }

    /// Adds the line of a load program as the next round of a series.
    #[cfg(test)]
    pub(crate) fn with(mut self, case: &str, side: Side, line: &str) -> Results {
        let series = Series::new(case, side);
        let round = self.measurements_of(&series).count();
        self.add(series, round, Sample::read(line));
        self
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::figures::{CPU_PER_GB, MEGABYTES, POOLED_P99, REQUESTS};

    fn spread(middle: f64, min: f64, max: f64) -> Option<Spread> {
        Some(Spread { middle, min, max })
    }

    #[test]
    fn the_middle_of_two_is_between_them() {
        assert_eq!(Spread::of([4.0, 1.0].into_iter()), spread(2.5, 1.0, 4.0));
        assert_eq!(Spread::of([9.0, 1.0, 2.0].into_iter()), spread(2.0, 1.0, 9.0));
        assert_eq!(Spread::of([9.0, 1.0, 2.0, 4.0].into_iter()), spread(3.0, 1.0, 9.0));
        assert_eq!(Spread::of([].into_iter()), None);
    }

    #[test]
    fn figures_are_medians_over_rounds_and_ratios_are_taken_round_by_round() {
        let line = |count: u64| format!("seconds=2.0 requests={count} bytes={count}e6 broker_cpu=1.0");
        let mut results = Results::default();
        for (ours, theirs) in [(100, 50), (300, 100), (200, 400)] {
            results =
                results.with("a", Side::OttlaOs, &line(ours)).with("a", Side::KafkaCache, &line(theirs));
        }
        let ours = Series::new("a", Side::OttlaOs);
        assert_eq!(results.value(&ours, MEGABYTES), spread(100.0, 50.0, 150.0));
        assert_eq!(results.value(&ours, CPU_PER_GB).unwrap().middle, 5.0);
        assert_eq!(
            results.ratio(&ours, &Series::new("a", Side::KafkaCache), REQUESTS),
            spread(2.0, 0.5, 3.0)
        );
        assert_eq!(results.ratio(&ours, &Series::new("a", Side::Kfake), REQUESTS), None);
    }

    #[test]
    fn a_pooled_p99_counts_the_requests_of_all_rounds() {
        let results = Results::default()
            .with("a", Side::OttlaDisk, "requests=1 within_900=97 within_50000=3")
            .with("a", Side::OttlaDisk, "requests=1 within_900=290 within_2000=10")
            .with("a", Side::KafkaCache, "requests=1 within_1000=100")
            .with("a", Side::KafkaCache, "requests=1 within_1000=100");
        let ours = Series::new("a", Side::OttlaDisk);
        assert_eq!(results.value(&ours, POOLED_P99), spread(2.0, 2.0, 50.0));
        assert_eq!(
            results.ratio(&ours, &Series::new("a", Side::KafkaCache), POOLED_P99),
            spread(2.0, 2.0, 50.0)
        );
    }

    /// bench/README.md describes this format.
    #[test]
    fn results_are_stored_with_their_failures() {
        let results = Results::default().with("a", Side::OttlaDisk, "requests=3 seconds=0.5").with(
            "b",
            Side::KafkaCache,
            "",
        );
        let json = serde_json::to_value(&results).unwrap();
        let first = r#"{"case":"a","side":"ottla-disk","round":0,"sample":{"requests":3.0,"seconds":0.5}}"#;
        assert_eq!(json["measurements"][0].to_string(), first);
        assert!(json["measurements"][1]["error"].is_string());
        let found: Results = serde_json::from_value(json).unwrap();
        assert_eq!(found.value(&Series::new("a", Side::OttlaDisk), REQUESTS), spread(6.0, 6.0, 6.0));
        assert!(found.has_failed(&Series::new("b", Side::KafkaCache)));
        assert_eq!(found.failures().count(), 1);
    }
}
