//! What the members of a consumer group subscribe to, counted over all of them.

use crate::catalog::Catalog;
use crate::groups::epochs;
use crate::memory::text_bytes;
use ottla_types::record::ConsumerMember;
use std::cmp::Reverse;
use std::collections::BTreeMap;

/// How many members use each name.
type Counts = BTreeMap<String, usize>;

#[derive(Clone, Debug, Default)]
pub(super) struct Subscriptions {
    topics: Counts,
    regexes: Counts,
    assignors: Counts,
    /// The sorted names of the topics that each regular expression matches.
    resolutions: BTreeMap<String, Vec<String>>,
}

impl Subscriptions {
    pub(super) fn add(&mut self, member: &ConsumerMember) {
        self.count(member, |counts, name| *counts.entry(name.clone()).or_default() += 1);
    }

    pub(super) fn remove(&mut self, member: &ConsumerMember) {
        self.count(member, |counts, name| match counts.get_mut(name) {
            Some(count) if *count > 1 => *count -= 1,
            _ => drop(counts.remove(name)),
        });
    }

    fn count(&mut self, member: &ConsumerMember, update: fn(&mut Counts, &String)) {
        member.topics.iter().for_each(|name| update(&mut self.topics, name));
        member.assignor.iter().for_each(|name| update(&mut self.assignors, name));
        if !member.regex.is_empty() {
            update(&mut self.regexes, &member.regex);
        }
    }

    /// Stores new resolutions, and drops those without a subscriber (G-58).
    pub(super) fn update_resolutions(&mut self, new: &[(String, Vec<String>)]) {
        self.resolutions.extend(new.iter().cloned());
        self.resolutions.retain(|regex, _| self.regexes.contains_key(regex));
    }

    pub(super) fn resolution(&self, regex: &str) -> Option<&[String]> {
        self.resolutions.get(regex).map(Vec::as_slice)
    }

    pub(super) fn resolution_bytes(&self) -> usize {
        text_bytes(self.resolutions.values().flatten())
    }

    pub(super) fn resolutions(&self) -> Vec<(String, Vec<String>)> {
        self.resolutions.clone().into_iter().collect()
    }

    /// The topics of one member: those that it names, and those that its expression matches. Each list is sorted.
    pub(super) fn topics_of<'a>(&'a self, member: &'a ConsumerMember) -> [&'a [String]; 2] {
        [&member.topics, self.resolution(&member.regex).unwrap_or_default()]
    }

    pub(super) fn has_topic(&self, topic: &str) -> bool {
        let matches = |names: &Vec<String>| names.binary_search_by_key(&topic, String::as_str).is_ok();
        self.topics.contains_key(topic) || self.resolutions.values().any(matches)
    }

    /// The assignor with the most votes; of several, the first in the broker's list (G-43).
    pub(super) fn assignor<'a>(&self, catalog: &'a Catalog) -> &'a str {
        let configured = catalog.settings().groups.assignors.iter();
        configured.min_by_key(|name| Reverse(self.assignors.get(*name))).map_or("", String::as_str)
    }

    /// A hash of the ids and partition counts of the subscribed topics that exist; 0 if there are none.
    pub(super) fn topics_hash(&self, catalog: &Catalog) -> u64 {
        let matched = self.regexes.keys().filter_map(|regex| self.resolution(regex)).flatten();
        epochs::topics_hash(&self.topics.keys().chain(matched).collect(), catalog)
    }
}
