//! Opens a log in a bucket: follows the leader for as long as it writes, and then takes over.

use super::bucket_scan::BucketScan;
use super::identity::choose_identity;
use super::replica::ReplicaLog;
use super::{OpenLog, RecoveryReport, ReplayItem, snapshot_state, start, storage};
use crate::blob::BlobStore;
use crate::error::OpenError;
use crate::names::Listing;
use crate::options::{BucketOptions, Callbacks, Options};
use crate::reader::LogReader;
use crate::remote::{
    BucketBlobs, BucketIdentity, Epoch, NextSlot, Remote, RunListing, SlotStore, Usage, claim_bucket,
    note_reached,
};
use crate::stats::LogStats;
use ottla_bucket::{ClockSkew, Object};
use ottla_disk_format::Identity;
use ottla_disk_format::slots::{Event, Excerpt, SNAPSHOT_FOLDER, Seal, Slot, SlotObject, Timing};
use ottla_types::LogPosition;
use std::collections::BTreeSet;
use std::sync::Arc;
use std::thread::JoinHandle;
use std::time::Duration;

const POLL_INTERVAL: Duration = Duration::from_millis(200);
/// A follower confirms the end of the log this long before it may claim, so that the claim takes one request.
const CONFIRM_AHEAD: Duration = Duration::from_millis(400);
/// The time for a leader to connect to a new primary and to check it.
const OUTAGE_GRACE: Duration = Duration::from_secs(1);

/// Reads the log that another node writes to a bucket, and claims it when that node has become silent.
pub struct LogFollower {
    bucket: BucketOptions,
    options: Options,
    identity: Identity,
    scan: BucketScan,
    /// The time on the bucket's clock at which the last slot was read.
    last_slot_read: Duration,
    /// The last time at which this node knew that it had read all slots.
    last_at_end: Option<Duration>,
    /// A slot that is confirmed to be the end of the log rather than a lost object, so it can be claimed without
    /// further checks.
    confirmed_end: Option<Slot>,
    may_claim: bool,
    handicap: Duration,
    has_session: bool,
    /// The follower has found the next slot free at least once.
    has_seen_end: bool,
    /// Whether the follower has seen a leader write since then, or has had a session. Either proves that its WAL is not
    /// an idle copy of the real one.
    has_seen_leader: bool,
    /// The last slot for which the leader got more time.
    excused: Option<Slot>,
    /// The snapshot listing that was started in parallel with the last claim.
    listing: Option<JoinHandle<std::io::Result<Vec<Object>>>>,
    /// The position of the last seal that was read, or 0.
    epoch_start: LogPosition,
    /// Exists from the first call of [`LogFollower::reader`].
    replica: Option<ReplicaLog>,
}

impl std::fmt::Debug for LogFollower {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("LogFollower").field("slot", &self.scan.follower.slot()).finish_non_exhaustive()
    }
}

/// The outcome of [`LogFollower::read_next`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FollowStep {
    /// A slot was read.
    Advanced,
    /// The next slot is free, and its leader may still write it.
    AtEnd,
    /// This node has sealed the log: call [`LogFollower::lead`].
    Claimed,
}

impl LogFollower {
    /// Begins at the newest snapshot. Makes the log if the bucket is empty.
    pub fn open(bucket: BucketOptions, options: Options) -> Result<LogFollower, OpenError> {
        let client = &bucket.client;
        let found @ BucketIdentity { identity, usage } = match BucketIdentity::read(client)? {
            Some(found) => found,
            None => {
                BucketIdentity { identity: choose_identity(&options)?, usage: Usage::Log }.create(client)?
            }
        };
        if usage == Usage::Archive {
            return Err(OpenError::Refused(
                "the bucket is the archive of a data directory: add --archive and --data, or use `ottla \
                 restore` if the directory is lost",
            ));
        }
        let scan = BucketScan::new(client, found)?;
        let last_slot_read = client.clock.now();
        Ok(LogFollower {
            bucket,
            options,
            identity,
            scan,
            last_slot_read,
            last_at_end: None,
            confirmed_end: None,
            may_claim: true,
            handicap: Duration::ZERO,
            has_session: false,
            has_seen_end: false,
            has_seen_leader: false,
            excused: None,
            listing: None,
            epoch_start: LogPosition(0),
            replica: None,
        })
    }

    /// Reads the next slot and passes its records to `replay`. All of them are durable (C-20). If the slot is free and
    /// the leader's lease has ended, tries to seal it (C-17). After an error, discard the state that `replay` built,
    /// unless [`LogFollower::outlast`] accepts the error.
    pub fn read_next(&mut self, replay: &mut dyn FnMut(ReplayItem)) -> Result<FollowStep, OpenError> {
        self.step(replay).inspect_err(|error| {
            if let OpenError::Lost(_) = error {
                note_reached(&self.bucket.client, self.end().0.max(self.scan.reported.unwrap_or(0)));
            }
        })
    }

    /// Whether the follower can continue after this error. A store failure alone does not stop a replica, because all
    /// nodes may be affected and the replica can still serve consumers (C-46).
    pub fn outlast(&mut self, error: &OpenError) -> bool {
        let continues = matches!(error, OpenError::Bucket(_));
        if continues {
            self.last_slot_read = self.bucket.client.clock.now() + OUTAGE_GRACE;
            self.excused = None;
        }
        continues
    }

    fn step(&mut self, replay: &mut dyn FnMut(ReplayItem)) -> Result<FollowStep, OpenError> {
        loop {
            let slot = self.scan.follower.slot();
            if self.may_claim && self.confirmed_end == Some(slot) && self.time_until_claim().is_zero() {
                self.scan.follower.claim(self.bucket.nonce.wrapping_add(slot.position));
                self.begin_listing();
            }
            let begun = self.bucket.client.clock.now();
            let event = self.scan.next_event(&mut |item| {
                self.replica.iter().for_each(|replica| replica.add_objects_of(&item));
                replay(item);
            })?;
            self.excuse_outage(slot, begun);
            self.has_seen_end |= event == Event::Absent;
            match event {
                Event::Absent
                    if self.confirmed_end != Some(slot) && self.time_until_claim() <= CONFIRM_AHEAD =>
                {
                    self.scan.follower.confirm_end();
                }
                Event::Absent if self.scan.has_whole_snapshot() => return Ok(FollowStep::AtEnd),
                Event::Absent => self.bucket.client.clock.sleep(POLL_INTERVAL),
                Event::End => self.confirmed_end = Some(slot),
                Event::Leader => return Ok(FollowStep::Claimed),
                Event::Groups(_) | Event::NewEpoch | Event::Outdated => {
                    self.note_slot(slot, &event);
                    return Ok(FollowStep::Advanced);
                }
            }
        }
    }

    /// Lists the snapshots in parallel with the claim. If the claim succeeds, the log ended before the listing began,
    /// so the listing includes the newest snapshot.
    fn begin_listing(&mut self) {
        let client = self.bucket.client.clone();
        let thread = std::thread::Builder::new().name("ottla-list".to_owned());
        self.listing = (client.parallelism > 1)
            .then(|| thread.spawn(move || client.list(SNAPSHOT_FOLDER, "")).ok())
            .flatten();
    }

    /// If the database stalled this node, it stalled the leader too. The leader gets extra time to reconnect, once per
    /// slot, so that a database failover does not also cause a takeover that disconnects clients.
    fn excuse_outage(&mut self, slot: Slot, begun: Duration) {
        let now = self.bucket.client.clock.now();
        // A long outage also ends the session.
        let timing = self.bucket.timing();
        let was_slow =
            now > begun + if self.has_session { timing.max_heartbeat } else { timing.takeover_after };
        if was_slow && self.bucket.client.bucket.has_database() && self.excused.replace(slot) != Some(slot) {
            self.last_slot_read = now + OUTAGE_GRACE;
        }
    }

    /// Records the durable end that the leader last reported. Pass `None` if there is no session.
    pub fn set_reported(&mut self, end: Option<LogPosition>) {
        self.has_session = end.is_some();
        self.has_seen_leader |= self.has_session;
        self.scan.reported = self.scan.reported.max(end.map(|end| end.0));
    }

    /// While this is false, [`LogFollower::read_next`] only reads. It is true at first.
    pub fn set_may_claim(&mut self, may_claim: bool) {
        self.may_claim = may_claim;
    }

    fn note_slot(&mut self, slot: Slot, event: &Event) {
        self.last_slot_read = self.bucket.client.clock.now();
        self.has_seen_leader |= self.has_seen_end && matches!(event, Event::Groups(_));
        match (event, &self.replica) {
            (Event::Groups(content), Some(replica)) => replica.add_groups(slot, content),
            (Event::NewEpoch, _) => {
                self.epoch_start = self.end();
                // The leader has resigned a moment ago, so the store cannot have lost a later object yet.
                let is_recent = self
                    .last_at_end
                    .is_some_and(|at| self.last_slot_read < at + self.bucket.timing().takeover_after);
                let has_resigned = !self.scan.follower.has_leader();
                self.confirmed_end = (is_recent && has_resigned).then(|| self.scan.follower.slot());
            }
            _ => {}
        }
    }

    /// How this machine's clock differs from the store's, as of the last response.
    pub fn clock_skew(&self) -> Option<ClockSkew> {
        self.bucket.client.clock_skew()
    }

    /// The number of seals that were read.
    pub fn epoch(&self) -> u32 {
        self.scan.follower.slot().claim.epoch
    }

    /// Makes this node wait this much longer before it claims the log, so that a healthier one comes first.
    pub fn set_handicap(&mut self, handicap: Duration) {
        self.handicap = handicap;
    }

    /// The position after everything that was read.
    pub fn end(&self) -> LogPosition {
        LogPosition(self.scan.follower.slot().position)
    }

    /// After [`FollowStep::Advanced`], tells whether the state is complete and only an active leader's newest slots
    /// remain. A follower of a busy leader may never get [`FollowStep::AtEnd`].
    pub fn is_near_end(&self) -> bool {
        self.scan.is_near_end() && self.scan.follower.has_leader()
    }

    /// The number of slots that are known to exist and were not read yet.
    pub fn remaining_slots(&self) -> usize {
        self.scan.reader.remaining_slots()
    }

    /// Whether the follower has read everything that a leader reported as durable. A report from a sealed epoch does
    /// not count, because the successor may have written more.
    pub fn has_reached(&self, reported: LogPosition) -> bool {
        self.epoch_start < reported && reported <= self.end()
    }

    /// How long the leader may remain silent before this node claims the log.
    pub fn time_until_claim(&self) -> Duration {
        let time_until = |silence: Duration| {
            (self.last_slot_read + silence + self.handicap).saturating_sub(self.bucket.client.clock.now())
        };
        if !self.scan.follower.has_leader() {
            return if self.handicap.is_zero() { Duration::ZERO } else { time_until(Duration::ZERO) };
        }
        // A crash closes the session. While it is open, the leader is more likely slow than dead, and a takeover would
        // cost its clients more than waiting does.
        let timing = if self.has_session { Timing::BUCKET } else { self.bucket.timing() };
        // If this WAL is a copy, the leader on the original stores a bundle in the bucket during this wait (C-45).
        let may_be_copy = self.bucket.client.bucket.has_wal() && !self.has_seen_leader;
        time_until(if may_be_copy { Timing::BUNDLE_SILENCE } else { timing.takeover_after })
    }

    /// Call this when the leader has reported that the log ends here. The follower then lists no slots to read ahead.
    pub fn note_end(&mut self) {
        self.last_at_end = Some(self.bucket.client.clock.now());
        self.scan.reader.note_end();
    }

    /// Call this with the result of the leader's [`LogReader::slots_from`]. The follower reads those in parallel.
    /// Only the leader of the current epoch can name a durable slot that was not read yet.
    pub fn set_next_slots(&mut self, slots: Vec<NextSlot<Excerpt>>) {
        if slots.is_empty() {
            return;
        }
        let next = self.scan.follower.slot();
        let mut to_download = Vec::new();
        for NextSlot { position, size, content } in
            slots.into_iter().filter(|slot| slot.position >= next.position)
        {
            let slot = Slot { position, ..next };
            match content {
                Some(content) => self.scan.reader.add_received(slot, content),
                None => to_download.push(SlotObject { slot, size }),
            }
        }
        self.scan.reader.set_next_slots(to_download.into_iter());
    }

    /// A reader of the batches that were replayed so far, and of all later ones. The state refers to `runs`.
    pub fn reader(&mut self, runs: BTreeSet<u64>) -> Result<LogReader, OpenError> {
        let next = self.scan.follower.slot();
        let replica = match self.replica.take() {
            Some(replica) => replica,
            None => ReplicaLog::open(&self.bucket, self.options, self.identity, next, runs)?,
        };
        Ok(self.replica.insert(replica).reader())
    }

    /// Makes the reader forget the runs that are not in `runs`, and the ranges of the log that are not needed.
    pub fn retain(&self, runs: &BTreeSet<u64>, is_needed: &dyn Fn(LogPosition, LogPosition) -> bool) {
        self.replica.iter().for_each(|replica| replica.retain(runs, is_needed));
    }

    /// After [`FollowStep::Claimed`]: writes the opening group, and returns the log for appending. If the caller names
    /// the `runs` that its state refers to, the log looks for the others in the background.
    pub fn lead(self, callbacks: Callbacks, runs: Option<BTreeSet<u64>>) -> Result<OpenLog, OpenError> {
        let LogFollower { bucket, options, identity, scan, listing, confirmed_end, replica, .. } = self;
        if bucket.client.bucket.has_wal() {
            let slot = confirmed_end.ok_or(OpenError::Outdated)?;
            let seal = Seal { slot, nonce: scan.follower.slot().claim.nonce, is_resignation: false };
            assert_eq!(seal.next_slot(), scan.follower.slot(), "a follower seals only the confirmed end");
            claim_bucket(&bucket.client, identity.log_id, seal)?;
        }
        let epoch = Arc::new(Epoch::new(&bucket, identity, scan.follower.slot()));
        replica.into_iter().for_each(|replica| epoch.inherit(replica.epoch()));
        let blobs = if runs.is_some() {
            let listed = listing.and_then(|thread| thread.join().ok()?.ok());
            let listed = listed.map_or_else(|| bucket.client.list(SNAPSHOT_FOLDER, ""), Ok)?;
            BucketBlobs::of_listing(&bucket.client, Some(Arc::clone(&epoch)), listed)
        } else {
            BucketBlobs::load(&bucket.client, Some(Arc::clone(&epoch)))?
        };
        let run_listing = runs.is_some().then(|| RunListing::new(blobs.clone()));
        let mut listing = Listing::of(blobs.list()?);
        listing.runs.extend(runs.into_iter().flatten());
        let newest = listing.snapshots.last().copied();
        let snapshot =
            newest.and_then(|position| Some(Slot { claim: blobs.claim_of_snapshot(position)?, position }));
        let stats = Arc::new(LogStats::new());
        let store = SlotStore::new(Arc::clone(&epoch), &bucket, options.threads, Arc::clone(&stats));
        let store = Arc::new(store.leading(snapshot, run_listing));
        let groups = Arc::new(Arc::clone(&store));
        let storage = storage(identity, &listing, groups, Arc::new(blobs), Some(Remote::Log(store)));
        let chain = scan.follower.chain();
        let skipped = &scan.snapshots.skipped;
        let log = start(options, callbacks, stats, storage, chain, snapshot_state(&listing, skipped));
        let log = log.map_err(|error| if epoch.is_deposed() { OpenError::Outdated } else { error })?;
        let recovery = RecoveryReport::new(scan.snapshot, skipped, scan.records, chain);
        Ok(OpenLog { log, recovery, marks: None })
    }
}

/// Follows the log without serving it, until this node leads.
pub(super) fn open(
    bucket: BucketOptions,
    options: Options,
    callbacks: Callbacks,
    replay: &mut dyn FnMut(ReplayItem),
) -> Result<OpenLog, OpenError> {
    let clock = Arc::clone(&bucket.client.clock);
    let mut follower = LogFollower::open(bucket, options)?;
    loop {
        match follower.read_next(replay)? {
            FollowStep::Advanced => {}
            FollowStep::AtEnd => clock.sleep(follower.time_until_claim().min(POLL_INTERVAL)),
            FollowStep::Claimed => return follower.lead(callbacks, None),
        }
    }
}
