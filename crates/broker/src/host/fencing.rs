//! Writes the records with which a copy of a log begins: they fence the original's clients (C-51), and hold its
//! outboxes.

use super::replica::record_position;
use ottla_core::{FencedClients, RecordPosition, Shard};
use ottla_store::{Log, OpenError, Origin, OriginMarks};
use ottla_types::Millis;
use ottla_types::record::LogRecord;
use std::error::Error;
use std::io;

/// Whether only the operator can say how to continue. Fencing is right for an earlier state, and costs nothing unless
/// there are transactions, which a directory that was merely moved must keep.
pub fn needs_declaration(shard: &Shard, origin: Origin) -> bool {
    origin == Origin::Undeclared && shard.has_transactional_clients()
}

/// Adapts the state to where its log comes from. Returns the clients that were fenced, if that was necessary.
/// The other parameters are those of [`Shard::fence_clients`].
///
/// # Errors
/// `append` fails.
pub fn adapt_to_origin<E>(
    shard: &mut Shard,
    origin: Origin,
    now: Millis,
    nonce: u64,
    append: &mut dyn FnMut(&LogRecord) -> Result<RecordPosition, E>,
) -> Result<Option<FencedClients>, E> {
    if origin == Origin::Original {
        return Ok(None);
    }
    let fenced = origin.may_lack_end().then(|| shard.fence_clients(now, nonce, append)).transpose()?;
    // No origin releases an outbox, because the directory that a copy replaces may be a working copy itself.
    if !origin.owns_resources() {
        for record in shard.outboxes().hold_all() {
            shard.apply(append(&record)?, &record);
        }
    }
    Ok(fenced)
}

/// Each start on a data directory. Nothing is served before this returns.
pub(super) fn settle_origin(
    shard: &mut Shard,
    log: &mut Log,
    now: Millis,
    marks: OriginMarks,
) -> Result<(), OpenError> {
    let origin = marks.origin;
    if needs_declaration(shard, origin) {
        return Err(marks.refusal());
    }
    let fenced = adapt_to_origin(shard, origin, now, marks.nonce, &mut |record| append(log, record))?;
    if origin != Origin::Original {
        log.sync().map_err(write_error)?;
    }
    marks.settle()?;
    if let Some(fenced) = fenced {
        tracing::info!(
            aborted_transactions = fenced.aborted.len(),
            emptied_groups = fenced.groups.len(),
            next_producer_id = shard.transactions().first_unreserved_id().0,
            "this is the first start on a copy: aborted open transactions, fenced transactional producers, made \
             groups rejoin, and skipped producer ids and schema ids"
        );
    }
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
