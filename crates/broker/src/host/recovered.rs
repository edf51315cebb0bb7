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
use ottla_store::{BucketOptions, Callbacks, Location, Log, OpenError, Options};
use ottla_types::record::{ObjectsReserved, TransactionForgotten};
use ottla_types::{Millis, ObjectAddress};
use std::io;

/// Far more than the nodes of a cluster can have reserved in the lost part, and few enough for 500 recoveries.
const SKIPPED_OBJECTS: u64 = 1 << 30;

/// What a recovered log has.
#[derive(Debug)]
pub struct RecoveredLog {
    /// See [`last_write`].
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
    let options = Options { threads: false, is_offline: true, ..Options::disk() };
    let mut log = Log::open(Location::Bucket(bucket), options, Callbacks::none(), &mut |item| {
        replay(&mut shard, &item)
    })?
    .log;
    let last_write = last_write(&shard);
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

/// The wall time at which the newest record was written. None if no partition has a record.
pub fn last_write(shard: &Shard) -> Option<Millis> {
    let of_partition = |partition: &Partition| {
        let in_tail = partition.tail().map(|batch| batch.appended).max();
        in_tail.max(partition.parts().iter().map(|part| part.appended).max())
    };
    shard
        .partitions()
        .iter()
        .filter_map(|(_, partition)| of_partition(partition))
        .max()
        .filter(|time| time.0 > 0)
}
