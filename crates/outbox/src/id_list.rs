//! The stored form of the ids whose rows must still be deleted.
//!
//! A list is a series of entries. A UUID in PostgreSQL's spelling is the byte 0 and its 16 bytes. Any other id is the
//! byte 1, its length as a little-endian u16, and its text.

use crate::format::decode_hex;
use bytes::Bytes;

const UUID: u8 = 0;
const TEXT: u8 = 1;
/// A list ends once it has this many bytes, so that it fits into one record of any log.
const LIST_BYTES: usize = 8 << 10;

/// Packs ids into as many lists as they need.
pub fn pack<'a>(ids: impl IntoIterator<Item = &'a str>) -> Vec<Bytes> {
    let mut ids = ids.into_iter().peekable();
    let mut lists = Vec::new();
    let mut list = Vec::new();
    while let Some(id) = ids.next() {
        if is_uuid(id) {
            list.push(UUID);
            list.extend(id.split('-').flat_map(|group| decode_hex(group.as_bytes())));
        } else {
            assert!(id.len() <= usize::from(u16::MAX), "the mapping limits the length of ids");
            list.push(TEXT);
            list.extend((id.len() as u16).to_le_bytes());
            list.extend(id.as_bytes());
        }
        if list.len() >= LIST_BYTES || ids.peek().is_none() {
            lists.push(Bytes::copy_from_slice(&list));
            list.clear();
        }
    }
    lists
}

/// The ids in a list.
pub fn unpack(mut list: &[u8]) -> impl Iterator<Item = String> {
    std::iter::from_fn(move || match *list.split_off_first()? {
        UUID => {
            let digits = format!("{:032x}", u128::from_be_bytes(list.split_off(..16)?.try_into().ok()?));
            Some([&digits[..8], &digits[8..12], &digits[12..16], &digits[16..20], &digits[20..]].join("-"))
        }
        _ => {
            let length = u16::from_le_bytes(list.split_off(..2)?.try_into().ok()?);
            String::from_utf8(list.split_off(..usize::from(length))?.to_vec()).ok()
        }
    })
}

/// Whether a list has only UUIDs. Unlike numbers from a sequence, they mean the same rows in any copy of the table.
pub fn has_only_uuids(list: &[u8]) -> bool {
    list.chunks(17).all(|entry| entry[0] == UUID)
}

fn is_uuid(id: &str) -> bool {
    id.len() == 36
        && id.bytes().enumerate().all(|(index, byte)| match index {
            8 | 13 | 18 | 23 => byte == b'-',
            _ => matches!(byte, b'0'..=b'9' | b'a'..=b'f'),
        })
}
