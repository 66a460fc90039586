//! Locks a mutex, also after a panic of its holder.

use std::sync::{Mutex, MutexGuard, PoisonError};

/// Locks a mutex whose content is whole whenever a panic could come.
pub(crate) fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
