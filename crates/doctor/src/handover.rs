//! The rules about an input partition that passes from one producer to another.
//!
//! A consumer that takes over a partition fetches its committed offset, and can advance from there only by reading. If
//! two producers commit the same higher offset, both have therefore processed the records before it.

use crate::event::InputPosition;
use crate::producer::Owner;
use crate::story::Transaction;
use crate::symptom::Evidence;
use std::sync::Arc;

/// The properties of a committed transaction that the rules need.
#[derive(Clone, Copy)]
pub(crate) struct Commit<'a> {
    pub(crate) now: i64,
    pub(crate) transactional_id: &'a Arc<str>,
    pub(crate) transaction: &'a Transaction,
    pub(crate) owner: &'a Owner,
    /// It moves at least one of its input partitions forward.
    pub(crate) advances: bool,
}

#[derive(Debug)]
pub(crate) struct Handover {
    /// When a consumer last asked for the position, or else when the partition was first seen.
    pub(crate) requested_at: i64,
    /// The committed offset at that time, if known.
    start: Option<i64>,
    last_advance: Option<Advance>,
}

/// The last transaction with output that has moved the committed offset forward.
#[derive(Debug)]
struct Advance {
    transactional_id: Arc<str>,
    at: i64,
    offset: i64,
    /// It stopped at the last record, and its producer had never committed the end of a partition.
    is_at_last_record: bool,
}

impl Handover {
    pub(crate) fn new(now: i64) -> Handover {
        Handover { requested_at: now, start: None, last_advance: None }
    }

    pub(crate) fn request_position(&mut self, now: i64, committed: Option<i64>) {
        self.requested_at = now;
        self.start = committed;
    }

    /// Call this when the offset is set outside a transaction, after which reprocessing may be intentional.
    pub(crate) fn reset(&mut self) {
        self.last_advance = None;
    }

    /// `has_member` says whether the offset came with a member id, by which the broker fences former owners.
    pub(crate) fn judge(&self, commit: Commit<'_>, offset: i64, has_member: bool) -> Option<Evidence> {
        let earlier = self.last_advance.as_ref().filter(|_| commit.transaction.has_output())?;
        let has_restarted = self.start == Some(earlier.offset) && commit.owner.committed_at <= earlier.at;
        if has_restarted && earlier.is_at_last_record && offset == earlier.offset && !commit.advances {
            return Some(Evidence::RepeatedLastRecord { offset });
        }
        // Pooled producers share one consumer, which fetches its position only once, so that is not a handover.
        if has_member
            || self.requested_at < commit.owner.committed_at
            || earlier.transactional_id == *commit.transactional_id
        {
            return None;
        }
        let is_repeated = self.start < Some(offset) && offset <= earlier.offset;
        // Otherwise, the offset may be just the position of a partition without new records.
        let is_processed = !commit.advances || earlier.at > commit.transaction.began;
        Some(if is_repeated && is_processed {
            Evidence::RepeatedInput { from: self.start, to: offset }
        } else {
            Evidence::UnfencedHandover
        })
    }

    pub(crate) fn advance(&mut self, commit: Commit<'_>, offset: i64, position: InputPosition) {
        self.last_advance = commit.transaction.has_output().then(|| Advance {
            transactional_id: Arc::clone(commit.transactional_id),
            at: commit.now,
            offset,
            is_at_last_record: matches!(position, InputPosition::AtLastRecord { .. }),
        });
    }
}
