//! What a caller wants changed, before anybody has judged it.

use dhlrs_bag::{GuardedEdit, MsgId, SubscriberId};
use dhlrs_clock::Stamp;
use dhlrs_codec::bounded_vec;
use serde::{Deserialize, Serialize};

use crate::other_event::OtherEvent;
use crate::refusal::{Refusal, RefusalKind};
use crate::revision::{Incarnation, Revision};

/// A reason is a note for people and filters.
pub const REASON_BYTES_MAX: usize = 256;
/// Subscribers that an intent may have passed on its way, on all nodes. One more is a loop.
pub const CAUSE_MAX: usize = 16;
/// Edits of one intent.
pub const EDITS_MAX: usize = 4_096;
/// Events of other kinds in one intent.
pub const EMITTED_MAX: usize = 4_096;
/// Refusals that the answer to a batch lists.
pub const FIRST_SKIPPED_MAX: usize = 8;

/// An envelope around edits of one store.
///
/// With [`atomic`](Self::atomic) the edits are a transaction: each is judged on the state that the
/// previous ones left, and one refusal refuses all. Without, refused edits are skipped and counted
/// (how an import travels). Either way they make one revision.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Intent {
    /// Names the intent for ever: session and counter. Applied once, however often it arrives.
    pub msg_id: MsgId,
    /// The edits of the tree, at most [`EDITS_MAX`]. An intent without edits has events.
    #[serde(deserialize_with = "bounded_vec::<_, _, EDITS_MAX>")]
    pub edits: Vec<GuardedEdit>,
    /// All or nothing, or as many as can be.
    pub atomic: bool,
    /// The incarnation that `if_revision` counts in; with another one it does not hold.
    pub incarnation: Option<Incarnation>,
    /// A note that travels with the change, at most [`REASON_BYTES_MAX`].
    pub reason: Option<String>,
    /// When the source made the intent, by its own clock.
    pub stamp: Stamp,
    /// The subscribers whose reaction this is, oldest first, at most [`CAUSE_MAX`].
    #[serde(deserialize_with = "bounded_vec::<_, _, CAUSE_MAX>")]
    pub cause: Vec<SubscriberId>,
    /// Events of kinds that the tree does not know, after the edits, at most [`EMITTED_MAX`]. Only replicated stores
    /// take them.
    #[serde(deserialize_with = "bounded_vec::<_, _, EMITTED_MAX>")]
    pub emitted: Vec<OtherEvent>,
}

impl Intent {
    /// Refuses an intent that is over a limit, which no process could decode.
    ///
    /// # Errors
    ///
    /// [`TooLarge`](RefusalKind::TooLarge), with the limit.
    pub fn check_size(&self) -> Result<(), Refusal> {
        let (edits, events) = (self.edits.len(), self.emitted.len());
        let reason_bytes = self.reason.as_ref().map_or(0, String::len);
        let message = if edits > EDITS_MAX {
            format!("{edits} edits at once, limit {EDITS_MAX}")
        } else if events > EMITTED_MAX {
            format!("{events} events at once, limit {EMITTED_MAX}")
        } else if reason_bytes > REASON_BYTES_MAX {
            format!("a reason of {reason_bytes} bytes, limit {REASON_BYTES_MAX}")
        } else {
            return Ok(());
        };
        Err(Refusal::new(RefusalKind::TooLarge, message))
    }
}

/// How an intent ended that was not refused.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Written {
    /// The revision that the intent made, or the present one if it had no effect.
    pub revision: Revision,
    /// Nodes of a batch that were refused and skipped; 0 where the intent was atomic.
    pub skipped: u64,
    /// The first of those refusals, each with its path, then the items of [`replaced`](Self::replaced); at most
    /// [`FIRST_SKIPPED_MAX`] in all.
    #[serde(deserialize_with = "bounded_vec::<_, _, FIRST_SKIPPED_MAX>")]
    pub first_skipped: Vec<Refusal>,
}

impl Written {
    /// The bags that the intent has replaced by a value as a side effect. Each item is a text for people, with the path and
    /// the number of bag nodes that were in the bag. Older nodes report none.
    pub fn replaced(&self) -> impl Iterator<Item = &str> {
        let told = self.first_skipped.iter().filter(|told| is_replaced(told));
        told.map(Refusal::message)
    }

    /// Drops the items of [`replaced`](Self::replaced), which a build of level 1 would take for refusals.
    pub fn drop_replaced(&mut self) {
        self.first_skipped.retain(|told| !is_replaced(told));
    }

    /// The answer to a write with [`Extra::Once`](crate::Extra::Once). Such a write is atomic, so the receipt has the place of
    /// the refusals.
    #[doc(hidden)]
    #[must_use]
    pub fn with_receipt(revision: Revision, receipt: &str) -> Self {
        let first_skipped = vec![Refusal::new(
            RefusalKind::AlreadyApplied { revision },
            receipt,
        )];
        Self {
            revision,
            skipped: 0,
            first_skipped,
        }
    }

    #[doc(hidden)]
    #[must_use]
    pub fn receipt(&self) -> Option<&str> {
        let first = self.first_skipped.first()?;
        matches!(first.kind(), RefusalKind::AlreadyApplied { .. }).then(|| first.message())
    }

    /// Why nodes of a batch were skipped: the first of the refusals.
    pub fn refusals(&self) -> impl Iterator<Item = &Refusal> {
        self.first_skipped.iter().filter(|told| !is_replaced(told))
    }
}

// Answers have no field of their own for what was replaced, and older nodes read them. A refusal of a batch always knows
// its outcome.
fn is_replaced(told: &Refusal) -> bool {
    told.outcome_unknown()
}
