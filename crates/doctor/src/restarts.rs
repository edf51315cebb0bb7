//! Finds the record at which a group keeps starting again.
//!
//! ```text
//!   asks for its offset ──▶ fetches from there ──▶ asks again, and gets the same offset: one failed attempt
//! ```
//! A consumer that crashes does this, and so does one that rewinds after each failure. A monitoring tool doesn't fetch.

use crate::event::{Partition, Sender};
use crate::symptom::{Evidence, Symptom};
use crate::table::Table;
use std::net::IpAddr;
use std::sync::Arc;

const MAX_PARTITIONS: usize = 2_000;
const MAX_GROUPS_PER_PARTITION: usize = 4;
/// A deployment can cause a rebalance or two before the first commit.
const MIN_ATTEMPTS: u32 = 3;

#[derive(Debug)]
pub(crate) struct Restarts {
    starts: Table<Partition, Vec<Start>>,
    /// Whether any group has started twice at one offset. Until then, the broker is spared reporting its fetches.
    has_repetition: bool,
}

/// The committed offset that a group has last asked for in a partition.
#[derive(Debug)]
struct Start {
    group: Arc<str>,
    offset: i64,
    host: IpAddr,
    has_fetched: bool,
    /// How often the group has received the record at the offset and then asked again.
    attempts: u32,
}

impl Default for Restarts {
    fn default() -> Restarts {
        Restarts { starts: Table::new(MAX_PARTITIONS), has_repetition: false }
    }
}

impl Restarts {
    pub(crate) fn needs_fetches(&self) -> bool {
        self.has_repetition
    }

    /// A consumer has received these committed offsets. Returns a symptom if it keeps failing at one of them.
    pub(crate) fn started(
        &mut self,
        sender: Sender<'_>,
        group: &str,
        offsets: impl Iterator<Item = (Partition, i64)>,
    ) -> Option<Symptom> {
        let mut has_failed = false;
        for (partition, offset) in offsets.filter(|(_, offset)| *offset >= 0) {
            has_failed |= self.start(sender.address.ip(), group, partition, offset);
        }
        let (partition, evidence) = has_failed.then(|| self.longest_stuck(group))??;
        Some(Symptom { clients: vec![sender.to_client()], ..symptom(group, partition, evidence) })
    }

    /// Returns whether this start ends one of too many attempts.
    fn start(&mut self, host: IpAddr, group: &str, partition: Partition, offset: i64) -> bool {
        let starts = self.starts.insert_absent(partition, Vec::new());
        if let Some(start) = starts.iter_mut().find(|start| *start.group == *group && start.offset == offset)
        {
            self.has_repetition = true;
            let has_fetched = std::mem::take(&mut start.has_fetched);
            start.host = host;
            start.attempts = start.attempts.saturating_add(has_fetched.into());
            return has_fetched && start.attempts >= MIN_ATTEMPTS;
        }
        starts.retain(|start| *start.group != *group);
        if starts.len() == MAX_GROUPS_PER_PARTITION {
            starts.remove(0);
        }
        starts.reserve_exact(1);
        starts.push(Start { group: group.into(), offset, host, has_fetched: false, attempts: 0 });
        false
    }

    /// A crash also keeps the consumer's other partitions from advancing, but usually not from the same moment on.
    fn longest_stuck(&self, group: &str) -> Option<(Partition, Evidence)> {
        let all =
            self.starts.iter().flat_map(|(partition, starts)| starts.iter().map(move |one| (partition, one)));
        let own = Vec::from_iter(all.filter(|(_, start)| *start.group == *group));
        let (partition, &Start { offset, attempts, .. }) =
            *own.iter().max_by_key(|(_, start)| start.attempts)?;
        let others = own.iter().filter(|(_, start)| start.attempts == attempts).count() - 1;
        Some((*partition, Evidence::RepeatedStarts { offset, attempts, others }))
    }

    pub(crate) fn fetched(&mut self, host: IpAddr, partition: Partition, offset: i64) {
        for start in self.starts.get_mut(&partition).into_iter().flatten() {
            start.has_fetched |= start.host == host && start.offset == offset;
        }
    }

    /// Returns the symptom that withdraws the finding, if the group has left an offset at which it kept failing.
    pub(crate) fn committed(&mut self, group: &str, partition: Partition, offset: i64) -> Option<Symptom> {
        let starts = self.starts.get_mut(&partition)?;
        let left = starts.extract_if(.., |start| *start.group == *group && start.offset != offset).next()?;
        if starts.is_empty() {
            self.starts.remove(&partition);
        }
        (left.attempts >= MIN_ATTEMPTS).then(|| symptom(group, partition, Evidence::PassedStart))
    }
}

fn symptom(group: &str, partition: Partition, evidence: Evidence) -> Symptom {
    Symptom {
        evidence,
        group: Some(group.into()),
        transactional_id: None,
        partition: Some(partition),
        clients: Vec::new(),
    }
}
