//! Finds partitions that a group reads, but whose offsets its transactions never carry.
//!
//! A partition is watched from the moment at which a consumer asks for its position, until its first commit.

use crate::coverage::CommitCounts;
use crate::event::{Partition, Sender};
use crate::finding::Client;
use crate::symptom::{Evidence, Symptom};
use crate::table::Table;
use std::net::IpAddr;
use std::sync::Arc;

const MAX_PARTITIONS: usize = 1_000;
const MAX_GROUPS_PER_PARTITION: usize = 4;
/// Unless the consumer restarts, a finding requires this many commits to other partitions over this much time, because
/// consumers prefetch.
const MIN_COMMITS: u64 = 100;
const MIN_TIME_MS: i64 = 300_000;

#[derive(Debug)]
pub(crate) struct UncommittedPartitions(Table<Partition, Vec<Reader>>);

#[derive(Debug)]
struct Reader {
    group: Arc<str>,
    client: Client,
    host: IpAddr,
    first_read: Option<FirstRead>,
    /// A consumer has asked for the position again since the first read.
    has_restarted: bool,
}

#[derive(Clone, Copy, Debug)]
struct FirstRead {
    offset: i64,
    at: i64,
    /// The group's commits until then.
    commits: u64,
}

impl Default for UncommittedPartitions {
    fn default() -> UncommittedPartitions {
        UncommittedPartitions(Table::new(MAX_PARTITIONS))
    }
}

impl UncommittedPartitions {
    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(crate) fn watch(&mut self, sender: Sender<'_>, group: &str, partition: Partition) {
        let host = sender.address.ip();
        let readers = self.0.insert_absent(partition, Vec::new());
        if let Some(reader) = readers.iter_mut().find(|reader| *reader.group == *group) {
            reader.host = host;
            reader.has_restarted = reader.first_read.is_some();
            return;
        }
        if readers.len() == MAX_GROUPS_PER_PARTITION {
            readers.remove(0);
        }
        readers.reserve_exact(1);
        let client = sender.to_client();
        readers.push(Reader { group: group.into(), client, host, first_read: None, has_restarted: false });
    }

    pub(crate) fn committed(&mut self, group: &str, partition: Partition) {
        let Some(readers) = self.0.get_mut(&partition) else { return };
        readers.retain(|reader| *reader.group != *group);
        if readers.is_empty() {
            self.0.remove(&partition);
        }
    }

    pub(crate) fn fetched(
        &mut self,
        now: i64,
        host: IpAddr,
        partition: Partition,
        offset: i64,
        counts: &CommitCounts,
    ) -> Option<Symptom> {
        let mut symptom = None;
        for reader in self.0.get_mut(&partition)?.iter_mut().filter(|reader| reader.host == host) {
            let commits = counts.of(&reader.group);
            let first =
                *reader.first_read.get_or_insert(FirstRead { offset, at: now, commits: commits.count });
            let others = commits.count.saturating_sub(first.commits);
            let is_repeated =
                std::mem::take(&mut reader.has_restarted) && offset <= first.offset && others > 0;
            let is_overdue = others >= MIN_COMMITS && commits.until.saturating_sub(first.at) >= MIN_TIME_MS;
            // A group with a backlog may not have come to this partition yet.
            if commits.is_caught_up && (is_repeated || is_overdue) {
                symptom = Some(Symptom {
                    evidence: Evidence::NeverCommitted { first: first.offset, others, is_repeated },
                    group: Some(Arc::clone(&reader.group)),
                    transactional_id: None,
                    partition: Some(partition),
                    clients: vec![reader.client.clone()],
                });
            }
        }
        symptom
    }
}
