//! A value that is dropped after a time limit, even while its owner is blocked.

use std::sync::mpsc::{self, RecvTimeoutError, Sender};
use std::thread::JoinHandle;
use std::time::Duration;

pub(super) struct Expiring<T> {
    /// Dropping it wakes the thread.
    wake: Sender<()>,
    thread: Option<JoinHandle<Option<T>>>,
}

impl<T: Send + 'static> Expiring<T> {
    /// The value expires at once if no thread can be started.
    pub(super) fn new(value: T, limit: Duration) -> Expiring<T> {
        let (wake, woken) = mpsc::channel();
        let hold = move || (woken.recv_timeout(limit) != Err(RecvTimeoutError::Timeout)).then_some(value);
        Expiring { wake, thread: std::thread::Builder::new().name("ottla-hold".to_owned()).spawn(hold).ok() }
    }

    /// If this returns `None`, the value has already been dropped.
    pub(super) fn take(self) -> Option<T> {
        drop(self.wake);
        self.thread?.join().ok()?
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const LONG: Duration = Duration::from_secs(300);

    #[test]
    fn a_value_is_returned_within_its_limit() {
        assert_eq!(Expiring::new(7, LONG).take(), Some(7));
    }

    #[test]
    fn a_value_expires_without_any_call() {
        let (sender, receiver) = mpsc::channel::<()>();
        let expiring = Expiring::new(sender, Duration::from_millis(1));
        assert_eq!(receiver.recv_timeout(LONG), Err(RecvTimeoutError::Disconnected));
        assert!(expiring.take().is_none());
    }
}
