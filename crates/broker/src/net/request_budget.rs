//! The memory budget of requests: the bytes that requests of all connections may hold together.
//!
//! - A request pays before it is read, in steps proportional to the bytes that have arrived. A client that only
//!   announces a large request therefore takes no memory.
//! - A large request may hold at most an eighth of what it leaves free. Clients that send half of a large request and
//!   stop therefore leave memory for small requests. While a request waits for memory, such clients get less time.
//! - Requests that wait get memory in the order in which they began to wait. A request that fits may pass one that
//!   does not.
//! - Large requests that wait for each other could deadlock. One turn exists that lets a request read to its end
//!   without paying, so one of them always completes. The memory for the turn, as much as the largest request takes, is
//!   set aside from the budget, and is borrowed from the log's cache of recent groups while the turn is taken.

use crate::Limits;
use ottla_store::{LogReader, MemoryReservation};
use std::collections::BTreeMap;
use std::sync::atomic::{AtomicUsize, Ordering::SeqCst};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use tokio::sync::{Notify, OwnedSemaphorePermit, Semaphore};

/// A large request may hold one part in this many of what it leaves free.
const SHARE: usize = 8;

/// The budget of a broker.
#[derive(Debug)]
pub(crate) struct RequestBudget {
    total: usize,
    common: Arc<Common>,
    /// The request that holds this permit may read to its end without paying.
    turn: Arc<Semaphore>,
    /// Size of the largest request, in bytes.
    largest: usize,
    /// Lends the memory for the turn.
    lender: Option<LogReader>,
}

#[derive(Debug)]
struct Common {
    left: AtomicUsize,
    /// The length of the queue, readable without its lock.
    waiting: AtomicUsize,
    queue: Mutex<Queue>,
}

/// The requests that wait, by their tickets.
#[derive(Debug, Default)]
struct Queue {
    next_ticket: u64,
    waiters: BTreeMap<u64, Waiter>,
}

#[derive(Debug)]
struct Waiter {
    /// The request can pay when this many bytes are free.
    needed: usize,
    wakeup: Arc<Notify>,
}

impl Common {
    fn queue(&self) -> MutexGuard<'_, Queue> {
        self.queue.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// The first request in the queue that can pay now.
    fn first_able(&self) -> Option<(u64, Arc<Notify>)> {
        let (queue, left) = (self.queue(), self.left.load(SeqCst));
        let (ticket, waiter) = queue.waiters.iter().find(|(_, waiter)| waiter.needed <= left)?;
        Some((*ticket, Arc::clone(&waiter.wakeup)))
    }

    fn wake_next(&self) {
        if self.waiting.load(SeqCst) > 0
            && let Some((_, wakeup)) = self.first_able()
        {
            wakeup.notify_one();
        }
    }
}

/// A request's place in the queue. Dropping it wakes the next request.
struct QueuePlace<'a> {
    common: &'a Common,
    ticket: u64,
}

impl QueuePlace<'_> {
    fn new<'a>(common: &'a Common, needed: usize, wakeup: &Arc<Notify>) -> QueuePlace<'a> {
        let mut queue = common.queue();
        let ticket = queue.next_ticket;
        queue.next_ticket += 1;
        queue.waiters.insert(ticket, Waiter { needed, wakeup: Arc::clone(wakeup) });
        common.waiting.fetch_add(1, SeqCst);
        QueuePlace { common, ticket }
    }
}

impl Drop for QueuePlace<'_> {
    fn drop(&mut self) {
        self.common.queue().waiters.remove(&self.ticket);
        self.common.waiting.fetch_sub(1, SeqCst);
        self.common.wake_next();
    }
}

/// The bytes that one request has paid. Dropping it returns them.
#[derive(Debug, Default)]
pub(crate) struct RequestCharge {
    paid: Option<(Arc<Common>, usize)>,
    turn: Option<OwnedSemaphorePermit>,
    /// The memory borrowed while the request has the turn.
    reservation: Option<MemoryReservation>,
}

impl RequestBudget {
    /// The budget that `limits` set.
    pub(crate) fn of(limits: &Limits, lender: Option<LogReader>) -> Arc<RequestBudget> {
        let budget = RequestBudget::new(limits.max_queued_bytes, limits.max_request_bytes);
        Arc::new(RequestBudget { lender, ..budget })
    }

    pub(crate) fn new(total: usize, largest: usize) -> RequestBudget {
        let total = total.saturating_sub(largest);
        let left = AtomicUsize::new(total);
        let common = Arc::new(Common { left, waiting: AtomicUsize::new(0), queue: Mutex::default() });
        RequestBudget { total, common, turn: Arc::new(Semaphore::new(1)), largest, lender: None }
    }

    /// Pays for the first bytes of a request. Waits until they are available.
    pub(crate) async fn admit(&self, charge: &mut RequestCharge, bytes: usize) {
        self.pay_in_order(charge, bytes, 0).await;
    }

    /// Waits until `reserve` bytes remain free after the payment, and no earlier request can pay.
    async fn pay_in_order(&self, charge: &mut RequestCharge, bytes: usize, reserve: usize) {
        if !self.has_waiting() && charge.pay(&self.common, bytes, reserve) {
            return;
        }
        let wakeup = Arc::new(Notify::new());
        let place = QueuePlace::new(&self.common, bytes.saturating_add(reserve), &wakeup);
        loop {
            match self.common.first_able() {
                Some((ticket, _)) if ticket == place.ticket => {
                    if charge.pay(&self.common, bytes, reserve) {
                        return;
                    }
                    continue;
                }
                Some((_, other)) => other.notify_one(),
                None => {}
            }
            wakeup.notified().await;
        }
    }

    /// Pays for bytes that are not needed yet, if half of the budget stays free and no request waits.
    pub(crate) fn try_pay(&self, charge: &mut RequestCharge, bytes: usize) -> bool {
        !self.has_waiting() && charge.pay(&self.common, bytes, self.total / 2)
    }

    /// Pays for more bytes of a large request. Waits until they are available or the request gets the turn.
    pub(crate) async fn pay(&self, charge: &mut RequestCharge, bytes: usize) {
        if charge.turn.is_some() {
            return;
        }
        let reserve = (charge.paid() + bytes).saturating_mul(SHARE);
        let turn = tokio::select! {
            biased;
            () = self.pay_in_order(charge, bytes, reserve) => return,
            turn = Arc::clone(&self.turn).acquire_owned() => turn,
        };
        // The semaphore is never closed, so this is a permit.
        charge.turn = turn.ok();
        charge.reservation = self.lender.as_ref().map(|lender| lender.reserve_memory(self.largest));
    }

    /// Whether a request waits for bytes.
    pub(crate) fn has_waiting(&self) -> bool {
        self.common.waiting.load(SeqCst) > 0
    }

    /// Bytes that all requests may hold together, without the request that has the turn.
    pub(crate) fn total(&self) -> usize {
        self.total
    }

    /// Bytes that requests hold now.
    pub(crate) fn held(&self) -> usize {
        self.total.saturating_sub(self.common.left.load(SeqCst))
    }

    #[cfg(test)]
    pub(crate) fn left(&self) -> usize {
        self.common.left.load(SeqCst)
    }
}

impl RequestCharge {
    fn paid(&self) -> usize {
        self.paid.as_ref().map_or(0, |(_, paid)| *paid)
    }

    /// Pays if the bytes are available and `reserve` bytes remain free afterwards.
    fn pay(&mut self, common: &Arc<Common>, bytes: usize, reserve: usize) -> bool {
        let take = |left: usize| left.checked_sub(bytes).filter(|after| *after >= reserve);
        if common.left.fetch_update(SeqCst, SeqCst, take).is_err() {
            return false;
        }
        self.paid = Some((Arc::clone(common), self.paid() + bytes));
        true
    }
}

impl Drop for RequestCharge {
    fn drop(&mut self) {
        if let Some((common, paid)) = self.paid.take() {
            common.left.fetch_add(paid, SeqCst);
            common.wake_next();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::pin::Pin;
    use std::task::Poll;

    async fn waits(waiting: &mut Pin<&mut impl Future<Output = ()>>) -> bool {
        std::future::poll_fn(|cx| Poll::Ready(waiting.as_mut().poll(cx).is_pending())).await
    }

    #[tokio::test]
    async fn one_of_several_half_read_requests_always_completes() {
        let budget = RequestBudget::new(1000, 100);
        let mut charges = [RequestCharge::default(), RequestCharge::default()];
        for charge in &mut charges {
            budget.admit(charge, 60).await;
        }
        let [first, second] = &mut charges;
        budget.pay(first, 40).await;
        assert!(
            first.turn.is_some(),
            "it would hold more than an eighth of the remaining budget, so it is its turn"
        );
        assert!(!budget.has_waiting());
        {
            let waiting = budget.pay(second, 40);
            tokio::pin!(waiting);
            assert!(waits(&mut waiting).await, "the second waits");
            assert!(budget.has_waiting());
            *first = RequestCharge::default();
            waiting.await;
        }
        *second = RequestCharge::default();
        assert_eq!((budget.left(), budget.has_waiting()), (900, false));
    }

    #[tokio::test]
    async fn a_request_that_waits_is_not_passed_by_later_ones_of_its_size() {
        let budget = RequestBudget::new(200, 100);
        let [mut holder, mut first, mut second, mut small] = [(); 4].map(|()| RequestCharge::default());
        budget.admit(&mut holder, 90).await;
        let waiting = budget.admit(&mut first, 60);
        tokio::pin!(waiting);
        assert!(waits(&mut waiting).await);
        budget.admit(&mut small, 5).await;
        drop(holder);
        let later = budget.admit(&mut second, 60);
        tokio::pin!(later);
        assert!(waits(&mut later).await, "the memory is free, but the first request has waited longer");
        waiting.await;
        assert_eq!(budget.left(), 35);
    }

    #[tokio::test]
    async fn half_sent_requests_leave_memory_for_small_ones() {
        let budget = RequestBudget::new(2 << 20, 1 << 20);
        let mut held: Vec<RequestCharge> = Vec::new();
        for _ in 0..20 {
            let mut charge = RequestCharge::default();
            budget.admit(&mut charge, 1 << 10).await;
            while charge.turn.is_none() {
                let waiting = budget.pay(&mut charge, 1 << 10);
                tokio::pin!(waiting);
                if waits(&mut waiting).await {
                    break;
                }
            }
            held.push(charge);
        }
        assert!(budget.left() >= 64 << 10, "left {}", budget.left());
    }
}
