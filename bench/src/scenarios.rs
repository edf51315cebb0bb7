//! The table of all scenarios. To add one, write a function in the file of its subject and name it in [`all`].

use crate::scenario::Scenario;
use crate::sides::Side::{self, KafkaCache, KafkaFlush, Kfake, OttlaDisk, OttlaOs, Sink, SinkDiscard};

mod backlog;
mod clients;
mod cluster;
mod fetch;
mod history;
mod import;
mod latency;
mod partitions;
mod produce;
mod registry;
mod security;
mod serial;
mod start;
mod transactions;

/// In the order in which they run. Starts are first, while no other broker runs.
pub(crate) fn all() -> Vec<Scenario> {
    vec![
        start::start(),
        start::restart(),
        registry::registry(),
        produce::small_records(),
        produce::batches(),
        produce::keyed(),
        produce::sustained(),
        produce::by_batch_size(),
        produce::retention(),
        history::history(),
        latency::idle(),
        latency::low_load(),
        latency::by_rate(),
        latency::under_load(),
        latency::busy_broker(),
        latency::tail(),
        latency::end_to_end(),
        fetch::by_source(),
        fetch::consumers(),
        fetch::large_batches(),
        partitions::mostly_idle(),
        partitions::many(),
        transactions::by_client(),
        transactions::by_producers(),
        serial::share(),
        clients::stock_clients(),
        clients::commands(),
        security::security(),
        import::import(),
        cluster::cluster(),
        backlog::backlog(),
    ]
}

/// The goal for a rate that should be that of the sink. A time or a cost may be its reciprocal.
const NEAR_SINK: f64 = 0.9;

/// Both brokers, synced and from the page cache.
const BROKERS: [Side; 4] = [OttlaDisk, KafkaFlush, OttlaOs, KafkaCache];
/// The same with the limit of each pair. Sides that are compared follow each other.
const WITH_SINKS: [Side; 6] = [Sink, OttlaDisk, KafkaFlush, SinkDiscard, OttlaOs, KafkaCache];
/// For loads that Apache Kafka cannot keep up with if it flushes.
const WITHOUT_FLUSH: [Side; 4] = [Sink, OttlaDisk, OttlaOs, KafkaCache];
/// The brokers that a developer can run locally.
const LOCAL_BROKERS: [Side; 4] = [OttlaDisk, OttlaOs, KafkaCache, Kfake];

/// One round on [`LOCAL_BROKERS`]. The bytes are limited, because kfake keeps all records in memory.
fn overview() -> Scenario {
    Scenario { millis: 3000, rounds: 1, max_bytes: 4 << 30, ..Scenario::long() }
}

/// "1 producer", "3 producers".
fn counted(number: u32, noun: &str) -> String {
    format!("{number} {noun}{}", if number == 1 { "" } else { "s" })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::results::Series;
    use crate::scenario::{Case, Horizontal};
    use crate::work::Rate;
    use std::collections::BTreeSet;

    fn contains(cases: &[Case], series: &Series) -> bool {
        cases.iter().any(|case| case.name == series.case && case.sides.contains(&series.side))
    }

    #[test]
    fn names_are_unique() {
        let mut names = BTreeSet::new();
        for scenario in all() {
            assert!(names.insert(scenario.name.to_owned()), "{}", scenario.name);
            for case in scenario.cases.iter().filter(|case| !case.is_warm_up()) {
                assert!(names.insert(format!("{}: {}", scenario.name, case.name)), "{}", case.name);
            }
        }
    }

    #[test]
    fn goals_rates_and_plots_refer_to_what_is_measured() {
        for Scenario { name, cases, goals, plots, has_fresh_brokers, .. } in all() {
            for series in goals.iter().flat_map(|goal| goal.by.iter().chain([&goal.series])) {
                assert!(contains(&cases, series), "{name}: {} on {}", series.case, series.side);
            }
            for (index, case) in cases.iter().enumerate() {
                assert!(has_fresh_brokers || case.properties.is_empty(), "{name}: {}", case.name);
                if let Some(Rate::PartOf { case: earlier, side, .. }) = case.work.rate() {
                    assert!(contains(&cases[..index], &Series::new(earlier, side)), "{name}: {}", case.name);
                }
            }
            for plot in plots {
                let points = || cases.iter().filter(|case| !case.is_warm_up());
                assert!(
                    points().all(|case| plot.sides.iter().all(|side| case.sides.contains(side))),
                    "{name}"
                );
                if let Horizontal::Values(_, values) = plot.horizontal {
                    assert_eq!(values.len(), points().count(), "{name}");
                }
            }
        }
    }
}
