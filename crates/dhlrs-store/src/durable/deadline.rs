//! The stored time at which a bag node expires.

use dhlrs_wire::Ttl;
use serde::{Deserialize, Serialize};

#[doc(hidden)]
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Deadline {
    /// By the clock of the process that has judged the write.
    pub wall_ms: u64,
    pub ttl: Ttl,
}

impl Deadline {
    /// The time that is left. A clock that is behind makes it no longer than the time to live.
    #[must_use]
    pub fn left_ms(self, wall_ms: u64) -> u64 {
        self.wall_ms.saturating_sub(wall_ms).min(self.ttl.ms)
    }
}
