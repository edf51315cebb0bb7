//! The table of all scenarios. To add one, write a function in the file of its subject and name it in [`all`].

use crate::scenario::Scenario;
use crate::sides::Side::{self, KafkaCache, KafkaFlush, OttlaDisk, OttlaOs, Sink, SinkDiscard};

mod backlog;
mod cluster;
mod fetch;
mod headline;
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
        headline::headline(),
        produce::small_records(),
        produce::batches(),
        produce::keyed(),
        produce::sustained(),
        produce::retention(),
        history::history(),
        latency::tail(),
        latency::end_to_end(),
        fetch::consumers(),
        fetch::large_batches(),
        partitions::many(),
        transactions::by_client(),
        serial::share(),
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

/// "1 producer", "3 producers".
fn counted(number: u32, noun: &str) -> String {
    format!("{number} {noun}{}", if number == 1 { "" } else { "s" })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::results::Series;
    use crate::scenario::Case;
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
    fn goals_and_rates_refer_to_what_is_measured() {
        for Scenario { name, cases, goals, has_fresh_brokers, .. } in all() {
            for series in goals.iter().flat_map(|goal| goal.by.iter().chain([&goal.series])) {
                assert!(contains(&cases, series), "{name}: {} on {}", series.case, series.side);
            }
            for (index, case) in cases.iter().enumerate() {
                assert!(has_fresh_brokers || case.properties.is_empty(), "{name}: {}", case.name);
                if let Some(Rate { case: earlier, side, .. }) = case.work.rate() {
                    assert!(contains(&cases[..index], &Series::new(earlier, side)), "{name}: {}", case.name);
                }
            }
        }
    }
}
