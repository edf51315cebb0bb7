//! All nodes crash together, which loses steps that were acknowledged early. Spring Kafka 3 must stay exact, and the
//! doctor must name each producer whose commit was refused. What the other frameworks do is only reported.

use super::brokers::Brokers;
use super::run::Run;
use super::{doctor, error_lines};
use crate::files;
use std::collections::BTreeSet;

const MUST_STAY_EXACT: &str = "spring-3";
/// A crash refuses no commit if it happens to lose no step, and then proves nothing.
const MAX_EXTRA_CRASHES: u32 = 3;

pub(super) fn check(run: &mut Run, rounds: u32) -> Result<(), String> {
    run.await_programs()?;
    let mut refused_ids = Vec::new();
    let mut diagnosis = Ok(());
    for number in 1..=rounds + MAX_EXTRA_CRASHES {
        run.await_early_acks()?;
        let earlier = run.brokers.refused_ids()?;
        run.while_busy(Brokers::crash_all)?;
        run.copy_more()?;
        let count = run.brokers.refused_commits()?;
        println!("crash {number} of all nodes: {count} commits refused");
        refused_ids = run.brokers.refused_ids()?;
        let logged = refused_ids.len() - earlier.len();
        if (logged as i64) < count {
            return Err(format!(
                "the brokers have refused {count} commits, but their logs name only {logged}"
            ));
        }
        // The findings are in the leader's memory, so the doctor knows only the refusals since the last crash.
        diagnosis = diagnosis.and(doctor::await_findings(&run.brokers, &added(&earlier, &refused_ids)));
        if number >= rounds && (count > 0 || !refused_ids.is_empty() || !run.brokers.has_pattern) {
            break;
        }
    }
    report(run, &refused_ids)?;
    diagnosis?;
    if run.brokers.has_pattern && refused_ids.is_empty() {
        return Err("no crash has made the brokers refuse a commit".to_owned());
    }
    Ok(())
}

/// The ids that occur more often in `all` than in `earlier`.
fn added<'a>(earlier: &[String], all: &'a [String]) -> BTreeSet<&'a str> {
    let count = |ids: &[String], id: &String| ids.iter().filter(|other| *other == id).count();
    all.iter().filter(|id| count(all, id) > count(earlier, id)).map(String::as_str).collect()
}

/// Prints what has become of each program. Fails if one that must stay exact has not.
fn report(run: &Run, refused_ids: &[String]) -> Result<(), String> {
    let mut failures = Vec::new();
    for (pipeline, outcome) in run.pipelines.iter().zip(run.outcomes()?) {
        let program = &pipeline.program;
        let refusals = refused_ids.iter().filter(|id| program.owns(id)).count();
        println!("{}: {outcome}; {refusals} commits refused", program.name);
        let log = files::read(&run.brokers.folder().join(format!("{}.log", program.name)))?;
        error_lines::distinct(&log).iter().for_each(|line| println!("    {line}"));
        if program.framework == MUST_STAY_EXACT && !outcome.is_exact() {
            failures.push(format!("{} {outcome}", program.name));
        }
    }
    if failures.is_empty() { Ok(()) } else { Err(failures.join("; ")) }
}
