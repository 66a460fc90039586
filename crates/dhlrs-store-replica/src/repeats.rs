//! A caller's `set` of an unchanged value must beat an earlier concurrent write. It becomes an event, unless the replica
//! has written or repeated the value recently, as a sensor does. The replica then logs only the time, and writes the value
//! once an earlier write has replaced it.

use dhlrs_bag::{Change, NodeId, Value};
use dhlrs_clock::Stamp;
use dhlrs_reducer::Repetition;
use dhlrs_store_core::durable::replica::LocalFact;
use dhlrs_store_core::state::State;

use crate::parts::local_facts::LocalFacts;
use crate::replica::Replica;

/// A repetition within this time in ms after the last one needs no event.
const RECENT_MS_MAX: u64 = 600_000;
/// The number of saved repetitions at which those of removed bag nodes are first dropped.
const PRUNED_REPEATS_MIN: usize = 1_024;

/// The work on saved repetitions that is still to do. It is not persisted.
#[derive(Debug, Default)]
pub(crate) struct Repeats {
    /// The bag nodes with a saved repetition that a merge has changed.
    pub(crate) changed: Vec<NodeId>,
    /// The number of saved repetitions after the last pruning.
    pruned_len: usize,
}

impl Repeats {
    /// Saves the repetitions of a write. `stamp` must rank before the write's events.
    pub(crate) fn save(
        &mut self,
        replica: &mut Replica,
        state: &mut State,
        stamp: Stamp,
        repeats: Vec<(NodeId, Value)>,
    ) {
        for (node, value) in repeats {
            replica.log_fact(state, LocalFact::Repeated { node, stamp, value });
        }
        let saved = &mut replica.facts.repeats;
        if saved.len() > PRUNED_REPEATS_MIN.max(2 * self.pruned_len) {
            saved.retain(|id, _| state.head.bag.node_by_id(*id).is_some());
            self.pruned_len = saved.len();
        }
    }

    pub(crate) fn note_merged(&mut self, facts: &LocalFacts, changes: &[Change]) {
        if !facts.repeats.is_empty() {
            let ids = changes.iter().map(|change| change.id);
            self.changed
                .extend(ids.filter(|id| facts.repeats.contains_key(id)));
        }
    }

    /// A process may have ended between a merge and its answer.
    pub(crate) fn check_all(&mut self, facts: &LocalFacts) {
        self.changed = Vec::from_iter(facts.repeats.keys().copied());
    }
}

/// Whether a repetition is saved instead of written.
pub(crate) fn is_recent(replica: &Replica, repetition: &Repetition, now_ms: u64) -> bool {
    repetition.last.is_some_and(|last| {
        let own = (last.dot.feed.author == replica.key()).then_some(last.stamp);
        let saved = replica.facts.repeats.get(&repetition.node);
        let saved = saved.map(|(stamp, _)| *stamp);
        own.max(saved)
            .is_some_and(|stamp| now_ms.saturating_sub(stamp.wall_ms()) < RECENT_MS_MAX)
    })
}
