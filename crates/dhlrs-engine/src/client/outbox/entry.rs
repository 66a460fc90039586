//! One write in the outbox, and the effect of refusals on it.

use dhlrs_wire::{Answer, Extra, Refusal, RefusalCause, RefusalKind};

use super::{Effect, OwnWrite};
use crate::requests::origin::Origin;

#[derive(Debug)]
pub(super) struct Entry {
    /// The write. Its `msg_id` has counter 0 until it is first sent.
    pub(super) write: OwnWrite,
    /// The caller that waits for the answer. `None`: the caller no longer waits.
    pub(super) caller: Option<Origin>,
    /// Monotonic time in ms at which the caller's timeout ends.
    pub(super) deadline_ms: u64,
    /// Monotonic time in ms of the call.
    pub(super) since_ms: u64,
    /// Number of attempts that may have applied the write.
    pub(super) attempts: u32,
    /// The size of the write's edits and events in bytes.
    pub(super) bytes: usize,
    /// Whether an attempt is in flight.
    pub(super) is_in_flight: bool,
}

impl Entry {
    pub(super) fn counter(&self) -> u64 {
        self.write.intent.msg_id.counter
    }

    pub(super) fn is_empty(&self) -> bool {
        self.write.intent.edits.is_empty()
            && self.write.intent.emitted.is_empty()
            && !self.write.intent.extras.iter().any(Extra::has_effect)
    }

    pub(super) fn clear(&mut self) {
        self.write.intent.edits.clear();
        self.write.intent.emitted.clear();
        self.write.intent.extras.clear();
    }

    /// Fails an undeliverable write without failing its session. A write is undeliverable if it is too large, is
    /// denied, or cannot be decoded. The store may not have seen the write's counter, so the
    /// entry is kept and resent without content. The store refuses the empty write and consumes the counter, so that
    /// later writes can proceed. Returns whether the write has failed.
    pub(super) fn withdraw_if_undeliverable(
        &mut self,
        refusal: &Refusal,
        effects: &mut Vec<Effect>,
    ) -> bool {
        let refusal = match refusal.kind() {
            RefusalKind::TooLarge if !self.is_empty() => refusal.clone(),
            RefusalKind::Denied | RefusalKind::Unsupported if !self.is_empty() => {
                self.take_back(refusal.outcome_unknown());
                self.mark(refusal.clone())
            }
            // The next writes need not wait for a peer that may be away for days.
            RefusalKind::Unavailable
                if refusal.specific_cause() == Some(RefusalCause::NotCaughtUp)
                    && !self.is_empty() =>
            {
                self.take_back(false);
                self.mark(refusal.clone())
            }
            _ => return false,
        };
        self.clear();
        self.is_in_flight = false;
        if let Some(caller) = self.caller.take() {
            let result = Err(refusal);
            effects.push(Effect::Answer { caller, result });
        }
        true
    }

    /// Records that this write's attempt has ended without an outcome.
    pub(super) fn take_back(&mut self, may_be_applied: bool) {
        self.is_in_flight = false;
        if !may_be_applied {
            self.attempts = self.attempts.saturating_sub(1);
        }
    }

    /// Whether the caller was told that the write was not applied.
    pub(super) fn is_undone(&self) -> bool {
        self.caller.is_none() && self.is_empty() && self.never_left()
    }

    pub(super) fn never_left(&self) -> bool {
        self.attempts == 0 && !self.is_in_flight
    }

    pub(super) fn mark(&self, refusal: Refusal) -> Refusal {
        let may_be_applied = leaves_counter_unused(refusal.kind()) && self.attempts > 0;
        if may_be_applied {
            refusal.with_unknown_outcome()
        } else {
            refusal
        }
    }

    pub(super) fn answer(mut self, result: Answer, effects: &mut Vec<Effect>) {
        let Some(caller) = self.caller.take() else {
            return;
        };
        let result = result.map_err(|refusal| self.mark(refusal));
        effects.push(Effect::Answer { caller, result });
    }
}

/// Whether a refusal of this kind leaves the write's counter unused, because the store's request session did not
/// process the write.
pub(super) fn leaves_counter_unused(kind: RefusalKind) -> bool {
    matches!(
        kind,
        RefusalKind::NoRoute
            | RefusalKind::NoStore
            | RefusalKind::Timeout
            | RefusalKind::Denied
            | RefusalKind::Unavailable
            | RefusalKind::UnknownSession
            | RefusalKind::OutOfOrder { .. }
            | RefusalKind::HopLimit
            | RefusalKind::Overloaded
            | RefusalKind::Unsupported
    )
}

/// Whether opening a session may succeed later without manual intervention. `NoRoute` is not included: a person who
/// mistyped an address should get the error immediately.
pub(super) fn is_transient(kind: RefusalKind) -> bool {
    matches!(
        kind,
        RefusalKind::Unavailable | RefusalKind::Overloaded | RefusalKind::Timeout
    )
}
