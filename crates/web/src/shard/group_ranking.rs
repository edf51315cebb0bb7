//! The order in which groups get metric series. Applications with random group ids leave many abandoned groups
//! behind, and those must not use up the limit.

use super::pieces::{self, View};
use ottla_broker::Context;
use ottla_broker::host::HostError;
use ottla_core::groups::{GroupListing, GroupState};
use ottla_core::offsets::OffsetLookup;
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

/// The groups with members first, and then those with the most recent commits.
pub(super) async fn ranked_groups(broker: &Context) -> Result<Vec<RankedGroup>, HostError> {
    let mut groups = pieces::groups(broker, Vec::new(), add).await?;
    groups.sort_by_key(|group| (group.members == 0, group.idleness));
    Ok(groups)
}

fn add(groups: &mut Vec<RankedGroup>, View { shard, now }: View<'_>, listing: &GroupListing<'_>) -> usize {
    let mut offsets = 0;
    let mut idle_ms = if listing.members > 0 { 0 } else { i64::MAX };
    for (_, lookup) in shard.offsets().fetch_all(listing.group_id, false) {
        offsets += 1;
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
    listing.members + offsets
}
