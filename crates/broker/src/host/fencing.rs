//! Writes the records that fence the clients of a log which may have lost its end (C-51).

use super::replica::record_position;
use ottla_core::{FencedClients, RecordPosition, Shard};
use ottla_store::{CopyMark, Log, OpenError};
use ottla_types::Millis;
use ottla_types::record::LogRecord;
use std::error::Error;
use std::io;

/// The first start on a copy. Nothing is served before this returns.
pub(super) fn begin_on_copy(
    shard: &mut Shard,
    log: &mut Log,
    now: Millis,
    mark: CopyMark,
) -> Result<(), OpenError> {
    let fenced = fence_clients(shard, log, now, mark.nonce)?;
    log.sync().map_err(write_error)?;
    mark.remove()?;
    tracing::info!(
        aborted_transactions = fenced.aborted.len(),
        emptied_groups = fenced.groups.len(),
        next_producer_id = shard.transactions().first_unreserved_id().0,
        "this is the first start on a copy: aborted open transactions, fenced transactional producers, made groups \
         rejoin, and skipped producer ids and schema ids"
    );
    Ok(())
}

pub(super) fn fence_clients(
    shard: &mut Shard,
    log: &mut Log,
    now: Millis,
    nonce: u64,
) -> Result<FencedClients, OpenError> {
    shard.fence_clients(now, nonce, &mut |record| append(log, record))
}

pub(super) fn append(log: &mut Log, record: &LogRecord) -> Result<RecordPosition, OpenError> {
    log.append(record).map(record_position).map_err(write_error)
}

fn write_error(error: impl Error + Send + Sync + 'static) -> OpenError {
    OpenError::Medium { file: "the log".to_owned(), doing: "writing", source: io::Error::other(error) }
}
