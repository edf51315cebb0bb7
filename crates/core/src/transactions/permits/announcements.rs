//! At transaction version 1, replicas can remember that a transaction has begun, in place of the log (T-306, T-307).
//!
//! Each announcement gives the new transaction a tag, and its commit stores that tag in the permit. If a crash leaves
//! the log ending with that commit, the id is *in doubt* until a node recalls the last announcement that it has heard.

use super::{Permits, change};
use crate::effect::Effects;
use crate::transactions::{Announcement, Transaction, TransactionClaim, Transactions};
use ottla_types::record::{Permit, TransactionStatus};

#[derive(Clone, Copy, Debug)]
pub(super) struct Announced {
    pub(super) tag: u64,
    /// True if no replica still believes that the previous transaction is the latest.
    pub(super) is_complete: bool,
}

fn tag_of(permit: Permit) -> Option<u64> {
    if let Permit::Announced(tag) = permit { Some(tag) } else { None }
}

impl Permits {
    /// Whether a commit request is ambiguous: it could retry the last commit in the log, or belong to a transaction
    /// that was lost entirely.
    pub(in crate::transactions) fn is_in_doubt(&self, transaction: &Transaction) -> bool {
        let holder = self.holders.get(&transaction.state.transactional_id);
        holder.is_some_and(|holder| !holder.is_own && tag_of(holder.permit).is_some())
            && transaction.state.status == TransactionStatus::CompleteCommit
    }

    /// Call this for a request which shows that the producer is no longer waiting for its last commit.
    pub(in crate::transactions) fn revoke_if_in_doubt(&self, transaction: &Transaction, out: &mut Effects) {
        if self.is_in_doubt(transaction) {
            out.append(change(&transaction.state.transactional_id, Permit::Revoked));
        }
    }
}

impl Transactions {
    /// What to announce before a step, if it would begin a transaction. `tag` is a random number.
    pub fn announcement_for(&self, claim: &TransactionClaim, tag: u64) -> Option<Announcement> {
        let id = &claim.transactional_id;
        let is_owner = self.table.get(id)?.is_current(claim.producer_id, claim.producer_epoch);
        (is_owner && self.awaits_announcement(id)).then(|| Announcement {
            transactional_id: id.clone(),
            previous: tag_of(self.permit(id)),
            tag,
        })
    }

    fn awaits_announcement(&self, transactional_id: &str) -> bool {
        let Some(holder) = self.permits.holders.get(transactional_id) else { return false };
        let is_idle = self.table.get(transactional_id).is_some_and(|known| !known.is_ongoing());
        let is_durable = holder.needed.0 < self.permits.durable;
        holder.is_own
            && holder.permit != Permit::AllSteps
            && holder.announced.is_none()
            && is_idle
            && is_durable
    }

    pub(in crate::transactions) fn note_announced(&mut self, announcement: &Announcement, is_complete: bool) {
        let Announcement { transactional_id, previous, tag } = announcement;
        // Another request of the producer may have overtaken the one that waited for the replicas.
        if self.awaits_announcement(transactional_id)
            && let Some(holder) = self.permits.holders.get_mut(transactional_id)
            && tag_of(holder.permit) == *previous
        {
            holder.announced = Some(Announced { tag: *tag, is_complete: is_complete && previous.is_some() });
        }
    }

    pub(in crate::transactions) fn resolve_doubt(&self, recalled: &Announcement, out: &mut Effects) {
        let id = &recalled.transactional_id;
        if !self.table.get(id).is_some_and(|known| self.permits.is_in_doubt(known)) {
            return;
        }
        let committed = tag_of(self.permit(id));
        if committed == Some(recalled.tag) {
            out.append(change(id, Permit::None));
        } else if committed == recalled.previous {
            out.append(change(id, Permit::Revoked));
        }
    }
}
