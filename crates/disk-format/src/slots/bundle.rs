//! Bundles: the slots of a WAL in the bucket, many in one object (C-44).

use super::inventory::SlotObject;
use super::names::{Claim, Slot, parse};
use crate::geometry::Geometry;
use crate::read::{u32_at, u64_at};
use bytes::Bytes;
use std::ops::Range;

/// The folder of all bundles.
pub const BUNDLE_FOLDER: &str = "bundle/";

/// Magic and format.
const PREFIX: &[u8; 8] = b"OTBUNDL\0";
/// Epoch, nonce, position and length.
const ENTRY_HEADER: usize = 24;
const CHECKSUM: usize = 4;
/// A bundle ends with the group that brings it to this size.
const FULL_BYTES: u64 = 8 << 20;

/// The name of a bundle. Names sort in the order of the log.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct BundleName {
    /// The log position after its last group.
    pub end: u64,
    /// The epoch whose leader has written it.
    pub writer: Claim,
}

impl BundleName {
    /// The key of its object.
    pub fn key(self) -> String {
        format!("{BUNDLE_FOLDER}{:020}.{}", self.end, self.writer)
    }

    /// The inverse of [`BundleName::key`].
    pub fn parse_key(key: &str) -> Option<BundleName> {
        let (end, writer) = key.strip_prefix(BUNDLE_FOLDER)?.split_once('.')?;
        let (writer, end) = parse(&format!("{writer}.{end}"))?;
        Some(BundleName { end, writer })
    }

    /// The segment that has all its groups. The bundle is deleted with that segment.
    pub fn segment(self, geometry: Geometry) -> u64 {
        geometry.replay_segment(self.end)
    }
}

/// The first of these slots that form a bundle: groups of one segment, and the seals before them. It is empty if there
/// are only seals.
pub fn next_bundle(slots: impl Iterator<Item = SlotObject>, geometry: Geometry) -> Vec<SlotObject> {
    let mut bundle = Vec::new();
    let mut bytes = 0;
    let mut segment = None;
    for object in slots {
        if !object.is_seal() {
            let own = geometry.segment_of(object.start(geometry));
            if bytes >= FULL_BYTES || *segment.get_or_insert(own) != own {
                break;
            }
            bytes += object.size;
        }
        bundle.push(object);
    }
    while bundle.pop_if(|object| object.is_seal()).is_some() {}
    bundle
}

/// The prefix; for each slot its epoch, nonce, position, length and content; and the CRC-32C of all that.
pub fn encode_bundle(slots: &[(Slot, Bytes)]) -> Bytes {
    let size: usize = slots.iter().map(|(_, content)| ENTRY_HEADER + content.len()).sum();
    let mut bytes = Vec::with_capacity(PREFIX.len() + size + CHECKSUM);
    bytes.extend(PREFIX);
    for (slot, content) in slots {
        bytes.extend(slot.claim.epoch.to_le_bytes());
        bytes.extend(slot.claim.nonce.to_le_bytes());
        bytes.extend(slot.position.to_le_bytes());
        bytes.extend((content.len() as u32).to_le_bytes());
        bytes.extend_from_slice(content);
    }
    bytes.extend(crc32c::crc32c(&bytes).to_le_bytes());
    bytes.into()
}

/// Each slot with the place of its content. None if the bundle is damaged.
pub fn decode_bundle(bytes: &[u8]) -> Option<Vec<(Slot, Range<usize>)>> {
    let (body, checksum) = bytes.split_last_chunk::<CHECKSUM>()?;
    if !body.starts_with(PREFIX) || crc32c::crc32c(body) != u32::from_le_bytes(*checksum) {
        return None;
    }
    let mut slots = Vec::new();
    let mut at = PREFIX.len();
    while at < body.len() {
        let claim = Claim { epoch: u32_at(body, at)?, nonce: u64_at(body, at + 4)? };
        let slot = Slot { claim, position: u64_at(body, at + 12)? };
        let start = at + ENTRY_HEADER;
        at = start.checked_add(u32_at(body, at + 20)? as usize).filter(|end| *end <= body.len())?;
        slots.push((slot, start..at));
    }
    Some(slots)
}

#[cfg(test)]
mod tests {
    use super::*;

    const CLAIM: Claim = Claim { epoch: 3, nonce: 0xab };

    #[test]
    fn c_44_a_bundle_reads_back_and_any_damage_is_noticed() {
        let name = BundleName { end: 8192, writer: CLAIM };
        assert_eq!(name.key(), "bundle/00000000000000008192.0000000003.00000000000000ab");
        assert_eq!(BundleName::parse_key(&name.key()), Some(name));
        let slots = [4096, 8192].map(|position| Slot { claim: CLAIM, position });
        let bytes = encode_bundle(&[(slots[0], "one".into()), (slots[1], "three".into())]);
        assert_eq!(decode_bundle(&bytes).unwrap(), [(slots[0], 32..35), (slots[1], 59..64)]);
        for at in 0..bytes.len() {
            let mut damaged = bytes.to_vec();
            damaged[at] ^= 1;
            assert_eq!([decode_bundle(&damaged), decode_bundle(&bytes[..at])], [None, None]);
        }
    }

    #[test]
    fn c_44_a_seal_goes_with_the_group_after_it() {
        let geometry = Geometry::new(64 << 10).unwrap();
        let object = |position, size| SlotObject { slot: Slot { claim: CLAIM, position }, size };
        let slots = [object(56 << 10, 100), object(60 << 10, 48), object(60 << 10, 9000)];
        assert_eq!(next_bundle(slots.into_iter(), geometry), slots[..1]);
        assert_eq!(next_bundle(slots[1..].iter().copied(), geometry), slots[1..]);
        assert_eq!(next_bundle(slots[1..2].iter().copied(), geometry), []);
    }
}
