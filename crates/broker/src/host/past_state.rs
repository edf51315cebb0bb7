//! A state from the history of a log, and how it becomes a data folder: `ottla restore --until`.

use super::replica::{record_position, replay};
use super::restore::import_data_objects;
use ottla_core::config::Settings;
use ottla_core::transactions::{AbortTransaction, Transaction};
use ottla_core::{Command, Effect, Effects, Shard, Ticket, TicketId};
use ottla_store::{HistoryReader, Log, Medium, NeededStorage, OpenError};
use ottla_types::record::{ProducerIdsReserved, SnapshotUnit};
use ottla_types::{Millis, ProducerId};
use std::io;
use std::sync::Arc;

/// The copy skips this many producer ids. The source has handed out some since then, and may continue to. At 10,000 a
/// second it needs three years for all of them.
const SKIPPED_PRODUCER_IDS: i64 = 1_000_000_000_000;
/// The rows of the copy's snapshot that are in memory at a time.
const ROWS_PER_PIECE: usize = 4096;

/// The state before a position of a history.
pub struct PastState<'a> {
    history: &'a HistoryReader,
    position: u64,
    shard: Shard,
}

impl<'a> PastState<'a> {
    /// Replays the history up to a position that its [`super::Timeline`] has given.
    ///
    /// # Errors
    /// The history is damaged, or the state has expired meanwhile.
    pub fn replay(history: &'a HistoryReader, position: u64) -> Result<PastState<'a>, OpenError> {
        let mut shard = Shard::new(Settings::default());
        history.replay(position, &mut |item| replay(&mut shard, &item))?;
        Ok(PastState { history, position, shard })
    }

    /// The state.
    pub fn shard(&self) -> &Shard {
        &self.shard
    }

    /// Writes the state to an empty medium. Its open transactions are aborted there, with markers of this time.
    /// Returns their transactional ids.
    ///
    /// # Errors
    /// The source or the target fails, or the state has expired meanwhile.
    pub fn restore(self, target: Arc<dyn Medium>, time: Millis) -> Result<Vec<String>, OpenError> {
        let PastState { history, position, mut shard } = self;
        let needed = NeededStorage {
            log: &|from, to| shard.partitions().needs_log(from, to),
            runs: shard.partitions().runs().map(|(run, _)| run).collect(),
        };
        let mut copy = history.copy(position, &needed, Arc::clone(&target))?;
        let aborted = abort_transactions(&mut shard, &mut copy.log, time)?;
        let first = shard.snapshot_piece(None, ROWS_PER_PIECE);
        let pieces = std::iter::successors(Some(first), |(_, unit)| {
            (*unit != SnapshotUnit::All).then(|| shard.snapshot_piece(Some(unit), ROWS_PER_PIECE))
        });
        copy.finish(&mut pieces.flat_map(|(rows, _)| rows))?;
        if let Some(objects) = history.data_objects().filter(|_| shard.partitions().object_bytes() > 0) {
            drop(shard);
            import_data_objects(target, objects)?;
        }
        Ok(aborted)
    }
}

/// Skips the producer ids that the original of this state may have handed out since, and aborts the open transactions.
/// Returns their transactional ids.
pub(super) fn abort_transactions(
    shard: &mut Shard,
    log: &mut Log,
    time: Millis,
) -> Result<Vec<String>, OpenError> {
    // First, because an abort takes a new id if the epochs of the old one are exhausted.
    let mut effects = Effects::default();
    let next = shard.transactions().first_unreserved_id().0.saturating_add(SKIPPED_PRODUCER_IDS);
    effects.append(ProducerIdsReserved { next: ProducerId(next) });
    append(&mut effects, shard, log)?;

    let aborts: Vec<AbortTransaction> = shard.transactions().open().map(abort_of).collect();
    let aborted = aborts.iter().map(|abort| abort.transactional_id.clone()).collect();
    for abort in aborts {
        shard.step(time, abort.into_input(Ticket::new(TicketId(0))), &mut effects);
        append(&mut effects, shard, log)?;
    }
    Ok(aborted)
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

pub(super) fn append(effects: &mut Effects, shard: &mut Shard, log: &mut Log) -> Result<(), OpenError> {
    for effect in effects.drain() {
        if let Effect::Append(record) = effect {
            let at = log.append(&record).map_err(|error| OpenError::Medium {
                file: "the log".to_owned(),
                doing: "writing",
                source: io::Error::other(error),
            })?;
            shard.apply(record_position(at), &record);
        }
    }
    Ok(())
}
