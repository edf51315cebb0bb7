//! Reads the log in a bucket from its newest snapshot: sends the requests of a [`Follower`], and replays the groups.

use super::ReplayItem;
use super::scan::restore;
use crate::blob::BlobStore;
use crate::error::OpenError;
use crate::names::Listing;
use crate::remote::{BucketBlobs, BucketIdentity, Usage, execute, list_slots};
use crate::snapshot::{SnapshotSearch, find_newest};
use bytes::Bytes;
use ottla_bucket::Client;
use ottla_layout::slots::{
    Event, Follower, LOG_FOLDER, MAX_IN_FLIGHT, Request, Response, Slot, SlotError, SlotObject, groups_of,
};
use ottla_layout::{GROUP_HEADER, Identity, peek_group};
use std::collections::{BTreeMap, VecDeque};
use std::io;

/// After this many occupied slots in a row, a listing finds the next ones, which are then read in parallel.
const LIST_AFTER_SLOTS: u32 = 8;
const PREFETCH_BYTES: u64 = 32 << 20;

pub(crate) struct BucketScan {
    client: Client,
    usage: Usage,
    pub(crate) follower: Follower,
    /// The pieces that are not restored yet, and the damaged snapshots.
    pub(crate) snapshots: SnapshotSearch,
    /// The position of the snapshot that is used.
    pub(crate) snapshot: Option<u64>,
    /// The snapshots show that the log reaches this position.
    proven: u64,
    pub(crate) records: u64,
    /// The position and the checksum of the last group.
    pub(crate) last_group: Option<(u64, u32)>,
    slots_in_a_row: u32,
    listed: VecDeque<SlotObject>,
    prefetched: BTreeMap<Slot, Bytes>,
}

impl BucketScan {
    pub(crate) fn new(
        client: &Client,
        BucketIdentity { identity, usage }: BucketIdentity,
    ) -> Result<BucketScan, OpenError> {
        let blobs = BucketBlobs::load(client, None)?;
        let positions = Listing::of(blobs.list()?).snapshots;
        let snapshots = find_newest(&blobs, &identity, positions.iter().copied())?;
        let last_piece = snapshots.newest.as_ref().map(|pieces| pieces.last);
        let mut scan = BucketScan {
            client: client.clone(),
            usage,
            follower: Follower::new(identity, None),
            snapshot: snapshots.newest.as_ref().map(|pieces| pieces.first),
            proven: last_piece.max(positions.last().copied()).unwrap_or(0),
            snapshots,
            records: 0,
            last_group: None,
            slots_in_a_row: 0,
            listed: VecDeque::new(),
            prefetched: BTreeMap::new(),
        };
        if let Some((position, claim)) =
            scan.snapshot.zip(scan.snapshot.and_then(|position| blobs.claim_of_snapshot(position)))
        {
            scan.follower =
                Follower::new(identity, Some(scan.find_first(identity, Slot { claim, position })?));
        }
        Ok(scan)
    }

    /// Finds the object with the last byte before a snapshot's position.
    fn find_first(&mut self, identity: Identity, snapshot: Slot) -> Result<SlotObject, OpenError> {
        // An object lies in one segment, and its slot may be named after a position in the segment before.
        let earliest = snapshot.position.checked_sub(2 * identity.geometry.segment_size());
        let after = earliest.map(|position| Slot { position, ..snapshot }.key()).unwrap_or_default();
        self.listed = list_slots(&self.client, &snapshot.claim.folder(), &after)?.into();
        let first = self.listed.iter().rfind(|object| object.slot < snapshot).copied();
        match first.filter(|object| !object.is_seal() && object.end(identity.geometry) >= snapshot.position) {
            Some(first) => Ok(first),
            None if self.send(&Request::ListSnapshots)? != Response::NewestSnapshot(snapshot.position) => {
                Err(OpenError::Outdated)
            }
            None => Err(OpenError::Missing {
                file: format!("the object before {}", snapshot.key()),
                why: "the newest snapshot is replayed from it".to_owned(),
            }),
        }
    }

    /// Sends requests until the follower has an event.
    pub(crate) fn next_event(&mut self, replay: &mut dyn FnMut(ReplayItem)) -> Result<Event, OpenError> {
        let (slot, client) = (self.follower.slot(), self.client.clone());
        let mut backoff = client.backoff();
        let event = loop {
            let response = self.send(&self.follower.request())?;
            let was_absent = response == Response::Absent;
            match self.follower.handle(response).map_err(damaged)? {
                Some(event) => break event,
                None if was_absent => backoff.pause(),
                None => {}
            }
        };
        self.slots_in_a_row += 1;
        match &event {
            Event::Groups(bytes) => self.replay_groups(slot, bytes, replay)?,
            Event::Outdated => return Err(OpenError::Outdated),
            Event::End => self.check_end(slot)?,
            Event::Absent | Event::NewEpoch | Event::Leader => self.slots_in_a_row = 0,
        }
        Ok(event)
    }

    /// Whether the log was read up to the last piece of the snapshot. Before that, the state lacks some units.
    pub(crate) fn has_whole_snapshot(&self) -> bool {
        self.follower.slot().position >= self.proven
    }

    pub(crate) fn note_end(&mut self) {
        self.slots_in_a_row = 0;
    }

    /// Takes slots in the place of a listing. A wrong one only costs a request.
    pub(crate) fn set_next_slots(&mut self, slots: &[(u64, u64)]) {
        let next = self.follower.slot();
        self.listed = slots
            .iter()
            .map(|&(position, size)| SlotObject { slot: Slot { position, ..next }, size })
            .collect();
        self.slots_in_a_row = 0;
    }

    /// Replays up to the end that the log has at some moment during the call.
    pub(crate) fn replay_to_end(&mut self, replay: &mut dyn FnMut(ReplayItem)) -> Result<(), OpenError> {
        loop {
            match self.next_event(replay)? {
                Event::Absent => self.follower.confirm_end(),
                Event::End => return Ok(()),
                _ => {}
            }
        }
    }

    /// A lost object looks like the end of the log. A snapshot, a later epoch, or a later group that calls the slot
    /// durable shows the difference, and the log must then not be sealed there.
    fn check_end(&mut self, end: Slot) -> Result<(), OpenError> {
        let later = list_slots(&self.client, LOG_FOLDER, &end.key())?;
        let was_written = match later.last() {
            None => false,
            Some(last) if last.is_seal() || last.slot.claim != end.claim => true,
            Some(last) => {
                let header = self.client.read(&last.slot.key(), Some(0..GROUP_HEADER as u64))?;
                // The groups of an archive say what was durable on the disk. Only their number proves something.
                let is_durable = peek_group(&header).is_ok_and(|header| header.durable > end.position);
                later.len() >= MAX_IN_FLIGHT || (is_durable && self.usage == Usage::Log)
            }
        };
        // The leader may have written the slot meanwhile, and may even have deleted it again.
        if !(was_written || end.position < self.proven) || self.send(&Request::Read(end))? != Response::Absent
        {
            return Ok(());
        }
        match self.send(&Request::ListSnapshots)? {
            Response::NewestSnapshot(position) if position > end.position => Err(OpenError::Outdated),
            _ => Err(OpenError::Missing {
                file: end.key(),
                why: "later objects show that the log continued there".to_owned(),
            }),
        }
    }

    fn replay_groups(
        &mut self,
        slot: Slot,
        bytes: &[u8],
        replay: &mut dyn FnMut(ReplayItem),
    ) -> Result<(), OpenError> {
        let floor = self.snapshot.unwrap_or(0);
        for group in groups_of(bytes).map_err(|error| damaged(SlotError { slot, reason: error.into() }))? {
            for entry in group.entries().filter(|entry| entry.position >= floor) {
                restore(&mut self.snapshots.newest, entry.position, replay)?;
                let unreadable = |source| OpenError::Record {
                    file: slot.key(),
                    offset: entry.position - group.header.position,
                    source,
                };
                replay(ReplayItem::decode(entry).map_err(unreadable)?);
                self.records += 1;
            }
            self.last_group = Some((group.header.position, group.checksum));
        }
        restore(&mut self.snapshots.newest, self.follower.slot().position, replay)
    }

    fn send(&mut self, request: &Request) -> io::Result<Response> {
        if let Request::Read(slot) = request
            && let Some(bytes) = self.prefetch(*slot)?
        {
            return Ok(Response::Object(bytes));
        }
        let damaged: Vec<u64> = self.snapshots.skipped.iter().map(|skipped| skipped.position).collect();
        self.client.retry(|bucket| execute(bucket, request, &damaged))
    }

    /// The content of a slot that a listing has shown.
    fn prefetch(&mut self, slot: Slot) -> io::Result<Option<Bytes>> {
        while self.listed.pop_front_if(|object| object.slot < slot).is_some() {}
        if self.listed.is_empty() && self.slots_in_a_row >= LIST_AFTER_SLOTS {
            (self.listed, self.slots_in_a_row) =
                (list_slots(&self.client, &slot.claim.folder(), &slot.key())?.into(), 0);
        }
        if !self.prefetched.contains_key(&slot)
            && self.listed.front().is_some_and(|object| object.slot == slot)
        {
            let mut bytes = 0;
            let next = self.listed.iter().take(8 * self.client.parallelism).take_while(|object| {
                bytes += object.size;
                bytes <= PREFETCH_BYTES
            });
            let slots: Vec<Slot> = next.map(|object| object.slot).collect();
            let found = self
                .client
                .in_parallel(&slots, |slot| self.client.retry(|bucket| bucket.get(&slot.key(), None)))?;
            self.prefetched =
                slots.into_iter().zip(found).filter_map(|(slot, bytes)| Some((slot, bytes?))).collect();
        }
        Ok(self.prefetched.remove(&slot))
    }
}

fn damaged(error: SlotError) -> OpenError {
    OpenError::Damaged { file: error.slot.key(), offset: 0, what: error.reason.to_string() }
}
