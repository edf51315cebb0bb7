//! Copies snapshots and runs to a folder. From a bucket, several ranges are downloaded at once, across the ends of
//! files, and the next ones while these are written.

use crate::blob::{Blob, BlobStore, BlobWriter, Existing, FileBlobs};
use crate::error::OpenError;
use crate::medium::Medium;
use bytes::Bytes;
use ottla_bucket::Client;
use ottla_types::debug_check_eq;
use std::io;
use std::ops::Range;
use std::sync::{Arc, mpsc};

const PIECE_BYTES: u64 = 4 << 20;
/// The pieces that are downloaded at once. As many are written meanwhile.
const PIECES_IN_FLIGHT: usize = 16;

pub(crate) struct BlobCopy<'a> {
    pub(crate) source: &'a dyn BlobStore,
    /// Set if the source is a bucket.
    pub(crate) client: Option<&'a Client>,
    pub(crate) target: &'a Arc<dyn Medium>,
    /// Receives the bytes of each piece that is written.
    pub(crate) progress: &'a dyn Fn(u64),
}

struct Piece<'a> {
    name: &'a str,
    blob: Arc<dyn Blob>,
    range: Range<u64>,
    is_last: bool,
}

/// Consecutive pieces with their bytes. An error keeps its name.
type Window<'a> = Vec<(Piece<'a>, io::Result<Bytes>)>;

impl BlobCopy<'_> {
    pub(crate) fn copy(&self, names: &[String]) -> Result<(), OpenError> {
        let Some(client) = self.client.filter(|client| client.parallelism > 1) else {
            return self.write(windows(self.source, None, names));
        };
        let source = self.source;
        std::thread::scope(|scope| {
            let (sender, downloaded) = mpsc::sync_channel(0);
            // Sending fails, and ends the thread, when the writer has given up.
            let download =
                move || windows(source, Some(client), names).all(|window| sender.send(window).is_ok());
            let thread = std::thread::Builder::new().spawn_scoped(scope, download);
            thread.map_err(OpenError::medium("the bucket", "starting a thread to read"))?;
            self.write(downloaded.into_iter())
        })
    }

    fn write<'a>(
        &self,
        windows: impl Iterator<Item = Result<Window<'a>, OpenError>>,
    ) -> Result<(), OpenError> {
        let mut unfinished = None;
        for window in windows {
            for (piece, bytes) in window? {
                let written = bytes.and_then(|bytes| self.append(unfinished.take(), &piece, &bytes));
                unfinished = written.map_err(OpenError::medium(piece.name, "copying"))?;
            }
        }
        Ok(())
    }

    /// Returns the file unless this piece has completed it.
    fn append(
        &self,
        file: Option<Box<dyn BlobWriter>>,
        piece: &Piece<'_>,
        bytes: &[u8],
    ) -> io::Result<Option<Box<dyn BlobWriter>>> {
        debug_check_eq!(file.is_none(), piece.range.start == 0);
        if bytes.len() as u64 != piece.range.end - piece.range.start {
            return Err(io::ErrorKind::UnexpectedEof.into());
        }
        let mut file = match file {
            Some(file) => file,
            None => FileBlobs::new(Arc::clone(self.target)).create(piece.name)?,
        };
        file.append(bytes)?;
        (self.progress)(bytes.len() as u64);
        if !piece.is_last {
            return Ok(Some(file));
        }
        file.seal()?;
        file.publish(Existing::Keep).map(|()| None)
    }
}

/// Reads all blobs in order. Each is opened only when its turn comes, because a folder may have thousands.
fn windows<'a>(
    source: &'a dyn BlobStore,
    client: Option<&'a Client>,
    names: &'a [String],
) -> impl Iterator<Item = Result<Window<'a>, OpenError>> {
    let mut pieces = names.iter().flat_map(move |name| match pieces_of(source, name) {
        Ok(pieces) => pieces.into_iter().map(Ok).collect(),
        Err(error) => vec![Err(OpenError::medium(name, "copying")(error))],
    });
    std::iter::from_fn(move || {
        let count = if client.is_some() { PIECES_IN_FLIGHT } else { 1 };
        match pieces.by_ref().take(count).collect::<Result<Vec<_>, _>>() {
            Ok(pieces) if pieces.is_empty() => None,
            pieces => Some(pieces.and_then(|pieces| read(client, pieces))),
        }
    })
}

/// An empty blob has one empty piece.
fn pieces_of<'a>(source: &dyn BlobStore, name: &'a str) -> io::Result<Vec<Piece<'a>>> {
    let blob = source.open(name)?;
    let size = blob.size()?;
    let piece = |start| {
        let end = size.min(start + PIECE_BYTES);
        Piece { name, blob: Arc::clone(&blob), range: start..end, is_last: end == size }
    };
    Ok((0..size.max(1)).step_by(PIECE_BYTES as usize).map(piece).collect())
}

fn read<'a>(client: Option<&Client>, pieces: Vec<Piece<'a>>) -> Result<Window<'a>, OpenError> {
    let read = |piece: &Piece<'_>| piece.blob.read_range(piece.range.clone());
    let contents = match client {
        Some(client) => client.in_parallel(&pieces, |piece| io::Result::Ok(read(piece)))?,
        None => pieces.iter().map(read).collect(),
    };
    Ok(pieces.into_iter().zip(contents).collect())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::MemoryMedium;
    use crate::names::run_name;
    use crate::remote::BucketBlobs;
    use ottla_bucket::MemoryBucket;
    use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
    use std::time::{Duration, Instant};

    /// Five pieces, of which two are full.
    const SIZES: [u64; 4] = [PIECE_BYTES + 4097, 1, PIECE_BYTES, 70_000];

    fn content(number: u64) -> Bytes {
        (0..SIZES[number as usize]).map(|index| (index % 251 + number) as u8).collect()
    }

    fn key(number: u64) -> String {
        format!("run/{number:020}")
    }

    fn copy(bucket: &MemoryBucket, after_listing: impl FnOnce()) -> Result<FileBlobs, OpenError> {
        bucket.with_objects(|objects| objects.extend((0..4).map(|number| (key(number), content(number)))));
        let client = Client { parallelism: 32, ..bucket.client() };
        let source = BucketBlobs::load(&client, None).unwrap();
        after_listing();
        let target: Arc<dyn Medium> = Arc::new(MemoryMedium::new());
        let copy = BlobCopy { source: &source, client: Some(&client), target: &target, progress: &|_| {} };
        copy.copy(&[0, 1, 2, 3].map(run_name)).map(|()| FileBlobs::new(target))
    }

    #[test]
    fn the_pieces_of_several_runs_are_downloaded_at_once_and_written_in_order() {
        let arrived = AtomicU64::new(0);
        let deadline = Instant::now() + Duration::from_secs(60);
        let bucket = MemoryBucket::new(1).connect(move |key| {
            if key.starts_with("run/0") {
                arrived.fetch_add(1, Relaxed);
                while arrived.load(Relaxed) < 5 {
                    assert!(Instant::now() < deadline, "the requests are sent one after another");
                    std::thread::sleep(Duration::from_millis(1));
                }
            }
        });
        let copied = copy(&bucket, || bucket.set_faults(200)).unwrap();
        for number in 0..4 {
            let blob = copied.open(&run_name(number)).unwrap();
            assert!(blob.read_range(0..blob.size().unwrap()).unwrap() == content(number));
        }
    }

    #[test]
    fn a_run_that_was_deleted_meanwhile_is_named() {
        let bucket = MemoryBucket::new(1);
        let delete = || drop(bucket.with_objects(|objects| objects.remove(&key(2))));
        let error = copy(&bucket, delete).err().unwrap().to_string();
        assert!(error.contains(&run_name(2)), "{error}");
    }
}
