//! Transactions, one transaction, and the partitions that transactions hold back.

use super::MAX_ROWS;
use super::blocking::{Blocker, OpenTransactions};
use super::pieces::{self, View};
use super::topics::{name_of, partitions};
use crate::format::span;
use crate::user::User;
use ottla_broker::Context;
use ottla_broker::host::HostError;
use ottla_core::Shard;
use ottla_core::transactions::Transaction;
use ottla_types::record::{Permit, TransactionStatus};
use ottla_types::{Millis, TopicPartition};
use serde::Serialize;

/// A transactional id in the list.
#[derive(Serialize)]
pub(crate) struct TransactionRow {
    pub(crate) id: String,
    pub(crate) state: &'static str,
    pub(crate) producer_id: i64,
    pub(crate) epoch: i16,
    pub(crate) partitions: usize,
    /// How long the transaction has been open, in milliseconds; none if it is not.
    pub(crate) age_ms: Option<i64>,
    pub(crate) updated_ms: i64,
    /// Whether its steps are acknowledged before they are durable.
    pub(crate) early_acks: bool,
}

/// A partition whose last stable offset is held back.
#[derive(Serialize)]
pub(crate) struct BlockedPartition {
    pub(crate) topic: String,
    pub(crate) partition: i32,
    pub(crate) last_stable_offset: i64,
    pub(crate) high_watermark: i64,
    pub(crate) held: Blocker,
}

/// A transactional id and its transaction.
#[derive(Serialize)]
pub(crate) struct TransactionDetail {
    pub(crate) id: String,
    pub(crate) state: &'static str,
    pub(crate) open: bool,
    pub(crate) producer_id: i64,
    pub(crate) epoch: i16,
    pub(crate) timeout_ms: i64,
    /// When the transaction started; none if the id never had one.
    pub(crate) started_ms: Option<i64>,
    /// How long the transaction has been open, in milliseconds; none if it is not.
    pub(crate) age_ms: Option<i64>,
    pub(crate) updated_ms: i64,
    /// Whether its steps are acknowledged before they are durable.
    pub(crate) early_acks: bool,
    /// A crash may have lost such steps, so its next commit is refused.
    pub(crate) steps_lost: bool,
    pub(crate) partitions: Vec<PartitionRow>,
    /// Offsets that are committed when the transaction commits.
    pub(crate) staged: Vec<StagedOffset>,
}

/// A partition in a transaction.
#[derive(Serialize)]
pub(crate) struct PartitionRow {
    pub(crate) topic: String,
    pub(crate) partition: i32,
    /// The transaction's first offset in the partition; none before its first record.
    pub(crate) first_offset: Option<i64>,
    pub(crate) last_stable_offset: i64,
    pub(crate) high_watermark: i64,
    /// What holds the last stable offset back: this transaction or another one.
    pub(crate) held: Option<Blocker>,
}

/// An offset that is committed when the transaction commits.
#[derive(Serialize)]
pub(crate) struct StagedOffset {
    pub(crate) group: String,
    pub(crate) topic: String,
    pub(crate) partition: i32,
    pub(crate) offset: i64,
    pub(crate) metadata: String,
}

/// Which transactional ids to list.
pub(crate) struct TransactionQuery {
    pub(crate) user: User,
    pub(crate) id_part: String,
    /// Only the transactions that have been open for this long.
    pub(crate) min_age_ms: Option<i64>,
}

/// The rows of a list. Few ids are open at one time, but the idle ones can be too many to copy.
#[derive(Default)]
struct Listing {
    /// With the time at which each times out.
    open: Vec<(i64, TransactionRow)>,
    idle: Vec<TransactionRow>,
    count: usize,
}

/// The first [`MAX_ROWS`] transactional ids, and the number of the others. Open transactions come first, in the order
/// in which they time out.
pub(crate) async fn list(
    broker: &Context,
    query: TransactionQuery,
) -> Result<(Vec<TransactionRow>, usize), HostError> {
    let read = pieces::transactions(
        broker,
        (query, Listing::default()),
        |(query, listing), View { shard, now }, one| {
            let state = one.state();
            let id = &state.transactional_id;
            let age_ms = is_open(one).then(|| now.since(state.started).0);
            if age_ms < query.min_age_ms
                || !id.contains(&query.id_part)
                || !query.user.sees_transactional_id(id)
            {
                return 0;
            }
            listing.count += 1;
            if is_open(one) {
                listing.open.push((
                    state.started.0.saturating_add(state.timeout.0),
                    TransactionRow::of(shard, one, now),
                ));
            } else if listing.idle.len() < MAX_ROWS {
                listing.idle.push(TransactionRow::of(shard, one, now));
            }
            0
        },
    );
    let (_, Listing { mut open, idle, count }) = read.await?;
    broker.host().settled().await?;
    open.sort_by_key(|(deadline, _)| *deadline);
    let rows = Vec::from_iter(open.into_iter().map(|(_, row)| row).chain(idle).take(MAX_ROWS));
    let left_out = count - rows.len();
    Ok((rows, left_out))
}

/// All partitions that transactions hold back.
pub(crate) async fn blocked_partitions(broker: &Context) -> Result<Vec<BlockedPartition>, HostError> {
    let read = pieces::topics(broker, Vec::new(), |rows, View { shard, now }, topic| {
        let mut open = None;
        for (partition, log) in partitions(shard, topic).filter(|(_, log)| log.holder().is_some()) {
            let held = open.get_or_insert_with(|| OpenTransactions::new(shard, now)).blocker(log);
            rows.extend(held.map(|held| BlockedPartition {
                topic: topic.name.clone(),
                partition,
                last_stable_offset: log.last_stable().0,
                high_watermark: log.high_watermark().0,
                held,
            }));
        }
        topic.partitions as usize + open.map_or(0, |_| shard.transactions().open_count())
    });
    read.await
}

/// One transactional id; none if it is not known.
pub(crate) async fn find(broker: &Context, id: String) -> Result<Option<TransactionDetail>, HostError> {
    let read = broker
        .host()
        .read(move |shard, now| Some(TransactionDetail::of(shard, now, shard.transactions().get(&id)?)));
    read.await
}

pub(super) fn is_open(transaction: &Transaction) -> bool {
    transaction.state().status == TransactionStatus::Ongoing
}

/// Kafka's name of a state.
fn status_name(status: TransactionStatus) -> &'static str {
    match status {
        TransactionStatus::Empty => "Empty",
        TransactionStatus::Ongoing => "Ongoing",
        TransactionStatus::CompleteCommit => "CompleteCommit",
        TransactionStatus::CompleteAbort => "CompleteAbort",
    }
}

impl TransactionRow {
    fn of(shard: &Shard, transaction: &Transaction, now: Millis) -> TransactionRow {
        let state = transaction.state();
        TransactionRow {
            id: state.transactional_id.clone(),
            state: status_name(state.status),
            producer_id: state.producer_id.0,
            epoch: state.epoch.0,
            partitions: transaction.partitions().len(),
            age_ms: is_open(transaction).then(|| now.since(state.started).0),
            updated_ms: state.updated.0,
            early_acks: shard.transactions().permit(&state.transactional_id).is_granted(),
        }
    }
}

impl TransactionDetail {
    fn of(shard: &Shard, now: Millis, transaction: &Transaction) -> TransactionDetail {
        let state = transaction.state();
        let is_open = is_open(transaction);
        let open = OpenTransactions::new(shard, now);
        let permit = shard.transactions().permit(&state.transactional_id);
        let rows = transaction.partitions().iter();
        let staged = shard.offsets().staged(state.producer_id).filter_map(|(group, at, offset)| {
            Some(StagedOffset {
                group: group.to_owned(),
                topic: name_of(shard, at)?,
                partition: at.partition,
                offset: offset.offset.0,
                metadata: offset.metadata.clone(),
            })
        });
        TransactionDetail {
            id: state.transactional_id.clone(),
            state: status_name(state.status),
            open: is_open,
            producer_id: state.producer_id.0,
            epoch: state.epoch.0,
            timeout_ms: state.timeout.0,
            started_ms: (state.started >= Millis(0)).then_some(state.started.0),
            age_ms: is_open.then(|| now.since(state.started).0),
            updated_ms: state.updated.0,
            early_acks: permit.is_granted(),
            steps_lost: matches!(permit, Permit::Revoked | Permit::InDoubt(_)),
            partitions: rows.filter_map(|at| PartitionRow::of(shard, *at, transaction, &open)).collect(),
            staged: staged.collect(),
        }
    }

    /// How long the transaction has been open, in words; empty if it is not.
    pub(crate) fn age(&self) -> String {
        self.age_ms.map(span).unwrap_or_default()
    }

    /// The time until the transaction times out, in words; empty if it is not open.
    pub(crate) fn time_left(&self) -> String {
        self.age_ms.map(|age| span(self.timeout_ms.saturating_sub(age))).unwrap_or_default()
    }
}

impl PartitionRow {
    fn of(
        shard: &Shard,
        at: TopicPartition,
        transaction: &Transaction,
        open: &OpenTransactions<'_>,
    ) -> Option<PartitionRow> {
        let partition = shard.partitions().get(at)?;
        let producer = transaction.state().producer_id;
        let known = partition.producers().find(|state| state.producer_id == producer);
        Some(PartitionRow {
            topic: name_of(shard, at)?,
            partition: at.partition,
            first_offset: known.and_then(|state| state.transaction_start).map(|offset| offset.0),
            last_stable_offset: partition.last_stable().0,
            high_watermark: partition.high_watermark().0,
            held: open.blocker(partition),
        })
    }

    /// What holds the partition back, in words, as seen from the transaction of this producer.
    pub(crate) fn held_by(&self, producer_id: &i64) -> String {
        match &self.held {
            None => String::new(),
            Some(held) if held.producer_id == Some(*producer_id) => {
                format!(
                    "this transaction, from offset {}: {} offsets are waiting",
                    held.first_offset, held.offsets
                )
            }
            Some(held) => held.why.clone(),
        }
    }
}
