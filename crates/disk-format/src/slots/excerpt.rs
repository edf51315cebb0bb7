//! A slot without the batches that a replica does not serve. It has every record of the log, so the replica's state is
//! complete. An excerpt is only sent, and never stored.
//!
//! ```text
//!   u32 bytes kept, u32 bytes left out after them, the kept bytes │ … again, until the slot's size is reached
//! ```

use crate::group::{Group, GroupError, open_group, trusted_group};
use crate::record::batch_in;
use bytes::{Buf, BufMut, Bytes};
use ottla_types::TopicPartition;
use std::ops::Range;

/// The maximum size of a slot.
const MAX_SLOT_BYTES: usize = 64 << 20;

/// The parts of a slot that the leader has sent.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Excerpt {
    /// Omitted bytes are filled with zeros, so that every entry keeps its position.
    bytes: Bytes,
    kept: Vec<Range<usize>>,
}

impl Excerpt {
    /// Nothing is left out.
    pub fn whole(bytes: Bytes) -> Excerpt {
        Excerpt { kept: std::iter::once(0..bytes.len()).collect(), bytes }
    }

    /// Encodes the groups of a slot with only the batches of the wanted partitions.
    ///
    /// # Errors
    /// The bytes are not valid groups.
    pub fn encode(slot: &[u8], is_wanted: impl Fn(TopicPartition) -> bool) -> Result<Bytes, GroupError> {
        let mut out = Vec::new();
        let mut from = 0;
        let mut leave_out = |hole: Range<usize>| {
            out.put_u32_le((hole.start - from) as u32);
            out.put_u32_le(hole.len() as u32);
            out.put_slice(&slot[from..hole.start]);
            from = hole.end;
        };
        let groups = split_groups(slot, trusted_group)?;
        for entry in groups.iter().flat_map(Group::entries) {
            if let Some((_, size)) = batch_in(entry.bytes).filter(|(partition, _)| !is_wanted(*partition)) {
                let end = (entry.end() - groups[0].header.position) as usize;
                leave_out(end - size..end);
            }
        }
        leave_out(slot.len()..slot.len());
        Ok(out.into())
    }

    /// None unless the bytes are the excerpt of a slot of this size.
    pub fn decode(mut encoded: &[u8], size: usize) -> Option<Excerpt> {
        let mut bytes = (size <= MAX_SLOT_BYTES).then(|| vec![0; size])?;
        let mut kept = Vec::new();
        let mut at = 0;
        while !encoded.is_empty() {
            let len = encoded.try_get_u32_le().ok()? as usize;
            let hole = encoded.try_get_u32_le().ok()? as usize;
            encoded.try_copy_to_slice(bytes.get_mut(at..)?.get_mut(..len)?).ok()?;
            kept.push(at..at + len);
            at = (at + len).checked_add(hole)?;
        }
        (at == size).then(|| Excerpt { bytes: bytes.into(), kept })
    }

    /// The size of the slot, in bytes.
    pub fn size(&self) -> u64 {
        self.bytes.len() as u64
    }

    /// The pieces that were not omitted, each with its offset in the slot.
    pub fn pieces(&self) -> impl Iterator<Item = (u64, &[u8])> {
        self.kept
            .iter()
            .filter(|range| !range.is_empty())
            .map(|range| (range.start as u64, &self.bytes[range.clone()]))
    }

    /// The groups. Their checksums cover the batches, so they are verified only if nothing is left out.
    ///
    /// # Errors
    /// A group is damaged.
    pub fn groups(&self) -> Result<Vec<Group<'_>>, GroupError> {
        let is_whole = self.kept.first() == Some(&(0..self.bytes.len()));
        split_groups(&self.bytes, if is_whole { open_group } else { trusted_group })
    }
}

pub(super) fn split_groups(
    mut bytes: &[u8],
    open: fn(&[u8]) -> Result<Group<'_>, GroupError>,
) -> Result<Vec<Group<'_>>, GroupError> {
    let mut groups = Vec::new();
    while groups.is_empty() || !bytes.is_empty() {
        let group = open(bytes)?;
        bytes = bytes.get(group.header.padded_len() as usize..).unwrap_or_default();
        groups.push(group);
    }
    Ok(groups)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_excerpt_must_fill_its_slot_exactly() {
        let encoded = [2, 0, 0, 0, 3, 0, 0, 0, 7, 8, 1, 0, 0, 0, 0, 0, 0, 0, 9];
        let excerpt = Excerpt::decode(&encoded, 6).unwrap();
        assert_eq!(Vec::from_iter(excerpt.pieces()), [(0, &[7, 8][..]), (5, &[9])]);
        assert!([0, 5, 7, usize::MAX].into_iter().all(|size| Excerpt::decode(&encoded, size).is_none()));
        assert!((0..encoded.len()).all(|len| Excerpt::decode(&encoded[..len], 6).is_none()));
    }
}
