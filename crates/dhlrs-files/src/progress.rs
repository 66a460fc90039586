//! The callback for the progress of a call.

use std::fmt;

/// Adds up the finished work, and passes the sum to a callback.
pub(crate) struct Progress {
    callback: Box<dyn FnMut(u64, Option<u64>) + Send>,
    pub(crate) done: u64,
    /// The total amount of work. `None`: the total is unknown.
    pub(crate) total: Option<u64>,
}

impl Progress {
    pub(crate) fn new(callback: impl FnMut(u64, Option<u64>) + Send + 'static) -> Self {
        Self {
            callback: Box::new(callback),
            done: 0,
            total: None,
        }
    }

    pub(crate) fn advance(&mut self, amount: u64) {
        self.done += amount;
        (self.callback)(self.done, self.total);
    }
}

impl Default for Progress {
    fn default() -> Self {
        Self::new(|_, _| {})
    }
}

impl fmt::Debug for Progress {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Progress").finish_non_exhaustive()
    }
}
