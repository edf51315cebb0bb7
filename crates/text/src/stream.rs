//! Converts input of any size to UTF-8 while it is read.

use crate::Encoding;
use std::io::{self, BufRead, Read};

/// The most input that one step converts.
const STEP_BYTES: usize = 64 << 10;

/// Removes a leading BOM, and converts UTF-16 and UTF-32 to UTF-8. Input without a BOM passes unchanged and unchecked,
/// and so do line ends.
///
/// It never waits for more input than the next character needs, so it can read a terminal or a slow pipe. Malformed
/// UTF-16 or UTF-32 is an error of kind `InvalidData` that names the line. The text before it is delivered first.
pub struct Utf8Reader<R> {
    input: R,
    encoding: Option<Encoding>,
    /// Input that is not converted yet: part of a character, or what follows a malformed one.
    pending: Vec<u8>,
    output: Vec<u8>,
    /// How many bytes of `output` the caller has consumed.
    position: usize,
    line: u64,
}

impl<R: BufRead> Utf8Reader<R> {
    /// Reads as many bytes as it takes to identify a BOM.
    ///
    /// # Errors
    /// Those of `input`.
    pub fn new(mut input: R) -> io::Result<Utf8Reader<R>> {
        let mut start = Vec::new();
        while let Some(&next) = input.fill_buf()?.first() {
            let longer = [&start[..], &[next]].concat();
            if !Encoding::ALL.iter().any(|encoding| encoding.bom().starts_with(&longer)) {
                break;
            }
            start = longer;
            input.consume(1);
        }
        let encoding = Encoding::from_bom(&start);
        let rest = start.split_off(encoding.map_or(0, |encoding| encoding.bom().len()));
        let (pending, output) = if encoding.is_some() { (rest, Vec::new()) } else { (Vec::new(), rest) };
        Ok(Utf8Reader { input, encoding, pending, output, position: 0, line: 1 })
    }

    /// The encoding that the BOM named, or None without a BOM.
    pub fn encoding(&self) -> Option<Encoding> {
        self.encoding
    }

    fn conversion(&self) -> Option<Encoding> {
        self.encoding.filter(|encoding| *encoding != Encoding::Utf8)
    }

    /// Fills `output`, which stays empty only at the end of the input.
    fn convert(&mut self, encoding: Encoding) -> io::Result<()> {
        self.output.clear();
        self.position = 0;
        loop {
            let is_valid = self.convert_pending(encoding);
            if !self.output.is_empty() {
                return Ok(());
            }
            if !is_valid {
                return Err(self.malformed(encoding, "contains an invalid character"));
            }
            let input = self.input.fill_buf()?;
            let length = input.len().min(STEP_BYTES);
            self.pending.extend_from_slice(&input[..length]);
            self.input.consume(length);
            match (length, self.pending.len()) {
                (0, 0) => return Ok(()),
                (0, _) => return Err(self.malformed(encoding, "ends in the middle of a character")),
                _ => {}
            }
        }
    }

    /// Converts the complete characters of `pending`. Returns false if it stopped at an invalid one.
    fn convert_pending(&mut self, encoding: Encoding) -> bool {
        let width = encoding.unit_bytes();
        let unit_at = |at: usize| self.pending.get(at..at + width).map(|unit| encoding.unit(unit));
        let mut at = 0;
        let is_valid = loop {
            let Some(unit) = unit_at(at) else { break true };
            let is_pair = width == 2 && (0xd800..0xdc00).contains(&unit);
            let code = match (is_pair, unit_at(at + width)) {
                (false, _) => unit,
                (true, None) => break true,
                (true, Some(low @ 0xdc00..0xe000)) => 0x10000 + ((unit - 0xd800) << 10) + (low - 0xdc00),
                (true, Some(_)) => break false,
            };
            let Some(character) = char::from_u32(code) else { break false };
            self.output.extend_from_slice(character.encode_utf8(&mut [0; 4]).as_bytes());
            self.line += u64::from(character == '\n');
            at += if is_pair { 2 * width } else { width };
        };
        self.pending.drain(..at);
        is_valid
    }

    fn malformed(&self, encoding: Encoding, fault: &str) -> io::Error {
        let line = self.line;
        let reason = format!("line {line}: the text starts as {encoding}, but {fault}; save it as UTF-8");
        io::Error::new(io::ErrorKind::InvalidData, reason)
    }
}

impl<R: BufRead> BufRead for Utf8Reader<R> {
    fn fill_buf(&mut self) -> io::Result<&[u8]> {
        if self.position == self.output.len() {
            match self.conversion() {
                Some(encoding) => self.convert(encoding)?,
                None => return self.input.fill_buf(),
            }
        }
        Ok(&self.output[self.position..])
    }

    fn consume(&mut self, amount: usize) {
        if self.position < self.output.len() {
            self.position += amount;
        } else {
            self.input.consume(amount);
        }
    }
}

impl<R: BufRead> Read for Utf8Reader<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let length = self.fill_buf()?.read(buffer)?;
        self.consume(length);
        Ok(length)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::io::BufReader;

    fn read(bytes: &[u8], step: usize) -> (Vec<u8>, io::Result<usize>) {
        let mut output = Vec::new();
        let result = Utf8Reader::new(BufReader::with_capacity(step, bytes)).unwrap().read_to_end(&mut output);
        (output, result)
    }

    #[test]
    fn the_text_does_not_depend_on_how_the_input_is_cut() {
        for text in ["", "a", "Āa\r\nŽofie 😀\n"] {
            for (encoding, step) in Encoding::ALL.into_iter().flat_map(|e| (1..8).map(move |step| (e, step)))
            {
                let (output, result) = read(&[encoding.bom(), &encoding.encode(text)].concat(), step);
                assert_eq!((result.unwrap(), &output[..]), (text.len(), text.as_bytes()), "{encoding}");
            }
        }
    }

    #[test]
    fn input_without_a_bom_is_unchanged() {
        for bytes in [&b"\xef\xbb"[..], b"\xef\xbbx", b"\0\0\xfe\0", b"\xff", b"\0\0\0\x05\xff\xfe"] {
            assert_eq!(read(bytes, 1).0, bytes);
            assert_eq!(read(bytes, 9).0, bytes);
        }
    }

    #[test]
    fn the_text_before_a_malformed_character_is_delivered() {
        for (end, fault) in
            [(&b"\0\xd8a\0"[..], "invalid"), (b"\0\xdc", "invalid"), (b"b", "ends in the middle")]
        {
            let (output, result) = read(&[b"\xff\xfea\0\n\0", end].concat(), 64);
            let error = result.unwrap_err().to_string();
            assert_eq!(output, b"a\n");
            assert!(error.starts_with("line 2: ") && error.contains(fault), "{error}");
        }
    }
}
