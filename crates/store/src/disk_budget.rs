//! Limits how much of a disk the jobs that can wait take from the work that producers wait for.
//!
//! A device serves its queue roughly in order, so every request of a merge or a compaction delays the log's next sync.
//! These jobs, read-ahead and freeing therefore spend from one budget, which the more urgent work refills as it
//! progresses: normally the log, and the flush while that is behind. This needs no estimate of the device's speed. A
//! device with time to spare finishes the urgent work sooner, and so refills the budget more often.
//!
//! The flush normally doesn't wait. But it syncs rarely, so on a saturated device it gets several turns for each one of
//! the log, which then cannot catch up. While the log is *congested*, the flush may only write as much as the log does.

#[cfg(test)]
mod queue_model;

use ottla_disk_format::GROUP_CAP;
use ottla_sync::{Condvar, Mutex};
use std::time::{Duration, Instant};

/// The full budget. It is half of the largest group, so a log that is behind gets twice as much as the jobs.
const FULL_BYTES: i64 = 2 << 20;
/// What one step of freeing is charged. Discarding its 8 MiB takes a cloud's volume about as long as moving this much.
pub(crate) const FREEING_COST_BYTES: u64 = 1 << 20;
/// A flush that is behind moves this many bytes for each byte of the other jobs.
const FLUSH_WEIGHT: u64 = 4;
/// How often the budget is refilled while there is no urgent work.
const IDLE_REFILL: Duration = Duration::from_millis(1);
/// How often it is refilled while the urgent work makes no progress, so that jobs never stop.
const STALLED_REFILL: Duration = Duration::from_millis(200);
/// The log is congested for this long after it has written both a slow group and a large one. Slow syncs alone only
/// show a slow device, and large groups alone a busy producer.
const CONGESTION_TIME: Duration = Duration::from_millis(200);
const SLOW_GROUP: Duration = Duration::from_millis(20);
const LARGE_GROUP_BYTES: u64 = 1 << 20;
/// The most that the flush can save up.
const FULL_FLUSH_BYTES: i64 = GROUP_CAP as i64;

/// The bytes that background work may still read or write.
#[derive(Debug)]
pub struct DiskBudget {
    account: Mutex<Account>,
    refilled: Condvar,
    flush_refilled: Condvar,
    /// Threads queue here, so that the log's writer never has more than one to wake.
    queue: Mutex<()>,
}

impl DiskBudget {
    pub(crate) fn new() -> DiskBudget {
        DiskBudget {
            account: Mutex::new(Account::new(Instant::now())),
            refilled: Condvar::new(),
            flush_refilled: Condvar::new(),
            queue: Mutex::new(()),
        }
    }

    /// Blocks until a job may read or write `bytes`.
    pub fn spend(&self, bytes: u64) {
        let _first_in_queue = self.queue.lock();
        let mut account = self.account.lock();
        while let Err(wait) = account.try_spend(bytes, Instant::now()) {
            account.has_waiter = true;
            account = self.refilled.wait_timeout(account, wait).0;
            account.has_waiter = false;
        }
    }

    /// Blocks until the flush may write `bytes`.
    pub fn spend_on_flush(&self, bytes: u64) {
        let mut account = self.account.lock();
        while let Err(wait) = account.try_spend_on_flush(bytes, Instant::now()) {
            account.flush_waiters += 1;
            account = self.flush_refilled.wait_timeout(account, wait).0;
            account.flush_waiters -= 1;
        }
    }

    /// Sets whether the progress of the flush refills the budget, instead of that of the log.
    pub fn prefer_flush(&self, is_preferred: bool) {
        self.update(|account| account.prefers_flush = is_preferred);
    }

    /// Notes that the flush has read or written `bytes`.
    pub fn note_flushed(&self, bytes: u64) {
        self.update(|account| account.note_flushed(bytes, Instant::now()));
    }

    /// Runs `write`, which stores one group of the log with this many bytes.
    pub(crate) fn while_writing_log<T>(&self, bytes: u64, write: impl FnOnce() -> T) -> T {
        let begun = Instant::now();
        self.account.lock().is_writing = true;
        let outcome = write();
        let now = Instant::now();
        self.update(|account| {
            account.end_log_write(now);
            account.note_group(bytes, now - begun, now);
            if account.flush_waiters > 0 {
                self.flush_refilled.notify_all();
            }
        });
        outcome
    }

    fn update(&self, change: impl FnOnce(&mut Account)) {
        let mut account = self.account.lock();
        change(&mut account);
        if account.has_waiter {
            self.refilled.notify_one();
        }
    }
}

#[derive(Debug)]
struct Account {
    /// Negative after a request that was larger than the rest of the budget.
    balance_bytes: i64,
    last_refill: Instant,
    /// The log is writing a group.
    is_writing: bool,
    prefers_flush: bool,
    has_waiter: bool,
    /// What the flush may still write while the log is congested.
    flush_balance_bytes: i64,
    flush_waiters: usize,
    last_slow_group: Option<Instant>,
    last_large_group: Option<Instant>,
}

impl Account {
    fn new(now: Instant) -> Account {
        Account {
            balance_bytes: FULL_BYTES,
            last_refill: now,
            is_writing: false,
            prefers_flush: false,
            has_waiter: false,
            flush_balance_bytes: 0,
            flush_waiters: 0,
            last_slow_group: None,
            last_large_group: None,
        }
    }

    /// How much longer the log counts as congested, if it does.
    fn congestion(&self, now: Instant) -> Option<Duration> {
        let end = self.last_slow_group?.min(self.last_large_group?) + CONGESTION_TIME;
        (now < end).then(|| end - now)
    }

    /// Fails with the time after which the caller should try again, unless the account changes earlier.
    fn try_spend(&mut self, bytes: u64, now: Instant) -> Result<(), Duration> {
        // A congested log isn't idle between two groups: its producers are about to send what they have held back.
        let is_busy = self.is_writing || self.prefers_flush || self.congestion(now).is_some();
        let interval = if is_busy { STALLED_REFILL } else { IDLE_REFILL };
        if self.last_refill + interval <= now {
            self.refill(FULL_BYTES, now);
        }
        if self.balance_bytes <= 0 {
            return Err(self.last_refill + interval - now);
        }
        self.balance_bytes = self.balance_bytes.saturating_sub_unsigned(bytes);
        Ok(())
    }

    /// Fails like [`Account::try_spend`].
    fn try_spend_on_flush(&mut self, bytes: u64, now: Instant) -> Result<(), Duration> {
        let Some(remaining) = self.congestion(now) else { return Ok(()) };
        if self.flush_balance_bytes <= 0 {
            return Err(remaining);
        }
        self.flush_balance_bytes = self.flush_balance_bytes.saturating_sub_unsigned(bytes);
        Ok(())
    }

    fn note_group(&mut self, bytes: u64, duration: Duration, now: Instant) {
        if duration >= SLOW_GROUP {
            self.last_slow_group = Some(now);
        }
        if bytes >= LARGE_GROUP_BYTES {
            self.last_large_group = Some(now);
        }
        self.flush_balance_bytes =
            FULL_FLUSH_BYTES.min(self.flush_balance_bytes.saturating_add_unsigned(bytes));
    }

    fn end_log_write(&mut self, now: Instant) {
        self.is_writing = false;
        if !self.prefers_flush {
            self.refill(FULL_BYTES, now);
        }
    }

    fn note_flushed(&mut self, bytes: u64, now: Instant) {
        if self.prefers_flush {
            self.refill((bytes / FLUSH_WEIGHT).cast_signed(), now);
        }
    }

    fn refill(&mut self, bytes: i64, now: Instant) {
        self.balance_bytes = FULL_BYTES.min(self.balance_bytes + bytes);
        self.last_refill = now;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MIB: u64 = 1 << 20;

    /// How many requests of 1 MiB may begin at this instant.
    fn admitted(account: &mut Account, now: Instant) -> usize {
        (0..100).take_while(|_| account.try_spend(MIB, now).is_ok()).count()
    }

    #[test]
    fn jobs_move_two_mebibytes_per_group_and_cannot_save_them_up() {
        let now = Instant::now();
        let mut account = Account::new(now);
        for _ in 0..10 {
            account.end_log_write(now);
        }
        account.is_writing = true;
        assert_eq!(admitted(&mut account, now), 2);
        let later = now + STALLED_REFILL / 2;
        account.note_flushed(8 * MIB, later);
        assert_eq!(admitted(&mut account, later), 0);
        account.end_log_write(later);
        assert_eq!(admitted(&mut account, later), 2);
    }

    #[test]
    fn a_preferred_flush_leaves_jobs_a_quarter_of_its_bytes_even_if_the_log_is_idle() {
        let mut now = Instant::now();
        let mut account = Account { balance_bytes: 0, prefers_flush: true, ..Account::new(now) };
        let mut total = 0;
        for _ in 0..128 {
            account.note_flushed(MIB, now);
            account.end_log_write(now);
            now += 10 * IDLE_REFILL;
            total += admitted(&mut account, now);
        }
        assert_eq!(total, 32);
    }

    #[test]
    fn jobs_continue_when_the_urgent_work_is_absent_or_stuck() {
        let now = Instant::now();
        let empty = || Account { balance_bytes: 0, ..Account::new(now) };
        for (mut account, wait) in [
            (empty(), IDLE_REFILL),
            (Account { is_writing: true, ..empty() }, STALLED_REFILL),
            (Account { prefers_flush: true, ..empty() }, STALLED_REFILL),
        ] {
            assert_eq!(account.try_spend(MIB, now), Err(wait));
            assert_eq!(admitted(&mut account, now + wait), 2);
        }
    }

    #[test]
    fn a_request_beyond_the_budget_is_paid_off_afterwards() {
        let now = Instant::now();
        let mut account = Account::new(now);
        assert_eq!(account.try_spend(7 * MIB, now), Ok(()));
        let after_each_group = [(); 4].map(|()| {
            account.end_log_write(now);
            admitted(&mut account, now)
        });
        assert_eq!(after_each_group, [0, 0, 1, 2]);
    }

    /// How many pieces of 1 MiB the flush may write at this instant, up to 100.
    fn flushed(account: &mut Account, now: Instant) -> usize {
        (0..100).take_while(|_| account.try_spend_on_flush(MIB, now).is_ok()).count()
    }

    #[test]
    fn the_flush_only_waits_for_groups_that_are_both_slow_and_large() {
        let (quick, slow) = (SLOW_GROUP / 2, SLOW_GROUP);
        for (groups, expected) in [
            ([(4 * MIB, quick), (4 * MIB, quick)], 100),
            ([(4096, slow), (4096, slow)], 100),
            ([(MIB, slow), (MIB, quick)], 2),
            ([(3 * MIB - 4096, quick), (4096, slow)], 3),
            ([(4 * MIB, slow), (4 * MIB, slow)], 4),
        ] {
            let now = Instant::now();
            let mut account = Account::new(now);
            for (bytes, duration) in groups {
                account.note_group(bytes, duration, now);
            }
            assert_eq!(flushed(&mut account, now), expected, "{groups:?}");
            assert_eq!(flushed(&mut account, now + CONGESTION_TIME), 100, "{groups:?}");
        }
    }

    #[test]
    fn the_flush_keeps_up_with_a_congested_log_but_does_not_overtake_it() {
        let mut now = Instant::now();
        let mut account = Account::new(now);
        let mut total = 0;
        for _ in 0..100 {
            now += SLOW_GROUP;
            account.note_group(3 * MIB / 2, SLOW_GROUP, now);
            total += flushed(&mut account, now);
        }
        assert_eq!(total, 150);
    }

    #[test]
    fn jobs_get_nothing_for_the_gaps_between_the_groups_of_a_congested_log() {
        for (duration, expected) in [(SLOW_GROUP / 2, 2), (SLOW_GROUP, 0)] {
            let now = Instant::now();
            let mut account = Account::new(now);
            account.note_group(MIB, duration, now);
            assert_eq!(admitted(&mut account, now), 2);
            assert_eq!(admitted(&mut account, now + 10 * IDLE_REFILL), expected);
        }
    }

    #[test]
    fn a_waiting_flush_continues_when_the_log_falls_silent() {
        let budget = DiskBudget::new();
        let begun = Instant::now();
        budget.while_writing_log(MIB, || std::thread::sleep(SLOW_GROUP));
        for _ in 0..10 {
            budget.spend_on_flush(MIB);
        }
        assert!(begun.elapsed() >= SLOW_GROUP + CONGESTION_TIME);
    }

    #[test]
    fn threads_share_one_budget_while_a_group_is_written() {
        let begun = Instant::now();
        let budget = DiskBudget::new();
        budget.while_writing_log(MIB, || {
            std::thread::scope(|scope| {
                for _ in 0..5 {
                    scope.spawn(|| budget.spend(MIB));
                }
            });
        });
        assert!(begun.elapsed() >= 2 * STALLED_REFILL);
    }
}
