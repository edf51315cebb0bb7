//! The records that end a log which has lost its newest part: `ottla wal recover`.
//!
//! Clients and nodes may have got numbers from the lost part, and a producer may be in the middle of a transaction
//! whose first records are gone. So no number is used again, and no producer can continue a transaction.

use super::past_state::{abort_transactions, append};
use super::replica::replay;
use ottla_core::config::Settings;
use ottla_core::nodes::DATA_OBJECTS_LEVEL;
use ottla_core::partitions::Partition;
use ottla_core::{Effects, Shard};
use ottla_store::{BucketOptions, Callbacks, Location, Log, OpenError, Options, ReplayItem};
use ottla_types::record::{LogRecord, ObjectsReserved, PartitionRecord, TransactionForgotten};
use ottla_types::{Millis, ObjectAddress};
use std::io;

/// Far more than the nodes of a cluster can have reserved in the lost part, and few enough for 500 recoveries.
const SKIPPED_OBJECTS: u64 = 1 << 30;

/// What a recovered log has.
#[derive(Debug)]
pub struct RecoveredLog {
    /// See [`LastWrite`].
    pub last_write: Option<Millis>,
    /// The transactional ids whose transactions were open at its end.
    pub aborted: Vec<String>,
}

/// Opens the log of a stopped cluster, and ends what was in progress. `now` is the wall time.
///
/// # Errors
/// The bucket fails, or the log is damaged.
pub fn end_recovered_log(bucket: BucketOptions, now: Millis) -> Result<RecoveredLog, OpenError> {
    let mut shard = Shard::new(Settings::default());
    let mut last_write = LastWrite::default();
    let options = Options { threads: false, is_offline: true, ..Options::disk() };
    let mut log = Log::open(Location::Bucket(bucket), options, Callbacks::none(), &mut |item| {
        last_write.note(&item);
        replay(&mut shard, &item);
    })?
    .log;
    let last_write = last_write.time(&shard);
    let aborted = abort_transactions(&mut shard, &mut log, now)?;
    let mut effects = Effects::default();
    // A higher epoch would not fence a producer that has raised its own in the lost part.
    for transaction in shard.transactions().iter() {
        effects
            .append(TransactionForgotten { transactional_id: transaction.state().transactional_id.clone() });
    }
    if shard.nodes().level() >= DATA_OBJECTS_LEVEL {
        effects.append(ObjectsReserved {
            next: (shard.needed_objects().next + SKIPPED_OBJECTS).min(ObjectAddress::NUMBERS),
        });
    }
    append(&mut effects, &mut shard, &mut log)?;
    log.close().map_err(|failure| OpenError::Bucket(io::Error::other(failure)))?;
    Ok(RecoveredLog { last_write, aborted })
}

/// Finds the time at which the newest record of a log was written.
#[derive(Debug, Default)]
pub struct LastWrite {
    appended: Option<Millis>,
}

impl LastWrite {
    /// Takes each item of the replay.
    pub fn note(&mut self, item: &ReplayItem) {
        use PartitionRecord::{BatchAppended, BatchReferenced};
        match item {
            ReplayItem::Entry(_, LogRecord::Partitions(BatchAppended(batch))) => {
                self.appended = Some(batch.at)
            }
            ReplayItem::Entry(_, LogRecord::Partitions(BatchReferenced(one))) => {
                self.appended = Some(one.batch.at)
            }
            _ => {}
        }
    }

    /// The broker's wall time at the last batch. A snapshot does not keep that time, so without a later batch this is
    /// the newest timestamp. None if no partition has a record.
    pub fn time(&self, shard: &Shard) -> Option<Millis> {
        let newest_timestamp = |partition: &Partition| {
            let in_tail = partition.tail().map(|batch| batch.max_timestamp.max(batch.appended)).max();
            in_tail.max(partition.parts().iter().map(|part| part.max_timestamp.max(part.appended)).max())
        };
        let in_state =
            || shard.partitions().iter().filter_map(|(_, partition)| newest_timestamp(partition)).max();
        self.appended.filter(|time| time.0 > 0).or_else(in_state).filter(|time| time.0 > 0)
    }
}
