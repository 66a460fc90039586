//! The memory of a replica, and the pause of its intake while the process is full or about to stop.

use dhlrs_clock::Time;
use dhlrs_store_core::port::Outputs;
use dhlrs_store_core::port::memory::{Footprint, MemoryPressure};
use dhlrs_store_core::state::State;

use crate::replica::Feeds;
use crate::replicated::{ReplicaContext, Replicated};

impl Replicated {
    pub fn footprint(&self, state: &State) -> Footprint {
        let (bag, replica) = (&state.head.bag, &self.replica);
        Footprint {
            // After a restart, the reducer has its own copies of the values.
            data_bytes: 2 * bag.memory_bytes()
                + replica.reducer.memory_bytes()
                + replica.history_memory_bytes as u64,
            reserve_bytes: replica.reducer.reserve_bytes(bag.len()),
            window_bytes: 0,
        }
    }

    /// Pauses or resumes the intake of events.
    pub(crate) fn follow_memory(
        &mut self,
        cx: &mut ReplicaContext<'_>,
        now: Time,
        out: &mut Outputs,
    ) {
        if self.is_pause_outdated(cx.state) {
            _ = self.drive(cx, now, out, |machine, outputs| {
                machine.set_paused(now, !machine.is_paused(), outputs);
                Ok(())
            });
        }
    }

    pub(crate) fn is_pause_outdated(&self, state: &State) -> bool {
        matches!(&self.replica.feeds, Feeds::Gossiping(machine) if machine.is_paused() != self.must_pause(state))
    }

    fn must_pause(&self, state: &State) -> bool {
        // A compaction needs the acknowledgement of each writer, which follows that writer's other events. Replicas that
        // become full together would wait for each other, so these events may use the headroom.
        let awaits_compaction = || self.can_compact() && self.replica.reducer.wants_mark();
        state.is_leaving
            || state.memory.pressure == MemoryPressure::Full
                && (state.memory.is_exhausted || !awaits_compaction())
    }

    /// Returns the memory that the replica may need after it has continued from a checkpoint.
    pub(crate) fn checkpoint_room_bytes(&self, state: &State) -> u64 {
        let own = self.footprint(state);
        let bytes_max = state.memory.store_bytes_max.unwrap_or(u64::MAX);
        bytes_max.max(own.data_bytes + own.reserve_bytes)
    }
}
