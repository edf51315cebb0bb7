//! Permits for early acknowledgements (T-300 to T-307). They matter only if the [witness](super::witness) is lost
//! together with the leader, and then name the ids that may have lost a step.
//!
//! ```text
//!            a commit with offsets, or a later step
//!     None ─────────────────────────────────────────▶ granted: AllSteps | AllStepsAtVersion1 | AfterFirstStep
//!     ▲  ▲                                              │  │
//!     │  └── quiet; a commit without offsets; ──────────┘  │ the leader and its witness are lost
//!     │      InitProducerId; the witness's term ends       ▼
//!     └───────────────── a new epoch ─────────────────── Revoked ◀── the producer continues ── InDoubt
//! ```
//!
//! Withdrawing a permit is always safe: when that record is durable, so is every step before it.
//!
//! At transaction version 1, the commits of consecutive transactions are identical requests. If a whole transaction
//! is lost, its commit looks like a retry of the previous one. So there either the first step waits for the log, or the
//! id can end up in doubt.

use super::{ConnectionId, EndTxn, MarkerContext, Transaction, Transactions};
use crate::effect::Effects;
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

/// A step inside a transaction.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Step<'a> {
    pub(crate) transactional_id: &'a str,
    pub(crate) producer: (ProducerId, ProducerEpoch),
    /// Only for AddPartitionsToTxn and AddOffsetsToTxn, which a client sends over the same connection as EndTxn.
    pub(crate) connection: Option<ConnectionId>,
}

#[derive(Debug, Default)]
pub(super) struct Permits {
    holders: BTreeMap<String, Holder>,
    /// What each id has earned with its last commit under this leader. Volatile.
    earned: BTreeMap<String, Entitlement>,
    /// The ids whose current producer has committed a transaction that it may be unable to repeat.
    barred: BTreeSet<String>,
    /// The owner of each id's last transaction whose offsets did not name a member of their group. Volatile.
    memberless: BTreeMap<String, (ProducerId, ProducerEpoch)>,
    /// Permit holders inherited from an earlier leader that no tick has processed yet. Volatile.
    inherited: BTreeSet<String>,
    /// The position up to which the log is durable. Volatile.
    durable: u64,
    /// Volatile.
    next_sweep: Option<Millis>,
}

#[derive(Clone, Copy, Debug)]
struct Entitlement {
    permit: Permit,
    /// The connection of the commit.
    connection: ConnectionId,
}

/// Only `permit` is durable.
#[derive(Debug)]
struct Holder {
    permit: Permit,
    /// This leader has granted it, or has recovered all steps that it covered.
    is_own: bool,
    /// The record that must be durable before replies can be sent early: the permit itself, or a later transaction's
    /// first step if the permit does not cover it.
    needed: LogPosition,
    /// Whether the permit was used since the last sweep.
    is_used: bool,
    /// The connection of the last step that was discarded while the id was in doubt.
    continued_on: Option<ConnectionId>,
}

impl Holder {
    fn covers_first_step(&self) -> bool {
        self.permit != Permit::AfterFirstStep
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
        let continued_on = self.holders.get(transactional_id).and_then(|holder| holder.continued_on);
        self.remove(transactional_id);
        self.barred.remove(transactional_id);
        if *permit == Permit::Barred {
            self.barred.insert(transactional_id.clone());
        }
        if matches!(permit, Permit::None | Permit::Barred) {
            return;
        }
        let is_own = permit.is_granted() && self.earned.contains_key(transactional_id);
        if !is_own {
            self.inherited.insert(transactional_id.clone());
        }
        let holder = Holder { permit: *permit, is_own, needed: at, is_used: true, continued_on };
        self.holders.insert(transactional_id.clone(), holder);
    }

    /// Applies a record that replaces the state of a transactional id.
    pub(super) fn apply_state(&mut self, at: LogPosition, old: &TransactionState, new: &TransactionState) {
        let Some(holder) = self.holders.get_mut(&new.transactional_id) else { return };
        let has_new_epoch = (old.producer_id, old.epoch) != (new.producer_id, new.epoch);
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
        self.barred.remove(transactional_id);
        self.memberless.remove(transactional_id);
    }

    fn remove(&mut self, transactional_id: &str) {
        self.holders.remove(transactional_id);
        self.inherited.remove(transactional_id);
    }

    pub(super) fn snapshot_of(&self, transactional_id: &str) -> Option<PermitChanged> {
        let barred = self.barred.contains(transactional_id).then_some(Permit::Barred);
        let held = self.holders.get(transactional_id).map(|holder| holder.permit);
        Some(change(transactional_id, held.or(barred)?))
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
            Permit::AllStepsAtVersion1 | Permit::InDoubt(_) => true,
            Permit::AfterFirstStep => transaction.is_ongoing(),
            Permit::None | Permit::Barred => false,
        })
    }

    /// Whether a request to end a transaction may be about the last commit in the log, or about a later transaction
    /// that was lost entirely.
    fn is_in_doubt(&self, transaction: &Transaction) -> bool {
        let is_ambiguous = |holder: &Holder| {
            !holder.is_own && matches!(holder.permit, Permit::AllStepsAtVersion1 | Permit::InDoubt(_))
        };
        transaction.state.status == TransactionStatus::CompleteCommit
            && self.holders.get(&transaction.state.transactional_id).is_some_and(is_ambiguous)
    }

    /// Whether nothing shows which transaction this request is about (T-307). An earlier step on the same connection
    /// proves that it is about a new one. A step on another connection may be a late one of the committed transaction.
    pub(super) fn is_ambiguous(&self, transaction: &Transaction, end: &EndTxn) -> bool {
        let continued_on = self.holders.get(&end.transactional_id).and_then(|holder| holder.continued_on);
        self.is_in_doubt(transaction) && continued_on != Some(end.connection)
    }

    /// Call this for a request which shows that the producer is no longer waiting for its last commit.
    pub(super) fn revoke_if_in_doubt(&self, transaction: &Transaction, out: &mut Effects) {
        if self.is_in_doubt(transaction) {
            out.append(change(&transaction.state.transactional_id, Permit::Revoked));
        }
    }

    /// Ends the permit of an earlier leader whose witness is lost. This must precede any other change of the
    /// transaction, which would hide whether it was open at the crash.
    pub(super) fn end_inherited(&self, transaction: &Transaction, out: &mut Effects) {
        let id = &transaction.state.transactional_id;
        let Some(holder) = self.holders.get(id).filter(|holder| !holder.is_own) else { return };
        let next = match holder.permit {
            Permit::InDoubt(_) if self.is_in_doubt(transaction) => return,
            _ if self.is_in_doubt(transaction) => Permit::InDoubt(0),
            _ if self.may_have_lost_steps(transaction) => Permit::Revoked,
            _ => Permit::None,
        };
        if next != holder.permit {
            out.append(change(id, next));
        }
    }

    /// Takes over the granted permits of an earlier leader, whose steps are all in the log.
    pub(super) fn adopt_granted(&mut self) {
        for holder in self.holders.values_mut() {
            holder.is_own = holder.permit.is_granted();
        }
    }

    /// Withdraws this leader's permits. An id that has earned one gets it again from the next witness.
    pub(super) fn withdraw_own(&self, out: &mut Effects) {
        for (id, _) in self.holders.iter().filter(|(_, holder)| holder.is_own) {
            out.append(change(id, Permit::None));
        }
    }

    /// Notes what a commit earns, and returns the permit.
    ///
    /// A transaction with offsets can be repeated from its input. One without, such as Flink's, may count as prepared
    /// once its records are acknowledged. A producer that has committed one will probably begin another (T-300).
    /// Offsets that name no member don't count: Micronaut sends those of a whole poll with each of its records.
    fn earn(&mut self, end: &EndTxn, has_offsets: bool) -> Permit {
        let id = &end.transactional_id;
        let is_memberless = self.memberless.remove(id) == Some((end.producer_id, end.producer_epoch));
        self.earned.remove(id);
        match end.early_acks {
            _ if self.barred.contains(id) => Permit::Barred,
            Some(terms) if has_offsets && !is_memberless => {
                self.earned
                    .insert(id.clone(), Entitlement { permit: terms.permit, connection: end.connection });
                terms.permit
            }
            Some(terms) if !terms.repeats_any_transaction => Permit::Barred,
            Some(_) | None => Permit::None,
        }
    }

    /// Another producer has the id, and is judged by its own commits.
    pub(super) fn lift_bar(&self, transactional_id: &str, out: &mut Effects) {
        if self.barred.contains(transactional_id) {
            out.append(change(transactional_id, Permit::None));
        }
    }

    /// Whether this step may be a late one that opens a transaction which its producer knows nothing about. Under a
    /// permit, that would turn the retry of the last commit into a refusal after a crash (T-309).
    fn may_be_late(&self, transaction: &Transaction, step: Step<'_>) -> bool {
        let (Some(earned), Some(connection)) = (self.earned.get(step.transactional_id), step.connection)
        else {
            return false;
        };
        earned.permit != Permit::AllSteps && !transaction.is_ongoing() && connection != earned.connection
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
        let ids = self.holders.keys().chain(self.earned.keys()).chain(self.memberless.keys());
        for id in ids.chain(&self.barred).chain(&self.inherited) {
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

    /// Call this for offsets that name no member, although their group has some.
    pub(crate) fn note_memberless(&mut self, transactional_id: &str, owner: (ProducerId, ProducerEpoch)) {
        if self.table.get(transactional_id).is_some_and(|known| known.is_current(owner.0, owner.1)) {
            self.permits.memberless.insert(transactional_id.to_owned(), owner);
        }
    }

    /// Call this before the record of a commit, so that no prefix of the log has the commit under the wrong permit.
    pub(super) fn renew_permit(&mut self, now: Millis, end: &EndTxn, has_offsets: bool, out: &mut Effects) {
        let id = &end.transactional_id;
        match self.permits.earn(end, has_offsets) {
            Permit::None => self.permits.disqualify(id, out),
            Permit::Barred if self.permits.barred.contains(id) => {}
            Permit::Barred => out.append(change(id, Permit::Barred)),
            permit if self.has_own_witness() && self.permit(id) != permit => {
                self.permits.grant(now, id, permit, out);
            }
            _ => {}
        }
    }

    /// Call this before a step. It renews a permit that was withdrawn while the producer was quiet.
    pub(crate) fn treat_step(&mut self, now: Millis, step: Step<'_>, out: &mut Effects) -> Treatment {
        let Step { transactional_id, producer: (producer_id, epoch), connection } = step;
        let is_owner = |known: &&Transaction| known.is_current(producer_id, epoch);
        let Some(known) = self.table.get(transactional_id).filter(is_owner) else {
            return Treatment::Ordinary;
        };
        let has_witness = self.has_own_witness();
        let permits = &mut self.permits;
        if permits.is_in_doubt(known) {
            if let Some(holder) = permits.holders.get_mut(transactional_id) {
                holder.continued_on = connection.or(holder.continued_on);
            }
            return Treatment::Discarded;
        }
        permits.end_inherited(known, out);
        if permits.may_have_lost_steps(known) {
            return Treatment::Discarded;
        }
        if permits.may_be_late(known, step) {
            permits.disqualify(transactional_id, out);
            return Treatment::Ordinary;
        }
        let Some(holder) = permits.holders.get_mut(transactional_id) else {
            if has_witness && let Some(&Entitlement { permit, .. }) = permits.earned.get(transactional_id) {
                permits.grant(now, transactional_id, permit, out);
            }
            return Treatment::Ordinary;
        };
        holder.is_used = true;
        let covers_step = holder.covers_first_step() || known.is_ongoing();
        let is_durable = holder.needed.0 < permits.durable;
        if holder.is_own && covers_step && is_durable { Treatment::Early } else { Treatment::Ordinary }
    }

    /// Ends every granted permit of an earlier leader. The timer aborts their transactions.
    pub(super) fn end_inherited_permits(&self, out: &mut Effects) {
        for known in self.permit_holders().filter_map(|id| self.table.get(id)) {
            self.permits.end_inherited(known, out);
        }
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
