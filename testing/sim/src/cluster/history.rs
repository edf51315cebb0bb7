//! What the clients of a simulated cluster have seen, and the checks on it.

use bytes::Bytes;
use ottla_core::partitions::ReadPlan;
use ottla_store::OpenError;
use ottla_types::record::LogRecord;
use ottla_types::{LogPosition, Offset};
use ottla_wire::batch::{self, HEADER_SIZE};
use std::collections::BTreeMap;

pub(super) const PARTITIONS: usize = 3;

#[derive(Default)]
pub(super) struct History {
    /// The record at each offset that was acknowledged or read, without the header of its batch.
    records: [BTreeMap<Offset, Bytes>; PARTITIONS],
    /// A client has asked to delete the records before these offsets.
    pub(super) deleted: [Offset; PARTITIONS],
    /// The state that a node has had at each durable position.
    states: BTreeMap<LogPosition, Vec<LogRecord>>,
    pub(super) counts: BTreeMap<&'static str, u64>,
    pub(super) findings: Vec<String>,
}

impl History {
    pub(super) fn count(&mut self, name: &'static str) {
        *self.counts.entry(name).or_default() += 1;
    }

    /// A node that cannot start or follow is a finding, unless the bucket has failed or the node was too slow.
    pub(super) fn note_failure(&mut self, error: &OpenError) {
        if !matches!(error, OpenError::Outdated | OpenError::Bucket(_) | OpenError::Medium { .. }) {
            self.findings.push(format!("the log does not open: {error}"));
        }
    }

    /// The offset after everything that a client has seen.
    pub(super) fn end(&self, partition: usize) -> Offset {
        self.records[partition].last_key_value().map_or(Offset(0), |(last, _)| last.plus(1))
    }

    pub(super) fn note_batch(&mut self, partition: usize, offset: Offset, batch: &Bytes) {
        let record = batch.slice(HEADER_SIZE..);
        if *self.records[partition].entry(offset).or_insert_with(|| record.clone()) != record {
            self.findings
                .push(format!("lost-write: offset {} of partition {partition} has two records", offset.0));
        }
    }

    /// Checks the plan of a read that began when clients had seen the partition up to `end`.
    pub(super) fn check_plan(&mut self, partition: usize, end: Offset, plan: &ReadPlan) {
        if plan.high_watermark < end || plan.log_start > self.deleted[partition] {
            let start = plan.log_start.0;
            let high = plan.high_watermark.0;
            self.findings
                .push(format!("stale-read: partition {partition} has {start} to {high}, not {}", end.0));
        }
    }

    /// Checks the bytes of a plan for the whole partition. Each batch has one record.
    pub(super) fn check_read(&mut self, partition: usize, plan: &ReadPlan, chunks: &[Bytes]) {
        let mut next = plan.log_start;
        for batch in chunks.iter().flat_map(batch::split) {
            let Some(batch) =
                batch.ok().filter(|one| one.check_crc().is_ok() && one.header().base_offset == next.0)
            else {
                break;
            };
            self.note_batch(partition, next, batch.bytes());
            next = next.plus(1);
        }
        if next != plan.high_watermark {
            self.findings.push(format!("lost-write: offset {} of partition {partition} is not read", next.0));
        }
        self.count("reads");
    }

    /// All nodes must have the same state at one position.
    pub(super) fn check_state(&mut self, position: LogPosition, state: Vec<LogRecord>) {
        if self.states.insert(position, state).is_some_and(|other| self.states[&position] != other) {
            self.findings.push(format!("two nodes have different states at position {}", position.0));
        }
    }
}
