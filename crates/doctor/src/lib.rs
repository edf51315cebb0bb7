//! Finds the mistakes that keep an application from processing each record exactly once.
//! It must not know sockets, clocks, the state of a broker, or who may see a finding.
//!
//! An [`Observer`] receives what clients did with transactions, offsets and fetches, and reports [`Symptom`]s.
//! [`Findings`] turns them into text for users, and remembers it for an hour. A broker calls the observer from its
//! APIs, and a proxy through [`Traffic`].
//!
//! The observer never affects how a request is handled. docs/internals/findings.md explains the rules and their limits.
#![forbid(unsafe_code)]

mod advice;
mod coverage;
mod event;
mod finding;
mod findings;
mod handover;
mod input;
mod observer;
mod outbox;
mod producer;
mod restarts;
mod silence;
mod story;
mod symptom;
mod table;
mod traffic;
mod uncommitted;
mod waits;

pub use coverage::{CheckedGroup, Coverage};
pub use event::{
    Ending, InputPosition, Membership, Partition, ProducerKey, Sender, TopicKey, TransactionalRequest,
};
pub use finding::{Client, Code, Finding, OffsetRange, Severity};
pub use findings::{Findings, RETENTION_MS, Update};
pub use observer::Observer;
pub use outbox::outbox_finding;
pub use silence::Silences;
pub use story::{ConsumedOffsets, ProducedRecords, TransactionStory};
pub use symptom::{Symptom, TopicNames};
pub use traffic::Traffic;
