//! Caching, retry and timing options for a resolver.

use dhlrs_bag::Attributes;

use crate::error::{ConfigError, ConfigErrorKind};

/// The maximum value of any duration option: 366 days.
pub const OPTION_MS_MAX: u64 = 366 * 24 * 60 * 60 * 1000;
/// The shortest refresh interval, so that an idle node does not keep the process busy.
pub const REFRESH_INTERVAL_MS_MIN: u64 = 100;
/// The maximum number of attempts of one call.
pub const ATTEMPTS_MAX: u32 = 64;

/// Caching, retry and timing options for a resolver. All durations are in milliseconds of the injected clock.
#[derive(Clone, Debug, PartialEq)]
pub struct ResolverOptions {
    /// How long a result stays fresh. With 0, every read calls the resolver. With a negative value, the result is
    /// cached until it is reset. A node that references the resolver overrides this with its own cache time.
    pub cache_time_ms: i64,
    /// The timeout of a call, including its retries. 1 to [`OPTION_MS_MAX`].
    pub timeout_ms: u64,
    /// The retry policy for failed calls.
    pub retry: Retry,
    /// How long a stale result is still served while one background call refreshes it.
    pub stale_while_revalidate_ms: u64,
    /// How long an error is cached and returned without another call.
    pub negative_cache_ms: u64,
    /// The delay between the end of one call and the next background refresh: at least [`REFRESH_INTERVAL_MS_MIN`], or
    /// 0 to disable refreshing. Refreshing begins with the first read.
    pub refresh_interval_ms: u64,
    /// If set, the result is not stored on the node as an overlay. The result is still cached.
    pub read_only: bool,
    /// If set, only a binding in the local configuration may use this resolver. Reading a node that refers to the
    /// resolver fails with [`Denied`](crate::ResolveErrorKind::Denied). Set this for resolvers that writers of the tree
    /// must not control.
    pub bindings_only: bool,
    /// The default parameters. In increasing precedence, they are overridden by the node's resolver reference or the
    /// binding, by the node's attributes, and by the arguments of the read.
    pub parameters: Attributes,
}

/// The retry policy of a resolver call.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Retry {
    /// The total number of attempts, from 1 (no retry) to [`ATTEMPTS_MAX`].
    pub attempts: u32,
    /// The delay after the first failure, in ms. The delay doubles with each further failure.
    pub backoff_first_ms: u64,
    /// The maximum delay between attempts, in ms.
    pub backoff_max_ms: u64,
}

impl Default for Retry {
    /// One call, no retry; 100 ms to 10 s between calls if more attempts are set.
    fn default() -> Self {
        Self {
            attempts: 1,
            backoff_first_ms: 100,
            backoff_max_ms: 10_000,
        }
    }
}

impl Retry {
    /// Returns the delay after this many failed attempts.
    #[must_use]
    pub fn backoff_ms(&self, failures: u32) -> u64 {
        let doublings = failures.saturating_sub(1).min(63);
        self.backoff_first_ms
            .saturating_mul(1 << doublings)
            .min(self.backoff_max_ms)
    }
}

impl Default for ResolverOptions {
    /// No caching, a timeout of 30 s and a single attempt. All other options are off.
    fn default() -> Self {
        Self {
            cache_time_ms: 0,
            timeout_ms: 30_000,
            retry: Retry::default(),
            stale_while_revalidate_ms: 0,
            negative_cache_ms: 0,
            refresh_interval_ms: 0,
            read_only: false,
            bindings_only: false,
            parameters: Attributes::default(),
        }
    }
}

impl ResolverOptions {
    /// Checks that every option is within its limits.
    ///
    /// # Errors
    ///
    /// [`TooSmall`](ConfigErrorKind::TooSmall) or [`TooLarge`](ConfigErrorKind::TooLarge), naming
    /// the option.
    pub fn check(&self) -> Result<(), ConfigError> {
        let refresh_min = if self.refresh_interval_ms == 0 {
            0
        } else {
            REFRESH_INTERVAL_MS_MIN
        };
        let within = [
            (
                "cache_time_ms",
                u64::try_from(self.cache_time_ms).unwrap_or(0),
                0,
                OPTION_MS_MAX,
            ),
            ("timeout_ms", self.timeout_ms, 1, OPTION_MS_MAX),
            (
                "retry.attempts",
                self.retry.attempts.into(),
                1,
                ATTEMPTS_MAX.into(),
            ),
            (
                "retry.backoff_first_ms",
                self.retry.backoff_first_ms,
                0,
                OPTION_MS_MAX,
            ),
            (
                "retry.backoff_max_ms",
                self.retry.backoff_max_ms,
                self.retry.backoff_first_ms,
                OPTION_MS_MAX,
            ),
            (
                "stale_while_revalidate_ms",
                self.stale_while_revalidate_ms,
                0,
                OPTION_MS_MAX,
            ),
            (
                "negative_cache_ms",
                self.negative_cache_ms,
                0,
                OPTION_MS_MAX,
            ),
            (
                "refresh_interval_ms",
                self.refresh_interval_ms,
                refresh_min,
                OPTION_MS_MAX,
            ),
        ];
        for (option, is, least, limit) in within {
            if is < least {
                return Err(ConfigError::new(
                    ConfigErrorKind::TooSmall,
                    option,
                    is,
                    least,
                ));
            }
            if is > limit {
                return Err(ConfigError::new(
                    ConfigErrorKind::TooLarge,
                    option,
                    is,
                    limit,
                ));
            }
        }
        Ok(())
    }
}
