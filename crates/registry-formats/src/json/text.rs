//! JSON text: its limits, how it is printed, and excerpts for messages.

use crate::error::{SchemaError, ValueError};
use crate::exact::outside_strings;
use crate::limits::{MAX_DEPTH, MAX_VALUE_NODES};
use serde::de::IgnoredAny;
use serde_json::Value;
use std::ops::Range;

const BYTE_ORDER_MARK: &str = "\u{feff}";
/// The most characters of a user's text in a message.
const EXCERPT_CHARACTERS: usize = 80;

/// Why text is not read. The message continues a sentence that names the text.
#[derive(Debug, thiserror::Error)]
pub(super) enum TextError {
    #[error("is not JSON: {0}")]
    Syntax(serde_json::Error),
    #[error("is nested {MAX_DEPTH} levels deep or more; make it flatter")]
    Depth,
    #[error("exceeds the limit of {MAX_VALUE_NODES} fields and elements; make it smaller")]
    Size,
}

impl TextError {
    /// The error for the schema itself, or for the import with this name.
    pub(super) fn of_schema(self, import: Option<&str>) -> SchemaError {
        let message = match import {
            Some(name) => format!("the reference {} {self}", quote(name)),
            None => format!("the schema {self}"),
        };
        match self {
            TextError::Syntax(_) => SchemaError::Invalid(message),
            TextError::Depth | TextError::Size => SchemaError::TooLarge(message),
        }
    }
}

/// Parses JSON, and subtracts its fields and elements from `remaining_nodes` before it allocates them.
pub(super) fn read(bytes: &[u8], remaining_nodes: &mut usize) -> Result<Value, TextError> {
    let bytes = bytes.strip_prefix(BYTE_ORDER_MARK.as_bytes()).unwrap_or(bytes);
    let mut depth = 0_usize;
    for (_, byte) in outside_strings(bytes) {
        match byte {
            b'[' | b'{' => depth += 1,
            b']' | b'}' => depth = depth.saturating_sub(1),
            _ => {}
        }
        if depth >= MAX_DEPTH {
            return Err(TextError::Depth);
        }
        if matches!(byte, b'[' | b'{' | b',') {
            *remaining_nodes = remaining_nodes.checked_sub(1).ok_or(TextError::Size)?;
        }
    }
    serde_json::from_slice(bytes).map_err(TextError::Syntax)
}

/// A value without the white space between its tokens. Parsing and printing it would round large numbers.
pub(super) fn as_written(bytes: &[u8]) -> Result<String, ValueError> {
    let bytes = bytes.strip_prefix(BYTE_ORDER_MARK.as_bytes()).unwrap_or(bytes);
    let text =
        str::from_utf8(bytes).map_err(|_| ValueError::new("the value is not JSON: it is not UTF-8"))?;
    serde_json::from_str::<IgnoredAny>(text)
        .map_err(|error| ValueError::new(format!("the value {}", TextError::Syntax(error))))?;
    let mut compact = String::with_capacity(text.len());
    let mut start = 0;
    for (index, _) in outside_strings(bytes).filter(|(_, byte)| byte.is_ascii_whitespace()) {
        compact.push_str(&text[start..index]);
        start = index + 1;
    }
    Ok(compact + &text[start..])
}

/// `text`, which has been read as `value`, without whitespace.
pub(super) fn compact(text: &str, value: &Value) -> String {
    let text = text.strip_prefix(BYTE_ORDER_MARK).unwrap_or(text);
    let printed = value.to_string();
    match long_numbers(text).as_slice() {
        [] => printed,
        numbers => reprint(text, numbers, &absent_marker(&printed), |_| {}).unwrap_or(printed),
    }
}

/// Compact text with the keys of each object in order.
pub(super) fn sorted(text: &str) -> String {
    reprint(text, &long_numbers(text), &absent_marker(text), Value::sort_all_objects)
        .unwrap_or_else(|| text.to_owned())
}

/// The numbers with more digits than a `Value` is sure to keep, such as the bounds of a decimal with 38 digits.
fn long_numbers(text: &str) -> Vec<Range<usize>> {
    let mut numbers = Vec::new();
    let mut start = 0;
    for (index, byte) in outside_strings(text.as_bytes()) {
        if byte.is_ascii_digit() || b"+-.eE".contains(&byte) {
            continue;
        }
        if index - start > 16 && text.as_bytes()[start - start.min(1)] != b'"' {
            numbers.push(start..index);
        }
        start = index + 1;
    }
    numbers
}

/// A short text that `printed` does not contain.
fn absent_marker(printed: &str) -> String {
    let mut taken: Vec<usize> =
        printed.split('@').filter_map(|part| part.split_once(':')?.0.parse().ok()).collect();
    taken.sort_unstable();
    let free = taken.into_iter().fold(0, |free, number| free + usize::from(number == free));
    format!("@{free}:")
}

/// Prints `text` again. The `numbers` pass through the parser as strings that begin with `marker`.
fn reprint(text: &str, numbers: &[Range<usize>], marker: &str, change: fn(&mut Value)) -> Option<String> {
    let mut marked = String::with_capacity(text.len());
    let mut end = 0;
    for number in numbers {
        marked.extend([&text[end..number.start], "\"", marker, &text[number.clone()], "\""]);
        end = number.end;
    }
    marked.push_str(&text[end..]);
    let mut value: Value = serde_json::from_str(&marked).ok()?;
    change(&mut value);
    let printed = value.to_string();
    let opening = format!("\"{marker}");
    let mut parts = printed.split(&opening);
    let mut result = parts.next()?.to_owned();
    for part in parts {
        let (number, rest) = part.split_once('"')?;
        result.extend([number, rest]);
    }
    Some(result)
}

/// The first `characters` of a text, with an ellipsis if there are more.
pub(super) fn shorten(text: &str, characters: usize) -> String {
    match text.char_indices().nth(characters) {
        Some((end, _)) => format!("{}...", &text[..end]),
        None => text.to_owned(),
    }
}

/// The start of a user's text.
pub(super) fn excerpt(text: &str) -> String {
    shorten(text, EXCERPT_CHARACTERS)
}

/// The start of a user's text as a JSON string.
pub(super) fn quote(text: &str) -> String {
    Value::String(excerpt(text)).to_string()
}

/// The start of a name as a segment of a JSON Pointer.
pub(super) fn pointer_segment(name: &str) -> String {
    excerpt(name).replace('~', "~0").replace('/', "~1").replace(char::is_control, "\u{fffd}")
}

/// The name that a segment of a JSON Pointer stands for.
pub(super) fn unescape_segment(segment: &str) -> String {
    segment.replace("~1", "/").replace("~0", "~")
}
