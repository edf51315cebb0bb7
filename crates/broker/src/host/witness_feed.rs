//! The leader's records on their way to the witness, and the early replies that wait for it (T-306).
//!
//! ```text
//!     records since the appointment, numbered from 0
//!     ──────────────┬─────────────────┬───────────┬────────────▶
//!        durable    │  at the witness │ in flight │   unsent
//! ```
//! A record is sent only if an early reply waits for it or for a later one. So without such replies the witness causes
//! no traffic, and a record that becomes durable first is never sent.

use super::deliveries::DelayedSend;
use ottla_types::record::{LogRecord, PartitionRecord, TransactionRecord};
use ottla_types::{LogPosition, Millis};
use std::collections::VecDeque;
use tokio::sync::oneshot;

/// A shipment ends once its batches have this many bytes, so that a healthy witness confirms each one quickly.
const SHIPMENT_BYTES: usize = 2 << 20;

/// Consecutive records for the witness.
#[derive(Debug)]
pub(crate) struct Shipment {
    /// The records before this number are durable, so the witness can drop them.
    pub(crate) durable: u64,
    /// The number of the first record.
    pub(crate) first: u64,
    pub(crate) records: Vec<LogRecord>,
    /// The position in the log after the last record.
    pub(crate) end: LogPosition,
}

/// The witness confirms what it holds, and waits for more.
pub(super) struct WitnessPoll {
    pub(super) term: u64,
    /// The number after the last record that it has received.
    pub(super) confirmed: u64,
    pub(super) ship: oneshot::Sender<Shipment>,
}

#[derive(Default)]
pub(super) struct WitnessFeed {
    /// None without a witness of this leader.
    stream: Option<RecordStream>,
    /// In the order of their stamps.
    replies: VecDeque<EarlyReply>,
}

#[derive(Default)]
struct RecordStream {
    term: u64,
    /// The number of records that are durable.
    durable: u64,
    /// Where each later record ends in the log.
    ends: VecDeque<LogPosition>,
    /// The last of those records.
    unsent: VecDeque<LogRecord>,
    confirmed: u64,
    /// The number after the last record that an early reply waits for.
    wanted: u64,
    poll: Option<oneshot::Sender<Shipment>>,
}

struct EarlyReply {
    stamp: LogPosition,
    since: Millis,
    /// How many records the witness must confirm. None once it is dismissed, and only the log can release the reply.
    needed: Option<u64>,
    send: DelayedSend,
}

impl RecordStream {
    fn end(&self) -> u64 {
        self.durable + self.ends.len() as u64
    }

    fn first_unsent(&self) -> u64 {
        self.end() - self.unsent.len() as u64
    }

    /// There must be a wanted record that is unsent.
    fn next_shipment(&mut self) -> Shipment {
        let first = self.first_unsent();
        let mut records = Vec::new();
        let mut bytes = 0;
        while self.first_unsent() < self.wanted
            && bytes < SHIPMENT_BYTES
            && let Some(record) = self.unsent.pop_front()
        {
            if let LogRecord::Partitions(PartitionRecord::BatchAppended(batch)) = &record {
                bytes += batch.payload.len();
            }
            records.push(record);
        }
        let end = self.ends[self.ends.len() - self.unsent.len() - 1];
        Shipment { durable: self.durable, first, records, end }
    }
}

impl WitnessFeed {
    /// Call this for each record that the log has accepted. `end` is the position after it.
    pub(super) fn appended(&mut self, record: &LogRecord, end: LogPosition) {
        if let LogRecord::Transactions(TransactionRecord::WitnessChanged(changed)) = record {
            let term = changed.witness.as_ref().map(|witness| witness.term);
            self.stream = term.map(|term| RecordStream { term, ..RecordStream::default() });
            for reply in &mut self.replies {
                reply.needed = None;
            }
        } else if let Some(stream) = &mut self.stream
            && record.is_witnessed()
        {
            stream.ends.push_back(end);
            stream.unsent.push_back(record.clone());
        }
    }

    pub(super) fn became_durable(&mut self, position: LogPosition) {
        let Some(stream) = &mut self.stream else { return };
        while stream.ends.pop_front_if(|end| *end <= position).is_some() {
            stream.durable += 1;
        }
        let obsolete = stream.unsent.len().saturating_sub(stream.ends.len());
        stream.unsent.drain(..obsolete);
    }

    /// Holds a reply until the witness has all records so far, or the log is durable up to `stamp`.
    pub(super) fn hold(&mut self, now: Millis, stamp: LogPosition, send: DelayedSend) {
        let needed = self.stream.as_mut().map(|stream| {
            stream.wanted = stream.end();
            stream.wanted
        });
        self.replies.push_back(EarlyReply { stamp, since: now, needed, send });
    }

    /// Since when the oldest reply has been held.
    pub(super) fn oldest_reply(&self) -> Option<Millis> {
        self.replies.front().map(|reply| reply.since)
    }

    /// A poll of a dismissed witness is dropped, which ends its connection.
    pub(super) fn poll(&mut self, WitnessPoll { term, confirmed, ship }: WitnessPoll) {
        if let Some(stream) = &mut self.stream
            && stream.term == term
            && confirmed <= stream.first_unsent()
        {
            stream.confirmed = confirmed;
            stream.poll = Some(ship);
        }
    }

    /// Moves the replies that may be sent, and the next shipment, to `deliveries`. Returns how many of these replies
    /// precede the log's write.
    pub(super) fn release(&mut self, durable: LogPosition, deliveries: &mut Vec<DelayedSend>) -> u64 {
        let confirmed = self.stream.as_ref().map_or(0, |stream| stream.confirmed.max(stream.durable));
        let is_safe = |reply: &mut EarlyReply| {
            reply.stamp <= durable || reply.needed.is_some_and(|needed| needed <= confirmed)
        };
        let mut early = 0;
        while let Some(reply) = self.replies.pop_front_if(is_safe) {
            early += u64::from(reply.stamp > durable);
            deliveries.push(reply.send);
        }
        if let Some(stream) = &mut self.stream
            && stream.first_unsent() < stream.wanted
            && let Some(ship) = stream.poll.take()
        {
            let shipment = stream.next_shipment();
            // If the connection has ended, the dismissal of its witness follows.
            deliveries.push(DelayedSend::Read(Box::new(move || drop(ship.send(shipment)))));
        }
        early
    }
}
