//! Texts that fit into memory.

use crate::{TextError, Utf8Reader};
use encoding_rs::{Encoding, UTF_8};
use std::io::{BufRead, Read};

/// Far more than a password or a token. It stops a wrong file, such as a device, from filling the memory.
const LONGEST_FIRST_LINE_BYTES: u64 = 1 << 20;
/// UTF-16 without a BOM is valid UTF-8, so only its zeros keep a password from being misread.
const HAS_ZERO: &str = "it contains a zero byte, so it is not text, or is UTF-32, or UTF-16 without a byte order mark; \
    save it as UTF-8";
pub(crate) const NOT_UNICODE: &str =
    "it is not UTF-8, but may be Latin-1 or Windows-1252; save the text as UTF-8";

/// The text of `bytes`, with `\n` for each of `\n`, `\r\n` and `\r`. A BOM is removed at the start of every line,
/// because concatenated files have several. Errors call the input `name`.
///
/// # Errors
/// The bytes are in another encoding, in UTF-16 without a BOM, or are no text.
pub fn decode(name: &str, bytes: &[u8]) -> Result<String, TextError> {
    let (text, is_lossy) = to_text(name, bytes)?;
    if is_lossy {
        refuse(name, &text, char::REPLACEMENT_CHARACTER, NOT_UNICODE)?;
    }
    Ok(text)
}

/// As [`decode`], but malformed characters become U+FFFD. The caller must refuse that in the parts that it uses.
///
/// # Errors
/// The bytes are in UTF-16 without a BOM, or are no text.
pub fn decode_lossy(name: &str, bytes: &[u8]) -> Result<String, TextError> {
    Ok(to_text(name, bytes)?.0)
}

/// Whether `bytes` begin with the BOM of UTF-8 or UTF-16.
pub fn has_bom(bytes: &[u8]) -> bool {
    Encoding::for_bom(bytes).is_some()
}

/// The first line without its line end, as of a password file. Blanks are part of it. It does not wait for later
/// lines, so `input` may be a terminal. A slice of bytes is an input too.
///
/// # Errors
/// As [`decode`], for this line only; the line is longer than 1 MiB; or `input` fails.
pub fn first_line(name: &str, input: impl BufRead) -> Result<String, TextError> {
    let mut line = Vec::new();
    let reader = Utf8Reader::new(input).map_err(|error| TextError::new(name, error))?;
    let is_converted = reader.converts().is_some();
    let mut reader = reader.text.take(LONGEST_FIRST_LINE_BYTES);
    reader.read_until(b'\n', &mut line).map_err(|error| TextError::new(name, error))?;
    if reader.limit() == 0 {
        return Err(TextError::new(name, "line 1 is longer than 1 MiB; check that this is the right file"));
    }
    let line = decode(name, &line)?.lines().next().unwrap_or_default().to_owned();
    if is_converted {
        refuse(name, &line, char::REPLACEMENT_CHARACTER, "it is not valid UTF-16; save the text as UTF-8")?;
    }
    Ok(line)
}

/// Also returns whether a malformed character was replaced.
fn to_text(name: &str, bytes: &[u8]) -> Result<(String, bool), TextError> {
    let (text, _, is_lossy) = UTF_8.decode(bytes);
    let text = text.replace("\r\n", "\n").replace('\r', "\n").replace("\n\u{feff}", "\n");
    refuse(name, &text, '\0', HAS_ZERO)?;
    Ok((text, is_lossy))
}

/// Fails at the first line that contains `character`.
fn refuse(name: &str, text: &str, character: char, reason: &str) -> Result<(), TextError> {
    match text.lines().position(|line| line.contains(character)) {
        Some(index) => Err(TextError::new(name, format!("line {}: {reason}", index + 1))),
        None => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn utf16(text: &str) -> [Vec<u8>; 2] {
        [u16::to_le_bytes, u16::to_be_bytes].map(|bytes| text.encode_utf16().flat_map(bytes).collect())
    }

    #[test]
    fn every_encoding_and_line_end_gives_the_same_text() {
        let clean = " pä 上s😀 \n\nŽofie\n";
        for end in ["\n", "\r\n", "\r"] {
            let marked = format!("\u{feff}{}", clean.replace('\n', end));
            for bytes in utf16(&marked).into_iter().chain([marked.into(), clean.replace('\n', end).into()]) {
                assert_eq!(decode("f", &bytes).unwrap(), clean, "{bytes:?}");
                assert_eq!(decode_lossy("f", &bytes).unwrap(), clean, "{bytes:?}");
                assert_eq!(first_line("f", &bytes[..]).unwrap(), " pä 上s😀 ", "{bytes:?}");
            }
        }
        assert_eq!(decode("f", "\u{feff}a\n\u{feff}b".as_bytes()).unwrap(), "a\nb");
        assert_eq!(first_line("f", &b""[..]).unwrap(), "");
        assert_eq!(first_line("f", &b"a\n\xff\0"[..]).unwrap(), "a");
    }

    #[test]
    fn utf_32_and_a_missing_bom_are_named() {
        let utf32 = [u32::to_le_bytes, u32::to_be_bytes]
            .map(|bytes| "\u{feff}hunter2\r\n".chars().map(u32::from).flat_map(bytes).collect());
        for bytes in utf16("hunter2 é\r\n").into_iter().chain(utf32) {
            for read in [decode("f", &bytes), decode_lossy("f", &bytes), first_line("f", &bytes[..])] {
                assert_eq!(read.unwrap_err().to_string(), format!("f: line 1: {HAS_ZERO}"));
            }
        }
    }

    #[test]
    fn errors_name_the_line_and_do_not_quote_it() {
        for (bytes, cause) in [(&b"a\r\nhunter\xe9"[..], "Latin-1"), (b"a\rhunter\0", "zero byte")] {
            let error = decode("f", bytes).unwrap_err().to_string();
            assert!(error.starts_with("f: line 2: ") && error.contains(cause), "{error}");
            assert!(!error.contains("hunter"), "{error}");
        }
        assert!(
            first_line("f", &b"\xff\xfea\0\0\xd8b\0"[..]).unwrap_err().reason.contains("not valid UTF-16")
        );
        let endless = std::io::BufReader::new(std::io::repeat(b'a'));
        assert!(first_line("f", endless).unwrap_err().reason.contains("longer than"));
    }
}
