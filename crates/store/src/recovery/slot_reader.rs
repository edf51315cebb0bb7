//! Sends the requests of a follower. A follower asks for one slot at a time, which is slower than a leader writes them.
//! So the reader lists the next slots, of all epochs, and downloads them in parallel.

use crate::remote::{execute, list_slots};
use bytes::Bytes;
use ottla_bucket::{Client, Object, ObjectRead};
use ottla_disk_format::slots::{Excerpt, LOG_FOLDER, Request, Response, Slot, SlotObject};
use std::collections::{BTreeMap, VecDeque};
use std::io;

/// After this many occupied slots in a row, the reader lists the following ones.
const LIST_AFTER_SLOTS: u32 = 8;
/// A listing of at most this many slots shows that the follower is near the end of the log.
const NEAR_END_SLOTS: usize = 32;
const PREFETCH_BYTES: u64 = 32 << 20;
/// Most slots are small, so downloads are latency-bound. The client's parallelism is multiplied by this factor.
const THREAD_FACTOR: usize = 4;
const SLOTS_PER_THREAD: usize = 4;

pub(super) struct SlotReader {
    client: Client,
    /// The positions of the snapshots that count as absent.
    damaged_snapshots: Vec<u64>,
    slots_in_a_row: u32,
    listed: VecDeque<SlotObject>,
    /// The number of slots in the last listing.
    backlog: usize,
    is_near_end: bool,
    prefetched: BTreeMap<Slot, Bytes>,
    /// What the leader has sent.
    received: BTreeMap<Slot, Excerpt>,
    /// Whether the last response came from `prefetched`.
    was_prefetched: bool,
    /// The snapshot listing taken after `prefetched` was downloaded, which confirms every seal in it (C-10).
    snapshots_after_prefetch: Option<Response>,
}

impl SlotReader {
    /// `listed` has the slots that are read first, in order.
    pub(super) fn new(client: &Client, damaged_snapshots: Vec<u64>, listed: Vec<SlotObject>) -> SlotReader {
        let parallelism = if client.parallelism > 1 { THREAD_FACTOR * client.parallelism } else { 1 };
        SlotReader {
            client: Client { parallelism, ..client.clone() },
            damaged_snapshots,
            slots_in_a_row: 0,
            backlog: listed.len(),
            listed: listed.into(),
            is_near_end: false,
            prefetched: BTreeMap::new(),
            received: BTreeMap::new(),
            was_prefetched: false,
            snapshots_after_prefetch: None,
        }
    }

    /// Whether all slots of the first listing were read, and further reading would not bring the end any closer.
    pub(super) fn is_near_end(&self) -> bool {
        self.is_near_end
    }

    /// The number of slots that are known to exist and were not read yet.
    pub(super) fn remaining_slots(&self) -> usize {
        self.listed.len()
    }

    /// The log ends at the next slot, so a listing would find nothing.
    pub(super) fn note_end(&mut self) {
        self.slots_in_a_row = 0;
    }

    /// Uses these slots instead of a listing. A wrong one only costs an extra request.
    pub(super) fn set_next_slots(&mut self, slots: impl Iterator<Item = SlotObject>) {
        self.listed = slots.collect();
        self.slots_in_a_row = 0;
    }

    /// Stores durable groups that the leader has sent, so that they need not be downloaded.
    pub(super) fn add_received(&mut self, slot: Slot, content: Excerpt) {
        self.client.bucket.note_durable(Object { key: slot.key(), size: content.size() });
        self.received.insert(slot, content);
    }

    /// The groups that the leader has sent, if the request would download them.
    pub(super) fn take_received(&mut self, request: &Request) -> Option<Excerpt> {
        let Request::Read(slot) = request else { return None };
        self.received = self.received.split_off(slot);
        self.was_prefetched = false;
        self.received.remove(slot)
    }

    pub(super) fn send(&mut self, request: &Request) -> io::Result<Response> {
        let follows_prefetched = std::mem::take(&mut self.was_prefetched);
        match request {
            Request::Read(slot) => self.read(*slot),
            Request::ListSnapshots if follows_prefetched => {
                let known = self.snapshots_after_prefetch.take();
                let snapshots = known.map_or_else(|| self.execute(request), Ok)?;
                Ok(self.snapshots_after_prefetch.insert(snapshots).clone())
            }
            Request::ListSnapshots | Request::Create(..) => self.execute(request),
        }
    }

    fn execute(&self, request: &Request) -> io::Result<Response> {
        self.client.retry(|bucket| execute(bucket, request, &self.damaged_snapshots))
    }

    fn read(&mut self, slot: Slot) -> io::Result<Response> {
        while self.listed.pop_front_if(|object| object.slot < slot).is_some() {}
        self.prefetched = self.prefetched.split_off(&slot);
        if !self.prefetched.contains_key(&slot) {
            if self.listed.is_empty() && self.slots_in_a_row >= LIST_AFTER_SLOTS {
                self.list_from(slot)?;
            }
            if self.listed.front().is_some_and(|object| object.slot == slot) {
                self.prefetch()?;
            }
        }
        let bytes = self.prefetched.remove(&slot);
        self.was_prefetched = bytes.is_some();
        let response =
            bytes.map_or_else(|| self.execute(&Request::Read(slot)), |bytes| Ok(Response::Object(bytes)))?;
        self.slots_in_a_row =
            if response == Response::Absent { 0 } else { self.slots_in_a_row.saturating_add(1) };
        Ok(response)
    }

    fn list_from(&mut self, slot: Slot) -> io::Result<()> {
        let before = Slot { position: slot.position.saturating_sub(1), ..slot };
        self.listed = list_slots(&self.client, LOG_FOLDER, &before.key())?.into();
        self.is_near_end = self.listed.len() <= NEAR_END_SLOTS || self.listed.len() >= self.backlog;
        self.backlog = self.listed.len();
        self.slots_in_a_row = 0;
        Ok(())
    }

    fn prefetch(&mut self) -> io::Result<()> {
        let mut bytes = 0;
        let next = self.listed.iter().take(SLOTS_PER_THREAD * self.client.parallelism).take_while(|object| {
            bytes += object.size;
            bytes <= PREFETCH_BYTES
        });
        let slots: Vec<Slot> = next.map(|object| object.slot).collect();
        let reads = Vec::from_iter(slots.iter().map(|slot| ObjectRead { key: slot.key(), range: None }));
        let found = self.client.get_all(&reads)?;
        self.prefetched =
            slots.into_iter().zip(found).filter_map(|(slot, bytes)| Some((slot, bytes?))).collect();
        self.snapshots_after_prefetch = None;
        Ok(())
    }
}
