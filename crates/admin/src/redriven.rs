//! Remembers which dead letters were sent back, so that a second redrive skips them.
//!
//! The offsets are stored in the metadata of a consumer group's committed offset. That way, the console and the command
//! share them, they survive a restart, and they last as long as their topic.

use ottla_types::REDRIVE_GROUP_PREFIX;
use ottla_wire::messages::OffsetCommitRequest;
use ottla_wire::messages::offset_commit_request::{OffsetCommitRequestPartition, OffsetCommitRequestTopic};
use std::collections::BTreeMap;
use std::ops::Range;

/// Below the default of `offset.metadata.max.bytes`.
const MAX_METADATA_BYTES: usize = 4000;
const PREFIX: &str = "redriven";
/// Marks a list whose first range also covers offsets that were not sent.
const INEXACT: &str = "roughly";

/// The group that remembers the redrives of a topic.
pub fn group_of(topic: &str) -> String {
    format!("{REDRIVE_GROUP_PREFIX}{topic}")
}

/// The redriven offsets of one partition.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct RedrivenOffsets {
    /// Maps the start of each range to its end. Ranges are never adjacent or overlapping.
    ranges: BTreeMap<i64, i64>,
    is_inexact: bool,
}

impl RedrivenOffsets {
    /// Metadata in any other format is treated as an empty list.
    pub fn parse(metadata: &str) -> RedrivenOffsets {
        let mut offsets = RedrivenOffsets::default();
        for word in metadata.strip_prefix(PREFIX).unwrap_or_default().split(' ') {
            offsets.is_inexact |= word == INEXACT;
            let (first, last) = word.split_once('-').unwrap_or((word, word));
            if let (Ok(first), Ok(last)) = (first.parse(), last.parse::<i64>()) {
                offsets.add(first..last.saturating_add(1));
            }
        }
        offsets
    }

    /// Whether the record was sent, or [may have been](RedrivenOffsets::is_uncertain).
    pub fn contains(&self, offset: i64) -> bool {
        self.ranges.range(..=offset).next_back().is_some_and(|(_, end)| offset < *end)
    }

    /// Whether the offset lies among old ranges that were merged for lack of space.
    pub fn is_uncertain(&self, offset: i64) -> bool {
        self.is_inexact
            && self.ranges.first_key_value().is_some_and(|(start, end)| (*start..*end).contains(&offset))
    }

    /// Adds offsets that were sent.
    pub fn add(&mut self, Range { mut start, mut end }: Range<i64>) {
        if start >= end {
            return;
        }
        // The inexact range must remain the first one.
        if let Some((first, _)) = self.ranges.first_key_value().filter(|_| self.is_inexact) {
            end = end.max(*first);
        }
        while let Some((&from, &to)) = self.ranges.range(..=end).next_back().filter(|(_, to)| **to >= start) {
            self.ranges.remove(&from);
            start = start.min(from);
            end = end.max(to);
        }
        self.ranges.insert(start, end);
    }

    fn to_metadata(&self) -> String {
        let word = |start: i64, end: i64| match end - 1 {
            last if last == start => start.to_string(),
            last => format!("{start}-{last}"),
        };
        let oldest = self.ranges.keys().next().copied().unwrap_or(0);
        let mut is_inexact = self.is_inexact;
        let mut words = Vec::new();
        let mut bytes = 0;
        for (&start, &end) in self.ranges.iter().rev() {
            bytes += word(start, end).len() + 1;
            if bytes > MAX_METADATA_BYTES {
                words.push(word(oldest, end));
                is_inexact = true;
                break;
            }
            words.push(word(start, end));
        }
        words.extend(is_inexact.then_some(INEXACT).into_iter().chain([PREFIX]).map(str::to_owned));
        words.reverse();
        words.join(" ")
    }
}

/// The request that stores the offsets of these partitions. It identifies the topic by name only, without its id.
pub fn commit<'a>(
    topic: &str,
    partitions: impl IntoIterator<Item = (i32, &'a RedrivenOffsets)>,
) -> OffsetCommitRequest {
    let partition = |(partition_index, offsets): (i32, &RedrivenOffsets)| OffsetCommitRequestPartition {
        partition_index,
        committed_offset: offsets.ranges.values().next_back().copied().unwrap_or(0),
        committed_metadata: Some(offsets.to_metadata().into()),
        ..Default::default()
    };
    let partitions = partitions.into_iter().map(partition).collect();
    let topics = vec![OffsetCommitRequestTopic { name: topic.into(), partitions, ..Default::default() }];
    OffsetCommitRequest { group_id: group_of(topic).into(), topics, ..Default::default() }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ranges_merge_and_survive_their_text() {
        let mut offsets = RedrivenOffsets::default();
        [5..7, 0..3, 3..5, 9..10].into_iter().for_each(|range| offsets.add(range));
        assert_eq!(offsets.to_metadata(), "redriven 0-6 9");
        assert_eq!(RedrivenOffsets::parse("redriven 0-6 9"), offsets);
        assert_eq!([6, 7, 9].map(|offset| offsets.contains(offset)), [true, false, true]);
    }

    #[test]
    fn a_long_list_keeps_its_end_exact_and_admits_what_it_has_lost() {
        let mut offsets = RedrivenOffsets::default();
        (5..5000).for_each(|half| offsets.add(2 * half..2 * half + 1));
        assert!(offsets.to_metadata().len() <= 4096);
        let mut stored = RedrivenOffsets::parse(&offsets.to_metadata());
        stored.add(0..1);
        assert!((10..10_000).all(|one| stored.is_uncertain(one) || stored.contains(one) == (one % 2 == 0)));
        assert!(stored.is_uncertain(11) && !stored.is_uncertain(9001));
    }
}
