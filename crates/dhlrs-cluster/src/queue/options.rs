//! The options of a queue's workers.

use std::time::Duration;

use crate::error::ClusterError;
use crate::layout::retries::Retries;

/// The options of [`Cluster::dqueue_with`](crate::Cluster::dqueue_with). A job follows the options of the worker that took
/// it.
///
/// By default, a job gets 25 attempts over about 14 hours.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[must_use = "options do nothing until `Cluster::dqueue_with` takes them"]
pub struct QueueOptions {
    pub(super) retries: Retries,
    pub(super) deadline: Option<Duration>,
    pub(super) unreadable_time_max: Duration,
}

impl QueueOptions {
    /// Returns the default options.
    pub const fn new() -> Self {
        Self {
            retries: Retries::DEFAULT,
            deadline: None,
            unreadable_time_max: Duration::from_secs(24 * 60 * 60),
        }
    }

    /// The number of failed attempts after which a job moves to the dead-letter queue: 25 by default, and at least 1.
    pub const fn tries(mut self, tries: u32) -> Self {
        self.retries.tries_max = tries;
        self
    }

    /// The initial and maximum delay of the exponential backoff: 1 s and 1 h by default. The delay doubles with each attempt.
    /// Random jitter of up to an eighth is added, so that jobs that failed together are not retried together.
    ///
    /// With two delays of zero, a failed job returns to the front of the queue at once, which keeps the order of jobs.
    pub const fn delay(mut self, first: Duration, longest: Duration) -> Self {
        (self.retries.delay, self.retries.delay_max) = (first, longest);
        self
    }

    /// Fails an attempt that lasts this long, with a precision of one second. The worker is not interrupted; its `ack` fails.
    pub const fn deadline(mut self, deadline: Duration) -> Self {
        self.deadline = Some(deadline);
        self
    }

    /// The time after which a job moves to the dead-letter queue if no worker could decode it: 24 h by default.
    pub const fn unreadable_for(mut self, time: Duration) -> Self {
        self.unreadable_time_max = time;
        self
    }

    pub(super) fn check(&self) -> Result<(), ClusterError> {
        Err(ClusterError::config(match self.retries {
            Retries { tries_max: 0, .. } => "a job needs at least 1 try",
            Retries {
                delay, delay_max, ..
            } if delay > delay_max => {
                "the first retry delay of a queue must not exceed its longest delay"
            }
            _ if self.deadline == Some(Duration::ZERO) => {
                "the deadline of a queue cannot be 0: omit the option for no deadline"
            }
            _ => return Ok(()),
        }))
    }
}

impl Default for QueueOptions {
    fn default() -> Self {
        Self::new()
    }
}
