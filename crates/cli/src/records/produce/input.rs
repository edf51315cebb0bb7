//! Reads standard input or files on a thread of its own, and splits the bytes into one chunk for each record.

use super::encoding::Sample;
use super::json_stream::JsonStream;
use crate::failure::Failure;
use crate::output::terminal::say;
use bytes::Bytes;
use ottla_text::{Encoding, Utf8Reader};
use std::fmt::Display;
use std::fs::{self, File};
use std::io::{self, BufRead, BufReader, Read};
use std::path::PathBuf;
use std::sync::Arc;
use tokio::sync::mpsc;

/// Chunks that may wait to be sent before reading pauses.
const CHUNKS_AHEAD: usize = 10_000;
/// The default limit of a broker for a whole request. It stops input without delimiters from filling the memory.
const LARGEST_CHUNK_MIB: u64 = 100;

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

/// The input of one record.
pub(super) struct Chunk {
    pub(super) content: Bytes,
    /// The name of the file.
    pub(super) source: Arc<str>,
    /// Its number within the file, from 1; for JSON, its first line.
    pub(super) number: u64,
    /// Its size with the delimiter.
    pub(super) input_bytes: u64,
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

type ChunkSender = mpsc::Sender<Result<Chunk, Failure>>;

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

    /// Starts to read. A failure is the last item.
    pub(super) fn spawn(self) -> mpsc::Receiver<Result<Chunk, Failure>> {
        let (sender, chunks) = mpsc::channel(CHUNKS_AHEAD);
        std::thread::spawn(move || {
            if let Err(failure) = self.read_all(&sender) {
                // The command may have ended already.
                let _ = sender.blocking_send(Err(failure));
            }
        });
        chunks
    }

    fn read_all(&self, sender: &ChunkSender) -> Result<(), Failure> {
        if self.files.is_empty() {
            return self.read_one(io::stdin().lock(), "standard input".into(), sender);
        }
        self.files.iter().try_for_each(|path| {
            let file = File::open(path).map_err(|error| unreadable(path.display(), &error))?;
            self.read_one(BufReader::new(file), path.to_string_lossy().into(), sender)
        })
    }

    fn read_one(
        &self,
        mut reader: impl BufRead,
        source: Arc<str>,
        sender: &ChunkSender,
    ) -> Result<(), Failure> {
        let mut chunks =
            Chunker { source: Arc::clone(&source), split: self.split.clone(), encoding: None, sender };
        if self.is_exact {
            return chunks.send_all(reader);
        }
        let sample = Sample::take(&mut reader).map_err(|error| unreadable(&source, &error))?;
        if !matches!(&self.split, Split::At(delimiter) if delimiter.contains(&0)) {
            sample.refuse_unmarked(&source)?;
        }
        chunks.encoding = sample.marked_encoding(&source);
        if matches!(self.split, Split::Lines) && sample.has_only_returns() {
            say(format!(r"the lines of {source} end with \r alone; --exact ends records only at \n"));
            chunks.split = Split::At(Bytes::from_static(b"\r"));
        }
        // A terminal would wait for a second Ctrl-D.
        let rest = reader.take(if sample.0.is_empty() { 0 } else { u64::MAX });
        let reader = sample.0.as_slice().chain(rest);
        match chunks.encoding {
            Some(_) => chunks.send_all(Utf8Reader::new(reader).map_err(|error| unreadable(&source, &error))?),
            None => chunks.send_all(reader),
        }
    }
}

/// Splits one file.
struct Chunker<'a> {
    source: Arc<str>,
    split: Split,
    /// The encoding that its byte order mark named.
    encoding: Option<Encoding>,
    sender: &'a ChunkSender,
}

impl Chunker<'_> {
    fn send_all(&self, mut reader: impl BufRead) -> Result<(), Failure> {
        let source = &self.source;
        let mut json = match &self.split {
            Split::Json(delimiter) => Some(JsonStream::new(delimiter)),
            _ => None,
        };
        for number in 1.. {
            let mut content = Vec::new();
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
            let chunk = self.chunk(content, number, (LARGEST_CHUNK_MIB << 20) - limited.limit());
            if self.sender.blocking_send(Ok(chunk)).is_err() || (delimiter_bytes == 0 && json.is_none()) {
                break;
            }
        }
        Ok(())
    }

    fn chunk(&self, content: Vec<u8>, number: u64, read_bytes: u64) -> Chunk {
        let mut content = Bytes::from(content);
        // Concatenated files have a byte order mark each.
        if self.encoding.is_some() && content.starts_with(Encoding::Utf8.bom()) {
            content = content.slice(Encoding::Utf8.bom().len()..);
        }
        // This is exact for ASCII, and serves only to show progress.
        let input_bytes = match self.encoding {
            None | Some(Encoding::Utf8) => read_bytes,
            Some(Encoding::Utf16Le | Encoding::Utf16Be) => 2 * read_bytes,
            Some(Encoding::Utf32Le | Encoding::Utf32Be) => 4 * read_bytes,
        };
        Chunk { content, source: Arc::clone(&self.source), number, input_bytes }
    }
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
