//! The backlogs of forwards and publications: their reports, and the actions on their gaps.

use dhlrs_codec::bounded_vec;
use dhlrs_path::Path;
use serde::{Deserialize, Serialize};

use crate::{Incarnation, ProblemKind, Revision, SOURCE_PROBLEMS_MAX, SenderId, text};

/// The maximum number of reports in a received answer. A store has up to 64 forwards and 64 publications.
pub(crate) const BACKLOGS_MAX: usize = 4_096;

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
    /// The size in bytes above which the oldest changes are dropped.
    pub bytes_max: u64,
    /// The age in ms of the oldest waiting change. `None`: no change waits, or its time is unknown.
    pub age_ms: Option<u64>,
    /// The number of changes that were dropped.
    pub given_up: u64,
    /// Whether the target may lack changes. Repairing or dismissing the gap clears this flag.
    pub has_gap: bool,
    /// Whether a repair has begun, and the target has not acknowledged all repair data yet.
    pub is_repairing: bool,
    /// The cause of a forward's gap and its remedy, for people. `None`: there is no gap, or this is not the forward's source.
    pub gap_message: Option<String>,
}

/// The action of an [`Request::Backlogs`](crate::Request::Backlogs).
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum BacklogAction {
    /// Reports the backlogs of the process that receives the request.
    Show,
    /// Starts repairing the gap by sending the current values to the target.
    Repair,
    /// Marks the gap as resolved without sending anything.
    Dismiss,
}

/// The state of a forward and of its gap, as its source reports it to the target.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct GapNotice {
    /// The path in the target to which the forward writes.
    #[serde(with = "text")]
    pub path: Path<'static>,
    /// The source's address and pattern. All members of a cluster use the same address.
    pub source: String,
    pub incarnation: Incarnation,
    /// The cause of the gap, for people. `None`: the forward has no gap.
    pub cause: Option<String>,
    pub is_repairing: bool,
    pub sender: SenderId,
    /// The kinds of problems of the source's node.
    #[serde(deserialize_with = "bounded_vec::<_, _, SOURCE_PROBLEMS_MAX>")]
    pub problems: Vec<ProblemKind>,
    /// The source's [`MovedRecords::dismissed`](crate::MovedRecords::dismissed).
    pub dismissed_moves: u64,
    /// Whether the idle forward sends probes. One from a store in memory does not until it has written.
    pub sends_probes: bool,
}

/// The request with which a forward finds out whether its source or its target has gone back to an older state.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ForwardProbe {
    /// Identifies the forward among those of its node.
    pub forward: [u8; 8],
    pub sender: SenderId,
    /// The newest revision of the target that has acknowledged a change. `None`: there is none.
    pub seen: Option<Revision>,
}

/// The answer to a [`ForwardProbe`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ProbeAnswer {
    /// The incarnation of the target.
    pub incarnation: Incarnation,
    /// Whether the target lacks the revision [`ForwardProbe::seen`].
    pub lacks_seen: bool,
    /// Whether the target lists the source. If not, it needs a [`GapNotice`].
    pub knows_source: bool,
    /// The last revision of the source that the forward has [announced](crate::Extra::Forwarded). `None`: there is none.
    pub received: Option<Revision>,
}

/// The reason of the writes with which a forward repairs its target.
pub const FORWARD_REPAIR: &str = "forward repair";
/// The reason of the records that only reconcile a topic with its store.
pub const TOPIC_REPAIR: &str = "topic repair";
