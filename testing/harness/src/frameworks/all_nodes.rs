//! All nodes crash together, which loses steps that were acknowledged early. Every program must stay exact, and the
//! doctor must name each producer whose commit was refused.

use super::brokers::Brokers;
use super::doctor;
use super::run::Run;
use std::collections::BTreeSet;

/// A crash refuses no commit if it happens to lose no step, and then proves nothing.
const MAX_EXTRA_CRASHES: u32 = 3;

pub(super) fn check(run: &mut Run, rounds: u32) -> Result<(), String> {
    run.start_programs()?;
    // A round has one crash under load, and one without.
    let crashes = 2 * rounds;
    for number in 1..=crashes + MAX_EXTRA_CRASHES {
        run.await_early_acks()?;
        let earlier = run.brokers.refused_ids()?;
        if number.is_multiple_of(2) {
            run.become_idle()?;
            run.brokers.crash_all()?;
        } else {
            run.while_busy(Brokers::crash_all)?;
        }
        run.copy_more()?;
        let count = run.brokers.refused_commits()?;
        println!("crash {number} of all nodes: {count} commits refused");
        let refused_ids = run.brokers.refused_ids()?;
        let logged = refused_ids.len() - earlier.len();
        if (logged as i64) < count {
            return Err(format!(
                "the brokers have refused {count} commits, but their logs name only {logged}"
            ));
        }
        // The findings are in the leader's memory, so the doctor knows only the refusals since the last crash.
        doctor::await_findings(&run.brokers, &added(&earlier, &refused_ids))?;
        if number >= crashes && (!refused_ids.is_empty() || !run.brokers.has_pattern) {
            return run.check_outputs();
        }
    }
    Err("no crash has made the brokers refuse a commit".to_owned())
}

/// The ids that occur more often in `all` than in `earlier`.
fn added<'a>(earlier: &[String], all: &'a [String]) -> BTreeSet<&'a str> {
    let count = |ids: &[String], id: &String| ids.iter().filter(|other| *other == id).count();
    all.iter().filter(|id| count(all, id) > count(earlier, id)).map(String::as_str).collect()
}
