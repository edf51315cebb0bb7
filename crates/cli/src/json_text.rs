//! Valid JSON as it was written. Parsing it into values would round large numbers, drop repeated names, and refuse the
//! bytes that kcat puts into strings.

use serde::Deserializer;
use serde::de::Visitor;
use std::fmt;

/// One valid JSON value, without blanks between its tokens.
#[derive(Clone, Copy)]
pub(crate) struct JsonText<'a>(pub(super) &'a [u8]);

/// Each byte of valid JSON, and whether it is outside of all strings.
fn scan(json: &[u8]) -> impl Iterator<Item = (u8, bool)> {
    let mut is_in_string = false;
    let mut is_escaped = false;
    json.iter().map(move |&byte| {
        is_in_string ^= byte == b'"' && !is_escaped;
        is_escaped = byte == b'\\' && !is_escaped;
        (byte, !is_in_string)
    })
}

/// Valid JSON without the blanks between its tokens.
pub(crate) fn compact(json: &[u8]) -> Vec<u8> {
    scan(json)
        .filter(|(byte, is_outside)| !(*is_outside && byte.is_ascii_whitespace()))
        .map(|(byte, _)| byte)
        .collect()
}

/// The text of an object that has members, with one more. `name` needs no escapes, and `value` is JSON.
pub(crate) fn with_member(mut object: String, name: &str, value: &str) -> String {
    object.pop();
    object + &format!(",\"{name}\":{value}}}")
}

impl<'a> JsonText<'a> {
    pub(crate) fn is_null(self) -> bool {
        self.0 == b"null"
    }

    pub(crate) fn integer(self) -> Option<i64> {
        str::from_utf8(self.0).ok()?.parse().ok()
    }

    /// The content of a string, which need not be UTF-8.
    pub(crate) fn string(self) -> Option<Vec<u8>> {
        serde_json::Deserializer::from_slice(self.0).deserialize_bytes(StringBytes).ok()
    }

    pub(crate) fn text(self) -> Option<String> {
        String::from_utf8(self.string()?).ok()
    }

    pub(crate) fn elements(self) -> Option<Vec<JsonText<'a>>> {
        self.children(b"[")
    }

    pub(crate) fn members(self) -> Option<Vec<(String, JsonText<'a>)>> {
        let children = self.children(b"{")?;
        children.as_chunks().0.iter().map(|[name, value]| Some((name.text()?, *value))).collect()
    }

    /// The elements of an array, or the names and values of an object in turn.
    fn children(self, opening: &[u8]) -> Option<Vec<JsonText<'a>>> {
        let (_, inside) = self.0.strip_prefix(opening)?.split_last()?;
        let mut children = Vec::new();
        let mut start = 0;
        let mut depth = 0_i64;
        for (at, (byte, _)) in scan(inside).enumerate().filter(|(_, (_, is_outside))| *is_outside) {
            match byte {
                b'{' | b'[' => depth += 1,
                b'}' | b']' => depth -= 1,
                b',' | b':' if depth == 0 => {
                    children.push(JsonText(&inside[start..at]));
                    start = at + 1;
                }
                _ => {}
            }
        }
        children.extend((!inside.is_empty()).then(|| JsonText(&inside[start..])));
        Some(children)
    }
}

struct StringBytes;

impl Visitor<'_> for StringBytes {
    type Value = Vec<u8>;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a string")
    }

    fn visit_bytes<E>(self, bytes: &[u8]) -> Result<Vec<u8>, E> {
        Ok(bytes.to_vec())
    }
}
