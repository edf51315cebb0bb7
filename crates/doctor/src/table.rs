//! A map of bounded size that forgets the entries that were not used for the longest time.

use std::borrow::Borrow;
use std::collections::BTreeMap;

#[derive(Debug)]
pub(crate) struct Table<K, V> {
    /// Each value, with the value of `uses` when it was last used.
    entries: BTreeMap<K, (u64, V)>,
    uses: u64,
    capacity: usize,
}

impl<K: Ord, V> Table<K, V> {
    pub(crate) fn new(capacity: usize) -> Table<K, V> {
        Table { entries: BTreeMap::new(), uses: 0, capacity }
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.entries.is_empty()
    }

    pub(crate) fn get<Q: Ord + ?Sized>(&self, key: &Q) -> Option<&V>
    where
        K: Borrow<Q>,
    {
        self.entries.get(key).map(|(_, value)| value)
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = (&K, &V)> {
        self.entries.iter().map(|(key, (_, value))| (key, value))
    }

    /// Counts as a use.
    pub(crate) fn get_mut<Q: Ord + ?Sized>(&mut self, key: &Q) -> Option<&mut V>
    where
        K: Borrow<Q>,
    {
        let (last_use, value) = self.entries.get_mut(key)?;
        self.uses += 1;
        *last_use = self.uses;
        Some(value)
    }

    /// Adds an entry unless the key has one. A full table first drops a quarter of its entries, so that the cost of
    /// finding them is spread over many insertions.
    pub(crate) fn insert_absent(&mut self, key: K, value: V) -> &mut V {
        if self.entries.len() >= self.capacity && !self.entries.contains_key(&key) {
            let mut uses: Vec<u64> = self.entries.values().map(|(last_use, _)| *last_use).collect();
            let newest_dropped = *uses.select_nth_unstable(self.capacity / 4).1;
            self.entries.retain(|_, (last_use, _)| *last_use > newest_dropped);
        }
        self.uses += 1;
        &mut self.entries.entry(key).or_insert((self.uses, value)).1
    }

    /// Replaces the value of the key, if it has one.
    pub(crate) fn insert(&mut self, key: K, value: V) {
        self.entries.remove(&key);
        self.insert_absent(key, value);
    }

    pub(crate) fn remove(&mut self, key: &K) -> Option<V> {
        self.entries.remove(key).map(|(_, value)| value)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_full_table_keeps_the_entries_that_are_in_use() {
        let mut table = Table::new(100);
        for key in 0..10_000 {
            table.insert_absent(key, ());
            assert!(table.get_mut(&0).is_some() && table.entries.len() <= 100, "at {key}");
        }
        assert!(table.get(&9_999).is_some() && table.get(&9_000).is_none());
    }
}
