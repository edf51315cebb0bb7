//! Finds the transactional ids that an application uses once and leaves behind, so that they can be forgotten early
//! when memory is short (T-143).
//!
//! Flink's `billing-3-1207` belongs to the [family](crate::name_family) `billing-*-*`, and to the *series*
//! `billing-3-`, whose ids differ only in the last number. An id with a UUID in it is a series of its own.
//!
//! An eviction takes the least recently used ids of the largest families, and only from their longer series. So an
//! application with a few ids keeps them however long it is idle, and so does each subtask of a stopped Flink job with
//! its newest ids, which it commits again and probes when it recovers.

use super::{Transactions, id_bytes, is_reserved};
use crate::effect::Effects;
use crate::name_family::{Key, family_of, key};
use ottla_types::record::TransactionForgotten;
use ottla_types::{Millis, debug_check_eq};
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Bound;

/// A family of at most this many ids never loses one early.
const SMALL_FAMILY: usize = 256;
/// The maximum number of ids that a tick examines. This bounds the size of a step.
const IDS_PER_TICK: usize = 1024;

fn series_of(transactional_id: &str) -> Key {
    key((
        family_of(transactional_id),
        transactional_id.trim_end_matches(|digit: char| digit.is_ascii_digit()),
    ))
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
struct Family {
    ids: usize,
    series: usize,
    bytes: usize,
}

/// The sizes of all families and series. They change only when an id is created or forgotten.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct Families {
    families: BTreeMap<Key, Family>,
    series_lengths: BTreeMap<Key, usize>,
    /// The families with more than [`SMALL_FAMILY`] ids.
    large: BTreeSet<Key>,
    /// The memory of their ids, in bytes.
    large_bytes: usize,
    /// The memory of the ids of all families, in bytes.
    bytes: usize,
}

impl Families {
    pub(super) fn add(&mut self, transactional_id: &str) {
        let length = self.series_lengths.entry(series_of(transactional_id)).or_default();
        *length += 1;
        let is_first = *length == 1;
        self.update(family_of(transactional_id), |family| {
            family.ids += 1;
            family.series += usize::from(is_first);
            family.bytes += id_bytes(transactional_id);
        });
    }

    pub(super) fn remove(&mut self, transactional_id: &str) {
        let series = series_of(transactional_id);
        let Some(length) = self.series_lengths.get_mut(&series) else { return };
        *length -= 1;
        let was_last = *length == 0;
        if was_last {
            self.series_lengths.remove(&series);
        }
        self.update(family_of(transactional_id), |family| {
            family.ids -= 1;
            family.series -= usize::from(was_last);
            family.bytes -= id_bytes(transactional_id);
        });
    }

    fn update(&mut self, key: Key, change: impl FnOnce(&mut Family)) {
        let mut family = self.families.remove(&key).unwrap_or_default();
        if self.large.remove(&key) {
            self.large_bytes -= family.bytes;
        }
        self.bytes -= family.bytes;
        change(&mut family);
        self.bytes += family.bytes;
        if family.ids > SMALL_FAMILY {
            self.large.insert(key);
            self.large_bytes += family.bytes;
        }
        if family.ids > 0 {
            self.families.insert(key, family);
        }
    }

    /// Plans to cut the largest family by an eighth, and the other families to the same size.
    fn plan_eviction(&self) -> Eviction {
        let large = self.large.iter().filter_map(|key| Some((*key, self.families.get(key)?)));
        let largest = large.clone().map(|(_, family)| family.ids).max().unwrap_or(0);
        let level = SMALL_FAMILY.max(largest - largest / 8);
        // The series above three quarters of the mean length hold at least a quarter of the family beyond that length.
        let cut = |family: &Family| Cut {
            remaining: family.ids - level,
            kept_per_series: family.ids * 3 / 4 / family.series,
        };
        let cuts = large.filter(|(_, family)| family.ids > level).map(|(key, family)| (key, cut(family)));
        Eviction { cuts: cuts.collect(), after: None }
    }

    pub(super) fn check_state<'a>(&self, transactional_ids: impl Iterator<Item = &'a String>) {
        let mut expected = Families::default();
        transactional_ids.for_each(|id| expected.add(id));
        debug_check_eq!(*self, expected);
    }
}

/// A pass over the idle ids from the least recently used on, which may take several ticks. Volatile.
#[derive(Debug)]
pub(super) struct Eviction {
    cuts: BTreeMap<Key, Cut>,
    /// The last entry that was examined.
    after: Option<(Millis, String)>,
}

/// What an eviction takes from one family.
#[derive(Debug)]
struct Cut {
    /// The number of ids that are still to be forgotten.
    remaining: usize,
    kept_per_series: usize,
}

impl Transactions {
    /// The memory of the ids that [`Transactions::evict_generated_ids`] can forget, in bytes. It may be too low, by the
    /// open transactions of small families.
    pub(crate) fn generated_id_bytes(&self) -> usize {
        self.families.large_bytes.saturating_sub(self.open_id_bytes)
    }

    /// The memory of all ids without an open transaction, in bytes.
    pub(crate) fn idle_id_bytes(&self) -> usize {
        self.families.bytes - self.open_id_bytes
    }

    /// Forgets the least recently used ids, whatever their names.
    pub(crate) fn evict_oldest_ids(&self, out: &mut Effects) {
        let oldest = self.idle.iter().filter(|(_, transactional_id)| !is_reserved(transactional_id));
        for (_, transactional_id) in oldest.take(IDS_PER_TICK.min(self.idle.len().div_ceil(16))) {
            out.append(TransactionForgotten { transactional_id: transactional_id.clone() });
        }
    }

    /// Begins or continues an eviction, and returns whether it is complete.
    pub(crate) fn evict_generated_ids(&mut self, out: &mut Effects) -> bool {
        let Eviction { mut cuts, after } =
            self.eviction.take().unwrap_or_else(|| self.families.plan_eviction());
        let from = after.map_or(Bound::Unbounded, Bound::Excluded);
        let mut entries = self.idle.range((from, Bound::Unbounded));
        // The lengths change only when the records of this step are applied.
        let mut lengths = BTreeMap::new();
        let mut last = None;
        for entry @ (_, transactional_id) in entries.by_ref().take(IDS_PER_TICK) {
            last = Some(entry);
            let Some(cut) = cuts.get_mut(&family_of(transactional_id)) else { continue };
            let series = series_of(transactional_id);
            let length = lengths.entry(series).or_insert_with(|| self.families.series_lengths[&series]);
            if cut.remaining > 0 && *length > cut.kept_per_series && !is_reserved(transactional_id) {
                cut.remaining -= 1;
                *length -= 1;
                out.append(TransactionForgotten { transactional_id: transactional_id.clone() });
            }
        }
        cuts.retain(|_, cut| cut.remaining > 0);
        if !cuts.is_empty() && entries.next().is_some() {
            self.eviction = Some(Eviction { cuts, after: last.cloned() });
        }
        self.eviction.is_none()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_series_differs_only_in_the_last_number() {
        assert_eq!(series_of("billing-0-7"), series_of("billing-0-1207"));
        assert_ne!(series_of("billing-0-7"), series_of("billing-1-7"));
    }
}
