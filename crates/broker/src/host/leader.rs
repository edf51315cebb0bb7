//! What the handles of a host that writes the log share.

use super::mailbox::Mailbox;
use super::rewrite::Workers;
use super::shared_shard::SharedShard;
use super::{HostError, Message};
use ottla_store::CallerWriter;
use std::sync::{Arc, OnceLock};
use tokio::runtime::{Handle, Id};

#[derive(Debug)]
pub(super) struct Leader {
    mailbox: Mailbox,
    shard: Arc<SharedShard>,
    pub(super) workers: Arc<Workers>,
    writer: Option<CallerWriter>,
    /// Only its threads write. Those of an embedding program must not wait for the disk.
    runtime: OnceLock<Id>,
}

impl Leader {
    pub(super) fn new(
        mailbox: Mailbox,
        shard: Arc<SharedShard>,
        workers: Arc<Workers>,
        writer: Option<CallerWriter>,
    ) -> Leader {
        Leader { mailbox, shard, workers, writer, runtime: OnceLock::new() }
    }

    /// None while messages wait, so that a read overtakes none.
    pub(super) fn shared_shard(&self) -> Option<&SharedShard> {
        self.mailbox.is_empty().then_some(&self.shard)
    }

    pub(super) fn write_on(&self, runtime: &Handle) {
        if let (Some(writer), Ok(())) = (&self.writer, self.runtime.set(runtime.id())) {
            let runtime = runtime.clone();
            // The blocked thread may be the one that watches the sockets. A new task wakes another one.
            writer.on_stall(move || drop(runtime.spawn(async {})));
        }
    }

    pub(super) fn send(&self, message: Message) -> Result<(), HostError> {
        let is_own_thread = |id: &Id| Handle::try_current().is_ok_and(|current| current.id() == *id);
        match (&self.writer, &message) {
            (Some(writer), Message::Produce(_) | Message::Submit(..))
                if self.runtime.get().is_some_and(is_own_thread) =>
            {
                writer.write_after(|| self.mailbox.send(message))
            }
            _ => self.mailbox.send(message),
        }
    }
}
