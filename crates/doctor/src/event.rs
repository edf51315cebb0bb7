//! The terms in which a broker or a proxy says what it has observed. Times are milliseconds since the Unix epoch.

use crate::finding::Client;
use std::net::SocketAddr;

/// The maximum length of a stored name, in bytes. Groups and transactional ids with longer names are not examined.
pub(crate) const MAX_NAME_BYTES: usize = 255;

/// Identifies a topic. A broker uses the topic's id.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct TopicKey(pub u128);

/// A partition of a topic.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Partition {
    /// The number of the partition. It comes first because it is the cheaper one to compare.
    pub index: i32,
    /// The topic.
    pub topic: TopicKey,
}

/// The client that has sent a request.
#[derive(Clone, Copy, Debug)]
pub struct Sender<'a> {
    /// From the request header.
    pub client_id: &'a str,
    /// The client's end of the connection.
    pub address: SocketAddr,
    /// The name and the version of the client library, if it has sent them.
    pub library: Option<&'a [String; 2]>,
}

impl Sender<'_> {
    pub(crate) fn to_client(self) -> Client {
        let shorten = |text: &str| text[..text.floor_char_boundary(MAX_NAME_BYTES)].to_owned();
        Client {
            client_id: shorten(self.client_id),
            host: self.address.ip().to_canonical().to_string(),
            library: self.library.map(|library| shorten(&library.join(" "))),
        }
    }
}

/// A producer id with an epoch.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ProducerKey {
    /// The producer id.
    pub id: i64,
    /// The producer epoch.
    pub epoch: i16,
}

impl ProducerKey {
    pub(crate) fn is_at_most(self, other: ProducerKey) -> bool {
        self.id == other.id && self.epoch <= other.epoch
    }
}

/// A transactional producer's request that has been answered.
#[derive(Clone, Copy, Debug)]
pub struct TransactionalRequest<'a> {
    /// The time of the response.
    pub now: i64,
    /// The producer's client.
    pub sender: Sender<'a>,
    /// The transactional id.
    pub transactional_id: &'a str,
    /// The producer id and epoch from the request or, for InitProducerId, from the response.
    pub producer: ProducerKey,
}

/// The consumer for which offsets are committed.
#[derive(Clone, Copy, Debug)]
pub struct Membership<'a> {
    /// The group id.
    pub group: &'a str,
    /// Empty for a consumer that assigns its partitions itself, for an admin client, and in old protocol versions.
    pub member: &'a str,
}

/// How a transaction has ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Ending {
    /// Its producer committed it.
    Commit,
    /// Its producer aborted it.
    Abort,
    /// It was open for longer than this many milliseconds, which is its producer's `transaction.timeout.ms`.
    Timeout(i64),
    /// Another producer has taken its transactional id.
    Fenced,
    /// A crash may have lost steps that were acknowledged early.
    LostSteps,
    /// It was aborted, and the cause is not known. A later event may name it.
    UnexplainedAbort,
}

/// Where a committed offset lies in its partition.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum InputPosition {
    /// Before the last record, or unknown.
    Behind,
    /// At the last record, which the group would read next.
    AtLastRecord {
        /// The record before it is in the same batch, so a consumer receives both together.
        splits_batch: bool,
        /// The partition has no record before it.
        is_log_start: bool,
    },
    /// After the last record.
    CaughtUp,
    /// After the end offset, where no consumer can have been.
    BeyondEnd {
        /// The end offset.
        end: i64,
        /// False for a proxy, which knows only the end offset from the last Fetch that passed through it.
        is_certain: bool,
    },
}
