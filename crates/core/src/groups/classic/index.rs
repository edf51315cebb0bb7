//! What a request needs to know of all members of a group, so that it does not look at each of them.

use super::member::Member;
use bytes::Bytes;
use std::collections::{BTreeMap, BTreeSet};

/// The index of a group's members. Remove a member before its protocols or its waiting JoinGroup change, and add it
/// again afterwards.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct MemberIndex {
    /// Member ids by instance id.
    static_members: BTreeMap<String, String>,
    /// How many members support each protocol.
    supporters: BTreeMap<String, usize>,
    /// How many members wait for the response to a JoinGroup.
    pub(super) joining: usize,
}

impl MemberIndex {
    pub(super) fn add(&mut self, member: &Member) {
        if let Some(instance_id) = &member.facts.instance_id {
            self.static_members.insert(instance_id.clone(), member.facts.member_id.clone());
        }
        for name in names(&member.facts.protocols) {
            *self.supporters.entry(name.to_owned()).or_default() += 1;
        }
        self.joining += usize::from(member.joining.is_some());
    }

    pub(super) fn remove(&mut self, member: &Member) {
        if let Some(instance_id) = &member.facts.instance_id {
            self.static_members.remove(instance_id);
        }
        for name in names(&member.facts.protocols) {
            match self.supporters.get_mut(name) {
                Some(count) if *count > 1 => *count -= 1,
                _ => drop(self.supporters.remove(name)),
            }
        }
        self.joining -= usize::from(member.joining.is_some());
    }

    pub(super) fn static_member(&self, instance_id: &str) -> Option<&str> {
        self.static_members.get(instance_id).map(String::as_str)
    }

    pub(super) fn supporters(&self, protocol: &str) -> usize {
        self.supporters.get(protocol).copied().unwrap_or(0)
    }
}

/// The protocol names, without duplicates.
fn names(protocols: &[(String, Bytes)]) -> BTreeSet<&str> {
    protocols.iter().map(|(name, _)| name.as_str()).collect()
}
