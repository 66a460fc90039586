//! The slots of the leaves of new bags, by id.
//!
//! After an import, these are read once, in the order of their creation. So they need no index until one is sought out of turn,
//! or an id that may be among them: that of another new bag node in a new bag.

use std::sync::OnceLock;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};

use dhlrs_bag::NodeId;
use dhlrs_feed::IdMap;

/// A list of ids and slots. Each operation costs amortised O(1).
#[derive(Debug, Default)]
pub(crate) struct YoungLeaves {
    entries: Vec<(NodeId, u32)>,
    /// The position of each id. Unset until the first call of `find`.
    index: OnceLock<IdMap<usize>>,
    /// The position that was found last. It affects only the speed of a look-up.
    last: AtomicUsize,
}

impl YoungLeaves {
    pub(crate) fn entries(&self) -> &[(NodeId, u32)] {
        &self.entries
    }

    /// The slot of the id, if it is the one that was found last or the next one.
    #[inline]
    pub(crate) fn in_turn(&self, id: &NodeId) -> Option<u32> {
        let last = self.last.load(Relaxed);
        self.slot_at(last + 1, id)
            .or_else(|| self.slot_at(last, id))
    }

    pub(crate) fn find(&self, id: &NodeId) -> Option<u32> {
        if self.entries.is_empty() {
            return None;
        }
        let ids = self.entries.iter().map(|(id, _)| *id);
        let index = self.index.get_or_init(|| ids.zip(0..).collect());
        self.slot_at(*index.get(id)?, id)
    }

    #[inline]
    fn slot_at(&self, at: usize, id: &NodeId) -> Option<u32> {
        let (_, slot) = self.entries.get(at).filter(|(own, _)| own == id)?;
        self.last.store(at, Relaxed);
        Some(*slot)
    }

    /// Adds an id that is not there yet.
    pub(crate) fn push(&mut self, id: NodeId, slot: u32) {
        if let Some(index) = self.index.get_mut() {
            index.insert(id, self.entries.len());
        }
        self.entries.push((id, slot));
    }
}

impl Clone for YoungLeaves {
    fn clone(&self) -> Self {
        Self {
            entries: self.entries.clone(),
            ..Self::default()
        }
    }
}
