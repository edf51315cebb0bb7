//! The log, the flush and all background work together on a model of a device: one queue, served in order.

use super::{Account, FREEING_COST_BYTES, GROUP_CAP};
use std::collections::VecDeque;
use std::time::{Duration, Instant};

const MIB: u64 = 1 << 20;
const TICK: Duration = Duration::from_micros(250);
const SECONDS: u64 = 20;
/// A request takes at least as long as moving this many bytes, as on a cloud's default volume.
const MIN_REQUEST_BYTES: u64 = 42_000;
/// Threads of merges and compaction, of read-ahead, and of freeing, each with the size of its requests.
const BACKGROUND: [u64; 9] = [MIB, MIB, MIB, MIB, MIB, MIB, 5 * MIB / 4, 5 * MIB / 4, FREEING_COST_BYTES];

#[derive(Clone, Copy, PartialEq)]
enum User {
    Log,
    Flush,
    Background(usize),
}

struct Request {
    user: User,
    bytes: u64,
    queued: Instant,
}

struct Case {
    /// The device's bytes per second, for each second in turn.
    speeds: &'static [u64],
    /// What producers send per second.
    rate: u64,
    /// The flush copies all of it.
    copies: bool,
    uses_budget: bool,
}

#[derive(Debug, Default)]
struct Outcome {
    slowest_group: Duration,
    /// What the log and the flush have left undone at the end.
    backlog_bytes: u64,
    /// The requests that each background thread has finished.
    background: [u64; BACKGROUND.len()],
    busy: Duration,
}

struct Model<'a> {
    case: &'a Case,
    account: Account,
    queue: VecDeque<Request>,
    /// The background threads that wait for the budget, in order.
    waiting: VecDeque<usize>,
    unwritten_bytes: u64,
    unflushed_bytes: u64,
    outcome: Outcome,
}

impl Model<'_> {
    fn has_queued(&self, user: User) -> bool {
        self.queue.iter().any(|request| request.user == user)
    }

    fn submit(&mut self, now: Instant) {
        if !self.has_queued(User::Log) && self.unwritten_bytes > 0 {
            let bytes = self.unwritten_bytes.min(GROUP_CAP as u64);
            self.unwritten_bytes -= bytes;
            self.account.is_writing = true;
            self.queue.push_back(Request { user: User::Log, bytes, queued: now });
        }
        self.account.prefers_flush = self.unflushed_bytes > 32 * MIB;
        if !self.has_queued(User::Flush)
            && self.unflushed_bytes >= MIB
            && self.account.try_spend_on_flush(MIB, now).is_ok()
        {
            self.unflushed_bytes -= MIB;
            self.queue.push_back(Request { user: User::Flush, bytes: MIB, queued: now });
        }
        while let Some(&thread) = self.waiting.front()
            && (!self.case.uses_budget || self.account.try_spend(BACKGROUND[thread], now).is_ok())
        {
            self.waiting.pop_front();
            self.queue.push_back(Request {
                user: User::Background(thread),
                bytes: BACKGROUND[thread],
                queued: now,
            });
        }
    }

    fn finish(&mut self, request: &Request, now: Instant) {
        match request.user {
            User::Log => {
                let duration = now - request.queued;
                self.account.end_log_write(now);
                self.account.note_group(request.bytes, duration, now);
                self.outcome.slowest_group = self.outcome.slowest_group.max(duration);
                self.unflushed_bytes += if self.case.copies { request.bytes } else { 0 };
            }
            User::Flush => self.account.note_flushed(request.bytes, now),
            User::Background(thread) => {
                self.outcome.background[thread] += 1;
                self.waiting.push_back(thread);
            }
        }
    }
}

impl Case {
    fn run(&self) -> Outcome {
        let start = Instant::now();
        let mut model = Model {
            case: self,
            account: Account::new(start),
            queue: VecDeque::new(),
            waiting: (0..BACKGROUND.len()).collect(),
            unwritten_bytes: 0,
            unflushed_bytes: 0,
            outcome: Outcome::default(),
        };
        let ticks_per_second = (Duration::from_secs(1).as_micros() / TICK.as_micros()) as u64;
        let mut served_bytes = 0;
        for tick in 0..SECONDS * ticks_per_second {
            let now = start + TICK * tick as u32;
            model.unwritten_bytes += self.rate / ticks_per_second;
            model.submit(now);
            let Some(first) = model.queue.front() else { continue };
            model.outcome.busy += TICK;
            served_bytes +=
                self.speeds[(tick / ticks_per_second) as usize % self.speeds.len()] / ticks_per_second;
            if served_bytes >= first.bytes.max(MIN_REQUEST_BYTES) {
                served_bytes = 0;
                let request = model.queue.pop_front().unwrap();
                model.finish(&request, now + TICK);
            }
        }
        Outcome { backlog_bytes: model.unwritten_bytes + model.unflushed_bytes, ..model.outcome }
    }
}

const STEADY: Case = Case { speeds: &[125_000_000], rate: 60_000_000, copies: false, uses_budget: true };

#[test]
fn producers_keep_their_rate_and_all_background_work_shares_the_rest() {
    let varying = &[125_000_000, 40_000_000, 250_000_000, 60_000_000];
    for (case, limit_millis) in [
        (STEADY, 80),
        (Case { rate: 40_000_000, copies: true, ..STEADY }, 80),
        (Case { speeds: varying, rate: 30_000_000, copies: true, ..STEADY }, 250),
    ] {
        let outcome = case.run();
        let least = *outcome.background.iter().min().unwrap();
        assert!(outcome.slowest_group < Duration::from_millis(limit_millis), "{outcome:?}");
        assert!(outcome.backlog_bytes < 48 * MIB, "{outcome:?}");
        assert!(
            least >= SECONDS && outcome.background.iter().all(|count| *count <= least + 1),
            "{outcome:?}"
        );
        assert!(outcome.busy > Duration::from_secs(SECONDS) * 9 / 10, "{outcome:?}");
    }
}

#[test]
fn without_the_budget_the_log_falls_behind() {
    let outcome = Case { uses_budget: false, ..STEADY }.run();
    assert!(outcome.backlog_bytes > 256 * MIB, "{outcome:?}");
}
