//! Splits JSON input into objects. They may be on a line each, span lines, or be the elements of arrays.

use serde::Deserialize;
use serde::de::IgnoredAny;
use std::io::{self, BufRead, Read};

/// The position between two objects.
pub(super) struct JsonStream {
    /// The line on which the last object began, from 1.
    pub(super) line: u64,
    /// The line ends within that object.
    inner_lines: u64,
    is_in_array: bool,
    /// The bytes of `--delimiter`, which may stand between objects.
    delimiter: Vec<u8>,
}

/// Keeps the bytes that the parser reads.
struct Recorder<'a, R> {
    reader: R,
    bytes: &'a mut Vec<u8>,
}

impl JsonStream {
    pub(super) fn new(delimiter: &[u8]) -> JsonStream {
        JsonStream { line: 1, inner_lines: 0, is_in_array: false, delimiter: delimiter.to_vec() }
    }

    /// Reads the next object into `object`, which stays empty at the end of the input. It reads no byte after the
    /// object, so a slow pipe is not held up. Malformed input is an error of kind `InvalidData` that names the line.
    pub(super) fn read(&mut self, reader: &mut impl BufRead, object: &mut Vec<u8>) -> io::Result<()> {
        self.line += std::mem::take(&mut self.inner_lines);
        if !self.skip_to_object(reader)? {
            return Ok(());
        }
        let mut parser = serde_json::Deserializer::from_reader(Recorder { reader, bytes: object });
        match IgnoredAny::deserialize(&mut parser) {
            Ok(_) => self.inner_lines = object.iter().filter(|byte| **byte == b'\n').count() as u64,
            Err(error) if error.is_io() => return Err(error.into()),
            Err(error) => {
                // The parser counts lines from the start of the object.
                let text = error.to_string();
                let cause = text.split(" at line ").next().unwrap_or_default();
                let place = match error.line() as u64 {
                    _ if error.is_eof() => String::new(),
                    0 | 1 => format!(" at byte {} of the object", error.column()),
                    line => format!(" on line {}", self.line + line - 1),
                };
                return Err(self.malformed(&format!("the object is not valid JSON: {cause}{place}")));
            }
        }
        Ok(())
    }

    /// False at the end of the input.
    fn skip_to_object(&mut self, reader: &mut impl BufRead) -> io::Result<bool> {
        loop {
            match reader.fill_buf()?.first() {
                None if self.is_in_array => return Err(self.malformed("the input ends inside an array")),
                None => return Ok(false),
                Some(b'{') => return Ok(true),
                Some(b'\n') => self.line += 1,
                Some(b'[') if !self.is_in_array => self.is_in_array = true,
                Some(b']') if self.is_in_array => self.is_in_array = false,
                // Concatenated files have a byte order mark each.
                Some(b' ' | b'\t' | b'\r' | b',' | 0xef | 0xbb | 0xbf) => {}
                Some(byte) if self.delimiter.contains(byte) => {}
                Some(_) => {
                    return Err(self.malformed("expected a JSON object, which starts with {"));
                }
            }
            reader.consume(1);
        }
    }

    fn malformed(&self, cause: &str) -> io::Error {
        io::Error::new(io::ErrorKind::InvalidData, format!("line {}: {cause}", self.line))
    }
}

impl<R: Read> Read for Recorder<'_, R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let length = self.reader.read(buffer)?;
        self.bytes.extend_from_slice(&buffer[..length]);
        Ok(length)
    }
}
