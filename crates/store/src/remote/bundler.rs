//! The leader of a WAL copies its slots to the bucket (C-44), and checks there that it still leads (C-45).
//!
//! The bundles have the record that releases an object before the object is deleted, and all of the log up to a
//! snapshot before that is written. So the bucket alone is always a whole log.

use super::bundles::{list_bundles, slots_between, write_bundle};
use super::claims::is_last_claim;
use super::epoch::{Epoch, WriteError};
use crate::error::LogFailure;
use crate::recent::RecentGroups;
use ottla_disk_format::slots::{BundleName, Slot, SlotObject, Timing, next_bundle};
use ottla_sync::Mutex;
use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering::SeqCst};
use std::time::Duration;

pub(crate) struct Bundler {
    epoch: Arc<Epoch>,
    /// The sizes of the slots that are written and not bundled yet.
    pending: Mutex<BTreeMap<Slot, u64>>,
    /// The bundles that may exist.
    stored: Mutex<BTreeSet<BundleName>>,
    /// Whether `pending` and `stored` have those of earlier epochs. A takeover does not wait for that.
    is_listed: AtomicBool,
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
    pub(super) fn new(epoch: Arc<Epoch>) -> Bundler {
        Bundler {
            end: epoch.first.position.into(),
            epoch,
            pending: Mutex::default(),
            stored: Mutex::default(),
            is_listed: false.into(),
            last_begun: Mutex::default(),
            next_round: Mutex::default(),
            checks: 0.into(),
            confirmed_check: 0.into(),
        }
    }

    pub(super) fn add(&self, object: SlotObject) {
        self.pending.lock().insert(object.slot, object.size);
    }

    /// Everything before this position is in the bucket.
    pub(crate) fn end(&self) -> u64 {
        self.end.load(SeqCst)
    }

    /// Whether copying needs no commit of the WAL.
    pub(crate) fn is_listed(&self) -> bool {
        self.is_listed.load(SeqCst)
    }

    /// Returns true once in each interval.
    pub(crate) fn begin_round(&self) -> bool {
        let now = self.epoch.client.clock.now();
        let mut next = self.next_round.lock();
        let is_due = now >= *next;
        if is_due {
            *next = now + Timing::BUNDLE_INTERVAL;
        }
        is_due
    }

    /// Returns when the log is in the bucket up to `durable`, which is the end of a group.
    pub(crate) fn copy_up_to(&self, durable: u64, recent: &RecentGroups) -> Result<(), WriteError> {
        let Epoch { client, identity, first, .. } = &*self.epoch;
        let geometry = identity.geometry;
        let mut last_begun = self.last_begun.lock();
        let was_listed = self.is_listed();
        if !was_listed {
            self.list_earlier_epochs()?;
        }
        loop {
            let slots = {
                let pending = self.pending.lock();
                let slots = pending.range(..self.epoch.slot(durable));
                next_bundle(slots.map(|(slot, size)| SlotObject { slot: *slot, size: *size }), geometry)
            };
            let Some(last) = slots.last() else { break };
            // The bundle of a history that has lost would make the other one look incomplete.
            if last_begun.is_none_or(|time| client.clock.now() > time + Timing::BUNDLE_LEASE) {
                self.check_claim()?;
            }
            let name = BundleName { end: last.end(geometry), writer: first.claim };
            let begun = client.clock.now();
            self.stored.lock().insert(name);
            let in_memory = |object: SlotObject| {
                (!object.is_seal()).then(|| recent.get(object.start(geometry), object.size as usize))?
            };
            write_bundle(client, name, &slots, &in_memory)?;
            *last_begun = Some(begun);
            self.pending.lock().extract_if(..=last.slot, |_, _| true).for_each(drop);
            self.end.store(name.end, SeqCst);
        }
        if !was_listed {
            self.delete_where(|segment| !self.epoch.has_segment(segment));
        }
        Ok(())
    }

    fn list_earlier_epochs(&self) -> io::Result<()> {
        let Epoch { client, first, .. } = &*self.epoch;
        self.epoch.list_earlier_epochs()?;
        let mut bundles = list_bundles(client, 0)?;
        // A node that is deposed already must leave the bundles of its successor alone (C-30).
        bundles.retain(|name| name.writer.epoch <= first.claim.epoch);
        let end = bundles.iter().map(|name| name.end).rfind(|end| *end <= first.position).unwrap_or(0);
        slots_between(client, end, *first)?.into_iter().for_each(|object| self.add(object));
        self.stored.lock().extend(bundles);
        self.end.store(end, SeqCst);
        self.is_listed.store(true, SeqCst);
        Ok(())
    }

    /// Schedules the deletion of the bundles of some segments.
    pub(super) fn delete_where(&self, is_freed: impl Fn(u64) -> bool) {
        let geometry = self.epoch.identity.geometry;
        let freed =
            Vec::from_iter(self.stored.lock().extract_if(.., |name| is_freed(name.segment(geometry))));
        self.epoch.delete_later(freed.into_iter().map(BundleName::key));
    }

    /// Fails if a later epoch has claimed the bucket, from this WAL or from a copy of it.
    pub(crate) fn check_claim(&self) -> Result<(), WriteError> {
        let number = self.checks.fetch_add(1, SeqCst) + 1;
        if is_last_claim(&self.epoch.client, self.epoch.first.claim)? {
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

    /// No other node has acknowledged anything before this check began.
    pub(crate) fn confirmed_check(&self) -> u64 {
        self.confirmed_check.load(SeqCst)
    }
}
