//! Notes in the bucket of how far a log with a WAL has been durable. They tell a node that has just started that the
//! WAL has lost its end (C-41).

use super::bundles::bundled_end;
use bytes::Bytes;
use ottla_bucket::Client;
use ottla_disk_format::slots::REACHED_FOLDER;
use std::io;

/// The highest position that a note or a bundle shows. It is at least `known`, which keeps the listing short.
pub(crate) fn read_reached(client: &Client, known: u64) -> io::Result<u64> {
    if !client.bucket.has_wal() {
        return Ok(known);
    }
    let notes = client.list(REACHED_FOLDER, "")?;
    let noted = notes.iter().filter_map(|note| note.key.strip_prefix(REACHED_FOLDER)?.parse().ok());
    bundled_end(client, noted.fold(known, u64::max))
}

/// Notes a position, and deletes the lower ones. A failure is only logged.
pub(crate) fn note_reached(client: &Client, position: u64) {
    let key = format!("{REACHED_FOLDER}{position:020}");
    let noted = client.retry(|bucket| {
        let notes = || bucket.list(REACHED_FOLDER, "");
        // A node on an old copy of the WAL leaves no trace.
        if notes()?.iter().any(|note| note.key >= key) {
            return Ok(());
        }
        bucket.create(&key, &Bytes::new())?;
        let (lower, others): (Vec<_>, Vec<_>) =
            notes()?.into_iter().map(|note| note.key).partition(|other| *other < key);
        if others.is_empty() {
            return Err(io::Error::other("the store refuses to create a key that does not exist yet"));
        }
        if lower.is_empty() { Ok(()) } else { bucket.delete(&lower) }
    });
    if let Err(error) = noted {
        tracing::warn!(%error, position, "the end of the log was not recorded in the bucket");
    }
}
