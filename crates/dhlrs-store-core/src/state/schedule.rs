//! A schedule of bag nodes, ordered by due time. Each operation costs `O(log entries)`.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Bound::{self, Excluded, Unbounded};

use dhlrs_bag::{NodeId, Tree};

/// Number of entries that one call of [`Schedule::stale`] examines. With one call per new entry, stale entries never
/// outnumber live ones.
const SWEPT_ENTRIES: usize = 3;

#[derive(Debug)]
pub(crate) struct Schedule<T> {
    by_node: BTreeMap<NodeId, (u64, T)>,
    by_time: BTreeSet<(u64, NodeId)>,
    /// The entry that was examined last. `None`: the first entry is next.
    swept: Option<NodeId>,
}

impl<T: Copy> Schedule<T> {
    /// Estimates the memory of all entries. The nodes of a B-tree are at least half full.
    pub(crate) fn memory_bytes(&self) -> u64 {
        (2 * self.by_node.len() * (2 * size_of::<(NodeId, u64)>() + size_of::<T>())) as u64
    }

    pub(crate) fn get(&self, id: NodeId) -> Option<(u64, T)> {
        self.by_node.get(&id).copied()
    }

    pub(crate) fn iter(&self) -> impl ExactSizeIterator<Item = (NodeId, T)> {
        self.by_node.iter().map(|(id, (_, item))| (*id, *item))
    }

    /// Returns the entries from a bag node on, in the order of their ids.
    pub(crate) fn entries_from(
        &self,
        start: Bound<NodeId>,
    ) -> impl Iterator<Item = (NodeId, (u64, T))> {
        let entries = self.by_node.range((start, Unbounded));
        entries.map(|(id, entry)| (*id, *entry))
    }

    /// Sets or removes an entry, and returns the previous entry.
    pub(crate) fn set(&mut self, id: NodeId, entry: Option<(u64, T)>) -> Option<(u64, T)> {
        let former = match entry {
            Some(entry) => self.by_node.insert(id, entry),
            None => self.by_node.remove(&id),
        };
        if let Some((ms, _)) = former {
            self.by_time.remove(&(ms, id));
        }
        self.by_time.extend(entry.map(|(ms, _)| (ms, id)));
        former
    }

    pub(crate) fn first_ms(&self) -> Option<u64> {
        self.by_time.first().map(|(ms, _)| *ms)
    }

    pub(crate) fn due(&self, now_ms: u64) -> impl Iterator<Item = NodeId> {
        self.by_time
            .iter()
            .take_while(move |(ms, _)| *ms <= now_ms)
            .map(|(_, id)| *id)
    }

    /// Checks the next few entries, and returns those whose bag nodes are gone. The removal of a branch does not list
    /// the bag nodes in it.
    pub(crate) fn stale(&mut self, tree: &Tree) -> Vec<NodeId> {
        let next = self
            .by_node
            .range((self.swept.map_or(Unbounded, Excluded), Unbounded));
        let mut ids: Vec<NodeId> = next.take(SWEPT_ENTRIES).map(|(id, _)| *id).collect();
        self.swept = ids.get(SWEPT_ENTRIES - 1).copied();
        ids.retain(|id| tree.node_by_id(*id).is_none());
        ids
    }
}

impl<T> Default for Schedule<T> {
    fn default() -> Self {
        Self {
            by_node: BTreeMap::new(),
            by_time: BTreeSet::new(),
            swept: None,
        }
    }
}
