//! What a turn leaves for the time after it has released the lock. To wake a task or a thread is often a system call.

use super::submission::Pending;
use super::watch::WaitList;
use super::{Deliver, TraceNotes};
use ottla_core::Reply;
use ottla_store::{Assembler, Kick};

/// Something to send when the log is durable to a position.
pub(super) enum DelayedSend {
    /// The reply to a command.
    Reply(Pending, Reply, TraceNotes),
    /// The result of a read of the shard, or records for the witness.
    Read(Deliver),
}

impl DelayedSend {
    fn send(self) {
        match self {
            DelayedSend::Reply(pending, reply, traced) => pending.send(reply, &traced),
            DelayedSend::Read(deliver) => deliver(),
        }
    }
}

pub(super) struct Deliveries {
    /// Only replies that are already durable, or whose records the witness holds.
    pub(super) answers: Vec<DelayedSend>,
    /// The readers of partitions that have advanced.
    pub(super) readers: Vec<WaitList>,
    assembler: Assembler,
}

impl Deliveries {
    pub(super) fn new(assembler: Assembler) -> Deliveries {
        Deliveries { answers: Vec::new(), readers: Vec::new(), assembler }
    }

    /// Takes all of them. The returned closure wakes the readers, sends the replies, and gives the log its `kick`.
    pub(super) fn take(&mut self, kick: Option<Kick>) -> impl FnOnce() + use<> {
        let empty = Deliveries::new(self.assembler.clone());
        let Deliveries { answers, readers, assembler } = std::mem::replace(self, empty);
        move || {
            readers.into_iter().for_each(WaitList::notify);
            answers.into_iter().for_each(DelayedSend::send);
            if let Some(kick) = kick {
                assembler.assemble_and_kick(kick);
            }
        }
    }
}
