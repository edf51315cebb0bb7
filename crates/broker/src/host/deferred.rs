//! Commands that wait because the log is not ready for more records: its writer is far behind, or its next space is not
//! reserved yet. Reads overtake them, so a slow disk does not hold up what memory can answer.

use super::Message;
use ottla_types::Millis;
use std::collections::VecDeque;

/// How often the queue is searched for Produce requests whose connection has ended.
const CLEANUP_INTERVAL: Millis = Millis(1000);

/// The commands in the order of their arrival. The budget of requests bounds those whose connection waits.
#[derive(Default)]
pub(super) struct DeferredCommands {
    /// Each with the bytes of its batches.
    queue: VecDeque<(Message, u64)>,
    next_cleanup: Millis,
}

impl DeferredCommands {
    pub(super) fn is_empty(&self) -> bool {
        self.queue.is_empty()
    }

    pub(super) fn push(&mut self, now: Millis, command: Message, bytes: u64) {
        if self.next_cleanup <= now {
            self.next_cleanup = now.after(CLEANUP_INTERVAL);
            self.queue
                .retain(|(command, _)| !matches!(command, Message::Produce(one) if one.caller.is_closed()));
        }
        self.queue.push_back((command, bytes));
    }

    /// The bytes of the first command.
    pub(super) fn first_bytes(&self) -> Option<u64> {
        self.queue.front().map(|(_, bytes)| *bytes)
    }

    /// The first command, if the log is ready for its bytes.
    pub(super) fn pop_if(&mut self, is_ready: impl FnOnce(u64) -> bool) -> Option<Message> {
        self.queue.pop_front_if(|(_, bytes)| is_ready(*bytes)).map(|(command, _)| command)
    }

    /// Drops all of them: their callers see that the host is gone.
    pub(super) fn clear(&mut self) {
        self.queue.clear();
    }
}
