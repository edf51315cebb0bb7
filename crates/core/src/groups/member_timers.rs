//! The session and rebalance timeouts of the members of a consumer, share or streams group (G-50). They are volatile.
//!
//! A heartbeat only moves the deadline of its member. All members are looked at when the earliest deadline is due.

use ottla_types::Millis;
use std::collections::{BTreeMap, BTreeSet};

/// When an expiry is tried again, should the log refuse its record.
const RETRY: Millis = Millis(1000);

#[derive(Debug, Default)]
pub(super) struct MemberTimers {
    members: BTreeMap<String, Deadlines>,
    /// Members whose timers start with the next event: `apply` does not know the time.
    unarmed: BTreeSet<String>,
    /// No deadline is before this.
    next: Option<Millis>,
}

#[derive(Debug, Default)]
struct Deadlines {
    session: Option<Millis>,
    /// When the member must have revoked its partitions, or, with the classic protocol, have joined or synced (G-73).
    rebalance: Option<Millis>,
}

impl Deadlines {
    fn earliest(&self) -> Option<Millis> {
        self.session.into_iter().chain(self.rebalance).min()
    }
}

/// When to look at these deadlines again, after those that are due have been handled.
pub(super) fn next_look(deadlines: impl Iterator<Item = Millis>, now: Millis) -> Option<Millis> {
    deadlines.map(|at| if at <= now { now.after(RETRY) } else { at }).min()
}

impl MemberTimers {
    pub(super) fn next(&self) -> Option<Millis> {
        self.next
    }

    /// Notes that a record has added or changed a member, live or on replay (G-52).
    pub(super) fn arm_later(&mut self, member_id: &str) {
        self.members.entry(member_id.to_owned()).or_default();
        self.unarmed.insert(member_id.to_owned());
    }

    pub(super) fn has_unarmed(&self) -> bool {
        !self.unarmed.is_empty()
    }

    /// Starts the timers that do not run yet. `timeouts` gives the session timeout of a member, and its rebalance
    /// timeout if it has to revoke something.
    pub(super) fn arm(&mut self, now: Millis, timeouts: impl Fn(&str) -> Option<(Millis, Option<Millis>)>) {
        for member_id in std::mem::take(&mut self.unarmed) {
            let Some((session, rebalance)) = timeouts(&member_id) else { continue };
            self.edit(&member_id, |deadlines| {
                deadlines.session.get_or_insert(now.after(session));
                deadlines.rebalance = deadlines.rebalance.or(rebalance.map(|timeout| now.after(timeout)));
            });
        }
    }

    pub(super) fn remove(&mut self, member_id: &str) {
        self.members.remove(member_id);
        self.unarmed.remove(member_id);
    }

    pub(super) fn set_session(&mut self, member_id: &str, deadline: Option<Millis>) {
        self.edit(member_id, |deadlines| deadlines.session = deadline);
    }

    /// Starts the rebalance timer of a member, unless it runs.
    pub(super) fn start_rebalance(&mut self, member_id: &str, deadline: Millis) {
        self.edit(member_id, |deadlines| deadlines.rebalance = deadlines.rebalance.or(Some(deadline)));
    }

    pub(super) fn stop_rebalance(&mut self, member_id: &str) {
        self.edit(member_id, |deadlines| deadlines.rebalance = None);
    }

    /// The sorted ids of the members whose deadline has passed. The caller removes them with a record.
    pub(super) fn expired(&mut self, now: Millis) -> Vec<String> {
        self.next = next_look(self.members.values().filter_map(Deadlines::earliest), now);
        let due =
            self.members.iter().filter(|(_, deadlines)| deadlines.earliest().is_some_and(|at| at <= now));
        due.map(|(member_id, _)| member_id.clone()).collect()
    }

    fn edit(&mut self, member_id: &str, change: impl FnOnce(&mut Deadlines)) {
        let Some(deadlines) = self.members.get_mut(member_id) else { return };
        change(deadlines);
        self.next = self.next.into_iter().chain(deadlines.earliest()).min();
    }
}
