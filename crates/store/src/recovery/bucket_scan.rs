//! Reads the log in a bucket from its newest snapshot: sends the requests of a [`Follower`], and replays the groups.

use super::ReplayItem;
use super::scan::restore;
use super::slot_reader::SlotReader;
use crate::blob::BlobStore;
use crate::error::OpenError;
use crate::names::Listing;
use crate::remote::{BucketBlobs, BucketIdentity, Usage, check_claims, execute, list_slots, read_reached};
use crate::snapshot::{SnapshotSearch, find_newest};
use ottla_bucket::{Client, LostWrites};
use ottla_disk_format::slots::{
    Event, Excerpt, Fence, Follower, LOG_FOLDER, MAX_IN_FLIGHT, Request, Response, Slot, SlotError,
    SlotObject,
};
use ottla_disk_format::{BLOCK, GROUP_HEADER, Identity, peek_group};

/// How far back the first search for the object before a snapshot goes. One listing page covers this much log.
const NEAR_SNAPSHOT_BYTES: u64 = 1 << 20;

pub(crate) struct BucketScan {
    client: Client,
    found: BucketIdentity,
    pub(crate) follower: Follower,
    /// The pieces that are not restored yet, and the damaged snapshots.
    pub(crate) snapshots: SnapshotSearch,
    /// The position of the snapshot that is used.
    pub(crate) snapshot: Option<u64>,
    /// The snapshots, or the notes of a WAL, show that the log reaches this position.
    proven: u64,
    /// The position that a leader has reported the log to reach. `None` if the scan accepts whatever is left in a WAL.
    pub(super) reported: Option<u64>,
    pub(crate) records: u64,
    /// The position and the checksum of the last group.
    pub(crate) last_group: Option<(u64, u32)>,
    pub(super) reader: SlotReader,
}

impl BucketScan {
    pub(crate) fn new(client: &Client, found: BucketIdentity) -> Result<BucketScan, OpenError> {
        let scan =
            BucketScan::with_snapshots_up_to(client, found, &BucketBlobs::load_snapshots(client)?, u64::MAX)?;
        check_claims(client, found.identity.log_id)?;
        Ok(BucketScan { proven: read_reached(client, scan.proven)?, ..scan })
    }

    /// Like `new`, but also accepts a WAL that has lost the end of the log. Returns the scan and the position that the
    /// log is known to have reached.
    pub(crate) fn of_remainder(
        client: &Client,
        found: BucketIdentity,
    ) -> Result<(BucketScan, u64), OpenError> {
        if !client.bucket.has_wal() {
            return Ok((BucketScan::new(client, found)?, 0));
        }
        let blobs = BucketBlobs::load_snapshots(client)?;
        let reached =
            read_reached(client, Listing::of(blobs.list()?).snapshots.last().copied().unwrap_or(0))?;
        let groups = list_slots(client, LOG_FOLDER, "")?.into_iter().rfind(|object| !object.is_seal());
        let end = groups.map_or(0, |last| last.end(found.identity.geometry));
        Ok((
            BucketScan { reported: None, ..BucketScan::with_snapshots_up_to(client, found, &blobs, end)? },
            reached,
        ))
    }

    fn with_snapshots_up_to(
        client: &Client,
        found @ BucketIdentity { identity, .. }: BucketIdentity,
        blobs: &BucketBlobs,
        end: u64,
    ) -> Result<BucketScan, OpenError> {
        let (positions, later): (Vec<u64>, Vec<u64>) =
            Listing::of(blobs.list()?).snapshots.iter().partition(|position| **position <= end);
        let snapshots = find_newest(blobs, &identity, positions.iter().copied())?;
        let last_piece = snapshots.newest.as_ref().map(|pieces| pieces.last);
        let snapshot = snapshots.newest.as_ref().map(|pieces| pieces.first);
        let damaged: Vec<u64> =
            snapshots.skipped.iter().map(|skipped| skipped.position).chain(later).collect();
        let start =
            snapshot.and_then(|position| Some(Slot { claim: blobs.claim_of_snapshot(position)?, position }));
        let listed = match start {
            Some(start) => list_from_snapshot(client, identity, start, &damaged)?,
            None => list_slots(client, LOG_FOLDER, "")?,
        };
        Ok(BucketScan {
            client: client.clone(),
            found,
            follower: Follower::new(identity, start.and(listed.first().copied())),
            snapshot,
            proven: last_piece.max(positions.last().copied()).unwrap_or(0),
            snapshots,
            reported: Some(0),
            records: 0,
            last_group: None,
            reader: SlotReader::new(client, damaged, listed),
        })
    }

    /// Without a snapshot, the scan begins at this slot instead of the very first one.
    pub(super) fn begin_no_earlier_than(&mut self, slot: Slot) {
        if self.snapshot.is_none() {
            self.follower = Follower::new(self.found.identity, Some(SlotObject { slot, size: BLOCK }));
        }
    }

    /// Sends requests until the follower has an event.
    pub(crate) fn next_event(&mut self, replay: &mut dyn FnMut(ReplayItem)) -> Result<Event, OpenError> {
        let slot = self.follower.slot();
        let client = self.client.clone();
        let mut backoff = client.backoff();
        let event = loop {
            let request = self.follower.request();
            if let Some(excerpt) = self.reader.take_received(&request) {
                break self.follower.receive(&excerpt).map_err(damaged)?;
            }
            let response = self.reader.send(&request)?;
            if matches!(&response, Response::Object(bytes) if Fence::decode(bytes).is_some()) {
                return Err(OpenError::Refused(
                    "the log continues in another store: check --wal, or rerun the unfinished `ottla wal \
                     add` or `ottla wal remove`",
                ));
            }
            let was_absent = response == Response::Absent;
            match self.follower.handle(response).map_err(damaged)? {
                Some(event) => break event,
                None if was_absent => backoff.pause(),
                None => {}
            }
        };
        match &event {
            Event::Groups(content) => self.replay_groups(slot, content, replay)?,
            Event::Outdated => return Err(OpenError::Outdated),
            Event::End => self.check_end(slot)?,
            Event::Absent | Event::NewEpoch | Event::Leader => {}
        }
        Ok(event)
    }

    /// Whether the log was read up to the last piece of the snapshot. Before that, the state lacks some units.
    pub(crate) fn has_whole_snapshot(&self) -> bool {
        self.follower.slot().position >= self.proven
    }

    /// Whether the state is complete, and the only remaining slots were written during the scan.
    pub(crate) fn is_near_end(&self) -> bool {
        self.reader.is_near_end() && self.has_whole_snapshot()
    }

    /// Replays at least what the log had when the scan began. It does not wait for a leader to pause.
    pub(crate) fn replay_to_end(&mut self, replay: &mut dyn FnMut(ReplayItem)) -> Result<(), OpenError> {
        loop {
            match self.next_event(replay)? {
                Event::Absent => self.follower.confirm_end(),
                Event::End => return Ok(()),
                Event::Groups(_) if self.is_near_end() => return Ok(()),
                _ => {}
            }
        }
    }

    /// A lost object looks like the end of the log, but the log must not be sealed there. The loss is revealed by a
    /// snapshot, a later epoch, or a later group that records the slot as durable.
    fn check_end(&mut self, end: Slot) -> Result<(), OpenError> {
        let later = list_slots(&self.client, LOG_FOLDER, &end.key())?;
        let was_written = match later.last() {
            None => false,
            Some(last) if last.is_seal() || last.slot.claim != end.claim => true,
            Some(last) => {
                let header = self.client.read(&last.slot.key(), Some(0..GROUP_HEADER as u64))?;
                // In an archive, `durable` refers to the disk, so only the number of later slots counts as evidence.
                let is_durable = peek_group(&header).is_ok_and(|header| header.durable > end.position);
                later.len() >= MAX_IN_FLIGHT || (is_durable && self.found.usage == Usage::Log)
            }
        };
        let reached = match self.reported {
            Some(reported) => {
                check_claims(&self.client, self.found.identity.log_id)?;
                read_reached(&self.client, reported.max(end.position))?
            }
            None => 0,
        };
        // The leader may have written the slot meanwhile, and may even have deleted it again.
        if !(was_written || end.position < self.proven.max(reached))
            || self.reader.send(&Request::Read(end))? != Response::Absent
        {
            return Ok(());
        }
        match self.reader.send(&Request::ListSnapshots)? {
            Response::NewestSnapshot(position) if position > end.position => Err(OpenError::Outdated),
            _ => Err(missing(&self.client, end.key(), "later objects show that the log continued there")),
        }
    }

    fn replay_groups(
        &mut self,
        slot: Slot,
        content: &Excerpt,
        replay: &mut dyn FnMut(ReplayItem),
    ) -> Result<(), OpenError> {
        let floor = self.snapshot.unwrap_or(0);
        for group in content.groups().map_err(|error| damaged(SlotError { slot, reason: error.into() }))? {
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
}

/// The object with the last byte before a snapshot's position, and all later ones.
fn list_from_snapshot(
    client: &Client,
    identity: Identity,
    snapshot: Slot,
    damaged: &[u64],
) -> Result<Vec<SlotObject>, OpenError> {
    // An object lies within one segment, but its slot may be named after a position in the previous segment.
    let farthest = 2 * identity.geometry.segment_size();
    for distance in [NEAR_SNAPSHOT_BYTES.min(farthest), farthest] {
        let earliest = snapshot.position.checked_sub(distance);
        let after = earliest.map(|position| Slot { position, ..snapshot }.key()).unwrap_or_default();
        let mut listed = list_slots(client, LOG_FOLDER, &after)?;
        let first = listed.iter().rposition(|object| object.slot < snapshot).filter(|first| {
            let object = listed[*first];
            object.slot.claim == snapshot.claim
                && !object.is_seal()
                && object.end(identity.geometry) >= snapshot.position
        });
        if let Some(first) = first {
            return Ok(listed.split_off(first));
        }
    }
    let newest = client.retry(|bucket| execute(bucket, &Request::ListSnapshots, damaged))?;
    if newest != Response::NewestSnapshot(snapshot.position) {
        return Err(OpenError::Outdated);
    }
    Err(missing(
        client,
        format!("the object before {}", snapshot.key()),
        "replay from the newest snapshot starts there",
    ))
}

fn missing(client: &Client, key: String, why: &str) -> OpenError {
    if client.bucket.has_wal() {
        return OpenError::Lost(LostWrites { key });
    }
    OpenError::Missing { file: key, why: why.to_owned() }
}

fn damaged(error: SlotError) -> OpenError {
    OpenError::Damaged { file: error.slot.key(), offset: 0, what: error.reason.to_string() }
}
