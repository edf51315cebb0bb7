//! The index from runs to their parts: which runs hold something readable, how much, and for which partitions.

use super::{Partition, Partitions};
use ottla_types::record::RunPart;
use ottla_types::{Millis, Offset, TopicId, TopicPartition, debug_check, debug_check_eq};
use std::cmp::Reverse;
use std::collections::binary_heap::PeekMut;
use std::collections::{BTreeMap, BTreeSet, BinaryHeap};

/// What a run holds that can be read.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct RunUse {
    /// Its parts that partitions refer to.
    pub parts: u64,
    /// Bytes of their batches.
    pub bytes: u64,
}

/// Where a part begins. A run stores its parts in the order of their keys.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct PartKey {
    partition: TopicPartition,
    base_offset: Offset,
}

impl PartKey {
    pub(crate) const FIRST: PartKey = PartKey {
        partition: TopicPartition { topic: TopicId([0; 16]), partition: 0 },
        base_offset: Offset(0),
    };

    pub(crate) fn of(partition: TopicPartition, part: &RunPart) -> PartKey {
        PartKey { partition, base_offset: part.base_offset }
    }
}

#[derive(Debug, Default)]
struct Run {
    live: RunUse,
    /// The latest time that retention counts from, among all parts that the run has had.
    newest: Millis,
    /// In order. Keys of released parts stay a while, so that releasing is cheap; the partition says which are live.
    keys: Vec<PartKey>,
}

/// The runs that parts refer to.
#[derive(Debug, Default)]
pub(super) struct Runs {
    used: BTreeMap<u64, Run>,
    /// The live parts of all of them.
    parts: u64,
}

impl Runs {
    pub(super) fn add(&mut self, partition: TopicPartition, part: &RunPart) {
        let run = self.used.entry(part.run).or_default();
        self.parts += 1;
        run.live.parts += 1;
        run.live.bytes += part.bytes;
        run.newest = run.newest.max(part.max_timestamp).max(part.appended);
        let key = PartKey::of(partition, part);
        if run.keys.len() == run.keys.capacity() {
            // There may be millions of keys, so the list grows in smaller steps than by doubling.
            run.keys.reserve_exact(run.keys.len() / 8 + 4);
        }
        if run.keys.last().is_none_or(|last| *last < key) {
            run.keys.push(key);
        } else if let Err(index) = run.keys.binary_search(&key) {
            run.keys.insert(index, key);
        }
    }

    pub(super) fn remove(&mut self, part: &RunPart) {
        debug_check!(self.used.contains_key(&part.run), "a part of run {} is released twice", part.run);
        let Some(run) = self.used.get_mut(&part.run) else { return };
        self.parts -= 1;
        run.live.parts -= 1;
        run.live.bytes -= part.bytes;
        if run.live.parts == 0 {
            debug_check_eq!(run.live.bytes, 0, "run {} has bytes but no parts", part.run);
            self.used.remove(&part.run);
        }
    }

    pub(super) fn get(&self, run: u64) -> Option<RunUse> {
        self.used.get(&run).map(|run| run.live)
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = (u64, RunUse)> {
        self.used.iter().map(|(number, run)| (*number, run.live))
    }

    fn keys(&self, run: u64) -> &[PartKey] {
        self.used.get(&run).map_or(&[], |run| &run.keys)
    }
}

impl Partitions {
    /// The number of parts in runs.
    pub(crate) fn run_parts(&self) -> u64 {
        self.runs.parts
    }

    /// Drops the keys of a run's released parts once they are a third of all, so that memory follows the live parts.
    pub(super) fn prune_keys(&mut self, number: u64) {
        let is_wasteful = |run: &&mut Run| run.keys.len() as u64 > run.live.parts * 3 / 2 + 4;
        let Some(run) = self.runs.used.get_mut(&number).filter(is_wasteful) else { return };
        let mut keys = std::mem::take(&mut run.keys);
        keys.retain(|key| self.find_part(number, key).is_some());
        keys.shrink_to_fit();
        self.runs.used.entry(number).and_modify(|run| run.keys = keys);
    }

    /// The live parts of a run, in the order of the file.
    pub(crate) fn parts_of_run(&self, run: u64) -> impl Iterator<Item = (TopicPartition, &RunPart)> {
        self.runs.keys(run).iter().filter_map(move |key| {
            let (partition, index) = self.find_part(run, key)?;
            Some((key.partition, &partition.parts()[index]))
        })
    }

    /// The live parts of several runs from a key on, in the order of their keys: each as its index in its partition.
    pub(crate) fn parts_of_runs(
        &self,
        runs: &BTreeSet<u64>,
        from: PartKey,
    ) -> impl Iterator<Item = (TopicPartition, &Partition, usize)> {
        let start = |run: &u64| {
            let keys = self.runs.keys(*run);
            let (first, rest) = keys[keys.partition_point(|key| *key < from)..].split_first()?;
            Some(Reverse((first, *run, rest)))
        };
        let mut heads: BinaryHeap<_> = runs.iter().filter_map(start).collect();
        let keys = std::iter::from_fn(move || {
            let mut head = heads.peek_mut()?;
            let Reverse((key, run, rest)) = *head;
            match rest.split_first() {
                Some((next, rest)) => *head = Reverse((next, run, rest)),
                None => _ = PeekMut::pop(head),
            }
            Some((run, key))
        });
        keys.filter_map(|(run, key)| {
            self.find_part(run, key).map(|(partition, index)| (key.partition, partition, index))
        })
    }

    /// The time from which retention counts for the newest part of a run, or a later one.
    pub(crate) fn newest_in_run(&self, run: u64) -> Millis {
        self.runs.used.get(&run).map_or(Millis::NONE, |run| run.newest)
    }

    fn find_part(&self, run: u64, key: &PartKey) -> Option<(&Partition, usize)> {
        let partition = self.stored(key.partition)?;
        let index = partition.parts().binary_search_by_key(&key.base_offset, |part| part.base_offset).ok()?;
        (partition.parts()[index].run == run).then_some((partition, index))
    }
}
