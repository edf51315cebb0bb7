//! The report of a scenario as Markdown, written from its results.

use crate::figures::{COLUMNS, MEGABYTES, P99, START, TRANSACTIONS};
use crate::goal::{Bound, Goal};
use crate::results::{Results, Series, Spread};
use crate::scenario::{Case, Scenario};
use crate::sides::Side::{self, *};
use std::collections::BTreeSet;

/// The first side is compared with each of the others that a case has.
const COMPARISONS: [(Side, &[Side]); 7] = [
    (OttlaDisk, &[Sink, SinkTransactions, KafkaFlush, KafkaCache, KfakeSync]),
    (OttlaOs, &[SinkDiscard, KafkaCache, Kfake]),
    (OttlaMemory, &[Kfake]),
    (OttlaTls, &[KafkaTls, OttlaOs]),
    (OttlaSasl, &[OttlaOs]),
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
        text += &format!("{:<27}{}\n", scenario.name, scenario.title);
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
    let program = if sides.contains(&Apicurio) { "Apicurio" } else { "Apache Kafka" };
    let java = results.java.iter().map(|java| format!(" {program} has 512 MiB of heap, on {java}."));
    let parts = [
        format!("## {}\n\n    {}", scenario.title, results.command),
        scenario.method.to_owned(),
        format!("Load and broker share {} cores.{} {READING}", results.cores, java.collect::<String>()),
        sides.iter().map(|side| format!("- `{side}`: {}.\n", side.description())).collect(),
        goals(&scenario.goals, results),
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

fn goals(goals: &[Goal], results: &Results) -> String {
    let row = |goal: &Goal| {
        let Series { case, side } = &goal.series;
        let sides = match &goal.by {
            None => side.to_string(),
            Some(by) if by.case == *case => format!("{side} / {}", by.side),
            Some(by) => format!("{side} / {}, {}", by.side, by.case),
        };
        let bound = match goal.bound {
            None => String::new(),
            Some(Bound::AtLeast(bound)) => format!("at least {bound}"),
            Some(Bound::AtMost(bound)) => format!("at most {}", (bound * 1e3).round() / 1e3),
        };
        let other = cell(goal.for_other_build().and_then(|other| other.value(results)), 2);
        let value = cell(goal.value(results), 2);
        vec![
            case.clone(),
            goal.figure.title.to_owned(),
            sides,
            bound,
            other,
            value,
            goal.verdict(results).to_owned(),
        ]
    };
    let rows: Vec<_> = goals.iter().map(row).collect();
    table(&["case", "figure", "of", "goal", "other build", "value", ""], &rows)
}

fn ratios(scenario: &Scenario, results: &Results) -> String {
    let mut rows = Vec::new();
    for Case { name, .. } in measured(scenario) {
        for (side, others) in COMPARISONS {
            for by in others {
                let ratio = |figure| results.ratio(&Series::new(name, side), &Series::new(name, *by), figure);
                let ratios = [ratio(MEGABYTES).or(ratio(TRANSACTIONS)), ratio(P99), ratio(START)];
                if ratios.iter().any(Option::is_some) {
                    let head = [name.clone(), format!("{side} / {by}")];
                    rows.push(head.into_iter().chain(ratios.map(|ratio| cell(ratio, 2))).collect());
                }
            }
        }
    }
    table(&["case", "ratio", "rate", "p99", "start"], &rows)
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
    fn goals_use_the_figures_that_they_name() {
        let results = Results::default()
            .with("1 MiB batches, 1 producer", OttlaDisk, "requests=1000 bytes=1e9 seconds=1 broker_cpu=0.5")
            .with("1 MiB batches, 1 producer", Sink, "requests=1000 bytes=1e9 seconds=1 broker_cpu=1")
            .with(
                "1 KiB requests, 64 in flight",
                OttlaDisk,
                "requests=1000 bytes=1e9 seconds=1 broker_cpu=0.02",
            );
        let expected = [
            "| broker CPU, s/GB | ottla-disk / sink | at most 1.111 | 0.50 | met |",
            "| broker CPU, us/request | ottla-disk | at most 10 | 20.00 | **missed** |",
            "| ottla-disk / sink | at least 0.6 |  | not measured |",
        ];
        assert_reports("produce-batches", &results, &expected);
        let results = Results::default()
            .with("1 KiB to 10 partitions", OttlaOs, "requests=1000 seconds=1")
            .with("1 KiB to 200 of 10,000 partitions", OttlaOs, "requests=900 seconds=1");
        assert_reports("partitions-many", &results, &["| at least 0.95 | 0.90 | **missed** |"]);
    }

    #[test]
    fn goals_and_ratios_compare_the_sides_that_they_name() {
        let mut results = Results::default();
        for (side, bytes) in [(OttlaOs, 100), (OttlaSasl, 96), (OttlaTls, 50), (KafkaTls, 10)] {
            let line = format!("requests=1 seconds=1 broker_cpu=1 bytes={bytes}");
            results = results.with("produce 1 MiB batches", side, &line);
        }
        let expected = [
            "at least 1.3 | 5.00 | met",
            "at most 2.2 | 2.00 | met",
            "at least 0.97 | 0.96 | **missed**",
            "| produce 1 MiB batches | ottla-tls / ottla-os | 0.50 |",
            "- `kafka-tls`: Apache Kafka from the page cache, over TLS.",
        ];
        assert_reports("security", &results, &expected);
    }

    #[test]
    fn a_start_is_compared_with_the_scan_before_it() {
        let mut results = Results::default();
        for line in ["start=300 scan_ms=300", "start=800 scan_ms=400", "start=400 scan_ms=500"] {
            results =
                results.with("500 MiB of tail, after kill -9", OttlaDisk, &format!("requests=1 {line}"));
        }
        let expected =
            ["| at most 1.5 | 1.00 [0.80 - 2.00] | met |", "| ottla-disk | 400.0 [300.0 - 800.0] |"];
        assert_reports("restart", &results, &expected);
    }
}
