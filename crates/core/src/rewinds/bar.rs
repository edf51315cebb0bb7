//! Decides when a group's rewind is over (T-313).

use crate::catalog::Catalog;
use crate::groups::Groups;
use crate::name_family::Key;
use ottla_types::Millis;
use std::collections::BTreeSet;

/// The default of `max.poll.interval.ms`. By then, a consumer has either rejoined, or is not going to.
const MAX_TIME: Millis = Millis(300_000);
/// This bounds the memory of a bar.
const MAX_REFUSED_IDS: usize = 1000;

/// Keeps a group from accepting offsets that name no member. Only `awaited_members` is durable.
#[derive(Debug, Default)]
pub(super) struct Bar {
    pub(super) awaited_members: u32,
    /// When this leader first looked at it.
    begun: Option<Millis>,
    last_refusal: Option<Millis>,
    /// Each of these transactional ids shows that a consumer is still working on what it polled before the rewind.
    refused_ids: BTreeSet<Key>,
}

impl Bar {
    pub(super) fn note_refusal(&mut self, now: Millis, transactional_id: Key) {
        self.last_refusal = Some(now);
        if self.refused_ids.len() < MAX_REFUSED_IDS {
            self.refused_ids.insert(transactional_id);
        }
    }

    /// The first call starts its time.
    pub(super) fn is_over(
        &mut self,
        now: Millis,
        group_id: &str,
        groups: &Groups,
        catalog: &Catalog,
    ) -> bool {
        let begun = *self.begun.get_or_insert(now);
        let members = groups.member_count(group_id) as usize;
        let expected = self.refused_ids.len().max(self.awaited_members as usize);
        // A member that has crashed never returns.
        let session_timeout = catalog.group_config(group_id).consumer_times().session_timeout;
        let is_quiet = now.since(self.last_refusal.unwrap_or(begun)) >= session_timeout;
        (members > 0 && (members >= expected || is_quiet)) || now.since(begun) >= MAX_TIME
    }
}
