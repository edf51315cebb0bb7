//! The bytes of a group that is not sealed yet.
//!
//! Records are appended under the lock of the state machine. Small ones are copied at once. From the first large batch
//! on, an append only queues its entry, and a thread that holds neither that lock nor the log's copies the queue and
//! extends the checksum. One thread at a time does so for a group, and several groups are assembled in parallel. The
//! writer copies what is still queued, so it never depends on another thread coming back.

use crate::buffer::Buffer;
use ottla_disk_format::record::patch_batch;
use ottla_disk_format::{GROUP_HEADER, PartialChecksum};
use ottla_sync::Mutex;
use ottla_types::record::BatchAppended;
use std::sync::Arc;

/// Space for the header, then the entries.
#[derive(Debug)]
pub(crate) struct GroupContent {
    /// Bytes, the queued ones included.
    len: usize,
    /// None once the assembly has it.
    buffer: Option<Buffer>,
    assembly: Option<Arc<Assembly>>,
}

/// A group whose entries are copied after they were appended.
#[derive(Debug)]
pub(super) struct Assembly {
    queue: Mutex<EntryQueue>,
    /// None once the writer has taken it. Only its holder empties the queue, which keeps the entries in order.
    target: Mutex<Option<GroupBytes>>,
}

#[derive(Debug, Default)]
struct EntryQueue {
    /// The entries without the bytes of their batches.
    heads: Vec<u8>,
    /// Each batch with the place in `heads` at which it belongs.
    batches: Vec<(usize, BatchAppended)>,
}

/// The entries that were copied, and what is known of their checksum.
#[derive(Debug)]
pub(super) struct GroupBytes {
    pub(super) buffer: Buffer,
    pub(super) checksum: PartialChecksum,
}

impl GroupContent {
    pub(super) fn new(mut buffer: Buffer) -> GroupContent {
        // Sealing writes all of the header. To touch new memory here would cost a page fault under the locks.
        buffer.resize_for_read(GROUP_HEADER);
        GroupContent { len: GROUP_HEADER, buffer: Some(buffer), assembly: None }
    }

    pub(crate) fn len(&self) -> usize {
        self.len
    }

    /// Queues all further entries instead of copying them.
    pub(crate) fn defer_copies(&mut self) {
        if let Some(buffer) = self.buffer.take() {
            let target = Mutex::new(Some(GroupBytes::new(buffer)));
            self.assembly = Some(Arc::new(Assembly { queue: Mutex::default(), target }));
        }
    }

    /// Adds an entry: its length, `head`, and the bytes of its batch.
    pub(crate) fn push(&mut self, head: &[u8], batch: Option<&BatchAppended>) {
        let len = head.len() + batch.map_or(0, |batch| batch.payload.len());
        let prefix = (len as u32).to_le_bytes();
        self.len += prefix.len() + len;
        if let Some(buffer) = &mut self.buffer {
            buffer.write(&prefix);
            buffer.write(head);
            batch.into_iter().for_each(|batch| write_batch(buffer, batch));
        } else if let Some(assembly) = &self.assembly {
            let EntryQueue { heads, batches } = &mut *assembly.queue.lock();
            heads.extend_from_slice(&prefix);
            heads.extend_from_slice(head);
            batches.extend(batch.map(|batch| (heads.len(), batch.clone())));
        }
    }

    /// The assembly, if batches wait in its queue.
    pub(super) fn pending_assembly(&self) -> Option<Arc<Assembly>> {
        self.assembly.as_ref().filter(|assembly| !assembly.queue.lock().batches.is_empty()).cloned()
    }

    /// All bytes. Waits for a thread that is copying.
    #[expect(
        clippy::expect_used,
        reason = "only this function takes the buffer, and it consumes the content"
    )]
    pub(super) fn finish(self) -> GroupBytes {
        let bytes = self.buffer.map(GroupBytes::new).or_else(|| self.assembly?.finish());
        let bytes = bytes.expect("the content or its assembly has the buffer");
        assert_eq!(bytes.buffer.len(), self.len, "a group that lacks an entry must not be sealed");
        bytes
    }
}

impl Assembly {
    /// Copies until the queue is empty, unless another thread does. The size of a group bounds the work.
    pub(super) fn advance(&self) {
        if let Some(Some(target)) = self.target.try_lock().as_deref_mut() {
            self.copy_to(target);
        }
    }

    fn finish(&self) -> Option<GroupBytes> {
        let mut target = self.target.lock().take()?;
        self.copy_to(&mut target);
        Some(target)
    }

    fn copy_to(&self, GroupBytes { buffer, checksum }: &mut GroupBytes) {
        loop {
            let EntryQueue { heads, batches } = std::mem::take(&mut *self.queue.lock());
            if heads.is_empty() {
                return;
            }
            let batch_bytes: usize = batches.iter().map(|(_, batch)| batch.payload.len()).sum();
            buffer.reserve(buffer.len() + heads.len() + batch_bytes);
            let mut copied = 0;
            for (place, batch) in batches {
                buffer.write(&heads[copied..place]);
                write_batch(buffer, &batch);
                copied = place;
            }
            buffer.write(&heads[copied..]);
            checksum.extend_to(&buffer.as_ref()[GROUP_HEADER..]);
        }
    }
}

impl GroupBytes {
    fn new(buffer: Buffer) -> GroupBytes {
        GroupBytes { buffer, checksum: PartialChecksum::default() }
    }
}

fn write_batch(buffer: &mut Buffer, batch: &BatchAppended) {
    let start = buffer.len();
    buffer.write(&batch.payload);
    patch_batch(batch, &mut buffer.as_mut()[start..]);
}
