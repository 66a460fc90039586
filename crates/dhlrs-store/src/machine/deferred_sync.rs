//! Deferred syncs: an owned store acknowledges a write once the operating system has accepted it, and syncs within a
//! configured time.

use dhlrs_clock::Time;

use crate::durable::record::Record;
use crate::durable::sync_schedule::{Durability, Unsynced};
use crate::kinds::Kind;
use crate::machine::Store;
use crate::port::{Output, Outputs};

impl Store {
    /// Lets an owned store acknowledge writes up to `within_ms` before their sync.
    pub const fn defer_syncs(&mut self, within_ms: u64) {
        self.state.tickets.sync_within_ms = Some(within_ms);
    }

    /// Whether the store acknowledges writes before their sync.
    #[must_use]
    pub const fn defers_syncs(&self) -> bool {
        self.state.tickets.sync_within_ms.is_some()
    }

    /// Records that a power loss may have removed unsynced commit groups from the log. Call it before the log is read.
    pub const fn note_power_cut(&mut self) {
        self.state.follows_power_cut |= !self.state.was_open;
    }

    /// Returns the monotonic time in ms at which the next sync is due. `None`: no sync is waiting to begin.
    pub(super) fn next_sync_ms(&self) -> Option<u64> {
        self.state.tickets.sync_due_ms().filter(|_| self.is_open())
    }

    pub(super) fn sync_if_due(&mut self, now: Time) {
        if self
            .next_sync_ms()
            .is_none_or(|due_ms| due_ms > now.monotonic_ms)
        {
            return;
        }
        self.state.tickets.require_sync();
        // Only a commit group with a record goes to the disk.
        if !self.state.tickets.has_records() {
            self.state.log(&Record::Materialised(Vec::new()));
        }
    }

    /// Records how a commit group reaches the disk. Call it before the group is released.
    pub(super) fn note_durability(&mut self, now: Time, durability: Durability) {
        let (tickets, published) = (&mut self.state.tickets, &self.state.published);
        match durability {
            Durability::Deferred if tickets.unsynced.is_none() => {
                tickets.unsynced = Some(Unsynced {
                    after_ticket: tickets.released(),
                    after_revision: published.revision,
                    after_tree: published.tree.clone(),
                    since_ms: now.monotonic_ms,
                });
            }
            Durability::Synced => tickets.unsynced = None,
            Durability::Deferred | Durability::Needless => {}
        }
    }

    /// Logs a power cut, unless the log already contains it. The record interrupts the sessions, which may have lost
    /// acknowledged counters.
    pub(super) fn begin_after_power_cut(&mut self, out: &mut Outputs) {
        let state = &mut self.state;
        // Other store kinds leave records unsynced only if those records are safe to lose.
        if !matches!(self.kind, Kind::Owned) || state.begins == state.head.incarnation {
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
}
