//! The current findings. Repeated symptoms of one mistake make one finding, which expires when they stop.

use crate::finding::{Client, Code, Finding, Severity};
use crate::silence::Silences;
use crate::symptom::{Symptom, TopicNames};
use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::sync::Arc;

/// A finding expires this many milliseconds after its last occurrence.
pub const RETENTION_MS: i64 = 3_600_000;
/// Beyond this number, the oldest note makes room, and without notes the oldest warning.
const MAX_FINDINGS: usize = 500;

/// The code and the subject of a finding: its group, or else its transactional id, or else its topic and client id.
type FindingKey = (Code, String, String);

/// What a symptom has changed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Update {
    /// This finding is new, or has turned from a note into a warning.
    New(Box<Finding>),
    /// A known finding has occurred again.
    Repeated,
    /// The finding is silenced or withdrawn, or its topic is deleted.
    Ignored,
}

/// The findings of the last hour.
#[derive(Debug, Default)]
pub struct Findings {
    entries: BTreeMap<FindingKey, Entry>,
    silences: Silences,
}

#[derive(Debug)]
struct Entry {
    /// Its count and times are current. Its text is outdated if there is a repetition.
    finding: Finding,
    /// The latest symptom and its topic. A mistake can repeat with every request, so it is worded only when it is read.
    repetition: Option<(Symptom, Option<Arc<str>>)>,
}

impl Entry {
    fn to_finding(&self) -> Finding {
        let Some((symptom, topic)) = &self.repetition else { return self.finding.clone() };
        let Finding { count, first_seen_ms, last_seen_ms, .. } = self.finding;
        Finding { count, first_seen_ms, ..symptom.to_finding(last_seen_ms, topic.as_deref()) }
    }
}

/// `subjects` are the group, the transactional id and the topic.
fn key(code: Code, subjects: [Option<&str>; 3], clients: &[Client]) -> FindingKey {
    let [group, transactional_id, topic] = subjects;
    let subject = group.or(transactional_id);
    let client_id = clients.first().filter(|_| subject.is_none()).map(|client| client.client_id.clone());
    (code, subject.or(topic).unwrap_or_default().to_owned(), client_id.unwrap_or_default())
}

fn key_of(finding: &Finding) -> FindingKey {
    let subjects = [&finding.group, &finding.transactional_id, &finding.topic].map(Option::as_deref);
    key(finding.code, subjects, &finding.clients)
}

fn is_current(finding: &Finding, now: i64) -> bool {
    now.saturating_sub(finding.last_seen_ms) < RETENTION_MS
}

impl Findings {
    /// Drops the findings that these silences cover, and ignores such symptoms from here on.
    pub fn silence(&mut self, silences: Silences) {
        self.entries.retain(|_, entry| !silences.covers(&entry.to_finding()));
        self.silences = silences;
    }

    /// Adds a symptom that was observed at `now`.
    pub fn record(&mut self, now: i64, symptom: Symptom, names: TopicNames<'_>) -> Update {
        let topic = match symptom.partition.map(|partition| names(partition.topic)) {
            Some(None) => return Update::Ignored,
            topic => topic.flatten(),
        };
        let subjects = [&symptom.group, &symptom.transactional_id, &topic].map(Option::as_deref);
        if self.silences.covers_names(symptom.code(), subjects, &symptom.clients) {
            return Update::Ignored;
        }
        let key = key(symptom.code(), subjects, &symptom.clients);
        if symptom.withdraws_finding() {
            self.entries.remove(&key);
            return Update::Ignored;
        }
        let Some(known) = self.entries.get_mut(&key).filter(|known| is_current(&known.finding, now)) else {
            let finding = symptom.to_finding(now, topic.as_deref());
            self.insert(finding.clone());
            return Update::New(Box::new(finding));
        };
        if symptom.is_all_clear() {
            known.finding.severity = symptom.severity();
            known.finding.last_seen_ms = now;
            known.repetition = Some((symptom, topic));
            return Update::Repeated;
        }
        // A weaker symptom must neither replace the evidence of a warning nor keep it from expiring.
        if symptom.severity() < known.finding.severity {
            return Update::Repeated;
        }
        let has_risen = symptom.severity() > known.finding.severity;
        known.finding.severity = symptom.severity();
        known.finding.count += 1;
        known.finding.last_seen_ms = now;
        known.repetition = Some((symptom, topic));
        if has_risen { Update::New(Box::new(known.to_finding())) } else { Update::Repeated }
    }

    /// Adds a finding that its source has already worded.
    pub fn raise(&mut self, mut finding: Finding) -> Update {
        if self.silences.covers(&finding) {
            return Update::Ignored;
        }
        let known = self.entries.get(&key_of(&finding)).map(|known| &known.finding);
        let update = match known.filter(|known| is_current(known, finding.last_seen_ms)) {
            Some(known) => {
                // A lasting condition is raised again and again, so that it does not expire.
                finding.count = known.count + u64::from(known.evidence != finding.evidence);
                finding.first_seen_ms = known.first_seen_ms;
                Update::Repeated
            }
            None => Update::New(Box::new(finding.clone())),
        };
        self.insert(finding);
        update
    }

    /// Removes the finding about a transactional id, because its condition has ended.
    pub fn resolve(&mut self, code: Code, transactional_id: &str) {
        self.entries.remove(&key(code, [None, Some(transactional_id), None], &[]));
    }

    /// Adds the findings of another node, unless this one has later evidence of the same.
    pub fn merge(&mut self, findings: Vec<Finding>) {
        for finding in findings {
            let is_later = |known: &Entry| known.finding.last_seen_ms >= finding.last_seen_ms;
            if !self.silences.covers(&finding) && !self.entries.get(&key_of(&finding)).is_some_and(is_later) {
                self.insert(finding);
            }
        }
    }

    /// Warnings first, and the latest first.
    pub fn list(&self, now: i64) -> Vec<Finding> {
        let current = self.entries.values().filter(|entry| is_current(&entry.finding, now));
        let mut findings: Vec<_> = current.map(Entry::to_finding).collect();
        findings.sort_by_key(|finding| Reverse((finding.severity, finding.last_seen_ms)));
        findings
    }

    fn insert(&mut self, finding: Finding) {
        let now = finding.last_seen_ms;
        self.entries.insert(key_of(&finding), Entry { finding, repetition: None });
        if self.entries.len() > MAX_FINDINGS {
            let worth =
                |one: &Finding| (is_current(one, now) && one.severity == Severity::Warning, one.last_seen_ms);
            let least = self.entries.iter().min_by_key(|(_, entry)| worth(&entry.finding));
            if let Some(key) = least.map(|(key, _)| key.clone()) {
                self.entries.remove(&key);
            }
        }
    }
}
