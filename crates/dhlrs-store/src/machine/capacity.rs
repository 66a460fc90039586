//! Counts the memory of a store, and refuses the writes for which memory or disks have no room.
//!
//! The limit applies to a count, not to the resident size. That size does not fall after a removal, and includes the
//! memory of an embedding program. The count omits requests in flight and pinned snapshots.

use dhlrs_store_core::port::memory::{Footprint, MemoryPressure};
use dhlrs_store_core::state::State;
use dhlrs_wire::{Intent, Refusal, RefusalKind, WriteOrigin};

use crate::kinds::Kind;
use crate::kinds::growth::{fills_disks, grows_owned, grows_replica, grows_strong};
use crate::serving::Serving;

const MORE_MEMORY: &str = "more memory and a larger --memory-max";

pub(crate) fn footprint(state: &State, serving: &Serving, kind: &Kind) -> Footprint {
    let tree_bytes = state.head.bag.memory_bytes();
    let own = match kind {
        Kind::Owned | Kind::Strong(_) | Kind::Mirror(_) => Footprint {
            data_bytes: tree_bytes,
            ..Footprint::default()
        },
        #[cfg(feature = "replicated")]
        Kind::Replicated(own) => own.footprint(state),
        #[cfg(feature = "rules")]
        Kind::RuleStore(own) => own.footprint(state),
    };
    Footprint {
        reserve_bytes: own.reserve_bytes,
        data_bytes: own.data_bytes
            + state.head.deadlines.memory_bytes()
            + serving.searches.indexes.memory_bytes()
            + serving.searches.failing.memory_bytes()
            + serving.forwards.memory_bytes(),
        window_bytes: serving.watches.memory_bytes(&serving.reads.replaced),
    }
}

pub(crate) fn memory_remark(kind: &Kind) -> &'static str {
    match kind {
        #[cfg(feature = "replicated")]
        Kind::Replicated(own) if own.can_compact() => {
            ". This replica frees history only by compaction, which needs the root-key node and all writers: connect them, or see `dhlrs evict --help`"
        }
        #[cfg(feature = "replicated")]
        Kind::Replicated(own) if own.replica.retains_all() => {
            ". This replica keeps all history, so a removal frees only a part of its memory: end retain=all with `dhlrs setup drop retain STORE`, and restart without it"
        }
        #[cfg(feature = "replicated")]
        Kind::Replicated(_) => {
            ". This replica never frees its history, so a removal frees only a part of its memory: export the store, and import it into a store that `serve --root-key FILE` compacts"
        }
        _ => "",
    }
}

/// Refuses a write that would grow a full store.
pub(crate) fn check_room(state: &State, kind: &Kind, intent: &Intent) -> Result<(), Refusal> {
    let is_full = state.memory.pressure == MemoryPressure::Full;
    let bag = &state.head.bag;
    let usual = || {
        let node = &state.config.node;
        let remark = memory_remark(kind);
        format!("the memory of {node} is full: remove data there, or give it {MORE_MEMORY}{remark}")
    };
    let message = match kind {
        Kind::Owned if is_full && grows_owned(bag, intent) => usual(),
        Kind::Strong(own) if own.group.lacks_room && fills_disks(bag, intent) => {
            "the disks of the cluster are nearly full: remove data, or free space on the disks"
                .to_owned()
        }
        Kind::Strong(own) if (is_full || own.group.lacks_memory) && grows_strong(bag, intent) => {
            format!(
                "the memory of a member is full: remove data, or give the members {MORE_MEMORY}"
            )
        }
        #[cfg(feature = "replicated")]
        Kind::Replicated(_) if is_full && grows_replica(bag, intent) => usual(),
        // Mirrors and rules check their room before they write, because they would be wrong if they left out changes.
        _ => return Ok(()),
    };
    Err(Refusal::new(RefusalKind::StoreFull, message))
}

/// Returns the refusal that makes a forward wait for room. It must consume no counter, because a forward skips such
/// a message.
pub(crate) fn forward_obstacle(state: &State, kind: &Kind, intent: &Intent) -> Option<Refusal> {
    if intent.origin() != WriteOrigin::Forward {
        return None;
    }
    let full = match (check_room(state, kind, intent), kind) {
        #[cfg(feature = "replicated")]
        (Ok(()), Kind::Replicated(own)) => own.replica.check_feeds().err()?,
        (room, _) => room.err()?,
    };
    Some(Refusal::new(RefusalKind::Unavailable, full.message()))
}
