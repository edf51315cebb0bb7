//! Reads standard input or files on a thread of its own, and splits the bytes into one chunk for each record.

use super::chunk_queue::{self, Chunk, ChunkReceiver, ChunkSender};
use super::json_stream::JsonStream;
use crate::failure::Failure;
use crate::output::terminal::say;
use bytes::{Bytes, BytesMut};
use ottla_text::Utf8Reader;
use std::fmt::Display;
use std::fs::{self, File};
use std::io::{self, BufRead, BufReader, Read};
use std::mem;
use std::path::PathBuf;

const READ_BYTES: usize = 64 << 10;
/// A larger record would leave too much of a shared block unused.
const LARGEST_SHARING_BYTES: usize = READ_BYTES / 8;
/// The default limit of a broker for a whole request. It stops input without delimiters from filling the memory.
pub(super) const LARGEST_CHUNK_MIB: u64 = 100;
const BOM: &[u8] = "\u{feff}".as_bytes();

/// Where a record ends.
#[derive(Clone)]
pub(super) enum Split {
    /// At `\n` or `\r\n`.
    Lines,
    At(Bytes),
    /// At the end of the file.
    Never,
    /// After each JSON object. These bytes may stand between objects.
    Json(Bytes),
}

pub(super) struct Input {
    /// Empty for standard input.
    files: Vec<PathBuf>,
    pub(super) split: Split,
    /// Text is not converted.
    is_exact: bool,
    /// None for a pipe or a terminal.
    pub(super) total_bytes: Option<u64>,
}

impl Input {
    /// Fails if a file is missing, before anything is sent.
    pub(super) fn new(files: &[PathBuf], split: Split, is_exact: bool) -> Result<Input, Failure> {
        let size = |file: fs::Metadata| file.is_file().then_some(file.len());
        let sizes = files
            .iter()
            .map(|path| fs::metadata(path).map(size).map_err(|error| unreadable(path.display(), &error)));
        let total_bytes = match files {
            [] => fs::metadata("/dev/stdin").ok().and_then(size),
            _ => sizes.collect::<Result<Vec<_>, _>>()?.into_iter().sum(),
        };
        Ok(Input { files: files.to_vec(), split, is_exact, total_bytes })
    }

    /// Starts to read.
    pub(super) fn spawn(self) -> ChunkReceiver {
        let (sender, receiver) = chunk_queue::open();
        std::thread::spawn(move || {
            let result = self.read_all(&sender);
            sender.finish(result);
        });
        receiver
    }

    fn read_all(&self, sender: &ChunkSender) -> Result<(), Failure> {
        if self.files.is_empty() {
            return self.read_one(io::stdin().lock(), "standard input", sender);
        }
        self.files.iter().try_for_each(|path| {
            let file = File::open(path).map_err(|error| unreadable(path.display(), &error))?;
            // Every chunk has the name, and counting its references between threads would be slow.
            self.read_one(file, path.display().to_string().leak(), sender)
        })
    }

    fn read_one(&self, reader: impl Read, source: &'static str, sender: &ChunkSender) -> Result<(), Failure> {
        let reader = BufReader::with_capacity(READ_BYTES, sender.flushing_before(reader));
        let chunker = |reading| Chunker { source, split: &self.split, reading, sender };
        if self.is_exact {
            return chunker(Reading::Exact).send_all(reader);
        }
        let reader = Utf8Reader::new(reader).map_err(|error| unreadable(source, &error))?;
        let reading = match reader.converts() {
            Some(encoding) => {
                say(format!(
                    "{source} is {encoding} and is sent as UTF-8; use --exact to keep the original bytes"
                ));
                Reading::Converted
            }
            None if reader.has_bom() => Reading::Marked,
            None => Reading::Unmarked,
        };
        chunker(reading).send_all(reader.text)
    }
}

/// How the bytes of a file are taken.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Reading {
    Exact,
    /// As text without a byte order mark.
    Unmarked,
    /// As UTF-8 with one.
    Marked,
    /// As UTF-16.
    Converted,
}

/// Splits one file.
struct Chunker<'a> {
    source: &'static str,
    split: &'a Split,
    reading: Reading,
    sender: &'a ChunkSender,
}

impl Chunker<'_> {
    fn send_all(&self, mut reader: impl BufRead) -> Result<(), Failure> {
        let source = self.source;
        let mut json = match self.split {
            Split::Json(delimiter) => Some(JsonStream::new(delimiter)),
            _ => None,
        };
        let (mut content, mut block) = (Vec::new(), BytesMut::new());
        for number in 1.. {
            let mut limited = reader.by_ref().take(LARGEST_CHUNK_MIB << 20);
            let delimiter_bytes = match &mut json {
                Some(json) => json.read(&mut limited, &mut content).map(|()| 0),
                None => self.split.read(&mut limited, &mut content),
            };
            if limited.limit() == 0 {
                return Err(Failure::new(format!(
                    "{source}: record {number} reaches the limit of {LARGEST_CHUNK_MIB} MiB"
                ))
                .remedy("Split it, or check --delimiter."));
            }
            let delimiter_bytes = delimiter_bytes.map_err(|error| match error.kind() {
                io::ErrorKind::InvalidData => Failure::new(format!("{source}, {error}")),
                _ => unreadable(source, &error),
            })?;
            if content.is_empty() && !matches!(self.split, Split::Never) {
                break;
            }
            content.truncate(content.len() - delimiter_bytes);
            let number = json.as_ref().map_or(number, |json| json.line);
            if let Some(why) = self.why_not_text(&content, number == 1 && delimiter_bytes == 0) {
                return Err(Failure::new(format!("{source}: record {number} {why}")).remedy(
                    "Save the text as UTF-8 with \\n after each line; if it is not text, add --exact.",
                ));
            }
            let read_bytes = (LARGEST_CHUNK_MIB << 20) - limited.limit();
            self.sender.push(self.chunk(take_content(&mut content, &mut block), number, read_bytes));
            if delimiter_bytes == 0 && json.is_none() {
                break;
            }
        }
        Ok(())
    }

    /// Finds input that would be sent as other records than its author sees in it.
    fn why_not_text(&self, content: &[u8], is_whole_input: bool) -> Option<&'static str> {
        let is_replaced = || String::from_utf8_lossy(content).contains(char::REPLACEMENT_CHARACTER);
        match self.reading {
            Reading::Exact => None,
            _ if content.contains(&0) => {
                Some("has a zero byte, so it is binary, or UTF-32, or UTF-16 without a byte order mark")
            }
            _ if is_whole_input && matches!(self.split, Split::Lines) && content.contains(&b'\r') => {
                Some(r"has lines that end with \r alone")
            }
            Reading::Converted if is_replaced() => Some("is not valid UTF-16"),
            _ => None,
        }
    }

    fn chunk(&self, mut content: Bytes, number: u64, read_bytes: u64) -> Chunk {
        // Concatenated files have a byte order mark each.
        if matches!(self.reading, Reading::Marked | Reading::Converted) && content.starts_with(BOM) {
            content = content.slice(BOM.len()..);
        }
        // This is exact for ASCII, and serves only to show progress.
        let input_bytes = if self.reading == Reading::Converted { 2 * read_bytes } else { read_bytes };
        Chunk { content, source: self.source, number, input_bytes }
    }
}

/// Empties `content`. Small records share a block, because an allocation costs as much as sending one of them.
fn take_content(content: &mut Vec<u8>, block: &mut BytesMut) -> Bytes {
    if content.len() > LARGEST_SHARING_BYTES {
        return mem::take(content).into();
    }
    if block.capacity() < content.len() {
        *block = BytesMut::with_capacity(READ_BYTES);
    }
    block.extend_from_slice(content);
    content.clear();
    block.split().freeze()
}

impl Split {
    /// Reads through the next delimiter and returns its length, or 0 at the end of the input.
    fn read(&self, reader: &mut impl BufRead, content: &mut Vec<u8>) -> io::Result<usize> {
        let delimiter: &[u8] = match self {
            Split::Lines => b"\n",
            Split::At(delimiter) => delimiter,
            Split::Never | Split::Json(_) => b"",
        };
        let Some(last) = delimiter.last() else { return reader.read_to_end(content).map(|_| 0) };
        while !content.ends_with(delimiter) {
            if reader.read_until(*last, content)? == 0 {
                return Ok(0);
            }
        }
        Ok(if matches!(self, Split::Lines) && content.ends_with(b"\r\n") { 2 } else { delimiter.len() })
    }
}

pub(super) fn unreadable(name: impl Display, error: &io::Error) -> Failure {
    Failure::new(format!("cannot read {name}: {error}"))
}
