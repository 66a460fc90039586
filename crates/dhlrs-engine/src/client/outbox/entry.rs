//! One write in the outbox, and the effect of refusals on it.

use dhlrs_wire::{Extra, Refusal, RefusalKind, Reply};

use super::Effect;
use crate::CallId;
use crate::requests::body::OwnWrite;

#[derive(Debug)]
pub(super) struct Entry {
    /// The write. Its `msg_id` has counter 0 until it is first sent.
    pub(super) write: OwnWrite,
    /// The caller that waits for the answer. `None`: it no longer waits.
    pub(super) call: Option<CallId>,
    /// Monotonic time in ms at which the caller's timeout ends.
    pub(super) deadline_ms: u64,
    /// Monotonic time in ms of the call.
    pub(super) since_ms: u64,
    /// Number of attempts that may have applied the write.
    pub(super) attempts: u32,
    /// The size of its edits and events.
    pub(super) bytes: usize,
    /// Whether an attempt is in flight.
    pub(super) under_way: bool,
}

impl Entry {
    pub(super) fn counter(&self) -> u64 {
        self.write.intent.msg_id.counter
    }

    pub(super) fn is_empty(&self) -> bool {
        self.write.intent.edits.is_empty() && self.write.intent.emitted.is_empty() && !self.adds()
    }

    fn adds(&self) -> bool {
        Extra::adds(&self.write.extras).next().is_some()
    }

    pub(super) fn clear(&mut self) {
        self.write.intent.edits.clear();
        self.write.intent.emitted.clear();
        self.write.extras.clear();
    }

    /// Fails this write alone if it cannot reach its store: it is too large for a message, or a process cannot decode its
    /// extras. The store may not have seen its counter then, so the entry stays and is sent again without content. The store
    /// refuses that and uses up the counter, and later writes can go on. Returns whether the write has failed.
    pub(super) fn withdraw_if_undeliverable(
        &mut self,
        refusal: &Refusal,
        effects: &mut Vec<Effect>,
    ) -> bool {
        let refusal = match refusal.kind() {
            RefusalKind::TooLarge if !self.is_empty() => refusal.clone(),
            RefusalKind::Unsupported if !self.write.extras.is_empty() => {
                if !refusal.outcome_unknown() {
                    self.attempts = self.attempts.saturating_sub(1);
                }
                let what = match self.write.extras.contains(&Extra::Confirm) {
                    _ if self.adds() => "has an add",
                    true => "confirms its values",
                    false => "has a guard",
                };
                let message = format!("the write {what}, and {}", refusal.message());
                self.mark(Refusal::new(RefusalKind::Unsupported, message))
            }
            _ => return false,
        };
        self.clear();
        self.under_way = false;
        if let Some(call) = self.call.take() {
            let result = Err(refusal);
            effects.push(Effect::Answer { call, result });
        }
        true
    }

    /// Notes that its attempt has ended without an outcome.
    pub(super) fn take_back(&mut self, may_be_applied: bool) {
        self.under_way = false;
        if !may_be_applied {
            self.attempts = self.attempts.saturating_sub(1);
        }
    }

    /// Whether the caller was told that nothing was done.
    pub(super) fn is_undone(&self) -> bool {
        self.call.is_none() && self.is_empty() && self.never_left()
    }

    pub(super) fn never_left(&self) -> bool {
        self.attempts == 0 && !self.under_way
    }

    pub(super) fn mark(&self, refusal: Refusal) -> Refusal {
        let told = is_from_the_way(refusal.kind()) && self.attempts > 0;
        if told {
            refusal.with_unknown_outcome()
        } else {
            refusal
        }
    }

    pub(super) fn answer(self, result: Result<Reply, Refusal>, effects: &mut Vec<Effect>) {
        let Some(call) = self.call else { return };
        let result = result.map_err(|refusal| self.mark(refusal));
        effects.push(Effect::Answer { call, result });
    }
}

/// Whether a refusal did not come from the store's request session, so that the write's counter is not used up.
pub(super) fn is_from_the_way(kind: RefusalKind) -> bool {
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

/// Whether opening a session may succeed later without a change by a person. `NoRoute` is not included: a person who
/// mistyped an address should learn it at once.
pub(super) fn passes_by_itself(kind: RefusalKind) -> bool {
    matches!(
        kind,
        RefusalKind::Unavailable | RefusalKind::Overloaded | RefusalKind::Timeout
    )
}
