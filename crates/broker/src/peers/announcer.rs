//! The leader tells replicas when a producer of transaction version 1 begins a transaction (T-306).
//!
//! A replica that received a transaction's announcement will tell the next leader that it was the producer's latest. So
//! the next transaction may begin without waiting for the log only if that same replica is told about it too.

use ottla_core::transactions::Announcement;
use ottla_sync::Mutex;
use std::collections::BTreeMap;
use std::time::Duration;
use tokio::sync::{mpsc, oneshot};
use tokio::time::{Instant, timeout_at};

/// The number of replicas that receive each announcement. With two, it survives any two nodes crashing together.
const AUDIENCE_SIZE: usize = 2;
/// Waiting longer for a replica would cost more than the write that it saves.
const CONFIRMATION_TIMEOUT: Duration = Duration::from_millis(50);
/// Beyond this many announcements, a replica counts as slow.
pub(crate) const MAX_QUEUED: usize = 1000;
/// At least this many ids are remembered, and at most twice as many.
const REMEMBERED_IDS: usize = 10_000;

/// The last announcement of each recently active id. Forgetting one is always safe.
#[derive(Debug, Default)]
pub(crate) struct LastAnnouncements {
    recent: BTreeMap<String, Announcement>,
    older: BTreeMap<String, Announcement>,
}

impl LastAnnouncements {
    /// Returns the announcement that this one replaces.
    pub(crate) fn insert(&mut self, announcement: Announcement) -> Option<Announcement> {
        if self.recent.len() == REMEMBERED_IDS {
            self.older = std::mem::take(&mut self.recent);
        }
        let older = self.older.remove(&announcement.transactional_id);
        self.recent.insert(announcement.transactional_id.clone(), announcement).or(older)
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = &Announcement> {
        self.recent.values().chain(self.older.values())
    }
}

/// An announcement for one replica, and where to confirm that the replica has it.
pub(crate) type Delivery = (Announcement, oneshot::Sender<()>);

#[derive(Debug, Default)]
pub(crate) struct Announcer(Mutex<State>);

#[derive(Debug, Default)]
struct State {
    /// In subscription order. The first ones form the audience, which receives the announcements.
    replicas: Vec<mpsc::Sender<Delivery>>,
    /// What has been sent since the audience last lost a member.
    sent: LastAnnouncements,
}

impl State {
    fn remove_replicas(&mut self, is_lost: impl Fn(&mpsc::Sender<Delivery>) -> bool) {
        if self.replicas.iter().take(AUDIENCE_SIZE).any(&is_lost) {
            self.sent = LastAnnouncements::default();
        }
        self.replicas.retain(|replica| !is_lost(replica));
    }
}

impl Announcer {
    /// Adds a replica. Its queue is closed if it turns out to be slow.
    pub(crate) fn subscribe(&self) -> mpsc::Receiver<Delivery> {
        let (replica, queue) = mpsc::channel(MAX_QUEUED);
        let mut state = self.0.lock();
        state.remove_replicas(mpsc::Sender::is_closed);
        state.replicas.push(replica);
        queue
    }

    pub(crate) fn has_audience(&self) -> bool {
        !self.0.lock().replicas.is_empty()
    }

    /// Returns `None` unless the whole audience confirms in time. Otherwise returns whether the audience includes every
    /// replica that was told about the previous transaction.
    pub(crate) async fn announce(&self, announcement: &Announcement) -> Option<bool> {
        let deadline = Instant::now() + CONFIRMATION_TIMEOUT;
        let mut confirmations = Vec::with_capacity(AUDIENCE_SIZE);
        let last = {
            let mut state = self.0.lock();
            for replica in state.replicas.iter().take(AUDIENCE_SIZE) {
                let (confirm, confirmation) = oneshot::channel();
                // If the queue is full or closed, the confirmation fails.
                let _ = replica.try_send((announcement.clone(), confirm));
                confirmations.push((replica.clone(), confirmation));
            }
            state.sent.insert(announcement.clone())
        };
        let mut is_heard = !confirmations.is_empty();
        for (replica, confirmation) in confirmations {
            if !matches!(timeout_at(deadline, confirmation).await, Ok(Ok(()))) {
                self.0.lock().remove_replicas(|other| other.same_channel(&replica));
                is_heard = false;
            }
        }
        is_heard.then(|| last.is_some_and(|last| Some(last.tag) == announcement.previous))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn announcement(id: usize, tag: u64) -> Announcement {
        Announcement { transactional_id: id.to_string(), previous: tag.checked_sub(1), tag }
    }

    /// The replica confirms this many announcements, and is then silent.
    fn add_replica(announcer: &Announcer, confirmations: usize) {
        let mut queue = announcer.subscribe();
        tokio::spawn(async move {
            for _ in 0..confirmations {
                let Some((_, confirm)) = queue.recv().await else { return };
                confirm.send(()).unwrap();
            }
            std::future::pending().await
        });
    }

    #[tokio::test(start_paused = true)]
    async fn t_306_a_silent_replica_is_replaced_and_every_id_then_waits_for_the_log_once() {
        let announcer = Announcer::default();
        assert_eq!(announcer.announce(&announcement(9, 0)).await, None);
        for confirmations in [100, 3, 100] {
            add_replica(&announcer, confirmations);
        }
        let mut results = Vec::new();
        for (id, tag) in [(1, 0), (2, 0), (1, 1), (1, 2), (2, 1), (2, 2), (2, 4)] {
            results.push(announcer.announce(&announcement(id, tag)).await);
        }
        assert_eq!(
            results,
            [Some(false), Some(false), Some(true), None, Some(false), Some(true), Some(false)]
        );
    }

    #[test]
    fn memory_is_bounded_and_keeps_only_the_last_announcement_of_a_busy_id() {
        let mut last = LastAnnouncements::default();
        for id in 1..3 * REMEMBERED_IDS {
            last.insert(announcement(id, 0));
            assert_eq!(last.insert(announcement(0, id as u64)).is_some(), id > 1);
        }
        assert!((REMEMBERED_IDS..=2 * REMEMBERED_IDS).contains(&last.iter().count()));
        assert_eq!(last.iter().filter(|one| one.transactional_id == "0").count(), 1);
    }
}
