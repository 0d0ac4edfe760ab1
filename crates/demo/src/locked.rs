//! A value that several tasks share behind a lock.

use std::sync::{Mutex, PoisonError};

#[derive(Debug, Default)]
pub(crate) struct MutexWrapper<T>(Mutex<T>);

impl<T> MutexWrapper<T> {
    pub(crate) fn new(value: T) -> Self {
        Self(Mutex::new(value))
    }

    /// Runs `work` while holding the lock. A poisoned lock is ignored, so after a panic the next
    /// caller sees the value as it was left.
    pub(crate) fn with_lock<R>(&self, work: impl FnOnce(&mut T) -> R) -> R {
        work(&mut self.0.lock().unwrap_or_else(PoisonError::into_inner))
    }
}
