//! Permits for early acknowledgements (T-300 to T-307).
//!
//! ```text
//!            a commit with offsets, or a later step
//!     None ─────────────────────────────────────────▶ granted: AllSteps | AfterFirstStep | Announced
//!     ▲  ▲                                              │  │
//!     │  └── quiet; a commit without offsets; ──────────┘  │ another leader finds it, and a step may be lost
//!     │      InitProducerId; a clean stop                  ▼
//!     └───────────────── a new epoch ─────────────────── Revoked
//! ```
//!
//! Withdrawing a permit is always safe: when that record is durable, so is every step before it.
//!
//! At transaction version 1, the commits of consecutive transactions are identical requests. If a whole transaction
//! could be lost, its commit would look like a retry of the previous one. So there the first step waits, either
//! for the log or for [`announcements`].

mod announcements;

use super::{EndTxn, MarkerContext, Transaction, Transactions};
use crate::effect::Effects;
use announcements::Announced;
use ottla_types::record::{Permit, PermitChanged, TransactionState, TransactionStatus};
use ottla_types::{LogPosition, Millis, ProducerEpoch, ProducerId, debug_check};
use std::collections::{BTreeMap, BTreeSet};

/// A permit is withdrawn if it was not used between two sweeps.
const SWEEP_INTERVAL: Millis = Millis(3000);
/// A bound on the size of a step.
const WITHDRAWALS_PER_TICK: usize = 1000;

/// How a step inside a transaction is answered.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Treatment {
    /// Its reply waits for the log.
    Ordinary,
    /// If it succeeds, its reply need not wait.
    Early,
    /// Its transaction can no longer commit, so nothing is stored.
    Discarded,
}

#[derive(Debug, Default)]
pub(super) struct Permits {
    holders: BTreeMap<String, Holder>,
    /// The permit that each id has earned with its last commit under this leader. Volatile.
    earned: BTreeMap<String, Permit>,
    /// Permit holders inherited from an earlier leader that no tick has processed yet. Volatile.
    inherited: BTreeSet<String>,
    /// The position up to which the log is durable. Volatile.
    durable: u64,
    /// Volatile.
    next_sweep: Option<Millis>,
}

/// Only `permit` is durable.
#[derive(Debug)]
struct Holder {
    permit: Permit,
    /// This leader has granted it.
    is_own: bool,
    /// The record that must be durable before replies can be sent early: the permit itself, or a later transaction's
    /// first step if the permit does not cover it.
    needed: LogPosition,
    /// Whether the permit was used since the last sweep.
    is_used: bool,
    /// What was announced to replicas about the transaction that is open or about to begin.
    announced: Option<Announced>,
}

impl Holder {
    fn covers_first_step(&self) -> bool {
        self.permit == Permit::AllSteps || self.announced.is_some_and(|announced| announced.is_complete)
    }
}

fn change(transactional_id: &str, permit: Permit) -> PermitChanged {
    PermitChanged { transactional_id: transactional_id.to_owned(), permit }
}

impl Permits {
    pub(super) fn apply(
        &mut self,
        at: LogPosition,
        PermitChanged { transactional_id, permit }: &PermitChanged,
    ) {
        self.remove(transactional_id);
        if *permit == Permit::None {
            return;
        }
        let is_own = permit.is_granted() && self.earned.contains_key(transactional_id);
        if !is_own {
            self.inherited.insert(transactional_id.clone());
        }
        let holder = Holder { permit: *permit, is_own, needed: at, is_used: true, announced: None };
        self.holders.insert(transactional_id.clone(), holder);
    }

    /// Applies a record that replaces the state of a transactional id.
    pub(super) fn apply_state(&mut self, at: LogPosition, old: &TransactionState, new: &TransactionState) {
        let Some(holder) = self.holders.get_mut(&new.transactional_id) else { return };
        let has_new_epoch = (old.producer_id, old.epoch) != (new.producer_id, new.epoch);
        if new.status != TransactionStatus::Ongoing {
            holder.announced = None;
        }
        if !holder.covers_first_step() {
            holder.needed = at;
        }
        if holder.permit == Permit::Revoked && has_new_epoch {
            self.remove(&new.transactional_id);
        }
    }

    pub(super) fn forget(&mut self, transactional_id: &str) {
        self.remove(transactional_id);
        self.earned.remove(transactional_id);
    }

    fn remove(&mut self, transactional_id: &str) {
        self.holders.remove(transactional_id);
        self.inherited.remove(transactional_id);
    }

    pub(super) fn snapshot_of(&self, transactional_id: &str) -> Option<PermitChanged> {
        Some(change(transactional_id, self.holders.get(transactional_id)?.permit))
    }

    pub(super) fn deadline(&self) -> Option<Millis> {
        if self.inherited.is_empty() { self.next_sweep } else { Some(Millis(0)) }
    }

    /// Whether the current transaction of an id may have lost an acknowledged step (T-302). The answer does not
    /// depend on any record of this leader, so it also holds before the first tick, and while the log is full.
    pub(super) fn may_have_lost_steps(&self, transaction: &Transaction) -> bool {
        let holder = self.holders.get(&transaction.state.transactional_id);
        holder.filter(|holder| !holder.is_own).is_some_and(|holder| match holder.permit {
            Permit::AllSteps | Permit::Revoked => true,
            Permit::Announced(_) => true,
            Permit::AfterFirstStep => transaction.is_ongoing(),
            Permit::None => false,
        })
    }

    /// Revokes or withdraws the permit of an earlier leader. This must precede any other change of the transaction,
    /// which would hide whether it was open at the crash.
    pub(super) fn end_inherited(&self, transaction: &Transaction, out: &mut Effects) {
        if self.is_in_doubt(transaction) {
            return;
        }
        let id = &transaction.state.transactional_id;
        if self.holders.get(id).is_some_and(|holder| !holder.is_own && holder.permit.is_granted()) {
            out.append(change(
                id,
                if self.may_have_lost_steps(transaction) { Permit::Revoked } else { Permit::None },
            ));
        }
    }

    /// Call this before the record of a commit, so that no prefix of the log has the commit under the wrong permit.
    ///
    /// A transaction with offsets can be repeated from its input. One without, such as Flink's, may count as prepared
    /// once its records are acknowledged (T-300).
    pub(super) fn before_commit(&mut self, now: Millis, end: &EndTxn, has_offsets: bool, out: &mut Effects) {
        let id = &end.transactional_id;
        if !(end.wants_early_acks && has_offsets) {
            return self.disqualify(id, out);
        }
        let permit = if end.bump { Permit::AllSteps } else { Permit::AfterFirstStep };
        self.earned.insert(id.clone(), permit);
        let holder = self.holders.get(id);
        let announced = holder.and_then(|holder| holder.announced).filter(|_| !end.bump);
        let permit = announced.map_or(permit, |announced| Permit::Announced(announced.tag));
        if holder.is_none_or(|holder| holder.permit != permit) {
            self.grant(now, id, permit, out);
        }
    }

    fn grant(&mut self, now: Millis, transactional_id: &str, permit: Permit, out: &mut Effects) {
        self.next_sweep.get_or_insert(now.after(SWEEP_INTERVAL));
        out.append(change(transactional_id, permit));
    }

    /// The id gets no early acknowledgements until it earns them again.
    pub(super) fn disqualify(&mut self, transactional_id: &str, out: &mut Effects) {
        self.earned.remove(transactional_id);
        if self.holders.get(transactional_id).is_some_and(|holder| holder.is_own) {
            out.append(change(transactional_id, Permit::None));
        }
    }

    /// Withdraws the permits of idle producers, so that a crash does not affect them (T-304).
    pub(super) fn sweep(&mut self, now: Millis, out: &mut Effects) {
        if self.next_sweep.is_none_or(|due| now < due) {
            return;
        }
        let first = out.count();
        let quiet = self.holders.iter().filter(|(_, holder)| holder.is_own && !holder.is_used);
        quiet.take(WITHDRAWALS_PER_TICK).for_each(|(id, _)| out.append(change(id, Permit::None)));
        if out.count() - first < WITHDRAWALS_PER_TICK {
            self.holders.values_mut().for_each(|holder| holder.is_used = false);
            self.next_sweep =
                self.holders.values().any(|holder| holder.is_own).then(|| now.after(SWEEP_INTERVAL));
        }
    }

    pub(super) fn check_state(&self, table: &BTreeMap<String, Transaction>) {
        for id in self.holders.keys().chain(self.earned.keys()).chain(&self.inherited) {
            debug_check!(table.contains_key(id), "the permit of {id} outlives the id");
        }
    }
}

impl Transactions {
    /// The permit of a transactional id.
    pub fn permit(&self, transactional_id: &str) -> Permit {
        self.permits.holders.get(transactional_id).map_or(Permit::None, |holder| holder.permit)
    }

    /// The ids whose steps may be acknowledged early.
    pub fn permit_holders(&self) -> impl Iterator<Item = &str> {
        self.permits
            .holders
            .iter()
            .filter(|(_, holder)| holder.permit.is_granted())
            .map(|(id, _)| id.as_str())
    }

    /// Whether any id holds or has earned a permit. If not, every step is [`Treatment::Ordinary`].
    pub(crate) fn uses_permits(&self) -> bool {
        !(self.permits.holders.is_empty() && self.permits.earned.is_empty())
    }

    pub(crate) fn durable(&mut self, position: LogPosition) {
        self.permits.durable = position.0;
    }

    /// Call this before a step of this producer. It renews a permit that was withdrawn while the producer was quiet.
    pub(crate) fn treat_step(
        &mut self,
        now: Millis,
        transactional_id: &str,
        producer: (ProducerId, ProducerEpoch),
        out: &mut Effects,
    ) -> Treatment {
        let is_owner = |known: &&Transaction| known.is_current(producer.0, producer.1);
        let Some(known) = self.table.get(transactional_id).filter(is_owner) else {
            return Treatment::Ordinary;
        };
        let permits = &mut self.permits;
        permits.end_inherited(known, out);
        permits.revoke_if_in_doubt(known, out);
        if permits.may_have_lost_steps(known) {
            return Treatment::Discarded;
        }
        let Some(holder) = permits.holders.get_mut(transactional_id) else {
            if let Some(&permit) = permits.earned.get(transactional_id) {
                permits.grant(now, transactional_id, permit, out);
            }
            return Treatment::Ordinary;
        };
        holder.is_used = true;
        let covers_step = holder.covers_first_step() || known.is_ongoing();
        let is_durable = holder.needed.0 < permits.durable;
        if holder.is_own && covers_step && is_durable { Treatment::Early } else { Treatment::Ordinary }
    }

    /// Withdraws this leader's permits before a clean shutdown (T-304).
    pub(super) fn withdraw_permits(&mut self, out: &mut Effects) {
        self.permits.earned.clear();
        let own = self.permits.holders.iter().filter(|(_, holder)| holder.is_own);
        own.for_each(|(id, _)| out.append(change(id, Permit::None)));
    }

    /// Processes one permit holder inherited from an earlier leader, and returns whether there was one. Its transaction
    /// is aborted immediately, so that consumers need not wait for the producer to find out.
    pub(super) fn abort_inherited(
        &mut self,
        now: Millis,
        markers: MarkerContext<'_>,
        out: &mut Effects,
    ) -> bool {
        let Some(known) = self.permits.inherited.pop_first().and_then(|id| self.table.get(&id)) else {
            return false;
        };
        self.permits.end_inherited(known, out);
        if known.is_ongoing() && self.permits.may_have_lost_steps(known) {
            out.append(known.abort_in_same_epoch(now, self.coordinator_epoch).into_record(markers));
        }
        true
    }
}
