//! Returns groups to their committed offsets before the broker fails a transaction for something that it has lost
//! itself (T-310 to T-313). Several frameworks would otherwise continue after the transaction's input.
//!
//! ```text
//!               a producer of the group has lost steps, or was fenced by a recovery
//!     normal ──────────────────────────────────────────────────────────────────────▶ rewinding
//!        ▲                            its members are removed                            │
//!        └────────────────────────── they are back, or the time is up ───────────────────┘
//! ```
//!
//! A removed member cannot commit, and reloads the offsets when it joins again. That leaves the producers which don't
//! say which member they work for. Their offsets are refused during the rewind. Members that are back get no offsets
//! until it has ended, or they would lose input to such a refusal too.

mod bar;
mod links;

use crate::catalog::Catalog;
use crate::effect::{Effects, Ticket};
use crate::groups::{CommitFencing, Groups, MemberRef};
use crate::memory::Growth;
use crate::name_family::{self, Key};
use crate::reach::Reach;
use crate::refusal::{Facts, Rejection};
use crate::transactions::Transactions;
use bar::Bar;
use links::Links;
use ottla_types::generated_name::template_of;
use ottla_types::record::{
    GroupRecord, LogRecord, ProducersFenced, ProducersLinked, RewindChanged, RewindRecord, SnapshotUnit,
};
use ottla_types::{Millis, ProducerId};
use std::collections::BTreeMap;

/// How often a leader removes the members of one group in quick succession. Failures that come in a row count once,
/// because the members take seconds to rejoin. So only a client that invents producers reaches this limit.
const MAX_EVICTIONS: i64 = 100;
/// One eviction is forgotten in this time, because a rarely used producer learns of a recovery much later than others.
const EVICTION_MEMORY: Millis = Millis(600_000);
/// How often one producer rewinds its groups. Nobody may hear the refusal of a late request, and the producer then
/// fails only after that rewind has ended.
const MAX_REWINDS_PER_PRODUCER: u8 = 3;
/// With more failed producers than this, some may rewind their groups more often.
const MAX_FAILED_PRODUCERS: usize = 1 << 16;
const CHECK_INTERVAL: Millis = Millis(100);

/// Rewinds the groups of a producer that is about to be refused, unless it has used up its rewinds.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RewindGroups {
    /// The producer's transactional id.
    pub transactional_id: String,
    /// The producer.
    pub producer_id: ProducerId,
    /// Those of [`crate::Shard::groups_of_producer`] that it may read.
    pub groups: Vec<String>,
}

/// The groups that are rewinding. None if the producer has been refused before.
pub type RewindGroupsReply = Option<Vec<String>>;

/// Ends the rewind of a group without members, because a consumer has fetched its offsets.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NoteReload {
    /// The group.
    pub group_id: String,
}

/// The group accepts offsets again, unless it is waiting for members.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct NoteReloadReply;

/// A command for rewinds, with the ticket of its reply.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum RewindCommand {
    /// See [`RewindGroups`].
    RewindGroups(RewindGroups, Ticket<RewindGroupsReply>),
    /// See [`NoteReload`].
    NoteReload(NoteReload, Ticket<NoteReloadReply>),
}

/// The other state machines that a rewind needs.
pub(crate) struct Others<'a> {
    pub(crate) catalog: &'a Catalog,
    pub(crate) transactions: &'a Transactions,
    pub(crate) groups: &'a mut Groups,
    pub(crate) wall: Millis,
    /// Whether the cluster's level allows the records of rewinds. If not, a rewind only removes the members.
    pub(crate) may_record: bool,
}

/// Which producers belong to each group, and which groups are rewinding.
#[derive(Debug, Default)]
pub struct Rewinds {
    /// None if the log has never been recovered.
    fenced_below: Option<ProducerId>,
    links: Links,
    bars: BTreeMap<String, Bar>,
    /// How often this leader has rewound the groups of each producer, by the key of its transactional id. Volatile.
    failed: BTreeMap<(Key, ProducerId), u8>,
    /// When this leader will have forgotten all its evictions of each group. Volatile.
    evictions: BTreeMap<String, Millis>,
    /// Volatile.
    next_check: Millis,
}

impl Rewinds {
    pub(crate) fn bytes(&self) -> usize {
        self.links.bytes()
    }

    /// Tells whether a transactional producer is from before a recovery, so that all its requests are refused. Its id
    /// can be too high if the same copy was restored before.
    pub(crate) fn fence(&self, transactions: &Transactions) -> impl Fn(ProducerId) -> bool + use<> {
        let issued = self.fenced_below.map(|below| below..transactions.first_unreserved_id());
        move |producer_id| {
            producer_id.0 >= 0 && issued.as_ref().is_some_and(|issued| !issued.contains(&producer_id))
        }
    }

    /// Whether the group's rewind ends when a consumer fetches its offsets.
    pub fn awaits_reload(&self, group_id: &str) -> bool {
        self.bars.get(group_id).is_some_and(|bar| bar.awaited_members == 0)
    }

    pub(crate) fn withholds_offsets(&self, group_id: &str, groups: &Groups) -> bool {
        self.bars.contains_key(group_id) && groups.member_count(group_id) > 0
    }

    /// The groups that this family of ids has sent offsets to. If the log knows none, they are the groups that have a
    /// consumer at the producer's host, and no other producers.
    pub(crate) fn groups_of(
        &self,
        transactional_id: &str,
        producer_id: ProducerId,
        client_host: &str,
        groups: &Groups,
    ) -> Vec<String> {
        if self.failed.get(&(name_family::key(transactional_id), producer_id))
            >= Some(&MAX_REWINDS_PER_PRODUCER)
        {
            return Vec::new();
        }
        let linked = Vec::from_iter(self.links.groups_of(&template_of(transactional_id)).map(str::to_owned));
        if !linked.is_empty() {
            return linked;
        }
        let nearby = groups.with_consumer_at(client_host);
        nearby.filter(|group_id| !self.links.has_any(group_id)).map(str::to_owned).collect()
    }

    pub(crate) fn step(
        &mut self,
        now: Millis,
        command: RewindCommand,
        mut others: Others<'_>,
        out: &mut Effects,
    ) {
        match command {
            RewindCommand::RewindGroups(
                RewindGroups { transactional_id, producer_id, mut groups },
                ticket,
            ) => {
                if self.failed.len() >= MAX_FAILED_PRODUCERS {
                    self.failed.clear();
                }
                let rewinds =
                    self.failed.entry((name_family::key(&transactional_id), producer_id)).or_default();
                let is_first = *rewinds == 0;
                if !is_first {
                    groups.retain(|group_id| {
                        others.groups.member_count(group_id) > 0 && !self.bars.contains_key(group_id)
                    });
                    if groups.is_empty() || *rewinds >= MAX_REWINDS_PER_PRODUCER {
                        return out.reply(ticket, None);
                    }
                }
                *rewinds += 1;
                // Without a recovery, a group lacks members only if its consumers use `assign()`. Nothing makes those
                // reload their offsets, and they may well seek back by themselves.
                let needs_members = !self.fence(others.transactions)(producer_id);
                groups.retain(|group_id| {
                    let is_memberless =
                        others.groups.member_count(group_id) == 0 && !self.bars.contains_key(group_id);
                    let is_concerned =
                        others.groups.get(group_id).is_some() && !(needs_members && is_memberless);
                    is_concerned && self.rewind(now, group_id, &mut others, out)
                });
                out.reply(ticket, is_first.then_some(groups));
            }
            RewindCommand::NoteReload(NoteReload { group_id }, ticket) => {
                if self.awaits_reload(&group_id) && others.groups.member_count(&group_id) == 0 {
                    out.append(RewindChanged { group_id, awaited_members: None });
                }
                out.reply(ticket, NoteReloadReply);
            }
        }
    }

    /// Returns false if the group has been rewound too often.
    fn rewind(&mut self, now: Millis, group_id: &str, others: &mut Others<'_>, out: &mut Effects) -> bool {
        let members = others.groups.member_count(group_id);
        let forgotten_at = self.evictions.entry(group_id.to_owned()).or_insert(now);
        if forgotten_at.since(now).0 > (MAX_EVICTIONS - 1) * EVICTION_MEMORY.0 {
            return false;
        }
        let awaited = self.bars.get(group_id).map(|bar| bar.awaited_members);
        if members > 0 || awaited.is_none() {
            *forgotten_at = now.max(*forgotten_at).after(EVICTION_MEMORY);
        }
        others.groups.evict(now, others.wall, group_id, others.catalog, out);
        let awaited_members = awaited.max(Some(members));
        if others.may_record && awaited_members != awaited {
            out.append(RewindChanged { group_id: group_id.to_owned(), awaited_members });
        }
        true
    }

    /// Checks offsets that a transaction sends for a member which its group has accepted (T-312).
    pub(crate) fn admit_offsets(
        &mut self,
        now: Millis,
        transactional_id: &str,
        member: &MemberRef,
        mut others: Others<'_>,
        out: &mut Effects,
    ) -> Result<(), Rejection<CommitFencing>> {
        if member.generation >= 0 {
            return Ok(());
        }
        let group_id = &member.group_id;
        let previous =
            others.transactions.get(transactional_id).map(|known| known.state().previous_producer_id);
        let follows_fenced = previous.is_some_and(self.fence(others.transactions));
        let refusal = Err(Rejection::by("T-312", CommitFencing::Rewinding, Facts::None));
        // The copy knew nothing of this group when the producer was refused. The link keeps this from recurring.
        if follows_fenced
            && let Some(link) = self.new_link(transactional_id, group_id, others.may_record, out)
        {
            self.rewind(now, group_id, &mut others, out);
            out.append(link);
            return refusal;
        }
        let Some(bar) = self.bars.get_mut(group_id) else { return Ok(()) };
        if (bar.awaited_members == 0 && !follows_fenced)
            || bar.is_over(now, group_id, others.groups, others.catalog)
        {
            return Ok(());
        }
        bar.note_refusal(now, name_family::key(transactional_id));
        refusal
    }

    /// The record that links an id's family to a group, unless it is linked already, or there is no room.
    pub(crate) fn new_link(
        &self,
        transactional_id: &str,
        group_id: &str,
        may_record: bool,
        out: &mut Effects,
    ) -> Option<ProducersLinked> {
        let family = template_of(transactional_id);
        if !may_record || !self.links.can_add(group_id, &family) {
            return None;
        }
        out.room.take(Growth::Existing, Links::bytes_of(group_id, &family)).ok()?;
        Some(ProducersLinked { group_id: group_id.to_owned(), family })
    }

    /// The records of a recovery, which removes the members of all groups. Their number in the copy may be outdated, so
    /// a group waits only for one.
    pub(crate) fn after_recovery(&self, first_new_id: ProducerId, groups: &Groups) -> Vec<LogRecord> {
        let concerned = groups.list().filter(|group| group.members > 0 && self.links.has_any(group.group_id));
        let bars = concerned.map(|group| {
            RewindChanged { group_id: group.group_id.to_owned(), awaited_members: Some(1) }.into()
        });
        std::iter::once(ProducersFenced { below: first_new_id }.into()).chain(bars).collect()
    }

    /// Ends the rewinds that are over.
    pub(crate) fn tick(&mut self, now: Millis, groups: &Groups, catalog: &Catalog, out: &mut Effects) {
        if now < self.next_check {
            return;
        }
        self.next_check = now.after(CHECK_INTERVAL);
        for (group_id, bar) in &mut self.bars {
            if bar.is_over(now, group_id, groups, catalog) {
                out.append(RewindChanged { group_id: group_id.clone(), awaited_members: None });
            }
        }
    }

    pub(crate) fn deadline(&self) -> Option<Millis> {
        (!self.bars.is_empty()).then_some(self.next_check)
    }

    pub(crate) fn apply(&mut self, record: &RewindRecord, reach: &Reach) {
        let covers = |group_id: &String| reach.covers(|| SnapshotUnit::Group(group_id.clone()));
        match record {
            RewindRecord::ProducersFenced(fenced) => self.fenced_below = Some(fenced.below),
            RewindRecord::ProducersLinked(ProducersLinked { group_id, family }) => {
                if covers(group_id) {
                    self.links.add(group_id, family);
                }
            }
            RewindRecord::RewindChanged(RewindChanged { group_id, awaited_members: Some(count) }) => {
                if covers(group_id) {
                    self.bars.entry(group_id.clone()).or_default().awaited_members = *count;
                }
            }
            RewindRecord::RewindChanged(RewindChanged { group_id, awaited_members: None }) => {
                self.bars.remove(group_id);
            }
        }
    }

    /// A deleted group takes its links and its rewind with it.
    pub(crate) fn apply_group(&mut self, record: &GroupRecord) {
        if let GroupRecord::Deleted(deleted) = record {
            self.links.remove(&deleted.group_id);
            self.bars.remove(&deleted.group_id);
            self.evictions.remove(&deleted.group_id);
        }
    }

    pub(crate) fn snapshot_fence(&self, rows: &mut Vec<LogRecord>) {
        rows.extend(self.fenced_below.map(|below| ProducersFenced { below }.into()));
    }

    pub(crate) fn snapshot_of(&self, group_id: &str, rows: &mut Vec<LogRecord>) {
        let link =
            |family: &str| ProducersLinked { group_id: group_id.to_owned(), family: family.to_owned() };
        rows.extend(self.links.families_of(group_id).map(|family| link(family).into()));
        if let Some(bar) = self.bars.get(group_id) {
            let awaited_members = Some(bar.awaited_members);
            rows.push(RewindChanged { group_id: group_id.to_owned(), awaited_members }.into());
        }
    }
}
