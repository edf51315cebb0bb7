//! What ties a bucket to its WAL: the fence that ends the log in one of the two stores, and the keys of the binding.

use crate::read::u64_at;
use bytes::Bytes;

const PREFIX: &[u8; 8] = b"OTFENCE\0";
/// The object of the bucket that names its WAL: a [`Fence`], and then the URL as text, which only messages use.
pub const WAL_KEY: &str = "wal";
/// The folder of empty objects whose names are log positions. The log has been durable up to each.
pub const REACHED_FOLDER: &str = "reached/";

/// Takes the first free slot of a store when the log continues in the other one (C-39).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Fence {
    /// The namespace of the cluster in its WAL.
    pub wal_id: u64,
}

impl Fence {
    /// In bytes. No seal and no group has this size.
    pub const LEN: usize = 20;

    /// The prefix, the id, and the CRC-32C of both, little-endian.
    pub fn encode(self) -> Bytes {
        let mut bytes = [*PREFIX, self.wal_id.to_le_bytes()].concat();
        bytes.extend(crc32c::crc32c(&bytes).to_le_bytes());
        bytes.into()
    }

    /// None unless the bytes begin with an intact fence.
    pub fn decode(bytes: &[u8]) -> Option<Fence> {
        let fence = Fence { wal_id: u64_at(bytes.strip_prefix(PREFIX)?, 0)? };
        bytes.starts_with(&fence.encode()).then_some(fence)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_fence_is_valid_only_unchanged() {
        let bytes = Fence { wal_id: 7 }.encode();
        assert_eq!((&bytes[..16], bytes.len()), (&b"OTFENCE\0\x07\0\0\0\0\0\0\0"[..], Fence::LEN));
        assert_eq!(Fence::decode(&bytes), Some(Fence { wal_id: 7 }));
        for bit in 0..bytes.len() * 8 {
            let mut damaged = bytes.to_vec();
            damaged[bit / 8] ^= 1 << (bit % 8);
            assert_eq!(Fence::decode(&damaged), None);
        }
    }
}
