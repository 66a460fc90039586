//! The attempts of a job, and the delays between them.

use std::time::Duration;

use dhlrs_bag::{BagNode, Value};

/// The maximum number of attempts for a job in a queue with default [options](crate::QueueOptions).
pub const QUEUE_TRIES_MAX: u32 = 25;
/// The attributes of a taken job that store its [`Retries`]. The leader needs these settings if the worker dies.
const NAMES: [&str; 3] = ["tries_max", "delay_ms", "delay_max_ms"];

/// How often a job is tried, and after which delays.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Retries {
    pub(crate) tries_max: u32,
    pub(crate) delay: Duration,
    pub(crate) delay_max: Duration,
}

impl Retries {
    pub(crate) const DEFAULT: Self = Self {
        tries_max: QUEUE_TRIES_MAX,
        delay: Duration::from_secs(1),
        delay_max: Duration::from_secs(60 * 60),
    };

    /// Returns the retry settings of a taken job. A missing attribute stands for its default.
    pub(crate) fn of(job: BagNode<'_>) -> Self {
        let [tries_max, delay_ms, delay_max_ms] =
            NAMES.map(|name| u64::try_from(job.attribute(name)?.as_int()?).ok());
        Self {
            tries_max: tries_max
                .and_then(|tries| tries.try_into().ok())
                .unwrap_or(QUEUE_TRIES_MAX),
            delay: delay_ms.map_or(Self::DEFAULT.delay, Duration::from_millis),
            delay_max: delay_max_ms.map_or(Self::DEFAULT.delay_max, Duration::from_millis),
        }
    }

    pub(crate) fn attributes(self) -> impl Iterator<Item = (&'static str, Value)> {
        let ms = |time: Duration| i64::try_from(time.as_millis()).unwrap_or(i64::MAX);
        NAMES
            .into_iter()
            .zip([self.tries_max.into(), ms(self.delay), ms(self.delay_max)].map(Value::from))
            .filter(move |_| self != Self::DEFAULT)
    }

    /// The values that remove the [attributes](Self::attributes).
    pub(crate) fn removals() -> [(&'static str, Value); 3] {
        NAMES.map(|name| (name, Value::Null))
    }

    pub(crate) fn delay_after(self, tries: u32, random: u8) -> Duration {
        let delay = self
            .delay
            .saturating_mul(2_u32.saturating_pow(tries.saturating_sub(1)))
            .min(self.delay_max);
        delay.saturating_add(delay / (8 * 256) * random.into())
    }
}
