//! Decides where the batches of a Produce are checked, and keeps the requests of a connection in order meanwhile.
//!
//! A small request is checked on its network thread. The size of a compressed batch does not say how much it holds, so
//! the check there gives up early. The request then continues in the pool of batches, as a large one does from the
//! start.

use super::BatchChecks;
use super::check::{BatchRefusal, CheckedBatch};
use crate::context::Context;
use crate::host::BatchRule;
use crate::session::{ProduceOrder, Session};
use crate::work::{self, Pool, WorkClock};
use ottla_types::Millis;
use ottla_wire::codec::Compression;
use ottla_wire::messages::produce_request::TopicProduceData;
use ottla_wire::{ErrorCode, Records};
use std::future::poll_fn;
use std::pin::pin;
use std::task::Poll;
use tokio::sync::MutexGuard;
use tokio::task::coop::unconstrained;

/// The most bytes of records that a network thread checks for one request, after decompression.
const INLINE_BYTES: usize = 2 << 20;
/// A request stays on its network thread only if its batches may grow by this factor within [`INLINE_BYTES`].
const LEAST_RATIO: usize = 8;
/// A network thread decompresses at most this many bytes for each byte that it has received.
const MOST_RATIO: usize = 64;
/// The cost of starting a decoder, as bytes of a compressed batch.
const DECODER_BYTES: usize = 1 << 10;

/// Waits until the earlier requests of the connection are submitted. Must be called in the first poll of a request.
pub(super) async fn wait_for_earlier(session: &Session) -> MutexGuard<'_, ProduceOrder> {
    match session.produce_order().try_lock() {
        Ok(guard) => guard,
        Err(_) => Box::pin(wait_in_pool(session)).await,
    }
}

async fn wait_in_pool(session: &Session) -> MutexGuard<'_, ProduceOrder> {
    // The first poll takes the place in the queue, whatever the task's budget of polls.
    let mut lock = pin!(unconstrained(session.produce_order().lock()));
    if let Poll::Ready(guard) = poll_fn(|cx| Poll::Ready(lock.as_mut().poll(cx))).await {
        return guard;
    }
    // The connection polls a request again only when all earlier ones are answered.
    work::move_to(Pool::Batches).await;
    lock.await
}

/// Checks the batches of one request.
pub(super) struct CheckSchedule<'a> {
    ctx: &'a Context,
    checks: &'a BatchChecks,
    /// By which factor a batch may grow on the network thread; none once the request needs the pool.
    inline_ratio: Option<usize>,
    clock: WorkClock,
    /// Bytes of the batches that were compressed again with the codec of their topic.
    recompressed_bytes: usize,
}

impl<'a> CheckSchedule<'a> {
    pub(super) fn new(ctx: &'a Context, checks: &'a BatchChecks, topics: &[TopicProduceData]) -> Self {
        let mut plain = 0;
        let mut compressed = 0;
        for records in topics.iter().flat_map(|topic| &topic.partition_data).flat_map(|one| &one.records) {
            match codec(Some(records)) {
                Compression::None => plain += records.len(),
                _ if checks.is_by_reference => plain += records.len(),
                _ => compressed += records.len() + DECODER_BYTES,
            }
        }
        let ratio = INLINE_BYTES.checked_sub(plain).map(|left| (left / compressed.max(1)).min(MOST_RATIO));
        let inline_ratio = ratio.filter(|ratio| *ratio >= LEAST_RATIO);
        CheckSchedule { ctx, checks, inline_ratio, clock: ctx.work.clock(), recompressed_bytes: 0 }
    }

    /// Checks the batch of one partition.
    pub(super) async fn check(
        &mut self,
        records: Option<&Records>,
        rule: &BatchRule,
        now: Millis,
    ) -> Result<CheckedBatch, BatchRefusal> {
        if let Some(result) = self.check_inline(records, rule, now) {
            return result;
        }
        self.inline_ratio = None;
        Box::pin(self.check_in_pool(records, rule)).await
    }

    /// None if the batch needs the pool.
    fn check_inline(
        &self,
        records: Option<&Records>,
        rule: &BatchRule,
        now: Millis,
    ) -> Option<Result<CheckedBatch, BatchRefusal>> {
        let most = self.inline_ratio? * records.map_or(0, Records::len);
        if self.is_recompressed(records, rule) {
            return None;
        }
        if codec(records) == Compression::None || self.checks.is_by_reference || rule.max_decompressed <= most
        {
            return Some(self.checks.check(records, rule, now));
        }
        // The lower limit may be the reason of a refusal.
        self.checks.check(records, &BatchRule { max_decompressed: most, ..*rule }, now).ok().map(Ok)
    }

    async fn check_in_pool(
        &mut self,
        records: Option<&Records>,
        rule: &BatchRule,
    ) -> Result<CheckedBatch, BatchRefusal> {
        work::move_to(Pool::Batches).await;
        self.clock.pause().await;
        if self.clock.is_exhausted() || self.recompressed_bytes > self.ctx.limits.max_request_bytes {
            let why = "the request ran out of time or memory on its other batches: resend this batch";
            return Err(BatchRefusal::new(ErrorCode::REQUEST_TIMED_OUT, why));
        }
        let now = self.ctx.host.live().now();
        let batch = self.clock.measure(|| self.checks.check(records, rule, now))?;
        if self.is_recompressed(records, rule) {
            self.recompressed_bytes += batch.payload.len();
            self.ctx.work.charge(batch.payload.len()).await;
        }
        Ok(batch)
    }

    fn is_recompressed(&self, records: Option<&Records>, rule: &BatchRule) -> bool {
        !self.checks.is_by_reference && rule.compression.is_some_and(|(wanted, _)| wanted != codec(records))
    }
}

/// The codec of the first batch: bits 0 to 2 of its attributes. The check refuses a batch without a known one.
fn codec(records: Option<&Records>) -> Compression {
    const CODEC_BITS: u8 = 0b111;
    let number = super::attributes(records).map(|attributes| attributes & CODEC_BITS);
    number.and_then(Compression::from_number).unwrap_or(Compression::None)
}
