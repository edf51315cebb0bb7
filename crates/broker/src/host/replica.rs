//! The state machine of a node that follows the leader: it applies the log, and decides nothing (C-18 to C-20).
//!
//! ```text
//!   peek ─────────────────────────────────────────────────────────────────────────▶ runs at once
//!   read ──▶ waits for a read index ──set_read_index──▶ waits for the log up to there ──apply──▶ runs
//!   command ──▶ dropped: the caller sees that the host is gone
//! ```
//! The *read index* is the durable end of the leader's log at a moment after the read was submitted. So a read on a
//! replica sees everything that was acknowledged before it, as on the leader.

use super::clock::Clock;
use super::live_state::LiveState;
use super::served_partitions::ServedPartitions;
use super::watch::Watchers;
use super::{HostError, Message, ReadShard};
use crate::Metrics;
use ottla_core::{Effect, Effects, Input, RecordPosition, Shard};
use ottla_store::{EntryRange, Excerpt, NextSlot, ReplayItem};
use ottla_sync::{Condvar, Mutex, MutexGuard};
use ottla_types::LogPosition;
use ottla_types::record::{CatalogRecord, LogRecord, TransactionRecord};
use std::collections::VecDeque;
use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering::Relaxed};
use std::time::Duration;
use tokio::sync::{Notify, watch};

/// What connections, the follower thread and the session with the leader share.
pub(crate) struct Replica {
    /// `None` once the replica has stopped.
    state: std::sync::Mutex<Option<State>>,
    clock: Clock,
    pub(super) live: Arc<LiveState>,
    pub(super) metrics: Arc<Metrics>,
    /// The position up to which the log was applied.
    applied: watch::Sender<LogPosition>,
    /// The number of seals that were read.
    epoch: AtomicU32,
    /// The epoch in which the witness last changed, or in which this replica began.
    witness_epoch: AtomicU32,
    needs_read_index: Notify,
    news: Mutex<LeaderNews>,
    has_news: Condvar,
    /// The slots that the leader most recently announced, until the follower takes them.
    next_slots: Mutex<Vec<NextSlot<Excerpt>>>,
    pub(crate) served: ServedPartitions,
}

struct State {
    shard: Shard,
    watchers: Watchers,
    /// Reads without a read index, oldest first.
    without_index: VecDeque<ReadShard>,
    indexed: Vec<(LogPosition, ReadShard)>,
}

/// What the follower thread waits for.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct LeaderNews {
    /// The durable end that the leader has reported last. None without a session.
    pub(super) end: Option<LogPosition>,
    /// How much longer than others this node waits before it claims the log.
    pub(super) handicap: Duration,
    pub(super) is_stopped: bool,
}

impl std::fmt::Debug for Replica {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Replica").field("applied", &self.applied()).finish_non_exhaustive()
    }
}

/// Applies a row of a snapshot or a record of the log.
pub fn replay(shard: &mut Shard, one: &ReplayItem) {
    match one {
        ReplayItem::Snapshot(row) => shard.restore(row),
        ReplayItem::Entry(at, record) => shard.apply(record_position(*at), record),
    }
}

pub(super) fn record_position(at: EntryRange) -> RecordPosition {
    RecordPosition { position: at.position, payload: at.payload.unwrap_or(at.position) }
}

impl Replica {
    /// `shard` has the whole snapshot, and the log up to `end`.
    pub(super) fn new(shard: Shard, end: LogPosition, epoch: u32, clock: Clock) -> Replica {
        let live = Arc::new(LiveState::new(&shard));
        let state = State {
            shard,
            watchers: Watchers::default(),
            without_index: VecDeque::new(),
            indexed: Vec::new(),
        };
        let replica = Replica {
            state: std::sync::Mutex::new(Some(state)),
            clock,
            live,
            metrics: Arc::new(Metrics::new()),
            applied: watch::Sender::new(end),
            epoch: AtomicU32::new(epoch),
            witness_epoch: AtomicU32::new(epoch),
            needs_read_index: Notify::new(),
            news: Mutex::default(),
            has_news: Condvar::new(),
            next_slots: Mutex::default(),
            served: ServedPartitions::default(),
        };
        replica.apply(&[], end);
        replica
    }

    /// After a panic the state is unknown, so the replica has ended.
    fn state(&self) -> MutexGuard<'_, Option<State>> {
        self.state.lock().unwrap_or_else(|poisoned| {
            let mut state = poisoned.into_inner();
            *state = None;
            state
        })
    }

    pub(super) fn handle(&self, message: Message) -> Result<(), HostError> {
        match message {
            Message::Stop => self.change_news(|news| news.is_stopped = true),
            Message::Peek(look) => {
                let mut state = self.state();
                let State { shard, watchers, .. } = state.as_mut().ok_or(HostError::Gone)?;
                look(shard, self.clock.now(), watchers);
            }
            Message::Read(_, look, _) => {
                self.state().as_mut().ok_or(HostError::Gone)?.without_index.push_back(look);
                self.needs_read_index.notify_one();
            }
            _ => return Err(HostError::Gone),
        }
        Ok(())
    }

    /// Applies the records of a slot, which ends at `end`. Returns false if the replica has ended.
    pub(super) fn apply(&self, items: &[ReplayItem], end: LogPosition) -> bool {
        let mut guard = self.state();
        let now = self.clock.now();
        let Some(state) = guard.as_mut() else { return false };
        for item in items {
            replay(&mut state.shard, item);
            let (ReplayItem::Entry(_, record) | ReplayItem::Snapshot(record)) = item;
            self.live.applied(&state.shard, record);
            state.watchers.applied(record);
            if let LogRecord::Transactions(TransactionRecord::WitnessChanged(_)) = record {
                self.witness_epoch.store(self.epoch(), Relaxed);
            }
            // Only the leader counts what is produced, so that the sum over all nodes is right.
            if let LogRecord::Catalog(CatalogRecord::TopicDeleted(_) | CatalogRecord::TopicHidden(_)) = record
            {
                self.metrics.appended(record);
            }
        }
        let mut effects = Effects::default();
        state.shard.step(now, Input::Durable(end), &mut effects);
        for effect in effects.drain() {
            if let Effect::Advanced(partition) = effect {
                state.watchers.advanced(partition);
            }
        }
        self.live.ran_at(now.after(self.clock.wall_offset(now)));
        self.applied.send_replace(end);
        self.run_reads(state);
        true
    }

    fn run_reads(&self, state: &mut State) {
        let applied = self.applied();
        let now = self.clock.now();
        for (_, look) in state.indexed.extract_if(.., |(index, _)| *index <= applied) {
            look(&state.shard, now)();
        }
    }

    /// Returns `None` once the replica has stopped.
    pub(super) fn with_shard<T>(&self, look: impl FnOnce(&Shard) -> T) -> Option<T> {
        self.state().as_ref().map(|state| look(&state.shard))
    }

    /// Ends the replica. Reads that wait see that the host is gone.
    pub(super) fn take_shard(&self) -> Option<Shard> {
        let mut state = self.state().take()?;
        state.watchers.close();
        Some(state.shard)
    }

    /// The position up to which the log was applied.
    pub(crate) fn applied(&self) -> LogPosition {
        *self.applied.borrow()
    }

    /// The epoch increases when a leader resigns or is replaced.
    pub(crate) fn epoch(&self) -> u32 {
        self.epoch.load(Relaxed)
    }

    /// Whether the witness that the state names was appointed before the current epoch.
    pub(crate) fn has_inherited_witness(&self) -> bool {
        self.epoch() > self.witness_epoch.load(Relaxed)
    }

    pub(super) fn set_epoch(&self, epoch: u32) {
        self.epoch.store(epoch, Relaxed);
    }

    /// Lets other nodes claim the log first, for this long.
    pub(crate) fn set_handicap(&self, handicap: Duration) {
        if self.news().handicap != handicap {
            self.change_news(|news| news.handicap = handicap);
        }
    }

    /// Makes the follower read up to the end that the leader has reported, and waits until it has.
    pub(crate) async fn catch_up(&self, end: LogPosition) {
        self.change_news(|news| news.end = news.end.max(Some(end)));
        self.until_applied(end).await;
    }

    /// Waits until the log is applied up to a position.
    pub(crate) async fn until_applied(&self, end: LogPosition) {
        // The sender is in `self`, so the wait cannot fail.
        let _ = self.applied.subscribe().wait_for(|applied| *applied >= end).await;
    }

    /// Replaces the slots that the leader has named, and returns the earlier ones.
    pub(crate) fn replace_next_slots(&self, slots: Vec<NextSlot<Excerpt>>) -> Vec<NextSlot<Excerpt>> {
        std::mem::replace(&mut self.next_slots.lock(), slots)
    }

    /// The session with the leader has ended: the follower polls the bucket from now on.
    pub(crate) fn lose_leader(&self) {
        self.change_news(|news| news.end = None);
    }

    /// Waits until reads need a read index, and returns their number.
    pub(crate) async fn reads_without_index(&self) -> usize {
        loop {
            let count = self.state().as_ref().map_or(0, |state| state.without_index.len());
            if count > 0 {
                return count;
            }
            self.needs_read_index.notified().await;
        }
    }

    /// Sets the read index of the oldest `count` reads. It must have been requested after all of them were submitted.
    pub(crate) fn set_read_index(&self, count: usize, index: LogPosition) {
        self.change_news(|news| news.end = news.end.max(Some(index)));
        if let Some(state) = self.state().as_mut() {
            let reads = state.without_index.drain(..count.min(state.without_index.len()));
            state.indexed.extend(reads.map(|look| (index, look)));
            self.run_reads(state);
        }
    }

    fn change_news(&self, change: impl FnOnce(&mut LeaderNews)) {
        change(&mut self.news.lock());
        self.has_news.notify_one();
    }

    pub(super) fn news(&self) -> LeaderNews {
        *self.news.lock()
    }

    /// Blocks until the news differ from `known`, or for `limit`.
    pub(super) fn wait_for_news(&self, known: LeaderNews, limit: Duration) {
        let news = self.news.lock();
        drop(self.has_news.wait_timeout_while(news, limit, |news| *news == known));
    }
}
