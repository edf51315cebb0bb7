//! The invariants of committed and staged offsets.

use super::Offsets;
use super::group::GroupOffsets;
use crate::groups::{Group, Groups};
use crate::transactions::Transactions;
use ottla_types::{debug_check, debug_check_eq};
use std::collections::BTreeSet;

impl Offsets {
    pub(crate) fn check_state(&self, transactions: &Transactions, groups: &Groups) {
        let mut staged = BTreeSet::new();
        let mut topics = BTreeSet::new();
        for (group_id, offsets) in &self.groups {
            // Offsets expire and are deleted through their group.
            debug_check!(
                groups.get(group_id).is_some_and(Group::has_offsets),
                "offsets have outlived their group: {group_id}"
            );
            offsets.check_state(group_id);
            staged.extend(offsets.staged().keys().map(|producer_id| (*producer_id, group_id)));
            topics.extend(offsets.topics().map(|topic| (topic, group_id.as_str())));
        }
        debug_check!(self.by_topic.iter().eq(topics), "the index of offsets by topic is out of date");
        let indexed = self.stagers.iter().flat_map(|(id, groups)| groups.iter().map(|group| (*id, group)));
        debug_check!(indexed.eq(staged), "the index of staged offsets by producer is out of date");

        let with_offsets = transactions.open().filter(|open| !open.offset_partitions().is_empty());
        let admitted: BTreeSet<_> = with_offsets.map(|open| open.state().producer_id).collect();
        for producer_id in self.stagers.keys() {
            // Consumers would wait permanently for such an offset to become stable.
            debug_check!(
                admitted.contains(producer_id),
                "offsets are staged outside an open transaction (T-180): {producer_id:?}"
            );
        }

        debug_check_eq!(self.group_bytes, self.groups.values().map(GroupOffsets::bytes).sum::<usize>());
        debug_check_eq!(self.stager_bytes, self.stagers.values().flatten().map(String::len).sum::<usize>());
    }
}
