//! Hex and base64 without offsets or brackets.

use super::{Candidate, Candidates, Form, InputOptions, frames};
use base64::Engine;
use base64::engine::general_purpose::{STANDARD_NO_PAD, URL_SAFE_NO_PAD};
use data_encoding::HEXLOWER_PERMISSIVE;

pub(super) fn hex_of_frames(text: &str, options: &InputOptions) -> Candidates {
    let bytes = from_hex(text).filter(|bytes| !options.is_body && frames::are_whole(bytes));
    Ok(bytes.map(|bytes| Candidate::single(Form::Hex, bytes)).into_iter().collect())
}

/// Hex, and what the same digits may also be: base64, or the little-endian words of `od -An -x`.
pub(super) fn hex(text: &str, _: &InputOptions) -> Candidates {
    let Some(bytes) = from_hex(text) else { return Ok(Vec::new()) };
    let digits = text.split_whitespace().next().map_or(0, str::len);
    let has_words = matches!(digits, 4 | 8) && text.split_whitespace().all(|word| word.len() == digits);
    let swapped = has_words.then(|| {
        let swapped = bytes.chunks(digits / 2).flat_map(|word| word.iter().rev().copied());
        Candidate::single(Form::DumpLe, swapped.collect::<Vec<u8>>())
    });
    let base64 = from_base64(text).filter(|bytes| frames::complete_length(bytes) > 0);
    let base64 = base64.map(|bytes| Candidate::single(Form::Base64, bytes));
    Ok([Some(Candidate::single(Form::Hex, bytes)), swapped, base64].into_iter().flatten().collect())
}

pub(super) fn base64(text: &str, options: &InputOptions) -> Candidates {
    // Without frames as evidence, blanks between words are the only sign of prose.
    let has_words = || text.lines().any(|line| line.trim().contains(' '));
    let is_prose = options.is_body && options.form.is_none() && has_words();
    let bytes = from_base64(text).filter(|_| !is_prose);
    Ok(bytes.map(|bytes| Candidate::single(Form::Base64, bytes)).into_iter().collect())
}

/// Two digits a byte. Blanks, `,`, `:`, `;`, dashes between single bytes, `0x`, and comments after `#` or `//` are
/// ignored.
pub(super) fn from_hex(text: &str) -> Option<Vec<u8>> {
    let mut bytes = Vec::with_capacity(text.len() / 2);
    let lines = text.lines().map(|line| line.find(['#', '/']).map_or(line, |at| without_comment(line, at)));
    for word in lines.flat_map(|line| line.split(|c: char| c.is_whitespace() || ":,;".contains(c))) {
        let word = ["0x", "0X", "\\x"].iter().find_map(|prefix| word.strip_prefix(prefix)).unwrap_or(word);
        if word.contains('-') {
            word.split('-')
                .try_for_each(|pair| push_hex(Some(pair).filter(|pair| pair.len() == 2)?, &mut bytes))?;
        } else {
            push_hex(word, &mut bytes)?;
        }
    }
    (!bytes.is_empty() || text.trim().is_empty()).then_some(bytes)
}

/// `//` also occurs in base64, but not after a blank.
fn without_comment(line: &str, at: usize) -> &str {
    let (before, mark) = line.split_at(at);
    let is_apart = before.ends_with([' ', '\t']) || mark.starts_with("// ");
    if mark.starts_with('#') || (mark.starts_with("//") && is_apart) { before } else { line }
}

/// Appends the bytes of an even number of hex digits.
pub(super) fn push_hex(digits: &str, bytes: &mut Vec<u8>) -> Option<()> {
    bytes.extend(HEXLOWER_PERMISSIVE.decode(digits.as_bytes()).ok()?);
    Some(())
}

/// Blanks are ignored. Padding may occur in the middle, where one encoded text ends and the next begins.
pub(super) fn from_base64(text: &str) -> Option<Vec<u8>> {
    let text: String = text.split_ascii_whitespace().collect();
    let mut bytes = Vec::new();
    for piece in text.split('=') {
        bytes.extend(STANDARD_NO_PAD.decode(piece).or_else(|_| URL_SAFE_NO_PAD.decode(piece)).ok()?);
    }
    Some(bytes)
}
