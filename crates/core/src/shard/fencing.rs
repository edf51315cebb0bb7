//! Fences the clients of a log that may have lost its end, such as a restored backup (C-51).
//!
//! Clients that kept running remember things from the lost part: the first records of a transaction, their positions in
//! the input, producer ids and schema ids. None of that may count in the log's new future.
//!
//! Repeating the procedure is harmless, so a caller that was interrupted starts again from the beginning.

use super::Shard;
use crate::effect::{Effect, Effects, RecordPosition, Ticket, TicketId};
use crate::input::Command;
use crate::nodes::REWINDS_LEVEL;
use crate::transactions::{AbortTransaction, Transaction};
use ottla_types::record::{LogRecord, OutboxPhase, ProducerIdsReserved, TransactionForgotten};
use ottla_types::{Millis, ProducerId};

/// The lost part has fewer producer ids than this. At 10,000 per second, it would take three years to use them.
const MIN_SKIPPED_PRODUCER_IDS: i64 = 1_000_000_000_000;
/// Up to this many more are skipped. Ids then stay exact in JSON through about a hundred recoveries in a row.
const RANDOM_PRODUCER_IDS: u64 = 1 << 47;
/// A restart skips up to this many producer ids. They then stay exact in JSON through 100,000 restarts.
const RESTART_PRODUCER_IDS: u64 = 1 << 36;

/// The clients that [`Shard::fence_clients`] interrupts.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct FencedClients {
    /// The transactional ids whose open transactions are aborted.
    pub aborted: Vec<String>,
    /// The groups that lose members.
    pub groups: Vec<String>,
}

impl Shard {
    /// What [`Shard::fence_clients`] would do to this state.
    pub fn clients_to_fence(&self) -> FencedClients {
        let occupied = self.groups.list().filter(|group| group.members > 0);
        FencedClients {
            aborted: self.transactions.open().map(|open| open.state().transactional_id.clone()).collect(),
            groups: occupied.map(|group| group.group_id.to_owned()).collect(),
        }
    }

    /// Whether fencing could cost a client more than a rejoin. Flink, for one, commits transactions after a restart,
    /// and loses their records if they were aborted.
    pub fn has_transactional_clients(&self) -> bool {
        let has_outbox = self.outboxes().iter().any(|(_, outbox)| outbox.state.phase != OutboxPhase::Deleted);
        has_outbox || self.outboxes().declarations().iter().next().is_some() || self.transactions.count() > 0
    }

    /// Makes the next block of producer ids begin at a distance that depends on `nonce`. If the log was taken back
    /// unnoticed, a new producer then doesn't get the id of one that is still running, whose records would pass for
    /// duplicates.
    pub fn skip_producer_ids(&mut self, nonce: u64) {
        self.transactions.skip_producer_ids((nonce % RESTART_PRODUCER_IDS) as i64);
    }

    /// Limits [`Shard::fence_clients`] to the records of the cluster's level, for a log that its nodes will continue.
    pub fn keep_to_level(&mut self) {
        self.nodes.is_shared = true;
    }

    /// Aborts the open transactions, forgets all transactional ids, empties the groups, and skips ids. `append` stores
    /// each record, which is then applied.
    ///
    /// The same copy may be restored more than once, and no trace of one recovery reaches the next. So `nonce`, which
    /// must be random, decides how many ids are skipped.
    ///
    /// # Errors
    /// `append` fails.
    pub fn fence_clients<E>(
        &mut self,
        now: Millis,
        nonce: u64,
        append: &mut dyn FnMut(&LogRecord) -> Result<RecordPosition, E>,
    ) -> Result<FencedClients, E> {
        let fenced = self.clients_to_fence();
        let mut store = |shard: &mut Shard, records: Vec<LogRecord>| {
            records.iter().try_for_each(|record| append(record).map(|at| shard.apply(at, record)))
        };
        // This comes first, because an abort takes a new producer id if the epochs of the old one are exhausted.
        let skips = self.id_skips(nonce);
        store(self, skips)?;
        if self.nodes.allows(REWINDS_LEVEL) {
            let rewinds = self.rewinds.after_recovery(self.transactions.first_unreserved_id(), &self.groups);
            store(self, rewinds)?;
        }
        // This precedes the aborts, because their markers may take the offsets of lost records.
        let links = self.links_after_recovery();
        store(self, links)?;
        for abort in Vec::from_iter(self.transactions.open().map(abort_of)) {
            let records = self.records_of_abort(now, abort);
            store(self, records)?;
        }
        // A higher epoch would not fence a producer that has raised its own in the lost part.
        let forgotten = self.transactions.iter().map(forget).collect();
        store(self, forgotten)?;
        let evictions = self.groups.evictions(self.wall(now), &self.catalog);
        store(self, evictions)?;
        Ok(fenced)
    }

    fn id_skips(&self, nonce: u64) -> Vec<LogRecord> {
        let skipped = MIN_SKIPPED_PRODUCER_IDS + (nonce % RANDOM_PRODUCER_IDS) as i64;
        let next = ProducerId(self.transactions.first_unreserved_id().0.saturating_add(skipped));
        let mut records = vec![ProducerIdsReserved { next }.into()];
        records.extend(self.registry.id_skips(nonce));
        records
    }

    fn records_of_abort(&mut self, now: Millis, abort: AbortTransaction) -> Vec<LogRecord> {
        let mut effects = Effects::default();
        self.step(now, abort.into_input(Ticket::new(TicketId(0))), &mut effects);
        let record = |effect| if let Effect::Append(record) = effect { Some(record) } else { None };
        effects.drain().filter_map(record).collect()
    }
}

fn abort_of(transaction: &Transaction) -> AbortTransaction {
    let state = transaction.state();
    AbortTransaction {
        transactional_id: state.transactional_id.clone(),
        producer_id: state.producer_id,
        producer_epoch: state.epoch,
        started: state.started,
    }
}

fn forget(transaction: &Transaction) -> LogRecord {
    TransactionForgotten { transactional_id: transaction.state().transactional_id.clone() }.into()
}
