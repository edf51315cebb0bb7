//! The part of appending that needs no lock of the caller: copying large batches, and waking the writer.

use super::{Kick, LogCore};
use std::sync::{Arc, Weak};

/// Completes appends on any thread. It does not keep the log open.
#[derive(Clone, Debug)]
pub struct Assembler {
    core: Weak<LogCore>,
}

impl Assembler {
    pub(crate) fn new(core: &Arc<LogCore>) -> Assembler {
        Assembler { core: Arc::downgrade(core) }
    }

    /// Copies and checksums the batches that were only queued, and then asks the writer to write the appended records.
    pub fn assemble_and_kick(&self, kick: Kick) {
        let Some(core) = self.core.upgrade() else { return };
        let mut state = core.lock();
        let groups = state.closed.iter().chain(&state.open);
        let pending: Vec<_> = groups.filter_map(|group| group.content.pending_assembly()).collect();
        if !pending.is_empty() {
            drop(state);
            pending.into_iter().for_each(|assembly| assembly.advance());
            state = core.lock();
        }
        core.kick_and_unlock(state, kick);
    }
}
