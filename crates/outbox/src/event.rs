//! What the relay receives, from the slot or from a read of the table.

use bytes::Bytes;
use ottla_types::record::{Lsn, OutboxPosition};

/// The memory of a row, a header or an offset besides its texts, in bytes.
pub(crate) const ITEM_BYTES: usize = 160;

/// One step of the input.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Event {
    /// A transaction from the slot begins.
    Begin(Origin),
    /// A row of the outbox table.
    Row(Row),
    /// A row of the offsets table.
    Offset(InputOffset),
    /// The transaction is one of this outbox's heartbeats.
    Heartbeat,
    /// A row of the outbox table was updated, which publishes nothing.
    Update,
    /// In a read of the table, no transaction has rows on both sides of this point.
    Boundary,
    /// A transaction from the slot ends, or the read of the table does.
    Commit(OutboxPosition),
}

/// Identifies a transaction of the database.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Origin {
    /// Its transaction id.
    pub xid: u32,
    /// The start of its commit record.
    pub commit_lsn: Lsn,
    /// When it committed, in microseconds since 1970.
    pub commit_micros: i64,
}

/// A row of the outbox table.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Row {
    /// The text of its id column; empty if it has none.
    pub id: String,
    /// Its record, or why it cannot become one.
    pub record: Result<Record, String>,
}

/// The serialized contents of a row.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Record {
    /// It is not checked yet.
    pub topic: String,
    /// None for a null key.
    pub key: Option<Bytes>,
    /// None for a tombstone.
    pub value: Option<Bytes>,
    /// Each value with its index in [`crate::OutboxConfig::headers`].
    pub headers: Vec<(usize, Option<Bytes>)>,
}

/// The result of `ottla.advance_offset`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct InputOffset {
    /// The consumer group.
    pub group: String,
    /// The name of the input topic.
    pub topic: String,
    /// Its partition.
    pub partition: i32,
    /// The offset to continue from.
    pub offset: i64,
}

impl Row {
    /// An estimate of its memory, in bytes.
    pub fn bytes(&self) -> usize {
        let length = |bytes: &Option<Bytes>| bytes.as_ref().map_or(0, Bytes::len);
        let content = self.record.as_ref().map_or_else(String::len, |record| {
            let headers: usize = record.headers.iter().map(|(_, value)| ITEM_BYTES + length(value)).sum();
            record.topic.len() + length(&record.key) + length(&record.value) + headers
        });
        ITEM_BYTES + self.id.len() + content
    }
}

impl InputOffset {
    /// The columns of the offsets table, in the order that [`InputOffset::parse`] takes them.
    pub const COLUMNS: [&str; 4] = ["group_id", "topic", "partition", "next_offset"];

    /// None if a column is null, or a number is not one.
    pub fn parse([group, topic, partition, offset]: [Option<&str>; 4]) -> Option<InputOffset> {
        Some(InputOffset {
            group: group?.to_owned(),
            topic: topic?.to_owned(),
            partition: partition?.parse().ok()?,
            offset: offset?.parse().ok()?,
        })
    }

    /// The event for a row of the offsets table. A malformed one blocks the relay, so that it can be skipped.
    pub fn event(values: [Option<&str>; 4]) -> Event {
        let malformed = || {
            let why = "a row of ottla.offsets is not what ottla.advance_offset writes".to_owned();
            Event::Row(Row { id: String::new(), record: Err(why) })
        };
        InputOffset::parse(values).map_or_else(malformed, Event::Offset)
    }
}
