//! Decides whether an input is text, and removes what terminals, web pages and chats add to it.

use super::{Form, InputError, InputOptions, frames};

const ESCAPE: char = '\u{1b}';
/// A shorter message may look like UTF-16 by chance.
const SHORTEST_WIDE_TEXT_BYTES: usize = 16;

/// The text of an input, or none if it is binary.
pub(super) fn of(input: &[u8], options: &InputOptions) -> Result<Option<String>, InputError> {
    // UTF-16 has zeros, and decoding it names the cause if its byte order mark is missing.
    let is_wide = input.len() >= SHORTEST_WIDE_TEXT_BYTES && input.split(|byte| *byte == 0).all(is_printable);
    let is_text =
        is_printable(input) || ((ottla_text::has_bom(input) || is_wide) && frames::likeness(input) == 0);
    if options.form.is_none() && (input.is_empty() || !is_text) {
        return Ok(None);
    }
    match ottla_text::decode_lossy("", input) {
        Ok(text) => Ok(Some(clean(&text))),
        Err(_) if options.form.is_none() && (options.is_body || input[0] == 0) => Ok(None),
        Err(error) => Err(InputError { reason: error.reason, forms: vec![Form::Raw] }),
    }
}

/// Whether the bytes have no control characters but those of lines and colours. The size of a frame has one.
pub(super) fn is_printable(bytes: &[u8]) -> bool {
    let is_colour = |at: usize| bytes[at..].starts_with(b"\x1b[");
    let is_text = |(at, byte): (usize, &u8)| *byte >= b' ' || byte.is_ascii_whitespace() || is_colour(at);
    bytes.iter().enumerate().all(is_text)
}

/// Whether an input that is printable may still be binary data.
pub(super) fn may_be_binary(input: &[u8]) -> bool {
    input.len() < SHORTEST_WIDE_TEXT_BYTES && str::from_utf8(input).is_err()
}

/// Removes colours and the indentation that all lines have. Empties the lines of prompts and code fences, so that the
/// others keep their numbers.
fn clean(text: &str) -> String {
    let is_noise = |line: &str| line.starts_with("$ ") || line.starts_with("```") || line.trim().is_empty();
    let lines = || text.lines().map(|line| if is_noise(line) { "" } else { line });
    let blanks = |line: &str| line.len() - line.trim_start_matches([' ', '\t']).len();
    let indentation = lines().filter(|line| !line.is_empty()).map(blanks).min().unwrap_or(0);
    let mut cleaned = String::with_capacity(text.len());
    for line in lines().map(|line| line.get(indentation..).unwrap_or_default()) {
        let mut pieces = line.split(ESCAPE);
        let first = pieces.next().unwrap_or_default();
        let uncoloured = pieces.map(|piece| piece.split_once('m').map_or(piece, |(_, rest)| rest));
        for piece in [first].into_iter().chain(uncoloured) {
            cleaned.extend(piece.chars().map(|c| if c == '\u{a0}' { ' ' } else { c }));
        }
        cleaned.push('\n');
    }
    cleaned
}
