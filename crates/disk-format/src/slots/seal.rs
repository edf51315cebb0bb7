//! The object that ends an epoch.

use super::names::{Claim, Slot, parse};
use crate::read::u64_at;
use bytes::Bytes;

/// With a WAL: the folder of the bucket with an empty object for the seal that has begun the current epoch.
pub const CLAIM_FOLDER: &str = "claim/";

/// Magic and format.
const PREFIX: &[u8; 7] = b"OTSEAL\0";
/// Less than the header of a group, so a listing shows which objects are seals.
pub(super) const SEAL_LEN: u64 = 48;

/// Ends an epoch in its first free slot, and names the claim of the next epoch (C-08).
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Seal {
    /// The slot that it occupies.
    pub slot: Slot,
    /// The nonce of the next claim.
    pub nonce: u64,
    /// The leader wrote it as it stopped. The next epoch has no leader, and may be sealed at once (C-14).
    pub is_resignation: bool,
}

impl Seal {
    /// The first slot of the next epoch.
    pub fn next_slot(self) -> Slot {
        Slot { claim: Claim { epoch: self.slot.claim.epoch + 1, nonce: self.nonce }, ..self.slot }
    }

    /// The key with which the leader of the next epoch claims the bucket (C-45).
    pub fn claim_key(self) -> String {
        format!("{CLAIM_FOLDER}{}.{:020}.{:016x}", self.slot.claim, self.slot.position, self.nonce)
    }

    /// The inverse of [`Seal::claim_key`]. The key does not say whether the seal is a resignation.
    pub fn parse_claim_key(key: &str) -> Option<Seal> {
        let (slot, nonce) = key.strip_prefix(CLAIM_FOLDER)?.rsplit_once('.')?;
        let (claim, position) = parse(slot)?;
        Some(Seal {
            slot: Slot { claim, position },
            nonce: u64::from_str_radix(nonce, 16).ok()?,
            is_resignation: false,
        })
    }

    /// Its 48 bytes.
    pub fn encode(self, log_id: u64) -> Bytes {
        let mut bytes = PREFIX.to_vec();
        bytes.push(self.is_resignation.into());
        bytes.extend(
            [self.nonce, log_id, self.slot.position, self.slot.claim.nonce]
                .map(u64::to_le_bytes)
                .as_flattened(),
        );
        bytes.extend(self.slot.claim.epoch.to_le_bytes());
        bytes.extend(crc32c::crc32c(&bytes).to_le_bytes());
        bytes.into()
    }

    /// None unless the bytes are an intact seal for this slot.
    pub fn decode_of_any_log(bytes: &[u8], slot: Slot) -> Option<Seal> {
        Seal::decode(bytes, u64_at(bytes, 16)?, slot)
    }

    /// None unless the bytes are an intact seal for this log and slot.
    pub fn decode(bytes: &[u8], log_id: u64, slot: Slot) -> Option<Seal> {
        let seal = Seal { slot, nonce: u64_at(bytes, 8)?, is_resignation: *bytes.get(7)? == 1 };
        (seal.encode(log_id) == bytes).then_some(seal)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn c_26_a_seal_is_valid_only_unchanged_and_in_its_slot() {
        let slot = Slot { claim: Claim { epoch: 6, nonce: 5 }, position: 4 };
        let seal = Seal { slot, nonce: 2, is_resignation: true };
        let bytes = seal.encode(3);
        assert_eq!((&bytes[..8], bytes.len() as u64), (&b"OTSEAL\0\x01"[..], SEAL_LEN));
        assert_eq!([8, 16, 24, 32, 40].map(|offset| bytes[offset]), [2, 3, 4, 5, 6]);
        assert_eq!(Seal::decode(&bytes, 3, slot), Some(seal));
        assert_eq!(Seal::decode(&bytes, 9, slot).or(Seal::decode(&bytes, 3, seal.next_slot())), None);
        for bit in 0..bytes.len() * 8 {
            let mut damaged = bytes.to_vec();
            damaged[bit / 8] ^= 1 << (bit % 8);
            assert_eq!(Seal::decode(&damaged, 3, slot), None);
        }
    }
}
