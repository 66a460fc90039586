//! Drafts: local writes that were acknowledged and then invalidated. They are kept until they are applied or dropped.

use std::fmt;

use dhlrs_codec::bounded_vec;
use serde::{Deserialize, Serialize};

use crate::event_row::EventRow;
use crate::history::HistoryCursor;
use crate::intent::FIRST_SKIPPED_MAX;
use crate::refusal::Refusal;
use crate::revision::Revision;

/// The maximum number of drafts on one page.
pub const DRAFT_ROWS_MAX: usize = 1_024;

/// An operation on the drafts of a replica.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum DraftsRequest {
    /// Lists the drafts.
    List {
        /// The pagination cursor: the last draft of the previous page.
        after: Option<HistoryCursor>,
    },
    /// Writes the drafts again as new events, keeping each transaction atomic. A draft that cannot be written stays a
    /// draft.
    Apply {
        /// Whether to apply only the drafts that undo no later write. The others stay drafts.
        newer: bool,
    },
    /// Deletes the drafts.
    Drop,
}

/// The answer to a [`DraftsRequest`].
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum Drafts {
    /// The drafts, in the order in which they were written.
    List {
        /// As many drafts as fit in about [`PAGE_BYTES_MAX`](crate::PAGE_BYTES_MAX). A larger draft gets a page of its
        /// own.
        #[serde(deserialize_with = "bounded_vec::<_, _, DRAFT_ROWS_MAX>")]
        rows: Vec<Draft>,
        /// The cursor for the next page.
        next: Option<HistoryCursor>,
    },
    /// The drafts were written again.
    Applied(DraftsApplied),
    /// The drafts were deleted.
    Dropped {
        /// The number of deleted drafts.
        drafts: u64,
    },
}

/// One event that was acknowledged and later invalidated.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Draft {
    /// The withdrawn event.
    pub event: EventRow,
    /// The reason why the event was withdrawn.
    pub cause: DraftCause,
}

/// Why an acknowledged write was invalidated. Messages and logs encode a cause as its index in this list.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum DraftCause {
    /// A backup was restored, or the log had lost data.
    Restored,
    /// This replica had lost the latest events of its own feed, while other replicas still had those events.
    Overtaken,
    /// The write's feed, or a feed that the write depends on, forked because two writers used the same key.
    Forked,
    /// The write's timestamp came from a clock that was ahead and has since been corrected.
    ClockMended,
    /// The root-key node closed the write's feed, because the process was unreachable for too long.
    Evicted,
    /// The root-key node has revoked the process's right to write.
    Revoked,
    /// The root-key node closed the write's feed in order to change the author's grant.
    Regranted,
    /// The write exceeded the author's grant.
    NotGranted,
    /// The write depends on withdrawn events that a clone of another process had written.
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
            Self::Evicted => {
                "the root key had ended its feed, because the process was offline for too long"
            }
            Self::Revoked => "the root key has revoked the grant of the process",
            Self::Regranted => "the root key had ended its feed, to change the grant",
            Self::NotGranted => "it exceeded the grant of the root key",
            Self::LostBranch => "it depends on discarded writes of a copied process",
        })
    }
}

/// The result of applying the drafts.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct DraftsApplied {
    /// The revision that the drafts created, or the current revision if nothing changed.
    pub revision: Revision,
    /// The number of drafts that were written again and removed from the draft list.
    pub applied: u64,
    /// The number of drafts that remain.
    pub left_out: u64,
    /// Why the first remaining drafts were refused, with each draft's path. At most [`FIRST_SKIPPED_MAX`] entries.
    #[serde(deserialize_with = "bounded_vec::<_, _, FIRST_SKIPPED_MAX>")]
    pub first_left_out: Vec<Refusal>,
}
