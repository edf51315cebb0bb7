//! JSON as a message. It takes what `decode` gives, and Protobuf's own JSON mapping.

use super::decode::{BYTES_KEY, only_bytes};
use super::path::within;
use super::scalar::{write_float, write_integer};
use super::tokens::excerpt;
use super::types::{EnumType, Field, MessageType, Types};
use super::validate::{Demand, Validator};
use super::well_known::WellKnown;
use super::wire::{MAX_NESTING, RawValue, TOO_DEEP};
use crate::error::ValueError;
use crate::exact;
use base64::Engine;
use base64::engine::general_purpose::{STANDARD_NO_PAD, URL_SAFE_NO_PAD};
use prost_reflect::prost_types::field_descriptor_proto::Type;
use serde_json::{Map, Value};
use std::borrow::Cow;
use std::collections::BTreeMap;

/// The key that names the type of an `Any`'s content, or of a whole value.
pub(super) const TYPE_KEY: &str = "@type";

#[derive(Clone, Copy)]
pub(super) struct Encoder<'a> {
    types: &'a Types,
    /// The number of messages around the current one.
    depth: usize,
}

impl<'a> Encoder<'a> {
    pub(super) fn new(types: &'a Types) -> Encoder<'a> {
        Encoder { types, depth: 0 }
    }

    fn deeper(self) -> Result<Encoder<'a>, ValueError> {
        if self.depth == MAX_NESTING {
            return Err(ValueError::new(TOO_DEEP));
        }
        Ok(Encoder { depth: self.depth + 1, ..self })
    }

    pub(super) fn message(
        self,
        message: &MessageType,
        value: &Value,
        out: &mut Vec<u8>,
    ) -> Result<(), ValueError> {
        let well_known = WellKnown::of(message);
        if well_known.is_some() && only_bytes(value).is_some() {
            out.extend(self.raw_fields(message, &value[BYTES_KEY])?);
            return Ok(());
        }
        if let Some(field) = well_known.and_then(|known| message.field_named(known.field_for(value)?)) {
            return self.field(field, value, out);
        }
        match (well_known, value) {
            (Some(WellKnown::Any), Value::Object(object)) if object.contains_key(TYPE_KEY) => {
                self.any(object, out)
            }
            (_, Value::Object(object)) if exact::long_number(value).is_none() => {
                self.fields(message, object.iter(), out)
            }
            (Some(well_known), Value::String(text)) => {
                let fields = well_known.parse(text).map_err(|what| expected(what, value))?;
                self.fields(message, fields.as_object().into_iter().flatten(), out)
            }
            _ => Err(expected(&format!("an object for {}", message.full_name), value)),
        }
    }

    /// Fields in the wire format, from base64.
    fn raw_fields(self, message: &MessageType, value: &Value) -> Result<Vec<u8>, ValueError> {
        let validator = Validator { types: self.types, demand: Demand::Readable };
        let bytes = value.as_str().and_then(base64).ok_or_else(|| expected("bytes in base64", value));
        bytes
            .and_then(|bytes| validator.message(message, &bytes, self.depth).map(|()| bytes))
            .map_err(|error| within(BYTES_KEY, error))
    }

    fn any(self, object: &Map<String, Value>, out: &mut Vec<u8>) -> Result<(), ValueError> {
        let url = object[TYPE_KEY].as_str().unwrap_or_default();
        let message =
            url.rsplit('/').next().and_then(|name| self.types.message_named(name)).ok_or_else(|| {
                within(TYPE_KEY, expected("a message from the schema or its imports", &object[TYPE_KEY]))
            })?;
        let mut content = Vec::new();
        if WellKnown::of(message).is_some() {
            let value = object.get("value").unwrap_or(&Value::Null);
            self.deeper()?.message(message, value, &mut content).map_err(|error| within("value", error))?;
        } else {
            self.deeper()?.fields(
                message,
                object.iter().filter(|(key, _)| *key != TYPE_KEY),
                &mut content,
            )?;
        }
        RawValue::Bytes(url.as_bytes()).write_field(1, out);
        if !content.is_empty() {
            RawValue::Bytes(&content).write_field(2, out);
        }
        Ok(())
    }

    /// Writes the fields in the order of their numbers, as Google's serializers do.
    pub(super) fn fields<'v>(
        self,
        message: &MessageType,
        entries: impl Iterator<Item = (&'v String, &'v Value)>,
        out: &mut Vec<u8>,
    ) -> Result<(), ValueError> {
        let mut values = BTreeMap::new();
        let mut cases = BTreeMap::new();
        let mut unknown = Vec::new();
        for (key, value) in entries {
            if key == BYTES_KEY {
                unknown = self.raw_fields(message, value)?;
                continue;
            }
            let refuse = |why: String| within(&excerpt(key), ValueError::new(why));
            let field = message
                .field_named(key)
                .or_else(|| message.fields.iter().find(|field| field.json_name == *key));
            let field = field.ok_or_else(|| refuse(format!("{} has no such field", message.full_name)))?;
            if value.is_null() && !self.takes_null(field) {
                continue;
            }
            if let Some((other, _)) = values.insert(field.number, (field, value)) {
                return Err(refuse(format!("the field {} appears twice", other.name)));
            }
            if let Some(oneof) = field.oneof
                && let Some(other) = cases.insert(oneof, &field.name)
            {
                return Err(refuse(format!(
                    "{other} is also set, but the oneof {} allows only one field",
                    message.oneofs[oneof]
                )));
            }
        }
        let mut required = message.required.iter().map(|index| &message.fields[*index]);
        if let Some(missing) = required.find(|field| !values.contains_key(&field.number)) {
            return Err(within(&missing.name, ValueError::new("it is required but missing")));
        }
        for (field, value) in values.into_values() {
            self.field(field, value, out).map_err(|error| within(&field.name, error))?;
        }
        out.extend(unknown);
        Ok(())
    }

    /// For other fields, null means that they are absent.
    fn takes_null(self, field: &Field) -> bool {
        let is_value = self.types.message_of(field).and_then(WellKnown::of) == Some(WellKnown::Value);
        !field.is_repeated() && (is_value || self.types.enum_of(field).is_some_and(is_null_enum))
    }

    fn field(self, field: &Field, value: &Value, out: &mut Vec<u8>) -> Result<(), ValueError> {
        if let Some(entry) = self.types.entry_of(field) {
            return self.map(field, entry, value, out);
        }
        let mut buffer = Vec::new();
        if !field.is_repeated() {
            let raw = self.value(field, value, &mut buffer)?;
            if field.has_presence || !raw.is_zero() {
                raw.write_field(field.number, out);
            }
            return Ok(());
        }
        let mut packed = Vec::new();
        for (index, element) in
            value.as_array().ok_or_else(|| expected("an array", value))?.iter().enumerate()
        {
            let raw = self
                .value(field, element, &mut buffer)
                .map_err(|error| within(&format!("[{index}]"), error))?;
            if field.is_packed { raw.write(&mut packed) } else { raw.write_field(field.number, out) }
        }
        if !packed.is_empty() {
            RawValue::Bytes(&packed).write_field(field.number, out);
        }
        Ok(())
    }

    fn map(
        self,
        field: &Field,
        entry: &MessageType,
        value: &Value,
        out: &mut Vec<u8>,
    ) -> Result<(), ValueError> {
        let mut buffer = Vec::new();
        let entries = value.as_object().filter(|_| exact::long_number(value).is_none());
        for (key, value) in entries.ok_or_else(|| expected("an object", value))? {
            let key_value = match (entry.fields[0].field_type, key.parse::<bool>()) {
                (Type::Bool, Ok(flag)) => Value::from(flag),
                _ => Value::from(key.as_str()),
            };
            let mut content = Vec::new();
            for (part, value) in entry.fields.iter().zip([&key_value, value]) {
                let raw = self.deeper()?.value(part, value, &mut buffer);
                raw.map_err(|error| within(&format!("[\"{}\"]", excerpt(key)), error))?
                    .write_field(part.number, &mut content);
            }
            RawValue::Bytes(&content).write_field(field.number, out);
        }
        Ok(())
    }

    /// One value. The result may borrow from `buffer`.
    fn value<'v>(
        self,
        field: &Field,
        value: &'v Value,
        buffer: &'v mut Vec<u8>,
    ) -> Result<RawValue<'v>, ValueError> {
        buffer.clear();
        if let Some(message) = self.types.message_of(field) {
            self.deeper()?.message(message, value, buffer)?;
            return Ok(if field.field_type == Type::Group {
                RawValue::Group(buffer)
            } else {
                RawValue::Bytes(buffer)
            });
        }
        let raw = match (field.field_type, self.types.enum_of(field)) {
            (_, Some(enumeration)) => {
                constant(enumeration, value).and_then(|number| write_integer(Type::Enum, number))
            }
            (Type::String, _) => match only_bytes(value).filter(|_| !field.needs_utf8).and_then(base64) {
                Some(bytes) => {
                    *buffer = bytes;
                    Some(RawValue::Bytes(buffer))
                }
                None => value.as_str().map(|text| RawValue::Bytes(text.as_bytes())),
            },
            (Type::Bytes, _) => {
                *buffer =
                    value.as_str().and_then(base64).ok_or_else(|| expected("bytes in base64", value))?;
                Some(RawValue::Bytes(buffer))
            }
            (Type::Bool, _) => value.as_bool().map(|flag| RawValue::Varint(flag.into())),
            (Type::Float | Type::Double, _) => float(field.field_type, value),
            _ => integer(value).and_then(|number| write_integer(field.field_type, number)),
        };
        raw.ok_or_else(|| expected(&format!("a value of type {}", self.types.type_name(field)), value))
    }
}

fn is_null_enum(enumeration: &EnumType) -> bool {
    enumeration.full_name == "google.protobuf.NullValue"
}

fn constant(enumeration: &EnumType, value: &Value) -> Option<i128> {
    match value {
        Value::Null => is_null_enum(enumeration).then_some(0),
        Value::String(name) => enumeration.number_of(name).map(i128::from),
        _ => integer(value)
            .filter(|number| !enumeration.is_closed || enumeration.name_of(*number as i64).is_some()),
    }
}

fn integer(value: &Value) -> Option<i128> {
    match value {
        Value::String(text) => text.parse().ok(),
        other => exact::integer(&exact::digits(other)?),
    }
}

fn float(field_type: Type, value: &Value) -> Option<RawValue<'static>> {
    let text = value.as_str().map(Cow::from).or_else(|| exact::digits(value))?;
    // Such as "NaN" and "-Infinity".
    let is_named = !text.contains(|character: char| character.is_ascii_digit());
    let number = if field_type == Type::Float {
        f64::from(text.parse::<f32>().ok().filter(|number| is_named || exact::may_round(&text, *number))?)
    } else {
        text.parse::<f64>().ok().filter(|number| is_named || exact::may_round(&text, *number))?
    };
    Some(write_float(field_type, number))
}

fn base64(text: &str) -> Option<Vec<u8>> {
    let digits = text.trim_end_matches('=');
    STANDARD_NO_PAD.decode(digits).or_else(|_| URL_SAFE_NO_PAD.decode(digits)).ok()
}

fn expected(what: &str, found: &Value) -> ValueError {
    let found = match found {
        Value::Array(_) => "an array".to_owned(),
        Value::Object(_) => exact::long_number(found).map_or_else(|| "an object".to_owned(), excerpt),
        scalar => excerpt(&scalar.to_string()),
    };
    ValueError::new(format!("expected {what}, found {found}"))
}
