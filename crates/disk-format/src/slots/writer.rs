//! Writes one slot, whatever happens to the single requests (C-02 to C-04).
//!
//! ```text
//!   creating ──Exists──▶ reading ──other bytes──▶ Occupied
//!     │    ◀──Absent───     │ the same bytes
//!     └─Created─▶ Written ◀─┘
//! ```
//! A request whose outcome is unknown has no response. The caller sends it again.

use super::names::Slot;
use bytes::Bytes;

/// A leader begins at most this many slots after its durable prefix (C-06).
pub const MAX_IN_FLIGHT: usize = 8;

/// A request to the bucket.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Request {
    /// Creates the object if the slot is free.
    Create(Slot, Bytes),
    /// Reads the whole object.
    Read(Slot),
    /// Lists the snapshots.
    ListSnapshots,
}

/// The response to a [`Request`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Response {
    /// The object was created.
    Created,
    /// The object was not created, because of another request for the slot.
    Exists,
    /// The content of the slot.
    Object(Bytes),
    /// The slot has no object.
    Absent,
    /// The position of the newest snapshot, or 0.
    NewestSnapshot(u64),
}

/// How the write of a slot has ended.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum WriteOutcome {
    /// The slot has the writer's bytes.
    Written,
    /// The slot has these other bytes.
    Occupied(Bytes),
}

/// The write of one slot.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct SlotWriter {
    slot: Slot,
    bytes: Bytes,
    is_reading: bool,
}

impl SlotWriter {
    /// Every attempt sends these bytes.
    pub fn new(slot: Slot, bytes: Bytes) -> SlotWriter {
        SlotWriter { slot, bytes, is_reading: false }
    }

    /// The request to send next.
    pub fn request(&self) -> Request {
        if self.is_reading {
            Request::Read(self.slot)
        } else {
            Request::Create(self.slot, self.bytes.clone())
        }
    }

    /// None if another request is needed.
    pub fn handle(&mut self, response: Response) -> Option<WriteOutcome> {
        self.is_reading = response == Response::Exists;
        match response {
            Response::Created => Some(WriteOutcome::Written),
            Response::Object(found) if found == self.bytes => Some(WriteOutcome::Written),
            Response::Object(found) => Some(WriteOutcome::Occupied(found)),
            Response::Exists | Response::Absent | Response::NewestSnapshot(_) => None,
        }
    }
}
