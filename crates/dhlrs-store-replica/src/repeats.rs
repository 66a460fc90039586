//! A caller's `set` of an unchanged value must beat an earlier concurrent write. It becomes an event, unless the replica
//! has written or repeated the value recently, as a sensor does. The replica then logs only the time, and writes the value
//! once an earlier write has replaced it.

use dhlrs_bag::{Change, Meta, NodeId, Value};
use dhlrs_clock::{Stamp, Time};
use dhlrs_feed::Payload;
use dhlrs_reducer::Repetition;
use dhlrs_store_core::durable::replica::LocalFact;
use dhlrs_store_core::state::State;

use crate::replica::Replica;
use crate::replicated::{ReplicaContext, Replicated};

/// A repetition within this time in ms after the last one needs no event.
const RECENT_MS_MAX: u64 = 600_000;
/// The number of saved repetitions at which those of removed bag nodes are first dropped.
const PRUNED_REPEATS_MIN: usize = 1_024;

/// The work on saved repetitions that is still to do. It is not persisted.
#[derive(Debug, Default)]
pub(crate) struct Repeats {
    /// The bag nodes with a saved repetition that a merge has changed.
    changed: Vec<NodeId>,
    /// The number of saved repetitions after the last pruning.
    pruned_len: usize,
}

impl Replica {
    /// Whether a repetition is saved instead of written.
    pub(crate) fn is_recent(&self, repetition: &Repetition, now_ms: u64) -> bool {
        repetition.last.is_some_and(|last| {
            let own = (last.dot.feed.author == self.key()).then_some(last.stamp);
            let saved = self
                .facts
                .repeats
                .get(&repetition.node)
                .map(|(stamp, _)| *stamp);
            own.max(saved)
                .is_some_and(|stamp| now_ms.saturating_sub(stamp.wall_ms()) < RECENT_MS_MAX)
        })
    }
}

impl Replicated {
    /// Saves the repetitions of a write. `stamp` must rank before the write's events.
    pub(crate) fn save_repeats(
        &mut self,
        state: &mut State,
        stamp: Stamp,
        repeats: Vec<(NodeId, Value)>,
    ) {
        for (node, value) in repeats {
            self.replica
                .log_fact(state, LocalFact::Repeated { node, stamp, value });
        }
        let saved = &mut self.replica.facts.repeats;
        if saved.len() > PRUNED_REPEATS_MIN.max(2 * self.repeats.pruned_len) {
            saved.retain(|id, _| state.head.bag.node_by_id(*id).is_some());
            self.repeats.pruned_len = saved.len();
        }
    }

    pub(crate) fn note_merged(&mut self, changes: &[Change]) {
        let saved = &self.replica.facts.repeats;
        if !saved.is_empty() {
            let ids = changes.iter().map(|change| change.id);
            self.repeats
                .changed
                .extend(ids.filter(|id| saved.contains_key(id)));
        }
    }

    /// A process may have ended between a merge and its answer.
    pub(crate) fn check_all_repeats(&mut self) {
        self.repeats.changed = Vec::from_iter(self.replica.facts.repeats.keys().copied());
    }

    /// Writes the saved values that earlier writes have replaced. It waits for the end of a catch-up, which may still
    /// bring a later write.
    pub(crate) fn write_overtaken_repeats(&mut self, cx: &mut ReplicaContext<'_>, now: Time) {
        if self.repeats.changed.is_empty()
            || self.replica.is_catching_up()
            || self.replica.awaits_feed().is_some()
        {
            return;
        }
        for id in std::mem::take(&mut self.repeats.changed) {
            let Some((stamp, value)) = self.replica.facts.repeats.get(&id) else {
                continue;
            };
            if self.replica.reducer.value(id) == Some(value) {
                continue;
            }
            let writes = self.replica.reducer.overtaken_writes(id, value, *stamp);
            self.replica.facts.repeats.remove(&id);
            if let Some(ops) = writes {
                let transactions =
                    Vec::from_iter(ops.into_iter().map(|op| vec![Payload::Tree(op)]));
                // This fails only if the replica has lost its right to write.
                _ = self.write_own(cx, now, Meta::default(), transactions, Vec::new());
            }
        }
    }
}
