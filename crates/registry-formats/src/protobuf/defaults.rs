//! The default of a field, in the one spelling that protoc writes into descriptors.

use super::scalar::write_integer;
use super::tokens::{escape, is_identifier, unescape};
use prost_reflect::prost_types::field_descriptor_proto::Type;

/// None if the text is no value of the type.
pub(super) fn canonical_default(field_type: Type, text: &str) -> Option<String> {
    match field_type {
        Type::String => Some(text.to_owned()),
        Type::Bytes => Some(escape(&unescape(text))),
        Type::Bool => text.parse::<bool>().ok().map(|_| text.to_owned()),
        Type::Enum => is_identifier(text).then(|| text.to_owned()),
        Type::Double => text.parse().ok().map(double_text),
        Type::Float => text.parse::<f64>().ok().map(|number| float_text(number as f32)),
        _ => {
            let number = text.parse().ok()?;
            write_integer(field_type, number).map(|_| number.to_string())
        }
    }
}

pub(super) fn double_text(number: f64) -> String {
    let short = with_digits(number, 15);
    if short.parse() == Ok(number) { short } else { with_digits(number, 17) }
}

pub(super) fn float_text(number: f32) -> String {
    let short = with_digits(number.into(), 6);
    if short.parse() == Ok(number) { short } else { with_digits(number.into(), 9) }
}

/// What C's `%g` prints with this precision.
fn with_digits(number: f64, digits: usize) -> String {
    let trim = |text: &str| {
        if text.contains('.') { text.trim_end_matches('0').trim_end_matches('.') } else { text }.to_owned()
    };
    let scientific = format!("{number:.*e}", digits - 1);
    let Some((mantissa, exponent)) = scientific.split_once('e') else { return scientific.to_lowercase() };
    let exponent: i32 = exponent.parse().unwrap_or_default();
    if (-4..digits as i32).contains(&exponent) {
        trim(&format!("{number:.*}", (digits as i32 - 1 - exponent) as usize))
    } else {
        format!("{}e{exponent:+03}", trim(mantissa))
    }
}
