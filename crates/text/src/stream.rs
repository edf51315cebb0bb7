//! Converts input of any size to UTF-8 while it is read.

use encoding_rs::{Encoding, UTF_8};
use encoding_rs_io::DecodeReaderBytesBuilder;
use std::io::{self, BufRead, BufReader};

/// Removes a leading BOM, and converts UTF-16 to UTF-8, with U+FFFD for what is malformed. Input without a BOM passes
/// unchanged and unchecked, and so do line ends.
pub struct Utf8Reader<'a> {
    /// The converted input.
    pub text: Box<dyn BufRead + 'a>,
    encoding: Option<&'static Encoding>,
}

impl<'a> Utf8Reader<'a> {
    /// Waits for the first bytes of `input`.
    ///
    /// # Errors
    /// Those of `input`.
    pub fn new(mut input: impl BufRead + 'a) -> io::Result<Utf8Reader<'a>> {
        let start = input.fill_buf()?;
        let encoding = Encoding::for_bom(start).map(|(encoding, _)| encoding);
        // After an empty input, a terminal would wait for a second Ctrl-D.
        let limit = if start.is_empty() { 0 } else { u64::MAX };
        let input = input.take(limit);
        // The decoder waits for three bytes, which is more than a line from a terminal may have.
        let text: Box<dyn BufRead> = match encoding {
            Some(_) => Box::new(BufReader::new(
                DecodeReaderBytesBuilder::new().utf8_passthru(true).strip_bom(true).build(input),
            )),
            None => Box::new(input),
        };
        Ok(Utf8Reader { text, encoding })
    }

    /// Whether the input began with a BOM.
    pub fn has_bom(&self) -> bool {
        self.encoding.is_some()
    }

    /// The name of the encoding that is converted; none for UTF-8, and for input without a BOM.
    pub fn converts(&self) -> Option<&'static str> {
        self.encoding.filter(|encoding| *encoding != UTF_8).map(Encoding::name)
    }
}
