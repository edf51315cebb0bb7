//! What a rule has observed, and its wording as a finding.

use crate::advice;
use crate::event::{InputPosition, Partition, TopicKey};
use crate::finding::{Client, Code, Finding, OffsetRange, Severity};
use std::sync::Arc;

/// Gives the name of a topic; none if it is deleted.
pub type TopicNames<'a> = &'a dyn Fn(TopicKey) -> Option<Arc<str>>;

/// One occurrence of a mistake.
#[derive(Clone, Debug)]
pub struct Symptom {
    pub(crate) evidence: Evidence,
    pub(crate) group: Option<Arc<str>>,
    pub(crate) transactional_id: Option<Arc<str>>,
    pub(crate) partition: Option<Partition>,
    pub(crate) clients: Vec<Client>,
}

#[derive(Clone, Copy, Debug)]
pub(crate) enum Evidence {
    PlainCommit { from: Option<i64>, to: i64, moment: CommitMoment },
    LastRecordCommits { offset: i64, times: u32 },
    SkippedRecords { from: Option<i64>, aborted_end: i64, committed: i64 },
    AbortedRecords { first: i64, marker: i64 },
    FencedProducers { count: usize, within_ms: i64 },
    NewIds { count: u32 },
    LateRequest { timeout_ms: i64, age_ms: i64, cause: DelayCause },
    StepWaits { percent: i64, within_ms: i64 },
    RepeatedLastRecord { offset: i64 },
    RepeatedInput { from: Option<i64>, to: i64 },
    UnfencedHandover,
    BeyondEnd { offset: i64, end: i64, is_certain: bool },
    NeverCommitted { first: i64, others: u64, is_repeated: bool },
    RefusedCommit { is_rewound: bool },
    RepeatedStarts { offset: i64, attempts: u32, others: usize },
    PassedStart,
}

/// Why a transaction has timed out.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum DelayCause {
    Application,
    Broker,
    /// It has happened once, and the application showed no sign of life meanwhile.
    Unclear,
}

/// When a consumer's non-transactional commit happened, relative to its transactions.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum CommitMoment {
    /// After a commit or a rewind. An application may do that for records that have no output.
    BetweenTransactions,
    DuringTransaction,
    AfterAbort,
    /// Before the transaction that processed the same records.
    BeforeTransaction,
}

impl Symptom {
    pub(crate) fn code(&self) -> Code {
        match self.evidence {
            Evidence::PlainCommit { .. } => Code::AutoCommit,
            Evidence::LastRecordCommits { .. } | Evidence::RepeatedLastRecord { .. } => Code::OffsetOffByOne,
            Evidence::SkippedRecords { .. } => Code::NoRewind,
            Evidence::AbortedRecords { .. } => Code::ReadUncommitted,
            Evidence::FencedProducers { .. } => Code::SharedTransactionalId,
            Evidence::NewIds { .. } => Code::TransactionalIdPerTransaction,
            Evidence::LateRequest { .. } => Code::TransactionTimeout,
            Evidence::StepWaits { .. } => Code::SlowTransactionSteps,
            Evidence::RepeatedInput { .. } => Code::DuplicateProcessing,
            Evidence::UnfencedHandover => Code::UnfencedOffsets,
            Evidence::RepeatedStarts { .. } | Evidence::PassedStart => Code::PoisonRecord,
            Evidence::BeyondEnd { .. } => Code::OffsetBeyondEnd,
            Evidence::NeverCommitted { .. } => Code::UncommittedPartition,
            Evidence::RefusedCommit { .. } => Code::RefusedCommit,
        }
    }

    pub(crate) fn severity(&self) -> Severity {
        match self.evidence {
            Evidence::PlainCommit { moment: CommitMoment::BetweenTransactions, .. }
            | Evidence::LastRecordCommits { .. }
            | Evidence::NewIds { .. }
            | Evidence::UnfencedHandover
            | Evidence::BeyondEnd { is_certain: false, .. }
            | Evidence::NeverCommitted { .. }
            | Evidence::SkippedRecords { .. }
            | Evidence::AbortedRecords { .. }
            | Evidence::StepWaits { .. }
            | Evidence::RefusedCommit { is_rewound: true }
            | Evidence::RepeatedStarts { .. }
            | Evidence::PassedStart
            | Evidence::LateRequest { cause: DelayCause::Broker | DelayCause::Unclear, .. } => Severity::Note,
            Evidence::PlainCommit { .. }
            | Evidence::RepeatedLastRecord { .. }
            | Evidence::RepeatedInput { .. }
            | Evidence::BeyondEnd { .. }
            | Evidence::FencedProducers { .. }
            | Evidence::RefusedCommit { .. }
            | Evidence::LateRequest { .. } => Severity::Warning,
        }
    }

    /// Whether it is no further occurrence, but shows that the earlier ones did no harm.
    pub(crate) fn is_all_clear(&self) -> bool {
        matches!(self.evidence, Evidence::RefusedCommit { is_rewound: true })
    }

    /// Whether it is no occurrence, but shows that the condition has ended.
    pub(crate) fn withdraws_finding(&self) -> bool {
        matches!(self.evidence, Evidence::PassedStart)
    }

    /// The text mentions only the resources in the finding's fields, so it is safe for any user who may see those.
    pub(crate) fn to_finding(&self, now: i64, topic: Option<&str>) -> Finding {
        let code = self.code();
        let partition = self.partition.map(|partition| partition.index);
        let place = format!("{}-{}", topic.unwrap_or_default().escape_debug(), partition.unwrap_or_default());
        let mut fix = advice::fix(code, self.clients.first());
        if let (Evidence::RepeatedStarts { offset, .. }, Some(group), Some(topic), Some(partition)) =
            (self.evidence, &self.group, topic, partition)
        {
            fix += &advice::skip(group, topic, partition, offset);
        }
        Finding {
            code,
            severity: self.severity(),
            summary: code.summary().to_owned(),
            group: self.group.as_deref().map(str::to_owned),
            transactional_id: self.transactional_id.as_deref().map(str::to_owned),
            topic: topic.map(str::to_owned),
            partition,
            offsets: self.evidence.offsets(),
            clients: self.clients.clone(),
            evidence: self.evidence.describe(&place),
            fix,
            count: 1,
            first_seen_ms: now,
            last_seen_ms: now,
        }
    }
}

impl Evidence {
    pub(crate) fn beyond_end(offset: i64, position: InputPosition) -> Option<Evidence> {
        let InputPosition::BeyondEnd { end, is_certain } = position else { return None };
        Some(Evidence::BeyondEnd { offset, end, is_certain })
    }

    fn offsets(self) -> Option<OffsetRange> {
        let before = |first, end: i64| Some(OffsetRange { first, last: end.saturating_sub(1) });
        match self {
            Evidence::PlainCommit { from, to, .. } | Evidence::RepeatedInput { from, to } => before(from, to),
            Evidence::BeyondEnd { offset, end, .. } => before(Some(end), offset),
            Evidence::LastRecordCommits { offset, .. }
            | Evidence::RepeatedLastRecord { offset }
            | Evidence::RepeatedStarts { offset, .. } => {
                Some(OffsetRange { first: Some(offset), last: offset })
            }
            Evidence::SkippedRecords { from, aborted_end, .. } => before(from, aborted_end),
            Evidence::AbortedRecords { first, marker } => before(Some(first), marker),
            Evidence::FencedProducers { .. }
            | Evidence::NewIds { .. }
            | Evidence::LateRequest { .. }
            | Evidence::UnfencedHandover
            | Evidence::NeverCommitted { .. }
            | Evidence::RefusedCommit { .. }
            | Evidence::PassedStart
            | Evidence::StepWaits { .. } => None,
        }
    }

    fn describe(self, place: &str) -> String {
        let records = match self.offsets() {
            Some(OffsetRange { first: Some(first), last }) if first == last => {
                format!("offset {last} of {place}")
            }
            Some(OffsetRange { first: Some(first), last }) => format!("offsets {first} to {last} of {place}"),
            Some(OffsetRange { first: None, last }) => format!("offsets up to {last} of {place}"),
            None => String::new(),
        };
        match self {
            Evidence::PlainCommit { moment, .. } => {
                let moment = match moment {
                    CommitMoment::BetweenTransactions => {
                        "between two transactions. That is harmless only if those records produce no output"
                    }
                    CommitMoment::DuringTransaction => "while its transaction was still open",
                    CommitMoment::AfterAbort => "after its transaction had been aborted",
                    CommitMoment::BeforeTransaction => "before the transaction that processed those records",
                };
                format!("The consumer itself marked {records} as consumed {moment}.")
            }
            Evidence::LastRecordCommits { times, .. } => format!(
                "{times} transactions in a row committed the offset of the last record, most recently {records}. \
                 The group will read that record again, which is right if it has not been processed yet."
            ),
            Evidence::RepeatedLastRecord { .. } => format!(
                "A transaction committed {records}, which was the last record. After a restart or rebalance, the \
                 next one wrote output and committed the same offset."
            ),
            Evidence::RepeatedInput { .. } => format!(
                "This transaction wrote output for {records}, after a transaction with another id had committed them."
            ),
            Evidence::RefusedCommit { is_rewound } => format!(
                "A recovery, or the loss of the leader and its witness, may have lost steps of this producer, so its \
                 next transaction failed. {}",
                if is_rewound {
                    "The consumer then returned to the input of that transaction."
                } else {
                    "This node has not seen the consumer return to the input of that transaction."
                }
            ),
            Evidence::RepeatedStarts { attempts, others, .. } => format!(
                "{attempts} times in a row, the group fetched from {records} and then started there again.{}",
                match others {
                    0 => String::new(),
                    _ => format!(
                        " The cause may also be in its other partitions, of which {others} did the same."
                    ),
                }
            ),
            Evidence::PassedStart => format!("The group has committed another offset of {place}."),
            Evidence::UnfencedHandover => format!(
                "{place} passed to another transactional id. Its offsets carry no member id, so the broker would \
                 still accept a transaction of the former owner."
            ),
            Evidence::BeyondEnd { offset, end, .. } => {
                format!("The group committed offset {offset}, but {place} was last seen to end at {end}.")
            }
            Evidence::NeverCommitted { first, others, is_repeated } => format!(
                "The group fetched {place} from offset {first}. Of its transactions since then, {others} in all, \
                 none carried an offset for that partition.{}",
                if is_repeated {
                    " After a restart or rebalance, it fetched the same records again."
                } else {
                    ""
                }
            ),
            Evidence::SkippedRecords { committed, .. } => format!(
                "The transaction that consumed {records} was aborted. The consumer did not fetch those records \
                 again, and the next transaction committed offset {committed}."
            ),
            Evidence::AbortedRecords { .. } => {
                format!(
                    "The consumer fetched with read_uncommitted, and there are aborted records within \
                     {records}."
                )
            }
            Evidence::FencedProducers { count, within_ms } => format!(
                "Within {} s, {count} producers were still sending after a newer one had taken over this id.",
                within_ms / 1000 + 1
            ),
            Evidence::NewIds { count } => format!(
                "The last {count} transactions that consumed {place} each had a new transactional id. After \
                 a crash, no new producer takes over the id to abort the open transaction."
            ),
            Evidence::StepWaits { percent, within_ms } => format!(
                "For {percent} % of the last {} s, records or offsets of this producer were waiting for the log.",
                within_ms / 1000
            ),
            Evidence::LateRequest { timeout_ms, age_ms, cause } => format!(
                "The transaction exceeded its timeout of {timeout_ms} ms. The producer tried to continue it \
                 {age_ms} ms after this node first saw it.{}",
                match cause {
                    DelayCause::Application => "",
                    DelayCause::Broker => " A slow or restarting broker may have caused the delay.",
                    DelayCause::Unclear => " The process may have been paused or disconnected.",
                }
            ),
        }
    }
}
