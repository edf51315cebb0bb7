//! Values without parts, as JSON and from JSON.
//!
//! Bytes are a string with one character from U+0000 to U+00FF for each byte, as in Avro's own JSON encoding. Base64
//! could not be distinguished from that encoding when a value is written.

use super::binary::{Input, write_bytes, write_long, write_size};
use super::decimal::Decimal;
use super::fault::{Fault, excerpt, list};
use super::logical::Logical;
use super::model::{Kind, Primitive, Type};
use super::syntax::non_finite_name;
use crate::exact;
use ottla_types::registry::SchemaGuid;
use serde_json::Value;
use std::fmt::LowerExp;
use std::str::FromStr;

const DURATION_PARTS: [&str; 3] = ["months", "days", "milliseconds"];

/// A value as the payload has it.
#[derive(Clone, Copy)]
pub(super) enum Scalar<'a> {
    Null,
    Boolean(bool),
    Integer(i64),
    Float(f32),
    Double(f64),
    Bytes(&'a [u8]),
    String(&'a str),
    Symbol(&'a str),
}

pub(super) fn to_json(scalar: Scalar<'_>, logical: Option<Logical>) -> Result<Value, Fault> {
    Ok(match (scalar, logical) {
        (Scalar::Null, _) => Value::Null,
        (Scalar::Boolean(value), _) => Value::Bool(value),
        (Scalar::Integer(number), Some(Logical::Time(time))) => {
            time.format(number).map_or(Value::from(number), Value::String)
        }
        (Scalar::Integer(number), _) => Value::from(number),
        // The shortest digits of the float: 0.1 and not 0.10000000149011612.
        (Scalar::Float(number), _) => {
            double_to_json(format!("{number:e}").parse().unwrap_or(f64::from(number)))
        }
        (Scalar::Double(number), _) => double_to_json(number),
        (Scalar::Bytes(bytes), logical) => bytes_to_json(bytes, logical)?,
        (Scalar::String(text) | Scalar::Symbol(text), _) => Value::from(text),
    })
}

fn double_to_json(number: f64) -> Value {
    if number.is_finite() { Value::from(number) } else { Value::from(non_finite_name(number)) }
}

fn bytes_to_json(bytes: &[u8], logical: Option<Logical>) -> Result<Value, Fault> {
    let mut input = Input::new(bytes);
    Ok(match logical {
        Some(Logical::Decimal { scale, .. }) => Decimal::from_bytes(bytes, scale.into())?.to_text().into(),
        Some(Logical::BigDecimal) => {
            let length = input.length()?;
            Decimal::from_bytes(input.take(length)?, input.int()?)?.to_text().into()
        }
        Some(Logical::Uuid) => SchemaGuid(input.array()?).to_string().into(),
        Some(Logical::Duration) => {
            let numbers = bytes.as_chunks().0.iter().map(|chunk| u32::from_le_bytes(*chunk));
            DURATION_PARTS.into_iter().zip(numbers).collect()
        }
        Some(Logical::Time(_)) | None => bytes.iter().copied().map(char::from).collect::<String>().into(),
    })
}

/// Writes a value of a primitive type, an enum or a fixed, in the form of `logical` or in that of the type itself.
pub(super) fn write(
    of: &Type,
    logical: Option<Logical>,
    value: &Value,
    out: &mut Vec<u8>,
) -> Result<(), Fault> {
    match &of.kind {
        Kind::Primitive(primitive) => write_primitive(*primitive, logical, value, out)?,
        Kind::Enum(enumeration) => {
            let position = value.as_str().and_then(|symbol| enumeration.position(symbol));
            let expected =
                || Fault::expected(&format!("one of the symbols {}", list(&enumeration.symbols)), value);
            write_size(position.ok_or_else(expected)?, out);
        }
        Kind::Fixed(fixed) => {
            let bytes = bytes_from_json(value, logical, Some(fixed.size))?;
            if bytes.len() != fixed.size {
                let name = excerpt(fixed.header.name.full());
                return Err(Fault::new(format!(
                    "{name} has {} bytes, but the value has {}",
                    fixed.size,
                    bytes.len()
                )));
            }
            out.extend(bytes);
        }
        other => return Err(Fault::expected(&format!("a value of type {}", other.keyword()), value)),
    }
    Ok(())
}

fn write_primitive(
    of: Primitive,
    logical: Option<Logical>,
    value: &Value,
    out: &mut Vec<u8>,
) -> Result<(), Fault> {
    let expected = |what: &str| Fault::expected(what, value);
    let no_real = |name: &str| expected(&format!("a number that fits in a {name}"));
    match of {
        Primitive::Null => value.as_null().ok_or_else(|| expected("null"))?,
        Primitive::Boolean => out.push(value.as_bool().ok_or_else(|| expected("true or false"))?.into()),
        Primitive::Int => write_long(integer(value, logical, 32)?, out),
        Primitive::Long => write_long(integer(value, logical, 64)?, out),
        Primitive::Float => out.extend(real::<f32>(value).ok_or_else(|| no_real("float"))?.to_le_bytes()),
        Primitive::Double => out.extend(real::<f64>(value).ok_or_else(|| no_real("double"))?.to_le_bytes()),
        Primitive::Bytes => write_bytes(&bytes_from_json(value, logical, None)?, out),
        Primitive::String => write_bytes(value.as_str().ok_or_else(|| expected("a string"))?.as_bytes(), out),
    }
    Ok(())
}

fn integer(value: &Value, logical: Option<Logical>, bits: u32) -> Result<i64, Fault> {
    let time = if let Some(Logical::Time(time)) = logical { Some(time) } else { None };
    // pandas and spreadsheets write 12 as 12.0.
    let whole = || exact::integer(&exact::digits(value)?)?.try_into().ok();
    let number = value.as_i64().or_else(whole).or_else(|| time?.parse(value.as_str()?));
    number.filter(|number| matches!(number >> (bits - 1), 0 | -1)).ok_or_else(|| {
        let text = time.map(|time| format!("a time of the form {} or ", time.example())).unwrap_or_default();
        Fault::expected(&format!("{text}a whole number of {bits} bits"), value)
    })
}

/// Converts through the digits, because a double in between would round a float twice.
fn real<T: FromStr + Copy + Into<f64> + LowerExp>(value: &Value) -> Option<T> {
    if let Some(name @ ("NaN" | "Infinity" | "-Infinity")) = value.as_str() {
        return name.parse().ok();
    }
    let digits = exact::digits(value)?;
    digits.parse().ok().filter(|nearest| exact::may_round(&digits, *nearest))
}

/// `size` is that of a fixed.
fn bytes_from_json(value: &Value, logical: Option<Logical>, size: Option<usize>) -> Result<Vec<u8>, Fault> {
    let raw =
        || value.as_str()?.chars().map(|character| u8::try_from(character).ok()).collect::<Option<Vec<u8>>>();
    let is_binary = |bytes: &[u8]| bytes.iter().any(|byte| is_untypeable(*byte));
    // A mistyped UUID or duration of the right length must not be taken for the bytes of another one.
    let raw_of_size =
        || raw().filter(|bytes| Some(bytes.len()) == size && (is_binary(bytes) || !bytes.is_ascii()));
    let raw_decimal = || {
        raw().filter(|bytes| (is_binary(bytes) && !looks_like_number(bytes)) || is_far_from_a_number(bytes))
    };
    let a_decimal = "a decimal such as \"12.50\"";
    let (bytes, what) = match logical {
        Some(Logical::Decimal { precision, scale }) => {
            let decimal = match decimal(value) {
                Some(decimal) => Some(decimal),
                None => raw_decimal().map(|bytes| Decimal::from_bytes(&bytes, scale.into())).transpose()?,
            };
            let decimal =
                decimal.map(|decimal| decimal.rescale(precision as usize, scale.into())).transpose()?;
            (decimal.map(|decimal| decimal.to_bytes(size.unwrap_or(1))), a_decimal)
        }
        Some(Logical::BigDecimal) => {
            let raw_big_decimal = || raw_decimal().filter(|bytes| is_big_decimal(bytes));
            (decimal(value).map(big_decimal_bytes).or_else(raw_big_decimal), a_decimal)
        }
        Some(Logical::Uuid) => (
            value.as_str().and_then(SchemaGuid::parse).map(|uuid| uuid.0.to_vec()).or_else(raw_of_size),
            "a UUID",
        ),
        Some(Logical::Duration) => {
            (duration_bytes(value).or_else(raw_of_size), "an object with months, days and milliseconds")
        }
        Some(Logical::Time(_)) | None => {
            (raw(), "a string with a character from \\u0000 to \\u00ff for each byte")
        }
    };
    bytes.ok_or_else(|| Fault::expected(what, value))
}

/// Whether a byte is a control character other than white space. Text such as "£12.50" has none.
fn is_untypeable(byte: u8) -> bool {
    let character = char::from(byte);
    character.is_control() && !character.is_whitespace()
}

/// Whether bytes are a typed number with stray characters around it, such as a wrongly decoded currency sign.
fn looks_like_number(bytes: &[u8]) -> bool {
    // Small numbers begin with such a byte, and text does not.
    if bytes.first().is_some_and(|byte| byte.is_ascii() && is_untypeable(*byte)) {
        return false;
    }
    let text = String::from_utf8_lossy(bytes);
    Decimal::parse(text.trim_matches(|character: char| !character.is_ascii_graphic())).is_some()
}

/// Whether bytes have a letter outside ASCII and no digit, as "ä" has, which is -28 in Avro's JSON encoding.
fn is_far_from_a_number(bytes: &[u8]) -> bool {
    let is_foreign_letter = |byte: &u8| !byte.is_ascii() && char::from(*byte).is_alphabetic();
    bytes.iter().any(is_foreign_letter) && !bytes.iter().any(u8::is_ascii_digit)
}

fn decimal(value: &Value) -> Option<Decimal> {
    match value {
        Value::String(text) => Decimal::parse(text),
        other => Decimal::parse(&exact::digits(other)?),
    }
}

fn is_big_decimal(bytes: &[u8]) -> bool {
    let mut input = Input::new(bytes);
    let unscaled = input.length().and_then(|length| input.take(length));
    unscaled.is_ok() && input.int().is_ok() && input.remaining() == 0
}

fn big_decimal_bytes(decimal: Decimal) -> Vec<u8> {
    let mut bytes = Vec::new();
    write_bytes(&decimal.to_bytes(1), &mut bytes);
    write_long(decimal.scale, &mut bytes);
    bytes
}

fn duration_bytes(value: &Value) -> Option<Vec<u8>> {
    let parts = value.as_object().filter(|parts| parts.len() == DURATION_PARTS.len())?;
    let mut bytes = Vec::new();
    for part in DURATION_PARTS {
        bytes.extend(u32::try_from(parts.get(part)?.as_u64()?).ok()?.to_le_bytes());
    }
    Some(bytes)
}
