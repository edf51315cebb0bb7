//! Why a job of rewriting fails.

use ottla_store::RunError;
use std::io;
use std::panic::{AssertUnwindSafe, catch_unwind};

/// Why a job failed.
#[derive(Debug, thiserror::Error)]
pub(in crate::host) enum JobError {
    /// The broker stops.
    #[error("the broker is shutting down")]
    Stopped,
    /// The job has a bug.
    #[error("it panicked: {0}; please report this as a bug")]
    Panicked(String),
    /// The system gives no thread.
    #[error("cannot start a thread for it: {0}")]
    Thread(io::Error),
    /// The log cannot be read.
    #[error("the log cannot be read: {0}")]
    Log(#[from] io::Error),
    /// A batch in the log is not the one that was appended.
    #[error("the log at position {position} is damaged: {what}")]
    Damaged {
        /// Where the batch lies.
        position: u64,
        /// What was found.
        what: String,
    },
    /// The system gives no random bytes.
    #[error("cannot generate a secret for hashing keys: {0}")]
    Secret(String),
    /// A run cannot be read or written.
    #[error(transparent)]
    Run(#[from] RunError),
}

/// Turns a panic into an error. A job shares no state that a panic could leave half changed.
pub(super) fn catching_panics<T>(work: impl FnOnce() -> Result<T, JobError>) -> Result<T, JobError> {
    catch_unwind(AssertUnwindSafe(work)).unwrap_or_else(|panic| {
        let text =
            panic.downcast_ref::<String>().map(String::as_str).or(panic.downcast_ref::<&str>().copied());
        Err(JobError::Panicked(text.unwrap_or("no message").to_owned()))
    })
}

/// Whether reading the same place again would fail again: its bytes are wrong or unreadable, or its file is missing.
pub(super) fn is_damage(error: &RunError) -> bool {
    match error {
        RunError::Damaged { .. } => true,
        RunError::Medium { source, .. } => {
            source.kind() == io::ErrorKind::NotFound
                || rustix::io::Errno::from_io_error(source) == Some(rustix::io::Errno::IO)
        }
        RunError::Freed { .. } | RunError::InvalidInput { .. } => false,
    }
}
