//! Passes the input from its thread to the producer, in bounded memory.
//!
//! The chunks of one read travel together, because a handover between threads costs as much as sending a small record.

use crate::failure::Failure;
use bytes::Bytes;
use std::cell::RefCell;
use std::io::{self, Read};
use std::sync::Arc;
use tokio::runtime::Handle;
use tokio::sync::{Semaphore, mpsc};

/// Reading pauses when the chunks that wait to be sent take this much memory.
const BYTES_AHEAD: u32 = 8 << 20;
/// The memory of a chunk besides its content, including that of its record later.
const CHUNK_OVERHEAD_BYTES: usize = 400;

/// The input of one record.
pub(super) struct Chunk {
    pub(super) content: Bytes,
    /// The name of the file.
    pub(super) source: &'static str,
    /// Its number within the file, from 1; for JSON, its first line.
    pub(super) number: u64,
    /// Its size with the delimiter.
    pub(super) input_bytes: u64,
}

/// The chunks that have been read. A failure is the last item.
pub(super) struct ChunkReceiver {
    groups: mpsc::UnboundedReceiver<Result<Vec<Chunk>, Failure>>,
    free_bytes: Arc<Semaphore>,
}

pub(super) struct ChunkSender {
    pending: RefCell<Vec<Chunk>>,
    groups: mpsc::UnboundedSender<Result<Vec<Chunk>, Failure>>,
    free_bytes: Arc<Semaphore>,
    runtime: Handle,
}

struct FlushingReader<'a, R> {
    reader: R,
    sender: &'a ChunkSender,
}

pub(super) fn open() -> (ChunkSender, ChunkReceiver) {
    let (sender, groups) = mpsc::unbounded_channel();
    let free_bytes = Arc::new(Semaphore::new(BYTES_AHEAD as usize));
    let receiver = ChunkReceiver { groups, free_bytes: Arc::clone(&free_bytes) };
    (
        ChunkSender { pending: RefCell::default(), groups: sender, free_bytes, runtime: Handle::current() },
        receiver,
    )
}

/// What a group counts towards [`BYTES_AHEAD`]. A larger one waits until it is alone.
fn weight(group: &[Chunk]) -> u32 {
    let bytes: usize = group.iter().map(|chunk| chunk.content.len() + CHUNK_OVERHEAD_BYTES).sum();
    u32::try_from(bytes).map_or(BYTES_AHEAD, |bytes| bytes.min(BYTES_AHEAD))
}

impl ChunkReceiver {
    /// Waits for a chunk, and adds all that are there. Returns false at the end of the input.
    pub(super) async fn receive(&mut self, chunks: &mut Vec<Result<Chunk, Failure>>) -> bool {
        let mut groups = Vec::new();
        let count = self.groups.recv_many(&mut groups, usize::MAX).await;
        for group in groups {
            match group {
                Ok(group) => {
                    self.free_bytes.add_permits(weight(&group) as usize);
                    chunks.extend(group.into_iter().map(Ok));
                }
                Err(failure) => chunks.push(Err(failure)),
            }
        }
        count > 0
    }
}

impl Drop for ChunkReceiver {
    fn drop(&mut self) {
        self.free_bytes.close();
    }
}

impl ChunkSender {
    pub(super) fn push(&self, chunk: Chunk) {
        self.pending.borrow_mut().push(chunk);
    }

    /// A reader that sends the pending chunks before each read, which may wait for a pipe or a user.
    pub(super) fn flushing_before(&self, reader: impl Read) -> impl Read {
        FlushingReader { reader, sender: self }
    }

    /// Sends the remaining chunks, and then the failure.
    pub(super) fn finish(self, result: Result<(), Failure>) {
        // The command may have ended already.
        let _ = self.flush();
        if let Err(failure) = result {
            let _ = self.groups.send(Err(failure));
        }
    }

    /// Blocks until there is room. Fails if the command has ended.
    fn flush(&self) -> io::Result<()> {
        let group = self.pending.take();
        if !group.is_empty() {
            self.runtime
                .block_on(self.free_bytes.acquire_many(weight(&group)))
                .map_err(io::Error::other)?
                .forget();
            self.groups.send(Ok(group)).map_err(|_| io::ErrorKind::BrokenPipe)?;
        }
        Ok(())
    }
}

impl<R: Read> Read for FlushingReader<'_, R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        self.sender.flush()?;
        self.reader.read(buffer)
    }
}
