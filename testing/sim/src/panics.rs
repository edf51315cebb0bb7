//! Turns every panic during a seed into a finding.
//!
//! The broker survives most panics: tokio catches those of a connection, and the host those of a background job.
//! Clients then retry, and the history may be flawless. So a failed assertion is only certain to be seen in the hook.

use crate::Report;
use std::cell::RefCell;
use std::panic::{self, PanicHookInfo, UnwindSafe};
use std::sync::Once;

thread_local! {
    /// A seed runs on one thread, and tests run several seeds at once.
    static PANICS: RefCell<Vec<String>> = const { RefCell::new(Vec::new()) };
}

/// Runs a seed. Its panics come first in the findings, because the other findings usually follow from them.
pub(crate) fn watch(seed: u64, simulation: impl FnOnce() -> Report + UnwindSafe) -> Report {
    static HOOK: Once = Once::new();
    HOOK.call_once(|| {
        let previous = panic::take_hook();
        panic::set_hook(Box::new(move |info| {
            PANICS.with_borrow_mut(|panics| panics.push(describe(info)));
            previous(info);
        }));
    });
    PANICS.take();
    let mut report = panic::catch_unwind(simulation)
        .unwrap_or_else(|_| Report::of_failure(seed, "the simulation has ended early"));
    report.findings.splice(0..0, PANICS.take());
    report
}

fn describe(info: &PanicHookInfo<'_>) -> String {
    let message = info.payload_as_str().unwrap_or("no message").replace('\n', " ");
    match info.location() {
        Some(location) => format!("panic: {message} ({location})"),
        None => format!("panic: {message}"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn clean_report() -> Report {
        Report { seed: 7, hash: 0, findings: Vec::new(), figures: Vec::new(), lines: Vec::new() }
    }

    #[test]
    fn a_panic_that_the_broker_survives_is_a_finding_of_its_seed_alone() {
        let report = watch(7, || {
            assert!(panic::catch_unwind(|| panic!("in a job")).is_err());
            clean_report()
        });
        assert!(matches!(&report.findings[..], [finding] if finding.starts_with("panic: in a job (")));
        assert_eq!(watch(8, clean_report).findings, [""; 0]);
    }

    #[test]
    fn a_panic_that_ends_the_simulation_still_names_its_seed() {
        let report = watch(7, || panic!("in the host"));
        assert_eq!(report.seed, 7);
        assert!(report.findings[0].starts_with("panic: in the host ("));
    }
}
