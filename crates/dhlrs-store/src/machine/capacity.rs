//! Counts the memory of a store, and refuses the writes for which memory or disks have no room.
//!
//! The limit applies to a count, not to the resident size. That size does not fall after a removal, and includes the
//! memory of an embedding program. The count omits requests in flight and pinned snapshots.

use dhlrs_clock::Time;
use dhlrs_wire::{Intent, Refusal, RefusalKind, WriteOrigin};

use crate::kinds::Kind;
use crate::kinds::growth::{fills_disks, grows_owned, grows_replica, grows_strong};
use crate::machine::Store;
use crate::port::memory::{Footprint, MemoryPressure, MemoryState};

const MORE_MEMORY: &str = "more memory and a larger --memory-max";

impl Store {
    /// Estimates the store's memory. The cost does not depend on the amount of data.
    #[must_use]
    pub fn footprint(&self) -> Footprint {
        let tree_bytes = self.state.head.bag.memory_bytes();
        let own = match &self.kind {
            Kind::Owned | Kind::Strong(_) | Kind::Mirror(_) => Footprint {
                data_bytes: tree_bytes,
                ..Footprint::default()
            },
            Kind::Replicated(own) => own.footprint(&self.state),
            Kind::Ruled(own) => own.footprint(&self.state),
        };
        Footprint {
            reserve_bytes: own.reserve_bytes,
            data_bytes: own.data_bytes
                + self.state.head.deadlines.memory_bytes()
                + self.serving.searches.indexes.memory_bytes()
                + self.serving.searches.failing.memory_bytes()
                + self.serving.forwards.memory_bytes(),
            window_bytes: self
                .serving
                .watches
                .memory_bytes(&self.serving.reads.replaced),
        }
    }

    /// Drops the oldest changes until [`Footprint::window_bytes`] is at most `bytes`.
    pub fn shrink_window(&mut self, bytes: u64) {
        self.serving
            .watches
            .shrink_to(bytes, &self.serving.reads.replaced);
    }

    /// Sets the state of the process's memory, for the following inputs.
    pub const fn set_memory(&mut self, memory: MemoryState) {
        self.state.memory = memory;
    }

    /// Records that the write of one of this store's triggers was refused.
    pub fn note_refused_trigger(&mut self, now: Time, refusal: &Refusal) {
        self.state.emitted.note_refused(now, refusal);
    }

    /// Returns a further sentence for a message about low memory, if a removal from this store may not help.
    #[must_use]
    pub fn memory_remark(&self) -> &'static str {
        match &self.kind {
            Kind::Replicated(own) if own.can_compact() => {
                ". This replica frees history only by compaction, which needs the root-key node and all writers: connect them, or see `dhlrs evict --help`"
            }
            Kind::Replicated(own) if own.replica.replication.retains_all => {
                ". This replica keeps all history, so a removal frees only a part of its memory: end retain=all with `dhlrs setup drop retain STORE`, and restart without it"
            }
            Kind::Replicated(_) => {
                ". This replica never frees its history, so a removal frees only a part of its memory: export the store, and import it into a store that `serve --root-key FILE` compacts"
            }
            _ => "",
        }
    }

    /// Refuses a write that would grow a full store.
    pub(super) fn check_room(&self, intent: &Intent) -> Result<(), Refusal> {
        let is_full = self.state.memory.pressure == MemoryPressure::Full;
        let bag = &self.state.head.bag;
        let usual = || {
            let node = &self.state.config.node;
            let remark = self.memory_remark();
            format!(
                "the memory of {node} is full: remove data there, or give it {MORE_MEMORY}{remark}"
            )
        };
        let message = match &self.kind {
            Kind::Owned if is_full && grows_owned(bag, intent) => usual(),
            Kind::Strong(own) if own.group.lacks_room && fills_disks(bag, intent) => {
                "the disks of the cluster are nearly full: remove data, or free space on the disks"
                    .to_owned()
            }
            Kind::Strong(own)
                if (is_full || own.group.lacks_memory) && grows_strong(bag, intent) =>
            {
                format!(
                    "the memory of a member is full: remove data, or give the members {MORE_MEMORY}"
                )
            }
            Kind::Replicated(_) if is_full && grows_replica(bag, intent) => usual(),
            // Mirrors and rules check their room before they write, because they would be wrong if they left out changes.
            _ => return Ok(()),
        };
        Err(Refusal::new(RefusalKind::StoreFull, message))
    }

    /// Returns the refusal that makes a forward wait for room. It must consume no counter, because a forward skips such
    /// a message.
    pub(super) fn forward_obstacle(&self, intent: &Intent) -> Option<Refusal> {
        if intent.origin() != WriteOrigin::Forward {
            return None;
        }
        let full = self
            .check_room(intent)
            .err()
            .or_else(|| self.kind.replica()?.check_feeds().err())?;
        Some(Refusal::new(RefusalKind::Unavailable, full.message()))
    }
}
