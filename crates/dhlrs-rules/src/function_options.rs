//! How the calls of one function are delivered.

use crate::{CALL_MS_MAX, CALLS_MAX};

/// Options for delivering the calls of one function. The default equals setting no options.
///
/// ```
/// let pager = dhlrs_rules::FunctionOptions::new().timeout_ms(20_000).tries(5).ordered();
/// assert_eq!(pager.calls_max(), Some(1));
/// ```
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[must_use]
pub struct FunctionOptions {
    timeout_ms: Option<u64>,
    /// The maximum number of attempts. `None`: a failing call is retried for a day.
    pub(crate) tries_max: Option<u32>,
    at_once: Option<usize>,
    /// The age in ms after which a call is no longer attempted. `None`: calls do not expire.
    pub(crate) age_ms_max: Option<u64>,
    pub(crate) is_ordered: bool,
    /// Whether the process lacks the function, so that its calls are never given up.
    pub(crate) is_missing: bool,
}

impl FunctionOptions {
    /// The maximum argument of [`at_once`](Self::at_once).
    pub const AT_ONCE_MAX: usize = 256;

    /// The default options.
    pub fn new() -> Self {
        Self::default()
    }

    /// The options of a function that the process was started without. Its calls wait in order for a later start.
    #[doc(hidden)]
    pub fn missing() -> Self {
        Self {
            is_missing: true,
            ..Self::new().ordered()
        }
    }

    /// Sets the timeout of each attempt, in ms. The default is [`CALL_MS_MAX`].
    pub const fn timeout_ms(mut self, timeout_ms: u64) -> Self {
        self.timeout_ms = Some(timeout_ms);
        self
    }

    /// Gives up on a call after this many attempts, at least one. A restart resets the count. By default, a call is
    /// retried for a day.
    pub fn tries(mut self, attempts: u32) -> Self {
        self.tries_max = Some(attempts.max(1));
        self
    }

    /// Gives up on a call once it has been due for this many ms, also if it has only waited, or the node was stopped.
    pub const fn expires_ms(mut self, age_ms: u64) -> Self {
        self.age_ms_max = Some(age_ms);
        self
    }

    /// Adds the defaults for commands to devices: they are ordered unless [`at_once`](Self::at_once) is set, and expire.
    #[doc(hidden)]
    pub fn for_commands(mut self, default_age_ms: u64) -> (Self, u64) {
        self.is_ordered |= self.at_once.is_none();
        let age_ms = *self.age_ms_max.get_or_insert(default_age_ms);
        (self, age_ms)
    }

    /// Sets the maximum number of calls in flight, clamped to between 1 and [`AT_ONCE_MAX`](Self::AT_ONCE_MAX).
    pub fn at_once(mut self, calls: usize) -> Self {
        self.at_once = Some(calls.clamp(1, Self::AT_ONCE_MAX));
        self
    }

    /// Delivers calls in order: a call starts only after all earlier calls to this function from the same rule store
    /// were delivered or abandoned. This overrides [`at_once`](Self::at_once).
    pub const fn ordered(mut self) -> Self {
        self.is_ordered = true;
        self
    }

    /// Returns the timeout of each attempt, in ms.
    pub fn call_ms_max(&self) -> u64 {
        self.timeout_ms.unwrap_or(CALL_MS_MAX)
    }

    /// The maximum number of calls of the function in flight. `None`: the function shares [`CALLS_MAX`] with the other
    /// functions of a rule store.
    pub fn calls_max(&self) -> Option<usize> {
        match self.is_ordered {
            true => Some(1),
            // A function with its own timeout gets its own concurrency limit, so that slow calls do not use up the
            // shared limit.
            false => self.at_once.or(self.timeout_ms.map(|_| CALLS_MAX)),
        }
    }
}
