//! The changes that one step makes to a consumer group, as an overlay over the unchanged group.
//!
//! A step adds, changes or removes members, and then calls [`Change::advance`]: the group epoch, the target assignment,
//! and the member's own assignment follow in this order. A heartbeat that changes nothing copies nothing.

use super::ConsumerGroup;
use super::assignor::{GroupSpec, MemberSpec};
use super::member::{self, Consumer};
use super::subscriptions::Subscriptions;
use crate::catalog::Catalog;
use crate::groups::epochs;
use crate::groups::reconcile::{self, Reconciliation};
use ottla_types::record::{ConsumerGroupUpdated, ConsumerMember, GroupEpochs, MemberAssignment};
use ottla_types::{Millis, TopicPartition};
use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};

/// The assignment of a member that has just joined.
static NO_ASSIGNMENT: MemberAssignment =
    MemberAssignment { epoch: 0, previous_epoch: 0, assigned: Vec::new(), revoking: Vec::new() };

pub(super) struct Change<'a> {
    pub(super) group: &'a ConsumerGroup,
    pub(super) catalog: &'a Catalog,
    pub(super) epochs: GroupEpochs,
    subscriptions: Cow<'a, Subscriptions>,
    removed: BTreeSet<String>,
    members: BTreeMap<String, ConsumerMember>,
    assignments: BTreeMap<String, MemberAssignment>,
    targets: BTreeMap<String, Vec<TopicPartition>>,
    regexes: Vec<(String, Vec<String>)>,
    /// A member subscribes to other topics than before.
    has_resubscribed: bool,
    /// By how many bytes the members' metadata grows.
    pub(super) added_bytes: usize,
}

impl<'a> Change<'a> {
    pub(super) fn new(group: &'a ConsumerGroup, catalog: &'a Catalog) -> Change<'a> {
        Change {
            group,
            catalog,
            epochs: group.epochs,
            subscriptions: Cow::Borrowed(&group.subscriptions),
            removed: BTreeSet::new(),
            members: BTreeMap::new(),
            assignments: BTreeMap::new(),
            targets: BTreeMap::new(),
            regexes: Vec::new(),
            has_resubscribed: false,
            added_bytes: 0,
        }
    }

    /// All members after the change.
    pub(super) fn members(&self) -> impl Iterator<Item = &ConsumerMember> {
        let unchanged = self
            .group
            .members
            .iter()
            .filter(|(id, _)| !self.removed.contains(*id) && !self.members.contains_key(*id));
        unchanged.map(|(_, member)| &member.metadata).chain(self.members.values())
    }

    pub(super) fn assignment(&self, member_id: &str) -> &MemberAssignment {
        let stored = || self.group.members.get(member_id).map(|member| &member.assignment);
        self.assignments.get(member_id).or_else(stored).unwrap_or(&NO_ASSIGNMENT)
    }

    pub(super) fn target(&self, member_id: &str) -> &[TopicPartition] {
        let stored = || self.group.members.get(member_id).map(|member| &member.target);
        self.targets.get(member_id).or_else(stored).map_or(&[], Vec::as_slice)
    }

    pub(super) fn is_reconciled(&self, member_id: &str) -> bool {
        reconcile::is_reconciled(
            self.assignment(member_id),
            self.target(member_id),
            self.epochs.assignment_epoch,
        )
    }

    /// Adds a member, or replaces `old`. A static member with a new member id inherits the partitions (G-25).
    pub(super) fn put_member(&mut self, old: Option<&Consumer>, new: ConsumerMember) {
        let none = ConsumerMember::default();
        let before = old.map_or(&none, |old| &old.metadata);
        if *before == new {
            return;
        }
        self.has_resubscribed |= before.topics != new.topics || before.regex != new.regex;
        self.added_bytes += member::bytes(&new).saturating_sub(old.map_or(0, |_| member::bytes(before)));
        self.subscriptions.to_mut().remove(before);
        self.subscriptions.to_mut().add(&new);
        if let Some(old) = old.filter(|_| before.member_id != new.member_id) {
            self.removed.insert(before.member_id.clone());
            self.targets.insert(new.member_id.clone(), old.target.clone());
            self.set_assignment(
                &new.member_id,
                MemberAssignment { epoch: 0, previous_epoch: 0, ..old.assignment.clone() },
            );
        }
        self.members.insert(new.member_id.clone(), new);
    }

    pub(super) fn set_assignment(&mut self, member_id: &str, assignment: MemberAssignment) {
        if *self.assignment(member_id) != assignment {
            self.assignments.insert(member_id.to_owned(), assignment);
        }
    }

    /// Stores the topics that the regular expression of a member matches.
    pub(super) fn resolve(&mut self, regex: &str, topics: &[String]) {
        if self.subscriptions.resolution(regex) != Some(topics) {
            self.has_resubscribed = true;
            self.regexes.push((regex.to_owned(), topics.to_vec()));
            self.subscriptions.to_mut().update_resolutions(&self.regexes);
        }
    }

    /// Removes members and increases the group epoch. The next heartbeat of another member computes the target.
    pub(super) fn remove_members(&mut self, members: &[&Consumer]) {
        for member in members {
            if self.removed.insert(member.metadata.member_id.clone()) {
                self.subscriptions.to_mut().remove(&member.metadata);
            }
        }
        let topics_hash = self.subscriptions.topics_hash(self.catalog);
        let is_empty = self.members().next().is_none();
        self.epochs = epochs::after_removal(self.epochs, topics_hash, is_empty);
    }

    /// Brings the group up to date, and then the member that sent the request.
    pub(super) fn advance(
        &mut self,
        member_id: &str,
        may_own: &dyn Fn(&TopicPartition) -> bool,
        wall: Millis,
    ) {
        self.update_group_epoch();
        if self.group.is_assignment_due(self.epochs, self.catalog, wall) {
            self.compute_target();
            self.epochs = epochs::assigned(self.epochs, wall);
        }
        if self.has_resubscribed || !self.is_reconciled(member_id) {
            self.reconcile(member_id, may_own);
        }
    }

    /// Increases the group epoch if a subscription, the assignor or a subscribed topic has changed (G-41, G-42).
    fn update_group_epoch(&mut self) {
        let is_unchanged = matches!(self.subscriptions, Cow::Borrowed(_));
        if is_unchanged && self.group.topics_checked == Some(self.catalog.topic_changes()) {
            return;
        }
        let topics_hash = self.subscriptions.topics_hash(self.catalog);
        let has_new_assignor =
            self.subscriptions.assignor(self.catalog) != self.group.subscriptions.assignor(self.catalog);
        if self.has_resubscribed || has_new_assignor || topics_hash != self.epochs.topics_hash {
            self.epochs = epochs::bumped(self.epochs, topics_hash);
        }
    }

    fn compute_target(&mut self) {
        let mut members: Vec<&ConsumerMember> = self.members().collect();
        members.sort_by_key(|member| (member.instance_id.is_none(), &member.instance_id, &member.member_id));
        let mut spec = GroupSpec::default();
        let mut numbers = BTreeMap::new();
        for member in &members {
            let subscription = *numbers.entry((&member.topics, &member.regex)).or_insert_with(|| {
                let names = self.subscriptions.topics_of(member).into_iter().flatten();
                let topics = names.filter_map(|name| self.catalog.topic_named(name));
                spec.add_subscription(topics.map(|topic| (topic.id, topic.partitions)))
            });
            spec.members.push(MemberSpec { subscription, previous: self.target(&member.member_id) });
        }
        let targets = members.into_iter().zip(spec.assign(self.subscriptions.assignor(self.catalog)));
        let changed = targets.zip(&spec.members).filter(|((_, target), member)| target != member.previous);
        let changed: Vec<_> =
            changed.map(|((member, target), _)| (member.member_id.clone(), target)).collect();
        self.targets.extend(changed);
    }

    fn reconcile(&mut self, member_id: &str, may_own: &dyn Fn(&TopicPartition) -> bool) {
        let stored = || self.group.members.get(member_id).map(|member| &member.metadata);
        let Some(member) = self.members.get(member_id).or_else(stored) else { return };
        let lists = self.subscriptions.topics_of(member);
        let is_subscribed = &|at: &TopicPartition| {
            self.catalog
                .topic(at.topic)
                .is_some_and(|topic| lists.iter().any(|names| names.binary_search(&topic.name).is_ok()))
        };
        let reconciliation = Reconciliation {
            target: self.target(member_id),
            target_epoch: self.epochs.assignment_epoch,
            is_taken: &|at| self.group.owned.contains(at),
            is_subscribed,
            may_own,
        };
        let next = reconciliation.next(self.assignment(member_id), self.has_resubscribed);
        self.set_assignment(member_id, next);
    }

    /// The record of the change; none if nothing has changed. Removals, targets and resolutions imply other changes.
    pub(super) fn into_record(self) -> Option<ConsumerGroupUpdated> {
        if self.epochs == self.group.epochs && self.members.is_empty() && self.assignments.is_empty() {
            return None;
        }
        Some(ConsumerGroupUpdated {
            group_id: self.group.id.clone(),
            epochs: self.epochs,
            removed: self.removed.into_iter().collect(),
            members: self.members.into_values().collect(),
            assignments: self.assignments.into_iter().collect(),
            targets: self.targets.into_iter().collect(),
            regexes: self.regexes,
        })
    }
}

impl ConsumerGroup {
    pub(super) fn is_assignment_due(&self, epochs: GroupEpochs, catalog: &Catalog, wall: Millis) -> bool {
        epochs::is_assignment_due(
            epochs,
            catalog.group_config(&self.id).consumer_times().assignment_interval,
            wall,
        )
    }
}
