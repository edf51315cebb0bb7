//! Data objects: a header, and then batches as their producers sent them. The log says which of them belong to a
//! partition, and at which offsets.

use ottla_types::ObjectAddress;

/// The folder of all data objects.
pub const DATA_FOLDER: &str = "data/";

const MAGIC: &[u8; 8] = b"OTTLADAT";
const HEADER_BYTES: usize = 32;
/// The most bytes of batches before the last batch of an object.
pub const CAPACITY: usize = ObjectAddress::OFFSETS as usize - HEADER_BYTES - 1;

/// The key of the object with this number.
pub fn key(number: u64) -> String {
    format!("{DATA_FOLDER}{number:012}")
}

/// The inverse of [`key`].
pub fn parse_key(text: &str) -> Option<u64> {
    text.strip_prefix(DATA_FOLDER)?.parse().ok().filter(|number| key(*number) == text)
}

/// The bytes of an object, and the address of each batch. None if the batches exceed [`CAPACITY`].
pub fn encode(log_id: u64, number: u64, batches: &[&[u8]]) -> Option<(Vec<u8>, Vec<ObjectAddress>)> {
    let mut bytes = Vec::with_capacity(HEADER_BYTES + batches.iter().map(|batch| batch.len()).sum::<usize>());
    bytes.extend(MAGIC);
    // The format, and the shard.
    bytes.extend([0; 4]);
    bytes.extend(log_id.to_le_bytes());
    bytes.extend(number.to_le_bytes());
    bytes.extend(crc32c::crc32c(&bytes).to_le_bytes());
    let mut addresses = Vec::with_capacity(batches.len());
    for batch in batches {
        addresses.push(ObjectAddress::new(number, bytes.len() as u64)?);
        bytes.extend_from_slice(batch);
    }
    Some((bytes, addresses))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_last_batch_may_exceed_the_capacity() {
        let full = vec![1; CAPACITY];
        let large = vec![2; CAPACITY + 1];
        let (bytes, addresses) = encode(7, 5, &[&full, &large]).unwrap();
        assert_eq!(bytes[..28], *b"OTTLADAT\0\0\0\0\x07\0\0\0\0\0\0\0\x05\0\0\0\0\0\0\0");
        assert_eq!((addresses[0].object(), addresses[0].offset()), (5, 32));
        assert!(bytes[addresses[1].offset() as usize..] == large);
        assert_eq!(encode(7, 5, &[&large, &full]), None);
    }

    #[test]
    fn other_keys_are_not_taken_for_objects() {
        assert_eq!(parse_key(&key(65_536)), Some(65_536));
        assert_eq!([parse_key("data/5"), parse_key("data/x"), parse_key("run/000000000005")], [None; 3]);
    }
}
