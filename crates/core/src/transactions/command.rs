//! The commands for transactional ids and producer ids, their replies, and why they are refused.

use super::WitnessCommand;
use crate::effect::Ticket;
use crate::memory::NO_MEMORY;
use crate::refusal::{Rejection, words};
use ottla_types::record::Permit;
use ottla_types::{Millis, ProducerEpoch, ProducerId, TopicPartition};
use std::fmt::{self, Display};

/// A command for transactional ids and producer ids, with the ticket of its reply.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum TransactionCommand {
    /// See [`InitProducerId`].
    InitProducerId(InitProducerId, Ticket<InitProducerIdReply>),
    /// See [`AddPartitionsToTxn`].
    AddPartitionsToTxn(AddPartitionsToTxn, Ticket<AddPartitionsToTxnReply>),
    /// See [`AddOffsetsToTxn`].
    AddOffsetsToTxn(AddOffsetsToTxn, Ticket<AddOffsetsToTxnReply>),
    /// See [`EndTxn`].
    EndTxn(EndTxn, Ticket<EndTxnReply>),
    /// See [`AbortTransaction`].
    AbortTransaction(AbortTransaction, Ticket<AbortTransactionReply>),
    /// See [`WitnessCommand`]. It has no reply.
    Witness(WitnessCommand),
}

/// Identifies a client's connection. Its requests arrive in order, so a late one always comes from another connection.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ConnectionId(pub u64);

/// What a commit with offsets earns for an id that the configuration selects, given its client (T-300).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct EarlyAckTerms {
    /// The permit.
    pub permit: Permit,
    /// Whether the client can also repeat a transaction that has no offsets.
    pub repeats_any_transaction: bool,
    /// Whether they are the default for the client, which a topic with `ottla.write.path=cheap` overrides.
    pub is_default: bool,
}

/// Asks for a producer id, or for the next epoch of a transactional id.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct InitProducerId {
    /// The transactional id; none for a producer that is only idempotent.
    pub transactional_id: Option<String>,
    /// Transaction timeout in milliseconds.
    pub timeout: Millis,
    /// Producer id and epoch that the client has (KIP-360).
    pub given: Option<(ProducerId, ProducerEpoch)>,
}

/// Producer id and epoch of the producer.
pub type InitProducerIdReply = Result<(ProducerId, ProducerEpoch), Rejection<InitError>>;

/// Adds data partitions to a transaction, or verifies that they are in it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AddPartitionsToTxn {
    /// The transaction, and whether to add or only verify the partitions.
    pub claim: TransactionClaim,
    /// The partitions; the caller has checked that they exist (T-82).
    pub partitions: Vec<TopicPartition>,
    /// The connection of the request.
    pub connection: ConnectionId,
}

/// Adds a group's partition of the offsets topic to a transaction (T-151).
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AddOffsetsToTxn {
    /// The transaction to add the partition to.
    pub claim: TransactionClaim,
    /// The group; it need not exist (T-150).
    pub group_id: String,
    /// The connection of the request.
    pub connection: ConnectionId,
}

/// A result for each partition of [`AddPartitionsToTxn`], in order.
pub type AddPartitionsToTxnReply = Vec<Result<(), Rejection<TransactionError>>>;
/// The reply to [`AddOffsetsToTxn`].
pub type AddOffsetsToTxnReply = Result<(), Rejection<TransactionError>>;

/// Ends a transaction.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct EndTxn {
    /// The transactional id.
    pub transactional_id: String,
    /// The producer.
    pub producer_id: ProducerId,
    /// Its epoch.
    pub producer_epoch: ProducerEpoch,
    /// True to commit, false to abort.
    pub commit: bool,
    /// True for transaction version 2, where ending a transaction bumps the epoch (T-104).
    pub bump: bool,
    /// None unless the id should get early acknowledgements.
    pub early_acks: Option<EarlyAckTerms>,
    /// The connection of the request.
    pub connection: ConnectionId,
}

/// Producer id and epoch of the client's next transaction (T-104, T-105).
pub type EndTxnReply = Result<(ProducerId, ProducerEpoch), Rejection<EndError>>;

/// Aborts this specific transaction. A newer transaction with the same transactional id is not affected.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AbortTransaction {
    /// The transactional id.
    pub transactional_id: String,
    /// Its producer.
    pub producer_id: ProducerId,
    /// The producer's epoch.
    pub producer_epoch: ProducerEpoch,
    /// When the transaction started.
    pub started: Millis,
}

/// There is no such transaction: the id is unknown, or the transaction ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct NotOpen;

/// The reply to [`AbortTransaction`].
pub type AbortTransactionReply = Result<(), NotOpen>;

/// The transaction that a client's request claims to be part of.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TransactionClaim {
    /// Its transactional id.
    pub transactional_id: String,
    /// Its producer id.
    pub producer_id: ProducerId,
    /// Its epoch.
    pub producer_epoch: ProducerEpoch,
    /// What shall happen to partitions that are not in the transaction yet.
    pub check: TransactionCheck,
}

impl TransactionClaim {
    /// The rule that the claim is validated under.
    pub(super) fn rule(&self) -> &'static str {
        match self.check {
            TransactionCheck::Verify => "T-64",
            TransactionCheck::Add => "T-83",
        }
    }
}

/// How a request that works in a transaction is checked (T-05).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TransactionCheck {
    /// The partitions must be in it already.
    Verify,
    /// The partitions are added to it.
    Add,
}

/// Why a transactional request was rejected.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TransactionError {
    /// The transactional id is empty.
    NoId,
    /// The id is unknown, or belongs to another producer id.
    UnknownProducer,
    /// The epoch is not the current one.
    Fenced,
    /// The partition is not in the transaction.
    NotInTransaction,
    /// The stored state has no room for more partitions in transactions.
    NoMemory,
}

/// Why InitProducerId was refused.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum InitError {
    /// The transactional id is empty (T-23).
    NoId,
    /// The transactional id belongs to an outbox.
    Reserved,
    /// The timeout is not positive, or above the broker's bound (T-25).
    BadTimeout,
    /// The given producer id or epoch is not the current one, nor one that may retry (T-28, T-31).
    Fenced,
    /// An open transaction was aborted; ask again (T-33).
    Concurrent,
    /// The stored state has no room for another transactional id.
    NoMemory,
}

/// Why EndTxn was refused.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum EndError {
    /// The transactional id is empty.
    NoId,
    /// The id is unknown, or belongs to another producer id.
    UnknownProducer,
    /// The epoch is neither the current one nor that of a retry.
    Fenced,
    /// The transaction cannot end this way (T-101, T-102).
    InvalidState,
    /// The transaction cannot commit, because a crash may have lost steps that were acknowledged early (T-302).
    StepsLost,
    /// After a crash, no node has said whether this is a retry or the commit of a lost transaction (T-307).
    InDoubt,
}

words! { TransactionError:
    TransactionError::NoId => "the transactional id is empty",
    TransactionError::UnknownProducer => "the transactional id does not belong to this producer",
    TransactionError::Fenced => "fenced",
    TransactionError::NotInTransaction => "the partition has not been added to the transaction",
    TransactionError::NoMemory => NO_MEMORY,
}

words! { InitError:
    InitError::NoId => "the transactional id is empty",
    InitError::Reserved => "the transactional id is reserved for an outbox",
    InitError::BadTimeout => "the transaction timeout (in milliseconds) is outside the range that the broker allows",
    InitError::Fenced => "fenced",
    InitError::Concurrent => "retry to get the next epoch",
    InitError::NoMemory => NO_MEMORY,
}

words! { EndError:
    EndError::NoId => "the transactional id is empty",
    EndError::UnknownProducer => "the transactional id does not belong to this producer",
    EndError::Fenced => "fenced",
    EndError::InvalidState => "invalid in this state",
    EndError::InDoubt => "several nodes crashed, and this request may or may not be about a transaction that has committed: restart the producer",
    EndError::StepsLost => "several nodes crashed, and steps that were acknowledged early may be lost: abort, rewind and retry",
}
