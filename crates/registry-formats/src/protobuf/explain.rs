//! Which bytes of a payload belong to which field.

use super::decode::scalar_json;
use super::descriptor::qualify;
use super::indexes::read_optional_indexes;
use super::scalar::Scalar;
use super::tokens::excerpt;
use super::types::{Field, MessageType, Types};
use super::validate::wrong_wire_type;
use super::wire::{MAX_NESTING, RawValue, Reader, TOO_DEEP, wire_type_name};
use crate::language::{FieldSpan, SpanRole};
use crate::limits::MAX_SPANS;
use prost::encoding::WireType;
use std::collections::BTreeMap;

/// The most bytes of the paths and type names of all spans.
const MAX_LABEL_BYTES: usize = 8 << 20;
/// The most bytes of a string that a span shows.
const MAX_SHOWN_BYTES: usize = 48;

pub(super) fn explain(types: &Types, payload: &[u8]) -> Vec<FieldSpan> {
    let mut explainer = Explainer { types, spans: Vec::new(), position: 0, label_bytes: 0 };
    if let Err(stop) = explainer.payload(payload)
        && explainer.position < payload.len()
    {
        let Stop { place, role, meaning } = *stop;
        explainer.spans.push(place.span(explainer.position, payload.len(), role, meaning));
    }
    explainer.spans
}

/// What a span belongs to.
#[derive(Clone, Default)]
struct Place {
    path: String,
    type_name: String,
}

/// Why the remaining bytes get one span.
struct Stop {
    place: Place,
    role: SpanRole,
    meaning: String,
}

type Outcome = Result<(), Box<Stop>>;

impl Place {
    fn span(self, start: usize, end: usize, role: SpanRole, meaning: String) -> FieldSpan {
        FieldSpan { bytes: start..end, path: self.path, type_name: self.type_name, role, meaning }
    }

    fn unreadable(&self, why: &str) -> Box<Stop> {
        Box::new(Stop { place: self.clone(), role: SpanRole::Unreadable, meaning: why.to_owned() })
    }

    /// The place of the next element of a repeated field.
    fn element(&self, count: &mut usize) -> Place {
        *count += 1;
        Place { path: format!("{}[{}]", self.path, *count - 1), type_name: self.type_name.clone() }
    }
}

struct Explainer<'a> {
    types: &'a Types,
    spans: Vec<FieldSpan>,
    /// The end of the last span.
    position: usize,
    label_bytes: usize,
}

impl Explainer<'_> {
    /// Explains the next `length` bytes.
    fn add(&mut self, length: usize, place: &Place, role: SpanRole, meaning: String) -> Outcome {
        if length == 0 {
            return Ok(());
        }
        self.label_bytes += place.path.len() + place.type_name.len();
        if self.spans.len() + 1 == MAX_SPANS || self.label_bytes > MAX_LABEL_BYTES {
            let meaning = "more fields, which are not shown".to_owned();
            return Err(Box::new(Stop { place: Place::default(), role: SpanRole::Value, meaning }));
        }
        self.spans.push(place.clone().span(self.position, self.position + length, role, meaning));
        self.position += length;
        Ok(())
    }

    fn payload(&mut self, payload: &[u8]) -> Outcome {
        let (message, start) = read_optional_indexes(self.types, payload)
            .map_err(|error| Place::default().unreadable(&error.message))?;
        let place = Place { path: String::new(), type_name: message.full_name.clone() };
        self.add(start, &place, SpanRole::Tag, format!("message indexes of {}", message.full_name))?;
        self.message(message, &payload[start..], &place, 0)
    }

    fn message(&mut self, message: &MessageType, bytes: &[u8], outer: &Place, depth: usize) -> Outcome {
        let mut counts = BTreeMap::<u32, usize>::new();
        let mut reader = Reader::new(bytes);
        while !reader.is_empty() {
            let start = reader.position();
            let (number, wire_type) = reader.tag().map_err(|why| outer.unreadable(why))?;
            let field = message.field(number);
            let mut place = match field {
                Some(field) => {
                    Place { path: qualify(&outer.path, &field.name), type_name: self.types.type_name(field) }
                }
                None => Place {
                    path: qualify(&outer.path, &number.to_string()),
                    type_name: "unknown field".to_owned(),
                },
            };
            let packed = field.filter(|field| field.is_packed_in(wire_type));
            if let Some(field) = field.filter(|_| packed.is_none()) {
                if field.wire_type() != wire_type {
                    return Err(place.unreadable(&wrong_wire_type(self.types, field, wire_type)));
                } else if field.is_repeated() {
                    place = place.element(counts.entry(number).or_default());
                }
            }
            let tag_end = reader.position();
            let raw = reader.value(number, wire_type).map_err(|why| place.unreadable(why))?;
            if depth == MAX_NESTING && field.is_some_and(|field| self.types.message_of(field).is_some()) {
                return Err(place.unreadable(TOO_DEEP));
            }
            self.add(
                tag_end - start,
                &place,
                SpanRole::Tag,
                format!("field {number}, {}", wire_type_name(wire_type)),
            )?;
            // A length before the content, the tag after a group, or a whole number.
            let frame_bytes = reader.position() - tag_end - raw.content().len();
            if wire_type == WireType::LengthDelimited {
                self.add(
                    frame_bytes,
                    &place,
                    SpanRole::Length,
                    length_text(raw.content().len(), packed.is_some()),
                )?;
            }
            match (packed, field.and_then(|field| self.types.message_of(field))) {
                (Some(field), _) => {
                    self.packed(field, raw.content(), &place, counts.entry(number).or_default())?
                }
                (_, Some(inner)) => self.message(inner, raw.content(), &place, depth + 1)?,
                _ => self.scalar(field, raw, frame_bytes, &place)?,
            }
            if wire_type == WireType::StartGroup {
                self.add(frame_bytes, &place, SpanRole::Tag, format!("field {number}, EGROUP"))?;
            }
        }
        Ok(())
    }

    fn packed(&mut self, field: &Field, bytes: &[u8], list: &Place, count: &mut usize) -> Outcome {
        let mut reader = Reader::new(bytes);
        while !reader.is_empty() {
            let place = list.element(count);
            let start = reader.position();
            let raw = reader.value(field.number, field.wire_type()).map_err(|why| place.unreadable(why))?;
            self.scalar(Some(field), raw, reader.position() - start, &place)?;
        }
        Ok(())
    }

    /// `number_bytes` is the size of the value if it is a number.
    fn scalar(
        &mut self,
        field: Option<&Field>,
        raw: RawValue<'_>,
        number_bytes: usize,
        place: &Place,
    ) -> Outcome {
        let scalar = match (field, raw) {
            (Some(field), _) if field.needs_utf8 && str::from_utf8(raw.content()).is_err() => {
                return Err(place.unreadable("the string is not UTF-8"));
            }
            (Some(field), _) => Scalar::read(field.field_type, raw),
            (None, RawValue::Varint(number) | RawValue::Fixed64(number)) => Scalar::Unsigned(number),
            (None, RawValue::Fixed32(number)) => Scalar::Unsigned(number.into()),
            (None, RawValue::Bytes(bytes) | RawValue::Group(bytes)) => Scalar::Bytes(bytes),
        };
        let enumeration = field.and_then(|field| self.types.enum_of(field));
        let (length, meaning) = match scalar {
            Scalar::Text(bytes) => (
                bytes.len(),
                shown(bytes, |start| format!("\"{}\"", excerpt(&String::from_utf8_lossy(start)))),
            ),
            Scalar::Bytes(bytes) => {
                (bytes.len(), shown(bytes, |start| start.iter().map(|byte| format!("{byte:02x}")).collect()))
            }
            Scalar::Signed(number) => match enumeration.and_then(|enumeration| enumeration.name_of(number)) {
                Some(name) => (number_bytes, format!("{} ({number})", excerpt(name))),
                None => (number_bytes, number.to_string()),
            },
            _ => (number_bytes, scalar_json(scalar).to_string().replace('"', "")),
        };
        self.add(length, place, SpanRole::Value, meaning)
    }
}

fn length_text(bytes: usize, is_packed: bool) -> String {
    format!(
        "{bytes} {}{}",
        if bytes == 1 { "byte" } else { "bytes" },
        if is_packed { ", packed" } else { "" }
    )
}

/// Shows the start of a string, and does not cut a character.
fn shown(bytes: &[u8], show: impl Fn(&[u8]) -> String) -> String {
    if bytes.len() <= MAX_SHOWN_BYTES {
        return show(bytes);
    }
    let is_boundary = |end: &usize| bytes[*end] & 0xc0 != 0x80;
    let end = (MAX_SHOWN_BYTES - 3..=MAX_SHOWN_BYTES).rfind(is_boundary).unwrap_or(MAX_SHOWN_BYTES);
    show(&bytes[..end]) + "..."
}
