//! The stored time at which a bag node expires.

use dhlrs_bag::NodeId;
use dhlrs_wire::Ttl;
use serde::{Deserialize, Serialize};

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Deadline {
    /// The expiry time, according to the wall clock of the process that validated the write.
    pub wall_ms: u64,
    pub ttl: Ttl,
    /// Whether this process has read the deadline while its clock was before the time of the write. One of the two clocks
    /// was wrong, so the remaining time is a guess.
    #[serde(skip)]
    pub is_guessed: bool,
}

impl Deadline {
    /// Returns the remaining time. It never exceeds the TTL, even if the clock is behind.
    #[must_use]
    pub fn left_ms(self, wall_ms: u64) -> u64 {
        self.wall_ms.saturating_sub(wall_ms).min(self.ttl.ms)
    }
}

/// A bag node and its new deadline. `None` clears the deadline.
pub type DeadlineChange = (NodeId, Option<Deadline>);

/// Returns the header of a record that corrects stored expiry times without renewing any TTL. `wall_ms` is the writer's
/// clock.
///
/// The header sets a deadline on the root and then clears it, which no write can do.
pub(crate) const fn correction_header(wall_ms: u64) -> [DeadlineChange; 2] {
    let ttl = Ttl {
        ms: 0,
        is_held: false,
    };
    [
        (
            NodeId::ROOT,
            Some(Deadline {
                wall_ms,
                ttl,
                is_guessed: false,
            }),
        ),
        (NodeId::ROOT, None),
    ]
}

/// Splits a record into the clock of its [`correction_header`], if it has one, and its deadlines.
pub(crate) fn split_header(record: &[DeadlineChange]) -> (Option<u64>, &[DeadlineChange]) {
    match record {
        [(id, Some(clock)), _, rest @ ..] if *id == NodeId::ROOT => (Some(clock.wall_ms), rest),
        _ => (None, record),
    }
}
