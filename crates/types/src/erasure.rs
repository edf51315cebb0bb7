//! What `ottla erase` and the broker say to each other inside IncrementalAlterConfigs.
//!
//! The command repeats one request until the work is done. The request holds all of the state, so it can continue
//! after a restart or a takeover.

use crate::{LogPosition, Millis};
use std::fmt;

/// The type of the resource. It has a key `TOPIC/PARTITION` for each partition, whose value is the offset before which
/// the partition must be compacted. The message of the response is an [`ErasureStage`].
pub const ERASURE: i8 = 113;

/// The key with which the command returns the position of [`ErasureStage::Erasing`].
pub const SINCE_KEY: &str = "since";

/// How far the broker has got. As text, it is a word, followed by the number of the variant if that has one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ErasureStage {
    /// Compaction cannot pass an open transaction.
    AwaitingTransaction,
    /// A partition has yet to be compacted.
    Compacting,
    /// Compaction was complete at this position, and a pass is moving the other records out of the files.
    Erasing(LogPosition),
    /// Those files and objects are being deleted.
    Deleting(LogPosition),
    /// Only the history has the records, which has a window of this length. It is 0 without a history.
    Done(Millis),
}

impl ErasureStage {
    /// Reads the text of a stage; none if it is another text.
    pub fn parse(text: &str) -> Option<ErasureStage> {
        match text.split_once(' ').unwrap_or((text, "")) {
            ("awaiting-transaction", _) => Some(ErasureStage::AwaitingTransaction),
            ("compacting", _) => Some(ErasureStage::Compacting),
            ("erasing", since) => since.parse().ok().map(LogPosition).map(ErasureStage::Erasing),
            ("deleting", since) => since.parse().ok().map(LogPosition).map(ErasureStage::Deleting),
            ("done", window) => window.parse().ok().map(Millis).map(ErasureStage::Done),
            _ => None,
        }
    }

    /// The value of [`SINCE_KEY`] for the next request.
    pub fn since(self) -> Option<LogPosition> {
        match self {
            ErasureStage::Erasing(since) | ErasureStage::Deleting(since) => Some(since),
            ErasureStage::AwaitingTransaction | ErasureStage::Compacting | ErasureStage::Done(_) => None,
        }
    }
}

impl fmt::Display for ErasureStage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            ErasureStage::AwaitingTransaction => f.write_str("awaiting-transaction"),
            ErasureStage::Compacting => f.write_str("compacting"),
            ErasureStage::Erasing(since) => write!(f, "erasing {}", since.0),
            ErasureStage::Deleting(since) => write!(f, "deleting {}", since.0),
            ErasureStage::Done(window) => write!(f, "done {}", window.0),
        }
    }
}
