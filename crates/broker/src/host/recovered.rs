//! The records that end a log which has lost its newest part: `ottla wal recover`.
//!
//! The clients are fenced as after any recovery. The bucket may also hold data objects of the lost part, so their
//! numbers are skipped too.

use super::fencing::{append, fence_clients};
use super::replica::replay;
use ottla_core::config::Settings;
use ottla_core::partitions::Partition;
use ottla_core::{FencedClients, Shard};
use ottla_store::{BucketOptions, Callbacks, Location, Log, OpenError, Options, ReplayItem};
use ottla_types::record::{LogRecord, ObjectsReserved, PartitionRecord};
use ottla_types::{Millis, ObjectAddress};
use std::io;

/// Far more than the nodes of a cluster can have reserved in the lost part, and few enough for 500 recoveries.
const SKIPPED_OBJECTS: u64 = 1 << 30;

/// What a recovered log has.
#[derive(Debug)]
pub struct RecoveredLog {
    /// See [`LastWrite`].
    pub last_write: Option<Millis>,
    /// The clients that were at work at its end.
    pub fenced: FencedClients,
}

/// Opens the log of a stopped cluster, and ends what was in progress. `now` is the wall time, and the nonce of
/// `bucket` must be random.
///
/// # Errors
/// The bucket fails, or the log is damaged.
pub fn end_recovered_log(bucket: BucketOptions, now: Millis) -> Result<RecoveredLog, OpenError> {
    let nonce = bucket.nonce;
    let mut shard = Shard::new(Settings::default());
    let mut last_write = LastWrite::default();
    let options = Options { threads: false, is_offline: true, ..Options::disk() };
    let mut log = Log::open(Location::Bucket(bucket), options, Callbacks::none(), &mut |item| {
        last_write.note(&item);
        replay(&mut shard, &item);
    })?
    .log;
    let last_write = last_write.time(&shard);
    if let Some(record) = shard.nodes().raise_to_base_level() {
        append(&mut log, &record)?;
    }
    shard.keep_to_level();
    let fenced = fence_clients(&mut shard, &mut log, now, nonce)?;
    let next = (shard.needed_objects().next + SKIPPED_OBJECTS).min(ObjectAddress::NUMBERS);
    append(&mut log, &ObjectsReserved { next }.into())?;
    log.close().map_err(|failure| OpenError::Bucket(io::Error::other(failure)))?;
    Ok(RecoveredLog { last_write, fenced })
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
