//! Intents: the changes that a caller requests, before validation.

use dhlrs_bag::{GuardedEdit, MsgId, SubscriberId};
use dhlrs_clock::Stamp;
use dhlrs_codec::bounded_vec;
use serde::{Deserialize, Serialize};

use crate::other_event::OtherEvent;
use crate::refusal::{Refusal, RefusalKind};
use crate::revision::{Incarnation, Revision};

/// The maximum length in bytes of a write's reason, a note that people can read and filters can match.
pub const REASON_BYTES_MAX: usize = 256;
/// Maximum number of subscribers in an intent's causal chain, across all nodes. A longer chain is treated as a loop.
pub const CAUSE_MAX: usize = 16;
/// The maximum number of edits in one intent.
pub const EDITS_MAX: usize = 4_096;
/// The maximum number of custom events in one intent.
pub const EMITTED_MAX: usize = 4_096;
/// The maximum number of refusals listed in the answer to a batch.
pub const FIRST_SKIPPED_MAX: usize = 8;

/// A write request: edits of one store, with their metadata.
///
/// With [`atomic`](Self::atomic), the edits are a transaction: each is validated against the result of the previous
/// edits, and one refusal aborts them all. Otherwise refused edits are skipped and counted; imports use this mode. In
/// both modes, the edits produce one revision.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Intent {
    /// The unique id of the intent: a session and a counter. The intent is applied once, however often it arrives.
    pub msg_id: MsgId,
    /// The edits of the tree, at most [`EDITS_MAX`]. May be empty only if `emitted` is not empty.
    #[serde(deserialize_with = "bounded_vec::<_, _, EDITS_MAX>")]
    pub edits: Vec<GuardedEdit>,
    /// `true`: all edits are applied, or none. `false`: refused edits are skipped.
    pub atomic: bool,
    /// The incarnation that `if_revision` refers to. In any other incarnation, the precondition fails.
    pub incarnation: Option<Incarnation>,
    /// A note that travels with the change, at most [`REASON_BYTES_MAX`].
    pub reason: Option<String>,
    /// The time at which the sender created the intent, according to the sender's clock.
    pub stamp: Stamp,
    /// The subscribers whose reactions led to this intent, oldest first, at most [`CAUSE_MAX`].
    #[serde(deserialize_with = "bounded_vec::<_, _, CAUSE_MAX>")]
    pub cause: Vec<SubscriberId>,
    /// Events of custom kinds, written after the edits. At most [`EMITTED_MAX`]. Only replicated stores accept these
    /// events.
    #[serde(deserialize_with = "bounded_vec::<_, _, EMITTED_MAX>")]
    pub emitted: Vec<OtherEvent>,
}

impl Intent {
    /// Refuses an intent that exceeds a limit, because no process could decode it.
    ///
    /// # Errors
    ///
    /// [`TooLarge`](RefusalKind::TooLarge) if a limit is exceeded. The message states the limit.
    pub fn check_size(&self) -> Result<(), Refusal> {
        let (edits, events) = (self.edits.len(), self.emitted.len());
        let reason_bytes = self.reason.as_ref().map_or(0, String::len);
        let message = if edits > EDITS_MAX {
            format!("{edits} edits in one write, limit {EDITS_MAX}")
        } else if events > EMITTED_MAX {
            format!("{events} events in one write, limit {EMITTED_MAX}")
        } else if reason_bytes > REASON_BYTES_MAX {
            format!("reason too long: {reason_bytes} bytes, limit {REASON_BYTES_MAX}")
        } else {
            return Ok(());
        };
        Err(Refusal::new(RefusalKind::TooLarge, message))
    }
}

/// The result of an accepted intent, as every release knows it. [`WriteOutcome`](crate::WriteOutcome) says more.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Written {
    /// The revision that the intent created, or the current revision if the intent had no effect.
    pub revision: Revision,
    /// The number of bag nodes in a batch that were refused and skipped. Always 0 for an atomic intent.
    pub skipped: u64,
    /// The errors for the first skipped bag nodes, each with the node's path. The items of [`replaced`](Self::replaced)
    /// follow in the same list. The list has at most [`FIRST_SKIPPED_MAX`] items.
    #[serde(deserialize_with = "bounded_vec::<_, _, FIRST_SKIPPED_MAX>")]
    pub first_skipped: Vec<Refusal>,
}

impl Written {
    /// Returns the bags that the intent has replaced by a value as a side effect. Each item is a human-readable string,
    /// with the path and the number of bag nodes that were in the bag. Older versions do not report replaced bags.
    pub fn replaced(&self) -> impl Iterator<Item = &str> {
        let told = self.first_skipped.iter().filter(|told| is_replaced(told));
        told.map(Refusal::message)
    }

    /// Drops the items of [`replaced`](Self::replaced), which a build at protocol level 1 would mistake for refusals.
    pub fn drop_replaced(&mut self) {
        self.first_skipped.retain(|told| !is_replaced(told));
    }

    /// Returns the first few refusals, which explain why nodes of a batch were skipped.
    pub fn refusals(&self) -> impl Iterator<Item = &Refusal> {
        self.first_skipped.iter().filter(|told| !is_replaced(told))
    }
}

// A new field for replaced bags would stop older nodes from decoding the answer. Replaced bags are therefore encoded as
// refusals with an unknown outcome. A real refusal in a batch always has a known outcome.
fn is_replaced(told: &Refusal) -> bool {
    told.outcome_unknown()
}
