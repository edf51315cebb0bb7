//! Which timeouts apply to the members of a consumer group, and what happens when they expire (G-50).

use super::ConsumerGroup;
use super::member::Consumer;
use crate::catalog::Catalog;
use crate::groups::turn::Turn;
use ottla_types::Millis;

impl ConsumerGroup {
    pub(in crate::groups) fn start_timers(&mut self, now: Millis, catalog: &Catalog) {
        self.timers.arm(now, |member_id| {
            let member = self.members.get(member_id)?;
            let is_revoking = !member.is_classic() && !member.assignment.revoking.is_empty();
            Some((
                session_timeout(&self.id, member, catalog),
                is_revoking.then_some(member.metadata.rebalance_timeout),
            ))
        });
    }

    pub(super) fn renew_session(&mut self, member_id: &str, now: Millis, catalog: &Catalog) {
        let Some(member) = self.members.get(member_id) else { return };
        self.timers.set_session(member_id, Some(now.after(session_timeout(&self.id, member, catalog))));
    }

    pub(super) fn start_rebalance_timer(&mut self, member_id: &str, now: Millis) {
        let Some(member) = self.members.get(member_id) else { return };
        self.timers.start_rebalance(member_id, now.after(member.metadata.rebalance_timeout));
    }

    /// Removes the members whose deadline has passed.
    pub(in crate::groups) fn expire(&mut self, turn: &mut Turn) {
        let expired: Vec<&Consumer> =
            self.timers.expired(turn.now).iter().filter_map(|id| self.members.get(id)).collect();
        if let Some(record) = self.removal(&expired, turn) {
            turn.out.append(record);
        }
    }
}

fn session_timeout(group_id: &str, member: &Consumer, catalog: &Catalog) -> Millis {
    let own = member.metadata.classic.as_ref().map(|classic| classic.session_timeout);
    own.unwrap_or_else(|| catalog.group_config(group_id).consumer_times().session_timeout)
}
