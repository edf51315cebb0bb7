//! The transactions that hold back the last stable offset.
//!
//! ```text
//!   first batch       marker            marker durable
//!  ────────────▶ open ──────▶ settling ───────────────▶ (forgotten)
//! ```

use ottla_types::{Offset, ProducerId};
use std::collections::BTreeSet;

/// The transaction that holds back the last stable offset of a partition.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Holder {
    /// It is open.
    Open {
        /// Its first offset on the partition.
        first_offset: Offset,
        /// Its producer.
        producer_id: ProducerId,
    },
    /// It ended, but that is not durable yet.
    Settling {
        /// Its first offset on the partition.
        first_offset: Offset,
        /// The offset of its marker.
        marker_offset: Offset,
    },
}

impl Holder {
    /// Its first offset on the partition.
    pub fn first_offset(self) -> Offset {
        match self {
            Holder::Open { first_offset, .. } | Holder::Settling { first_offset, .. } => first_offset,
        }
    }
}

/// Transactions by their first offset on the partition.
#[derive(Debug, Default)]
pub(super) struct OpenTransactions {
    open: BTreeSet<(Offset, ProducerId)>,
    /// First offset and marker offset of those that ended, until the marker is durable. Only the first entry counts,
    /// so a durable one may stay for as long as it is behind another.
    settling: BTreeSet<(Offset, Offset)>,
}

impl OpenTransactions {
    pub(super) fn begin(&mut self, first: Offset, producer: ProducerId) {
        self.open.insert((first, producer));
    }

    pub(super) fn end(&mut self, first: Offset, producer: ProducerId, marker: Offset) {
        self.open.remove(&(first, producer));
        self.settling.insert((first, marker));
    }

    pub(super) fn forget(&mut self, first: Offset, producer: ProducerId) {
        self.open.remove(&(first, producer));
    }

    /// Everything below `end` is durable. After a replay, this is called for each of the replayed markers, so it must
    /// not visit them all.
    pub(super) fn settle(&mut self, end: Offset) {
        while self.settling.first().is_some_and(|(_, marker)| *marker < end) {
            self.settling.pop_first();
        }
    }

    /// The first offset and the producer of each one that has not ended, by offset.
    pub(super) fn iter(&self) -> impl Iterator<Item = (Offset, ProducerId)> {
        self.open.iter().copied()
    }

    /// The first offset of the earliest one.
    pub(super) fn first(&self) -> Option<Offset> {
        self.earliest().map(Holder::first_offset)
    }

    /// The earliest one.
    pub(super) fn earliest(&self) -> Option<Holder> {
        let open = self.open.first();
        let open = open.map(|(first_offset, producer_id)| Holder::Open {
            first_offset: *first_offset,
            producer_id: *producer_id,
        });
        let settling = self.settling.first();
        let settling = settling.map(|(first_offset, marker_offset)| Holder::Settling {
            first_offset: *first_offset,
            marker_offset: *marker_offset,
        });
        open.into_iter().chain(settling).min_by_key(|holder| holder.first_offset())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_long_transaction_holds_the_offset_and_takes_those_within_it_along() {
        let mut transactions = OpenTransactions::default();
        for (first, marker) in [(1, 2), (0, 3), (4, 5)] {
            transactions.end(Offset(first), ProducerId(first), Offset(marker));
        }
        for (end, first) in [(3, Some(0)), (4, Some(4)), (6, None)] {
            transactions.settle(Offset(end));
            assert_eq!(transactions.first(), first.map(Offset));
        }
    }

    /// With a pass over all of them in each step, this takes hours.
    #[test]
    fn a_million_replayed_transactions_settle_one_by_one() {
        let mut transactions = OpenTransactions::default();
        let firsts = (0..2_000_000).step_by(2).map(Offset);
        firsts.clone().for_each(|first| transactions.end(first, ProducerId(1), first.plus(1)));
        for first in firsts {
            assert_eq!(transactions.first(), Some(first));
            transactions.settle(first.plus(2));
        }
        assert_eq!(transactions.first(), None);
    }
}
