//! Measures one turn of the driver, and finds the cause of a long turn.

use std::time::{Duration, Instant};

/// A turn that takes longer than this is logged when it ends.
const UNLOGGED_TURN_MAX: Duration = Duration::from_secs(1);
/// Steps shorter than this get no description.
const DESCRIBED_STEP_MIN: Duration = Duration::from_millis(5);

#[derive(Debug)]
pub(super) struct Stopwatch {
    began: Instant,
    step_began: Instant,
    longest_step: Duration,
    /// The description of the longest step. `None`: all steps were short.
    cause: Option<String>,
}

impl Stopwatch {
    pub(super) const fn new(now: Instant) -> Self {
        Self {
            began: now,
            step_began: now,
            longest_step: DESCRIBED_STEP_MIN,
            cause: None,
        }
    }

    pub(super) fn end_step(&mut self, now: Instant, describe: impl FnOnce() -> String) {
        let step = now - std::mem::replace(&mut self.step_began, now);
        if step > self.longest_step {
            self.longest_step = step;
            self.cause = Some(describe());
        }
    }

    /// Returns the time from the start of the turn to the end of the last step.
    pub(super) fn time(&self) -> Duration {
        self.step_began - self.began
    }

    /// Returns a warning for the log, or `None` if the turn was short enough.
    pub(super) fn warning(&self) -> Option<String> {
        let cause = self
            .cause
            .as_deref()
            .unwrap_or("busy with many short steps");
        (self.time() > UNLOGGED_TURN_MAX).then(|| {
            format!(
                "the node was unresponsive for {:.1} s: {cause}",
                self.time().as_secs_f64()
            )
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_turn_of_over_a_second_is_logged_with_its_longest_step() {
        let began = Instant::now();
        let mut watch = Stopwatch::new(began);
        for (ms, step) in [(100, "a read"), (900, "a write"), (1_200, "a watch")] {
            assert_eq!(watch.warning(), None);
            watch.end_step(began + Duration::from_millis(ms), || step.to_owned());
        }
        assert_eq!(
            watch.warning().unwrap(),
            "the node was unresponsive for 1.2 s: a write"
        );
    }
}
