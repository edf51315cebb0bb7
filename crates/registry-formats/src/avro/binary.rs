//! The numbers and lengths of the binary encoding.

use super::fault::Fault;

/// A position in a payload.
pub(super) struct Input<'a> {
    rest: &'a [u8],
    total_bytes: usize,
}

impl<'a> Input<'a> {
    pub(super) fn new(payload: &'a [u8]) -> Input<'a> {
        Input { rest: payload, total_bytes: payload.len() }
    }

    pub(super) fn position(&self) -> usize {
        self.total_bytes - self.rest.len()
    }

    pub(super) fn remaining(&self) -> usize {
        self.rest.len()
    }

    pub(super) fn take(&mut self, count: usize) -> Result<&'a [u8], Fault> {
        self.rest.split_off(..count).ok_or_else(|| self.too_short(count))
    }

    pub(super) fn array<const N: usize>(&mut self) -> Result<[u8; N], Fault> {
        let (bytes, rest) = self.rest.split_first_chunk().ok_or_else(|| self.too_short(N))?;
        self.rest = rest;
        Ok(*bytes)
    }

    fn too_short(&self, count: usize) -> Fault {
        Fault::new(format!("the payload ends early: only {} of {count} bytes are present", self.remaining()))
    }

    /// Reads a zigzag varint whose type has this many bits.
    fn varint(&mut self, bits: u32) -> Result<i64, Fault> {
        let mut zigzag = 0u64;
        let mut shift = 0;
        loop {
            let Some(&byte) = self.rest.split_off_first() else {
                return Err(Fault::new("the payload ends early: a number is missing or incomplete"));
            };
            if bits - shift < 7 && byte >> (bits - shift) != 0 {
                return Err(Fault::new(format!("a number has more than {bits} bits")));
            }
            zigzag |= u64::from(byte & 0x7f) << shift;
            if byte < 0x80 {
                return Ok((zigzag >> 1).cast_signed() ^ -(zigzag & 1).cast_signed());
            }
            shift += 7;
        }
    }

    pub(super) fn int(&mut self) -> Result<i64, Fault> {
        self.varint(32)
    }

    pub(super) fn long(&mut self) -> Result<i64, Fault> {
        self.varint(64)
    }

    pub(super) fn length(&mut self) -> Result<usize, Fault> {
        let length = self.long()?;
        usize::try_from(length).map_err(|_| Fault::new(format!("{length} is not a valid length")))
    }

    /// Reads the number of a symbol or a branch, of which there are `count`.
    pub(super) fn index(&mut self, count: usize, what: &str) -> Result<usize, Fault> {
        let index = self.int()?;
        let valid = usize::try_from(index).ok().filter(|index| *index < count);
        valid.ok_or_else(|| {
            Fault::new(format!("there is no {what} {index}; the schema has {count}, numbered from 0"))
        })
    }
}

pub(super) fn utf8(bytes: &[u8]) -> Result<&str, Fault> {
    str::from_utf8(bytes)
        .map_err(|error| Fault::new(format!("the string is not UTF-8 at byte {}", error.valid_up_to())))
}

pub(super) fn write_long(number: i64, out: &mut Vec<u8>) {
    let mut zigzag = ((number << 1) ^ (number >> 63)).cast_unsigned();
    while zigzag >= 0x80 {
        out.push(zigzag as u8 | 0x80);
        zigzag >>= 7;
    }
    out.push(zigzag as u8);
}

/// Writes a length, a count or an index.
pub(super) fn write_size(size: usize, out: &mut Vec<u8>) {
    write_long(size as i64, out);
}

pub(super) fn write_bytes(bytes: &[u8], out: &mut Vec<u8>) {
    write_size(bytes.len(), out);
    out.extend_from_slice(bytes);
}
