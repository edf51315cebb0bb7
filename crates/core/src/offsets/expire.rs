//! Old offsets, and groups that have nothing left (T-190).

use super::Offsets;
use super::group::PositionedOffset;
use crate::catalog::Catalog;
use crate::effect::Effects;
use crate::groups::{Group, Groups, RetentionStart};
use ottla_types::record::{GroupDeleted, OffsetsDeleted};
use ottla_types::{Millis, REDRIVE_GROUP_PREFIX, TopicPartition};

/// A tick stops scanning for expired offsets after this many groups and offsets. The next tick continues the scan.
const MAX_ENTRIES_PER_TICK: usize = 2048;

impl Offsets {
    /// Scans for expired offsets if a scan is due. Their age is measured against `wall`, the wall time at `now`.
    pub(crate) fn tick(
        &mut self,
        now: Millis,
        wall: Millis,
        catalog: &Catalog,
        groups: &Groups,
        out: &mut Effects,
    ) {
        let interval = catalog.settings().offsets_retention_check_interval;
        match self.next_expiry {
            Some(at) if at > now => return,
            Some(_) => {
                let mut work = 0;
                for (group_id, group) in groups.stored_after(self.expired_up_to.take().as_deref()) {
                    self.expire_group(wall, group_id, group, catalog, out);
                    work += 1 + self.groups.get(group_id).map_or(0, |offsets| offsets.committed().len());
                    if work >= MAX_ENTRIES_PER_TICK {
                        self.expired_up_to = Some(group_id.clone());
                        return;
                    }
                }
            }
            None => {}
        }
        self.next_expiry = Some(now.after(interval));
    }

    /// No offset expires before this span is over.
    pub(crate) fn postpone(&mut self, now: Millis, span: Millis) {
        self.next_expiry = Some(now.after(span));
    }

    /// When the next expiry scan is due. Due immediately after startup, so that the first tick starts the interval.
    pub(crate) fn deadline(&self, groups: &Groups) -> Option<Millis> {
        groups.ids().next()?;
        Some(self.next_expiry.unwrap_or_default())
    }

    fn expire_group(
        &self,
        wall: Millis,
        group_id: &str,
        group: &Group,
        catalog: &Catalog,
        out: &mut Effects,
    ) {
        let Some(start) = group.retention_start() else { return };
        // A redrive would send the dead letters again that outlive these offsets.
        let is_permanent = group_id.starts_with(REDRIVE_GROUP_PREFIX);
        let (old, remaining) = self.groups.get(group_id).map_or((Vec::new(), 0), |offsets| {
            // Staged offsets never expire, and they stop their partition's committed offset from expiring.
            let is_old = |partition: &TopicPartition, offset: &PositionedOffset| {
                let default = catalog.settings().offsets_retention;
                let (since, retention) = match start {
                    _ if offset.retention != Millis::NONE => (offset.value.at, offset.retention),
                    RetentionStart::Commit => (offset.value.at, default),
                    RetentionStart::EmptySince(at) => (at, default),
                };
                let subscribed =
                    catalog.topic(partition.topic).is_some_and(|topic| group.is_subscribed(&topic.name));
                wall.since(since) >= retention
                    && !is_permanent
                    && !subscribed
                    && catalog.hidden_topic(partition.topic).is_none()
                    && !offsets.is_staged(*partition)
            };
            let old = offsets.committed().iter().filter(|(partition, placed)| is_old(partition, placed));
            let old: Vec<TopicPartition> = old.map(|(partition, _)| *partition).collect();
            let staged = offsets.staged().values().map(|staged| staged.len()).sum::<usize>();
            let remaining = offsets.committed().len() - old.len() + staged;
            (old, remaining)
        });
        if remaining == 0 && group.is_idle() {
            out.append(GroupDeleted { group_id: group_id.to_owned() });
        } else if !old.is_empty() {
            out.append(OffsetsDeleted { group_id: group_id.to_owned(), partitions: old });
        }
    }
}
