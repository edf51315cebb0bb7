//! Decides from the first bytes of an input whether it is text that must be converted.

use crate::failure::Failure;
use crate::output::terminal::say;
use ottla_text::{Encoding, Utf8Reader};
use std::io::{self, BufRead, Read};

/// A pipe may deliver a byte order mark alone. This many bytes include a character after it.
const SHORTEST_SAMPLE_BYTES: usize = 8;

/// The first bytes of an input: what one read gives, so that a terminal or a slow pipe is not held up.
pub(super) struct Sample(pub(super) Vec<u8>);

impl Sample {
    pub(super) fn take(reader: &mut impl BufRead) -> io::Result<Sample> {
        let mut bytes = Vec::new();
        loop {
            let more = reader.fill_buf()?;
            let length = more.len();
            bytes.extend_from_slice(more);
            reader.consume(length);
            let may_be_wide = matches!(bytes[..], [0xff] | [0xfe] | [0xff, 0xfe, ..] | [0xfe, 0xff, ..]);
            let is_in_bom = Encoding::Utf8.bom().starts_with(&bytes);
            if length == 0 || bytes.len() >= SHORTEST_SAMPLE_BYTES || !(may_be_wide || is_in_bom) {
                return Ok(Sample(bytes));
            }
        }
    }

    /// The encoding that a byte order mark names, if text follows it. Binary data may begin with the same bytes.
    pub(super) fn marked_encoding(&self, source: &str) -> Option<Encoding> {
        let encoding = Encoding::from_bom(&self.0)?;
        let text = self.converted();
        let is_text = match encoding {
            Encoding::Utf8 => !text.contains(&0),
            _ => self.is_wide_text(encoding, &String::from_utf8_lossy(&text)),
        };
        if !is_text {
            say(format!("{source} starts like {encoding} but is not text; its bytes are not converted"));
        } else if encoding != Encoding::Utf8 {
            say(format!(
                "{source} is {encoding} and is sent as UTF-8; use --exact to keep the original bytes"
            ));
        }
        is_text.then_some(encoding)
    }

    /// Most pairs of random bytes are characters of UTF-16, but few are ASCII, as a line end is.
    fn is_wide_text(&self, encoding: Encoding, text: &str) -> bool {
        let converted_bytes = match encoding {
            Encoding::Utf16Le | Encoding::Utf16Be => 2 * (1 + text.encode_utf16().count()),
            _ => 4 * (1 + text.chars().count()),
        };
        // The sample may end inside a character.
        let is_valid = self.0.len() - converted_bytes < 4;
        let has_ascii = text.chars().any(|c| c.is_ascii()) || self.0 == encoding.bom();
        is_valid && has_ascii && !text.contains('\0')
    }

    /// Fails for UTF-16 and UTF-32 without a byte order mark, which may also be binary numbers.
    pub(super) fn refuse_unmarked(&self, source: &str) -> Result<(), Failure> {
        let is_unmarked = self.0.len() >= SHORTEST_SAMPLE_BYTES && Encoding::from_bom(&self.0).is_none();
        let Some(encoding) = Encoding::without_bom(&self.0).filter(|_| is_unmarked) else { return Ok(()) };
        Err(Failure::new(format!("{source} looks like {encoding} without a byte order mark"))
            .remedy(format!("Convert it with iconv -f {encoding} -t UTF-8; if it is not text, add --exact.")))
    }

    /// Whether this is text whose lines end with `\r` alone. A final `\r` may be the start of `\r\n`.
    pub(super) fn has_only_returns(&self) -> bool {
        let text = self.converted();
        let is_text = |byte: &u8| *byte >= b' ' || matches!(byte, b'\r' | b'\t');
        text.iter().all(is_text) && text.split_last().is_some_and(|(_, before)| before.contains(&b'\r'))
    }

    /// As UTF-8, up to the first malformed character.
    fn converted(&self) -> Vec<u8> {
        let mut text = Vec::new();
        let _ = Utf8Reader::new(&self.0[..]).and_then(|mut reader| reader.read_to_end(&mut text));
        text
    }
}
