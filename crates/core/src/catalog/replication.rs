//! The replicas that clients have declared for a topic, and its leader epoch. They decide only what clients see.
//!
//! Records have them as pairs at the end of the topic's configuration. A version that does not know their keys keeps
//! them, and shows them to no client, so they need no cluster level.

use super::LEADER_EPOCH;
use std::collections::BTreeMap;
use std::sync::Arc;

/// Its value is like `0:1,2;5:3,1`: each assigned partition with its broker ids.
const ASSIGNMENTS_KEY: &str = "~assignments";
/// Its value is a leader epoch above 0.
const EPOCH_KEY: &str = "~epoch";
/// Its value is a replication factor above 1.
const REPLICAS_KEY: &str = "~replicas";
/// The memory of an assigned partition without its broker ids, in bytes.
const ASSIGNMENT_BYTES: usize = 96;
/// The memory of a map with few entries, in bytes.
const MAP_BYTES: usize = 384;

/// The brokers that clients have chosen for partitions of a topic. Most topics have none, and a clone is cheap.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Assignments(Option<Arc<BTreeMap<i32, Vec<i32>>>>);

impl Assignments {
    /// The broker ids of a partition, the preferred leader first; empty if it has not been assigned.
    pub fn of(&self, partition: i32) -> &[i32] {
        self.0.as_ref().and_then(|all| all.get(&partition)).map_or(&[], Vec::as_slice)
    }

    /// These assignments, with those of some partitions added or replaced.
    #[must_use]
    pub fn with(&self, changes: impl IntoIterator<Item = (i32, Vec<i32>)>) -> Assignments {
        let mut all = self.0.as_deref().cloned().unwrap_or_default();
        all.extend(changes);
        Assignments((!all.is_empty()).then(|| Arc::new(all)))
    }

    pub(super) fn bytes(&self) -> usize {
        let entry = |ids: &Vec<i32>| ASSIGNMENT_BYTES + 2 * size_of_val(&ids[..]);
        self.0.as_ref().map_or(0, |all| MAP_BYTES + all.values().map(entry).sum::<usize>())
    }

    fn to_text(&self) -> Option<String> {
        let entry = |(partition, ids): (&i32, &Vec<i32>)| {
            format!("{partition}:{}", ids.iter().map(i32::to_string).collect::<Vec<_>>().join(","))
        };
        Some(self.0.as_ref()?.iter().map(entry).collect::<Vec<_>>().join(";"))
    }

    fn from_text(text: &str) -> Assignments {
        let entry = |entry: &str| {
            let (partition, ids) = entry.split_once(':')?;
            Some((partition.parse().ok()?, ids.split(',').map(|id| id.parse().ok()).collect::<Option<_>>()?))
        };
        Assignments::default().with(text.split(';').filter_map(entry))
    }
}

/// What records have of a topic in addition to its configuration.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Replication {
    pub(super) replicas: i16,
    pub(super) assignments: Assignments,
    pub(super) leader_epoch: i32,
}

impl Replication {
    /// That of a new topic with this replication factor.
    pub(super) fn new(replicas: i16) -> Replication {
        Replication { replicas, assignments: Assignments::default(), leader_epoch: LEADER_EPOCH }
    }
}

/// The configuration and the replication of a topic, as records have them.
pub(super) fn topic_pairs(
    configs: &BTreeMap<String, String>,
    replication: &Replication,
) -> Vec<(String, String)> {
    let Replication { replicas, assignments, leader_epoch } = replication;
    let mut pairs = super::pairs(configs);
    pairs.extend(assignments.to_text().map(|text| (ASSIGNMENTS_KEY.to_owned(), text)));
    pairs.extend((*leader_epoch > LEADER_EPOCH).then(|| (EPOCH_KEY.to_owned(), leader_epoch.to_string())));
    pairs.extend((*replicas > 1).then(|| (REPLICAS_KEY.to_owned(), replicas.to_string())));
    pairs
}

/// The reverse of [`topic_pairs`].
pub(super) fn split_topic_pairs(pairs: &[(String, String)]) -> (BTreeMap<String, String>, Replication) {
    let mut configs: BTreeMap<_, _> = pairs.iter().cloned().collect();
    let replication = Replication {
        replicas: configs.remove(REPLICAS_KEY).and_then(|count| count.parse().ok()).unwrap_or(1),
        assignments: configs
            .remove(ASSIGNMENTS_KEY)
            .map(|text| Assignments::from_text(&text))
            .unwrap_or_default(),
        leader_epoch: configs.remove(EPOCH_KEY).and_then(|epoch| epoch.parse().ok()).unwrap_or(LEADER_EPOCH),
    };
    // An emptied map would keep its memory.
    (if configs.is_empty() { BTreeMap::new() } else { configs }, replication)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_stored_form_is_sorted_and_reads_back() {
        let configs = BTreeMap::from([("retention.ms".to_owned(), "1".to_owned())]);
        let assignments =
            Assignments::default().with([(5, vec![9]), (0, vec![1, 2])]).with([(5, vec![3, 1])]);
        let replication = Replication { replicas: 2, assignments, leader_epoch: 7 };
        let pairs = topic_pairs(&configs, &replication);
        let expected =
            [("retention.ms", "1"), ("~assignments", "0:1,2;5:3,1"), ("~epoch", "7"), ("~replicas", "2")];
        assert_eq!(pairs, expected.map(|(key, value)| (key.to_owned(), value.to_owned())));
        assert_eq!(split_topic_pairs(&pairs), (configs, replication));
        assert_eq!(topic_pairs(&BTreeMap::new(), &Replication::new(1)), []);
    }
}
