//! Lends the shard to readers between two turns, so that any number of threads plan fetches and look up topics at once.
//!
//! The state machine withdraws the shard before it changes it, and then waits for the reads that have begun. A reader
//! never waits: without a shard it sends a message. After a failure, a panic or a stop the shard is not lent again.

use super::watch::Watchers;
use ottla_core::Shard;
use ottla_store::LogReader;
use ottla_sync::{Mutex, MutexGuard};
use ottla_types::Millis;
use std::ops::{Deref, DerefMut};
use std::sync::{Arc, PoisonError, RwLock};

/// The state at the end of the last turn.
pub(super) struct ShardView {
    pub(super) shard: Arc<Shard>,
    pub(super) now: Millis,
    has_durable_catalog: bool,
    log: Arc<LogReader>,
}

impl ShardView {
    /// Whether clients may see the catalog: no crash can undo it, and no other leader has changed it (C-16).
    pub(super) fn may_show_catalog(&self) -> bool {
        self.has_durable_catalog && self.log.holds_lease()
    }
}

/// The readers' side.
#[derive(Default)]
pub(super) struct SharedShard {
    view: RwLock<Option<ShardView>>,
    /// A reader registers while it has the view, so no partition advances between its plan and its watch.
    pub(super) watchers: Mutex<Watchers>,
}

impl std::fmt::Debug for SharedShard {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("SharedShard").finish_non_exhaustive()
    }
}

impl SharedShard {
    /// None while the shard is not lent. `look` must not send a message to the host, whose turn would wait for it.
    pub(super) fn try_read<R>(&self, look: impl FnOnce(&ShardView) -> R) -> Option<R> {
        self.view.try_read().ok()?.as_ref().map(look)
    }

    fn set(&self, view: Option<ShardView>) {
        *self.view.write().unwrap_or_else(PoisonError::into_inner) = view;
    }
}

/// The state machine's side. A mutable access withdraws the shard from the readers.
pub(super) struct OwnedShard {
    shard: Arc<Shard>,
    shared: Arc<SharedShard>,
    log: Arc<LogReader>,
    is_lent: bool,
}

impl OwnedShard {
    pub(super) fn new(shard: Shard, log: LogReader) -> OwnedShard {
        OwnedShard { shard: Arc::new(shard), shared: Arc::default(), log: Arc::new(log), is_lent: false }
    }

    pub(super) fn shared(&self) -> Arc<SharedShard> {
        Arc::clone(&self.shared)
    }

    pub(super) fn watchers(&self) -> MutexGuard<'_, Watchers> {
        self.shared.watchers.lock()
    }

    pub(super) fn lend(&mut self, now: Millis, has_durable_catalog: bool) {
        let shard = Arc::clone(&self.shard);
        self.shared.set(Some(ShardView { shard, now, has_durable_catalog, log: Arc::clone(&self.log) }));
        self.is_lent = true;
    }

    pub(super) fn withdraw(&mut self) {
        if std::mem::take(&mut self.is_lent) {
            self.shared.set(None);
        }
    }
}

impl Deref for OwnedShard {
    type Target = Shard;

    fn deref(&self) -> &Shard {
        &self.shard
    }
}

impl DerefMut for OwnedShard {
    #[expect(clippy::expect_used, reason = "only the view has another reference, and readers only borrow it")]
    fn deref_mut(&mut self) -> &mut Shard {
        self.withdraw();
        Arc::get_mut(&mut self.shard).expect("the shard was withdrawn")
    }
}

impl Drop for OwnedShard {
    fn drop(&mut self) {
        self.withdraw();
    }
}
