//! Makes a failed sync of an open file permanent.
//!
//! Linux reports a writeback error once for each open file, to whichever sync looks first, and marks the lost pages as
//! clean. Every other sync of that open file succeeds, although the bytes never reached the device.

use ottla_sync::Mutex;
use std::io;

/// The outcome of all syncs of one open file.
#[derive(Debug, Default)]
pub(super) struct SyncVerdict {
    failure: Mutex<Option<io::Error>>,
}

impl SyncVerdict {
    /// Runs `sync`, unless an earlier one has failed. Syncs take turns, so that none can succeed while another one
    /// holds the error.
    pub(super) fn run(&self, sync: impl FnOnce() -> io::Result<()>) -> io::Result<()> {
        let mut failure = self.failure.lock();
        if failure.is_none() {
            *failure = sync().err();
        }
        failure.as_ref().map_or(Ok(()), |error| Err(io::Error::new(error.kind(), error.to_string())))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::sync::mpsc::channel;

    #[test]
    fn an_error_that_is_reported_once_fails_the_syncs_of_both_threads_and_all_later_ones() {
        let verdict = SyncVerdict::default();
        verdict.run(|| Ok(())).unwrap();
        let (has_taken_error, error_is_taken) = channel();
        let kinds = std::thread::scope(|scope| {
            let first = scope.spawn(|| {
                verdict.run(|| {
                    has_taken_error.send(()).unwrap();
                    Err(io::ErrorKind::StorageFull.into())
                })
            });
            error_is_taken.recv().unwrap();
            let second = verdict.run(|| Ok(()));
            [first.join().unwrap(), second, verdict.run(|| Ok(()))].map(|sync| sync.unwrap_err().kind())
        });
        assert_eq!(kinds, [io::ErrorKind::StorageFull; 3]);
    }
}
