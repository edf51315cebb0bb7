//! A message as JSON. It differs from Protobuf's own mapping where people search it: fields have the names of the
//! .proto file, zero values are shown, and 64-bit numbers are numbers.
//!
//! What has no form in that mapping is left out of the plain value. The lossless value has its bytes in base64, under
//! the key `@bytes`: unknown fields, a string that is not UTF-8, and a `Value` that JSON cannot express.

use super::scalar::Scalar;
use super::types::{Field, MessageType, Types};
use super::validate::{Demand, Validator};
use super::well_known::WellKnown;
use super::wire::{MAX_NESTING, RawValue, Reader, TOO_DEEP};
use crate::error::ValueError;
use crate::limits::MAX_VALUE_NODES;
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use serde_json::{Map, Number, Value};

/// A name counts as one more node for each full 64 bytes.
const NAME_BYTES_PER_NODE: usize = 64;

/// The key of bytes that have no other form.
pub(super) const BYTES_KEY: &str = "@bytes";

/// The values of one field, each with the index of the field.
type Values<'a> = &'a [(usize, RawValue<'a>)];

pub(super) fn decode(types: &Types, message: &MessageType, bytes: &[u8]) -> Result<Value, ValueError> {
    Ok(run(types, message, bytes, false)?.0)
}

/// Also returns whether the result differs from that of [`decode`].
pub(super) fn decode_losslessly(
    types: &Types,
    message: &MessageType,
    bytes: &[u8],
) -> Result<(Value, bool), ValueError> {
    run(types, message, bytes, true)
}

fn run(
    types: &Types,
    message: &MessageType,
    bytes: &[u8],
    is_lossless: bool,
) -> Result<(Value, bool), ValueError> {
    let validator = Validator { types, demand: Demand::Readable };
    validator.message(message, bytes, 0)?;
    let mut decoder = Decoder { types, validator, budget: MAX_VALUE_NODES, is_lossless, has_bytes: false };
    let value = decoder.message(message, &[(0, RawValue::Bytes(bytes))], 0)?;
    Ok((value, decoder.has_bytes))
}

struct Decoder<'a> {
    types: &'a Types,
    validator: Validator<'a>,
    /// How many more fields and elements the value may have.
    budget: usize,
    is_lossless: bool,
    /// Whether the value has [`BYTES_KEY`] somewhere.
    has_bytes: bool,
}

impl Decoder<'_> {
    fn spend(&mut self, nodes: usize) -> Result<(), ValueError> {
        self.budget = self.budget.checked_sub(nodes).ok_or_else(too_large)?;
        Ok(())
    }

    /// Several occurrences of a message are merged.
    fn message(
        &mut self,
        message: &MessageType,
        parts: Values<'_>,
        depth: usize,
    ) -> Result<Value, ValueError> {
        if depth > MAX_NESTING {
            return Err(ValueError::new(TOO_DEEP));
        }
        let values = self.read_fields(message, parts)?;
        let well_known = WellKnown::of(message);
        let unknown = if self.is_lossless { unknown_fields(message, parts) } else { Vec::new() };
        let whole = || parts.iter().flat_map(|(_, raw)| raw.content()).copied().collect::<Vec<u8>>();
        if well_known.is_some() && !unknown.is_empty() {
            return Ok(self.bytes_form(&whole()));
        }
        if well_known == Some(WellKnown::Any)
            && let Some(value) = self.any(&values, depth)?
        {
            return Ok(value);
        }
        // Absent fields cost time too.
        self.spend(message.fields.len() / 16)?;
        let mut object = Map::new();
        let mut rest = &values[..];
        for (index, field) in message.fields.iter().enumerate() {
            let (own, later) = rest.split_at(rest.partition_point(|(owner, _)| *owner == index));
            rest = later;
            let is_shown = || {
                !field.has_presence
                    && !field.name.starts_with('[')
                    && message.index_of(field.number) == Some(index)
            };
            if !own.is_empty() || is_shown() {
                self.spend(usize::from(own.is_empty()) + field.name.len() / NAME_BYTES_PER_NODE)?;
                object.insert(field.name.clone(), self.field(field, own, depth)?);
            }
        }
        let Some(well_known) = well_known else {
            if !unknown.is_empty() {
                self.has_bytes = true;
                object.insert(BYTES_KEY.to_owned(), STANDARD.encode(unknown).into());
            }
            return Ok(Value::Object(object));
        };
        let has_no_form = well_known == WellKnown::Value
            && (object.is_empty() || object.get("number_value").is_some_and(Value::is_string));
        let value = well_known.shorten(object);
        // Here that form means the bytes of this message, not those of a part, nor a Struct with such a key.
        let is_mistakable = only_bytes(&value).is_some();
        Ok(if self.is_lossless && (has_no_form || is_mistakable) { self.bytes_form(&whole()) } else { value })
    }

    fn bytes_form(&mut self, bytes: &[u8]) -> Value {
        self.has_bytes = true;
        Value::Object(Map::from_iter([(BYTES_KEY.to_owned(), STANDARD.encode(bytes).into())]))
    }

    /// The validator has read these bytes, so only the budget can fail.
    fn read_fields<'v>(
        &mut self,
        message: &MessageType,
        parts: Values<'v>,
    ) -> Result<Vec<(usize, RawValue<'v>)>, ValueError> {
        message
            .read_fields(parts.iter().map(|(_, raw)| raw.content()), &mut self.budget)
            .map_err(|_| too_large())
    }

    /// An `Any` with the fields of its content. None if the schema lacks its type, or the content is not of that type.
    fn any(&mut self, values: Values<'_>, depth: usize) -> Result<Option<Value>, ValueError> {
        let last = |field| {
            values.iter().rfind(|(index, _)| *index == field).map_or(&[][..], |(_, raw)| raw.content())
        };
        let Ok(url) = str::from_utf8(last(0)) else { return Ok(None) };
        let message = url.rsplit('/').next().and_then(|name| self.types.message_named(name));
        let Some(message) =
            message.filter(|message| self.validator.message(message, last(1), depth + 1).is_ok())
        else {
            return Ok(None);
        };
        let mut object = Map::from_iter([("@type".to_owned(), Value::from(url))]);
        match self.message(message, &[(0, RawValue::Bytes(last(1)))], depth + 1)? {
            Value::Object(fields) if WellKnown::of(message).is_none() => object.extend(fields),
            value => _ = object.insert("value".to_owned(), value),
        }
        Ok(Some(Value::Object(object)))
    }

    fn field(&mut self, field: &Field, values: Values<'_>, depth: usize) -> Result<Value, ValueError> {
        if let Some(entry) = self.types.entry_of(field) {
            self.map(entry, values, depth + 1)
        } else if field.is_repeated() {
            values.chunks(1).map(|element| self.value(field, element, depth)).collect()
        } else {
            self.value(field, values, depth)
        }
    }

    fn map(&mut self, entry: &MessageType, entries: Values<'_>, depth: usize) -> Result<Value, ValueError> {
        let mut object = Map::new();
        for part in entries.chunks(1) {
            let values = self.read_fields(entry, part)?;
            let (keys, values) = values.split_at(values.partition_point(|(index, _)| *index == 0));
            let key = match self.value(&entry.fields[0], keys, depth)? {
                Value::String(key) => key,
                Value::Object(_) => return Err(ValueError::new("a map key is not UTF-8")),
                other => other.to_string(),
            };
            object.insert(key, self.value(&entry.fields[1], values, depth)?);
        }
        Ok(Value::Object(object))
    }

    /// One value from all its occurrences; the zero value if there is none.
    fn value(&mut self, field: &Field, values: Values<'_>, depth: usize) -> Result<Value, ValueError> {
        if let Some(message) = self.types.message_of(field) {
            return self.message(message, values, depth + 1);
        }
        let raw = values.last().map_or(RawValue::zero(field.wire_type()), |(_, raw)| *raw);
        let scalar = Scalar::read(field.field_type, raw);
        if let Some(enumeration) = self.types.enum_of(field)
            && let Scalar::Signed(number) = scalar
            && let Some(name) = enumeration.name_of(number)
        {
            self.spend(name.len() / NAME_BYTES_PER_NODE)?;
            return Ok(name.into());
        }
        match scalar {
            Scalar::Text(bytes) if self.is_lossless && str::from_utf8(bytes).is_err() => {
                Ok(self.bytes_form(bytes))
            }
            _ => Ok(scalar_json(scalar)),
        }
    }
}

/// The fields that the type does not declare, in the wire format.
fn unknown_fields(message: &MessageType, parts: Values<'_>) -> Vec<u8> {
    let mut unknown = Vec::new();
    for (_, part) in parts {
        let mut reader = Reader::new(part.content());
        while let Ok(Some((number, raw))) = reader.field() {
            if message.index_of(number).is_none() {
                raw.write_field(number, &mut unknown);
            }
        }
    }
    unknown
}

/// The base64 of an object that has only [`BYTES_KEY`].
pub(super) fn only_bytes(value: &Value) -> Option<&str> {
    value.as_object().filter(|members| members.len() == 1)?.get(BYTES_KEY)?.as_str()
}

pub(super) fn scalar_json(scalar: Scalar<'_>) -> Value {
    match scalar {
        Scalar::Signed(number) => number.into(),
        Scalar::Unsigned(number) => number.into(),
        Scalar::Bool(value) => value.into(),
        Scalar::Float(number) => {
            // Through its shortest text, so that 0.1 does not become 0.10000000149011612.
            let short = number.to_string().parse().ok().filter(|short: &f64| *short as f32 == number);
            float_json(short.unwrap_or(number.into()))
        }
        Scalar::Double(number) => float_json(number),
        Scalar::Text(bytes) => String::from_utf8_lossy(bytes).into(),
        Scalar::Bytes(bytes) => STANDARD.encode(bytes).into(),
    }
}

fn float_json(number: f64) -> Value {
    match Number::from_f64(number) {
        Some(number) => number.into(),
        None if number.is_nan() => "NaN".into(),
        None if number > 0.0 => "Infinity".into(),
        None => "-Infinity".into(),
    }
}

fn too_large() -> ValueError {
    ValueError::new(format!("the value has more than {MAX_VALUE_NODES} fields and elements"))
}
