//! Tells the operator what a relay is doing: in its status, the log and findings.

use super::halt::{Halt, Refusal};
use crate::context::Context;
use crate::context::outboxes::{Lag, LiveStatus};
use ottla_core::transactions::outbox_transactional_id;
use ottla_doctor::{Code, outbox_finding};
use ottla_outbox::status::{State, Status};
use ottla_outbox::{Origin, SlotReport};
use ottla_sync::Mutex;
use ottla_types::Millis;
use ottla_types::record::Lsn;
use std::sync::Arc;

const TARGET: &str = "ottla::outbox";
/// A status must fit into a string of Kafka's protocol, even if every character is escaped.
const MAX_REASON_BYTES: usize = 2000;

#[derive(Clone)]
pub(super) struct Reporter {
    pub(super) ctx: Arc<Context>,
    pub(super) name: String,
    live: Arc<Mutex<LiveStatus>>,
}

impl Reporter {
    pub(super) fn new(ctx: Arc<Context>, name: String, live: Arc<Mutex<LiveStatus>>) -> Reporter {
        Reporter { ctx, name, live }
    }

    pub(super) fn update<T>(&self, change: impl FnOnce(&mut Status) -> T) -> T {
        change(&mut self.live.lock().status)
    }

    pub(super) fn is_streaming(&self) -> bool {
        self.update(|status| status.state == State::Streaming)
    }

    pub(super) fn lag(&self, change: impl FnOnce(&mut Lag)) {
        change(&mut self.live.lock().lag);
    }

    /// Call this when an attempt ends.
    pub(super) fn interrupted(&self) {
        let now = self.ctx.host.live().now();
        self.lag(|lag| lag.interrupt(now));
    }

    /// Notes the oldest transaction that is waiting, if any.
    pub(super) fn behind(&self, oldest: Option<Origin>) {
        self.lag(|lag| lag.oldest_arrived = oldest.map(|origin| Millis(origin.commit_micros / 1000)));
    }

    /// `handled` is the point up to which nothing is left to publish.
    pub(super) fn slot(&self, report: &SlotReport, handled: Option<Lsn>) {
        self.update(|status| {
            status.retained_wal_bytes = report.slot.map(|slot| slot.retained_bytes);
            status.lag_bytes = handled.map(|handled| report.wal_end.0.saturating_sub(handled.0));
        });
        let evidence = report.is_wal_unlimited.then(|| "max_slot_wal_keep_size is -1.".to_owned());
        self.show(Code::OutboxUnlimitedWal, evidence);
    }

    pub(super) fn halted(&self, halt: &Halt) {
        match halt {
            Halt::Pause(state, why) => self.enter(*state, Some(why.clone())),
            Halt::Refused(refusal) => self.blocked(refusal),
            Halt::HostGone => {}
        }
    }

    pub(super) fn blocked(&self, refusal: &Refusal) {
        let advice = match refusal.origin {
            Some(_) => format!("run `ottla outbox skip {}` to leave out its transaction", self.name),
            None => "correct or delete the row in the table".to_owned(),
        };
        self.update(|status| status.blocking_transaction = refusal.origin.map(|origin| origin.xid));
        self.enter(State::Blocked, Some(format!("{refusal}. Fix the cause, or {advice}")));
    }

    pub(super) fn enter(&self, state: State, reason: Option<String>) {
        let reason = reason.as_deref().map(printable);
        let is_news = self.update(|status| {
            let is_news = status.state != state || status.reason != reason;
            status.state = state;
            status.reason.clone_from(&reason);
            status.blocking_transaction.take_if(|_| state != State::Blocked);
            is_news
        });
        if state == State::Deleted || self.update(|status| status.is_held) {
            self.lag(|lag| *lag = Lag::default());
        }
        match &reason {
            _ if !is_news => {}
            Some(reason) => {
                tracing::warn!(target: TARGET, outbox = self.name, reason, "the outbox is {}", state.name())
            }
            None => tracing::info!(target: TARGET, outbox = self.name, "the outbox is {}", state.name()),
        }
        let reason = reason.filter(|_| state.needs_operator());
        self.show(Code::OutboxStopped, reason.map(|reason| format!("The relay says: {reason}.")));
    }

    /// The refusal of a deletion that cannot drop the slot.
    pub(super) fn advise_to_keep_slot(&self, halt: &Halt) -> String {
        format!(
            "{halt}. To delete the outbox without dropping its slot, run `ottla outbox delete {} --keep-slot`",
            self.name
        )
    }

    /// Ends the findings of lasting conditions. A new relay raises those that still hold.
    pub(super) fn resolve_findings(&self) {
        let codes = [
            Code::OutboxStopped,
            Code::OutboxUnlimitedWal,
            Code::OutboxCleanupFails,
            Code::OutboxUnpublishedRows,
            Code::OutboxUnprotected,
            Code::OutboxStaleSlot,
            Code::OutboxInputWithheld,
        ];
        codes.into_iter().for_each(|code| self.show(code, None));
    }

    pub(super) fn find(&self, code: Code, evidence: String) {
        let live = self.ctx.host.live();
        let transactional_id = outbox_transactional_id(&self.name);
        live.doctor.raise(outbox_finding(code, transactional_id, printable(&evidence), live.now().0));
    }

    /// Raises the finding of a lasting condition, or ends it if there is no evidence.
    pub(super) fn show(&self, code: Code, evidence: Option<String>) {
        match evidence {
            Some(evidence) => self.find(code, evidence),
            None => self.ctx.host.live().doctor.resolve(code, &outbox_transactional_id(&self.name)),
        }
    }
}

/// Reasons quote rows and the server's messages.
fn printable(reason: &str) -> String {
    reason[..reason.floor_char_boundary(MAX_REASON_BYTES)].replace(char::is_control, " ")
}
