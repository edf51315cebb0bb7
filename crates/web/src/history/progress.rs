//! Since when each group has had lag in a partition without moving its offset.
//!
//! The last commit time is no indication of progress, because some consumers keep committing the same offset.

use crate::shard::lag::GroupLag;
use std::collections::HashMap;
use std::hash::{BuildHasher, RandomState};
use std::time::{Duration, Instant};

const MAX_PARTITIONS: usize = 50_000;

#[derive(Default)]
pub(super) struct Progress {
    hasher: RandomState,
    /// By a hash of the group, the partition and the offset.
    waiting_since: HashMap<u64, Instant>,
}

impl Progress {
    pub(super) fn sample(&mut self, now: Instant, groups: &[GroupLag]) {
        let previous = std::mem::take(&mut self.waiting_since);
        for group in groups.iter().filter(|group| group.members > 0) {
            for topic in &group.topics {
                for position in topic.waiting.iter().take(MAX_PARTITIONS - self.waiting_since.len()) {
                    let key = self.key(&group.id, &topic.topic, *position);
                    self.waiting_since.insert(key, previous.get(&key).copied().unwrap_or(now));
                }
            }
        }
    }

    pub(super) fn standstill(
        &self,
        now: Instant,
        group: &str,
        topic: &str,
        position: (i32, i64),
    ) -> Option<Duration> {
        Some(now - *self.waiting_since.get(&self.key(group, topic, position))?)
    }

    fn key(&self, group: &str, topic: &str, position: (i32, i64)) -> u64 {
        self.hasher.hash_one((group, topic, position))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::shard::lag::TopicLag;

    #[test]
    fn only_an_offset_that_stays_accumulates_time() {
        let mut progress = Progress::default();
        let start = Instant::now();
        let later = start + Duration::from_secs(90);
        for (now, moving) in [(start, 5), (later, 6)] {
            let waiting = vec![(0, 5), (1, moving)];
            let topic = TopicLag {
                partitions: 1,
                topic: "t".to_owned(),
                lag: 9,
                uncommitted: 0,
                held_back: 0,
                offset_sum: 0,
                waiting,
            };
            progress.sample(
                now,
                &[GroupLag {
                    id: "g".to_owned(),
                    state: "Stable",
                    members: 1,
                    group_type: "classic",
                    protocol_type: String::new(),
                    topics: vec![topic],
                }],
            );
        }
        let seconds = |position| progress.standstill(later, "g", "t", position).map(|time| time.as_secs());
        assert_eq!([(0, 5), (1, 6), (1, 5)].map(seconds), [Some(90), Some(0), None]);
    }
}
