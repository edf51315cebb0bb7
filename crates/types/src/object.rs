//! Data objects: objects in a bucket in which a replica has collected the batches of its producers.

use std::collections::BTreeSet;
use std::ops::Range;

/// A byte of a data object. It takes 62 bits: 39 for the number of the object, and 23 for the offset.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct ObjectAddress(u64);

impl ObjectAddress {
    /// Objects have numbers below this one.
    pub const NUMBERS: u64 = 1 << 39;
    /// Batches begin at offsets below this one, in bytes.
    pub const OFFSETS: u64 = 1 << 23;

    /// None if the number or the offset is too large.
    pub fn new(object: u64, offset: u64) -> Option<ObjectAddress> {
        (object < Self::NUMBERS && offset < Self::OFFSETS)
            .then(|| ObjectAddress(object * Self::OFFSETS + offset))
    }

    /// The inverse of [`ObjectAddress::bits`]. It ignores the two highest bits.
    pub fn from_bits(bits: u64) -> ObjectAddress {
        ObjectAddress(bits % (Self::NUMBERS * Self::OFFSETS))
    }

    /// The address as one number.
    pub fn bits(self) -> u64 {
        self.0
    }

    /// The number of the object.
    pub fn object(self) -> u64 {
        self.0 / Self::OFFSETS
    }

    /// The offset in the object, in bytes.
    pub fn offset(self) -> u64 {
        self.0 % Self::OFFSETS
    }
}

/// The data objects that must remain, according to a leader's state at one moment. No later record can refer to any
/// other object, so the set is still safe to use when it is old (C-30).
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct NeededObjects {
    /// The objects that hold a batch of a partition.
    pub referenced: BTreeSet<u64>,
    /// The numbers that replicas may still refer to.
    pub open: Vec<Range<u64>>,
    /// The first number that was not handed out. A later leader may have handed it out.
    pub next: u64,
}

impl NeededObjects {
    /// Whether the object with this number must remain.
    pub fn contains(&self, object: u64) -> bool {
        object >= self.next
            || self.referenced.contains(&object)
            || self.open.iter().any(|numbers| numbers.contains(&object))
    }
}
