//! Decides from a listing which objects belong to the log, and which are orphans (C-30, C-32).

use super::names::Slot;
use super::seal::SEAL_LEN;
use crate::geometry::{Geometry, align_up};
use std::collections::BTreeMap;

/// An occupied slot, as a listing shows it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SlotObject {
    /// Its name.
    pub slot: Slot,
    /// In bytes.
    pub size: u64,
}

impl SlotObject {
    /// Otherwise it holds groups.
    pub fn is_seal(self) -> bool {
        self.size == SEAL_LEN
    }

    /// The log position of its first group: in the next segment if it does not fit into the current one.
    pub fn start(self, geometry: Geometry) -> u64 {
        geometry.place_for(self.slot.position, align_up(self.size))
    }

    /// The position of the next slot.
    pub fn end(self, geometry: Geometry) -> u64 {
        self.start(geometry) + align_up(self.size)
    }
}

/// The objects with groups. Seals are in neither list, because they are never deleted (C-13).
#[derive(Debug, Default, PartialEq, Eq)]
pub struct Inventory {
    /// Groups of the log.
    pub log: Vec<SlotObject>,
    /// Groups that a deposed leader created after the seal of its epoch.
    pub orphans: Vec<Slot>,
}

impl Inventory {
    /// The groups of the log before `end` and the valid seals between them, in order.
    pub fn with_seals(listing: &[SlotObject], end: Slot) -> Vec<SlotObject> {
        let seals = listing.iter().filter(|object| object.is_seal() && object.slot.claim < end.claim);
        let last_seals: BTreeMap<_, _> = seals.map(|seal| (seal.slot.claim, *seal)).collect();
        let mut slots = Inventory::of(listing, end).log;
        slots.extend(last_seals.into_values());
        slots.sort_by_key(|object| object.slot);
        slots
    }

    /// Sorts the objects before `end`, a slot that a follower had reached before the listing began.
    pub fn of(listing: &[SlotObject], end: Slot) -> Inventory {
        // Void seals replace groups of the log, so the last seal of an epoch that has ended is the valid one.
        let mut seals = BTreeMap::new();
        for seal in listing.iter().filter(|object| object.is_seal() && object.slot.claim != end.claim) {
            let last = seals.entry(seal.slot.claim).or_default();
            *last = seal.slot.position.max(*last);
        }
        let mut inventory = Inventory::default();
        for object in listing.iter().filter(|object| !object.is_seal() && object.slot < end) {
            match seals.get(&object.slot.claim) {
                Some(seal) if object.slot.position > *seal => inventory.orphans.push(object.slot),
                _ => inventory.log.push(*object),
            }
        }
        inventory
    }
}
