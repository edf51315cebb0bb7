//! The tokens of a .proto file, and the quoting of its strings.

use std::fmt::Write;

/// What a token is.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum TokenKind {
    /// A name with its dots, or a number without its sign.
    Word,
    /// A string with its quotes.
    Text,
    Space,
    Comment,
    /// Any other character.
    Symbol,
}

/// Splits any text into tokens, without loss.
pub(super) fn tokens(mut text: &str) -> impl Iterator<Item = (TokenKind, &str)> {
    std::iter::from_fn(move || {
        let (kind, length) = first_token(text)?;
        let (token, rest) = text.split_at(length);
        text = rest;
        Some((kind, token))
    })
}

fn first_token(text: &str) -> Option<(TokenKind, usize)> {
    let is_word = |byte: &u8| byte.is_ascii_alphanumeric() || matches!(byte, b'_' | b'.');
    let bytes = text.as_bytes();
    Some(match bytes {
        [b'/', b'/', ..] | [b'#', ..] => (TokenKind::Comment, text.find('\n').unwrap_or(text.len())),
        [b'/', b'*', ..] => match text[2..].find("*/") {
            Some(end) => (TokenKind::Comment, end + 4),
            None => (TokenKind::Symbol, text.len()),
        },
        [b'"' | b'\'', ..] => (TokenKind::Text, string_length(bytes)),
        [first, ..] if first.is_ascii_whitespace() => {
            (TokenKind::Space, text.len() - text.trim_ascii_start().len())
        }
        [first, ..] if is_word(first) => {
            (TokenKind::Word, bytes.iter().take_while(|byte| is_word(byte)).count())
        }
        _ => (TokenKind::Symbol, text.chars().next()?.len_utf8()),
    })
}

/// A string without its closing quote ends with its line.
fn string_length(bytes: &[u8]) -> usize {
    let mut is_escaped = false;
    for (index, byte) in bytes.iter().enumerate().skip(1) {
        if *byte == b'\n' {
            return index;
        } else if *byte == bytes[0] && !is_escaped {
            return index + 1;
        }
        is_escaped = *byte == b'\\' && !is_escaped;
    }
    bytes.len()
}

pub(super) fn is_identifier(name: &str) -> bool {
    name.starts_with(|first: char| !first.is_ascii_digit())
        && name.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'_')
}

/// Bytes in ASCII with the escapes of C, as protoc writes the default of a `bytes` field.
pub(super) fn escape(bytes: &[u8]) -> String {
    let mut text = String::with_capacity(bytes.len());
    for byte in bytes {
        match byte {
            b'\n' | b'\r' | b'\t' | b'"' | b'\'' | b'\\' | b' '..=b'~' => {
                text.extend(byte.escape_ascii().map(char::from));
            }
            _ => _ = write!(text, "\\{byte:03o}"),
        }
    }
    text
}

/// A string of a .proto file. Printable UTF-8 stays as it is.
pub(super) fn quote(bytes: &[u8]) -> String {
    let mut text = String::from('"');
    for chunk in bytes.utf8_chunks() {
        for character in chunk.valid().chars() {
            if character.is_control() || matches!(character, '"' | '\\') {
                text += &escape(character.encode_utf8(&mut [0; 4]).as_bytes());
            } else {
                text.push(character);
            }
        }
        text += &escape(chunk.invalid());
    }
    text + "\""
}

/// The bytes that the escapes of C stand for.
pub(super) fn unescape(text: &str) -> Vec<u8> {
    let mut bytes = Vec::with_capacity(text.len());
    let mut rest = text.as_bytes();
    loop {
        let (byte, after) = match rest {
            [] => return bytes,
            [b'\\', b'0'..=b'7', ..] => digits(&rest[1..], 8, 3),
            [b'\\', b'x' | b'X', after @ ..] => digits(after, 16, 2),
            [b'\\', letter, after @ ..] => match b"abtnvfr".iter().position(|known| known == letter) {
                Some(index) => (7 + index as u8, after),
                None => (*letter, after),
            },
            [byte, after @ ..] => (*byte, after),
        };
        bytes.push(byte);
        rest = after;
    }
}

fn digits(bytes: &[u8], radix: u32, max_count: usize) -> (u8, &[u8]) {
    let digits = bytes.iter().take(max_count).map_while(|byte| char::from(*byte).to_digit(radix));
    let (value, count) = digits.fold((0, 0), |(value, count), digit| (value * radix + digit, count + 1));
    (value as u8, &bytes[count..])
}

/// The start of a user's text for a message, with control characters escaped.
pub(super) fn excerpt(text: &str) -> String {
    const MAX_CHARACTERS: usize = 200;
    let mut excerpt = String::new();
    for (count, character) in text.chars().enumerate() {
        if count == MAX_CHARACTERS {
            return excerpt + "...";
        } else if character.is_control() {
            excerpt.extend(character.escape_default());
        } else {
            excerpt.push(character);
        }
    }
    excerpt
}
