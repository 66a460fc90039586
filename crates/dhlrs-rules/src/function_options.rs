//! How the calls of one function are delivered.

use crate::{CALL_MS_MAX, CALLS_MAX};

/// The delivery of a function's calls. The default is that of a function without options.
///
/// ```
/// let pager = dhlrs_rules::FunctionOptions::new().timeout_ms(20_000).tries(5).ordered();
/// assert_eq!(pager.calls_max(), Some(1));
/// ```
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[must_use]
pub struct FunctionOptions {
    timeout_ms: Option<u64>,
    /// `None`: a failing call is repeated for a day.
    pub(crate) tries_max: Option<u32>,
    at_once: Option<usize>,
    pub(crate) is_ordered: bool,
}

impl FunctionOptions {
    /// The greatest number for [`at_once`](Self::at_once).
    pub const AT_ONCE_MAX: usize = 256;

    /// The default options.
    pub fn new() -> Self {
        Self::default()
    }

    /// The time after which an attempt has failed. The default is [`CALL_MS_MAX`].
    pub const fn timeout_ms(mut self, timeout_ms: u64) -> Self {
        self.timeout_ms = Some(timeout_ms);
        self
    }

    /// Gives a call up after so many attempts, at least one. A restart counts anew. By default, a call is repeated for a day.
    pub fn tries(mut self, attempts: u32) -> Self {
        self.tries_max = Some(attempts.max(1));
        self
    }

    /// The most calls in flight, limited to between 1 and [`AT_ONCE_MAX`](Self::AT_ONCE_MAX).
    pub fn at_once(mut self, calls: usize) -> Self {
        self.at_once = Some(calls.clamp(1, Self::AT_ONCE_MAX));
        self
    }

    /// Begins a call only when all earlier ones of its rule store are delivered or given up. This overrides
    /// [`at_once`](Self::at_once).
    pub const fn ordered(mut self) -> Self {
        self.is_ordered = true;
        self
    }

    /// The timeout of an attempt.
    pub fn call_ms_max(&self) -> u64 {
        self.timeout_ms.unwrap_or(CALL_MS_MAX)
    }

    /// The most calls of the function in flight. `None`: it shares [`CALLS_MAX`] with the other functions of a rule store.
    pub fn calls_max(&self) -> Option<usize> {
        match self.is_ordered {
            true => Some(1),
            // Slow calls must not fill the shared places.
            false => self.at_once.or(self.timeout_ms.map(|_| CALLS_MAX)),
        }
    }
}
