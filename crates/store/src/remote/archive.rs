//! Copies the durable groups of a disk to slots, many in one object. The bucket then holds a log like any other, which
//! is a little shorter than the one on the disk.

use super::backfill::Backfill;
use super::epoch::{Epoch, WriteError};
use crate::group_store::GroupStore;
use crate::medium::ReadMode;
use bytes::Bytes;
use ottla_disk_format::recover::Chain;
use ottla_disk_format::slots::{MAX_IN_FLIGHT, Slot};
use ottla_disk_format::{BLOCK, open_group, peek_group};
use ottla_sync::Mutex;
use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

/// Unless a single group is larger.
const MAX_OBJECT_BYTES: u64 = 4 << 20;

pub(crate) struct Archive {
    pub(crate) epoch: Arc<Epoch>,
    /// None unless the directory has files from before the archive.
    pub(crate) backfill: Option<Arc<Backfill>>,
    disk: Arc<dyn GroupStore>,
    cursor: Mutex<Cursor>,
    end: AtomicU64,
}

struct Cursor {
    /// Ends with the last group that was put into an object.
    chain: Chain,
    next_slot: u64,
    /// Objects whose outcome is unknown. They are sent again as they are (C-02).
    pending: Vec<(Slot, Bytes)>,
}

impl Archive {
    /// `chain` ends with the last group in the bucket.
    pub(crate) fn new(
        epoch: Arc<Epoch>,
        chain: Chain,
        disk: Arc<dyn GroupStore>,
        backfill: Option<Arc<Backfill>>,
    ) -> Archive {
        let cursor = Cursor { chain, next_slot: epoch.first.position, pending: Vec::new() };
        Archive { end: epoch.first.position.into(), epoch, backfill, disk, cursor: Mutex::new(cursor) }
    }

    /// Everything before this position is in the bucket.
    pub(crate) fn end(&self) -> u64 {
        self.end.load(Relaxed)
    }

    /// Returns when the log is in the bucket up to `durable`, which is the end of a group.
    pub(crate) fn copy_up_to(&self, durable: u64) -> Result<(), WriteError> {
        // After a power failure, the disk must not have less than the bucket.
        self.disk.sync(durable)?;
        while self.end() < durable {
            let mut cursor = self.cursor.lock();
            while cursor.pending.len() < MAX_IN_FLIGHT && cursor.next_slot < durable {
                let object =
                    (self.epoch.slot(cursor.next_slot), self.next_object(&mut cursor.chain, durable)?);
                cursor.pending.push(object);
                cursor.next_slot = cursor.chain.end();
            }
            self.epoch.client.in_parallel(&cursor.pending, |(slot, bytes)| self.epoch.write(*slot, bytes))?;
            cursor.pending.clear();
            self.end.store(cursor.next_slot, Relaxed);
        }
        Ok(())
    }

    /// Reads and verifies the groups that continue the chain in one segment.
    fn next_object(&self, chain: &mut Chain, durable: u64) -> io::Result<Bytes> {
        for start in chain.places().filter(|place| *place < durable) {
            let header = peek_group(&self.read(start, BLOCK)?).ok();
            let Some(first) = header.filter(|header| chain.check_header(start, header).is_ok()) else {
                continue;
            };
            let available = durable.min(self.disk.segment_end(start)) - start;
            let bytes = self.read(start, MAX_OBJECT_BYTES.max(first.padded_len()).min(available))?;
            let mut len = 0;
            while open_group(&bytes[len..])
                .is_ok_and(|group| chain.accept(start + len as u64, &group).is_ok())
            {
                len = (chain.end() - start) as usize;
            }
            if len > 0 {
                return Ok(bytes.slice(..len));
            }
        }
        Err(io::Error::other(format!("the log on disk is damaged after position {}", chain.end())))
    }

    /// A segment file may end before the segment does. The remaining bytes are zeros then.
    fn read(&self, position: u64, len: u64) -> io::Result<Bytes> {
        let mut bytes = vec![0; len as usize];
        match self.disk.read(position, &mut bytes, ReadMode::Blocking) {
            Err(error) if error.kind() != io::ErrorKind::UnexpectedEof => Err(error),
            _ => Ok(bytes.into()),
        }
    }
}
