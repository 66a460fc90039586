//! Deferred syncs: an owned store acknowledges a write when the system has it, and syncs within a set time.

use dhlrs_clock::Time;

use crate::durable::record::Record;
use crate::durable::syncing::{Durability, Unsynced};
use crate::kinds::Kind;
use crate::machine::Store;
use crate::port::{Output, Outputs};

impl Store {
    /// Lets an owned store acknowledge writes up to `within_ms` before their sync.
    #[doc(hidden)]
    pub const fn defer_syncs(&mut self, within_ms: u64) {
        self.state.tickets.sync_within_ms = Some(within_ms);
    }

    /// Notes that a power cut may have taken unsynced tickets from the log. Call it before the log is read.
    #[doc(hidden)]
    pub const fn note_power_cut(&mut self) {
        self.state.follows_power_cut |= !self.state.was_open;
    }

    /// Monotonic time in ms at which the next sync is due. `None`: none is waiting to begin.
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
        // Only a ticket with a record goes to the disk.
        if !self.state.tickets.has_records() {
            self.state.log(&Record::Materialised(Vec::new()));
        }
    }

    /// Call it before a ticket is released.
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

    /// Begins an incarnation that continues the last one, unless the log has it already. Readers may know revisions whose
    /// numbers are now used again.
    pub(super) fn begin_after_power_cut(&mut self, out: &mut Outputs) {
        let state = &mut self.state;
        // Other kinds leave only dispensable records unsynced.
        if !matches!(self.kind, Kind::Owned) || state.begins == state.head.incarnation {
            return;
        }
        if state.begins.is_none() {
            self.serving.watches.begin_history(state.head.revision);
            out.push(Output::Warning(format!(
                "a power cut may have taken writes that were not synced: the store begins a new incarnation after revision {}",
                state.head.revision
            )));
        }
        let successor = state.head.incarnation().successor(state.random());
        let incarnation = *state.begins.get_or_insert(successor);
        state.log_and_replay(Record::Continued(incarnation));
    }
}
