//! Objects whose first writer decides their content.

use bytes::Bytes;
use ottla_bucket::{Client, Creation};
use std::io;

/// Returns the bytes that the key has afterwards.
pub(crate) fn create_or_read(client: &Client, key: &str, bytes: &Bytes) -> io::Result<Bytes> {
    client.retry(|bucket| match bucket.create(key, bytes)? {
        Creation::Created => Ok(bytes.clone()),
        Creation::Exists => bucket
            .get(key, None)?
            .ok_or_else(|| io::Error::other(format!("the object `{key}` cannot be created"))),
    })
}
