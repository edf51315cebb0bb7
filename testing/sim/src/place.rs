//! The topics of a run, their partitions, and a record in one of them.

use bytes::Bytes;

/// The topics: the input of transformers, their output, one that no client transforms, a compacted one,
/// and the dead letters of the share group.
pub(crate) const TOPICS: [&str; 5] = ["in", "out", "log", "table", "dlq.queue"];
pub(crate) const IN: usize = 0;
pub(crate) const OUT: usize = 1;
pub(crate) const LOG: usize = 2;
pub(crate) const TABLE: usize = 3;
pub(crate) const DEAD_LETTERS: usize = 4;

/// A partition of one of the topics.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Place {
    pub(crate) topic: usize,
    pub(crate) partition: i32,
}

impl Place {
    pub(crate) fn name(self) -> &'static str {
        TOPICS[self.topic]
    }
}

/// A record that a consumer read.
#[derive(Clone, Debug)]
pub(crate) struct ConsumedRecord {
    pub(crate) place: Place,
    pub(crate) offset: i64,
    /// The key.
    pub(crate) name: String,
    /// The value, if there is one.
    pub(crate) value: Option<Bytes>,
}
