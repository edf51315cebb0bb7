//! Judges the heartbeats of the members of consumer groups and streams groups (G-180, G-181, G-184).
//!
//! A member takes a new id whenever it joins. So an accepted heartbeat proves that the member has been in the group
//! since its join, and that it has owned the partitions that it lists since it received them.

use crate::violation::{Violation, violation};
use std::collections::BTreeMap;

/// A heartbeat that the broker has accepted. Times are in any unit that all members share.
#[derive(Clone, Debug)]
pub struct Heartbeat {
    /// The group.
    pub group: String,
    /// The member id.
    pub member: String,
    /// When the request was sent.
    pub sent: u64,
    /// The member epoch of the request, and that of the response.
    pub epochs: (i32, i32),
    /// The partitions or active tasks in the request, each with the time at which the member received it.
    pub owned: BTreeMap<i32, u64>,
}

/// The anomalies in the heartbeats of any number of groups.
pub fn judge(heartbeats: &[Heartbeat]) -> Vec<Violation> {
    let mut found = Vec::new();
    // Until when each ownership has certainly lasted, by group, partition, beginning and member.
    let mut spans: BTreeMap<(&str, i32, u64, &str), u64> = BTreeMap::new();
    for Heartbeat { group, member, sent, epochs: (before, after), owned } in heartbeats {
        if after < before {
            found.push(violation(
                "epoch-back",
                format!("{member} of {group} went from epoch {before} to {after}"),
            ));
        }
        for (&partition, &since) in owned {
            let until = spans.entry((group, partition, since, member)).or_default();
            *until = (*until).max(*sent);
        }
    }
    for ((earlier, until), (group, partition, since, member)) in spans.iter().zip(spans.keys().skip(1)) {
        if (earlier.0, earlier.1) == (*group, *partition) && since < until {
            found.push(violation(
                "two-owners",
                format!("{} and {member} of {group} owned partition {partition} at {since}", earlier.3),
            ));
        }
    }
    found
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn g_180_g_181_overlapping_owners_and_falling_epochs_are_found() {
        let beat = |member: &str, since, sent, epochs| Heartbeat {
            group: "g".to_owned(),
            member: member.to_owned(),
            sent,
            epochs,
            owned: [(0, since)].into(),
        };
        let classes = |second| {
            judge(&[beat("a", 1, 5, (2, 2)), second]).iter().map(|one| one.class).collect::<Vec<_>>()
        };
        assert!(classes(beat("b", 6, 9, (3, 4))).is_empty());
        assert_eq!(classes(beat("b", 4, 9, (3, 3))), ["two-owners"]);
        assert_eq!(classes(beat("a", 1, 9, (2, 1))), ["epoch-back"]);
    }
}
