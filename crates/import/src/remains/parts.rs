//! Chooses the parts of runs that hold a partition, without the log that says which ones are current.

use ottla_core::Shard;
use ottla_store::{RunError, Runs};
use ottla_types::record::RunPart;
use ottla_types::{Offset, TopicPartition};
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

pub(super) type PartsByPartition = BTreeMap<TopicPartition, Vec<RunPart>>;

/// The parts that a snapshot refers to, and those of the runs that it does not know. The other parts of its runs have
/// been deleted or replaced.
pub(super) fn collect(runs: &Runs, snapshot: &Shard) -> Result<PartsByPartition, RunError> {
    let known: BTreeSet<u64> = snapshot.partitions().runs().map(|(run, _)| run).collect();
    let existing = BTreeSet::from_iter(runs.list());
    let mut parts = PartsByPartition::new();
    for (at, partition) in snapshot.partitions().iter() {
        parts
            .entry(at)
            .or_default()
            .extend(partition.parts().iter().filter(|part| existing.contains(&part.run)));
    }
    for run in existing.difference(&known) {
        let is_later = known.last().is_none_or(|last| run > last);
        // If a run file is older than the snapshot, a topic that the snapshot lacks was deleted.
        let rows = runs
            .parts(*run)?
            .into_iter()
            .filter(|row| is_later || snapshot.catalog().topic(row.partition.topic).is_some());
        rows.for_each(|row| parts.entry(row.partition).or_default().push(row.part));
    }
    parts.retain(|at, parts| !parts.is_empty() && snapshot.catalog().hidden_topic(at.topic).is_none());
    Ok(parts)
}

/// The parts to read from an offset on, in order. Of those that have the next offset, the newest counts, because it may
/// be compacted.
pub(super) fn chain(mut parts: Vec<RunPart>, mut next: Offset) -> Vec<RunPart> {
    parts.sort_by_key(|part| Reverse(part.base_offset));
    let mut chain = Vec::new();
    let mut begun = Vec::new();
    loop {
        begun.extend(std::iter::from_fn(|| parts.pop_if(|part| part.base_offset <= next)));
        begun.retain(|part| part.last_offset >= next);
        match (begun.iter().max_by_key(|part| part.run), parts.last()) {
            (Some(newest), _) => {
                chain.push(*newest);
                next = newest.last_offset.plus(1);
            }
            (None, Some(following)) => next = following.base_offset,
            (None, None) => return chain,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use ottla_types::Millis;

    #[test]
    fn the_newest_part_of_each_offset_counts_and_gaps_are_passed() {
        let part = |(run, base, last)| RunPart {
            run,
            base_offset: Offset(base),
            last_offset: Offset(last),
            bytes: 1,
            max_timestamp: Millis(0),
            appended: Millis(0),
            data: 0,
            directory: 0,
            pages: 1,
            clean: false,
            horizon: Millis(-1),
        };
        let parts = [(1, 0, 4), (2, 5, 9), (3, 10, 19), (5, 5, 14), (4, 30, 39)].map(part);
        assert_eq!(Vec::from_iter(chain(parts.to_vec(), Offset(6)).iter().map(|part| part.run)), [5, 3, 4]);
    }
}
