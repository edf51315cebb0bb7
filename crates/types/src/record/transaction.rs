//! The records of transactional ids and producer ids.

use super::{Marker, NodeAddress};
use crate::{Millis, Offset, ProducerEpoch, ProducerId, TopicPartition};

/// A record of transactional ids and producer ids.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum TransactionRecord {
    /// Producer ids below a bound count as assigned (T-22).
    ProducerIdsReserved(ProducerIdsReserved),
    /// A transactional id's state was replaced without writing to any partition, either by InitProducerId or by adding
    /// a transaction's first partitions (T-251).
    TransactionUpdated(TransactionUpdated),
    /// Partitions joined an ongoing transaction.
    TransactionExtended(TransactionExtended),
    /// A transaction ended: decision, markers, offsets and completion in one (T-104, T-128, T-180).
    TransactionEnded(TransactionEnded),
    /// A transactional id expired (T-143).
    TransactionForgotten(TransactionForgotten),
    /// A transactional id gained or lost its permit for early acknowledgements (T-300).
    PermitChanged(PermitChanged),
    /// A replica became the witness of early acknowledgements, or the witness was dismissed (T-306).
    WitnessChanged(WitnessChanged),
}

/// Producer ids that count as assigned.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ProducerIdsReserved {
    /// The first id that is still free.
    pub next: ProducerId,
}

/// The durable states of a transactional id. There are no Prepare states, because a single record ends a transaction.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TransactionStatus {
    /// Initialised, nothing added yet.
    Empty,
    /// Partitions were added.
    Ongoing,
    /// The last transaction committed.
    CompleteCommit,
    /// The last transaction aborted.
    CompleteAbort,
}

/// The durable state of a transactional id (T-251).
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TransactionState {
    /// The id.
    pub transactional_id: String,
    /// Current producer id.
    pub producer_id: ProducerId,
    /// The producer id before the last rotation (T-32), or before a recovery that the producer has outlasted, or none.
    pub previous_producer_id: ProducerId,
    /// Current epoch.
    pub epoch: ProducerEpoch,
    /// The epoch before the last bump if its owner may still retry, else none (T-31).
    pub last_epoch: ProducerEpoch,
    /// Transaction timeout in milliseconds.
    pub timeout: Millis,
    /// State.
    pub status: TransactionStatus,
    /// When the current or last transaction started, -1 if never (T-86).
    pub started: Millis,
    /// When this state was reached.
    pub updated: Millis,
}

/// A transactional id set to a new state.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TransactionUpdated {
    /// The new state.
    pub state: TransactionState,
    /// Data partitions in the transaction, all of them.
    pub partitions: Vec<TopicPartition>,
    /// Partitions of the offsets topic in the transaction, all of them (T-151).
    pub offset_partitions: Vec<i32>,
}

/// Partitions added to an ongoing transaction.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TransactionExtended {
    /// The transactional id.
    pub transactional_id: String,
    /// Added data partitions.
    pub partitions: Vec<TopicPartition>,
    /// Added partitions of the offsets topic.
    pub offset_partitions: Vec<i32>,
    /// When the partitions were added.
    pub at: Millis,
}

/// Ends a transaction atomically, so that no reader can see a partial result.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TransactionEnded {
    /// The state after completion: CompleteCommit or CompleteAbort, with the next owner's producer id and epoch.
    pub state: TransactionState,
    /// The marker that is appended to each partition; it may still carry the old producer id (T-105).
    pub marker: Marker,
    /// The data partitions of the transaction that still exist, each with the offset of its marker.
    pub partitions: Vec<(TopicPartition, Offset)>,
}

/// An expired transactional id.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TransactionForgotten {
    /// The id.
    pub transactional_id: String,
}

/// Which steps of an id's transactions the leader may acknowledge before they are durable. If the witness is lost
/// together with the leader, the permit tells the next leader which transactions may have lost a step.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Permit {
    /// No steps.
    None,
    /// All steps but the one that begins a transaction. It is for transaction version 1.
    AfterFirstStep,
    /// All steps, at transaction version 1.
    AllStepsAtVersion1,
    /// All steps. It is for transaction version 2.
    AllSteps,
    /// A whole transaction may be lost after the id's last commit, so a request to end a transaction is ambiguous
    /// (T-307). The number is a tag that only leaders at levels 8 and 9 use.
    InDoubt(u64),
    /// Steps may be lost. The id commits nothing until its epoch changes, which also ends this state.
    Revoked,
    /// No steps, and no other permit until a new producer takes the id.
    Barred,
}

impl Permit {
    /// Whether it allows any early acknowledgement.
    pub fn is_granted(self) -> bool {
        matches!(self, Permit::AfterFirstStep | Permit::AllStepsAtVersion1 | Permit::AllSteps)
    }
}

/// The new permit of a transactional id.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PermitChanged {
    /// The id.
    pub transactional_id: String,
    /// It replaces the previous one.
    pub permit: Permit,
}

/// The replica that holds the records which are not durable yet, so that the next leader can append them.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Witness {
    /// Its broker id.
    pub node_id: i32,
    /// The address at which other nodes reach it.
    pub address: NodeAddress,
    /// The replica's own number for this term as a witness. A restarted process does not know it.
    pub term: u64,
    /// How many [witnessed](super::LogRecord::is_witnessed) records have followed its appointment. It is 0 in the log.
    pub records: u64,
}

/// The new witness.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct WitnessChanged {
    /// None after a dismissal.
    pub witness: Option<Witness>,
}
