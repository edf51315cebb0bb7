//! Reports what clients have done to the rules that find mistakes of applications. Nothing here changes a response.

use super::subject::{Reason, TransactionalId};
use crate::context::{Context, to_topic_id};
use crate::fetch::reading::{PartitionRead, PartitionRecords};
use crate::host::doctor::{input_position, is_outdated_epoch, partition};
use crate::session::Session;
use ottla_core::catalog::TopicRef;
use ottla_core::partitions::ProduceBatch;
use ottla_doctor::{
    InputPosition, Membership, Observer, Partition, ProducerKey, Sender, TransactionalRequest,
};
use ottla_types::{Offset, TopicId};
use ottla_wire::messages::offset_fetch_response::OffsetFetchResponseGroup;
use ottla_wire::{ErrorCode, Text, Uuid};
use std::time::Duration;
use tokio::time::Instant;

/// The client software name of Ottla's own commands, which show aborted records only when the user asks for them.
const OWN_LIBRARY: &str = "ottla";
/// The state machine waits for the observer's lock, so a large request is reported in parts.
const ROWS_PER_REPORT: usize = 64;
/// A local disk is faster than this.
const NOTICEABLE_WAIT: Duration = Duration::from_millis(10);

pub(crate) fn sender(session: &Session) -> Sender<'_> {
    Sender { client_id: &session.client_id, address: session.peer, library: session.software() }
}

pub(crate) fn request<'a>(
    ctx: &Context,
    session: &'a Session,
    transactional_id: &'a str,
    producer: ProducerKey,
) -> TransactionalRequest<'a> {
    TransactionalRequest { now: ctx.host.live().now().0, sender: sender(session), transactional_id, producer }
}

/// Reports how long a transaction step waited, if early acknowledgements could have avoided the wait.
pub(crate) fn step_answered(ctx: &Context, transactional_id: &str, submitted: Instant) {
    let wait = submitted.elapsed();
    let settings = ctx.host.settings();
    let live = ctx.host.live();
    if wait >= NOTICEABLE_WAIT
        && super::early_acks::could_help(ctx)
        && !settings.early_acks.selects(transactional_id)
    {
        live.observe(|observer| observer.waited(live.now().0, transactional_id, wait.as_millis() as i64));
    }
}

/// A message has either the name or the id of a topic.
fn topic_id(ctx: &Context, name: &str, id: Uuid) -> Option<TopicId> {
    if name.is_empty() { Some(to_topic_id(id)) } else { ctx.host.settings().access().topic_id(name) }
}

/// Reports the accepted offsets of one topic of a commit. `rows` has the partition, the offset and the error code of
/// each.
pub(crate) fn offsets(
    ctx: &Context,
    name: &str,
    id: Uuid,
    mut rows: impl ExactSizeIterator<Item = (i32, i64, i16)>,
    mut report: impl FnMut(&mut Observer, &mut dyn Iterator<Item = (Partition, i64)>),
) {
    let Some(topic) = topic_id(ctx, name, id) else { return };
    while rows.len() > 0 {
        let mut accepted = (rows.by_ref().take(ROWS_PER_REPORT))
            .filter(|(_, _, code)| *code == 0)
            .map(|(index, offset, _)| (partition(topic, index), offset));
        ctx.host.live().observe(|observer| report(observer, &mut accepted));
        // The observer stops early when it has no room.
        accepted.for_each(drop);
    }
}

/// Reports the partitions whose committed offsets a client has asked for by name.
pub(crate) fn positions_requested(ctx: &Context, session: &Session, group: &OffsetFetchResponseGroup) {
    let now = ctx.host.live().now().0;
    for topic in &group.topics {
        let rows =
            topic.partitions.iter().map(|row| (row.partition_index, row.committed_offset, row.error_code));
        offsets(ctx, &topic.name, topic.topic_id, rows, |observer, offsets| {
            let offsets = Vec::from_iter(offsets);
            let partitions = offsets.iter().map(|(at, _)| *at);
            observer.positions_requested(now, sender(session), &group.group_id, partitions);
            observer.positions_received(sender(session), &group.group_id, offsets.into_iter());
        });
    }
}

/// Reports an offset that was committed beyond the end of its partition, if there is one among the first few.
pub(crate) async fn check_ends(
    ctx: &Context,
    session: &Session,
    membership: Membership<'_>,
    mut offsets: Vec<(Partition, i64)>,
) {
    offsets.truncate(ROWS_PER_REPORT);
    let found = ctx.host.peek(move |shard, _, _| {
        (offsets.into_iter())
            .map(|(at, offset)| (at, offset, input_position(shard, at, Offset(offset))))
            .find(|(_, _, position)| matches!(position, InputPosition::BeyondEnd { .. }))
    });
    if let Ok(Some((at, offset, position))) = found.await {
        ctx.host
            .live()
            .observe(|observer| observer.plain_position(sender(session), membership, at, offset, position));
    }
}

/// Reports a rejection caused by a stale epoch. The error codes are the same for a timeout and for fencing by a newer
/// producer, so the cause is added to the trace.
pub(crate) fn refusal(
    ctx: &Context,
    session: &Session,
    transactional_id: &str,
    producer: ProducerKey,
    code: ErrorCode,
) {
    if !is_outdated_epoch(code) {
        return;
    }
    let request = request(ctx, session, transactional_id, producer);
    if let Some(timeout_ms) = ctx.host.live().observe(|observer| observer.refused(&request)) {
        let why = format!(
            "the transaction timed out: the broker aborted it after transaction.timeout.ms ({timeout_ms} \
             ms), which bumped the epoch"
        );
        ctx.refused(TransactionalId(&Text::from(transactional_id)), code, &Reason(Some("T-141"), why));
    }
}

/// The batches of a transactional Produce, which are reported when their results are known.
pub(crate) struct TransactionalBatches {
    pub(crate) producer: ProducerKey,
    submitted: Instant,
    /// The partition and the number of records of each. None for an unknown topic.
    batches: Vec<Option<(Partition, i64)>>,
}

impl TransactionalBatches {
    /// None if the batches are not transactional.
    pub(crate) fn of(ctx: &Context, batches: &[ProduceBatch]) -> Option<TransactionalBatches> {
        let first = batches.first().map(|batch| &batch.summary).filter(|summary| summary.transactional)?;
        let row = |batch: &ProduceBatch| {
            let topic = match &batch.topic {
                TopicRef::Name(name) => ctx.host.settings().access().topic_id(name)?,
                TopicRef::Id(id) => *id,
            };
            Some((partition(topic, batch.partition), batch.summary.record_count.into()))
        };
        Some(TransactionalBatches {
            producer: ProducerKey { id: first.producer_id.0, epoch: first.producer_epoch.0 },
            submitted: Instant::now(),
            batches: batches.iter().map(row).collect(),
        })
    }

    /// `results` has the first offset or the error of each batch.
    pub(crate) fn report(
        self,
        ctx: &Context,
        session: &Session,
        transactional_id: &str,
        results: impl Iterator<Item = Result<i64, ErrorCode>> + Clone,
    ) {
        step_answered(ctx, transactional_id, self.submitted);
        if let Some(code) = results.clone().find_map(Result::err) {
            refusal(ctx, session, transactional_id, self.producer, code);
        }
        let written = self.batches.iter().zip(results).filter_map(|(batch, result)| {
            let ((partition, records), first) = batch.zip(result.ok())?;
            Some((partition, first..first + records))
        });
        // The history of a transaction shows fewer partitions than this.
        let mut written = written.take(ROWS_PER_REPORT).peekable();
        if written.peek().is_some() {
            let request = request(ctx, session, transactional_id, self.producer);
            ctx.host.live().observe(|observer| observer.produced(&request, written));
        }
    }
}

/// Reports that a member is alive. Call it after the state machine has run, which updates the time.
pub(crate) fn heartbeat(ctx: &Context, member_id: &str) {
    let live = ctx.host.live();
    if live.doctor.has_inputs() {
        live.observe(|observer| observer.heartbeat(live.now().0, member_id));
    }
}

/// Reports the partitions for which a consumer receives records.
pub(crate) fn fetched<'a>(
    ctx: &Context,
    session: &Session,
    delivered: impl Iterator<Item = (&'a PartitionRead, &'a PartitionRecords)> + Clone,
) {
    let live = ctx.host.live();
    let at = |records: &PartitionRecords| partition(records.at.topic, records.at.partition);
    if live.doctor.has_inputs() {
        let host = session.peer.ip();
        let now = live.now().0;
        let mut rest = delivered.clone().peekable();
        while rest.peek().is_some() {
            live.observe(|observer| {
                for (read, records) in rest.by_ref().take(ROWS_PER_REPORT) {
                    observer.fetched(now, host, at(records), read.from.0);
                }
            });
        }
    }
    for (read, records) in delivered {
        let Some(aborted) = &records.plan.exposed else { continue };
        // The read may have stopped before the end of its plan.
        let is_delivered = aborted.first_offset.0 < read.from.0.saturating_add_unsigned(records.offsets);
        if is_delivered && session.software().is_none_or(|[name, _]| name != OWN_LIBRARY) {
            let offsets = aborted.first_offset.0..aborted.marker_offset.0;
            live.observe(|observer| observer.fetched_aborted(sender(session), at(records), offsets));
            ctx.report_findings_to_leader();
        }
    }
}
