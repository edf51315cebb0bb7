//! The scalar types: their names, and their values in the wire format.

use super::wire::{RawValue, unzigzag, zigzag};
use prost::encoding::WireType;
use prost_reflect::prost_types::field_descriptor_proto::Type;

/// The value of a field that is not a message. An enum has its number.
#[derive(Clone, Copy, Debug)]
pub(super) enum Scalar<'a> {
    Signed(i64),
    Unsigned(u64),
    Bool(bool),
    Float(f32),
    Double(f64),
    /// Not always UTF-8.
    Text(&'a [u8]),
    Bytes(&'a [u8]),
}

impl<'a> Scalar<'a> {
    /// Reads a value that has the wire type of `field_type`.
    pub(super) fn read(field_type: Type, raw: RawValue<'a>) -> Scalar<'a> {
        let bits = match raw {
            RawValue::Varint(bits) | RawValue::Fixed64(bits) => bits,
            RawValue::Fixed32(bits) => u64::from(bits),
            RawValue::Bytes(_) | RawValue::Group(_) => 0,
        };
        match field_type {
            Type::Int32 | Type::Sfixed32 | Type::Enum => Scalar::Signed(i64::from(bits as i32)),
            Type::Int64 | Type::Sfixed64 => Scalar::Signed(bits as i64),
            Type::Sint32 => Scalar::Signed(unzigzag(u64::from(bits as u32))),
            Type::Sint64 => Scalar::Signed(unzigzag(bits)),
            Type::Uint32 | Type::Fixed32 => Scalar::Unsigned(u64::from(bits as u32)),
            Type::Uint64 | Type::Fixed64 => Scalar::Unsigned(bits),
            Type::Bool => Scalar::Bool(bits != 0),
            Type::Float => Scalar::Float(f32::from_bits(bits as u32)),
            Type::Double => Scalar::Double(f64::from_bits(bits)),
            Type::String => Scalar::Text(raw.content()),
            Type::Bytes | Type::Message | Type::Group => Scalar::Bytes(raw.content()),
        }
    }
}

/// None if the type is no integer or enum, or cannot hold the number.
pub(super) fn write_integer(field_type: Type, number: i128) -> Option<RawValue<'static>> {
    Some(match field_type {
        Type::Int32 | Type::Enum => RawValue::Varint(i64::from(i32::try_from(number).ok()?) as u64),
        Type::Int64 => RawValue::Varint(i64::try_from(number).ok()? as u64),
        Type::Uint32 => RawValue::Varint(u32::try_from(number).ok()?.into()),
        Type::Uint64 => RawValue::Varint(number.try_into().ok()?),
        Type::Sint32 => RawValue::Varint(zigzag(i32::try_from(number).ok()?.into())),
        Type::Sint64 => RawValue::Varint(zigzag(number.try_into().ok()?)),
        Type::Fixed32 => RawValue::Fixed32(number.try_into().ok()?),
        Type::Fixed64 => RawValue::Fixed64(number.try_into().ok()?),
        Type::Sfixed32 => RawValue::Fixed32(i32::try_from(number).ok()? as u32),
        Type::Sfixed64 => RawValue::Fixed64(i64::try_from(number).ok()? as u64),
        _ => return None,
    })
}

/// The number as a `float`, or else as a `double`.
pub(super) fn write_float(field_type: Type, number: f64) -> RawValue<'static> {
    match field_type {
        Type::Float => RawValue::Fixed32((number as f32).to_bits()),
        _ => RawValue::Fixed64(number.to_bits()),
    }
}

pub(super) fn wire_type_of(field_type: Type) -> WireType {
    match field_type {
        Type::Double | Type::Fixed64 | Type::Sfixed64 => WireType::SixtyFourBit,
        Type::Float | Type::Fixed32 | Type::Sfixed32 => WireType::ThirtyTwoBit,
        Type::String | Type::Bytes | Type::Message => WireType::LengthDelimited,
        Type::Group => WireType::StartGroup,
        _ => WireType::Varint,
    }
}

/// The keyword of a type, such as `sint32`.
pub(super) fn keyword(field_type: Type) -> String {
    field_type.as_str_name().trim_start_matches("TYPE_").to_ascii_lowercase()
}
