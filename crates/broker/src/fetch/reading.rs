//! Reads records from several partitions for one response: for Fetch and ShareFetch.
//!
//! ```text
//!                 a partition advances, or the deadline passes
//!           ┌─────────────────────── wait ◀────────────────────────────────┐
//!           ▼                          ▲                                   │
//!   plan all partitions ──────────────▶┘ too few bytes, no error           │ the plans promised bytes,
//!   (on the state machine)                 and the deadline is ahead       │ compaction had removed all
//!           │ enough bytes, an error, or the deadline has passed           │ and the deadline is ahead
//!           ▼                                                              │
//!   charge the response budget ──▶ read each partition ────────────────────┴──▶ results
//!   (after MAX_BUDGET_WAIT          (memory or disk)
//!    without records)                  │       ▲
//!                                      ▼       │ plan this partition again: its segment or run was freed,
//!                                      └───────┘ or nothing is left in the planned range
//! ```
//!
//! Plans that need requests to a bucket are first replaced by those of [`backlog`].
//!
//! After [`MAX_READ_TIME`] the results have what was read by then, if that is at least one batch.
//!
//! A plan can depend on state that is not yet durable in only one case: an error, such as a deleted topic. The read
//! then waits for the log to become durable before reporting the error. Records below the high watermark are durable.

mod backlog;
mod pacing;
mod plan;

pub(crate) use backlog::SharedBacklog;
pub(crate) use pacing::Pacing;
pub(crate) use plan::{PartitionRead, ReadBounds, ReadError, TopicKey};

use crate::host::stored::{self, StoredBatches};
use crate::host::{Host, HostError, Watch};
use crate::net::{ResponseBudget, ResponseCharge};
use crate::observe::metrics::count_as_wait;
use bytes::Bytes;
use ottla_core::Shard;
use ottla_core::partitions::{Isolation, ReadPlan};
use ottla_store::LogReader;
use ottla_types::{Offset, TopicPartition};
use ottla_wire::batch::{self, Batch};
use plan::{PartitionBounds, PartitionPlan, Planner, Plans};
use std::io;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::{Instant, sleep_until, timeout};

/// The longest wait for records on a node that is about to stop. A consumer can only move between two requests.
const DRAINING_WAIT: Duration = Duration::from_millis(200);
/// How long a read waits for the response budget. After that it returns no records, so that requests do not accumulate
/// behind clients that do not read their responses; the client fetches again.
const MAX_BUDGET_WAIT: Duration = Duration::from_secs(1);
/// How long a read keeps adding records. Reading small batches from many objects in a bucket can exceed the client's
/// timeout, and the client would then request the same batches again. Kafka's `remote.fetch.max.wait.ms` has the same
/// default.
const MAX_READ_TIME: Duration = Duration::from_millis(500);
/// Bytes of a partition in a response without its records, roughly.
const PARTITION_OVERHEAD: u64 = 64;
/// The maximum number of partitions to plan per lock acquisition.
const PIECE_PARTITIONS: usize = 4096;

/// The resources that a read uses: the state machine, the log and the response memory budget.
#[derive(Clone, Copy, Debug)]
pub(crate) struct RecordReader<'a> {
    pub(crate) host: &'a Host,
    pub(crate) log: &'a LogReader,
    pub(crate) budget: &'a ResponseBudget,
    pub(crate) pacing: &'a Pacing,
    /// Set for a consumer, which will continue where this read ends. Other reads download only what they return.
    pub(crate) backlog: Option<&'a SharedBacklog>,
}

/// The records that were read of a partition.
#[derive(Debug)]
pub(crate) struct PartitionRecords {
    pub(crate) at: TopicPartition,
    /// The plan that was read. Its aborted transactions begin before the end of the records (T-205).
    pub(crate) plan: ReadPlan,
    /// Whole batches in offset order; a chunk may hold several.
    pub(crate) chunks: Vec<Bytes>,
    /// Bytes of all chunks.
    pub(crate) bytes: u64,
    /// Offsets that the batches span.
    pub(crate) offsets: u64,
    /// Nothing was read, because the response budget had no room.
    pub(crate) is_postponed: bool,
    /// False if no database applies the records of this partition.
    pub(crate) may_be_linked: bool,
}

impl PartitionRecords {
    /// Drops the records.
    pub(crate) fn clear(&mut self) {
        plan::clear(&mut self.plan);
        self.chunks.clear();
        self.bytes = 0;
        self.offsets = 0;
    }

    /// Whether a batch belongs to an aborted transaction. Always false unless the read was `read_committed`.
    pub(crate) fn is_aborted(&self, batch: &Batch) -> bool {
        let header = batch.header();
        header.is_transactional()
            && self.plan.aborted.iter().any(|aborted| {
                aborted.producer_id.0 == header.producer_id
                    && (aborted.first_offset..aborted.marker_offset).contains(&Offset(header.base_offset))
            })
    }

    /// The batches, one by one.
    ///
    /// # Errors
    /// A stored header is damaged.
    pub(crate) fn batches(&self) -> Result<Vec<Batch>, ReadError> {
        self.chunks.iter().flat_map(batch::split).collect::<Result<_, _>>().map_err(|_| ReadError::Storage)
    }
}

/// The result for one partition.
pub(crate) type ReadResult = Result<PartitionRecords, ReadError>;

impl RecordReader<'_> {
    /// Reads the partitions once there are `min_bytes` of records or an error, or when the deadline passes. Returns a
    /// result for each partition, in order, and the charge for the memory that they take.
    ///
    /// # Errors
    /// The host is gone.
    pub(crate) async fn read(
        &self,
        reads: &Arc<Vec<PartitionRead>>,
        bounds: ReadBounds,
        mut deadline: Instant,
    ) -> Result<(Vec<ReadResult>, ResponseCharge), HostError> {
        let mut waited_for = None;
        loop {
            let (mut plans, mut watch) = self.plan(reads, bounds, deadline).await?;
            if self.host.replica().is_some() && plans.has_error() {
                // The replica has caught up since it planned, and the error may be gone (C-19).
                (plans, watch) = self.plan(reads, bounds, deadline).await?;
            }
            let partitions = plans.readable_partitions();
            if let Some(replica) =
                self.host.replica().filter(|_| self.backlog.is_some() && waited_for.is_none())
            {
                let served = reads.iter().zip(&plans.partitions).filter(|(read, _)| !read.is_redirected);
                replica.served.note_fetch(served.filter_map(|(_, plan)| Some(plan.as_ref().ok()?.0)));
            }
            // If a topic was deleted and recreated under the same name, the partitions that the read waited for are
            // gone.
            let changed = waited_for.as_ref().is_some_and(|before| *before != partitions);
            let watch = match watch.filter(|_| !changed) {
                Some(watch) => {
                    waited_for = Some(partitions);
                    watch
                }
                None => {
                    if self.has_backlog(&plans) {
                        Box::pin(self.plan_backlog(reads, &mut plans, bounds)).await?;
                    }
                    let promised = plans.bytes();
                    let (results, charge) = self.fill(reads, plans, bounds.isolation).await?;
                    let has_news = results.iter().any(|result| result.as_ref().map_or(true, |r| r.bytes > 0));
                    if has_news || promised == 0 || Instant::now() >= deadline {
                        return Ok((results, charge));
                    }
                    match self.host.peek(move |_, _, watchers| watchers.watch(partitions)).await? {
                        Some(watch) => watch,
                        None => return Ok((results, charge)),
                    }
                }
            };
            if self.host.cluster().is_draining() {
                deadline = deadline.min(Instant::now() + DRAINING_WAIT);
            }
            wait(&watch, deadline).await;
        }
    }

    /// Plans all partitions. Returns a watch on them if the read has to wait for more.
    async fn plan(
        &self,
        reads: &Arc<Vec<PartitionRead>>,
        bounds: ReadBounds,
        deadline: Instant,
    ) -> Result<(Plans, Option<Watch>), HostError> {
        let may_wait = Instant::now() < deadline && !reads.is_empty();
        // Records that do not fit into the budget are left for the next request, so nothing waits for them.
        let most = self.budget.most();
        let bounds = ReadBounds {
            max_bytes: bounds.max_bytes.min(most),
            min_bytes: bounds.min_bytes.min(most),
            ..bounds
        };
        let (plans, watch) = if reads.len() > PIECE_PARTITIONS {
            Box::pin(self.plan_in_pieces(reads, bounds, may_wait)).await?
        } else if let Some(planned) = self.host.try_peek(|shard, watchers| {
            plan_all(shard, reads, bounds, may_wait, |partitions| watchers.lock().watch(partitions))
        }) {
            planned
        } else {
            let reads = Arc::clone(reads);
            let look = self.host.peek(move |shard, _, watchers| {
                plan_all(shard, &reads, bounds, may_wait, |partitions| watchers.watch(partitions))
            });
            look.await?
        };
        if watch.is_none() && plans.has_error() {
            // The deletion of a topic or of records may not be durable yet.
            self.host.settled().await?;
        }
        Ok((plans, watch))
    }

    /// Like [`RecordReader::plan`], but releases the lock between pieces. Each piece is watched as soon as it is
    /// planned.
    async fn plan_in_pieces(
        &self,
        reads: &Arc<Vec<PartitionRead>>,
        bounds: ReadBounds,
        may_wait: bool,
    ) -> Result<(Plans, Option<Watch>), HostError> {
        let mut planner = Planner::new(reads.len(), bounds);
        let mut watch = self.host.peek(|_, _, watchers| watchers.watch([])).await?.filter(|_| may_wait);
        for first in (0..reads.len()).step_by(PIECE_PARTITIONS) {
            let reads = Arc::clone(reads);
            let look = self.host.peek(move |shard, _, watchers| {
                let plans = planner.add(shard, &reads[first..reads.len().min(first + PIECE_PARTITIONS)]);
                let watch =
                    watch.and_then(|watch| watchers.extend(watch, plans.iter().flatten().map(|(at, _)| *at)));
                (planner, watch)
            });
            (planner, watch) = look.await?;
            tokio::task::yield_now().await;
        }
        let plans = planner.finish();
        let watch = watch.filter(|_| !plans.is_enough(bounds.min_bytes));
        Ok((plans, watch))
    }

    /// Charges the budget and reads what was planned.
    async fn fill(
        &self,
        reads: &[PartitionRead],
        mut plans: Plans,
        isolation: Isolation,
    ) -> Result<(Vec<ReadResult>, ResponseCharge), HostError> {
        let overhead = reads.len() as u64 * PARTITION_OVERHEAD;
        let charge = timeout(MAX_BUDGET_WAIT, self.budget.charge(plans.most() + overhead)).await;
        let is_postponed = charge.is_err();
        let mut charge = match charge {
            Ok(charge) => charge,
            Err(_) => {
                plans.clear();
                self.budget.charge(overhead).await
            }
        };
        let mut results = Vec::with_capacity(plans.partitions.len());
        let mut bytes = 0;
        let until = Instant::now() + MAX_READ_TIME;
        let may_be_linked = plans.has_linked_input;
        for (read, mut plan) in reads.iter().zip(plans.partitions) {
            if let Ok((_, planned)) = &mut plan
                && bytes > 0
                && !planned.sources.is_empty()
                && Instant::now() >= until
            {
                plan::clear(planned);
            }
            let result = self.read_partition(read, plan, isolation, until).await?;
            bytes += result.as_ref().map_or(0, |records| records.bytes);
            results.push(result.map(|records| PartitionRecords { is_postponed, may_be_linked, ..records }));
        }
        charge.shrink(overhead + bytes);
        Ok((results, charge))
    }

    /// Reads one partition. Plans it again if its data was freed since, or if the planned range holds no records any
    /// more.
    async fn read_partition(
        &self,
        read: &PartitionRead,
        mut plan: PartitionPlan,
        isolation: Isolation,
        until: Instant,
    ) -> Result<ReadResult, HostError> {
        let mut from = read.from;
        let mut freed = 0;
        loop {
            let (at, planned) = match plan {
                Err(error) => return Ok(Err(error)),
                Ok(plan) => plan,
            };
            match stored::read_plan_until(self.log, &planned, Some(until)).await {
                Ok(stored) if stored.bytes > 0 || planned.sources.is_empty() => {
                    return Ok(Ok(records(at, planned, stored)));
                }
                Ok(stored) => match stored.last {
                    Some(last) => from = last.plus(1).max(from),
                    // The first batch does not fit.
                    None => return Ok(Ok(records(at, planned, stored))),
                },
                Err(error) if error.kind() == io::ErrorKind::NotFound && freed < stored::MAX_REPLANS => {
                    freed += 1;
                    if self.host.replica().is_some() {
                        // The record that has moved the batches may not be replayed yet (C-31).
                        self.host.settled().await?;
                    }
                }
                Err(error) => {
                    tracing::error!(%error, "batches cannot be read from the log");
                    return Ok(Err(ReadError::Storage));
                }
            }
            let ReadPlan { max_bytes, first_whole, .. } = planned;
            let bounds = PartitionBounds { max_bytes, first_whole, isolation };
            let again = read.clone();
            plan = self.host.peek(move |shard, _, _| plan::plan_again(shard, &again, from, bounds)).await?;
            if plan.is_err() {
                // The deletion of a topic or of records may not be durable yet.
                self.host.settled().await?;
            }
        }
    }
}

/// Plans all partitions at one moment, and calls `watch` with them if the read has to wait for more.
fn plan_all(
    shard: &Shard,
    reads: &[PartitionRead],
    bounds: ReadBounds,
    may_wait: bool,
    watch: impl FnOnce(Vec<TopicPartition>) -> Option<Watch>,
) -> (Plans, Option<Watch>) {
    let mut planner = Planner::new(reads.len(), bounds);
    planner.add(shard, reads);
    let plans = planner.finish();
    let waits = may_wait && !plans.is_enough(bounds.min_bytes);
    let watch = waits.then(|| watch(plans.readable_partitions())).flatten();
    (plans, watch)
}

fn records(at: TopicPartition, mut plan: ReadPlan, stored: StoredBatches) -> PartitionRecords {
    // Transactions that start after the last batch read do not belong in this response (T-205).
    plan.trim_aborted(stored.last.unwrap_or(Offset::NONE));
    let StoredBatches { chunks, bytes, offsets, .. } = stored;
    PartitionRecords { at, plan, chunks, bytes, offsets, is_postponed: false, may_be_linked: false }
}

/// Waits until a watched partition advances or the deadline passes.
pub(crate) async fn wait(watch: &Watch, deadline: Instant) {
    let records_or_deadline = async {
        tokio::select! {
            biased;
            () = watch.advanced() => {}
            () = sleep_until(deadline) => {}
        }
    };
    count_as_wait(records_or_deadline).await;
}
