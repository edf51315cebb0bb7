//! Errors: one enum for each operation.

use ottla_bucket::{LostWrites, WalOutage};
use ottla_disk_format::record::DecodeError;
use ottla_disk_format::{GeometryError, IdentityError};
use ottla_text::shell_word;
use std::io;

/// Why a log could not be opened. Nothing was changed unless it says so.
#[derive(Debug, thiserror::Error)]
pub enum OpenError {
    /// Another process is using the data directory.
    #[error("{folder} is in use by {}: stop it, or choose another data directory", owner(.pid))]
    Locked {
        /// The data directory.
        folder: String,
        /// The other process, if its id could be read.
        pid: Option<u32>,
    },
    /// The medium failed.
    #[error("{file}: {doing} failed: {source}")]
    Medium {
        /// The file or directory.
        file: String,
        /// What was tried.
        doing: &'static str,
        /// The medium's error.
        source: io::Error,
    },
    /// Requests to the bucket or the WAL fail.
    #[error("{store} is not available: {0}", store = WalOutage::store_of(.0))]
    Bucket(#[source] io::Error),
    /// The WAL is unusable or does not belong to this bucket. The message says what to do.
    #[error("{0}")]
    Wal(String),
    /// The WAL lacks slots that were acknowledged.
    #[error(transparent)]
    Lost(LostWrites),
    /// The log has continued in another copy of the WAL.
    #[error(
        "the WAL has lost acknowledged writes, or is a copy: the bucket belongs to a leader that the WAL has \
         no record of ({claim}). Point --wal at the database that the cluster uses; if that is gone, stop \
         all nodes and run `ottla wal recover` with their --bucket and --wal"
    )]
    OtherHistory {
        /// The key of that leader's claim.
        claim: String,
    },
    /// The log is shorter than it was when it was closed.
    #[error(
        "the data directory is incomplete: its log ends at position {end}, but had reached {reached} when the broker \
         stopped; copy it again, or recover what remains with `ottla log salvage`"
    )]
    Truncated {
        /// The position at which the log ends.
        end: u64,
        /// The position at which its records ended when it was closed.
        reached: u64,
    },
    /// A backup was opened for writing.
    #[error(
        "this is a backup, and nothing may change it: create a working copy with `ottla restore {} DIRECTORY`, \
         and use that",
        shell_word(folder)
    )]
    Backup {
        /// The backup.
        folder: String,
    },
    /// It matters whether a copy replaces its original, and the operator has not said so.
    #[error(
        "this directory is a copy, and Ottla must know what became of the original. If the original was stopped \
         before the copy and will never run again, run `ottla promote {dir} --moved`. If this is an earlier state \
         that replaces it, run `ottla promote {dir}`. If the original is still in use, create a working copy with \
         `ottla restore` from its directory or bucket, and serve that",
        dir = shell_word(folder)
    )]
    UndeclaredCopy {
        /// The copy.
        folder: String,
    },
    /// Another program has copied the bucket of a cluster.
    #[error("this bucket is a copy of {original:?}, and Ottla must know what became of the original")]
    CopiedBucket {
        /// The URL that the copy has recorded.
        original: String,
    },
    /// Part of a backup is missing.
    #[error(
        "the backup is incomplete: {what}; copy it again, or recover what remains with `ottla log salvage`"
    )]
    IncompleteBackup {
        /// What is missing.
        what: String,
    },
    /// The data directory or bucket cannot be used in this way. The message says what to do.
    #[error("{0}")]
    Refused(&'static str),
    /// A leader has continued the log in the bucket. Discard the replayed state, and open the log again.
    #[error("the log in the bucket has a newer snapshot; try again")]
    Outdated,
    /// A segment size that cannot be used.
    #[error(transparent)]
    SegmentSize(#[from] GeometryError),
    /// The data directory's identity file is unusable.
    #[error("{file}: {source}")]
    Identity {
        /// The file.
        file: String,
        /// What is wrong.
        source: IdentityError,
    },
    /// The data directory belongs to another shard.
    #[error("{file}: the directory holds shard {found}, not shard {wanted}")]
    Shard {
        /// The identity file.
        file: String,
        /// The shard in the data directory.
        found: u16,
        /// The requested shard.
        wanted: u16,
    },
    /// A file that is required to read the data is missing: the identity, the segment in which replay begins, or a run.
    #[error("{file} is missing: {why}; restore it from a copy of the directory")]
    Missing {
        /// The file.
        file: String,
        /// Why it is needed.
        why: String,
    },
    /// Every snapshot is damaged, and the first segments of the log were freed.
    #[error(
        "{file} is damaged: {reason}; recovering without it requires {needed}, which has been freed: restore \
         the snapshot from a copy"
    )]
    Snapshot {
        /// The newest snapshot.
        file: String,
        /// Where and how it is damaged.
        reason: String,
        /// The segment that replay would begin with.
        needed: String,
    },
    /// Damage that a crash cannot have caused. The log is not truncated there, because acknowledged records would be
    /// lost.
    #[error(
        "{file} is damaged at offset {offset}: {what}; nothing was changed. Restore the file from a copy"
    )]
    Damaged {
        /// The file.
        file: String,
        /// Where in the file.
        offset: u64,
        /// What was found.
        what: String,
    },
    /// An undamaged entry that this program cannot read.
    #[error("{file}, entry at offset {offset}: {source}")]
    Record {
        /// The file.
        file: String,
        /// Where in the file.
        offset: u64,
        /// What is wrong.
        source: DecodeError,
    },
}

fn owner(pid: &Option<u32>) -> String {
    pid.map_or_else(|| "another process".to_owned(), |pid| format!("process {pid}"))
}

impl From<io::Error> for OpenError {
    fn from(error: io::Error) -> OpenError {
        LostWrites::of(&error).cloned().map_or(OpenError::Bucket(error), OpenError::Lost)
    }
}

impl OpenError {
    pub(crate) fn medium(file: &str, doing: &'static str) -> impl FnOnce(io::Error) -> OpenError {
        let file = file.to_owned();
        move |source| OpenError::Medium { file, doing, source }
    }
}

/// Why a record was rejected. The log is unchanged.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum AppendError {
    /// There is no space for another segment. Retry after space was freed.
    #[error("the log has run out of storage space")]
    Full,
    /// The record is larger than half a segment.
    #[error("a record of {size} bytes is larger than {limit}, half a segment")]
    TooLarge {
        /// Bytes of the record.
        size: u64,
        /// The largest that is accepted.
        limit: u64,
    },
    /// A batch's size does not match its summary, which is a bug in the caller.
    #[error("the summary says {summary} bytes, but the batch has {batch}")]
    Inconsistent {
        /// Size in the summary.
        summary: u64,
        /// Size of the bytes.
        batch: u64,
    },
    /// A write or sync failed earlier.
    #[error("the log has stopped: {0}")]
    Ended(LogFailure),
}

/// What ended the log.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{doing} {file} failed: {error}")]
pub struct LogFailure {
    /// The file.
    pub file: String,
    /// What was tried.
    pub doing: &'static str,
    /// The medium's error.
    pub error: String,
}

/// Why a snapshot was not written. The log and the older snapshots are as before.
#[derive(Debug, thiserror::Error)]
pub enum SnapshotFailure {
    /// The state holds records that are not durable yet.
    #[error("the log is only durable up to {durable}, but the snapshot is at {wanted}")]
    NotDurable {
        /// Durable position.
        durable: u64,
        /// Position of the snapshot.
        wanted: u64,
    },
    /// The log has ended.
    #[error("the log has stopped: {0}")]
    Ended(LogFailure),
    /// The medium failed, perhaps for lack of space.
    #[error("{file}: {source}")]
    Medium {
        /// The file.
        file: String,
        /// The medium's error.
        source: io::Error,
    },
    /// It was written, but reading it back gave an error or other content.
    #[error("{file}: reading the snapshot back: {why}")]
    Unreadable {
        /// The file.
        file: String,
        /// What is wrong.
        why: String,
    },
}
