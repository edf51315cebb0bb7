//! The transaction that holds back the last stable offset of a partition.

use crate::format::span;
use crate::user::User;
use ottla_core::Shard;
use ottla_core::partitions::{Holder, Partition};
use ottla_types::record::TransactionStatus;
use ottla_types::{Millis, ProducerId, debug_check_eq};
use serde::Serialize;
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

/// The transaction that holds back the last stable offset of a partition.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub(crate) struct Blocker {
    /// Offsets between last stable offset and high watermark: read_committed readers wait for these records.
    pub(crate) offsets: i64,
    /// First offset of the transaction in the partition.
    pub(crate) first_offset: i64,
    /// Its producer, if the transaction is open.
    pub(crate) producer_id: Option<i64>,
    /// Its transactional id, if one is known.
    pub(crate) transactional_id: Option<String>,
    /// Whether no transactional id has this transaction, so that it never times out.
    pub(crate) hanging: bool,
    /// The same in words.
    pub(crate) why: String,
}

impl Blocker {
    /// Leaves out a transactional id that the user may not describe.
    pub(crate) fn restrict_to(&mut self, user: &User) {
        self.transactional_id.take_if(|id| !user.sees_transactional_id(id));
    }
}

/// An open transaction that a group waits for.
#[derive(Serialize)]
pub(crate) struct AwaitedTransaction {
    pub(crate) producer_id: i64,
    /// None if it has none, or if the user may not describe it.
    pub(crate) transactional_id: Option<String>,
    pub(crate) age_ms: Option<i64>,
    /// Whether it holds back records that the group has not read.
    pub(crate) holds_records: bool,
    /// Whether it has staged offsets for the group. Until it ends, a consumer that starts gets no offsets (T-181).
    pub(crate) has_staged_offsets: bool,
}

/// The open transactions by producer id: transactional id, start and timeout.
pub(super) struct OpenTransactions<'a> {
    by_producer: BTreeMap<ProducerId, (&'a str, Millis, Millis)>,
    now: Millis,
}

impl<'a> OpenTransactions<'a> {
    pub(super) fn new(shard: &'a Shard, now: Millis) -> OpenTransactions<'a> {
        let open = shard.transactions().open().map(|transaction| {
            let state = transaction.state();
            debug_check_eq!(state.status, TransactionStatus::Ongoing);
            (state.producer_id, (state.transactional_id.as_str(), state.started, state.timeout))
        });
        OpenTransactions { by_producer: open.collect(), now }
    }

    /// The transaction that holds back this partition; none if the last stable offset is at the high watermark.
    pub(super) fn blocker(&self, partition: &Partition) -> Option<Blocker> {
        let holder = partition.holder()?;
        let first_offset = holder.first_offset().0;
        let ended = Blocker {
            offsets: partition.high_watermark().0 - partition.last_stable().0,
            first_offset,
            producer_id: None,
            transactional_id: None,
            hanging: false,
            why: String::new(),
        };
        Some(match holder {
            Holder::Settling { marker_offset, .. } => Blocker {
                why: format!(
                    "the transaction from offset {first_offset} has ended; its marker at offset {} is not durable yet",
                    marker_offset.0
                ),
                ..ended
            },
            Holder::Open { producer_id, .. } => {
                let known = self.by_producer.get(&producer_id);
                Blocker {
                    producer_id: Some(producer_id.0),
                    transactional_id: known.map(|(id, ..)| (*id).to_owned()),
                    hanging: known.is_none(),
                    why: self.describe_open(producer_id, first_offset),
                    ..ended
                }
            }
        })
    }

    /// The transactions of these producers, the oldest first.
    pub(super) fn awaited(
        &self,
        holders: &BTreeSet<ProducerId>,
        stagers: &BTreeSet<ProducerId>,
    ) -> Vec<AwaitedTransaction> {
        let describe = |producer_id: &ProducerId| {
            let known = self.by_producer.get(producer_id);
            AwaitedTransaction {
                producer_id: producer_id.0,
                transactional_id: known.map(|(id, ..)| (*id).to_owned()),
                age_ms: known.map(|(_, started, _)| self.now.since(*started).0),
                holds_records: holders.contains(producer_id),
                has_staged_offsets: stagers.contains(producer_id),
            }
        };
        let mut all = Vec::from_iter(holders.union(stagers).map(describe));
        all.sort_by_key(|one| Reverse(one.age_ms.unwrap_or(i64::MAX)));
        all
    }

    fn describe_open(&self, producer_id: ProducerId, first_offset: i64) -> String {
        let Some((_, started, timeout)) = self.by_producer.get(&producer_id) else {
            return format!(
                "producer {} has an open transaction from offset {first_offset} that does not belong to any \
                 transactional id, so it will never time out; `ottla txn find-hanging` prints the command that ends it",
                producer_id.0
            );
        };
        let age = self.now.since(*started);
        format!(
            "the transaction of producer {} from offset {first_offset} has been open for {} and times out in {}",
            producer_id.0,
            span(age.0),
            span(timeout.0.saturating_sub(age.0))
        )
    }
}
