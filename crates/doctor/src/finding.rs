//! A finding as users see it, in JSON too.

use serde::{Deserialize, Serialize};
use std::fmt::{self, Display};

/// The kind of a mistake.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum Code {
    /// A consumer commits offsets by itself, although its transactions carry them.
    AutoCommit,
    /// Transactions commit the offset of the last processed record, and not that of the next one.
    OffsetOffByOne,
    /// A consumer has continued after an aborted transaction without reading its records again.
    NoRewind,
    /// A consumer has received the records of an aborted transaction.
    ReadUncommitted,
    /// Several producers use one transactional id at the same time.
    SharedTransactionalId,
    /// Each transaction has a new transactional id.
    TransactionalIdPerTransaction,
    /// A producer has tried to continue a transaction that had timed out.
    TransactionTimeout,
    /// A pipeline spends most of its time waiting for the steps inside its transactions to become durable.
    SlowTransactionSteps,
    /// Two committed transactions have processed the same input.
    DuplicateProcessing,
    /// A partition has passed to another transactional id, and nothing fences its former owner.
    UnfencedOffsets,
    /// A committed offset lies beyond the end of its partition.
    OffsetBeyondEnd,
    /// A group reads a partition whose offset its transactions never carry.
    UncommittedPartition,
    /// The broker has refused a commit after several nodes crashed, and the application had to repeat its input.
    RefusedCommit,
    /// A group keeps starting at the same record without getting past it.
    PoisonRecord,
    /// An outbox publishes nothing until an operator steps in.
    OutboxStopped,
    /// An outbox has replaced its replication slot.
    OutboxRecovered,
    /// Something other than the relay deletes from an outbox table.
    OutboxRowsDeleted,
    /// An outbox's replication slot may retain any amount of WAL.
    OutboxUnlimitedWal,
    /// A row of an outbox was updated, or an input offset has no partition or group.
    OutboxIgnoredChange,
    /// An outbox cannot delete its published rows.
    OutboxCleanupFails,
    /// The table of an outbox has rows that its slot has passed.
    OutboxUnpublishedRows,
    /// The loss of a slot would stop an outbox, or could lose or reorder rows.
    OutboxUnprotected,
    /// A former primary still has an outbox's slot.
    OutboxStaleSlot,
    /// A topic is not served, because the positions in a database may not match it.
    OutboxInputWithheld,
}

impl Code {
    /// All codes.
    pub const ALL: &[Code] = &[
        Code::AutoCommit,
        Code::OffsetOffByOne,
        Code::NoRewind,
        Code::ReadUncommitted,
        Code::SharedTransactionalId,
        Code::TransactionalIdPerTransaction,
        Code::TransactionTimeout,
        Code::SlowTransactionSteps,
        Code::DuplicateProcessing,
        Code::UnfencedOffsets,
        Code::OffsetBeyondEnd,
        Code::UncommittedPartition,
        Code::RefusedCommit,
        Code::PoisonRecord,
        Code::OutboxStopped,
        Code::OutboxRecovered,
        Code::OutboxRowsDeleted,
        Code::OutboxUnlimitedWal,
        Code::OutboxIgnoredChange,
        Code::OutboxCleanupFails,
        Code::OutboxUnpublishedRows,
        Code::OutboxUnprotected,
        Code::OutboxStaleSlot,
        Code::OutboxInputWithheld,
    ];

    /// The stable name, as in JSON, logs and metrics.
    pub fn name(self) -> &'static str {
        match self {
            Code::AutoCommit => "auto-commit",
            Code::OffsetOffByOne => "offset-off-by-one",
            Code::NoRewind => "no-rewind",
            Code::ReadUncommitted => "read-uncommitted",
            Code::SharedTransactionalId => "shared-transactional-id",
            Code::TransactionalIdPerTransaction => "transactional-id-per-transaction",
            Code::TransactionTimeout => "transaction-timeout",
            Code::SlowTransactionSteps => "slow-transaction-steps",
            Code::DuplicateProcessing => "duplicate-processing",
            Code::UnfencedOffsets => "unfenced-offsets",
            Code::OffsetBeyondEnd => "offset-beyond-end",
            Code::UncommittedPartition => "uncommitted-partition",
            Code::RefusedCommit => "refused-commit",
            Code::PoisonRecord => "poison-record",
            Code::OutboxStopped => "outbox-stopped",
            Code::OutboxRecovered => "outbox-recovered",
            Code::OutboxRowsDeleted => "outbox-rows-deleted",
            Code::OutboxUnlimitedWal => "outbox-unlimited-wal",
            Code::OutboxIgnoredChange => "outbox-ignored-change",
            Code::OutboxCleanupFails => "outbox-cleanup-fails",
            Code::OutboxUnpublishedRows => "outbox-unpublished-rows",
            Code::OutboxUnprotected => "outbox-unprotected",
            Code::OutboxStaleSlot => "outbox-stale-slot",
            Code::OutboxInputWithheld => "outbox-input-withheld",
        }
    }

    pub(crate) fn summary(self) -> &'static str {
        match self {
            Code::AutoCommit => "Offsets are committed outside transactions, so a failure can lose records.",
            Code::OffsetOffByOne => {
                "Committed offsets look one too low, which makes each restart process a record twice."
            }
            Code::NoRewind => "The consumer did not rewind after an abort, so records may have been skipped.",
            Code::ReadUncommitted => "A consumer received records from an aborted transaction.",
            Code::SharedTransactionalId => "Several producers share a transactional id and fence each other.",
            Code::TransactionalIdPerTransaction => {
                "Each transaction uses a new transactional id, so a crash blocks consumers until the timeout."
            }
            Code::TransactionTimeout => "A transaction took longer than its timeout and was aborted.",
            Code::SlowTransactionSteps => {
                "A pipeline spends most of its time waiting for the steps inside its transactions."
            }
            Code::DuplicateProcessing => {
                "Two committed transactions processed the same records, so their output is duplicated."
            }
            Code::UnfencedOffsets => {
                "Offsets are sent without a member id, so a rebalance can process records twice."
            }
            Code::OffsetBeyondEnd => {
                "A committed offset is beyond the end of its partition, so a restart skips or repeats records."
            }
            Code::UncommittedPartition => {
                "A partition is read but never committed, so each restart may process its records again."
            }
            Code::RefusedCommit => {
                "A transaction failed after a recovery or a crash of several nodes, so its input must be processed again."
            }
            Code::PoisonRecord => {
                "A consumer keeps starting at the same record, so it may be crashing there."
            }
            Code::OutboxStopped => "An outbox has stopped, so its rows are not published.",
            Code::OutboxRecovered => {
                "An outbox has recovered from its table, so some records may not be in commit order."
            }
            Code::OutboxRowsDeleted => {
                "Something else deletes from an outbox table, so a lost slot would lose rows."
            }
            Code::OutboxUnlimitedWal => {
                "An outbox's slot can fill the database's disk while the relay is down."
            }
            Code::OutboxIgnoredChange => "An outbox has ignored a change in its database.",
            Code::OutboxCleanupFails => {
                "An outbox cannot delete its published rows, and will stop when their ids fill its memory."
            }
            Code::OutboxUnpublishedRows => {
                "An outbox table has rows that were skipped, or that never reached the slot."
            }
            Code::OutboxUnprotected => {
                "If the slot of an outbox is lost, the outbox will stop, or may lose or reorder rows."
            }
            Code::OutboxStaleSlot => {
                "A former primary still has the slot of an outbox, which fills its disk."
            }
            Code::OutboxInputWithheld => {
                "Consumers get no records of a topic, because the positions in ottla.offsets may not match it."
            }
        }
    }
}

/// How certain a finding is.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
#[non_exhaustive]
pub enum Severity {
    /// A correct application can look the same.
    Note,
    /// The application is almost certainly wrong.
    Warning,
}

impl Severity {
    /// `note` or `warning`.
    pub fn name(self) -> &'static str {
        match self {
            Severity::Note => "note",
            Severity::Warning => "warning",
        }
    }
}

/// A client that is involved in a finding.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Client {
    /// Its `client.id`.
    pub client_id: String,
    /// Its IP address.
    pub host: String,
    /// The name and the version of its library, if it has sent them.
    pub library: Option<String>,
}

/// Offsets of one partition.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct OffsetRange {
    /// None if the group's earlier position is not known.
    pub first: Option<i64>,
    /// Inclusive.
    pub last: i64,
}

/// A mistake of an application, with the evidence of its latest occurrence.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Finding {
    /// The kind of mistake.
    pub code: Code,
    /// How certain it is.
    pub severity: Severity,
    /// The mistake and its harm, in one sentence.
    pub summary: String,
    /// The consumer group, if one is involved.
    pub group: Option<String>,
    /// The transactional id, if one is involved.
    pub transactional_id: Option<String>,
    /// The topic of the evidence.
    pub topic: Option<String>,
    /// The partition of the evidence.
    pub partition: Option<i32>,
    /// The records that are affected.
    pub offsets: Option<OffsetRange>,
    /// The client that made the mistake comes first.
    pub clients: Vec<Client>,
    /// What was observed.
    pub evidence: String,
    /// What to change, in the terms of the client's library.
    pub fix: String,
    /// How often it was observed.
    pub count: u64,
    /// In milliseconds since the Unix epoch.
    pub first_seen_ms: i64,
    /// In milliseconds since the Unix epoch.
    pub last_seen_ms: i64,
}

impl Finding {
    /// Whether the application is almost certainly wrong.
    pub fn is_warning(&self) -> bool {
        self.severity == Severity::Warning
    }

    /// The finding for a terminal. Names are quoted, so no line contains a control character.
    pub fn lines(&self) -> Vec<String> {
        let mut lines = vec![format!("{}: {}: {}", self.severity.name(), self.code.name(), self.summary)];
        let mut add = |label: &str, text: String| lines.push(format!("  {label:<17} {text}"));
        let names =
            [("group", &self.group), ("transactional id", &self.transactional_id), ("topic", &self.topic)];
        for (label, name) in names {
            name.iter().for_each(|name| add(label, format!("{name:?}")));
        }
        for client in &self.clients {
            add("client", client.to_string());
        }
        add("evidence", self.evidence.clone());
        add("fix", self.fix.clone());
        if self.count > 1 {
            add("seen", format!("{} times", self.count));
        }
        lines
    }
}

impl Display for Client {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:?} at {}", self.client_id, self.host)?;
        self.library.as_ref().map_or(Ok(()), |library| write!(f, " ({})", library.escape_debug()))
    }
}

impl Display for Finding {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.lines().join("\n"))
    }
}
