//! Which families of transactional ids have sent offsets to each group (T-310).

use std::collections::{BTreeMap, BTreeSet};

/// Further families of a group are found by their host alone.
const MAX_FAMILIES: usize = 64;
/// The memory of a link without its texts, in bytes.
const LINK_BYTES: usize = 512;

#[derive(Debug, Default)]
pub(super) struct Links {
    by_group: BTreeMap<String, BTreeSet<String>>,
    by_family: BTreeMap<String, BTreeSet<String>>,
    bytes: usize,
}

impl Links {
    pub(super) fn bytes(&self) -> usize {
        self.bytes
    }

    pub(super) fn bytes_of(group_id: &str, family: &str) -> usize {
        LINK_BYTES + 2 * (group_id.len() + family.len())
    }

    pub(super) fn families_of(&self, group_id: &str) -> impl Iterator<Item = &str> + use<'_> {
        self.by_group.get(group_id).into_iter().flatten().map(String::as_str)
    }

    pub(super) fn groups_of(&self, family: &str) -> impl Iterator<Item = &str> + use<'_> {
        self.by_family.get(family).into_iter().flatten().map(String::as_str)
    }

    pub(super) fn has_any(&self, group_id: &str) -> bool {
        self.by_group.contains_key(group_id)
    }

    pub(super) fn can_add(&self, group_id: &str, family: &str) -> bool {
        self.by_group.get(group_id).is_none_or(|known| known.len() < MAX_FAMILIES && !known.contains(family))
    }

    pub(super) fn add(&mut self, group_id: &str, family: &str) {
        if self.by_group.entry(group_id.to_owned()).or_default().insert(family.to_owned()) {
            self.by_family.entry(family.to_owned()).or_default().insert(group_id.to_owned());
            self.bytes += Links::bytes_of(group_id, family);
        }
    }

    pub(super) fn remove(&mut self, group_id: &str) {
        for family in self.by_group.remove(group_id).unwrap_or_default() {
            self.bytes -= Links::bytes_of(group_id, &family);
            let Some(groups) = self.by_family.get_mut(&family) else { continue };
            groups.remove(group_id);
            if groups.is_empty() {
                self.by_family.remove(&family);
            }
        }
    }
}
