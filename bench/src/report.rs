//! The report of a scenario as Markdown, written from its results.

use crate::figures::{COLUMNS, MEGABYTES, P50, P99, ROWS_PER_CPU, START, TRANSACTIONS};
use crate::results::{Results, Series, Spread};
use crate::scenario::{Case, Scenario};
use crate::sides::Side::{self, *};
use std::collections::BTreeSet;

/// The first side is compared with each of the others that a case has.
const COMPARISONS: &[(Side, &[Side])] = &[
    (OttlaDisk, &[KafkaCache, Debezium]),
    (OttlaOs, &[KafkaCache]),
    (OttlaMemory, &[Kfake]),
    (OttlaBucket, &[OttlaDisk]),
    (OttlaCluster, &[KafkaCluster]),
    (Bucket, &[Limit, OtherBucket]),
    (BucketEarly, &[Bucket, Limit, OtherBucketEarly]),
    (WalEarly, &[Wal, OtherWalEarly]),
    (OtherDisk, &[OttlaDisk]),
    (OtherOs, &[OttlaOs]),
];

const READING: &str = "A value is the median over the rounds, with the smallest and the largest in brackets. A ratio \
    compares two measurements of one round. Producers use acks=all. CPU is that of all threads of a process in the \
    measured time.";

/// One line for each scenario, and on request one for each of its cases.
pub(crate) fn list(scenarios: &[Scenario], with_cases: bool) -> String {
    let mut text = String::new();
    for scenario in scenarios {
        text += &format!("{:<20}{}\n", scenario.name, scenario.title);
        for case in measured(scenario).filter(|_| with_cases) {
            let sides: Vec<String> = case.sides.iter().map(Side::to_string).collect();
            text += &format!("    {:<56}{}\n", case.name, sides.join(","));
        }
    }
    text
}

fn measured(scenario: &Scenario) -> impl Iterator<Item = &Case> {
    scenario.cases.iter().filter(|case| !case.is_warm_up())
}

pub(crate) fn text(scenario: &Scenario, results: &Results) -> String {
    let sides: BTreeSet<Side> = results.measurements.iter().map(|one| one.side).collect();
    let java = results.java.iter().map(|java| format!(" Apache Kafka has 512 MiB of heap, on {java}."));
    let parts = [
        format!("## {}\n\n    {}", scenario.title, results.command),
        scenario.method.to_owned(),
        format!("Load and broker share {} cores.{} {READING}", results.cores, java.collect::<String>()),
        sides.iter().map(|side| format!("- `{side}`: {}.\n", side.description())).collect(),
        ratios(scenario, results),
        values(scenario, &sides, results),
        results.failures().map(|failure| format!("- **Failed**: {failure}\n")).collect(),
    ];
    parts.iter().filter(|part| !part.is_empty()).map(|part| format!("{}\n\n", part.trim_end())).collect()
}

/// A table without its empty columns; nothing if it has no rows.
fn table(titles: &[&str], rows: &[Vec<String>]) -> String {
    if rows.is_empty() {
        return String::new();
    }
    let used: Vec<usize> =
        (0..titles.len()).filter(|at| rows.iter().any(|row| !row[*at].is_empty())).collect();
    let line = |cell: &dyn Fn(usize) -> String| {
        used.iter().map(|at| format!("| {} ", cell(*at))).collect::<String>() + "|\n"
    };
    let head = line(&|at| titles[at].to_owned()) + &line(&|_| "---".to_owned());
    head + &rows.iter().map(|row| line(&|at| row[at].clone())).collect::<String>()
}

fn cell(spread: Option<Spread>, digits: usize) -> String {
    match spread {
        Some(Spread { middle, min, max }) if min == max => format!("{middle:.digits$}"),
        Some(Spread { middle, min, max }) => format!("{middle:.digits$} [{min:.digits$} - {max:.digits$}]"),
        None => String::new(),
    }
}

fn ratios(scenario: &Scenario, results: &Results) -> String {
    let mut rows = Vec::new();
    for Case { name, .. } in measured(scenario) {
        for &(side, others) in COMPARISONS {
            for by in others {
                let ratio = |figure| results.ratio(&Series::new(name, side), &Series::new(name, *by), figure);
                let ratios = [
                    ratio(MEGABYTES).or(ratio(TRANSACTIONS)),
                    ratio(P50),
                    ratio(P99),
                    ratio(START),
                    ratio(ROWS_PER_CPU),
                ];
                if ratios.iter().any(Option::is_some) {
                    let head = [name.clone(), format!("{side} / {by}")];
                    rows.push(head.into_iter().chain(ratios.map(|ratio| cell(ratio, 2))).collect());
                }
            }
        }
    }
    table(&["case", "ratio", "rate", "p50", "p99", "start", ROWS_PER_CPU.title], &rows)
}

fn values(scenario: &Scenario, sides: &BTreeSet<Side>, results: &Results) -> String {
    let mut rows = Vec::new();
    for case in measured(scenario) {
        for side in sides {
            let series = Series::new(&case.name, *side);
            let mut row = vec![case.name.clone(), side.to_string()];
            row.extend(COLUMNS.iter().map(|figure| cell(results.value(&series, *figure), figure.digits)));
            if row[2..].iter().any(|cell| !cell.is_empty()) {
                rows.push(row);
            }
        }
    }
    let titles: Vec<&str> =
        ["case", "side"].into_iter().chain(COLUMNS.iter().map(|figure| figure.title)).collect();
    table(&titles, &rows)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn scenario(name: &str) -> Scenario {
        crate::scenarios::all().into_iter().find(|scenario| scenario.name == name).unwrap()
    }

    #[track_caller]
    fn assert_reports(name: &str, results: &Results, expected: &[&str]) {
        let text = text(&scenario(name), results);
        for line in expected {
            assert!(text.contains(line), "no {line} in\n{text}");
        }
    }

    #[test]
    fn ratios_compare_the_sides_that_they_name() {
        let mut results = Results::default();
        for (side, bytes) in [(OttlaDisk, 50), (OttlaOs, 200), (KafkaCache, 100)] {
            let line = format!("requests=1 seconds=1 bytes={bytes}");
            results = results.with("1 MiB batches, 1 producer", side, &line);
        }
        let expected = [
            "| 1 MiB batches, 1 producer | ottla-disk / kafka-cache | 0.50 |",
            "| 1 MiB batches, 1 producer | ottla-os / kafka-cache | 2.00 |",
            "- `kafka-cache`: Apache Kafka with its defaults: it acknowledges from the page cache.",
        ];
        assert_reports("produce-sustained", &results, &expected);
    }

    #[test]
    fn a_start_is_compared_with_the_scan_before_it() {
        let mut results = Results::default();
        for line in ["start=300 scan_ms=300", "start=800 scan_ms=400", "start=400 scan_ms=500"] {
            results =
                results.with("500 MiB of tail, after kill -9", OttlaDisk, &format!("requests=1 {line}"));
        }
        let expected = ["| 1.00 [0.80 - 2.00] |", "| ottla-disk | 400.0 [300.0 - 800.0] |"];
        assert_reports("restart", &results, &expected);
    }
}
