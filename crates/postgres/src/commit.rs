//! A commit on the primary does not always mean that a standby has it.

use std::io;

/// The result of a transaction that the primary has committed.
#[derive(Debug)]
pub struct Commit<T> {
    /// What its statements have returned.
    pub value: T,
    /// A server whose wait for the standbys is cancelled reports success with a warning.
    pub warning: Option<String>,
}

impl<T> Commit<T> {
    /// The value, if the commit survives a failover. Otherwise its outcome is unknown (C-40).
    pub fn replicated(self) -> io::Result<T> {
        match self.warning {
            Some(warning) => Err(io::Error::other(format!("a commit may not be replicated: {warning}"))),
            None => Ok(self.value),
        }
    }
}
