//! Reads the log slot by slot, and claims the next epoch when its caller decides to (C-07 to C-10).
//!
//! ```text
//!             ┌──groups, absent──┐
//!             ▼                  │      confirm_end
//!      ┌─▶ reading ──────────────┴─────────────────────▶ confirming the end ─▶ End, reading
//!      │      │ seal      │ claim                               │
//!      │      │           ▼                                     │
//!      │      │        claiming ──occupied──▶ as in reading     │ a snapshot lies
//!      │      ▼           │ written                             ▼ beyond the slot
//!      └─ confirming a seal ◀┘────────────────────────────▶ Outdated
//!             └── the seal is its own ──▶ Leader
//! ```
//! A slot is free either because the log ends there, or because its groups were deleted after a snapshot. Only a
//! listing of the snapshots distinguishes the two. A seal in a slot of the second kind is void. A leader
//! knows where its log ends, so its resignation is never void and needs no listing. Nor does the seal that follows
//! it, because an epoch without a leader never had groups.

use super::excerpt::{Excerpt, split_groups};
use super::inventory::SlotObject;
use super::names::Slot;
use super::seal::Seal;
use super::writer::{Request, Response, SlotWriter, WriteOutcome};
use crate::group::{Group, GroupError, open_group};
use crate::identity::Identity;
use crate::recover::{Chain, ChainBreak};
use bytes::Bytes;

/// A reader of the log that can become its leader.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Follower {
    identity: Identity,
    slot: Slot,
    chain: Chain,
    has_leader: bool,
    state: State,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
enum State {
    Reading,
    ConfirmingEnd,
    ConfirmingSeal { seal: Seal, is_own: bool },
    Claiming(Seal, SlotWriter),
}

/// What a response means to the caller.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Event {
    /// The next groups of the log. They are whole, unless they come from [`Follower::receive`].
    Groups(Excerpt),
    /// Another node has begun an epoch.
    NewEpoch,
    /// The slot was free.
    Absent,
    /// The slot was free because the log ended there.
    End,
    /// The caller leads, beginning with [`Follower::slot`].
    Leader,
    /// The caller must discard its state and begin with the newest snapshot.
    Outdated,
}

/// A slot that holds neither the next groups nor a seal.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SlotError {
    /// The damaged slot.
    pub slot: Slot,
    /// Why its content does not continue the log.
    pub reason: ChainBreak,
}

impl Follower {
    /// Begins with the object that a snapshot is replayed from, or with the first slot.
    pub fn new(identity: Identity, first: Option<SlotObject>) -> Follower {
        let chain = match first {
            Some(object) => Chain::from_place(identity, object.start(identity.geometry)),
            None => Chain::from_segment(identity, 0),
        };
        let slot = first.map(|object| object.slot).unwrap_or_default();
        Follower { identity, slot, chain, has_leader: first.is_some(), state: State::Reading }
    }

    /// The slot after everything that was read.
    pub fn slot(&self) -> Slot {
        self.slot
    }

    /// The groups that were read.
    pub fn chain(&self) -> &Chain {
        &self.chain
    }

    /// Whether a node may hold a lease in the current epoch.
    pub fn has_leader(&self) -> bool {
        self.has_leader
    }

    /// After [`Event::Absent`]: finds out whether the log has ended.
    pub fn confirm_end(&mut self) {
        self.state = State::ConfirmingEnd;
    }

    /// Tries to seal the current slot. `nonce` is a random number.
    pub fn claim(&mut self, nonce: u64) {
        let seal = Seal { slot: self.slot, nonce, is_resignation: false };
        self.state = State::Claiming(seal, SlotWriter::new(self.slot, seal.encode(self.identity.log_id)));
    }

    /// The request to send next.
    pub fn request(&self) -> Request {
        match &self.state {
            State::Reading => Request::Read(self.slot),
            State::ConfirmingEnd | State::ConfirmingSeal { .. } => Request::ListSnapshots,
            State::Claiming(_, writer) => writer.request(),
        }
    }

    /// None if another request is needed first.
    ///
    /// # Errors
    /// The slot is damaged.
    pub fn handle(&mut self, response: Response) -> Result<Option<Event>, SlotError> {
        let event = match (&mut self.state, response) {
            (State::Reading, Response::Object(bytes)) => return self.read(bytes),
            (State::Reading, Response::Absent) => Event::Absent,
            (State::Claiming(seal, writer), response) => {
                match writer.handle(response) {
                    Some(WriteOutcome::Written) => {
                        let seal = *seal;
                        return Ok(self.found_seal(seal, true));
                    }
                    Some(WriteOutcome::Occupied(bytes)) => return self.read(bytes),
                    None => {}
                }
                return Ok(None);
            }
            (_, Response::NewestSnapshot(position)) if position > self.slot.position => Event::Outdated,
            (State::ConfirmingEnd, Response::NewestSnapshot(_)) => Event::End,
            (State::ConfirmingSeal { seal, is_own }, Response::NewestSnapshot(_)) => {
                let is_own = *is_own;
                let seal = *seal;
                self.begin_epoch(seal, is_own)
            }
            _ => return Ok(None),
        };
        self.state = State::Reading;
        Ok(Some(event))
    }

    /// Returns `None` if the seal may be void and has to be confirmed first.
    fn found_seal(&mut self, seal: Seal, is_own: bool) -> Option<Event> {
        let follows_resignation = !self.has_leader && self.slot.claim.epoch > 0;
        self.state = State::ConfirmingSeal { seal, is_own };
        (seal.is_resignation || follows_resignation).then(|| self.begin_epoch(seal, is_own))
    }

    fn begin_epoch(&mut self, seal: Seal, is_own: bool) -> Event {
        self.slot = seal.next_slot();
        self.has_leader = !seal.is_resignation;
        self.state = State::Reading;
        if is_own { Event::Leader } else { Event::NewEpoch }
    }

    fn read(&mut self, bytes: Bytes) -> Result<Option<Event>, SlotError> {
        let slot = self.slot;
        if let Some(seal) = Seal::decode(&bytes, self.identity.log_id, slot) {
            return Ok(self.found_seal(seal, false));
        }
        self.receive(&Excerpt::whole(bytes)).map(Some)
    }

    /// Takes durable groups from the leader, in place of the response to a read.
    ///
    /// # Errors
    /// They do not continue the log.
    pub fn receive(&mut self, excerpt: &Excerpt) -> Result<Event, SlotError> {
        let slot = self.slot;
        let mut place = SlotObject { slot, size: excerpt.size() }.start(self.identity.geometry);
        for group in excerpt.groups().map_err(|error| SlotError { slot, reason: error.into() })? {
            self.chain.accept(place, &group).map_err(|reason| SlotError { slot, reason })?;
            place = self.chain.end();
        }
        self.slot.position = place;
        self.state = State::Reading;
        Ok(Event::Groups(excerpt.clone()))
    }
}

/// The groups of an object: at least one, with padding between them as in a segment.
///
/// # Errors
/// A group is damaged.
pub fn groups_of(bytes: &[u8]) -> Result<Vec<Group<'_>>, GroupError> {
    split_groups(bytes, open_group)
}
