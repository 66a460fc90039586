//! Intents: the changes that a caller requests, before validation.

use dhlrs_bag::{GuardedEdit, MsgId, SubscriberId};
use dhlrs_clock::Stamp;
use dhlrs_codec::bounded_vec;
use serde::{Deserialize, Serialize};

use crate::extra::{EXTRAS_MAX, Extra};
use crate::other_event::OtherEvent;
use crate::refusal::{Refusal, RefusalKind};
use crate::revision::Incarnation;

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
    /// The edits of the tree, at most [`EDITS_MAX`]. May be empty only beside an event, or an extra with an effect.
    #[serde(deserialize_with = "bounded_vec::<_, _, EDITS_MAX>")]
    pub edits: Vec<GuardedEdit>,
    /// `true`: all edits are applied, or none. `false`: refused edits are skipped.
    pub atomic: bool,
    /// The incarnation that `if_revision` refers to. If the store lacks that revision, the precondition fails.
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
    /// Further preconditions and options, at most [`EXTRAS_MAX`].
    #[serde(deserialize_with = "bounded_vec::<_, _, EXTRAS_MAX>")]
    pub extras: Vec<Extra>,
}

impl Intent {
    /// Refuses an intent that exceeds a limit, because no process could decode it.
    ///
    /// # Errors
    ///
    /// [`TooLarge`](RefusalKind::TooLarge) if a limit is exceeded. The message states the limit.
    pub fn check_size(&self) -> Result<(), Refusal> {
        let (edits, events, extras) = (self.edits.len(), self.emitted.len(), self.extras.len());
        let reason_bytes = self.reason.as_ref().map_or(0, String::len);
        let message = if edits > EDITS_MAX {
            format!("{edits} edits in one write, limit {EDITS_MAX}")
        } else if events > EMITTED_MAX {
            format!("{events} events in one write, limit {EMITTED_MAX}")
        } else if extras > EXTRAS_MAX {
            format!("{extras} preconditions, adds and options in one write, limit {EXTRAS_MAX}")
        } else if reason_bytes > REASON_BYTES_MAX {
            format!("reason too long: {reason_bytes} bytes, limit {REASON_BYTES_MAX}")
        } else {
            return Ok(());
        };
        Err(Refusal::new(RefusalKind::TooLarge, message))
    }
}
