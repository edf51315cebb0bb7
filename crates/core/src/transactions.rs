//! The table of all transactional ids, by name and by the time of the next timeout or expiry.

mod add_to_txn;
mod command;
mod end_txn;
mod families;
mod filter;
mod init_producer_id;
mod invariants;
mod permits;
mod producer_ids;
mod relay;
mod transaction;
mod witness;

pub use command::{
    AbortTransaction, AbortTransactionReply, AddOffsetsToTxn, AddOffsetsToTxnReply, AddPartitionsToTxn,
    AddPartitionsToTxnReply, ConnectionId, EarlyAckTerms, EndError, EndTxn, EndTxnReply, InitError,
    InitProducerId, InitProducerIdReply, NotOpen, TransactionCheck, TransactionClaim, TransactionCommand,
    TransactionError,
};
pub use filter::TransactionFilter;
pub(crate) use permits::{Step, Treatment};
pub(crate) use relay::is_reserved;
pub use relay::outbox_transactional_id;
pub use transaction::Transaction;
pub use witness::WitnessCommand;

use crate::config::Settings;
use crate::effect::Effects;
use crate::reach::Reach;
use families::{Eviction, Families};
use ottla_types::record::{
    LogRecord, SnapshotUnit, TransactionEnded, TransactionExtended, TransactionForgotten, TransactionRecord,
    TransactionState, TransactionStatus, TransactionUpdated, Witness,
};
use ottla_types::{LogPosition, Millis, Offset, ProducerId, TopicPartition};
use permits::Permits;
use producer_ids::ProducerIds;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Bound;

/// The inputs from other state machines that are needed to write transaction markers.
#[derive(Clone, Copy)]
pub(crate) struct MarkerContext<'a> {
    /// Gives the offset that a partition's next record takes, if the partition exists.
    pub(crate) next_offset: &'a dyn Fn(TopicPartition) -> Option<Offset>,
    /// Wall time, the markers' timestamp.
    pub(crate) wall: Millis,
}

/// The inputs from other state machines that transaction commands need.
#[derive(Clone, Copy)]
pub(crate) struct Others<'a> {
    pub(crate) markers: MarkerContext<'a>,
    /// Number of partitions of the offsets topic.
    pub(crate) offsets_partitions: i32,
    /// Whether a producer is from before a recovery.
    pub(crate) is_fenced: &'a dyn Fn(ProducerId) -> bool,
}

/// The maximum number of transactional ids that expire per tick. This bounds the size of a step.
const MAX_EXPIRED_IDS_PER_TICK: usize = 1000;

/// The memory of a partition in an open transaction, in bytes.
const PARTITION_BYTES: usize = 64;

/// The memory of a transactional id without the partitions of its transaction, in bytes.
fn id_bytes(transactional_id: &str) -> usize {
    640 + 3 * transactional_id.len()
}

fn transaction_bytes(transaction: &Transaction) -> usize {
    let partitions = transaction.partitions.len() + transaction.offset_partitions.len();
    id_bytes(&transaction.state.transactional_id) + partitions * PARTITION_BYTES
}

/// All transactional ids.
#[derive(Debug)]
pub struct Transactions {
    ids: ProducerIds,
    table: BTreeMap<String, Transaction>,
    /// Open transactions, ordered by the last instant before they time out (T-140).
    open: BTreeSet<(Millis, String)>,
    /// The others by the time of their last change (T-143).
    idle: BTreeSet<(Millis, String)>,
    families: Families,
    eviction: Option<Eviction>,
    /// The part of `bytes` that the ids in `open` take, without their partitions.
    open_id_bytes: usize,
    permits: Permits,
    witness: Option<Witness>,
    /// The term of the last witness that this leader has appointed. Volatile.
    appointed_term: Option<u64>,
    max_timeout: Millis,
    expiration: Millis,
    /// Epoch of the coordinator in markers (T-121). It is 0 as long as one node coordinates all transactional ids.
    coordinator_epoch: i32,
    bytes: usize,
}

impl Transactions {
    pub(crate) fn new(settings: &Settings) -> Transactions {
        Transactions {
            ids: ProducerIds::new(),
            table: BTreeMap::new(),
            open: BTreeSet::new(),
            idle: BTreeSet::new(),
            families: Families::default(),
            eviction: None,
            open_id_bytes: 0,
            permits: Permits::default(),
            witness: None,
            appointed_term: None,
            max_timeout: settings.transaction_max_timeout,
            expiration: settings.transactional_id_expiration,
            coordinator_epoch: 0,
            bytes: 0,
        }
    }

    pub(crate) fn bytes(&self) -> usize {
        self.bytes
    }

    /// What is known of a transactional id.
    pub fn get(&self, transactional_id: &str) -> Option<&Transaction> {
        self.table.get(transactional_id)
    }

    /// No producer has received this id, or a higher one.
    pub fn first_unreserved_id(&self) -> ProducerId {
        self.ids.reserved
    }

    pub(crate) fn skip_producer_ids(&mut self, count: i64) {
        self.ids.skip(count);
    }

    /// How many transactions are open.
    pub fn open_count(&self) -> usize {
        self.open.len()
    }

    /// How many transactional ids are known.
    pub fn count(&self) -> usize {
        self.table.len()
    }

    /// The open transactions, in the order in which they time out.
    pub fn open(&self) -> impl Iterator<Item = &Transaction> {
        self.open.iter().filter_map(|(_, transactional_id)| self.table.get(transactional_id))
    }

    /// All transactional ids, by name.
    pub fn iter(&self) -> impl Iterator<Item = &Transaction> {
        self.table.values()
    }

    /// The transactions whose transactional id is `first` or a later one, by transactional id.
    pub fn iter_from(&self, first: &str) -> impl Iterator<Item = &Transaction> {
        self.table
            .range::<str, _>((Bound::Included(first), Bound::Unbounded))
            .map(|(_, transaction)| transaction)
    }

    /// Handles a command and replies to it.
    pub(crate) fn step(
        &mut self,
        now: Millis,
        command: TransactionCommand,
        others: Others<'_>,
        out: &mut Effects,
    ) {
        match command {
            TransactionCommand::InitProducerId(command, ticket) => {
                let reply = self.init_producer_id(now, &command, others, out);
                out.reply(ticket, reply);
            }
            TransactionCommand::AddPartitionsToTxn(command, ticket) => {
                let reply = self.add_partitions(now, &command, out);
                out.reply(ticket, reply);
            }
            TransactionCommand::AddOffsetsToTxn(command, ticket) => {
                let reply = self.add_offsets(now, &command, others.offsets_partitions, out);
                out.reply(ticket, reply);
            }
            TransactionCommand::EndTxn(command, ticket) => {
                let reply = self.end_txn(now, &command, others.markers, out);
                out.reply(ticket, reply);
            }
            TransactionCommand::Witness(command) => self.step_witness(command, out),
            TransactionCommand::AbortTransaction(command, ticket) => {
                let reply = self.abort_transaction(now, &command, others.markers, out);
                out.reply(ticket, reply);
            }
        }
    }

    /// Aborts a timed-out transaction and removes expired ids. A step aborts only one transaction, because the next
    /// one's marker offsets depend on this one's. The deadline stays in the past until none is overdue.
    pub(crate) fn tick(&mut self, now: Millis, markers: MarkerContext<'_>, out: &mut Effects) {
        if self.abort_inherited(now, markers, out) {
            return;
        }
        self.abort_overdue(now, markers, out);
        self.permits.sweep(now, out);
        self.forget_idle(now, out);
    }

    /// Forgets ids that were idle for too long (T-143).
    fn forget_idle(&self, now: Millis, out: &mut Effects) {
        let expired = self.idle.iter().take_while(|(updated, _)| now.since(*updated) >= self.expiration);
        for (_, transactional_id) in expired.take(MAX_EXPIRED_IDS_PER_TICK) {
            let transactional_id = transactional_id.clone();
            out.append(TransactionForgotten { transactional_id });
        }
    }

    /// When the next transaction is overdue, the next id expires, or permits need attention.
    pub(crate) fn deadline(&self) -> Option<Millis> {
        let overdue = self.open.first().map(|(due, _)| due.after(Millis(1)));
        let expiry = self.idle.first().map(|(updated, _)| updated.after(self.expiration));
        overdue.into_iter().chain(expiry).chain(self.permits.deadline()).min()
    }

    /// The log refused a record of the last step.
    pub(crate) fn refused(&mut self) {
        self.ids.refused();
    }

    pub(crate) fn apply(&mut self, at: LogPosition, record: &TransactionRecord, reach: &Reach) {
        let covers = |state: &TransactionState| {
            reach.covers(|| SnapshotUnit::TransactionalId(state.transactional_id.clone()))
        };
        match record {
            TransactionRecord::ProducerIdsReserved(reserved) => self.ids.apply(reserved),
            TransactionRecord::TransactionUpdated(updated) => {
                if covers(&updated.state) {
                    self.apply_updated(at, updated);
                }
            }
            TransactionRecord::TransactionExtended(extended) => self.apply_extended(extended),
            TransactionRecord::TransactionEnded(ended) => {
                if covers(&ended.state) {
                    self.apply_ended(at, ended);
                }
            }
            TransactionRecord::TransactionForgotten(forgotten) => self.apply_forgotten(forgotten),
            TransactionRecord::PermitChanged(changed) => {
                if self.table.contains_key(&changed.transactional_id) {
                    self.permits.apply(at, changed);
                }
            }
            TransactionRecord::WitnessChanged(changed) => self.witness.clone_from(&changed.witness),
        }
    }

    fn apply_updated(&mut self, at: LogPosition, updated: &TransactionUpdated) {
        self.put(
            at,
            Transaction {
                state: updated.state.clone(),
                partitions: updated.partitions.iter().copied().collect(),
                offset_partitions: updated.offset_partitions.iter().copied().collect(),
            },
        );
    }

    fn apply_extended(&mut self, extended: &TransactionExtended) {
        if let Some(known) = self.table.get_mut(&extended.transactional_id) {
            self.bytes -= transaction_bytes(known);
            known.partitions.extend(&extended.partitions);
            known.offset_partitions.extend(&extended.offset_partitions);
            self.bytes += transaction_bytes(known);
            known.state.updated = extended.at;
        }
    }

    fn apply_ended(&mut self, at: LogPosition, ended: &TransactionEnded) {
        self.put(
            at,
            Transaction {
                state: ended.state.clone(),
                partitions: BTreeSet::new(),
                offset_partitions: BTreeSet::new(),
            },
        );
    }

    fn apply_forgotten(&mut self, forgotten: &TransactionForgotten) {
        if let Some(gone) = self.table.remove(&forgotten.transactional_id) {
            self.bytes -= transaction_bytes(&gone);
            self.unlist(&gone.state);
            self.families.remove(&forgotten.transactional_id);
            self.permits.forget(&forgotten.transactional_id);
        }
    }

    /// The transactional id that follows this one, or the first.
    pub(crate) fn after(&self, after: Option<&str>) -> Option<&str> {
        let from = after.map_or(Bound::Unbounded, Bound::Excluded);
        self.table.range::<str, _>((from, Bound::Unbounded)).next().map(|(id, _)| id.as_str())
    }

    pub(crate) fn snapshot_ids(&self, rows: &mut Vec<LogRecord>) {
        self.ids.snapshot(rows);
    }

    pub(crate) fn snapshot_of(&self, transactional_id: &str, rows: &mut Vec<LogRecord>) {
        if let Some(known) = self.table.get(transactional_id) {
            rows.push(LogRecord::Transactions(TransactionRecord::TransactionUpdated(TransactionUpdated {
                state: known.state.clone(),
                partitions: known.partitions.iter().copied().collect(),
                offset_partitions: known.offset_partitions.iter().copied().collect(),
            })));
            rows.extend(self.permits.snapshot_of(transactional_id).map(LogRecord::from));
        }
    }

    fn put(&mut self, position: LogPosition, next: Transaction) {
        let name = next.state.transactional_id.clone();
        if let Some(before) = self.table.get(&name) {
            self.bytes -= transaction_bytes(before);
            let before = before.state.clone();
            self.unlist(&before);
            self.permits.apply_state(position, &before, &next.state);
        } else {
            self.families.add(&name);
        }
        if next.is_ongoing() {
            self.open_id_bytes += id_bytes(&name);
        }
        match due(&next.state) {
            (true, at) => self.open.insert((at, name.clone())),
            (false, at) => self.idle.insert((at, name.clone())),
        };
        self.bytes += transaction_bytes(&next);
        self.table.insert(name, next);
    }

    fn unlist(&mut self, state: &TransactionState) {
        if state.status == TransactionStatus::Ongoing {
            self.open_id_bytes -= id_bytes(&state.transactional_id);
        }
        match due(state) {
            (true, at) => self.open.remove(&(at, state.transactional_id.clone())),
            (false, at) => self.idle.remove(&(at, state.transactional_id.clone())),
        };
    }
}

/// Whether the transaction is open, and the time under which it is indexed in `open` or `idle`.
fn due(state: &TransactionState) -> (bool, Millis) {
    match state.status {
        TransactionStatus::Ongoing => (true, state.started.after(state.timeout)),
        TransactionStatus::Empty | TransactionStatus::CompleteCommit | TransactionStatus::CompleteAbort => {
            (false, state.updated)
        }
    }
}
