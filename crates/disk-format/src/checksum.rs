//! A CRC-32C that is computed before the bytes in front of it are known: the entries of a group precede its header.
//!
//! A CRC is a remainder of polynomials over GF(2), so `crc(a ++ b) = crc(a) * x^(8 * len(b)) + crc(b)`. The crate
//! crc32c has this operation too, but builds its powers anew in each call, which costs as much as a large checksum.

/// Castagnoli's polynomial. The highest bit of a word is the coefficient of x^0.
const POLYNOMIAL: u32 = 0x82F6_3B78;
const ONE: u32 = 1 << 31;

/// x^(8 * 2^index): the factor for 2^index bytes.
const POWERS: [u32; 64] = {
    let mut powers = [ONE >> 8; 64];
    let mut index = 1;
    while index < powers.len() {
        powers[index] = multiply(powers[index - 1], powers[index - 1]);
        index += 1;
    }
    powers
};

const fn multiply(mut left: u32, mut right: u32) -> u32 {
    let mut product = 0;
    while left != 0 {
        product ^= right * (left >> 31);
        left <<= 1;
        right = (right >> 1) ^ (POLYNOMIAL * (right & 1));
    }
    product
}

/// The checksum of the first bytes of a group's entries. The default covers none.
#[derive(Clone, Copy, Debug, Default)]
pub struct PartialChecksum {
    crc: u32,
    bytes: usize,
}

impl PartialChecksum {
    /// Covers all of `entries`, which begin with the bytes that are covered already.
    pub fn extend_to(&mut self, entries: &[u8]) {
        self.crc = crc32c::crc32c_append(self.crc, &entries[self.bytes..]);
        self.bytes = entries.len();
    }

    /// The checksum of `all`, in which the entries begin at `start`.
    pub(crate) fn complete(mut self, all: &[u8], start: usize) -> u32 {
        if self.bytes == 0 {
            return crc32c::crc32c(all);
        }
        let (header, entries) = all.split_at(start);
        self.extend_to(entries);
        let bits = (0..=self.bytes.ilog2() as usize).filter(|bit| (self.bytes >> bit) & 1 == 1);
        bits.fold(crc32c::crc32c(header), |crc, bit| multiply(crc, POWERS[bit])) ^ self.crc
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_checksum_is_the_same_however_much_was_covered_before() {
        let bytes: Vec<u8> =
            (0..5_u32 << 20).map(|at| (at.wrapping_mul(2_654_435_761) >> 24) as u8).collect();
        for len in (0..300).chain([65_536, (4 << 20) - 1, (4 << 20) + 5]) {
            let all = &bytes[..60 + len];
            for covered in [0, len / 3, len] {
                let mut checksum = PartialChecksum::default();
                checksum.extend_to(&all[60..60 + covered]);
                assert_eq!(checksum.complete(all, 60), crc32c::crc32c(all), "{covered} of {len}");
            }
        }
    }
}
