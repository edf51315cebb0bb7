//! A record from a JSON object, as `ottla consume -o json`, `kcat -J` and `rpk topic consume` print it.

use crate::json_text::{JsonText, compact};
use crate::registry::decoder::RecordPart;
use bytes::Bytes;
use data_encoding::HEXLOWER_PERMISSIVE;
use ottla_client::{Header, Record};

/// Fields that say where a record was read. They are ignored.
const ORIGIN_FIELDS: [&str; 4] = ["topic", "offset", "broker", "tstype"];
/// Fields that say what a schema made of the key and the value. They do not change the bytes.
const SCHEMA_FIELDS: [&str; 6] =
    ["key_schema", "key_decoded", "key_error", "value_schema", "value_decoded", "value_error"];

/// The partition and the record of one valid JSON object. With `tombstones`, a consumed record may lack its value.
/// The parts in `with_schema` become the JSON that their schema is to encode.
pub(super) fn parse(
    object: &[u8],
    tombstones: bool,
    with_schema: &[RecordPart],
) -> Result<(Option<i32>, Record), String> {
    let object = compact(object);
    let members = JsonText(&object).members().ok_or("a name is not UTF-8; save the input as UTF-8")?;
    let has = |field: &str| members.iter().any(|(name, _)| name == field);
    // kcat copies binary keys and values into its strings.
    let is_from_kcat = has("payload") && has("tstype");
    let mut partition = None;
    let mut record = Record::default();
    let mut fields = Vec::new();
    for (name, value) in &members {
        let wrong = |expected: &str| format!("{name:?} must be {expected}");
        let content =
            || match bytes(*value).ok_or_else(|| wrong(r#"pairs of hex digits, as in {"hex": "00ff"}"#))? {
                Some(bytes) if !is_from_kcat && !is_hex(*value) && str::from_utf8(&bytes).is_err() => {
                    Err(wrong(r#"UTF-8; save the input as UTF-8, or write bytes as {"hex": "00ff"}"#))
                }
                bytes => Ok(bytes),
            };
        let field = match name.as_str() {
            "payload" if is_from_kcat => "value",
            "ts" if is_from_kcat => "timestamp",
            name => name,
        };
        match field {
            _ if fields.contains(&field) => return Err(format!("the object has two fields for {field:?}")),
            "key" if with_schema.contains(&RecordPart::Key) => {
                record.key = document(&members, "key_decoded", *value)
            }
            "value" if with_schema.contains(&RecordPart::Value) => {
                record.value = document(&members, "value_decoded", *value)
            }
            "key" => record.key = content()?,
            "value" => record.value = content()?,
            "headers" | "timestamp" | "partition" if value.is_null() => {}
            "headers" => {
                record.headers =
                    headers(*value).ok_or_else(|| wrong(r#"[["name", "value"]] or {"name": "value"}"#))?
            }
            "timestamp" => {
                let millis = value.integer().filter(|millis| (-1..i64::MAX).contains(millis));
                record.timestamp = Some(millis.ok_or_else(|| wrong("milliseconds since 1970"))?);
            }
            "partition" => {
                let number = value.integer().and_then(|number| i32::try_from(number).ok());
                partition =
                    Some(number.filter(|number| *number >= 0).ok_or_else(|| wrong("a non-negative number"))?);
            }
            _ if ORIGIN_FIELDS.contains(&field) || SCHEMA_FIELDS.contains(&field) => {}
            _ => {
                return Err(format!(
                    "unknown field {name:?}; expected key, value, headers, timestamp or partition. To \
                     send each line as a value, omit --input json"
                ));
            }
        }
        fields.push(field);
    }
    // A forgotten field must not delete a key.
    match (fields.contains(&"value"), has("offset")) {
        (false, false) => Err(r#""value" is missing; write "value": null for a tombstone"#.to_owned()),
        (false, true) if !tombstones => {
            Err(r#""value" is missing; if the record is a tombstone, add --tombstones"#.to_owned())
        }
        _ => Ok((partition, record)),
    }
}

/// The JSON of a key or value: the member `decoded` if there is one, else the object or array within a string, as
/// consumers print plain JSON, else the value itself. None for null.
fn document(members: &[(String, JsonText<'_>)], decoded: &str, value: JsonText<'_>) -> Option<Bytes> {
    if let Some((_, json)) = members.iter().find(|(name, _)| name == decoded).filter(|_| !value.is_null()) {
        return Some(Bytes::copy_from_slice(json.0));
    }
    match value.string().filter(|_| value.0.starts_with(b"\"")) {
        Some(content) if matches!(content.trim_ascii_start().first(), None | Some(b'{' | b'[')) => {
            Some(content.into())
        }
        _ => (!value.is_null()).then(|| Bytes::copy_from_slice(value.0)),
    }
}

/// The digits of `{"hex": "00ff"}`.
fn hex_digits(value: JsonText<'_>) -> Option<Vec<u8>> {
    match &Some(value).filter(|value| value.0.starts_with(br#"{"hex":"#))?.members()?[..] {
        [(_, digits)] => digits.string(),
        _ => None,
    }
}

fn is_hex(value: JsonText<'_>) -> bool {
    hex_digits(value).is_some()
}

/// The content of a string, the bytes of `{"hex": "00ff"}`, or any other value as JSON. None for malformed hex.
fn bytes(value: JsonText<'_>) -> Option<Option<Bytes>> {
    if let Some(digits) = hex_digits(value) {
        return Some(Some(HEXLOWER_PERMISSIVE.decode(&digits).ok()?.into()));
    }
    Some(match value.0 {
        b"null" => None,
        [b'"', ..] => Some(value.string()?.into()),
        json => Some(Bytes::copy_from_slice(json)),
    })
}

/// An object; a list of pairs; kcat's list of names and values in turn; or rpk's list of `{"key": …, "value": …}`.
fn headers(value: JsonText<'_>) -> Option<Vec<Header>> {
    if let Some(members) = value.members() {
        return members.into_iter().map(|(name, value)| Some((name, bytes(value)?))).collect();
    }
    let pair = |pair: &[JsonText<'_>]| match pair {
        [name, value] => Some((name.text()?, bytes(*value)?)),
        _ => None,
    };
    let header = |element: &JsonText<'_>| match element.members().as_deref() {
        Some([(first, name), (second, value)] | [(second, value), (first, name)])
            if first == "key" && second == "value" =>
        {
            pair(&[*name, *value])
        }
        Some(_) => None,
        None => pair(&element.elements()?),
    };
    let elements = value.elements()?;
    match elements.first() {
        Some(JsonText([b'"', ..])) => elements.chunks(2).map(pair).collect(),
        _ => elements.iter().map(header).collect(),
    }
}

#[cfg(test)]
mod tests {
    use super::parse;

    #[test]
    fn a_wrong_object_is_refused_with_the_name_of_the_field() {
        for (line, expected) in [
            (r#"{"key":"k"}"#, "tombstone"),
            (r#"{"key":"k","offset":1}"#, "--tombstones"),
            (r#"{"vaule":"v"}"#, "vaule"),
            (r#"{"value":"a","value":"b"}"#, "two fields"),
            (r#"{"value":"\ud83d"}"#, "\"value\" must be UTF-8"),
            (r#"{"value":{"hex":"f"}}"#, "\"value\" must"),
            (r#"{"key":{"hex":"é"}}"#, "\"key\" must"),
            (r#"{"headers":[["a"]]}"#, "\"headers\" must"),
            (r#"{"headers":["a","1","b"]}"#, "\"headers\" must"),
            (r#"{"timestamp":-2}"#, "\"timestamp\" must"),
            (r#"{"partition":-1}"#, "\"partition\" must"),
            (r#"{"partition":4294967296}"#, "\"partition\" must"),
        ] {
            let error = parse(line.as_bytes(), false, &[]).unwrap_err();
            assert!(error.contains(expected), "{line}: {error}");
        }
    }
}
