//! How the calls of one function are delivered.

use crate::{CALL_MS_MAX, CALLS_MAX, Key};

/// The default timeout of a command, in ms.
const COMMAND_MS_MAX: u64 = 5_000;

/// Options for delivering the calls of one function. The default equals setting no options.
///
/// ```
/// # use dhlrs_expr::FunctionOptions;
/// let pager = FunctionOptions::new().timeout_ms(20_000).tries(5).ordered();
/// assert_eq!(pager.calls_max(), 1);
/// ```
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[must_use]
pub struct FunctionOptions {
    timeout_ms: Option<u64>,
    /// The maximum number of attempts. `None`: a failing call is retried for a day.
    #[doc(hidden)]
    pub tries_max: Option<u32>,
    at_once: Option<usize>,
    /// The age in ms after which a call is no longer attempted. `None`: calls do not expire.
    #[doc(hidden)]
    pub age_ms_max: Option<u64>,
    /// Whether a call waits for all earlier calls of the function.
    #[doc(hidden)]
    pub is_ordered: bool,
    /// Whether `age_ms_max` is the default of commands.
    #[doc(hidden)]
    pub has_default_expiry: bool,
    /// The number of calls that the function's workers can take. `None`: the node makes the calls.
    fetched_max: Option<usize>,
    /// `None`: the function publishes no messages.
    #[doc(hidden)]
    pub topic: Option<TopicHashes>,
}

/// The hashes of a topic with placeholders, which keep [`FunctionOptions`] `Copy`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TopicHashes {
    /// The levels, without the names of placeholders.
    pub shape: Key,
    /// The names of the first placeholders. Topics that differ only in later ones share their order.
    pub arguments: [Option<Key>; 4],
}

impl FunctionOptions {
    /// The maximum argument of [`at_once`](Self::at_once).
    pub const AT_ONCE_MAX: usize = 256;

    /// The default options.
    pub fn new() -> Self {
        Self::default()
    }

    /// Lets workers fetch the calls, at most `calls` at a time. The pace does not apply to them.
    #[doc(hidden)]
    pub const fn fetched(mut self, calls: usize) -> Self {
        self.fetched_max = Some(calls);
        self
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

    /// Adds the defaults for commands to devices: they are ordered by topic, and expire. `shape` is the topic without
    /// the names of its placeholders, and `arguments` are these names.
    #[doc(hidden)]
    pub fn for_commands(
        mut self,
        default_age_ms: u64,
        shape: &str,
        arguments: &[&str],
    ) -> (Self, u64) {
        self.topic = Some(TopicHashes {
            shape: Key::of(shape.as_bytes()),
            arguments: std::array::from_fn(|at| Some(Key::of(arguments.get(at)?.as_bytes()))),
        });
        self.timeout_ms.get_or_insert(COMMAND_MS_MAX);
        self.has_default_expiry = self.age_ms_max.is_none();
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

    /// Returns the timeout that was set, in ms.
    #[doc(hidden)]
    pub const fn own_timeout_ms(&self) -> Option<u64> {
        self.timeout_ms
    }

    /// The maximum number of calls of the function in flight. The default is [`CALLS_MAX`].
    pub fn calls_max(&self) -> usize {
        let own = self.is_ordered.then_some(1).or(self.at_once);
        own.into_iter()
            .chain(self.fetched_max)
            .min()
            .unwrap_or(CALLS_MAX)
    }

    /// Whether workers fetch the calls.
    #[doc(hidden)]
    pub const fn is_fetched(&self) -> bool {
        self.fetched_max.is_some()
    }
}
