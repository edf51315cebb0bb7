//! Counts what the rules have examined, so that "no findings" can be told from "nothing seen".

use crate::table::Table;
use serde::{Deserialize, Serialize};
use std::sync::Arc;

const MAX_GROUPS: usize = 1_000;

/// The committed transactions that were checked. Times are milliseconds since the Unix epoch.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Coverage {
    /// The time of the first one.
    pub since_ms: Option<i64>,
    /// The time of the last one.
    pub until_ms: Option<i64>,
    /// The number of transactions checked, including those without offsets.
    pub transactions: u64,
    /// The groups whose offsets they carried.
    pub groups: Vec<CheckedGroup>,
}

/// The share of one group in a [`Coverage`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CheckedGroup {
    /// The group id.
    pub group: String,
    /// The time of its first transaction.
    pub since_ms: i64,
    /// The time of its last transaction.
    pub until_ms: i64,
    /// The number of its transactions.
    pub transactions: u64,
}

impl Coverage {
    /// Keeps only the transactions of some groups.
    pub fn retain_groups(&mut self, keep: impl Fn(&str) -> bool) {
        self.groups.retain(|group| keep(&group.group));
        self.since_ms = self.groups.iter().map(|group| group.since_ms).min();
        self.until_ms = self.groups.iter().map(|group| group.until_ms).max();
        self.transactions = self.groups.iter().map(|group| group.transactions).sum();
    }

    /// One sentence for users.
    pub fn describe(&self, format_time: impl Fn(i64) -> String) -> String {
        let Some((since, until)) = self.since_ms.zip(self.until_ms) else {
            return "No committed transactions were checked since the broker started or the leader changed."
                .to_owned();
        };
        let counted = |count: u64, noun: &str| format!("{count} {noun}{}", if count == 1 { "" } else { "s" });
        format!(
            "Checked {} of {} from {} to {}.",
            counted(self.transactions, "transaction"),
            counted(self.groups.len() as u64, "group"),
            format_time(since),
            format_time(until)
        )
    }
}

/// A series of commits.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Commits {
    since: i64,
    pub(crate) until: i64,
    pub(crate) count: u64,
    /// Whether the last commit reached the end of all of its partitions.
    pub(crate) is_caught_up: bool,
}

impl Commits {
    fn add(&mut self, now: i64, is_caught_up: bool) {
        let since = if self.count == 0 { now } else { self.since };
        *self = Commits { since, until: now, count: self.count + 1, is_caught_up };
    }
}

#[derive(Debug)]
pub(crate) struct CommitCounts {
    all: Commits,
    by_group: Table<Arc<str>, Commits>,
}

impl Default for CommitCounts {
    fn default() -> CommitCounts {
        CommitCounts { all: Commits::default(), by_group: Table::new(MAX_GROUPS) }
    }
}

impl CommitCounts {
    pub(crate) fn add(&mut self, now: i64, group: Option<&Arc<str>>, is_caught_up: bool) {
        self.all.add(now, is_caught_up);
        let Some(group) = group else { return };
        let commits = match self.by_group.get_mut(group) {
            Some(commits) => commits,
            None => self.by_group.insert_absent(Arc::clone(group), Commits::default()),
        };
        commits.add(now, is_caught_up);
    }

    pub(crate) fn of(&self, group: &str) -> Commits {
        self.by_group.get(group).copied().unwrap_or_default()
    }

    pub(crate) fn coverage(&self) -> Coverage {
        let groups = self.by_group.iter().map(|(group, commits)| CheckedGroup {
            group: group.to_string(),
            since_ms: commits.since,
            until_ms: commits.until,
            transactions: commits.count,
        });
        let has_any = self.all.count > 0;
        Coverage {
            since_ms: has_any.then_some(self.all.since),
            until_ms: has_any.then_some(self.all.until),
            transactions: self.all.count,
            groups: groups.collect(),
        }
    }
}
