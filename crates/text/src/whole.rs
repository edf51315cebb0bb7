//! Texts that fit into memory.

use crate::{Encoding, TextError, Utf8Reader};
use std::borrow::Cow;
use std::io::{BufRead, Read};

/// Far more than a password or a token. It stops a wrong file, such as a device, from filling the memory.
const LONGEST_FIRST_LINE_BYTES: u64 = 1 << 20;

/// The text of `bytes`, with `\n` for each of `\n`, `\r\n` and `\r`. A BOM is removed at the start of every line,
/// because concatenated files have several. Errors call the input `name`.
///
/// # Errors
/// The bytes are in another encoding, in UTF-16 or UTF-32 without a BOM, or are no text.
pub fn decode(name: &str, bytes: &[u8]) -> Result<String, TextError> {
    join_lines(name, &to_utf8(name, bytes)?, |_| None)
}

/// As [`decode`], but a line that is not UTF-8 is read as Latin-1 (ISO 8859-1).
///
/// # Errors
/// The bytes are in UTF-16 or UTF-32 without a BOM, or are no text.
pub fn decode_or_latin1(name: &str, bytes: &[u8]) -> Result<String, TextError> {
    join_lines(name, &to_utf8(name, bytes)?, |line| Some(line.iter().copied().map(char::from).collect()))
}

/// The first line without its line end, as of a password file. Blanks are part of it. It does not wait for later
/// lines, so `input` may be a terminal. A slice of bytes is an input too.
///
/// # Errors
/// As [`decode`], for this line only; the line is longer than 1 MiB; or `input` fails.
pub fn first_line(name: &str, input: impl BufRead) -> Result<String, TextError> {
    let mut line = Vec::new();
    let reader = Utf8Reader::new(input).map_err(|error| TextError::new(name, error))?;
    let mut reader = reader.take(LONGEST_FIRST_LINE_BYTES);
    reader.read_until(b'\n', &mut line).map_err(|error| TextError::new(name, error))?;
    if reader.limit() == 0 {
        return Err(TextError::new(name, "line 1 is longer than 1 MiB; check that this is the right file"));
    }
    refuse_missing_bom(name, &line)?;
    join_lines(name, lines(&line).next().unwrap_or_default(), |_| None)
}

fn to_utf8<'a>(name: &str, bytes: &'a [u8]) -> Result<Cow<'a, [u8]>, TextError> {
    if matches!(Encoding::from_bom(bytes), None | Some(Encoding::Utf8)) {
        return refuse_missing_bom(name, bytes).map(|()| bytes.into());
    }
    let mut text = Vec::with_capacity(bytes.len());
    let read = Utf8Reader::new(bytes).and_then(|mut reader| reader.read_to_end(&mut text));
    read.map(|_| text.into()).map_err(|error| TextError::new(name, error))
}

fn refuse_missing_bom(name: &str, bytes: &[u8]) -> Result<(), TextError> {
    let Some(encoding) = Encoding::without_bom(bytes) else { return Ok(()) };
    let fix = format!("save it as UTF-8, or convert it with iconv -f {encoding} -t UTF-8");
    Err(TextError::new(name, format!("the text looks like {encoding} without a byte order mark; {fix}")))
}

/// The lines without their ends. After a final line end there is an empty one.
fn lines(bytes: &[u8]) -> impl Iterator<Item = &[u8]> {
    let mut remaining = Some(bytes);
    std::iter::from_fn(move || {
        let bytes = remaining.take()?;
        let Some(end) = bytes.iter().position(|byte| matches!(byte, b'\n' | b'\r')) else {
            return Some(bytes);
        };
        remaining = Some(bytes[end..].strip_prefix(b"\r\n").unwrap_or(&bytes[end + 1..]));
        Some(&bytes[..end])
    })
}

/// `fallback` reads a line that is not UTF-8.
fn join_lines(name: &str, bytes: &[u8], fallback: fn(&[u8]) -> Option<String>) -> Result<String, TextError> {
    let mut text = String::with_capacity(bytes.len());
    for (index, line) in lines(bytes).enumerate() {
        let wrong = |reason: &str| TextError::new(name, format!("line {}: {reason}", index + 1));
        let line = line.strip_prefix(Encoding::Utf8.bom()).unwrap_or(line);
        if line.contains(&0) {
            return Err(wrong(
                "it contains a zero byte, so it is not text, or is partly UTF-16; check the file, and save it as UTF-8",
            ));
        }
        if index > 0 {
            text.push('\n');
        }
        match str::from_utf8(line) {
            Ok(line) => text.push_str(line),
            Err(_) => text.push_str(&fallback(line).ok_or_else(|| {
                wrong("it is not UTF-8, but may be Latin-1 or Windows-1252; save the text as UTF-8")
            })?),
        }
    }
    Ok(text)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_encoding_and_line_end_gives_the_same_text() {
        let clean = " pä ss😀 \n\nŽofie\n";
        for (encoding, end) in
            Encoding::ALL.into_iter().flat_map(|e| ["\n", "\r\n", "\r"].map(|end| (e, end)))
        {
            let bytes = [encoding.bom(), &encoding.encode(&clean.replace('\n', end))].concat();
            assert_eq!(decode("f", &bytes).unwrap(), clean, "{encoding} {end:?}");
            assert_eq!(decode_or_latin1("f", &bytes).unwrap(), clean, "{encoding} {end:?}");
            assert_eq!(first_line("f", &bytes[..]).unwrap(), " pä ss😀 ", "{encoding} {end:?}");
        }
        assert_eq!(decode("f", "\u{feff}a\n\u{feff}b".as_bytes()).unwrap(), "a\nb");
        assert_eq!(first_line("f", &b""[..]).unwrap(), "");
        assert_eq!(first_line("f", &b"a\r\xff\0"[..]).unwrap(), "a");
    }

    #[test]
    fn a_missing_bom_is_named() {
        for encoding in Encoding::ALL.into_iter().filter(|encoding| *encoding != Encoding::Utf8) {
            let bytes = encoding.encode("hunter2 é\r\n");
            for read in [decode("f", &bytes), decode_or_latin1("f", &bytes), first_line("f", &bytes[..])] {
                let error = read.unwrap_err().to_string();
                assert!(error.starts_with(&format!("f: the text looks like {encoding} without")), "{error}");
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
        let endless = std::io::BufReader::new(std::io::repeat(b'a'));
        assert!(first_line("f", endless).unwrap_err().reason.contains("longer than"));
    }
}
