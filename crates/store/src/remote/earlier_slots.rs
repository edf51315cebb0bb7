//! Finds the objects of the log from before the time when this node began to follow or to lead it.
//!
//! With a history, `log/` has millions of keys. So a read lists only from the position that it needs, and the leader
//! lists the rest in the background, one page at a time.

use super::epoch::Epoch;
use super::requests::{list_slots, parse_slots};
use ottla_disk_format::slots::{Claim, Inventory, LOG_FOLDER, Slot};
use std::io;
use std::sync::atomic::Ordering::SeqCst;

/// How far back the first search for a position's object goes. One listing page covers this much log. Small
/// segments shorten the distance, so that listings also begin in the middle of a simulation's short log.
const NEAR_BYTES: u64 = 1 << 20;
/// The number of objects that are added per lock acquisition, since holding the index lock blocks the writer.
const OBJECTS_PER_LOCK: usize = 1000;

impl Epoch {
    pub(crate) fn is_fully_indexed(&self) -> bool {
        self.indexed_from.load(SeqCst) == 0
    }

    /// Makes sure that the index has the objects from a position on, as far as they exist.
    pub(super) fn index_from(&self, position: u64) -> io::Result<()> {
        let is_covered = || self.indexed_from.load(SeqCst) <= position;
        if is_covered() {
            return Ok(());
        }
        let _only_one = self.extending_index.lock();
        // Database listings are not paginated, so finding the right epoch would take as long as listing everything.
        if !self.client.bucket.has_database() {
            let segment_size = self.identity.geometry.segment_size();
            // An object lies within one segment, but its slot may be named after a position in the previous one.
            for distance in [NEAR_BYTES.min(segment_size), 2 * segment_size] {
                if !is_covered() {
                    self.list_after(position.saturating_sub(distance))?;
                }
            }
        }
        while !is_covered() && !self.continue_full_listing()? {}
        Ok(())
    }

    fn list_after(&self, position: u64) -> io::Result<()> {
        let claim = self.earliest_claim_after(position)?;
        let mut listing = list_slots(&self.client, LOG_FOLDER, &Slot { claim, position }.key())?;
        // If the listing begins after the seal of an epoch that has ended, the rest of that epoch consists of orphans.
        let has_seal = listing.iter().any(|object| object.slot.claim == claim && object.is_seal());
        if claim != self.first.claim && !has_seal {
            listing.retain(|object| object.slot.claim != claim);
        }
        let log = Inventory::of(&listing, self.first).log;
        let start = log.first().map_or(u64::MAX, |first| first.start(self.identity.geometry));
        log.chunks(OBJECTS_PER_LOCK).for_each(|objects| self.add(objects.iter().copied()));
        self.indexed_from.fetch_min(start.max(1), SeqCst);
        Ok(())
    }

    /// Keys begin with the claim, so listing from a position requires knowing its claim. Usually that is one of the
    /// last, but a crash loop leaves hundreds of epochs. So the search goes back in doubling steps, and then bisects.
    ///
    /// Orphans and unsorted pages can mislead it to another claim than the right one, which only costs time.
    fn earliest_claim_after(&self, position: u64) -> io::Result<Claim> {
        let mut earliest = self.first.claim;
        // All epochs below this one end before the position.
        let mut floor = 0;
        let mut step = 1_u32;
        while floor < earliest.epoch {
            let epoch = earliest.epoch.saturating_sub(step).max(floor.midpoint(earliest.epoch));
            match self.claim_if_extends_past(epoch, position)? {
                Some(claim) => earliest = claim,
                None => floor = epoch + 1,
            }
            step = step.saturating_mul(2);
        }
        Ok(earliest)
    }

    /// Seals are never deleted, so the keys of each epoch show how far it extends.
    fn claim_if_extends_past(&self, epoch: u32, position: u64) -> io::Result<Option<Claim>> {
        let before_epoch = Slot { claim: Claim { epoch, nonce: 0 }, position: 0 };
        let Some(any) = self.next_slot_of_epoch(before_epoch)? else { return Ok(None) };
        let extends = any.position > position || self.next_slot_of_epoch(Slot { position, ..any })?.is_some();
        Ok(extends.then_some(any.claim))
    }

    /// The first slot after this one that has the same epoch, if one page shows it.
    fn next_slot_of_epoch(&self, after: Slot) -> io::Result<Option<Slot>> {
        let page = self.client.retry(|bucket| bucket.list_page(LOG_FOLDER, &after.key(), None))?;
        let slots = parse_slots(page.objects).into_iter().map(|object| object.slot);
        Ok(slots.filter(|slot| slot.claim.epoch == after.claim.epoch && *slot > after).min())
    }

    /// Requests the next page of all earlier objects, and returns whether the index is complete. After the last page,
    /// it schedules the deletion of the orphans (C-32).
    pub(crate) fn continue_full_listing(&self) -> io::Result<bool> {
        let mut listing = self.full_listing.lock();
        let Some(unfinished) = &mut *listing else { return Ok(true) };
        let Some(objects) = self.client.advance(unfinished)? else { return Ok(false) };
        let Inventory { log, orphans } = Inventory::of(&parse_slots(objects), self.first);
        log.chunks(OBJECTS_PER_LOCK).for_each(|objects| self.add(objects.iter().copied()));
        self.deletions.schedule(orphans.into_iter().map(Slot::key));
        self.indexed_from.store(0, SeqCst);
        *listing = None;
        Ok(true)
    }
}
