//! The memory of a rule store, and the retries of rules that were stopped for lack of it.

use dhlrs_clock::Time;
use dhlrs_rules::Reasoner;
use dhlrs_store_core::kinds::concluded::Concluded;
use dhlrs_store_core::port::Outputs;
use dhlrs_store_core::port::memory::Footprint;
use dhlrs_store_core::state::State;

use crate::rule_store::{RuleContext, RuleStore};

/// One step may retract all conclusions, which needs this many times their memory in addition.
const RESERVE_FACTOR: u64 = 2;
/// The pause before the first retry, and between two checks whether a retry may succeed, in ms.
const RETRY_MS_MIN: u64 = 2_000;
/// A retry evaluates all rules, so the pause doubles after each failure, up to this time in ms.
const RETRY_MS_MAX: u64 = 300_000;
/// The room must grow by 1/N to justify a retry with the same facts.
const GROWTH_SHARE: u64 = 16;

/// The last evaluation in which a rule did not fit.
#[derive(Debug)]
pub(crate) struct Shortage {
    /// The memory that the store could use.
    bytes_max: u64,
    /// The value of [`RuleStore::fact_steps`]. `None`: it is unknown.
    fact_steps: Option<u64>,
    /// Monotonic time in ms.
    at_ms: u64,
    /// The time in ms after `at_ms` from which changed facts cause a retry.
    pause_ms: u64,
    /// Monotonic time in ms of the next check.
    check_ms: u64,
}

impl RuleStore {
    pub fn footprint(&self, state: &State) -> Footprint {
        let reasoner_bytes = self.reasoner.as_deref().map_or(0, Reasoner::memory_bytes);
        let data_bytes = state.head.bag.memory_bytes() + reasoner_bytes;
        Footprint {
            data_bytes,
            reserve_bytes: RESERVE_FACTOR * data_bytes,
            window_bytes: 0,
        }
    }

    /// Returns the memory that the next step may add.
    pub(crate) fn room_bytes(&self, state: &State) -> u64 {
        let Some(bytes_max) = state.memory.store_bytes_max else {
            return u64::MAX;
        };
        // The first step counts all conclusions as new, including those that the tree has.
        let used_bytes = if self.has_begun() {
            self.footprint(state).data_bytes
        } else {
            0
        };
        (bytes_max / (1 + RESERVE_FACTOR)).saturating_sub(used_bytes)
    }

    /// Evaluates all rules again, if one has not fit, and the facts have changed or the room has grown since then.
    pub(crate) fn retry_stopped(
        &mut self,
        cx: &RuleContext<'_>,
        now: Time,
        out: &mut Outputs,
    ) -> Option<Concluded> {
        if !self.reasoner.as_deref().is_some_and(Reasoner::lacks_memory) {
            self.shortage = None;
            return None;
        }
        let bytes_max = cx.state.memory.store_bytes_max.unwrap_or(u64::MAX);
        let now_ms = now.monotonic_ms;
        let last = self.shortage.get_or_insert(Shortage {
            bytes_max,
            fact_steps: None,
            at_ms: now_ms,
            pause_ms: RETRY_MS_MIN,
            check_ms: now_ms + RETRY_MS_MIN,
        });
        if now_ms < last.check_ms {
            return None;
        }
        last.check_ms = now_ms + RETRY_MS_MIN;
        let has_grown = bytes_max.saturating_sub(last.bytes_max) > last.bytes_max / GROWTH_SHARE;
        let has_changed = self.tests_time || last.fact_steps != Some(self.fact_steps);
        let is_due = has_grown || has_changed && now_ms >= last.at_ms + last.pause_ms;
        // A new beginning would repeat the reactions in flight, and forget how many of its tries a call has used.
        let counts_tries = self.reasoner.as_deref().is_some_and(Reasoner::counts_tries);
        let is_idle =
            self.under_way.is_empty() && !counts_tries && self.next.is_none() && !self.has_history;
        if !is_due || !is_idle {
            return None;
        }
        *last = Shortage {
            bytes_max,
            // The new beginning resets the count.
            fact_steps: Some(0),
            at_ms: now_ms,
            pause_ms: (2 * last.pause_ms).min(RETRY_MS_MAX),
            check_ms: last.check_ms,
        };
        self.begin_anew();
        self.take_on(cx, now, out)
    }

    /// Returns the monotonic time in ms at which [`retry_stopped`](Self::retry_stopped) is due.
    pub(crate) fn retry_wake_ms(&self) -> Option<u64> {
        let shortage = self.shortage.as_ref().filter(|_| self.has_begun())?;
        Some(shortage.check_ms)
    }
}
