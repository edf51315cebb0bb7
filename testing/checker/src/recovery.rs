//! Judges clients that have kept running while the log was replaced by earlier copies (C-51).
//!
//! A recovery may lose what was written between the copy and the recovery, and nothing else. A pipeline must be exact
//! for the input that has survived or came later.

use crate::violation::{Violation, violation};
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

/// What the clients have done, and what a reader of committed data finds at the end. Times are in any one unit.
#[derive(Debug, Default)]
pub struct RecoveryHistory {
    /// From each copy that was restored until its restoration.
    pub lost_times: Vec<Range<u64>>,
    /// Each value occurs in one of them.
    pub writes: Vec<AtomicWrite>,
    /// The ids that new producers have received.
    pub producer_ids: Vec<i64>,
    /// For each value that the pipeline has written, the input value that it was made from.
    pub origins: BTreeMap<String, String>,
    /// The final values of the pipeline's input.
    pub input: Vec<String>,
    /// The final values of all other topics.
    pub others: Vec<String>,
}

/// A batch or a transaction.
#[derive(Debug)]
pub struct AtomicWrite {
    /// Its values.
    pub values: Vec<String>,
    /// What its client knows.
    pub outcome: WriteOutcome,
}

/// What a client knows about its write.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum WriteOutcome {
    /// From the first attempt of the Produce or the commit until its acknowledgement.
    Acknowledged(Range<u64>),
    /// It has certainly failed.
    Failed,
    /// It may have succeeded.
    Unknown,
}

/// The anomalies of a history.
pub fn judge(history: &RecoveryHistory) -> Vec<Violation> {
    let mut found = Vec::new();
    let mut stored = BTreeSet::new();
    for value in history.input.iter().chain(&history.others) {
        if !stored.insert(value) {
            found.push(violation("duplicate", format!("{value} is stored twice")));
        }
    }
    found.extend(history.writes.iter().filter_map(|write| judge_write(write, &stored, &history.lost_times)));
    let mut ids = BTreeSet::new();
    for id in history.producer_ids.iter().filter(|id| !ids.insert(**id)) {
        found.push(violation("reused-id", format!("two producers have received the id {id}")));
    }
    found.extend(judge_pipeline(history));
    found
}

fn judge_write(
    write: &AtomicWrite,
    stored: &BTreeSet<&String>,
    lost_times: &[Range<u64>],
) -> Option<Violation> {
    let AtomicWrite { values, outcome } = write;
    let present = values.iter().filter(|value| stored.contains(value)).count();
    let may_be_lost =
        |time: &Range<u64>| lost_times.iter().any(|lost| time.start < lost.end && lost.start < time.end);
    match outcome {
        _ if present > 0 && present < values.len() => {
            Some(violation("torn", format!("only {present} of {values:?} are stored")))
        }
        WriteOutcome::Acknowledged(time) if present < values.len() && !may_be_lost(time) => {
            Some(violation("lost", format!("{values:?} were acknowledged outside the lost part of the log")))
        }
        WriteOutcome::Failed if present > 0 => {
            Some(violation("aborted-read", format!("{values:?} are stored although their write has failed")))
        }
        WriteOutcome::Acknowledged(_) | WriteOutcome::Failed | WriteOutcome::Unknown => None,
    }
}

fn judge_pipeline(history: &RecoveryHistory) -> Vec<Violation> {
    let mut copies: BTreeMap<&String, usize> = history.input.iter().map(|value| (value, 0)).collect();
    let mut found = Vec::new();
    for origin in history.others.iter().filter_map(|value| history.origins.get(value)) {
        match copies.get_mut(origin) {
            Some(count) => *count += 1,
            None => found.push(violation("output-without-input", format!("the input {origin} is lost"))),
        }
    }
    for (value, count) in copies.into_iter().filter(|(_, count)| *count != 1) {
        found.push(violation("inexact", format!("the input {value} was processed {count} times")));
    }
    found
}

#[cfg(test)]
mod tests {
    use super::*;

    fn names(text: &str) -> Vec<String> {
        text.split_whitespace().map(str::to_owned).collect()
    }

    /// The copy of time 10 is restored at time 20. The pipeline makes `A` from `a`, and so on.
    fn classes(input: &str, others: &str) -> Vec<&'static str> {
        let write = |values, outcome| AtomicWrite { values: names(values), outcome };
        let history = RecoveryHistory {
            lost_times: std::iter::once(10..20).collect(),
            writes: vec![
                write("a", WriteOutcome::Acknowledged(1..2)),
                write("b", WriteOutcome::Acknowledged(9..11)),
                write("c", WriteOutcome::Acknowledged(21..22)),
                write("x y", WriteOutcome::Unknown),
                write("z", WriteOutcome::Failed),
            ],
            producer_ids: vec![1, 2],
            origins: names("A A2 B C").into_iter().zip(names("a a b c")).collect(),
            input: names(input),
            others: names(others),
        };
        judge(&history).iter().map(|one| one.class).collect()
    }

    #[test]
    fn c_51_only_the_writes_between_a_copy_and_its_recovery_may_be_lost() {
        assert_eq!(classes("a b c", "A B C x y"), [""; 0]);
        assert_eq!(classes("a c", "A C"), [""; 0]);
        assert_eq!(classes("b c", "B C"), ["lost"]);
        assert_eq!(classes("a b", "A B"), ["lost"]);
        assert_eq!(classes("a c", "A C x"), ["torn"]);
        assert_eq!(classes("a c", "A C z"), ["aborted-read"]);
        assert_eq!(classes("a c c", "A C"), ["duplicate"]);
    }

    #[test]
    fn c_51_the_pipeline_must_be_exact_and_no_producer_id_may_return() {
        assert_eq!(classes("a b c", "A C"), ["inexact"]);
        assert_eq!(classes("a c", "A A2 C"), ["inexact"]);
        assert_eq!(classes("a c", "A B C"), ["output-without-input"]);
        let history = RecoveryHistory { producer_ids: vec![1, 2, 1], ..RecoveryHistory::default() };
        assert_eq!(judge(&history)[0].class, "reused-id");
    }
}
