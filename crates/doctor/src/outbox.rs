//! The findings about outboxes. Their relays observe them, so no rule of this crate does.

use crate::advice;
use crate::finding::{Code, Finding, Severity};

/// A finding about the outbox that publishes with this transactional id, seen at `now`.
pub fn outbox_finding(code: Code, transactional_id: String, evidence: String, now: i64) -> Finding {
    let is_note = matches!(code, Code::OutboxRecovered | Code::OutboxUnlimitedWal | Code::OutboxUnprotected);
    Finding {
        code,
        severity: if is_note { Severity::Note } else { Severity::Warning },
        summary: code.summary().to_owned(),
        group: None,
        transactional_id: Some(transactional_id),
        topic: None,
        partition: None,
        offsets: None,
        clients: Vec::new(),
        evidence,
        fix: advice::fix(code, None),
        count: 1,
        first_seen_ms: now,
        last_seen_ms: now,
    }
}
