//! How long to wait between two attempts to connect.

use std::time::Duration;

use dhlrs_clock::RetryDelay;

use crate::TransportErrorKind;

/// The default initial delay between connection attempts, in milliseconds.
pub const RETRY_DELAY_MS_MIN: u64 = 100;

/// The default maximum delay between connection attempts, in milliseconds.
pub const RETRY_DELAY_MS_MAX: u64 = 30_000;

/// Exponential backoff for reconnecting, with a cap and jitter. It never gives up.
///
/// It neither sleeps nor reads a clock. The reconnect loop requests a delay after each failure. The loop
/// [resets](Self::reset) the backoff once the connection has proved useful, not when it opens: otherwise a peer that
/// accepts and immediately disconnects would cause a tight loop.
///
/// ```
/// use dhlrs_transport::{Backoff, TransportErrorKind};
///
/// let mut backoff = Backoff::new(7);
/// let first = backoff.after(TransportErrorKind::Unavailable);
/// assert!((50..=100).contains(&first.as_millis()));
/// // Errors that need an operator are retried slowly.
/// assert!(backoff.after(TransportErrorKind::Denied).as_secs() >= 15);
/// ```
#[derive(Clone, Debug)]
pub struct Backoff {
    delay: RetryDelay,
    delay_ms_max: u64,
    failures: u32,
    random: u64,
}

impl Backoff {
    /// Creates a backoff whose jitter is determined only by `seed`.
    pub fn new(seed: u64) -> Self {
        Self::between(RETRY_DELAY_MS_MIN, RETRY_DELAY_MS_MAX, seed)
    }

    /// Creates a backoff that starts at `delay_ms_min` (at least 1) and never exceeds `delay_ms_max`.
    pub fn between(delay_ms_min: u64, delay_ms_max: u64, seed: u64) -> Self {
        let delay_ms_min = delay_ms_min.max(1);
        let delay_ms_max = delay_ms_max.max(delay_ms_min);
        Self {
            delay: RetryDelay::new(delay_ms_min, delay_ms_max),
            delay_ms_max,
            failures: 0,
            random: seed,
        }
    }

    /// Returns how long to wait after a failure of `kind`: a random duration between 50% and 100% of the full delay. A
    /// failure that [is transient](TransportErrorKind::is_transient) doubles the full delay up to the cap. Any other
    /// failure jumps to the cap.
    pub fn after(&mut self, kind: TransportErrorKind) -> Duration {
        let doubled = self.delay.advance_ms();
        let full = if kind.is_transient() {
            doubled
        } else {
            self.delay_ms_max
        };
        self.failures = self.failures.saturating_add(1);
        let half = full / 2;
        let jitter = self.next_random() % (full - half + 1);
        Duration::from_millis(half + jitter)
    }

    /// Resets the backoff to its initial delay.
    pub fn reset(&mut self) {
        self.delay.reset();
        self.failures = 0;
    }

    /// Returns the number of failures since creation or the last reset.
    pub fn failures(&self) -> u32 {
        self.failures
    }

    // Returns the next SplitMix64 number. This generator needs one word of state, and works with any seed.
    fn next_random(&mut self) -> u64 {
        self.random = self.random.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mut word = self.random;
        word = (word ^ (word >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        word = (word ^ (word >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        word ^ (word >> 31)
    }
}
