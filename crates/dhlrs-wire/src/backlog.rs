//! The backlogs of forwards and publications: their reports, and the actions on their gaps.

use serde::{Deserialize, Serialize};

/// The most reports in a received answer. A store has up to 64 forwards and 64 publications.
pub(crate) const BACKLOGS_MAX: usize = 1_024;

/// The changes that wait in one forward or publication. A change is one revision of the store.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct BacklogReport {
    /// The pattern that selects the changes.
    pub pattern: String,
    /// The target of a forward, or the URL of a topic without its secrets.
    pub target: String,
    /// Whether the target is a topic of a broker.
    pub is_topic: bool,
    /// The number of changes that the target has not acknowledged.
    pub changes: u64,
    /// Size in bytes of the waiting changes.
    pub bytes: u64,
    /// The size in bytes beyond which the oldest changes are given up.
    pub bytes_max: u64,
    /// The age in ms of the oldest waiting change. `None`: no change waits, or its time is unknown.
    pub age_ms: Option<u64>,
    /// The number of changes that were given up.
    pub given_up: u64,
    /// Whether the target may lack changes. A repair or a dismissal ends a gap.
    pub has_gap: bool,
    /// Whether a repair has begun, and the target has not acknowledged all of it.
    pub is_repairing: bool,
}

/// The action of an [`AnyRequest::Backlogs`](crate::AnyRequest::Backlogs).
#[doc(hidden)]
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum BacklogAction {
    /// Reports the backlogs of the asked process.
    Show,
    /// Begins to send the present values.
    Repair,
    /// Ends a gap, and sends nothing.
    Dismiss,
}
