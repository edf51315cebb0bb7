//! The JSON forms of Google's well-known types, such as a string for a `Timestamp`.
//!
//! Both directions translate between that form and the object with the message's fields. A value that has no such form,
//! such as a time after the year 9999, stays that object.

use super::descriptor::camel_case;
use super::types::MessageType;
use jiff::civil::{DateTime, date};
use jiff::{SignedDuration, Timestamp};
use serde_json::{Map, Value, json};

const EPOCH: DateTime = date(1970, 1, 1).at(0, 0, 0, 0);
const NANOS_PER_SECOND: u64 = 1_000_000_000;

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum WellKnown {
    Any,
    Timestamp,
    Duration,
    FieldMask,
    Value,
    /// A message that is shown as its only field, which has this name.
    Wrapper(&'static str),
}

impl WellKnown {
    pub(super) fn of(message: &MessageType) -> Option<WellKnown> {
        Some(match message.full_name.strip_prefix("google.protobuf.")? {
            "Any" => WellKnown::Any,
            "Timestamp" => WellKnown::Timestamp,
            "Duration" => WellKnown::Duration,
            "FieldMask" => WellKnown::FieldMask,
            "Value" => WellKnown::Value,
            "Struct" => WellKnown::Wrapper("fields"),
            "ListValue" => WellKnown::Wrapper("values"),
            "DoubleValue" | "FloatValue" | "Int64Value" | "UInt64Value" | "Int32Value" | "UInt32Value"
            | "BoolValue" | "StringValue" | "BytesValue" => WellKnown::Wrapper("value"),
            _ => return None,
        })
    }

    /// The JSON form for the fields of the message.
    pub(super) fn shorten(self, mut fields: Map<String, Value>) -> Value {
        let short = match self {
            WellKnown::Any => None,
            WellKnown::Timestamp => seconds_and_nanos(&fields).and_then(timestamp_text).map(Value::from),
            WellKnown::Duration => seconds_and_nanos(&fields).and_then(duration_text).map(Value::from),
            WellKnown::FieldMask => mask_text(&fields).map(Value::from),
            WellKnown::Value if fields.contains_key("null_value") => Some(Value::Null),
            WellKnown::Value => Some(fields.values_mut().next().map(Value::take).unwrap_or_default()),
            WellKnown::Wrapper(name) => fields.get_mut(name).map(Value::take),
        };
        short.unwrap_or(Value::Object(fields))
    }

    /// The name of the one field that holds this JSON value, if the type has such a form.
    pub(super) fn field_for(self, value: &Value) -> Option<&'static str> {
        match (self, value) {
            (WellKnown::Wrapper(name), _) => Some(name),
            (WellKnown::Value, _) if crate::exact::long_number(value).is_some() => Some("number_value"),
            (WellKnown::Value, Value::Null) => Some("null_value"),
            (WellKnown::Value, Value::Bool(_)) => Some("bool_value"),
            (WellKnown::Value, Value::Number(_)) => Some("number_value"),
            (WellKnown::Value, Value::String(_)) => Some("string_value"),
            (WellKnown::Value, Value::Array(_)) => Some("list_value"),
            (WellKnown::Value, Value::Object(_)) => Some("struct_value"),
            _ => None,
        }
    }

    /// The fields for a string. The error says what was expected.
    pub(super) fn parse(self, text: &str) -> Result<Value, &'static str> {
        let fields = |(seconds, nanos): (i64, i32)| json!({ "seconds": seconds, "nanos": nanos });
        match self {
            WellKnown::Timestamp => {
                parse_timestamp(text).map(fields).ok_or("a time such as \"2024-05-17T08:30:00Z\"")
            }
            WellKnown::Duration => parse_duration(text).map(fields).ok_or("a duration such as \"1.5s\""),
            WellKnown::FieldMask => {
                let paths: Vec<String> =
                    text.split(',').filter(|path| !path.is_empty()).map(snake_case).collect();
                Ok(json!({ "paths": paths }))
            }
            _ => Err("an object"),
        }
    }
}

fn seconds_and_nanos(fields: &Map<String, Value>) -> Option<(i64, i64)> {
    let nanos = fields.get("nanos")?.as_i64().filter(|nanos| nanos.unsigned_abs() < NANOS_PER_SECOND)?;
    Some((fields.get("seconds")?.as_i64()?, nanos))
}

/// No digits, or 3, 6 or 9 after a point.
fn fraction(nanos: u64) -> String {
    format!(".{nanos:09}").trim_end_matches("000").trim_end_matches('.').to_owned()
}

fn timestamp_text((seconds, nanos): (i64, i64)) -> Option<String> {
    // The years 1 to 9999.
    let seconds = Some(seconds).filter(|seconds| (-62_135_596_800..253_402_300_800).contains(seconds))?;
    let time = EPOCH.checked_add(SignedDuration::from_secs(seconds)).ok()?;
    Some(format!("{time}{}Z", fraction(nanos.try_into().ok()?)))
}

fn parse_timestamp(text: &str) -> Option<(i64, i32)> {
    // jiff would turn a leap second into the second before.
    if text.contains(":60") {
        return None;
    }
    // A `Timestamp` of jiff ends a day before the year 9999 does.
    let since_epoch = match text.strip_suffix('Z') {
        Some(civil) => civil.parse::<DateTime>().ok()?.duration_since(EPOCH),
        None => text.parse::<Timestamp>().ok()?.as_duration(),
    };
    let nanos = since_epoch.as_nanos();
    let second = i128::from(NANOS_PER_SECOND);
    Some((nanos.div_euclid(second) as i64, nanos.rem_euclid(second) as i32))
}

fn duration_text((seconds, nanos): (i64, i64)) -> Option<String> {
    let sign = if seconds < 0 || nanos < 0 { "-" } else { "" };
    let has_one_sign = seconds.signum() * nanos.signum() >= 0;
    has_one_sign.then(|| format!("{sign}{}{}s", seconds.unsigned_abs(), fraction(nanos.unsigned_abs())))
}

fn parse_duration(text: &str) -> Option<(i64, i32)> {
    let number = text.strip_suffix('s')?;
    let (seconds, fraction) = number.split_once('.').unwrap_or((number, ""));
    if fraction.len() > 9 || !fraction.bytes().all(|digit| digit.is_ascii_digit()) {
        return None;
    }
    let nanos: i32 = format!("{fraction:0<9}").parse().ok()?;
    Some((seconds.parse().ok()?, if number.starts_with('-') { -nanos } else { nanos }))
}

fn mask_text(fields: &Map<String, Value>) -> Option<String> {
    let camel = |path: &Value| {
        let path = path.as_str().filter(|path| !path.is_empty() && !path.contains(','))?;
        Some(camel_case(path)).filter(|camel| snake_case(camel) == path)
    };
    Some(fields.get("paths")?.as_array()?.iter().map(camel).collect::<Option<Vec<_>>>()?.join(","))
}

fn snake_case(name: &str) -> String {
    let mut snake = String::with_capacity(name.len());
    for character in name.chars() {
        if character.is_ascii_uppercase() {
            snake.push('_');
        }
        snake.push(character.to_ascii_lowercase());
    }
    snake
}
