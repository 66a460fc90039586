//! The logged state of gaps: changes that the target of a forward or publication has missed.
//!
//! Gaps are stored as the cursor of a non-existent topic.

use dhlrs_wire::{Incarnation, Revision};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use crate::durable::cursor::TopicCursor;
use crate::error::{StoreError, StoreErrorKind};

/// The largest record is that of the refused paths of a forward.
const ENCODED_BYTES_MAX: usize = 512 << 10;

/// The gaps of one outlet.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Gaps {
    /// The number of revisions that were dropped since the outlet began.
    pub given_up: u64,
    /// The cause of the gap that is neither repaired nor dismissed. `None`: there is no such gap.
    pub open: Option<GapCause>,
    pub foreign: Foreign,
    /// The purpose of the pending comparison with the target. `None`: no comparison is pending.
    pub goal: Option<Goal>,
    /// Whether the forward was in exact mode when it last ran.
    pub is_exact: bool,
    /// The incarnation of this store. `None`: the forward has not run in this version.
    pub source: Option<Incarnation>,
    /// The incarnation of the target. `None`: the target has not answered a write yet.
    pub target: Option<Incarnation>,
    /// The newest revision of the target that has acknowledged a change, as of the logged cursor. `None`: there is none.
    pub seen: Option<Revision>,
    /// The last loss of this store that a probe has found. Its gap is reported only once.
    pub lost: Option<Loss>,
    /// The revision whose values the first copy of a forward has to send. `None`: no first copy is pending.
    pub first_copy: Option<u64>,
    pub leftovers: Leftovers,
}

/// The light gaps of a forward, which may be open beside a [`GapCause`].
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Leftovers {
    /// Whether the first copy has found other values at the target, and has left them.
    pub differs: bool,
    /// Whether the target may lack attached files.
    pub lacks_files: bool,
}

/// A revision that the target of a forward has received, and its source has lost.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Loss {
    pub revision: Revision,
    /// The number of the source's revision when it found the loss.
    pub found_at: u64,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum GapCause {
    /// The backlog has exceeded its size limit.
    Overflow,
    /// A part of the backlog is missing from both the spool and the log.
    Missing,
    RestoredTarget,
    RestoredSource,
    /// The target has refused changes that the forward does not retry.
    Refused,
    /// The store has run without the forward.
    Interrupted,
    /// The store had values before the forward began, and may have removed some before their first copy.
    EarlierValues,
}

/// Whether the target has bag nodes that a new or empty source lacks. Those bag nodes may be the only copy of a former
/// source's data.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Foreign {
    #[default]
    Absent,
    /// The status reports the target's extra bag nodes as a problem.
    Reported,
    /// An admin has chosen to keep the target's extra bag nodes.
    Kept,
}

impl Foreign {
    pub fn keep(&mut self) {
        if *self == Self::Reported {
            *self = Self::Kept;
        }
    }
}

/// The purpose of a comparison with the target.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Goal {
    /// Find out whether the source has replaced an earlier source.
    Check,
    /// The repair that an exact forward starts automatically.
    Automatic,
    /// The repair that an admin has requested.
    Requested,
}

impl Gaps {
    /// Whether the first copy of a forward has not ended yet.
    pub const fn awaits_first_copy(&self) -> bool {
        self.first_copy.is_some()
    }

    /// Closes all gaps, after a repair or a dismissal.
    pub fn close(&mut self) {
        self.open = None;
        self.first_copy = None;
        self.leftovers = Leftovers::default();
    }

    /// Whether a topic keeps the keys that its store lacks.
    pub fn spares_keys(&self) -> bool {
        self.goal
            .map_or(self.foreign != Foreign::Absent, |goal| goal == Goal::Check)
    }
}

pub fn to_cursor(gaps: &impl Serialize) -> TopicCursor {
    let bytes = dhlrs_codec::encode(gaps, ENCODED_BYTES_MAX).unwrap_or_default();
    TopicCursor {
        position: Some(bytes.into_iter().map(char::from).collect()),
        ..TopicCursor::default()
    }
}

/// Decodes the result of [`to_cursor`].
///
/// # Errors
///
/// [`Corrupt`](StoreErrorKind::Corrupt): the cursor contains no `T`.
pub fn from_cursor<T: DeserializeOwned>(cursor: &TopicCursor) -> Result<T, StoreError> {
    const WHAT: &str = "the record of a gap";
    let characters = cursor.position.as_deref().unwrap_or_default().chars();
    let bytes: Result<Vec<u8>, _> = characters.map(u8::try_from).collect();
    let bytes =
        bytes.map_err(|error| StoreError::with_source(StoreErrorKind::Corrupt, WHAT, error))?;
    dhlrs_codec::decode(&bytes, ENCODED_BYTES_MAX)
        .map_err(|error| StoreError::with_source(StoreErrorKind::Corrupt, WHAT, error))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_cursor_without_gaps_is_an_error() {
        let gaps = Gaps {
            given_up: 200,
            open: Some(GapCause::Overflow),
            ..Gaps::default()
        };
        let mut cursor = to_cursor(&gaps);
        assert_eq!(from_cursor::<Gaps>(&cursor).unwrap(), gaps);
        for position in [None, Some("\u{1}"), Some("\u{100}")] {
            cursor.position = position.map(str::to_owned);
            let error = from_cursor::<Gaps>(&cursor).unwrap_err();
            assert_eq!(error.kind(), StoreErrorKind::Corrupt);
        }
    }
}
