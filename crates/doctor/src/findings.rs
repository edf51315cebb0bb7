//! The current findings. Repeated symptoms of one mistake make one finding, which expires when they stop.

use crate::finding::{Code, Finding, Severity};
use crate::silence::Silences;
use crate::symptom::{Symptom, TopicNames};
use std::cmp::Reverse;
use std::collections::BTreeMap;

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
    /// The finding is silenced, or its topic is deleted.
    Ignored,
}

/// The findings of the last hour.
#[derive(Debug, Default)]
pub struct Findings {
    entries: BTreeMap<FindingKey, Finding>,
    silences: Silences,
}

fn key(finding: &Finding) -> FindingKey {
    let subject = finding.group.as_ref().or(finding.transactional_id.as_ref());
    let client_id =
        finding.clients.first().filter(|_| subject.is_none()).map(|client| client.client_id.clone());
    (
        finding.code,
        subject.or(finding.topic.as_ref()).cloned().unwrap_or_default(),
        client_id.unwrap_or_default(),
    )
}

fn is_current(finding: &Finding, now: i64) -> bool {
    now.saturating_sub(finding.last_seen_ms) < RETENTION_MS
}

impl Findings {
    /// Drops the findings that these silences cover, and ignores such symptoms from here on.
    pub fn silence(&mut self, silences: Silences) {
        self.entries.retain(|_, finding| !silences.covers(finding));
        self.silences = silences;
    }

    /// Adds a symptom that was observed at `now`.
    pub fn record(&mut self, now: i64, symptom: &Symptom, names: TopicNames<'_>) -> Update {
        let topic = match symptom.partition.map(|partition| names(partition.topic)) {
            Some(None) => return Update::Ignored,
            topic => topic.flatten(),
        };
        let finding = symptom.to_finding(now, topic.as_deref());
        if self.silences.covers(&finding) {
            return Update::Ignored;
        }
        let Some(known) = self.entries.get_mut(&key(&finding)).filter(|known| is_current(known, now)) else {
            self.insert(finding.clone());
            return Update::New(Box::new(finding));
        };
        // A weaker symptom must neither replace the evidence of a warning nor keep it from expiring.
        if finding.severity < known.severity {
            return Update::Repeated;
        }
        let has_risen = finding.severity > known.severity;
        *known = Finding { count: known.count + 1, first_seen_ms: known.first_seen_ms, ..finding };
        if has_risen { Update::New(Box::new(known.clone())) } else { Update::Repeated }
    }

    /// Adds the findings of another node, unless this one has later evidence of the same.
    pub fn merge(&mut self, findings: Vec<Finding>) {
        for finding in findings {
            let is_later = |known: &Finding| known.last_seen_ms >= finding.last_seen_ms;
            if !self.silences.covers(&finding) && !self.entries.get(&key(&finding)).is_some_and(is_later) {
                self.insert(finding);
            }
        }
    }

    /// Warnings first, and the latest first.
    pub fn list(&self, now: i64) -> Vec<Finding> {
        let mut findings: Vec<_> =
            self.entries.values().filter(|one| is_current(one, now)).cloned().collect();
        findings.sort_by_key(|finding| Reverse((finding.severity, finding.last_seen_ms)));
        findings
    }

    fn insert(&mut self, finding: Finding) {
        let now = finding.last_seen_ms;
        self.entries.insert(key(&finding), finding);
        if self.entries.len() > MAX_FINDINGS {
            let worth =
                |one: &Finding| (is_current(one, now) && one.severity == Severity::Warning, one.last_seen_ms);
            let least = self.entries.iter().min_by_key(|(_, one)| worth(one)).map(|(key, _)| key.clone());
            least.and_then(|key| self.entries.remove(&key));
        }
    }
}
