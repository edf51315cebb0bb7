//! Reads standard input or files on a thread of its own, and splits the bytes into one chunk for each record.

use crate::cli::failure::Failure;
use bytes::Bytes;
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
pub(super) enum Split {
    /// At `\n` or `\r\n`.
    Lines,
    At(Bytes),
    /// At the end of the file.
    Never,
}

/// The input of one record.
pub(super) struct Chunk {
    pub(super) content: Bytes,
    /// The name of the file.
    pub(super) source: Arc<str>,
    /// Its number within the file, from 1.
    pub(super) number: u64,
    /// Its size with the delimiter.
    pub(super) input_bytes: u64,
}

pub(super) struct Input {
    /// Empty for standard input.
    files: Vec<PathBuf>,
    split: Split,
    /// None for a pipe or a terminal.
    pub(super) total_bytes: Option<u64>,
}

type ChunkSender = mpsc::Sender<Result<Chunk, Failure>>;

impl Input {
    /// Fails if a file is missing, before anything is sent.
    pub(super) fn new(files: &[PathBuf], split: Split) -> Result<Input, Failure> {
        let size = |file: fs::Metadata| file.is_file().then_some(file.len());
        let sizes = files
            .iter()
            .map(|path| fs::metadata(path).map(size).map_err(|error| unreadable(path.display(), &error)));
        let total_bytes = match files {
            [] => fs::metadata("/dev/stdin").ok().and_then(size),
            _ => sizes.collect::<Result<Vec<_>, _>>()?.into_iter().sum(),
        };
        Ok(Input { files: files.to_vec(), split, total_bytes })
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
        for number in 1.. {
            let mut content = Vec::new();
            let mut limited = reader.by_ref().take(LARGEST_CHUNK_MIB << 20);
            let delimiter_bytes =
                self.split.read(&mut limited, &mut content).map_err(|error| unreadable(&source, &error))?;
            if limited.limit() == 0 {
                return Err(Failure::new(format!(
                    "{source}: record {number} reaches the limit of {LARGEST_CHUNK_MIB} MiB"
                ))
                .remedy("Split it, or check --delimiter."));
            }
            if content.is_empty() && !matches!(self.split, Split::Never) {
                break;
            }
            let input_bytes = content.len() as u64;
            content.truncate(content.len() - delimiter_bytes);
            let chunk = Chunk { content: content.into(), source: Arc::clone(&source), number, input_bytes };
            if sender.blocking_send(Ok(chunk)).is_err() || delimiter_bytes == 0 {
                break;
            }
        }
        Ok(())
    }
}

impl Split {
    /// Reads through the next delimiter and returns its length, or 0 at the end of the input.
    fn read(&self, reader: &mut impl BufRead, content: &mut Vec<u8>) -> io::Result<usize> {
        let delimiter: &[u8] = match self {
            Split::Lines => b"\n",
            Split::At(delimiter) => delimiter,
            Split::Never => b"",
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
