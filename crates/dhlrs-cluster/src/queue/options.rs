//! The options of a queue's workers, and the delays that follow from them.

use std::time::Duration;

use dhlrs_bag::{BagNode, Value};

use crate::error::ClusterError;
use crate::queue::QUEUE_TRIES_MAX;

/// The attributes of a taken job with its [`Retries`]. The leader needs them if the worker dies.
const NAMES: [&str; 3] = ["tries_max", "delay_ms", "delay_max_ms"];

/// The options of [`Cluster::dqueue_with`](crate::Cluster::dqueue_with). Those of the worker that has taken a job count.
///
/// By default, a job has 25 tries in about 14 hours.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[must_use = "options do nothing until `Cluster::dqueue_with` takes them"]
pub struct QueueOptions {
    pub(super) retries: Retries,
    pub(super) deadline: Option<Duration>,
    pub(super) unreadable_time_max: Duration,
}

impl QueueOptions {
    /// The defaults.
    pub const fn new() -> Self {
        Self {
            retries: Retries {
                tries_max: 25,
                delay: Duration::from_secs(1),
                delay_max: Duration::from_secs(60 * 60),
            },
            deadline: None,
            unreadable_time_max: Duration::from_secs(24 * 60 * 60),
        }
    }

    /// The number of failed tries after which a job is dead: 25 by default, and at least 1.
    pub const fn tries(mut self, tries: u32) -> Self {
        self.retries.tries_max = tries;
        self
    }

    /// The delay after the first failed try, and the longest one: 1 s and 1 h by default. The delay doubles with each try. Up to
    /// an eighth is added at random, so that jobs which have failed together return apart.
    pub const fn delay(mut self, first: Duration, longest: Duration) -> Self {
        (self.retries.delay, self.retries.delay_max) = (first, longest);
        self
    }

    /// Counts a try as failed when it has lasted this long, within a second. The worker is not interrupted; its `ack` fails.
    pub const fn deadline(mut self, deadline: Duration) -> Self {
        self.deadline = Some(deadline);
        self
    }

    /// The time after which a job is dead if no worker could decode it: 24 h by default.
    pub const fn unreadable_for(mut self, time: Duration) -> Self {
        self.unreadable_time_max = time;
        self
    }

    pub(super) fn check(&self) -> Result<(), ClusterError> {
        Err(ClusterError::config(match self.retries {
            Retries { tries_max: 0, .. } => "a job needs at least 1 try",
            Retries {
                delay, delay_max, ..
            } if delay > delay_max => "the first delay of a queue exceeds its longest one",
            _ if self.deadline == Some(Duration::ZERO) => {
                "the deadline of a queue cannot be 0: leave it out for none"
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

/// How often a job is tried, and after which delays.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Retries {
    pub(super) tries_max: u32,
    delay: Duration,
    delay_max: Duration,
}

impl Retries {
    /// Those that a taken job carries, or else those of a queue without options.
    pub(super) fn of(job: BagNode<'_>) -> Self {
        let [tries_max, delay_ms, delay_max_ms] =
            NAMES.map(|name| u64::try_from(job.attribute(name)?.as_int()?).ok());
        Self {
            tries_max: tries_max
                .and_then(|tries| tries.try_into().ok())
                .unwrap_or(QUEUE_TRIES_MAX),
            delay: Duration::from_millis(delay_ms.unwrap_or(0)),
            delay_max: Duration::from_millis(delay_max_ms.unwrap_or(0)),
        }
    }

    pub(super) fn attributes(self) -> impl Iterator<Item = (&'static str, Value)> {
        let ms = |time: Duration| i64::try_from(time.as_millis()).unwrap_or(i64::MAX);
        NAMES
            .into_iter()
            .zip([self.tries_max.into(), ms(self.delay), ms(self.delay_max)].map(Value::from))
    }

    /// The values that remove the [attributes](Self::attributes).
    pub(super) fn removals() -> [(&'static str, Value); 3] {
        NAMES.map(|name| (name, Value::Null))
    }

    pub(super) fn delay_after(self, tries: u32, random: u8) -> Duration {
        let delay = self
            .delay
            .saturating_mul(2_u32.saturating_pow(tries.saturating_sub(1)))
            .min(self.delay_max);
        delay.saturating_add(delay / (8 * 256) * random.into())
    }
}
