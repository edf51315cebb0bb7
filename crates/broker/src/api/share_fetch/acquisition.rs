//! Reads records and acquires them for a share consumer.
//!
//! ```text
//!     ┌──────────── wait ◀── too few available records, and the deadline is ahead
//!     ▼                      │
//!   plan (state machine) ────┴──▶ read the batches ──▶ acquire (state machine) ──▶ batches with acquired records
//!     ▲                                                  │
//!     └──────────────────────────────────────────────────┘ another member was faster, or all were aborted
//! ```
//!
//! The read comes first, because only the bytes show where the batches of a run begin and end. It needs no lock: the
//! acquisition takes only records that are still available.

use super::plan::{FetchBounds, FetchPlan};
use crate::api::AnswerError;
use crate::api::common::acknowledgements::{ShareFailure, error_fields, may_read, topic_denied};
use crate::api::common::authorization::{TopicChecks, take_denied};
use crate::api::common::subject::{Partition, Reason};
use crate::api::list_offsets::offset_of;
use crate::context::{Context, to_uuid};
use crate::fetch::reading::{self, PartitionRecords, ReadBounds, ReadError, RecordReader, SharedBacklog};
use crate::fetch::share_session::ShareSessionKey;
use crate::host::{HostError, Watch};
use crate::net::ResponseCharge;
use crate::security::authorizer::Rights;
use ottla_core::groups::share::{Acquire, LogBatch, PartitionBatches, SetStartOffsets};
use ottla_types::acl::Operation;
use ottla_types::record::DeliveryRange;
use ottla_types::{Offset, TopicPartition};
use ottla_wire::batch::Batch;
use ottla_wire::messages::share_fetch_response::{AcquiredRecords, PartitionData};
use ottla_wire::{ErrorCode, Records, Text};
use std::collections::BTreeMap;
use std::sync::Arc;
use tokio::time::Instant;

/// The partitions of a response.
pub(super) type Rows = BTreeMap<TopicPartition, PartitionData>;

/// The fetching half of one ShareFetch.
pub(super) struct Acquisition<'a> {
    pub(super) ctx: &'a Context,
    pub(super) rights: Rights<'a>,
    pub(super) key: &'a ShareSessionKey,
    pub(super) backlog: &'a SharedBacklog,
    pub(super) bounds: FetchBounds,
    /// The partitions of the session that have not failed.
    pub(super) partitions: Vec<TopicPartition>,
    pub(super) rows: Rows,
}

/// The result of one read and acquisition.
enum Attempt {
    /// The rows have records, whose memory is charged.
    Acquired(ResponseCharge),
    /// The batches had no available records any more, so the next plan differs.
    Outdated,
    NoBatches,
}

impl Acquisition<'_> {
    /// The rows of the partitions with records or an error.
    pub(super) async fn run(
        mut self,
        deadline: Instant,
    ) -> Result<(Rows, Option<ResponseCharge>), AnswerError> {
        loop {
            let (plan, watch) = self.plan(deadline).await?;
            if !plan.unstarted.is_empty() {
                self.set_start_offsets(plan).await?;
                continue;
            }
            let is_done = plan.is_enough && plan.reads.is_empty();
            let attempt = if plan.is_enough || watch.is_none() {
                self.acquire(plan).await?
            } else {
                Attempt::NoBatches
            };
            match (attempt, watch.filter(|_| !is_done && !self.partitions.is_empty())) {
                (Attempt::Acquired(charge), _) => return Ok((self.rows, Some(charge))),
                (_, None) => return Ok((self.rows, None)),
                (Attempt::Outdated, Some(_)) => {}
                (Attempt::NoBatches, Some(watch)) => reading::wait(&watch, deadline).await,
            }
        }
    }

    /// Plans the partitions that the client may read. There is a watch on them if the fetch may still wait.
    async fn plan(&mut self, deadline: Instant) -> Result<(FetchPlan, Option<Watch>), HostError> {
        let rights = self.rights;
        let mut checks = TopicChecks::new(&rights, Operation::Read);
        for at in take_denied(&mut self.partitions, |at| rights.is_unlimited() || may_read(&mut checks, at)) {
            self.fail(at, topic_denied());
        }
        let host = &self.ctx.host;
        let group_id = self.key.group_id.clone();
        let partitions = self.partitions.clone();
        let bounds = self.bounds;
        let may_wait = Instant::now() < deadline;
        let look = host.peek(move |shard, now, watchers| {
            let plan = FetchPlan::new(shard, now, &group_id, &partitions, bounds);
            let existing = partitions.into_iter().filter(|at| shard.partitions().get(*at).is_some());
            (plan, may_wait.then(|| watchers.watch(existing)).flatten())
        });
        let (mut plan, watch) = look.await?;
        if !plan.failures.is_empty() {
            // The deletion of a topic or of the group may not be durable yet.
            host.settled().await?;
            plan.failures.drain(..).for_each(|(at, failure)| self.fail(at, failure));
            self.forget_failed();
        }
        Ok((plan, watch))
    }

    async fn set_start_offsets(&mut self, plan: FetchPlan) -> Result<(), AnswerError> {
        let mut starts = Vec::new();
        for (at, topic) in plan.unstarted {
            match offset_of(self.ctx, topic, at.partition, plan.reset).await? {
                Ok(offset) => starts.push((at, offset)),
                Err(code) => {
                    self.fail(at, (code, "the offset for share.auto.offset.reset cannot be found".to_owned()))
                }
            }
        }
        self.forget_failed();
        let command = SetStartOffsets { group_id: self.key.group_id.clone(), starts, is_reset: false };
        // It is refused only if the group was deleted, which the next plan reports.
        let _ = self.ctx.host.submit(command).await?;
        Ok(())
    }

    async fn acquire(&mut self, plan: FetchPlan) -> Result<Attempt, HostError> {
        if plan.reads.is_empty() {
            return Ok(Attempt::NoBatches);
        }
        let reads = Arc::new(plan.reads.iter().map(|(_, read)| read.clone()).collect());
        let bounds = ReadBounds { max_bytes: self.bounds.max_bytes, min_bytes: 0, isolation: plan.isolation };
        let reader = RecordReader { backlog: Some(self.backlog), ..self.ctx.record_reader() };
        let (results, charge) = reader.read(&reads, bounds, Instant::now()).await?;
        let mut partitions = Vec::new();
        let mut contents = Vec::new();
        for ((at, read), result) in plan.reads.into_iter().zip(results) {
            match result.and_then(|records| Ok((records.batches()?, records))) {
                Ok((batches, records)) => {
                    partitions.push(summarize(read.from, &records, &batches));
                    contents.push((at, batches));
                }
                Err(error @ ReadError::Storage) => {
                    self.fail(at, (ErrorCode::KAFKA_STORAGE_ERROR, error.to_string()))
                }
                // The topic or its records were deleted, which has notified the watch.
                Err(_) => {}
            }
        }
        self.forget_failed();
        let ShareSessionKey { group_id, member_id, .. } = self.key.clone();
        let command = Acquire { group_id, member_id, limits: self.bounds.limits, partitions };
        let acquired = self.ctx.host.submit(command).await?;
        if acquired.iter().all(Vec::is_empty) {
            return Ok(if contents.iter().all(|(_, batches)| batches.is_empty()) {
                Attempt::NoBatches
            } else {
                Attempt::Outdated
            });
        }
        contents.iter().zip(acquired).for_each(|((at, batches), ranges)| self.deliver(*at, batches, &ranges));
        Ok(Attempt::Acquired(charge))
    }

    /// Adds the row of a partition, with the batches from its first acquired record to its last (G-115).
    fn deliver(&mut self, at: TopicPartition, batches: &[Batch], ranges: &[DeliveryRange]) {
        let Some((first, last)) = ranges.first().zip(ranges.last()) else { return };
        let needed = batches.iter().filter(|batch| {
            batch.header().last_offset() >= first.first.0 && batch.header().base_offset <= last.last.0
        });
        let records = Records::from(needed.map(|batch| batch.bytes().clone()).collect::<Vec<_>>());
        let offsets = ranges.iter().map(|range| range.last.0.abs_diff(range.first.0) + 1).sum();
        self.ctx.metrics().fetched(at.topic, records.len() as u64, offsets);
        let acquired = ranges.iter().map(|range| AcquiredRecords {
            first_offset: range.first.0,
            last_offset: range.last.0,
            delivery_count: range.delivery.count,
            ..Default::default()
        });
        self.rows.insert(
            at,
            PartitionData { records, acquired_records: acquired.collect(), ..Default::default() },
        );
    }

    fn fail(&mut self, at: TopicPartition, failure: ShareFailure) {
        self.ctx.refused(
            Partition(&Text::default(), to_uuid(at.topic), at.partition),
            failure.0,
            &Reason(Some("G-113"), &failure.1),
        );
        let (error_code, error_message) = error_fields(Some(failure));
        self.rows.insert(at, PartitionData { error_code, error_message, ..Default::default() });
    }

    fn forget_failed(&mut self) {
        self.partitions.retain(|at| !self.rows.contains_key(at));
    }
}

/// What the core needs to know of the batches that were read.
fn summarize(from: Offset, records: &PartitionRecords, batches: &[Batch]) -> PartitionBatches {
    let batches = batches.iter().map(|batch| LogBatch {
        first: Offset(batch.header().base_offset),
        last: Offset(batch.header().last_offset()),
        is_aborted: records.is_aborted(batch),
    });
    PartitionBatches {
        partition: records.at,
        log_start: records.plan.log_start,
        from,
        batches: batches.collect(),
    }
}
