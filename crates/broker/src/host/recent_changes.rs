//! The latest notes of destructive changes, for the console. Finding all of them takes a scan of the whole history.

use ottla_sync::Mutex;
use ottla_types::record::ChangeNoted;
use std::collections::VecDeque;

const MAX_CHANGES: usize = 200;

/// The notes that this process has applied since it began to serve.
#[derive(Debug, Default)]
pub(crate) struct RecentChanges(Mutex<VecDeque<ChangeNoted>>);

impl RecentChanges {
    pub(super) fn add(&self, note: &ChangeNoted) {
        let mut notes = self.0.lock();
        notes.truncate(MAX_CHANGES - 1);
        notes.push_front(note.clone());
    }

    pub(crate) fn newest_first(&self) -> Vec<ChangeNoted> {
        self.0.lock().iter().cloned().collect()
    }
}
