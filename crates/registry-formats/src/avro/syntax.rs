//! JSON as Java's library reads and writes it: with comments, with integers of any size, and with Java's digits.
//!
//! serde_json reads the strings. It does not read the structure, because it stops at 128 levels, and one level of
//! optional records takes four of them.

use super::fault::quoted;
use crate::error::SchemaError;
use crate::language::Strictness;
use crate::limits::MAX_DEPTH;
use serde_json::Value;
use std::collections::BTreeMap;
use std::fmt::Write;

/// A record takes three levels of JSON: itself, its list of fields, and the field.
const MAX_JSON_DEPTH: usize = 3 * MAX_DEPTH + 1;
/// Jackson's limit.
const MAX_NUMBER_CHARS: usize = 1000;

#[derive(Clone, Debug)]
pub(super) enum Json {
    Null,
    Bool(bool),
    /// The digits, which may be more than 64 bits hold.
    Integer(String),
    Double(f64),
    String(String),
    Array(Vec<Json>),
    Object(Members),
}

/// The members of an object in their order. Each key occurs once.
#[derive(Clone, Debug, Default)]
pub(super) struct Members(pub(super) Vec<(String, Json)>);

/// The order in which the members of objects are written.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum KeyOrder {
    Original,
    Alphabetical,
}

impl Json {
    pub(super) fn into_string(self) -> Option<String> {
        if let Json::String(text) = self { Some(text) } else { None }
    }

    pub(super) fn as_i32(&self) -> Option<i32> {
        if let Json::Integer(digits) = self { digits.parse().ok() } else { None }
    }

    pub(super) fn to_value(&self) -> Value {
        match self {
            Json::Null => Value::Null,
            Json::Bool(value) => Value::Bool(*value),
            Json::Integer(digits) => digits.parse().map_or(Value::Null, Value::Number),
            Json::Double(number) if number.is_finite() => Value::from(*number),
            Json::Double(number) => Value::from(non_finite_name(*number)),
            Json::String(text) => Value::from(text.as_str()),
            Json::Array(items) => items.iter().map(Json::to_value).collect(),
            Json::Object(members) => members.0.iter().map(|(key, value)| (key, value.to_value())).collect(),
        }
    }

    pub(super) fn write(&self, order: KeyOrder, out: &mut String) {
        match self {
            Json::Null => out.push_str("null"),
            Json::Bool(value) => out.push_str(if *value { "true" } else { "false" }),
            Json::Integer(digits) => out.push_str(digits),
            Json::Double(number) => write_double(*number, out),
            Json::String(text) => write_string(text, out),
            Json::Array(items) => {
                out.push('[');
                for item in items {
                    separate(out);
                    item.write(order, out);
                }
                out.push(']');
            }
            Json::Object(members) => {
                out.push('{');
                members.write(order, out);
                out.push('}');
            }
        }
    }

    /// A text that equal values share.
    pub(super) fn canonical(&self) -> String {
        let mut text = String::new();
        self.write(KeyOrder::Alphabetical, &mut text);
        text
    }

    /// The bytes that it has on the heap.
    pub(super) fn memory(&self) -> usize {
        match self {
            Json::Null | Json::Bool(_) | Json::Double(_) => 0,
            Json::Integer(text) | Json::String(text) => text.capacity(),
            Json::Array(items) => {
                items.capacity() * size_of::<Json>() + items.iter().map(Json::memory).sum::<usize>()
            }
            Json::Object(members) => members.memory(),
        }
    }
}

impl Members {
    pub(super) fn get(&self, key: &str) -> Option<&Json> {
        self.0.iter().find(|(name, _)| name == key).map(|(_, value)| value)
    }

    pub(super) fn take(&mut self, key: &str) -> Option<Json> {
        let index = self.0.iter().position(|(name, _)| name == key)?;
        Some(self.0.remove(index).1)
    }

    /// Removes a member. Java treats one that is not a string as absent.
    pub(super) fn take_string(&mut self, key: &str) -> Option<String> {
        self.take(key)?.into_string()
    }

    /// Appends the members to an object that is open.
    pub(super) fn write(&self, order: KeyOrder, out: &mut String) {
        let mut members: Vec<_> = self.0.iter().collect();
        if order == KeyOrder::Alphabetical {
            members.sort_by_key(|member| &member.0);
        }
        for (key, value) in members {
            write_key(key, out);
            value.write(order, out);
        }
    }

    /// A text that equal objects share.
    pub(super) fn canonical(&self) -> String {
        let mut text = String::from("{");
        self.write(KeyOrder::Alphabetical, &mut text);
        text
    }

    /// The bytes that it has on the heap.
    pub(super) fn memory(&self) -> usize {
        let parts: usize = self.0.iter().map(|(key, value)| key.capacity() + value.memory()).sum();
        self.0.capacity() * size_of::<(String, Json)>() + parts
    }
}

/// Writes a comma, unless an array or an object has just begun.
pub(super) fn separate(out: &mut String) {
    if !out.ends_with(['[', '{']) {
        out.push(',');
    }
}

pub(super) fn write_key(key: &str, out: &mut String) {
    separate(out);
    write_string(key, out);
    out.push(':');
}

pub(super) fn write_string(text: &str, out: &mut String) {
    out.push('"');
    for character in text.chars() {
        match character {
            '"' => out.push_str("\\\""),
            '\\' => out.push_str("\\\\"),
            '\u{8}' => out.push_str("\\b"),
            '\t' => out.push_str("\\t"),
            '\n' => out.push_str("\\n"),
            '\u{c}' => out.push_str("\\f"),
            '\r' => out.push_str("\\r"),
            '\0'..' ' => _ = write!(out, "\\u{:04X}", u32::from(character)),
            _ => out.push(character),
        }
    }
    out.push('"');
}

/// The string that stands for a number which JSON lacks.
pub(super) fn non_finite_name(number: f64) -> &'static str {
    if number.is_nan() {
        "NaN"
    } else if number > 0.0 {
        "Infinity"
    } else {
        "-Infinity"
    }
}

/// Writes what `Double.toString` gives from Java 19 on: the fewest digits that identify the number, but two at least.
fn write_double(number: f64, out: &mut String) {
    if !number.is_finite() {
        write_string(non_finite_name(number), out);
    } else if number == 0.0 || (1e-3..1e7).contains(&number.abs()) {
        let _ = write!(out, "{number:?}");
    } else {
        let shortest = format!("{number:E}");
        out.push_str(&if shortest.contains('.') { shortest } else { format!("{number:.1E}") });
    }
}

/// Reads a text as `Double.parseDouble` does, except in hexadecimal.
pub(super) fn parse_double(text: &str) -> Option<f64> {
    let text = text.trim_matches(|character| character <= ' ');
    if matches!(text.strip_prefix(['+', '-']).unwrap_or(text), "NaN" | "Infinity") {
        return text.parse().ok();
    }
    let number = text.strip_suffix(['f', 'F', 'd', 'D']).unwrap_or(text);
    number.bytes().all(|byte| b"0123456789+-.eE".contains(&byte)).then(|| number.parse().ok())?
}

/// Reads one value. Older versions of Java's library ignored the text after it.
pub(super) fn read(text: &str, strictness: Strictness) -> Result<Json, SchemaError> {
    let mut reader = Reader { text: text.strip_prefix('\u{feff}').unwrap_or(text), position: 0 };
    let value = reader.value(0)?;
    let trailing = reader.rest().find(|character| character > ' ');
    match trailing {
        Some(offset) if strictness == Strictness::New => {
            reader.position += offset;
            Err(reader.error("there is text after the schema; remove it, even if it is a comment"))
        }
        _ => Ok(value),
    }
}

struct Reader<'a> {
    text: &'a str,
    position: usize,
}

impl<'a> Reader<'a> {
    fn rest(&self) -> &'a str {
        &self.text[self.position..]
    }

    fn place(&self) -> String {
        let before = &self.text[..self.position];
        let line = before.matches('\n').count() + 1;
        let column = before.chars().rev().take_while(|character| *character != '\n').count() + 1;
        format!("line {line}, column {column}")
    }

    fn error(&self, message: &str) -> SchemaError {
        SchemaError::Invalid(format!("the schema is not JSON: {}: {message}", self.place()))
    }

    fn expected(&self, what: &str) -> SchemaError {
        let found = match self.rest().chars().next() {
            Some(character) => quoted(&character.to_string()),
            None => "the end".to_owned(),
        };
        self.error(&format!("expected {what}, found {found}"))
    }

    fn too_deep(&self) -> SchemaError {
        SchemaError::TooLarge(format!(
            "{}: the JSON is nested more than {MAX_JSON_DEPTH} levels deep; move inner types into references",
            self.place()
        ))
    }

    /// Skips white space and comments, and returns the next byte.
    fn peek(&mut self) -> Result<Option<u8>, SchemaError> {
        loop {
            let rest = self.rest();
            self.position += match rest.as_bytes() {
                [b' ' | b'\t' | b'\n' | b'\r', ..] => 1,
                [b'/', b'/', ..] => rest.find(['\n', '\r']).unwrap_or(rest.len()),
                [b'/', b'*', ..] => {
                    4 + rest[2..].find("*/").ok_or_else(|| self.error("the comment is not closed"))?
                }
                bytes => return Ok(bytes.first().copied()),
            };
        }
    }

    fn accept(&mut self, byte: u8) -> Result<bool, SchemaError> {
        let is_next = self.peek()? == Some(byte);
        self.position += usize::from(is_next);
        Ok(is_next)
    }

    fn value(&mut self, depth: usize) -> Result<Json, SchemaError> {
        match self.peek()? {
            Some(b'[' | b'{') if depth == MAX_JSON_DEPTH => Err(self.too_deep()),
            Some(b'[') => self.array(depth + 1),
            Some(b'{') => self.object(depth + 1),
            Some(b'"') => self.string().map(Json::String),
            _ => self.word(),
        }
    }

    /// Moves to the next part of an array or an object. False at its end.
    fn has_next(&mut self, is_first: bool, end: u8) -> Result<bool, SchemaError> {
        self.position += usize::from(is_first);
        if self.accept(end)? {
            Ok(false)
        } else if is_first || self.accept(b',')? {
            Ok(true)
        } else {
            Err(self.expected(&format!("a comma or {}", char::from(end))))
        }
    }

    fn array(&mut self, depth: usize) -> Result<Json, SchemaError> {
        let mut items = Vec::new();
        while self.has_next(items.is_empty(), b']')? {
            items.push(self.value(depth)?);
        }
        items.shrink_to_fit();
        Ok(Json::Array(items))
    }

    fn object(&mut self, depth: usize) -> Result<Json, SchemaError> {
        let mut members = Vec::new();
        while self.has_next(members.is_empty(), b'}')? {
            members.push((self.key()?, self.value(depth)?));
        }
        Ok(Json::Object(without_repeated_keys(members)))
    }

    fn key(&mut self) -> Result<String, SchemaError> {
        if self.peek()? != Some(b'"') {
            return Err(self.expected("a key in double quotes"));
        }
        let key = self.string()?;
        if self.accept(b':')? { Ok(key) } else { Err(self.expected("a colon")) }
    }

    fn string(&mut self) -> Result<String, SchemaError> {
        let mut strings = serde_json::Deserializer::from_str(self.rest()).into_iter::<String>();
        match strings.next() {
            Some(Ok(text)) => {
                self.position += strings.byte_offset();
                Ok(text)
            }
            _ => Err(self.error(
                "the string is not closed, or has an invalid escape or an unescaped control character",
            )),
        }
    }

    /// Reads a number, `null`, `true` or `false`.
    fn word(&mut self) -> Result<Json, SchemaError> {
        let rest = self.rest();
        let length =
            rest.bytes().take_while(|byte| byte.is_ascii_alphanumeric() || b"+-.".contains(byte)).count();
        let value = match &rest[..length] {
            "" => return Err(self.expected("a value")),
            "null" => Json::Null,
            "true" => Json::Bool(true),
            "false" => Json::Bool(false),
            word => number(word).ok_or_else(|| {
                self.error(&format!("{} is not a JSON value; put text in double quotes", quoted(word)))
            })?,
        };
        self.position += length;
        Ok(value)
    }
}

fn number(word: &str) -> Option<Json> {
    if word.len() > MAX_NUMBER_CHARS || !word.ends_with(|last: char| last.is_ascii_digit()) {
        return None;
    }
    // This checks the grammar alone, and takes numbers that are too large for a double.
    serde_json::from_str::<serde::de::IgnoredAny>(word).ok()?;
    if word.contains(['.', 'e', 'E']) {
        word.parse().ok().map(Json::Double)
    } else {
        Some(Json::Integer(if word == "-0" { "0" } else { word }.to_owned()))
    }
}

/// A repeated key keeps its first position and its last value, as in Java.
fn without_repeated_keys(mut members: Vec<(String, Json)>) -> Members {
    let mut positions = BTreeMap::new();
    let firsts: Vec<usize> =
        members.iter().enumerate().map(|(index, (key, _))| *positions.entry(key).or_insert(index)).collect();
    for (index, first) in firsts.iter().enumerate() {
        members.swap(index, *first);
    }
    let mut is_first = firsts.iter().enumerate().map(|(index, first)| index == *first);
    members.retain(|_| is_first.next() == Some(true));
    members.shrink_to_fit();
    Members(members)
}
