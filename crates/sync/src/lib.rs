//! The locks of the standard library, without poisoning. It must not know what a lock protects.
//!
//! A panic in one request ends that request only. If it poisoned a lock, every later request that needs the lock would
//! fail too. So these locks hand out the value as the panicking thread left it. Code that must notice such a panic, as
//! the lock of the state machine does, uses [`std::sync::Mutex`].
#![forbid(unsafe_code)]

pub use std::sync::{MutexGuard, RwLockReadGuard, RwLockWriteGuard, WaitTimeoutResult};

use std::fmt;
use std::sync::{self, LockResult, PoisonError, TryLockError};
use std::time::Duration;

#[inline]
fn ignore_poison<T>(result: LockResult<T>) -> T {
    result.unwrap_or_else(PoisonError::into_inner)
}

/// A [`std::sync::Mutex`] that stays usable after a panic.
#[derive(Default)]
pub struct Mutex<T>(sync::Mutex<T>);

impl<T> Mutex<T> {
    /// An unlocked mutex.
    pub const fn new(value: T) -> Mutex<T> {
        Mutex(sync::Mutex::new(value))
    }

    /// Blocks until this thread has the lock.
    #[inline]
    pub fn lock(&self) -> MutexGuard<'_, T> {
        ignore_poison(self.0.lock())
    }

    /// Takes the lock, or returns `None` if it is held.
    #[inline]
    pub fn try_lock(&self) -> Option<MutexGuard<'_, T>> {
        match self.0.try_lock() {
            Ok(guard) => Some(guard),
            Err(TryLockError::Poisoned(poisoned)) => Some(poisoned.into_inner()),
            Err(TryLockError::WouldBlock) => None,
        }
    }
}

impl<T: fmt::Debug> fmt::Debug for Mutex<T> {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(formatter)
    }
}

/// A [`std::sync::RwLock`] that stays usable after a panic.
#[derive(Default)]
pub struct RwLock<T>(sync::RwLock<T>);

impl<T> RwLock<T> {
    /// An unlocked lock.
    pub const fn new(value: T) -> RwLock<T> {
        RwLock(sync::RwLock::new(value))
    }

    /// Blocks until no writer has the lock.
    #[inline]
    pub fn read(&self) -> RwLockReadGuard<'_, T> {
        ignore_poison(self.0.read())
    }

    /// Blocks until this thread alone has the lock.
    #[inline]
    pub fn write(&self) -> RwLockWriteGuard<'_, T> {
        ignore_poison(self.0.write())
    }

    /// The value, without locking: the caller has the only reference.
    pub fn get_mut(&mut self) -> &mut T {
        ignore_poison(self.0.get_mut())
    }
}

impl<T: fmt::Debug> fmt::Debug for RwLock<T> {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(formatter)
    }
}

/// A [`std::sync::Condvar`] for the guards of [`Mutex`].
#[derive(Debug, Default)]
pub struct Condvar(sync::Condvar);

impl Condvar {
    /// A condition variable on which no thread waits.
    pub const fn new() -> Condvar {
        Condvar(sync::Condvar::new())
    }

    /// Wakes one waiting thread.
    #[inline]
    pub fn notify_one(&self) {
        self.0.notify_one();
    }

    /// Wakes all waiting threads.
    #[inline]
    pub fn notify_all(&self) {
        self.0.notify_all();
    }

    /// Releases the lock until a notification arrives. It may also return without one.
    pub fn wait<'a, T>(&self, guard: MutexGuard<'a, T>) -> MutexGuard<'a, T> {
        ignore_poison(self.0.wait(guard))
    }

    /// Like [`Condvar::wait`], for at most `timeout`.
    pub fn wait_timeout<'a, T>(
        &self,
        guard: MutexGuard<'a, T>,
        timeout: Duration,
    ) -> (MutexGuard<'a, T>, WaitTimeoutResult) {
        ignore_poison(self.0.wait_timeout(guard, timeout))
    }

    /// Waits while `condition` holds, for at most `timeout`. After a panic of a thread that held the lock, it returns
    /// at the first wake-up.
    pub fn wait_timeout_while<'a, T>(
        &self,
        guard: MutexGuard<'a, T>,
        timeout: Duration,
        condition: impl FnMut(&mut T) -> bool,
    ) -> (MutexGuard<'a, T>, WaitTimeoutResult) {
        ignore_poison(self.0.wait_timeout_while(guard, timeout, condition))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Runs `change` on another thread, which panics while it holds the guard that `change` returns.
    fn panic_while_holding<G>(change: impl FnOnce() -> G + Send) {
        let outcome = std::thread::scope(|scope| {
            let thread = scope.spawn(|| {
                let _guard = change();
                panic!("with the lock");
            });
            thread.join()
        });
        assert!(outcome.is_err());
    }

    #[test]
    fn a_mutex_and_its_condvar_stay_usable_after_a_panic() {
        let mutex = Mutex::new(1);
        panic_while_holding(|| {
            let mut guard = mutex.lock();
            *guard = 2;
            guard
        });
        assert_eq!(mutex.try_lock().as_deref(), Some(&2));
        let (guard, _) = Condvar::new().wait_timeout(mutex.lock(), Duration::ZERO);
        assert_eq!(*guard, 2);
        assert!(mutex.try_lock().is_none());
    }

    #[test]
    fn a_read_write_lock_stays_usable_after_a_panic() {
        let mut lock = RwLock::new(1);
        panic_while_holding(|| lock.write());
        *lock.write() += 1;
        *lock.get_mut() += 1;
        assert_eq!(*lock.read(), 3);
    }
}
