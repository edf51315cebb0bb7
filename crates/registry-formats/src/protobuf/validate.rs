//! Checks the bytes of a message against its type, without building a value.

use super::path::within;
use super::scalar::Scalar;
use super::types::{Field, MessageType, Types};
use super::wire::{MAX_NESTING, RawValue, Reader, TOO_DEEP, wire_type_name};
use crate::error::ValueError;
use prost::encoding::WireType;
use prost_reflect::prost_types::field_descriptor_proto::Label;
use std::collections::BTreeSet;

/// What bytes must satisfy.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Demand {
    /// The wire format is intact, and each known field has its wire type.
    Readable,
    /// Also, the schema describes all of it, and required fields are there. A record names the schema of its writer,
    /// so an unknown field means that it names the wrong one. Reserved numbers and extensions are not unknown.
    Valid,
}

#[derive(Clone, Copy)]
pub(super) struct Validator<'a> {
    pub(super) types: &'a Types,
    pub(super) demand: Demand,
}

impl Validator<'_> {
    /// `depth` is the number of messages around this one.
    pub(super) fn message(self, message: &MessageType, bytes: &[u8], depth: usize) -> Result<(), ValueError> {
        if depth > MAX_NESTING {
            return Err(ValueError::new(TOO_DEEP));
        }
        let mut required = BTreeSet::new();
        let mut reader = Reader::new(bytes);
        while !reader.is_empty() {
            let before = &bytes[..reader.position()];
            let (number, wire_type) = reader.tag().map_err(ValueError::new)?;
            let Some(field) = message.field(number) else {
                self.check_unknown(message, number)?;
                reader
                    .value(number, wire_type)
                    .map_err(|why| ValueError::new(format!("field {number}: {why}")))?;
                continue;
            };
            self.field(field, wire_type, &mut reader, depth).map_err(|error| {
                let is_element = field.is_repeated() && !field.is_numeric();
                let index =
                    if is_element { format!("[{}]", occurrences(before, number)) } else { String::new() };
                within(&format!("{}{index}", field.name), error)
            })?;
            if field.label == Label::Required {
                required.insert(number);
            }
        }
        if self.demand == Demand::Valid && required.len() < message.required.len() {
            let mut fields = message.required.iter().map(|index| &message.fields[*index]);
            let missing =
                fields.find(|field| !required.contains(&field.number)).map_or("", |field| &field.name);
            return Err(within(missing, ValueError::new("it is required but missing")));
        }
        Ok(())
    }

    fn check_unknown(self, message: &MessageType, number: u32) -> Result<(), ValueError> {
        if self.demand == Demand::Readable
            || message.reserved.contains(number)
            || message.extension_numbers.contains(number)
        {
            return Ok(());
        }
        Err(ValueError::new(format!("{} has no field with the number {number}", message.full_name)))
    }

    fn field(
        self,
        field: &Field,
        wire_type: WireType,
        reader: &mut Reader<'_>,
        depth: usize,
    ) -> Result<(), ValueError> {
        let is_packed = field.is_packed_in(wire_type);
        if wire_type != field.wire_type() && !is_packed {
            return Err(ValueError::new(wrong_wire_type(self.types, field, wire_type)));
        }
        let raw = reader.value(field.number, wire_type).map_err(ValueError::new)?;
        if !is_packed {
            return self.value(field, raw, depth);
        }
        let mut elements = Reader::new(raw.content());
        while !elements.is_empty() {
            self.value(
                field,
                elements.value(field.number, field.wire_type()).map_err(ValueError::new)?,
                depth,
            )?;
        }
        Ok(())
    }

    fn value(self, field: &Field, raw: RawValue<'_>, depth: usize) -> Result<(), ValueError> {
        if let Some(message) = self.types.message_of(field) {
            return self.message(message, raw.content(), depth + 1);
        }
        if field.needs_utf8 && str::from_utf8(raw.content()).is_err() {
            return Err(ValueError::new("the string is not UTF-8"));
        }
        if let Some(enumeration) = self.types.enum_of(field).filter(|enumeration| enumeration.is_closed)
            && self.demand == Demand::Valid
            && let Scalar::Signed(number) = Scalar::read(field.field_type, raw)
            && enumeration.name_of(number).is_none()
        {
            return Err(ValueError::new(format!(
                "{} has no constant with the number {number}",
                enumeration.full_name
            )));
        }
        Ok(())
    }
}

pub(super) fn wrong_wire_type(types: &Types, field: &Field, found: WireType) -> String {
    let found = wire_type_name(found);
    format!(
        "the wire type is {found}, but {} needs {}",
        types.type_name(field),
        wire_type_name(field.wire_type())
    )
}

fn occurrences(bytes: &[u8], number: u32) -> usize {
    let mut reader = Reader::new(bytes);
    std::iter::from_fn(|| reader.field().ok()?).filter(|(found, _)| *found == number).count()
}
