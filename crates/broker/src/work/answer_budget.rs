//! The memory budget of answers that are being built. An answer holds its charge until the response budget has
//! accepted its bytes.
//!
//! - A small answer is not charged.
//! - A larger one pays as it grows, up to a quarter of the budget.
//! - Answers that wait for each other's bytes could deadlock. One turn exists that lets an answer grow without paying,
//!   so one of them always completes. An answer above a quarter of the budget needs the turn. Such an answer names each
//!   stored thing once, so its size follows from the stored state and not from the request.

use std::sync::Arc;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

/// The memory of the largest answer that is built on a network thread and without a charge, in bytes.
pub(crate) const SMALL_ANSWER: usize = 256 << 10;
/// An answer may pay for one part in this many of the budget.
const SHARE: usize = 4;
/// Bytes of one permit.
const UNIT: usize = 1 << 10;

#[derive(Debug)]
pub(super) struct AnswerBudget {
    units: Arc<Semaphore>,
    /// The most units of one answer.
    most_units: usize,
    turn: Arc<Semaphore>,
}

/// The memory of one answer. Dropping it returns the bytes.
#[derive(Debug, Default)]
pub(crate) struct AnswerCharge {
    used_bytes: usize,
    payment: Payment,
}

#[derive(Debug, Default)]
enum Payment {
    #[default]
    None,
    Units(OwnedSemaphorePermit),
    Turn {
        _permit: OwnedSemaphorePermit,
    },
    /// The response budget has accepted the answer already.
    Exempt,
}

impl AnswerCharge {
    /// The charge of an answer that holds bytes of the response budget. It must not wait for this budget, whose holders
    /// wait for those bytes.
    pub(crate) fn exempt() -> AnswerCharge {
        AnswerCharge { used_bytes: 0, payment: Payment::Exempt }
    }

    /// Whether the answer holds a part of the budget.
    pub(crate) fn is_paid(&self) -> bool {
        matches!(self.payment, Payment::Units(_) | Payment::Turn { .. })
    }

    pub(super) fn add(&mut self, bytes: usize) {
        self.used_bytes = self.used_bytes.saturating_add(bytes);
    }

    pub(super) fn is_large_with(&self, more_bytes: usize) -> bool {
        self.used_bytes.saturating_add(more_bytes) > SMALL_ANSWER
    }

    /// Returns the units beyond the bytes that are used.
    pub(super) fn shrink(&mut self) {
        if let Payment::Units(units) = &mut self.payment {
            drop(units.split(units.num_permits().saturating_sub(self.used_bytes.div_ceil(UNIT))));
        }
    }
}

impl AnswerBudget {
    pub(super) fn new(bytes: usize) -> AnswerBudget {
        let units = (bytes / UNIT).min(u32::MAX as usize >> 3);
        AnswerBudget {
            units: Arc::new(Semaphore::new(units)),
            most_units: units / SHARE,
            turn: Arc::new(Semaphore::new(1)),
        }
    }

    /// Waits until the charge covers its used bytes and `more_bytes`.
    pub(super) async fn pay(&self, charge: &mut AnswerCharge, more_bytes: usize) {
        let paid = match &charge.payment {
            Payment::None => 0,
            Payment::Units(units) => units.num_permits(),
            Payment::Turn { .. } | Payment::Exempt => return,
        };
        let needed = charge.used_bytes.saturating_add(more_bytes).div_ceil(UNIT);
        if needed <= paid {
            return;
        }
        let missing = u32::try_from(needed - paid).unwrap_or(u32::MAX);
        // The semaphores are never closed.
        tokio::select! {
            biased;
            Ok(mut units) = Arc::clone(&self.units).acquire_many_owned(missing), if needed <= self.most_units => {
                if let Payment::Units(earlier) = std::mem::take(&mut charge.payment) {
                    units.merge(earlier);
                }
                charge.payment = Payment::Units(units);
            }
            Ok(turn) = Arc::clone(&self.turn).acquire_owned() => charge.payment = Payment::Turn { _permit: turn },
            else => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use super::{AnswerBudget, AnswerCharge};
    use std::pin::pin;
    use std::task::{Context, Waker};

    const MIB: usize = 1 << 20;

    fn pays_at_once(budget: &AnswerBudget, charge: &mut AnswerCharge, bytes: usize) -> bool {
        pin!(budget.pay(charge, bytes)).poll(&mut Context::from_waker(Waker::noop())).is_ready()
    }

    #[test]
    fn one_answer_at_a_time_exceeds_the_budget() {
        let budget = AnswerBudget::new(4 * MIB);
        let mut charges: [AnswerCharge; 6] = Default::default();
        let paid = charges.each_mut().map(|charge| pays_at_once(&budget, charge, MIB));
        assert_eq!(paid, [true, true, true, true, true, false]);
        assert!(pays_at_once(&budget, &mut charges[4], 100 * MIB));
        assert!(!pays_at_once(&budget, &mut charges[0], 2 * MIB));
        charges[4] = AnswerCharge::default();
        assert!(pays_at_once(&budget, &mut charges[0], 2 * MIB));
        // The answer with the turn has returned its units.
        assert!(pays_at_once(&budget, &mut charges[5], MIB));
    }
}
