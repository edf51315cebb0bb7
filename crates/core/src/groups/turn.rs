//! The surroundings of one event of a group.

use super::command::{JoinError, JoinGroupReply, JoinRefusal, SyncGroupReply};
use crate::catalog::Catalog;
use crate::effect::{Effects, Ticket};
use crate::refusal::Rejection;
use ottla_types::Millis;
use ottla_types::record::LogRecord;

/// The broker's bounds for groups.
#[derive(Clone, Copy, Debug)]
pub(super) struct Rules {
    pub(super) initial_delay: Millis,
    pub(super) min_session: Millis,
    pub(super) max_session: Millis,
    pub(super) max_size: usize,
}

/// What an event needs next to the group: the time, the rules, the topics, and where its effects go.
pub(super) struct Turn<'a> {
    /// Steady time, for timers.
    pub(super) now: Millis,
    /// Wall time, for records.
    pub(super) wall: Millis,
    pub(super) rules: Rules,
    /// For kinds of groups whose assignor runs in the broker.
    pub(super) catalog: &'a Catalog,
    pub(super) out: &'a mut Effects,
}

impl Turn<'_> {
    pub(super) fn reply_join(&mut self, ticket: Ticket<JoinGroupReply>, reply: JoinGroupReply) {
        self.out.reply(ticket, reply);
    }

    pub(super) fn refuse_join(
        &mut self,
        ticket: Ticket<JoinGroupReply>,
        member_id: &str,
        error: impl Into<Rejection<JoinError>>,
    ) {
        let refusal = JoinRefusal { member_id: member_id.to_owned(), error: error.into() };
        self.reply_join(ticket, Err(refusal));
    }

    pub(super) fn reply_sync(&mut self, ticket: Ticket<SyncGroupReply>, reply: SyncGroupReply) {
        self.out.reply(ticket, reply);
    }
}

/// What a group has decided about a request. It takes effect if the memory limit of all groups allows it.
pub(super) struct Proposal<R> {
    pub(super) reply: R,
    pub(super) record: Option<LogRecord>,
    /// By how many bytes the group grows.
    pub(super) added_bytes: usize,
}

impl<R> Proposal<R> {
    /// A proposal that needs no memory.
    pub(super) fn of(reply: R, record: Option<LogRecord>) -> Proposal<R> {
        Proposal { reply, record, added_bytes: 0 }
    }
}
