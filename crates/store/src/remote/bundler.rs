//! The leader of a WAL copies its slots to the bucket (C-44), and checks there that it still leads (C-45).
//!
//! An object is deleted only after the record that releases it has been bundled, and a snapshot is written only after
//! the log up to it has been bundled. The bucket alone therefore always holds a complete log.

use super::bundles::{assemble_bundle, list_bundles, slots_between, stage_bundle, write_bundle};
use super::claims::is_last_claim;
use super::epoch::{Epoch, WriteError};
use super::unbundled::{CopyBacklog, Unbundled};
use crate::error::LogFailure;
use crate::recent::RecentGroups;
use ottla_bucket::{PagedListing, Upload};
use ottla_disk_format::slots::{BUNDLE_FOLDER, BundleName, Slot, SlotObject, Timing};
use ottla_sync::Mutex;
use std::collections::BTreeSet;
use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering::SeqCst};
use std::time::Duration;

pub(crate) struct Bundler {
    epoch: Arc<Epoch>,
    /// Where replay from the newest snapshot of the earlier epochs begins.
    snapshot: Option<Slot>,
    pending: Mutex<Unbundled>,
    /// Whether `pending` has the slots of earlier epochs. A takeover does not wait for that.
    is_listed: AtomicBool,
    /// The bundles that may exist.
    stored: Mutex<BTreeSet<BundleName>>,
    /// `Some` until the bundles of earlier epochs have been added to `stored`.
    full_listing: Mutex<Option<PagedListing>>,
    /// When the last bundle was begun. One thread at a time writes bundles, and holds this lock.
    last_begun: Mutex<Option<Duration>>,
    next_round: Mutex<Duration>,
    end: AtomicU64,
    /// How many checks of the claim have begun, and the number of the last one that has confirmed it.
    checks: AtomicU64,
    confirmed_check: AtomicU64,
}

impl Bundler {
    /// The epoch must have claimed the bucket.
    pub(super) fn new(epoch: Arc<Epoch>, snapshot: Option<Slot>) -> Bundler {
        Bundler {
            end: epoch.first.position.into(),
            epoch,
            snapshot,
            pending: Mutex::default(),
            stored: Mutex::default(),
            is_listed: false.into(),
            full_listing: Mutex::new(Some(PagedListing::new(BUNDLE_FOLDER, ""))),
            last_begun: Mutex::default(),
            next_round: Mutex::default(),
            checks: 0.into(),
            confirmed_check: 0.into(),
        }
    }

    pub(super) fn add(&self, object: SlotObject) {
        self.pending.lock().add(object);
    }

    pub(crate) fn backlog(&self) -> Option<CopyBacklog> {
        self.pending.lock().backlog(self.epoch.client.clock.now())
    }

    /// Everything before this position is in the bucket.
    pub(crate) fn end(&self) -> u64 {
        self.end.load(SeqCst)
    }

    /// Whether the earlier slots have been listed, after which copying does not depend on a WAL commit.
    pub(crate) fn is_listed(&self) -> bool {
        self.is_listed.load(SeqCst)
    }

    /// Returns true once per interval, and whenever the backlog is large.
    pub(crate) fn begin_round(&self) -> bool {
        let now = self.epoch.client.clock.now();
        let mut next = self.next_round.lock();
        let is_due = now >= *next || self.pending.lock().is_urgent();
        if is_due {
            *next = now + Timing::BUNDLE_INTERVAL;
        }
        is_due
    }

    /// Returns when the log is in the bucket up to `durable`, which is the end of a group.
    pub(crate) fn copy_up_to(&self, durable: u64, recent: &RecentGroups) -> Result<(), WriteError> {
        let Epoch { client, identity, .. } = &*self.epoch;
        let mut last_begun = self.last_begun.lock();
        if !self.is_listed() {
            self.add_earlier_slots()?;
        }
        loop {
            let bundles = self.pending.lock().next_bundles(self.epoch.slot(durable), identity.geometry);
            if bundles.is_empty() {
                return Ok(());
            }
            self.pending.lock().note_begun(client.clock.now());
            self.store(&bundles, recent, &mut last_begun)
                .inspect_err(|_| self.pending.lock().note_failure())?;
            self.pending.lock().note_stored(&bundles, client.clock.now());
        }
    }

    /// Uploads consecutive bundles in parallel. They become visible in order, so the bucket's log never has a gap.
    fn store(
        &self,
        bundles: &[Vec<SlotObject>],
        recent: &RecentGroups,
        last_begun: &mut Option<Duration>,
    ) -> Result<(), WriteError> {
        let client = &self.epoch.client;
        let mut begun = self.begin_bundle(*last_begun)?;
        let indexed = Vec::from_iter(bundles.iter().enumerate());
        // A failure must not discard the uploads before it.
        let uploads = client.in_parallel(&indexed, |(index, slots)| {
            io::Result::Ok(self.upload(slots, recent, *index == 0))
        })?;
        for (slots, upload) in bundles.iter().zip(uploads) {
            if let Some(staged) = upload? {
                begun = self.begin_bundle(*last_begun)?;
                client.retry(|_| staged.complete())?;
            }
            *last_begun = Some(begun);
            self.pending.lock().remove_up_to(last_of(slots).slot);
            self.end.store(self.name_of(slots).end, SeqCst);
        }
        Ok(())
    }

    /// Checks the claim unless a bundle was begun within `BUNDLE_LEASE`, and returns the current time. If a node on a
    /// copy of the WAL has taken over, another bundle from this leader would make that node's log look incomplete.
    fn begin_bundle(&self, last_begun: Option<Duration>) -> Result<Duration, WriteError> {
        let clock = &self.epoch.client.clock;
        if last_begun.is_none_or(|time| clock.now() > time + Timing::BUNDLE_LEASE) {
            self.check_claim()?;
        }
        Ok(clock.now())
    }

    /// Stores the first bundle. For a later one, returns the upload that remains to be completed.
    fn upload(
        &self,
        slots: &[SlotObject],
        recent: &RecentGroups,
        is_first: bool,
    ) -> io::Result<Option<Box<dyn Upload>>> {
        let Epoch { client, identity, .. } = &*self.epoch;
        let in_memory = |object: SlotObject| {
            (!object.is_seal()).then(|| recent.get(object.start(identity.geometry), object.size as usize))?
        };
        let name = self.name_of(slots);
        self.stored.lock().insert(name);
        let begun = client.clock.now();
        let bytes = assemble_bundle(client, slots, &in_memory)?;
        if !is_first {
            return stage_bundle(client, name, &bytes).map(Some);
        }
        write_bundle(client, name, &bytes)?;
        self.pending.lock().note_upload(bytes.len() as u64, client.clock.now() - begun);
        Ok(None)
    }

    fn name_of(&self, slots: &[SlotObject]) -> BundleName {
        BundleName { end: last_of(slots).end(self.epoch.identity.geometry), writer: self.epoch.first.claim }
    }

    /// Adds the slots that earlier leaders have not copied.
    fn add_earlier_slots(&self) -> io::Result<()> {
        let Epoch { client, first, .. } = &*self.epoch;
        let last_end_after = |position| {
            let bundles = list_bundles(client, position)?.into_iter().filter(|name| self.is_inherited(*name));
            io::Result::Ok(bundles.map(|name| name.end).rfind(|end| *end <= first.position))
        };
        // Bundles always extend to the newest snapshot, so both listings can skip the history. The fallback is for logs
        // written by older versions, which have no bundles.
        let floor = self.snapshot.map(|slot| Slot { position: slot.position.saturating_sub(1), ..slot });
        let recent_end = floor.map(|floor| last_end_after(floor.position)).transpose()?.flatten();
        let (after, end) = match floor.zip(recent_end) {
            Some((floor, end)) => (floor.key(), end),
            None => (String::new(), last_end_after(0)?.unwrap_or(0)),
        };
        slots_between(client, &after, end, *first)?.into_iter().for_each(|object| self.add(object));
        self.end.store(end, SeqCst);
        self.is_listed.store(true, SeqCst);
        Ok(())
    }

    /// A node that is deposed already must leave the bundles of its successor alone (C-30).
    fn is_inherited(&self, name: BundleName) -> bool {
        name.writer.epoch <= self.epoch.first.claim.epoch
    }

    /// Requests the next page of the bundle listing, and returns whether the listing is complete. After the last page,
    /// it schedules the deletion of bundles whose segments are gone.
    pub(crate) fn continue_full_listing(&self) -> io::Result<bool> {
        assert!(self.epoch.is_fully_indexed(), "a segment that is not listed yet would count as gone");
        let mut listing = self.full_listing.lock();
        let Some(unfinished) = &mut *listing else { return Ok(true) };
        let Some(objects) = self.epoch.client.advance(unfinished)? else { return Ok(false) };
        let names = objects.iter().filter_map(|object| BundleName::parse_key(&object.key));
        self.stored.lock().extend(names.filter(|name| self.is_inherited(*name)));
        self.delete_where(|segment| !self.epoch.has_segment(segment));
        *listing = None;
        Ok(true)
    }

    /// Schedules the deletion of the bundles of some segments.
    pub(super) fn delete_where(&self, is_freed: impl Fn(u64) -> bool) {
        let geometry = self.epoch.identity.geometry;
        let freed =
            Vec::from_iter(self.stored.lock().extract_if(.., |name| is_freed(name.segment(geometry))));
        self.epoch.deletions.schedule(freed.into_iter().map(BundleName::key));
    }

    /// Fails if a later epoch has claimed the bucket, from this WAL or from a copy of it.
    pub(crate) fn check_claim(&self) -> Result<(), WriteError> {
        let number = self.checks.fetch_add(1, SeqCst) + 1;
        if is_last_claim(&self.epoch.client, self.epoch.first.claim, &self.epoch.deletions)? {
            self.confirmed_check.fetch_max(number, SeqCst);
            return Ok(());
        }
        self.epoch.depose();
        let error = "another node has taken over the bucket".to_owned();
        Err(LogFailure { file: "the claims".to_owned(), doing: "checking", error }.into())
    }

    /// The number of the next check that begins.
    pub(crate) fn next_check(&self) -> u64 {
        self.checks.load(SeqCst) + 1
    }

    /// The number of the last successful check. No other node had acknowledged anything when that check began.
    pub(crate) fn confirmed_check(&self) -> u64 {
        self.confirmed_check.load(SeqCst)
    }
}

fn last_of(bundle: &[SlotObject]) -> SlotObject {
    let Some(last) = bundle.last() else { unreachable!("a bundle has at least one group") };
    *last
}
