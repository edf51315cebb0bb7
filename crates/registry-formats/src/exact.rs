//! JSON whose numbers keep all their digits.
//!
//! A `Value` holds a number as 64 bits. serde_json's feature for longer ones would change how every crate of an
//! embedding program reads JSON. So a number that would be rounded is held as an object with one reserved key.

use crate::error::ValueError;
use serde_json::{Number, Value};
use std::borrow::Cow;
use std::ops::Range;

const KEY: &str = "\0number";
const OPENING: &str = r#"{"\u0000number":""#;
const CLOSING: &str = r#""}"#;
/// A number of up to this many characters and without an exponent is never rounded.
const SHORT_CHARACTERS: usize = 15;

/// Parses JSON without rounding a number.
pub(crate) fn parse(text: &str) -> Result<Value, ValueError> {
    let value: Value = serde_json::from_str(text)
        .map_err(|error| ValueError::new(format!("the value is not JSON: {error}")))?;
    if text.contains("\\u0000") && has_reserved_key(&value) {
        return Err(ValueError::new(format!("the value has the reserved key {KEY:?}; rename it")));
    }
    let mut marked = String::new();
    let mut end = 0;
    for number in numbers(text).filter(|number| would_be_rounded(&text[number.clone()])) {
        marked.extend([&text[end..number.start], OPENING, &text[number.clone()], CLOSING]);
        end = number.end;
    }
    if end == 0 {
        return Ok(value);
    }
    drop(value);
    marked.push_str(&text[end..]);
    serde_json::from_str(&marked)
        .map_err(|_| ValueError::new("the value is nested too deeply; make it flatter"))
}

/// The digits of a number that does not fit a `Value`.
pub(crate) fn long_number(value: &Value) -> Option<&str> {
    value.as_object().filter(|members| members.len() == 1)?.get(KEY)?.as_str()
}

/// The digits of any number.
pub(crate) fn digits(value: &Value) -> Option<Cow<'_, str>> {
    match value {
        Value::Number(number) => Some(number.to_string().into()),
        other => long_number(other).map(Cow::from),
    }
}

/// Whether `nearest` may stand for the number `text`. Most fractions have no exact binary form, so the nearest one is
/// what the user means. But a whole number must stay what it is, and no number becomes zero or infinite.
pub(crate) fn may_round<T: Copy + Into<f64> + std::fmt::LowerExp>(text: &str, nearest: T) -> bool {
    let wide: f64 = nearest.into();
    let Some(wanted) = Scientific::parse(text).filter(|_| wide.is_finite()) else { return false };
    if text.contains(['.', 'e', 'E']) {
        return wide != 0.0 || wanted.digits.is_empty();
    }
    [format!("{nearest:e}"), format!("{wide:.0}")]
        .iter()
        .any(|form| Scientific::parse(form).as_ref() == Some(&wanted))
}

/// The number `text` if it is whole, however it is written.
pub(crate) fn integer(text: &str) -> Option<i128> {
    let Scientific { is_negative, digits, exponent } = Scientific::parse(text)?;
    if digits.is_empty() {
        return Some(0);
    }
    let magnitude =
        digits.parse::<i128>().ok()?.checked_mul(10_i128.checked_pow(exponent.try_into().ok()?)?)?;
    Some(if is_negative { -magnitude } else { magnitude })
}

/// One form for all spellings of a number: `digits` times ten to the power of `exponent`.
#[derive(Default, PartialEq, Eq)]
struct Scientific {
    is_negative: bool,
    /// Without zeros at either end, so empty for 0.
    digits: String,
    exponent: i64,
}

impl Scientific {
    fn parse(text: &str) -> Option<Scientific> {
        let unsigned = text.strip_prefix(['+', '-']).unwrap_or(text);
        let (mantissa, exponent) = unsigned.split_once(['e', 'E']).unwrap_or((unsigned, "0"));
        let (whole, fraction) = mantissa.split_once('.').unwrap_or((mantissa, ""));
        let all = [whole, fraction].concat();
        if all.is_empty() || !all.bytes().all(|digit| digit.is_ascii_digit()) {
            return None;
        }
        let significant = all.trim_end_matches('0');
        let shift = (all.len() - significant.len()) as i64 - fraction.len() as i64;
        let exponent = exponent.parse::<i64>().ok()?.checked_add(shift)?;
        Some(match significant.trim_start_matches('0') {
            "" => Scientific::default(),
            digits => Scientific { is_negative: text.starts_with('-'), digits: digits.to_owned(), exponent },
        })
    }
}

fn would_be_rounded(text: &str) -> bool {
    let has_exponent = text.contains(['e', 'E']);
    if text.len() <= SHORT_CHARACTERS && !has_exponent {
        return false;
    }
    let Ok(number) = text.parse::<Number>() else { return true };
    // A whole number beyond 64 bits would be printed with an exponent.
    (number.is_f64() && !has_exponent && !text.contains('.'))
        || Scientific::parse(&number.to_string()) != Scientific::parse(text)
}

fn has_reserved_key(value: &Value) -> bool {
    match value {
        Value::Array(elements) => elements.iter().any(has_reserved_key),
        Value::Object(members) => members.contains_key(KEY) || members.values().any(has_reserved_key),
        _ => false,
    }
}

/// The places of the numbers in valid JSON.
fn numbers(text: &str) -> impl Iterator<Item = Range<usize>> {
    let mut bytes = outside_strings(text.as_bytes()).peekable();
    std::iter::from_fn(move || {
        let (start, _) = bytes.find(|(_, byte)| *byte == b'-' || byte.is_ascii_digit())?;
        let mut end = start + 1;
        while bytes.next_if(|(_, byte)| byte.is_ascii_digit() || b"+-.eE".contains(byte)).is_some() {
            end += 1;
        }
        Some(start..end)
    })
}

/// The bytes of JSON that are not within a string, with their positions. The opening quote is one of them.
pub(crate) fn outside_strings(bytes: &[u8]) -> impl Iterator<Item = (usize, u8)> {
    let mut in_string = false;
    let mut escaped = false;
    bytes.iter().copied().enumerate().filter(move |(_, byte)| {
        let outside = !in_string;
        in_string ^= *byte == b'"' && !escaped;
        escaped = in_string && *byte == b'\\' && !escaped;
        outside
    })
}

/// An estimate of the memory that a parser needs for the fields and elements of JSON, in bytes.
pub(crate) fn tree_bytes(text: &str) -> usize {
    const BYTES_PER_NODE: usize = 400;
    let nodes = outside_strings(text.as_bytes()).filter(|(_, byte)| b"[{,".contains(byte)).count();
    nodes * BYTES_PER_NODE + 5 * text.len()
}
