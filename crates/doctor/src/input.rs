//! One partition that one group consumes in transactions. It has the rules about committed offsets.

use crate::event::{InputPosition, TransactionalRequest};
use crate::finding::Client;
use crate::handover::{Commit, Handover};
use crate::producer::Owner;
use crate::symptom::{CommitMoment, Evidence};
use std::net::IpAddr;
use std::sync::Arc;

/// How many consecutive commits must point at the last record, and the minimum total weight of their evidence.
///
/// A correct consumer under load is often one record behind, so a commit gets a high weight only if a correct consumer
/// would be unlikely to make it.
const LAST_RECORD_COMMITS: u32 = 3;
const LAST_RECORD_WEIGHT: u32 = 10;
/// A new producer commits the offset that its consumer has started at.
const WEIGHT_OF_NO_PROGRESS: u32 = 10;
/// The consumer has processed all records of a batch but the last.
const WEIGHT_OF_SPLIT_BATCH: u32 = 4;
/// The consumer processes one record at a time, and exactly one has arrived meanwhile.
const WEIGHT_OF_SINGLE_STEP: u32 = 1;

/// The transactions in a row that must each have a new transactional id.
const NEW_IDS: u32 = 10;
/// The longest pause within such a series. It is shorter without a member id, because consecutive batch jobs then show
/// the same pattern.
const NEW_ID_PAUSE_MS: i64 = 600_000;
const NEW_ID_PAUSE_WITHOUT_MEMBER_MS: i64 = 5_000;

#[derive(Debug)]
pub(crate) struct Input {
    pub(crate) group: Arc<str>,
    /// The transactional id, member and host that last sent an offset.
    pub(crate) transactional_id: Arc<str>,
    member: Box<str>,
    host: IpAddr,
    /// None until a commit is observed.
    pub(crate) committed: Option<i64>,
    pub(crate) committed_at: i64,
    /// The offset sent by the last transaction, regardless of its outcome.
    sent: i64,
    is_aborted: bool,
    /// A consumer has fetched from before `sent` since it was sent.
    is_refetched: bool,
    /// The end of the records whose transaction was aborted, until they are fetched again.
    unread_end: Option<i64>,
    /// The consumer's host has fetched from this node since the last abort, so a rewind would have been seen.
    pub(crate) sees_fetches: bool,
    /// The consumer's last non-transactional commit, if no transaction has followed it.
    plain_commit: Option<Box<PlainCommit>>,
    last_record_commits: u32,
    last_record_weight: u32,
    new_ids: u32,
    /// The observer's count of aborts when a consumer last fetched from the committed offset or before it.
    rewound_after_aborts: u64,
    pub(crate) handover: Handover,
}

#[derive(Debug)]
struct PlainCommit {
    from: Option<i64>,
    client: Client,
}

impl Input {
    pub(crate) fn new(request: &TransactionalRequest<'_>, group: &str) -> Input {
        Input {
            group: group.into(),
            transactional_id: request.transactional_id.into(),
            member: Box::default(),
            host: request.sender.address.ip(),
            committed: None,
            committed_at: i64::MIN,
            sent: 0,
            is_aborted: false,
            is_refetched: false,
            unread_end: None,
            sees_fetches: false,
            plain_commit: None,
            last_record_commits: 0,
            last_record_weight: 0,
            new_ids: 0,
            rewound_after_aborts: 0,
            handover: Handover::new(request.now),
        }
    }

    /// Whether the last offset was sent by this id for this member.
    pub(crate) fn is_of(&self, transactional_id: &str, member: &str) -> bool {
        *self.transactional_id == *transactional_id && *self.member == *member
    }

    /// Records an offset sent in a transaction. If the consumer has already committed it outside the transaction,
    /// returns the evidence and that consumer.
    pub(crate) fn send(
        &mut self,
        request: &TransactionalRequest<'_>,
        member: &str,
        offset: i64,
    ) -> Option<(Evidence, Client)> {
        if *self.member != *member {
            // Another consumer starts at the committed offset, whatever the previous one has done.
            self.member = member.into();
            self.unread_end = None;
            self.plain_commit = None;
            self.new_ids = 0;
        }
        if *self.transactional_id != *request.transactional_id {
            self.transactional_id = request.transactional_id.into();
        }
        self.host = request.sender.address.ip();
        self.sent = offset;
        self.is_aborted = false;
        self.is_refetched = false;
        let PlainCommit { from, client } = *self.plain_commit.take()?;
        // A repeated offset may just be the position of a partition that has no new records.
        let to = self.committed.filter(|to| offset < *to || (offset == *to && from.is_some()))?;
        let evidence = Evidence::PlainCommit { from, to, moment: CommitMoment::BeforeTransaction };
        (Some(offset) > from).then_some((evidence, client))
    }

    pub(crate) fn fetch(&mut self, host: IpAddr, offset: i64, aborts: u64) {
        if Some(offset) <= self.committed {
            self.rewound_after_aborts = aborts;
        }
        self.sees_fetches |= host == self.host;
        self.is_refetched |= offset < self.sent;
        self.unread_end.take_if(|end| offset < *end);
    }

    /// Whether the records of the abort with this number were fetched again.
    pub(crate) fn is_rewound_after(&self, abort: u64) -> bool {
        (self.is_aborted && self.is_refetched) || (1..=self.rewound_after_aborts).contains(&abort)
    }

    pub(crate) fn abort(&mut self) {
        self.is_aborted = true;
        self.sees_fetches = false;
        if !self.is_refetched && Some(self.sent) > self.committed {
            self.unread_end = Some(self.sent);
        }
    }

    /// Detects a commit that skips past an aborted transaction's input without it having been fetched again.
    fn judge_rewind(&mut self, offset: i64) -> Option<Evidence> {
        // Committing the same offset again means that the application retried from memory.
        let aborted_end =
            self.unread_end.take().filter(|end| offset > *end && Some(*end) > self.committed)?;
        Some(Evidence::SkippedRecords { from: self.committed, aborted_end, committed: offset })
    }

    /// Whether commits keep pointing at the last record instead of after it.
    fn judge_position(&mut self, offset: i64, position: InputPosition, owner: &Owner) -> Option<Evidence> {
        let InputPosition::AtLastRecord { splits_batch, is_log_start } = position else {
            self.last_record_commits = 0;
            self.last_record_weight = 0;
            return None;
        };
        let is_start = self.committed.map_or(is_log_start, |committed| committed == offset);
        let weight = if is_start && owner.start.is_some() && owner.transactions == 1 {
            WEIGHT_OF_NO_PROGRESS
        } else if self.committed == Some(offset) {
            // A producer may send the positions of all its partitions each time.
            return None;
        } else if splits_batch {
            WEIGHT_OF_SPLIT_BATCH
        } else if self.committed == offset.checked_sub(1) {
            WEIGHT_OF_SINGLE_STEP
        } else {
            0
        };
        self.last_record_commits = self.last_record_commits.saturating_add(1);
        self.last_record_weight = self.last_record_weight.saturating_add(weight);
        (self.last_record_commits >= LAST_RECORD_COMMITS && self.last_record_weight >= LAST_RECORD_WEIGHT)
            .then_some(Evidence::LastRecordCommits { offset, times: self.last_record_commits })
    }

    /// Detects a new transactional id per transaction. Pooled producers do not count, because they start before the
    /// previous transaction commits.
    fn judge_id(&mut self, now: i64, owner: &Owner) -> Option<Evidence> {
        let Some(start) = owner.start.filter(|start| start.is_new_id && owner.transactions == 1) else {
            self.new_ids = 0;
            return None;
        };
        let pause = if self.member.is_empty() { NEW_ID_PAUSE_WITHOUT_MEMBER_MS } else { NEW_ID_PAUSE_MS };
        let continues = start.at >= self.committed_at && now.saturating_sub(self.committed_at) < pause;
        self.new_ids = if continues { self.new_ids.saturating_add(1) } else { 1 };
        (self.new_ids >= NEW_IDS).then_some(Evidence::NewIds { count: self.new_ids })
    }

    /// Applies the rules to a committed offset.
    pub(crate) fn commit(
        &mut self,
        commit: Commit<'_>,
        offset: i64,
        position: InputPosition,
        would_see_rewind: bool,
    ) -> [Option<Evidence>; 5] {
        let evidence = [
            Evidence::beyond_end(offset, position),
            self.judge_rewind(offset).filter(|_| would_see_rewind),
            self.judge_position(offset, position, commit.owner),
            self.judge_id(commit.now, commit.owner),
            self.handover.judge(commit, offset, !self.member.is_empty()),
        ];
        if Some(offset) > self.committed {
            self.handover.advance(commit, offset, position);
        }
        self.committed = Some(offset);
        self.committed_at = commit.now;
        evidence
    }

    /// Whether a commit outside a transaction comes from the consumer whose offsets the transactions carry.
    pub(crate) fn is_own_consumer(&self, member: &str, host: IpAddr, has_open_transaction: bool) -> bool {
        match (self.member.is_empty(), member.is_empty()) {
            (false, _) => *self.member == *member,
            (true, false) => host == self.host,
            // An administrator has no member id either.
            (true, true) => host == self.host && has_open_transaction,
        }
    }

    /// An administrator or another consumer has moved the group.
    pub(crate) fn reset(&mut self, offset: i64) {
        self.committed = Some(offset);
        self.handover.reset();
        self.unread_end = None;
        self.plain_commit = None;
    }

    /// Records a consumer's commit outside a transaction. `last_transaction` is the state of its producer.
    pub(crate) fn commit_plainly(
        &mut self,
        offset: i64,
        last_transaction: CommitMoment,
        may_have_rewound: bool,
        client: impl FnOnce() -> Client,
    ) -> Option<(Evidence, Client)> {
        let from = self.committed;
        if from == Some(offset) {
            return None;
        }
        let first_of_series = self.plain_commit.as_ref().map_or(from, |earlier| earlier.from);
        self.reset(offset);
        // Without an earlier commit, a lower offset may be the one that the consumer has started at.
        if from.map_or(offset < self.sent, |from| offset < from) {
            return None;
        }
        let client = client();
        self.plain_commit = Some(Box::new(PlainCommit { from: first_of_series, client: client.clone() }));
        let moment = match last_transaction {
            CommitMoment::AfterAbort if may_have_rewound => CommitMoment::BetweenTransactions,
            CommitMoment::BetweenTransactions if self.is_aborted && !may_have_rewound => {
                CommitMoment::AfterAbort
            }
            moment => moment,
        };
        Some((Evidence::PlainCommit { from, to: offset, moment }, client))
    }
}
