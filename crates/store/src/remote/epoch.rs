//! An epoch that this node leads: writes slots, finds the objects of log positions, and deletes objects. A replica
//! uses it only to find objects.

use super::deletions::Deletions;
use super::reached::note_reached;
use super::requests::execute;
use crate::error::LogFailure;
use crate::options::BucketOptions;
use crate::recent::RecentGroups;
use bytes::Bytes;
use ottla_bucket::{Client, LostWrites, ObjectRead, PagedListing};
use ottla_disk_format::data_object::{DATA_FOLDER, parse_key};
use ottla_disk_format::slots::{
    Excerpt, LOG_FOLDER, Response, Seal, Slot, SlotObject, SlotWriter, WriteOutcome,
};
use ottla_disk_format::{Identity, peek_group};
use ottla_sync::Mutex;
use ottla_types::NeededObjects;
use std::collections::BTreeMap;
use std::io;
use std::ops::Range;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering::SeqCst};

pub(crate) const RUNS_PER_EPOCH: u64 = 1_000_000_000;
const MAX_NAMED_SLOTS: usize = 32;
/// The limits on how many slots, and how many bytes of content, a leader sends to a replica at once. The last slot may
/// exceed the byte limit.
const MAX_SENT_SLOTS: usize = 1024;
const MAX_SENT_BYTES: u64 = 8 << 20;

/// A slot that a leader announces to a replica.
#[derive(Clone, Debug)]
pub struct NextSlot<C = Bytes> {
    /// The position in its key.
    pub position: u64,
    /// In bytes.
    pub size: u64,
    /// Its content, if it is durable and in memory, and the replica wants it.
    pub content: Option<C>,
}

impl NextSlot {
    /// As a replica receives it if nothing is left out.
    pub fn whole(self) -> NextSlot<Excerpt> {
        NextSlot { position: self.position, size: self.size, content: self.content.map(Excerpt::whole) }
    }
}

pub(crate) struct Epoch {
    pub(crate) client: Client,
    pub(crate) identity: Identity,
    /// The first slot.
    pub(crate) first: Slot,
    /// The objects with groups, by the position of their first group.
    index: Mutex<BTreeMap<u64, SlotObject>>,
    /// The index is complete from this position on. A takeover does not wait for earlier objects to be listed.
    pub(super) indexed_from: AtomicU64,
    /// Held by the reader that lists earlier objects, so that the others wait for its result.
    pub(super) extending_index: Mutex<()>,
    /// The listing of all earlier objects, until it has ended.
    pub(super) full_listing: Mutex<Option<PagedListing>>,
    pub(crate) deletions: Deletions,
    /// The data objects that the next sweep keeps; none if no sweep is due.
    next_sweep: Mutex<Option<NeededObjects>>,
    is_deposed: AtomicBool,
    /// The highest position of [`Epoch::note_reached`].
    noted: AtomicU64,
}

/// Why a slot was not written.
#[derive(Debug, thiserror::Error)]
pub(crate) enum WriteError {
    /// The outcome is unknown. The next attempt must have the same bytes.
    #[error(transparent)]
    Unavailable(#[from] io::Error),
    /// The log must end.
    #[error(transparent)]
    Fatal(#[from] LogFailure),
}

impl Epoch {
    pub(crate) fn new(options: &BucketOptions, identity: Identity, first: Slot) -> Epoch {
        Epoch {
            client: options.client.clone(),
            identity,
            first,
            index: Mutex::default(),
            indexed_from: first.position.into(),
            extending_index: Mutex::default(),
            full_listing: Mutex::new((first.position > 0).then(|| PagedListing::new(LOG_FOLDER, ""))),
            deletions: Deletions::new(options.client.clone(), options.delete_delay),
            next_sweep: Mutex::default(),
            is_deposed: false.into(),
            noted: 0.into(),
        }
    }

    pub(crate) fn slot(&self, position: u64) -> Slot {
        Slot { position, ..self.first }
    }

    /// This epoch's run numbers start after this base, so no other leader uses them (C-30).
    pub(crate) fn run_base(&self) -> u64 {
        u64::from(self.first.claim.epoch) * RUNS_PER_EPOCH
    }

    pub(crate) fn is_deposed(&self) -> bool {
        self.is_deposed.load(SeqCst)
    }

    pub(super) fn depose(&self) {
        self.is_deposed.store(true, SeqCst);
    }

    /// Writes groups to a slot.
    pub(crate) fn write(&self, slot: Slot, bytes: &Bytes) -> Result<(), WriteError> {
        let failure = |error: String| LogFailure { file: slot.key(), doing: "writing", error }.into();
        let outcome = match self.create(slot, bytes.clone()) {
            Err(error) if LostWrites::of(&error).is_some() => {
                self.note_reached(peek_group(bytes).map_or(0, |header| header.durable));
                return Err(failure(error.to_string()));
            }
            outcome => outcome?,
        };
        let error = match outcome {
            WriteOutcome::Written => {
                self.add([SlotObject { slot, size: bytes.len() as u64 }]);
                return Ok(());
            }
            WriteOutcome::Occupied(found) if Seal::decode(&found, self.identity.log_id, slot).is_some() => {
                self.depose();
                "another node has taken over the bucket"
            }
            WriteOutcome::Occupied(_) => {
                "the slot contains bytes that this node did not write; check the store with `ottla bucket probe`"
            }
        };
        Err(failure(error.to_owned()))
    }

    /// With a WAL, records in the bucket that the log is durable up to `position`. A deposed leader skips this, because
    /// the cluster may have continued from a different copy of the log.
    pub(crate) fn note_reached(&self, position: u64) {
        if self.client.bucket.has_wal()
            && !self.is_deposed()
            && self.noted.fetch_max(position, SeqCst) < position
        {
            note_reached(&self.client, position);
        }
    }

    /// Seals the epoch, so that a successor need not wait (C-14). All slots before `position` must be written.
    pub(crate) fn resign(&self, position: u64) {
        let seal = Seal { slot: self.slot(position), nonce: self.first.claim.nonce, is_resignation: true };
        if let Err(error) = self.create(seal.slot, seal.encode(self.identity.log_id)) {
            tracing::warn!(%error, "the epoch was not sealed; the next leader will wait for the lease to expire");
        }
    }

    pub(crate) fn create(&self, slot: Slot, bytes: Bytes) -> io::Result<WriteOutcome> {
        let mut writer = SlotWriter::new(slot, bytes);
        let mut backoff = self.client.backoff();
        loop {
            let response = self.client.retry(|bucket| execute(bucket, &writer.request(), &[]))?;
            match response {
                Response::Absent if backoff.has_timed_out() => {
                    return Err(io::Error::other(
                        "the store refuses to create a key that does not exist yet",
                    ));
                }
                Response::Absent => backoff.pause(),
                _ => {}
            }
            if let Some(outcome) = writer.handle(response) {
                return Ok(outcome);
            }
        }
    }

    pub(crate) fn add(&self, objects: impl IntoIterator<Item = SlotObject>) {
        self.index
            .lock()
            .extend(objects.into_iter().map(|object| (object.start(self.identity.geometry), object)));
    }

    /// Takes over what this node knew as a replica, so that its first reads as the leader need no listing.
    pub(crate) fn inherit(&self, replica: &Epoch) {
        // Read this before copying the index: a listing may be in progress, and it adds its objects before it lowers
        // this position.
        let indexed_from = replica.indexed_from.load(SeqCst);
        self.index.lock().append(&mut replica.index.lock().clone());
        // Zero is reserved for an index without gaps, but a replica forgets the segments that it does not need.
        self.indexed_from.fetch_min(indexed_from.max(1), SeqCst);
    }

    /// Fills `buf` from a position of one segment. Padding reads as zeros.
    pub(crate) fn read(&self, position: u64, buf: &mut [u8]) -> io::Result<()> {
        self.index_from(position)?;
        let (starts, reads): (Vec<_>, Vec<_>) =
            self.locate(position..position + buf.len() as u64)?.into_iter().unzip();
        let found = self.client.read_all(&reads)?;
        buf.fill(0);
        for (start, bytes) in starts.iter().zip(found) {
            buf[(start - position) as usize..][..bytes.len()].copy_from_slice(&bytes);
        }
        Ok(())
    }

    /// The ranges of objects that hold a range of the log, each with its log position.
    pub(super) fn locate(&self, range: Range<u64>) -> io::Result<Vec<(u64, ObjectRead)>> {
        let index = self.index.lock();
        let mut position = range.start;
        let mut pieces = Vec::new();
        while position < range.end {
            let holder = index
                .range(..=position)
                .next_back()
                .filter(|(_, object)| position < object.end(self.identity.geometry));
            let missing = || {
                io::Error::new(
                    io::ErrorKind::NotFound,
                    format!("the bucket has no object for log position {position}"),
                )
            };
            let (start, object) = holder.ok_or_else(missing)?;
            let inside = position - start..object.size.min(range.end - start);
            if !inside.is_empty() {
                pieces.push((position, ObjectRead { key: object.slot.key(), range: Some(inside) }));
            }
            position = object.end(self.identity.geometry);
        }
        Ok(pieces)
    }

    /// This epoch's slots from `unread.start` on. The log is durable up to `unread.end`.
    pub(crate) fn slots_from(
        &self,
        unread: Range<u64>,
        recent: &RecentGroups,
        wants_content: bool,
    ) -> Vec<NextSlot> {
        let has_content = wants_content || self.client.bucket.has_wal();
        // A replica attributes the content to the epoch that it has reached. If a leader restarts at the same address,
        // that can be an earlier epoch until the replica has read this epoch's first slot from the store.
        let is_in_epoch = unread.start > self.first.position;
        let mut room = if has_content && is_in_epoch { MAX_SENT_BYTES } else { 0 };
        let index = self.index.lock();
        let slots = index.range(unread.start.max(self.first.position)..).map(|(start, object)| {
            let is_sent = room > 0 && *start < unread.end;
            room = room.saturating_sub(object.size);
            let content = is_sent.then(|| recent.get(*start, object.size as usize)).flatten();
            NextSlot { position: object.slot.position, size: object.size, content }
        });
        slots.take(if has_content { MAX_SENT_SLOTS } else { MAX_NAMED_SLOTS }).collect()
    }

    /// The segments that are known to have objects, in order.
    pub(crate) fn segments(&self) -> Vec<u64> {
        self.segments_from(0)
    }

    /// The segments that may be freed. Earlier segments are excluded until the full listing finishes, because it would
    /// add them back to the index.
    pub(crate) fn freeable_segments(&self) -> Vec<u64> {
        let own = self.identity.geometry.segment_of(self.first.position);
        self.segments_from(if self.is_fully_indexed() { 0 } else { own })
    }

    fn segments_from(&self, first: u64) -> Vec<u64> {
        std::iter::successors(self.segment_from(first), |segment| self.segment_from(segment + 1)).collect()
    }

    pub(crate) fn has_segment(&self, segment: u64) -> bool {
        self.segment_from(segment) == Some(segment)
    }

    fn segment_from(&self, segment: u64) -> Option<u64> {
        let geometry = self.identity.geometry;
        self.index
            .lock()
            .range(geometry.start_of(segment)..)
            .next()
            .map(|(start, _)| geometry.segment_of(*start))
    }

    pub(crate) fn free_segment(&self, segment: u64) {
        self.deletions.schedule(self.forget_segment(segment).into_iter().map(Slot::key));
    }

    /// Takes the objects of a segment out of the index, and returns their slots.
    pub(crate) fn forget_segment(&self, segment: u64) -> Vec<Slot> {
        let range = self.identity.geometry.start_of(segment)..self.identity.geometry.end_of(segment);
        self.index.lock().extract_if(range, |_, _| true).map(|(_, object)| object.slot).collect()
    }

    /// Schedules a sweep. The state that `needed` was taken from must be durable.
    pub(crate) fn schedule_sweep(&self, needed: NeededObjects) {
        *self.next_sweep.lock() = Some(needed);
    }

    /// Schedules the deletion of all data objects that are not needed: released ones, orphans, and those whose upload
    /// has arrived late (C-30, C-32).
    pub(crate) fn sweep_data_objects(&self) -> io::Result<()> {
        let Some(needed) = self.next_sweep.lock().take() else { return Ok(()) };
        let listing = self.client.list(DATA_FOLDER, "");
        if listing.is_err() {
            self.next_sweep.lock().get_or_insert_with(|| needed.clone());
        }
        let keys = listing?.into_iter().map(|object| object.key);
        self.deletions
            .schedule(keys.filter(|key| parse_key(key).is_some_and(|number| !needed.contains(number))));
        Ok(())
    }
}
