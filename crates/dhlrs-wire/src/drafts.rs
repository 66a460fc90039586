//! Drafts: own writes that were acknowledged and then voided, and are kept until somebody decides.

use std::fmt;

use dhlrs_codec::bounded_vec;
use dhlrs_feed::EventDot;
use serde::{Deserialize, Serialize};

use crate::event_row::EventRow;
use crate::intent::FIRST_SKIPPED_MAX;
use crate::refusal::Refusal;
use crate::revision::Revision;

/// Drafts on one page.
pub const DRAFT_ROWS_MAX: usize = 1_024;

/// An operation on the drafts of a replica.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum DraftsRequest {
    /// Show them.
    List {
        /// The last one of the page before.
        after: Option<EventDot>,
    },
    /// Write them again, as new events, each transaction whole. A draft that cannot be written stays a draft.
    Apply {
        /// Whether to apply only the drafts that undo no later write. The others stay drafts.
        newer: bool,
    },
    /// Forget them.
    Drop,
}

/// The answer to a [`DraftsRequest`].
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum Drafts {
    /// The drafts, in the order in which they were written.
    List {
        /// As many as fit, about [`PAGE_BYTES_MAX`](crate::PAGE_BYTES_MAX) at most; a larger one comes alone.
        #[serde(deserialize_with = "bounded_vec::<_, _, DRAFT_ROWS_MAX>")]
        rows: Vec<Draft>,
        /// Where to go on.
        next: Option<EventDot>,
    },
    /// They were written again.
    Applied(DraftsApplied),
    /// They are forgotten.
    Dropped {
        /// How many.
        drafts: u64,
    },
}

/// One voided event.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Draft {
    /// The withdrawn event.
    pub event: EventRow,
    /// The reason why the event was withdrawn.
    pub cause: DraftCause,
}

/// Why an acknowledged write is void. Messages and logs name the causes by their place in this list.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub enum DraftCause {
    /// A backup was put back, or the log had lost something.
    Restored,
    /// Others knew more of its feed than this replica, which had lost the end of it.
    Overtaken,
    /// Its feed was forked, or one that it builds on: a key was used twice.
    Forked,
    /// It was stamped by a clock that was ahead and was mended.
    ClockMended,
    /// The root had ended its feed: the process was away for too long.
    Evicted,
    /// The root lets the process write no more.
    Revoked,
    /// The root had ended its feed, to grant something else.
    Regranted,
    /// It was more than the root had granted.
    NotGranted,
    /// It depends on withdrawn events that a clone of another process had written.
    LostBranch,
}

impl DraftCause {
    /// The cause's name, as programs see it in JSON.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Restored => "restored",
            Self::Overtaken => "overtaken",
            Self::Forked => "forked",
            Self::ClockMended => "clock_mended",
            Self::Evicted => "evicted",
            Self::Revoked => "revoked",
            Self::Regranted => "regranted",
            Self::NotGranted => "not_granted",
            Self::LostBranch => "lost_branch",
        }
    }
}

impl fmt::Display for DraftCause {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Restored => "a backup was restored, or the log was damaged",
            Self::Overtaken => "other replicas had later events of its feed",
            Self::Forked => "its feed was forked: the key was used twice",
            Self::ClockMended => "the clock that stamped it was ahead",
            Self::Evicted => "the root key had ended its feed, since the process was away for long",
            Self::Revoked => "the root key has revoked the grant of the process",
            Self::Regranted => "the root key had ended its feed, to change the grant",
            Self::NotGranted => "it exceeded the grant of the root key",
            Self::LostBranch => "it depends on writes of a copied process, which have no effect",
        })
    }
}

/// How applying the drafts ended.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct DraftsApplied {
    /// The revision that they made, or the present one.
    pub revision: Revision,
    /// Drafts that were written again and are drafts no more.
    pub applied: u64,
    /// Drafts that stay.
    pub left_out: u64,
    /// Why the first of those stay, at most [`FIRST_SKIPPED_MAX`]; each names its path.
    #[serde(deserialize_with = "bounded_vec::<_, _, FIRST_SKIPPED_MAX>")]
    pub first_left_out: Vec<Refusal>,
}
