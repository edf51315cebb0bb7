//! What clients have declared about the replicas of a topic. It decides only what Metadata lists.
//!
//! Records have it as pairs at the end of the topic's configuration. A version that does not know their keys keeps
//! them, and shows them to no client, so they need no cluster level.

use std::collections::BTreeMap;
use std::sync::Arc;

/// Its value is like `0:1,2;5:3,1`: each assigned partition with its broker ids.
const ASSIGNMENTS_KEY: &str = "~assignments";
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

/// The configuration, the replication factor and the assignments of a topic, as records have them.
pub(super) fn topic_pairs(
    configs: &BTreeMap<String, String>,
    replicas: i16,
    assignments: &Assignments,
) -> Vec<(String, String)> {
    let mut pairs = super::pairs(configs);
    pairs.extend(assignments.to_text().map(|text| (ASSIGNMENTS_KEY.to_owned(), text)));
    pairs.extend((replicas > 1).then(|| (REPLICAS_KEY.to_owned(), replicas.to_string())));
    pairs
}

/// The reverse of [`topic_pairs`].
pub(super) fn split_topic_pairs(pairs: &[(String, String)]) -> (BTreeMap<String, String>, i16, Assignments) {
    let mut configs: BTreeMap<_, _> = pairs.iter().cloned().collect();
    let replicas = configs.remove(REPLICAS_KEY).and_then(|count| count.parse().ok()).unwrap_or(1);
    let assignments =
        configs.remove(ASSIGNMENTS_KEY).map(|text| Assignments::from_text(&text)).unwrap_or_default();
    // An emptied map would keep its memory.
    (if configs.is_empty() { BTreeMap::new() } else { configs }, replicas, assignments)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_stored_form_is_sorted_and_reads_back() {
        let configs = BTreeMap::from([("retention.ms".to_owned(), "1".to_owned())]);
        let assignments =
            Assignments::default().with([(5, vec![9]), (0, vec![1, 2])]).with([(5, vec![3, 1])]);
        let pairs = topic_pairs(&configs, 2, &assignments);
        let expected = [("retention.ms", "1"), ("~assignments", "0:1,2;5:3,1"), ("~replicas", "2")];
        assert_eq!(pairs, expected.map(|(key, value)| (key.to_owned(), value.to_owned())));
        assert_eq!(split_topic_pairs(&pairs), (configs, 2, assignments));
        assert_eq!(topic_pairs(&BTreeMap::new(), 1, &Assignments::default()), []);
    }
}
