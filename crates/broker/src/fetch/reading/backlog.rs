//! Reads of a backlog in a bucket. The response has the partitions whose next batches are downloaded already.
//!
//! ```text
//!   find the partitions that ──▶ order their next ──▶ download ahead, and ──▶ plan the downloaded pieces,
//!   need the bucket              pieces by file       wait for the first      and the other partitions
//! ```
//! If the first piece does not arrive, or the cache has no room, the partitions are read in the order of the request.

use super::pacing::{Produced, RESPONSE_TIME};
use super::plan::{Planner, Plans};
use super::{MAX_READ_TIME, PIECE_PARTITIONS, PartitionRead, ReadBounds, RecordReader};
use crate::host::{HostError, stored};
use crate::observe::metrics::count_as_wait;
use ottla_core::Shard;
use ottla_core::partitions::{BacklogPiece, BacklogRounds, Isolation, Source};
use ottla_store::{LogReader, Prefetch, Urgency};
use ottla_sync::Mutex;
use ottla_types::record::BatchPlace;
use ottla_types::{Offset, TopicPartition};
use ottla_wire::ApiKey;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::{Instant, sleep_until};

/// The least and the most that is downloaded ahead of a consumer. In between, it is what the consumer has just read.
const MIN_WINDOW_BYTES: u64 = 4 << 20;
const MAX_WINDOW_BYTES: u64 = 48 << 20;
/// How long a read waits for a slow download of its first piece, before it sends a smaller request of its own.
const MAX_DOWNLOAD_WAIT: Duration = Duration::from_secs(2);
/// The longest that the rate limit delays a read, which is far below the request timeouts of clients.
const MAX_PACING_DELAY: Duration = Duration::from_secs(1);
/// The transaction markers that are skipped to see where a partition's next records are.
const MAX_MARKERS: usize = 16;

/// What a connection remembers from one read of a backlog to the next.
#[derive(Debug, Default)]
pub(crate) struct Backlog {
    rounds: BacklogRounds,
    /// Keeps the downloaded pieces in the cache.
    prefetch: Option<Prefetch>,
    /// The bytes that were read up to a time. They halve each second.
    recent: Option<(Instant, f64)>,
    /// Only the first partition of a response may exceed its limits (KIP-74), so the two kinds take turns.
    is_backlog_last: bool,
    /// The rate limit delays the next read until then.
    not_before: Option<Instant>,
}

impl Backlog {
    fn recent_bytes(&self) -> f64 {
        self.recent.map_or(0.0, |(time, bytes)| bytes * (-time.elapsed().as_secs_f64()).exp2())
    }
}

/// A partition of the request that has records, and the offset up to which it may be read.
#[derive(Clone, Debug)]
struct Candidate {
    index: usize,
    at: TopicPartition,
    end: Offset,
    pieces: Vec<BacklogPiece>,
}

impl RecordReader<'_> {
    /// Whether any of the plans begins with a request to the bucket. If not, the connection has no backlog.
    pub(super) fn has_backlog(&self, plans: &Plans) -> bool {
        let Some(backlog) = self.backlog.filter(|_| self.log.read_cache_bytes() > 0) else { return false };
        let mut heads = plans.plans().filter_map(|plan| head(plan.sources.iter().copied()));
        let has_backlog = heads.any(|source| is_remote(self.log, &source));
        if !has_backlog && plans.bytes() == 0 {
            *backlog.lock() = Backlog::default();
        }
        has_backlog
    }

    /// Replaces the plans with some that need no request to the bucket, if it can.
    pub(super) async fn plan_backlog(
        &self,
        reads: &Arc<Vec<PartitionRead>>,
        plans: &mut Plans,
        bounds: ReadBounds,
    ) -> Result<(), HostError> {
        let Some(backlog) = self.backlog else { return Ok(()) };
        let (begun, limit) = self.wait_for_turn(backlog).await;
        let [local, remote] = self.classify(reads, plans, bounds.isolation).await?;
        let paced_bytes = limit.map_or(u64::MAX, |limit| (limit * RESPONSE_TIME.as_secs_f64()) as u64);
        let response_bytes = plans.most().min(paced_bytes);
        let window = MIN_WINDOW_BYTES.max(2 * response_bytes) + 2 * backlog.lock().recent_bytes() as u64;
        let window = window.min(MAX_WINDOW_BYTES).min(self.log.read_cache_bytes() / 3);
        let positions: Vec<_> = remote.iter().map(|one| (one.at, reads[one.index].from)).collect();
        let shared = Arc::clone(backlog);
        let order = move |shard: &Shard| {
            shared.lock().rounds.order(shard.partitions(), &positions, bounds.isolation, window)
        };
        let pieces = self.look(order).await?;
        let Some(first) = pieces.first() else { return Ok(()) };
        backlog.lock().prefetch = None;
        let prefetch = self.download(&pieces, response_bytes, window).await;
        let downloaded = prefetch.ready[0].map(|_| downloaded(&remote, &pieces, &prefetch.ready));
        let candidates = {
            let mut backlog = backlog.lock();
            backlog.prefetch = Some(prefetch);
            let Some(downloaded) = downloaded else {
                backlog.rounds.serve(remote[first.position].at, &[*first]);
                return Ok(());
            };
            backlog.is_backlog_last ^= true;
            if backlog.is_backlog_last { [local, downloaded] } else { [downloaded, local] }
        };
        let bounds = ReadBounds {
            max_bytes: bounds.max_bytes.min(self.budget.most()).min(paced_bytes),
            min_bytes: 0,
            ..bounds
        };
        let reads = Arc::clone(reads);
        let shared = Arc::clone(backlog);
        let replan = move |shard: &Shard| {
            let mut planner = Planner::new(0, bounds);
            let mut backlog = shared.lock();
            let planned = candidates.iter().flatten().filter_map(|Candidate { index, at, end, pieces }| {
                // The next request reports it if the topic or its records were deleted meanwhile.
                let (found, plan) = planner.plan(shard, &reads[*index], *end).ok()?;
                let last = plan.last_offset().filter(|_| found == *at)?;
                backlog.rounds.serve(*at, begun_pieces(pieces, last, plan.bytes));
                Some((*index, Ok((found, plan))))
            });
            planned.collect::<Vec<_>>()
        };
        plans.clear();
        for (index, plan) in self.look(replan).await? {
            plans.partitions[index] = plan;
        }
        let mut backlog = backlog.lock();
        backlog.recent = Some((Instant::now(), backlog.recent_bytes() + plans.bytes() as f64));
        let delay = |limit| Duration::from_secs_f64(plans.bytes() as f64 / limit).min(MAX_PACING_DELAY);
        backlog.not_before = limit.map(|limit| begun + delay(limit));
        Ok(())
    }

    /// Returns the time at which the turn began, and the bytes per second that the connection may read.
    async fn wait_for_turn(&self, backlog: &SharedBacklog) -> (Instant, Option<f64>) {
        let turn = backlog.lock().not_before.take().filter(|turn| *turn > Instant::now());
        if let Some(turn) = turn {
            count_as_wait(sleep_until(turn)).await;
        }
        let now = Instant::now();
        // Latencies are real time, on which a simulation must not depend.
        let metrics = self.host.metrics().api(ApiKey::PRODUCE).filter(|_| !self.log.is_driven());
        let limit =
            metrics.and_then(|metrics| self.pacing.limit(now, turn.is_some(), || Produced::of(metrics)));
        (turn.unwrap_or(now), limit)
    }

    /// The partitions whose next records need no request to the bucket, and those that do. Each list is limited to what
    /// one hold of the lock may plan; clients rotate their partitions, so the others follow later.
    async fn classify(
        &self,
        reads: &[PartitionRead],
        plans: &Plans,
        isolation: Isolation,
    ) -> Result<[Vec<Candidate>; 2], HostError> {
        let position = |(index, read): (usize, &PartitionRead)| {
            let (at, plan) = plans.partitions[index].as_ref().ok()?;
            (read.from < plan.high_watermark).then_some((index, *at, read.from))
        };
        let positions: Vec<_> = reads.iter().enumerate().filter_map(position).collect();
        let mut lists = [Vec::new(), Vec::new()];
        for positions in positions.chunks(PIECE_PARTITIONS).map(<[_]>::to_vec) {
            let heads = move |shard: &Shard| {
                let heads = positions.iter().filter_map(|&(index, at, from)| {
                    Some((index, at, head(shard.partitions().get(at)?.sources_from(from, isolation))?))
                });
                heads.collect::<Vec<_>>()
            };
            for (index, at, source) in self.look(heads).await? {
                let list = &mut lists[usize::from(is_remote(self.log, &source))];
                if list.len() < PIECE_PARTITIONS {
                    list.push(Candidate { index, at, end: Offset(i64::MAX), pieces: Vec::new() });
                }
            }
        }
        Ok(lists)
    }

    /// Waits for as many pieces as fill a response.
    async fn download(&self, pieces: &[BacklogPiece], response_bytes: u64, window: u64) -> Prefetch {
        let wanted: Vec<_> = pieces.iter().map(|piece| stored::wanted_read(&piece.source)).collect();
        let now = beginning_within(pieces, response_bytes.max(1).min(window / 2));
        let urgency = Urgency { now, soon: beginning_within(pieces, window / 3 * 2) };
        let prefetch = stored::prefetch(self.log, &wanted, urgency, MAX_READ_TIME).await;
        if prefetch.ready[0].is_some() || !prefetch.is_pending() {
            return prefetch;
        }
        stored::prefetch(self.log, &wanted, Urgency { now: 1, soon: 1 }, MAX_DOWNLOAD_WAIT).await
    }

    async fn look<R: Send + 'static>(
        &self,
        look: impl Fn(&Shard) -> R + Send + 'static,
    ) -> Result<R, HostError> {
        match self.host.try_peek(|shard, _| look(shard)) {
            Some(seen) => Ok(seen),
            None => self.host.peek(move |shard, _, _| look(shard)).await,
        }
    }
}

/// Where the state of a connection is kept.
pub(crate) type SharedBacklog = Arc<Mutex<Backlog>>;

/// The first source that is stored somewhere, or else a marker.
fn head(sources: impl Iterator<Item = Source>) -> Option<Source> {
    let mut last = None;
    for source in sources.take(MAX_MARKERS) {
        last = Some(source);
        if !matches!(source, Source::Batch(batch) if matches!(batch.place, BatchPlace::Marker(_))) {
            break;
        }
    }
    last
}

fn is_remote(log: &LogReader, source: &Source) -> bool {
    match source {
        Source::Batch(batch) => log.is_remote(batch),
        Source::Part { part, .. } => part.adopted().is_none(),
    }
}

/// The number of pieces that begin within the first `bytes`.
fn beginning_within(pieces: &[BacklogPiece], bytes: u64) -> usize {
    let starts = pieces.iter().scan(0, |total, piece| Some(std::mem::replace(total, *total + piece.bytes)));
    starts.take_while(|start| *start < bytes).count()
}

/// The pieces that a plan reaches. Its last offset says too little, because a large part is cut off by bytes.
fn begun_pieces(pieces: &[BacklogPiece], last: Offset, bytes: u64) -> &[BacklogPiece] {
    let planned = pieces.partition_point(|piece| piece.source.base_offset() <= last);
    &pieces[..planned.min(beginning_within(pieces, bytes))]
}

/// The partitions whose next piece is downloaded, in the order of those pieces. Each ends at its first missing one.
fn downloaded(remote: &[Candidate], pieces: &[BacklogPiece], ready: &[Option<Offset>]) -> Vec<Candidate> {
    let mut candidates: Vec<Candidate> = Vec::new();
    // By position: its index among the candidates, or none once it has a gap.
    let mut open = BTreeMap::new();
    for (piece, end) in pieces.iter().zip(ready) {
        let slot = open.entry(piece.position).or_insert(Some(candidates.len()));
        if let Some((index, end)) = slot.zip(*end) {
            candidates.extend((index == candidates.len()).then(|| remote[piece.position].clone()));
            candidates[index].end = end;
            candidates[index].pieces.push(*piece);
        }
        if end.is_none_or(|end| end <= piece.source.last_offset()) {
            *slot = None;
        }
    }
    candidates
}
