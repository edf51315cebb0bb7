//! What stays of each batch (T-212).
//!
//! - A record is kept if it is the latest for its key. Records without a key are removed, because nothing could ever
//!   replace them.
//! - Aborted records are removed regardless of their key.
//! - A tombstone that is the latest for its key is kept until its batch's delete horizon has passed. The first pass
//!   that keeps it sets the horizon to `delete.retention.ms` later.
//! - Markers are not compared by key. A marker is kept while any batch of its transaction remains, and then until its
//!   horizon has passed. A transaction may begin and end anywhere, so batches are matched to their marker by producer,
//!   in offset order.
//! - A known producer's last data batch is kept, even if empty, because it holds the last sequence number. If the
//!   producer's last entry is a marker with a later epoch, the marker is kept, even if empty, to preserve the epoch.
//! - The partition's last record is kept until another follows it, as is the committed record before a final marker.
//!   Kafka never compacts its active segment, and many applications read until they have seen that record.

use super::Keys;
use ottla_types::record::{AbortedTransaction, ProducerState};
use ottla_types::{Millis, Offset, ProducerEpoch, ProducerId};
use std::collections::{BTreeMap, BTreeSet};

/// What a control batch holds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Control {
    /// A transaction marker, or a control batch that has been emptied.
    End,
    /// Any other control record. It is always kept.
    Other,
}

/// The properties of a batch that determine whether it is kept.
#[derive(Clone, Copy, Debug)]
pub struct BatchFacts {
    /// Its first offset.
    pub base_offset: Offset,
    /// Its last offset.
    pub last_offset: Offset,
    /// Its producer, or none.
    pub producer_id: ProducerId,
    /// The producer's epoch, or none.
    pub producer_epoch: ProducerEpoch,
    /// Part of a transaction.
    pub transactional: bool,
    /// Set for a control batch.
    pub control: Option<Control>,
    /// Its delete horizon, if a pass has set one.
    pub horizon: Option<Millis>,
}

/// A record of a data batch.
#[derive(Clone, Copy, Debug)]
pub struct RecordFacts {
    /// Its offset.
    pub offset: Offset,
    /// The digest of its key, if it has one; see [`Keys`].
    pub key: Option<u128>,
    /// It has no value.
    pub tombstone: bool,
}

/// What remains of a batch after its records have been filtered.
#[derive(Clone, Copy, Debug)]
pub struct RemainingBatch {
    /// The number of records kept.
    pub records: usize,
    /// How many of them are tombstones.
    pub tombstones: usize,
    /// Whether every record was kept.
    pub whole: bool,
}

/// What becomes of a batch.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Outcome {
    /// The batch is removed.
    Dropped,
    /// The batch is kept without its records.
    Emptied,
    /// The batch is kept.
    Kept {
        /// Whether the batch must be rewritten because its records or header change.
        anew: bool,
        /// The new delete horizon, or `None` to leave it unchanged.
        horizon: Option<Millis>,
        /// When a later pass can remove more from the batch even without new writes, or -1 for never.
        until: Millis,
    },
}

/// A compaction pass over one partition. It visits batches in offset order: first the dirty ones, to collect their
/// keys, and then all of them.
#[derive(Debug)]
pub struct Pass<'a> {
    now: Millis,
    delete_retention: Millis,
    /// The last offset of the partition.
    last: Offset,
    /// The first offset of each aborted transaction, by producer and marker offset.
    aborted: BTreeMap<(ProducerId, Offset), Offset>,
    /// The last data batch of each producer, or none, and its epoch.
    producers: BTreeMap<ProducerId, (Option<Offset>, ProducerEpoch)>,
    keys: &'a mut Keys,
    /// Producers with a transaction that has a surviving batch, and whose marker the pass has not reached yet.
    alive: BTreeSet<ProducerId>,
    /// See [`Pass::keeping_aborts_before`].
    kept_aborts: Offset,
    /// The kind of the current batch.
    hand: Hand,
}

/// Determines how a batch's records are filtered.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Hand {
    Data,
    Aborted,
    /// A marker. It is `spent` if no batch of its transaction was kept, and `gone` if its horizon has also passed.
    Marker {
        spent: bool,
        gone: bool,
    },
}

impl<'a> Pass<'a> {
    /// Starts a pass at time `now` over a partition whose last offset is `last`. `keys` is not cleared.
    pub fn new(now: Millis, delete_retention: Millis, last: Offset, keys: &'a mut Keys) -> Pass<'a> {
        Pass {
            now,
            delete_retention,
            last,
            aborted: BTreeMap::new(),
            producers: BTreeMap::new(),
            keys,
            alive: BTreeSet::new(),
            kept_aborts: Offset(0),
            hand: Hand::Data,
        }
    }

    /// Adds the partition's aborted transactions.
    #[must_use]
    pub fn with_aborted(mut self, aborted: impl IntoIterator<Item = AbortedTransaction>) -> Pass<'a> {
        let row = |one: AbortedTransaction| ((one.producer_id, one.marker_offset), one.first_offset);
        self.aborted.extend(aborted.into_iter().map(row));
        self
    }

    /// Adds producers that are still known.
    #[must_use]
    pub fn with_producers<'b>(mut self, producers: impl IntoIterator<Item = &'b ProducerState>) -> Pass<'a> {
        let row = |one: &ProducerState| {
            (one.producer_id, (one.batches.last().map(|batch| batch.last_offset), one.epoch))
        };
        self.producers.extend(producers.into_iter().map(row));
        self
    }

    /// Resumes after an earlier range, given the result of that range's [`Pass::into_open_transactions`].
    #[must_use]
    pub fn with_open_transactions(self, alive: BTreeSet<ProducerId>) -> Pass<'a> {
        Pass { alive, ..self }
    }

    /// The producers with a transaction that has a surviving batch, and whose marker the pass has not reached yet.
    pub fn into_open_transactions(self) -> BTreeSet<ProducerId> {
        self.alive
    }

    /// Keeps the markers of aborted transactions that begin before `offset`, because the partition will still list
    /// those. A consumer drops the batches of a listed transaction's producer until it sees the marker, so without the
    /// marker it would drop committed ones too.
    #[must_use]
    pub fn keeping_aborts_before(self, offset: Offset) -> Pass<'a> {
        Pass { kept_aborts: offset, ..self }
    }

    /// Whether the batch's keys should be collected.
    pub fn counts(&self, batch: &BatchFacts) -> bool {
        batch.control.is_none() && !self.is_aborted(batch)
    }

    /// Collects the key of a record whose batch passed [`Pass::counts`]. Returns false if the key map is full, in which
    /// case the pass must end before this batch.
    pub fn note(&mut self, record: &RecordFacts) -> bool {
        record.key.is_none_or(|key| self.keys.note(key, record.offset))
    }

    /// Starts filtering the next batch.
    pub fn begin(&mut self, batch: &BatchFacts) {
        self.hand = match batch.control {
            Some(Control::Other) => Hand::Marker { spent: false, gone: false },
            Some(Control::End) => {
                let first_offset = self.aborted.get(&(batch.producer_id, batch.last_offset));
                let stays_listed = first_offset.is_some_and(|first| *first < self.kept_aborts);
                let spent = !self.alive.remove(&batch.producer_id) && !stays_listed;
                let past = batch.horizon.is_some_and(|horizon| horizon <= self.now);
                Hand::Marker { spent, gone: spent && past }
            }
            None if self.is_aborted(batch) => Hand::Aborted,
            None => Hand::Data,
        };
    }

    /// Whether to keep a record of the current batch.
    pub fn stays(&self, batch: &BatchFacts, record: &RecordFacts) -> bool {
        match self.hand {
            Hand::Aborted => false,
            Hand::Marker { gone, .. } => !gone || record.offset == self.last,
            // A pass sees only decided transactions, so a marker follows each transactional batch.
            Hand::Data if record.offset.plus(i64::from(batch.transactional)) == self.last => true,
            Hand::Data => {
                let Some(key) = record.key else { return false };
                let is_last = self.keys.last(key).is_none_or(|last| last <= record.offset);
                let is_past = batch.horizon.is_some_and(|horizon| horizon <= self.now);
                is_last && !(record.tombstone && is_past)
            }
        }
    }

    /// Finishes the current batch. `left` describes the records that were kept.
    pub fn end(&mut self, batch: &BatchFacts, left: RemainingBatch) -> Outcome {
        if left.records == 0 && !self.must_stay(batch) {
            return Outcome::Dropped;
        }
        if batch.control.is_none() && batch.transactional {
            self.alive.insert(batch.producer_id);
        }
        if left.records == 0 {
            return Outcome::Emptied;
        }
        let ends = match self.hand {
            Hand::Marker { spent, .. } => spent,
            Hand::Data | Hand::Aborted => left.tombstones > 0,
        };
        let fresh = || self.now.after(self.delete_retention);
        let horizon = (ends && batch.horizon.is_none()).then(fresh);
        // A record that outlived its horizon is at the end of the partition, so only new records can make it removable.
        let until = batch.horizon.filter(|old| ends && *old > self.now).or(horizon);
        Outcome::Kept {
            anew: !left.whole || horizon.is_some(),
            horizon,
            until: until.unwrap_or(Millis::NONE),
        }
    }

    /// Whether the batch must be kept even if all of its records are removed.
    fn must_stay(&self, batch: &BatchFacts) -> bool {
        let of_producer = match self.producers.get(&batch.producer_id) {
            Some((Some(last), _)) => *last == batch.last_offset,
            Some((None, epoch)) => batch.control.is_some() && batch.producer_epoch == *epoch,
            None => false,
        };
        of_producer || batch.last_offset == self.last
    }

    fn is_aborted(&self, batch: &BatchFacts) -> bool {
        let ended = (batch.producer_id, batch.last_offset)..=(batch.producer_id, Offset(i64::MAX));
        let aborted = self.aborted.range(ended).next();
        batch.transactional && aborted.is_some_and(|(_, first)| *first <= batch.base_offset)
    }
}
