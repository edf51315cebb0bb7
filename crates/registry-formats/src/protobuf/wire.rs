//! The wire format: tags, varints, and the values that follow a tag.

use prost::encoding::{WireType, encode_key, encode_varint};

/// The highest number of a field.
pub(super) const MAX_FIELD_NUMBER: u32 = (1 << 29) - 1;
/// The deepest nesting of messages in a value. Google's parsers have the same limit.
pub(super) const MAX_NESTING: usize = 100;

/// Why bytes cannot be read.
pub(super) type Fault = &'static str;

const TRUNCATED: Fault = "the data ends in the middle of a value";
pub(super) const TOO_DEEP: Fault = "messages are nested more than 100 levels deep";

/// A value as the wire format has it, without a type.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum RawValue<'a> {
    Varint(u64),
    Fixed64(u64),
    Fixed32(u32),
    Bytes(&'a [u8]),
    /// The fields between the two tags of a group.
    Group(&'a [u8]),
}

impl<'a> RawValue<'a> {
    /// The value of a field that is absent.
    pub(super) fn zero(wire_type: WireType) -> RawValue<'static> {
        match wire_type {
            WireType::Varint => RawValue::Varint(0),
            WireType::SixtyFourBit => RawValue::Fixed64(0),
            WireType::ThirtyTwoBit => RawValue::Fixed32(0),
            WireType::LengthDelimited => RawValue::Bytes(&[]),
            WireType::StartGroup | WireType::EndGroup => RawValue::Group(&[]),
        }
    }

    pub(super) fn is_zero(self) -> bool {
        self == RawValue::zero(self.wire_type())
    }

    pub(super) fn wire_type(self) -> WireType {
        match self {
            RawValue::Varint(_) => WireType::Varint,
            RawValue::Fixed64(_) => WireType::SixtyFourBit,
            RawValue::Fixed32(_) => WireType::ThirtyTwoBit,
            RawValue::Bytes(_) => WireType::LengthDelimited,
            RawValue::Group(_) => WireType::StartGroup,
        }
    }

    /// The content of a string, a message or a group; empty for a number.
    pub(super) fn content(self) -> &'a [u8] {
        match self {
            RawValue::Bytes(bytes) | RawValue::Group(bytes) => bytes,
            _ => &[],
        }
    }

    /// Appends the value with its tag.
    pub(super) fn write_field(self, number: u32, out: &mut Vec<u8>) {
        encode_key(number, self.wire_type(), out);
        self.write(out);
        if let RawValue::Group(_) = self {
            encode_key(number, WireType::EndGroup, out);
        }
    }

    /// Appends the value without a tag.
    pub(super) fn write(self, out: &mut Vec<u8>) {
        match self {
            RawValue::Varint(value) => encode_varint(value, out),
            RawValue::Fixed64(value) => out.extend(value.to_le_bytes()),
            RawValue::Fixed32(value) => out.extend(value.to_le_bytes()),
            RawValue::Bytes(bytes) => {
                encode_varint(bytes.len() as u64, out);
                out.extend(bytes);
            }
            RawValue::Group(bytes) => out.extend(bytes),
        }
    }
}

/// The name of a wire type in Protobuf's documentation.
pub(super) fn wire_type_name(wire_type: WireType) -> &'static str {
    match wire_type {
        WireType::Varint => "VARINT",
        WireType::SixtyFourBit => "I64",
        WireType::LengthDelimited => "LEN",
        WireType::StartGroup => "SGROUP",
        WireType::EndGroup => "EGROUP",
        WireType::ThirtyTwoBit => "I32",
    }
}

pub(super) fn zigzag(value: i64) -> u64 {
    ((value << 1) ^ (value >> 63)) as u64
}

pub(super) fn unzigzag(value: u64) -> i64 {
    (value >> 1) as i64 ^ -((value & 1) as i64)
}

/// Reads the fields of one message, or the elements of a packed field.
pub(super) struct Reader<'a> {
    bytes: &'a [u8],
    position: usize,
}

impl<'a> Reader<'a> {
    pub(super) fn new(bytes: &'a [u8]) -> Reader<'a> {
        Reader { bytes, position: 0 }
    }

    pub(super) fn position(&self) -> usize {
        self.position
    }

    pub(super) fn is_empty(&self) -> bool {
        self.position == self.bytes.len()
    }

    pub(super) fn varint(&mut self) -> Result<u64, Fault> {
        let mut value = 0;
        for shift in (0..64).step_by(7) {
            let [byte] = self.array()?;
            value |= u64::from(byte & 0x7f) << shift;
            if byte < 0x80 {
                return Ok(value);
            }
        }
        Err("a varint has more than 10 bytes")
    }

    /// The number and the wire type of the next field.
    pub(super) fn tag(&mut self) -> Result<(u32, WireType), Fault> {
        let tag = self.varint()?;
        let number = u32::try_from(tag >> 3).ok().filter(|number| (1..=MAX_FIELD_NUMBER).contains(number));
        let number = number.ok_or("a tag has a field number that is 0 or too high")?;
        Ok((number, WireType::try_from(tag & 7).map_err(|_| "a tag has an invalid wire type")?))
    }

    /// The value after a tag.
    pub(super) fn value(&mut self, number: u32, wire_type: WireType) -> Result<RawValue<'a>, Fault> {
        match wire_type {
            WireType::Varint => self.varint().map(RawValue::Varint),
            WireType::SixtyFourBit => Ok(RawValue::Fixed64(u64::from_le_bytes(self.array()?))),
            WireType::ThirtyTwoBit => Ok(RawValue::Fixed32(u32::from_le_bytes(self.array()?))),
            WireType::LengthDelimited => {
                let length = usize::try_from(self.varint()?).map_err(|_| TRUNCATED)?;
                let bytes = self.bytes[self.position..].get(..length).ok_or(TRUNCATED)?;
                self.position += length;
                Ok(RawValue::Bytes(bytes))
            }
            WireType::StartGroup => self.group(number),
            WireType::EndGroup => Err("an end-group tag has no matching start"),
        }
    }

    /// The number and the value of the next field; None at the end.
    pub(super) fn field(&mut self) -> Result<Option<(u32, RawValue<'a>)>, Fault> {
        if self.is_empty() {
            return Ok(None);
        }
        let (number, wire_type) = self.tag()?;
        Ok(Some((number, self.value(number, wire_type)?)))
    }

    fn group(&mut self, number: u32) -> Result<RawValue<'a>, Fault> {
        let start = self.position;
        let mut inner = Vec::new();
        loop {
            let end = self.position;
            match self.tag()? {
                (_, WireType::StartGroup) if inner.len() == MAX_NESTING => return Err(TOO_DEEP),
                (opened, WireType::StartGroup) => inner.push(opened),
                (closed, WireType::EndGroup) => match inner.pop() {
                    None if closed == number => return Ok(RawValue::Group(&self.bytes[start..end])),
                    Some(opened) if closed == opened => {}
                    _ => return Err("an end-group tag has the wrong field number"),
                },
                (number, wire_type) => _ = self.value(number, wire_type)?,
            }
        }
    }

    fn array<const N: usize>(&mut self) -> Result<[u8; N], Fault> {
        let bytes = *self.bytes[self.position..].first_chunk().ok_or(TRUNCATED)?;
        self.position += N;
        Ok(bytes)
    }
}
