//! The manifest of a history: the snapshots from which past states are rebuilt, and when storage was released.

use crate::record::field::{Field, fields};
use crate::record::{DecodeError, Reader};
use ottla_types::{Millis, NeededObjects};

/// Magic and format.
const PREFIX: &[u8; 10] = b"OTTLAHIS\0\0";

/// A snapshot that is kept for the history.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Checkpoint {
    /// The position of the snapshot.
    pub position: u64,
    /// The position of its last piece. It gives the states from there on.
    pub whole: u64,
    /// Wall time at `whole`.
    pub wall: Millis,
    /// For how long brokers had kept the history at `whole`, by their steady clocks.
    pub elapsed: Millis,
    /// The data objects that the states from `position` on may refer to.
    pub objects: NeededObjects,
}

/// Storage that is freed as a whole.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum StorageUnit {
    /// The segment with this number.
    Segment(u64),
    /// The run with this number.
    Run(u64),
    /// Bytes of a run.
    RunRange {
        /// The number of the run.
        run: u64,
        /// The file offset of the first byte.
        start: u64,
        /// The file offset after the last byte.
        end: u64,
    },
}

/// When a unit of storage was released.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Release {
    /// No state from this position on refers to the unit.
    pub position: u64,
    /// The number of manifests since the history has stopped needing the unit.
    pub age: u8,
}

/// The content of a file `history-POSITION`.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Manifest {
    /// The log that it belongs to.
    pub log_id: u64,
    /// Oldest first. The last one has the position in the name of the file.
    pub checkpoints: Vec<Checkpoint>,
    /// The releases up to the last checkpoint.
    pub releases: Vec<(StorageUnit, Release)>,
}

impl Manifest {
    /// Its bytes.
    pub fn encode(&self) -> Vec<u8> {
        let mut bytes = PREFIX.to_vec();
        self.put(&mut bytes);
        bytes.extend(crc32c::crc32c(&bytes).to_le_bytes());
        bytes
    }

    /// None unless the bytes are an intact manifest of this log.
    pub fn decode(bytes: &[u8], log_id: u64) -> Option<Manifest> {
        let (content, checksum) = bytes.split_last_chunk()?;
        if crc32c::crc32c(content) != u32::from_le_bytes(*checksum) {
            return None;
        }
        let mut input = Reader::new(content.strip_prefix(PREFIX)?);
        let manifest = Manifest::take(&mut input).ok()?;
        (input.remaining() == 0 && manifest.log_id == log_id).then_some(manifest)
    }
}

fields! {
    Checkpoint { position, whole, wall, elapsed, objects }
    Release { position, age }
    Manifest { log_id, checkpoints, releases }
}

impl Field for NeededObjects {
    const WORD: &'static str = "objects";

    fn put(&self, out: &mut Vec<u8>) {
        Vec::from_iter(self.referenced.iter().copied()).put(out);
        Vec::from_iter(self.open.iter().map(|numbers| (numbers.start, numbers.end))).put(out);
        self.next.put(out);
    }

    fn take(input: &mut Reader<'_>) -> Result<Self, DecodeError> {
        Ok(NeededObjects {
            referenced: Vec::<u64>::take(input)?.into_iter().collect(),
            open: Vec::<(u64, u64)>::take(input)?.into_iter().map(|(start, end)| start..end).collect(),
            next: u64::take(input)?,
        })
    }
}

impl Field for StorageUnit {
    const WORD: &'static str = "unit";

    fn put(&self, out: &mut Vec<u8>) {
        match *self {
            StorageUnit::Segment(number) => (0_u8, number).put(out),
            StorageUnit::Run(number) => (1_u8, number).put(out),
            StorageUnit::RunRange { run, start, end } => (2_u8, (run, start, end)).put(out),
        }
    }

    fn take(input: &mut Reader<'_>) -> Result<Self, DecodeError> {
        let kind = input.choice("kind of storage", |kind| (kind <= 2).then_some(kind))?;
        let number = u64::take(input)?;
        Ok(match kind {
            0 => StorageUnit::Segment(number),
            1 => StorageUnit::Run(number),
            _ => StorageUnit::RunRange { run: number, start: u64::take(input)?, end: u64::take(input)? },
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn example() -> Manifest {
        let objects = NeededObjects { referenced: [5].into(), open: vec![6..7, 8..9], next: 10 };
        let units = [
            StorageUnit::Segment(11),
            StorageUnit::Run(12),
            StorageUnit::RunRange { run: 13, start: 14, end: 15 },
        ];
        Manifest {
            log_id: 0x1234,
            checkpoints: vec![Checkpoint {
                position: 1,
                whole: 2,
                wall: Millis(3),
                elapsed: Millis(4),
                objects,
            }],
            releases: units.map(|unit| (unit, Release { position: 16, age: 17 })).into(),
        }
    }

    #[test]
    fn the_bytes_are_frozen() {
        let numbers = |all: &[u64]| Vec::from_iter(all.iter().flat_map(|number| number.to_le_bytes()));
        let count = |count: u32| count.to_le_bytes().to_vec();
        let release = |kind: u8, unit: &[u64]| [vec![kind], numbers(unit), numbers(&[16]), vec![17]].concat();
        let expected = [
            [b"OTTLAHIS\0\0".to_vec(), numbers(&[0x1234]), count(1), numbers(&[1, 2, 3, 4])],
            [count(1), numbers(&[5]), count(2), numbers(&[6, 7, 8, 9, 10])],
            [count(3), release(0, &[11]), release(1, &[12]), release(2, &[13, 14, 15])],
        ];
        let bytes = example().encode();
        assert_eq!(bytes[..bytes.len() - 4], expected.concat().concat());
        assert_eq!(Manifest::decode(&bytes, 0x1234), Some(example()));
    }

    #[test]
    fn damage_and_another_log_are_noticed() {
        let bytes = example().encode();
        assert_eq!(Manifest::decode(&bytes, 7), None);
        for at in 0..bytes.len() {
            let mut damaged = bytes.clone();
            damaged[at] ^= 1;
            assert_eq!(Manifest::decode(&damaged, 0x1234), None);
            assert_eq!(Manifest::decode(&bytes[..at], 0x1234), None);
        }
    }
}
