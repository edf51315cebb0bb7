//! The order in which groups get metric series. Applications with random group ids leave many abandoned groups
//! behind, and those must not use up the limit.

use ottla_core::Shard;
use ottla_core::groups::GroupState;
use ottla_core::offsets::OffsetLookup;
use ottla_types::Millis;
use std::sync::Arc;

/// Idle times are rounded to this times a power of two, so that the order rarely changes between scrapes.
const IDLE_STEP_MS: i64 = 10 * 60_000;

#[derive(Debug)]
pub(super) struct RankedGroup {
    pub(super) id: Arc<str>,
    pub(super) state: GroupState,
    pub(super) members: usize,
    /// Grows with the time since the last commit.
    idleness: u32,
}

/// Adds the groups from the id `first` on, until about `max_items` groups and offsets have been read. Returns the id
/// at which the next piece starts.
pub(super) fn add_piece(
    groups: &mut Vec<RankedGroup>,
    shard: &Shard,
    now: Millis,
    first: &str,
    max_items: usize,
) -> Option<String> {
    let mut seen = 0;
    for listing in shard.groups().list_from(first) {
        if seen >= max_items {
            return Some(listing.group_id.to_owned());
        }
        seen += 1 + listing.members;
        let mut idle_ms = if listing.members > 0 { 0 } else { i64::MAX };
        for (_, lookup) in shard.offsets().fetch_all(listing.group_id, false) {
            seen += 1;
            if let OffsetLookup::Offset(committed) = lookup {
                idle_ms = idle_ms.min(now.since(committed.at).0.max(0));
            }
        }
        groups.push(RankedGroup {
            id: listing.group_id.into(),
            state: listing.state,
            members: listing.members,
            idleness: (1 + idle_ms / IDLE_STEP_MS).ilog2(),
        });
    }
    None
}

/// Puts the groups with members first, and then those with the most recent commits.
pub(super) fn sort(groups: &mut [RankedGroup]) {
    groups.sort_by_key(|group| (group.members == 0, group.idleness));
}
