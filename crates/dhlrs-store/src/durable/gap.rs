//! The logged facts about changes that the target of an outlet has missed.
//!
//! They are stored as the cursor of a topic that does not exist. So members of earlier releases can replay the record.

use dhlrs_wire::Incarnation;
use serde::{Deserialize, Serialize};

use crate::durable::cursor::TopicCursor;

const ENCODED_BYTES_MAX: usize = 256;

/// The gaps of one outlet.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Gaps {
    /// The number of revisions that were given up since the outlet began.
    pub(crate) given_up: u64,
    /// The cause of the gap that is neither repaired nor dismissed. `None`: there is none.
    pub(crate) open: Option<GapCause>,
    pub(crate) foreign: Foreign,
    /// The comparison that a forward still has to make. `None`: it has none to make.
    pub(crate) goal: Option<Goal>,
    /// Whether the forward was exact when it last ran.
    pub(crate) is_exact: bool,
    /// The incarnation of this store. `None`: the forward has not run in this version.
    pub(crate) source: Option<Incarnation>,
    /// The incarnation of the target. `None`: it has answered no write.
    pub(crate) target: Option<Incarnation>,
}

#[doc(hidden)]
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum GapCause {
    /// The backlog has exceeded its bound.
    Overflow,
    /// Neither the spool nor the log has a part of the backlog.
    Missing,
    RestoredTarget,
    RestoredSource,
    /// The target has refused a part of a repair, or a change of an exact forward.
    Refused,
    /// The store has run without the forward.
    Interrupted,
}

/// Whether the target has bag nodes that a new or empty source lacks. They may be the only copy of a former source's data.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Foreign {
    #[default]
    Absent,
    /// The status shows them as a problem.
    Reported,
    /// An admin has kept them.
    Kept,
}

impl Foreign {
    pub(crate) fn keep(&mut self) {
        if *self == Self::Reported {
            *self = Self::Kept;
        }
    }
}

/// The purpose of a comparison with the target.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Goal {
    /// Find out whether the source has replaced another one.
    Check,
    /// The repair that an exact forward makes by itself.
    Automatic,
    /// The repair that an admin has requested.
    Requested,
}

impl Gaps {
    pub(crate) fn to_cursor(self) -> TopicCursor {
        let bytes = dhlrs_codec::encode(&self, ENCODED_BYTES_MAX).unwrap_or_default();
        TopicCursor {
            position: Some(bytes.into_iter().map(char::from).collect()),
            ..TopicCursor::default()
        }
    }

    pub(crate) fn of_cursor(cursor: &TopicCursor) -> Option<Self> {
        let characters = cursor.position.as_ref()?.chars();
        let bytes: Result<Vec<u8>, _> = characters.map(u8::try_from).collect();
        dhlrs_codec::decode(&bytes.ok()?, ENCODED_BYTES_MAX).ok()
    }
}
