//! Parses the JSON objects that `ottla consume -o json` prints.

use bytes::Bytes;
use ottla_client::{Header, Record};
use serde_json::{Map, Value};

/// The partition and the record of one object. Its topic and offset are ignored.
pub(super) fn parse(line: &[u8]) -> Result<(Option<i32>, Record), String> {
    let object: Map<String, Value> = serde_json::from_slice(line).map_err(|error| {
        format!(r#"expected an object such as {{"key": "k", "value": "v"}} (column {})"#, error.column())
    })?;
    let (mut partition, mut record) = (None, Record::default());
    for (name, value) in &object {
        let wrong = |expected: &str| format!("{name:?} must be {expected}");
        let wrong_bytes = || wrong(r#"a string, null or {"hex": "00ff"}"#);
        match name.as_str() {
            "key" => record.key = bytes(value).ok_or_else(wrong_bytes)?,
            "value" => record.value = bytes(value).ok_or_else(wrong_bytes)?,
            "topic" | "offset" => {}
            "headers" | "timestamp" | "partition" if value.is_null() => {}
            "headers" => {
                record.headers =
                    headers(value).ok_or_else(|| wrong(r#"[["name", "value"]] or {"name": "value"}"#))?
            }
            "timestamp" => {
                let millis = value.as_i64().filter(|millis| (-1..i64::MAX).contains(millis));
                record.timestamp = Some(millis.ok_or_else(|| wrong("milliseconds since 1970"))?);
            }
            "partition" => {
                let number = value.as_u64().and_then(|number| i32::try_from(number).ok());
                partition = Some(number.ok_or_else(|| wrong("a number from 0 on"))?);
            }
            _ => {
                return Err(format!(
                    "unknown field {name:?}; expected key, value, headers, timestamp or partition"
                ));
            }
        }
    }
    // A forgotten field must not delete a key.
    if !object.contains_key("value") {
        return Err(r#""value" is missing; write "value": null for a tombstone"#.to_owned());
    }
    Ok((partition, record))
}

/// None if the value has a wrong form.
fn bytes(value: &Value) -> Option<Option<Bytes>> {
    match value {
        Value::Null => Some(None),
        Value::String(text) => Some(Some(text.clone().into())),
        Value::Object(fields) if fields.len() == 1 => {
            let digit = |byte: &u8| char::from(*byte).to_digit(16);
            let byte = |pair: &[u8]| u8::try_from(digit(pair.first()?)? * 16 + digit(pair.get(1)?)?).ok();
            fields.get("hex")?.as_str()?.as_bytes().chunks(2).map(byte).collect::<Option<Bytes>>().map(Some)
        }
        _ => None,
    }
}

fn headers(value: &Value) -> Option<Vec<Header>> {
    let pair = |pair: &Value| match pair.as_array()?.as_slice() {
        [Value::String(name), value] => Some((name.clone(), bytes(value)?)),
        _ => None,
    };
    match value {
        Value::Array(pairs) => pairs.iter().map(pair).collect(),
        Value::Object(fields) => {
            fields.iter().map(|(name, value)| Some((name.clone(), bytes(value)?))).collect()
        }
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::parse;

    #[test]
    fn a_wrong_object_is_refused_with_the_name_of_the_field() {
        for (line, expected) in [
            ("[]", "expected an object"),
            (r#"{"key":"k"}"#, "tombstone"),
            (r#"{"vaule":"v"}"#, "vaule"),
            (r#"{"value":{"hex":"f"}}"#, "\"value\" must"),
            (r#"{"key":{"hex":"é"}}"#, "\"key\" must"),
            (r#"{"headers":[["a"]]}"#, "\"headers\" must"),
            (r#"{"timestamp":-2}"#, "\"timestamp\" must"),
            (r#"{"partition":4294967296}"#, "\"partition\" must"),
        ] {
            let error = parse(line.as_bytes()).unwrap_err();
            assert!(error.contains(expected), "{line}: {error}");
        }
    }
}
