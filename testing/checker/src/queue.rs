//! Judges a share group that reads committed records and has a dead-letter queue (G-183).
//!
//! A successful acknowledgement alone proves little: the protocol also reports success for a record that another member
//! has completed meanwhile (G-120). An acknowledgement is *timely* if it was answered in the session of its delivery
//! before the lock could expire. Then the member held the record, and the acknowledgement must have taken effect.

use crate::history::Outcome;
use crate::violation::{Violation, violation};
use std::collections::{BTreeMap, BTreeSet};

/// What the members of a share group saw. Records are named by their unique values.
#[derive(Clone, Debug, Default)]
pub struct QueueHistory {
    /// `share.delivery.count.limit`.
    pub delivery_limit: i16,
    /// The lock duration, in the unit of all times.
    pub lock_duration: u64,
    /// The deliveries of each record.
    pub deliveries: BTreeMap<String, Vec<Delivery>>,
    /// All committed records of the topics, read after the group had time to finish them.
    pub committed: BTreeSet<String>,
    /// The records in the dead-letter queue at that time.
    pub dead_letters: BTreeSet<String>,
}

/// A record that a member has received, and what the member did with it.
#[derive(Clone, Copy, Debug)]
pub struct Delivery {
    /// When the fetch was sent.
    pub requested: u64,
    /// The delivery count.
    pub count: i16,
    /// What the member has sent in the same session, the outcome, and when it was known. None if it sent nothing.
    pub acknowledgement: Option<(Verdict, Outcome, u64)>,
}

/// The type of an acknowledgement.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Verdict {
    /// The record is processed.
    Accept,
    /// It should be delivered again.
    Release,
    /// It belongs into the dead-letter queue.
    Reject,
}

/// The anomalies of a history.
pub fn judge(history: &QueueHistory) -> Vec<Violation> {
    let records: BTreeSet<&String> = history.committed.iter().chain(history.deliveries.keys()).collect();
    let found = records.into_iter().flat_map(|record| {
        let deliveries = history.deliveries.get(record).map_or(&[][..], Vec::as_slice);
        history
            .anomalies(record, deliveries)
            .map(move |class| violation(class, format!("{record}, {deliveries:?}")))
    });
    found.collect()
}

impl QueueHistory {
    fn anomalies(&self, record: &str, deliveries: &[Delivery]) -> impl Iterator<Item = &'static str> {
        let acknowledged = || deliveries.iter().filter_map(|one| Some((one, one.acknowledgement?)));
        let is_timely = |one: &Delivery, answered: u64| answered < one.requested + self.lock_duration;
        let timely = || {
            acknowledged()
                .filter(|(one, (.., at))| is_timely(one, *at))
                .map(|(_, (verdict, outcome, _))| (verdict, outcome))
        };
        let accepted = timely().filter(|result| *result == (Verdict::Accept, Outcome::Ok)).count();
        let may_be_accepted = acknowledged()
            .any(|(_, (verdict, outcome, _))| verdict == Verdict::Accept && outcome != Outcome::Fail);
        let mut completions = acknowledged()
            .filter(|(_, (verdict, outcome, _))| *verdict != Verdict::Release && *outcome == Outcome::Ok);
        let is_repeated = completions.any(|(one, (.., at))| {
            deliveries
                .iter()
                .any(|other| other.requested > at || (is_timely(one, at) && other.count > one.count))
        });
        let counts: BTreeSet<i16> = deliveries.iter().map(|one| one.count).collect();
        let is_committed = self.committed.contains(record);
        let is_dead = self.dead_letters.contains(record);
        let classes = [
            ("accepted-twice", accepted > 1),
            ("delivered-after-completion", is_repeated),
            ("delivery-count-repeated", counts.len() < deliveries.len()),
            ("delivery-limit-exceeded", counts.last() > Some(&self.delivery_limit)),
            ("lock-lost", timely().any(|(_, outcome)| outcome == Outcome::Fail)),
            ("uncommitted-delivery", !is_committed),
            ("accepted-dead-letter", accepted > 0 && is_dead),
            ("lost-record", is_committed && !may_be_accepted && !is_dead),
        ];
        classes.into_iter().filter_map(|(class, applies)| applies.then_some(class))
    }
}

#[cfg(test)]
mod tests {
    use super::Verdict::{Accept, Reject, Release};
    use super::*;

    /// Each delivery is its time, its count, the verdict, and the time of the successful answer.
    fn classes(deliveries: &[(u64, i16, Verdict, u64)], is_dead: bool) -> Vec<&'static str> {
        let deliveries = deliveries.iter().map(|&(requested, count, verdict, at)| Delivery {
            requested,
            count,
            acknowledgement: Some((verdict, Outcome::Ok, at)),
        });
        let history = QueueHistory {
            delivery_limit: 2,
            lock_duration: 10,
            deliveries: [("r".to_owned(), deliveries.collect())].into(),
            committed: ["r".to_owned()].into(),
            dead_letters: is_dead.then(|| "r".to_owned()).into_iter().collect(),
        };
        judge(&history).iter().map(|one| one.class).collect()
    }

    #[test]
    fn g_183_repeated_lost_and_excessive_deliveries_are_found() {
        assert!(classes(&[(0, 1, Release, 1), (2, 2, Reject, 3)], true).is_empty());
        assert!(
            classes(&[(0, 1, Accept, 30), (11, 2, Accept, 12)], false).is_empty(),
            "the first lock had expired"
        );
        assert_eq!(
            classes(&[(0, 1, Accept, 5), (1, 2, Accept, 6)], false),
            ["accepted-twice", "delivered-after-completion"]
        );
        assert_eq!(classes(&[(0, 1, Release, 1), (2, 1, Accept, 3)], false), ["delivery-count-repeated"]);
        assert_eq!(classes(&[(0, 3, Accept, 1)], true), ["delivery-limit-exceeded", "accepted-dead-letter"]);
        assert_eq!(classes(&[(0, 1, Reject, 1)], false), ["lost-record"]);
    }
}
