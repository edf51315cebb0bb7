//! String literals with backslash escapes: those of Python, Go, Rust, C, Wireshark and strace.

use super::{Block, Candidate, Candidates, Form, InputOptions};
use std::str::Chars;

/// A quoted text in a line.
pub(super) struct Literal<'a> {
    /// The text between the previous literal and this one.
    pub(super) before: &'a str,
    escaped: &'a str,
    /// False in Rust's `b"\07"`, which is a zero byte and a digit.
    has_octal: bool,
    /// strace prints `...` after a string that it shortened.
    pub(super) is_shortened: bool,
}

pub(super) fn read(text: &str, options: &InputOptions) -> Candidates {
    let bare = text.trim();
    if bare.starts_with('\\') {
        let lines = bare.lines().map(|line| unescape(line, true)).collect::<Result<Vec<_>, _>>()?;
        return Ok(vec![Candidate::single(Form::String, lines.concat())]);
    }
    // Adjacent literals are one string. In a line of a log, only a string with numeric escapes is data.
    let mut strings: Vec<Vec<Literal<'_>>> = Vec::new();
    for literal in text.lines().flat_map(literals) {
        let is_adjacent = literal.before.trim_matches([' ', '\t', '+', 'b']).is_empty();
        match strings.last_mut() {
            Some(string) if is_adjacent => string.push(literal),
            _ => strings.push(vec![literal]),
        }
    }
    let is_alone =
        |string: &[Literal<'_>]| matches!(string[0].before.trim(), "" | "b" | "(b" | "bytearray(b");
    if !matches!(&strings[..], [only] if is_alone(only) || options.form.is_some()) {
        strings.retain(|string| string.iter().any(Literal::has_numeric_escape));
    }
    if strings.iter().flatten().any(|literal| literal.is_shortened) {
        return Err(
            "the string was truncated with `...`; print it in full (in strace, use -s 1000000)".to_owned()
        );
    }
    let block = |string: &Vec<Literal<'_>>| {
        let pieces = string.iter().map(Literal::bytes).collect::<Result<Vec<_>, _>>()?;
        Ok(Block::new(0, pieces.concat()))
    };
    let blocks = strings.iter().map(block).collect::<Result<Vec<_>, String>>()?;
    Ok(if blocks.is_empty() { Vec::new() } else { vec![Candidate { form: Form::String, blocks }] })
}

/// The literals of a line. One without its closing quote ends with the line.
pub(super) fn literals(mut line: &str) -> impl Iterator<Item = Literal<'_>> {
    std::iter::from_fn(move || {
        // The apostrophe of "can't" opens nothing.
        let opens = |(at, quote): &(usize, &str)| {
            let before = &line[..*at];
            *quote == "\"" || !before.strip_suffix('b').unwrap_or(before).ends_with(char::is_alphanumeric)
        };
        let (at, quote) = line.match_indices(['"', '\'']).find(opens)?;
        let before = &line[..at];
        let rest = &line[at + 1..];
        let mut is_escaped = false;
        let end = rest.find(|c: char| {
            let closes = !is_escaped && quote.starts_with(c);
            is_escaped = !is_escaped && c == '\\';
            closes
        });
        line = end.map_or("", |end| &rest[end + 1..]);
        Some(Literal {
            before,
            escaped: &rest[..end.unwrap_or(rest.len())],
            has_octal: !(quote == "\"" && before.ends_with('b')),
            is_shortened: line.starts_with("..."),
        })
    })
}

impl Literal<'_> {
    pub(super) fn bytes(&self) -> Result<Vec<u8>, String> {
        unescape(self.escaped, self.has_octal)
    }

    fn has_numeric_escape(&self) -> bool {
        ["\\x", "\\0", "\\u00"].iter().any(|escape| self.escaped.contains(escape))
    }
}

/// Characters outside of ASCII are UTF-8, as in Go.
fn unescape(text: &str, has_octal: bool) -> Result<Vec<u8>, String> {
    let mut bytes = Vec::with_capacity(text.len() / 2);
    let mut rest = text.chars();
    while let Some(mut character) = rest.next() {
        if character == '\\' {
            let escape = rest.as_str();
            let wrong = || {
                format!(
                    "the string contains the unknown escape \\{}",
                    escape.chars().take(3).collect::<String>()
                )
            };
            if !escape.starts_with(['u', 'U']) {
                bytes.push(escaped_byte(&mut rest, has_octal).ok_or_else(wrong)?);
                continue;
            }
            let digits = if rest.next() == Some('u') { 4 } else { 8 };
            character = hex_number(&mut rest, digits).and_then(char::from_u32).ok_or_else(wrong)?;
        }
        if character == char::REPLACEMENT_CHARACTER {
            return Err(
                "the string contains U+FFFD in place of lost bytes; print the bytes as hex".to_owned()
            );
        }
        bytes.extend_from_slice(character.encode_utf8(&mut [0; 4]).as_bytes());
    }
    Ok(bytes)
}

fn escaped_byte(rest: &mut Chars<'_>, has_octal: bool) -> Option<u8> {
    let text = rest.as_str();
    let octal_digits =
        text.bytes().take(if has_octal { 3 } else { 1 }).take_while(|b| matches!(b, b'0'..=b'7'));
    let (digits, after) = text.split_at(octal_digits.count());
    if !digits.is_empty() {
        *rest = after.chars();
        return u8::from_str_radix(digits, 8).ok();
    }
    match rest.next()? {
        'x' => u8::try_from(hex_number(rest, 2)?).ok(),
        sign @ ('\\' | '\'' | '"' | '?' | '/') => u8::try_from(sign).ok(),
        letter => control_character(letter),
    }
}

fn hex_number(rest: &mut Chars<'_>, digits: usize) -> Option<u32> {
    (0..digits).try_fold(0, |number, _| Some(number * 16 + rest.next()?.to_digit(16)?))
}

/// The byte of an escape such as `\n`.
pub(super) fn control_character(letter: char) -> Option<u8> {
    Some(match letter {
        'a' => 0x07,
        'b' => 0x08,
        't' => b'\t',
        'n' => b'\n',
        'v' => 0x0b,
        'f' => 0x0c,
        'r' => b'\r',
        'e' => 0x1b,
        _ => return None,
    })
}
