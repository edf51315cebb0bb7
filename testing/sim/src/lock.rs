//! Locks that a panic of another task does not poison.

use std::sync::{Mutex, MutexGuard, PoisonError};

pub(crate) fn hold<T>(shared: &Mutex<T>) -> MutexGuard<'_, T> {
    shared.lock().unwrap_or_else(PoisonError::into_inner)
}
