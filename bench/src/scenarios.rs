//! The table of all scenarios. To add one, write a function in the file of its subject and name it in [`all`].

use crate::scenario::Scenario;

mod backlog;
mod cluster;
mod fleet;
mod headline;
mod outbox;
mod pipeline;
mod produce;
mod start;
mod volume;

/// In the order in which they run. Starts are first, while no other broker runs.
pub(crate) fn all() -> Vec<Scenario> {
    vec![
        start::start(),
        start::restart(),
        headline::headline(),
        produce::sustained(),
        cluster::cluster(),
        pipeline::pipeline(),
        outbox::outbox(),
        fleet::fleet(),
        backlog::backlog(),
        volume::volume(),
        volume::bucket_bytes(),
    ]
}

/// "1 producer", "3 producers".
fn counted(number: u32, noun: &str) -> String {
    format!("{number} {noun}{}", if number == 1 { "" } else { "s" })
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::BTreeSet;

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
    fn no_case_needs_another_build() {
        for case in all().into_iter().flat_map(|scenario| scenario.cases) {
            assert!(!case.sides.iter().any(|side| side.is_other()), "{}", case.name);
        }
    }
}
