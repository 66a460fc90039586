//! Exponential backoff.

use std::time::Duration;

/// The delay before the next attempt. It doubles after each failure, up to a limit.
#[derive(Clone, Debug)]
pub struct RetryDelay {
    ms_min: u64,
    ms_max: u64,
    next_ms: u64,
}

impl RetryDelay {
    /// Creates a delay that begins at `ms_min`, and grows to `ms_max`.
    #[must_use]
    pub const fn new(ms_min: u64, ms_max: u64) -> Self {
        Self {
            ms_min,
            ms_max,
            next_ms: ms_min,
        }
    }

    /// Records a failure, and returns the delay before the next attempt, in ms.
    pub fn advance_ms(&mut self) -> u64 {
        let doubled_ms = self.next_ms.saturating_mul(2).min(self.ms_max);
        std::mem::replace(&mut self.next_ms, doubled_ms)
    }

    /// Records a failure, and returns the delay before the next attempt.
    pub fn advance(&mut self) -> Duration {
        Duration::from_millis(self.advance_ms())
    }

    /// Resets the delay to its minimum.
    pub const fn reset(&mut self) {
        self.next_ms = self.ms_min;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn doubles_up_to_its_limit_until_it_is_reset() {
        let mut delay = RetryDelay::new(30, 100);
        assert_eq!([(); 4].map(|()| delay.advance_ms()), [30, 60, 100, 100]);
        delay.reset();
        assert_eq!(delay.advance_ms(), 30);
    }
}
