//! The objects that a leader has released, until they are deleted. What a stop leaves here, the next leader finds
//! again.

use ottla_bucket::{Client, Undeleted};
use ottla_sync::Mutex;
use std::collections::{BTreeSet, VecDeque};
use std::time::Duration;

pub(crate) const MAX_KEYS_PER_DELETE: usize = 1000;
/// How long the objects that could not be deleted are set aside.
const RETRY_DELAY: Duration = Duration::from_secs(60);

pub(crate) struct Deletions {
    client: Client,
    delay: Duration,
    queues: Mutex<Queues>,
}

#[derive(Default)]
struct Queues {
    /// Keys with the time at which they are due.
    scheduled: VecDeque<(Duration, String)>,
    /// The same for the keys whose deletion has failed. They have their own queue, so that they delay no others.
    retries: VecDeque<(Duration, String)>,
    /// The keys of `retries`. Each sweep finds a data object again, and it must not be queued twice.
    failed: BTreeSet<String>,
    /// The number of keys that have left `scheduled`.
    attempted: u64,
    /// Each milestone with the value that `attempted` has when it is reached, in order.
    milestones: VecDeque<(u64, u64)>,
}

impl Deletions {
    pub(super) fn new(client: Client, delay: Duration) -> Deletions {
        Deletions { client, delay, queues: Mutex::default() }
    }

    /// The delay lets in-flight reads finish, both here and in `ottla restore` (C-29).
    pub(crate) fn schedule(&self, keys: impl IntoIterator<Item = String>) {
        let due = self.client.clock.now() + self.delay;
        self.queues.lock().scheduled.extend(keys.into_iter().map(|key| (due, key)));
    }

    /// Adds a number that counts as reached once everything that is scheduled now has been deleted.
    pub(crate) fn add_milestone(&self, milestone: u64) {
        let mut queues = self.queues.lock();
        if queues.milestones.back().is_none_or(|(last, _)| *last < milestone) {
            let attempts = queues.attempted + queues.scheduled.len() as u64;
            queues.milestones.push_back((milestone, attempts));
        }
    }

    /// The highest milestone that has been reached. None while the bucket refuses to delete an object.
    pub(crate) fn reached_milestone(&self) -> Option<u64> {
        let mut queues = self.queues.lock();
        let reached = queues.milestones.partition_point(|(_, attempts)| *attempts <= queues.attempted);
        queues.milestones.drain(..reached.checked_sub(1)?);
        queues.failed.is_empty().then(|| queues.milestones[0].0)
    }

    /// The number of objects whose last deletion has failed.
    pub(crate) fn failed_count(&self) -> u64 {
        self.queues.lock().failed.len() as u64
    }

    /// The next keys for [`Deletions::delete`]. Only one thread calls the two.
    pub(crate) fn due(&self) -> DueKeys {
        let now = self.client.clock.now();
        let due_in = |queue: &VecDeque<(Duration, String)>| {
            let due = queue.iter().take_while(|(due, _)| *due <= now).take(MAX_KEYS_PER_DELETE);
            Vec::from_iter(due.map(|(_, key)| key.clone()))
        };
        let queues = self.queues.lock();
        match due_in(&queues.scheduled) {
            keys if keys.is_empty() => DueKeys { keys: due_in(&queues.retries), is_retry: true },
            keys => DueKeys { keys, is_retry: false },
        }
    }

    /// Deletes the objects, and sets aside those that remain.
    pub(crate) fn delete(&self, DueKeys { keys, is_retry }: DueKeys) {
        if keys.is_empty() {
            return;
        }
        let undeleted = self.client.delete_each(keys.clone());
        let mut queues = self.queues.lock();
        if is_retry {
            queues.retries.drain(..keys.len());
            keys.iter().for_each(|key| _ = queues.failed.remove(key));
        } else {
            queues.scheduled.drain(..keys.len());
            queues.attempted += keys.len() as u64;
        }
        if let Some(undeleted) = undeleted {
            self.set_aside(&mut queues, undeleted);
        }
    }

    /// Deletes an object without the delay, and returns whether it is gone. If it remains, it is set aside like any
    /// other, and later calls leave it to the retries.
    pub(crate) fn delete_now(&self, key: String) -> bool {
        if self.queues.lock().failed.contains(&key) {
            return false;
        }
        let Some(undeleted) = self.client.delete_each(vec![key]) else { return true };
        self.set_aside(&mut self.queues.lock(), undeleted);
        false
    }

    fn set_aside(&self, queues: &mut Queues, Undeleted { keys, error }: Undeleted) {
        tracing::warn!(
            %error,
            objects = keys.len(),
            first = keys.first(),
            "some objects could not be deleted; they are tried again every minute"
        );
        let due = self.client.clock.now() + RETRY_DELAY;
        for key in keys {
            if queues.failed.insert(key.clone()) {
                queues.retries.push_back((due, key));
            }
        }
    }
}

/// The keys at the head of one queue.
pub(crate) struct DueKeys {
    keys: Vec<String>,
    is_retry: bool,
}

impl DueKeys {
    pub(crate) fn is_empty(&self) -> bool {
        self.keys.is_empty()
    }
}
