//! Deferred syncs: an owned store acknowledges a write once the operating system has accepted it, and syncs within a
//! configured time.

use dhlrs_clock::Time;
use dhlrs_store_core::durable::record::Record;
use dhlrs_store_core::durable::sync_schedule::{Durability, Unsynced};
use dhlrs_store_core::port::{Output, Outputs};
use dhlrs_store_core::state::State;

use crate::kinds::Kind;

/// Returns the monotonic time in ms at which the next sync is due. `None`: no sync is waiting to begin.
pub(crate) fn next_sync_ms(state: &State) -> Option<u64> {
    state
        .commit_groups
        .sync_due_ms()
        .filter(|_| state.is_open())
}

pub(crate) fn sync_if_due(state: &mut State, now: Time) {
    if next_sync_ms(state).is_none_or(|due_ms| due_ms > now.monotonic_ms) {
        return;
    }
    state.commit_groups.require_sync();
    // Only a commit group with a record goes to the disk.
    if !state.commit_groups.has_records() {
        state.log(&Record::Materialised(Vec::new()));
    }
}

/// Records how a commit group reaches the disk. Call it before the group is released.
pub(crate) fn note_durability(state: &mut State, now: Time, durability: Durability) {
    let (commit_groups, published) = (&mut state.commit_groups, &state.published);
    match durability {
        Durability::Deferred if commit_groups.unsynced.is_none() => {
            commit_groups.unsynced = Some(Unsynced {
                after_group: commit_groups.released(),
                after_revision: published.revision,
                after_tree: published.tree.clone(),
                since_ms: now.monotonic_ms,
            });
        }
        Durability::Synced => commit_groups.unsynced = None,
        Durability::Deferred | Durability::Needless => {}
    }
}

/// Logs a power cut, unless the log already contains it. The record interrupts the sessions, which may have lost
/// acknowledged counters.
pub(crate) fn begin_after_power_cut(state: &mut State, kind: &Kind, out: &mut Outputs) {
    // Other store kinds leave records unsynced only if those records are safe to lose.
    if !matches!(kind, Kind::Owned) || state.begins == state.head.incarnation {
        return;
    }
    if state.begins.is_none() {
        out.push(Output::Warning(format!(
            "a power cut may have lost writes that were not synced: the store begins a new incarnation after revision {}",
            state.head.revision
        )));
    }
    let successor = state.head.draw_successor(&mut state.names);
    let incarnation = *state.begins.get_or_insert(successor);
    state.log_and_replay(Record::Continued(incarnation));
}
