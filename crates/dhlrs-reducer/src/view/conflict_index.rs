//! The bag nodes that have conflicts. The first listing finds them, and each later one examines only the changes since.
//!
//! The index is not saved, and costs a write nothing until a listing has built it.

use std::collections::BTreeSet;

use dhlrs_bag::{BagNode, NodeId, Tree};
use dhlrs_feed::IdSet;

use crate::tree::world::World;
use crate::view::conflict_list::{duplicates, id_write};
use crate::view::merged_values::MergedValues;
use crate::{ConflictReader, TreeView, looks_displaced};

/// The number of changed bag nodes that are tracked in a tree of any size.
const STALE_NODES_MIN: usize = 4096;

const LAST_ID: NodeId = NodeId::from_bytes([u8::MAX; 16]);

/// The bag nodes that have conflicts.
#[doc(hidden)]
#[derive(Clone, Debug, Default)]
pub struct ConflictIndex {
    /// The bag nodes that had a conflict at the last update. A list stands for its duplicate items.
    found: BTreeSet<NodeId>,
    /// Each bag that has had a field `id`, after a hash of that `id` and of the bag's parent.
    items: BTreeSet<(u64, NodeId)>,
    /// The hashes that occur in `items` more than once, each after the parent of the items.
    repeats: BTreeSet<(NodeId, u64)>,
    /// The bag nodes that have changed since the last update. `None`: any bag node may have changed.
    stale: Option<IdSet>,
    /// Whether another thread has the index. If so, `stale` lists the changes since it was lent.
    is_lent: bool,
}

impl ConflictIndex {
    /// Notes changed bag nodes in a tree of `nodes` bag nodes.
    pub(crate) fn outdate(&mut self, ids: impl IntoIterator<Item = NodeId>, nodes: usize) {
        if let Some(stale) = &mut self.stale {
            stale.extend(ids);
            // Starting again is then about as fast, and drops the outdated items.
            if stale.len().max(self.items.len() / 2) > STALE_NODES_MIN.max(nodes) {
                *self = Self::default();
            }
        }
    }

    /// Returns the bag nodes that have conflicts. `None`: the index needs an update.
    pub(super) fn found(&self) -> Option<&BTreeSet<NodeId>> {
        (self.stale_len() == Some(0)).then_some(&self.found)
    }

    fn stale_len(&self) -> Option<usize> {
        let stale = self.stale.as_ref().filter(|_| !self.is_lent);
        stale.map(IdSet::len)
    }

    fn items_with(&self, hash: u64) -> impl Iterator<Item = NodeId> {
        let all = (hash, NodeId::from_bytes([0; 16]))..=(hash, LAST_ID);
        self.items.range(all).map(|(_, item)| *item)
    }

    pub(crate) fn was_empty_within(&self, changes_max: usize) -> bool {
        self.found.is_empty() && self.stale_len().is_some_and(|len| len <= changes_max)
    }

    pub(crate) fn update(&mut self, head: &mut World, merged: &MergedValues, tree: &Tree) {
        let ids = if let Some(mut stale) = self.stale.take().filter(|_| !self.is_lent) {
            // A removed bag and a list have conflicts that depend on their content.
            let shown = Vec::from_iter(stale.iter().filter_map(|id| tree.node_by_id(*id)));
            let ancestors = shown.iter().flat_map(BagNode::ancestors);
            stale.extend(ancestors.map(|bag| bag.id()));
            Vec::from_iter(stale)
        } else {
            *self = Self::default();
            let all = tree.root().stored_walk().map(|visited| visited.node.id());
            all.chain([NodeId::ROOT]).collect()
        };
        for item in &ids {
            head.tree.nodes.pages.pack_surplus();
            if let Some((list, hash)) = hashed_id(head, tree, *item) {
                self.items.insert((hash, *item));
                if self.items_with(hash).nth(1).is_some() {
                    self.repeats.insert((list, hash));
                }
            }
        }
        for id in ids {
            head.tree.nodes.pages.pack_surplus();
            let view = TreeView { head, merged };
            let has_conflict = tree.node_by_id(id).is_some_and(|node| {
                // A label conflict also depends on the claims of the winning sibling.
                looks_displaced(node.label())
                    || !ConflictReader { view }.conflicts_of(id).is_empty()
                    || self.has_repeat(head, tree, id) && !duplicates(head, node).is_empty()
            });
            if has_conflict {
                self.found.insert(id);
            } else {
                self.found.remove(&id);
            }
        }
        self.stale = Some(IdSet::default());
    }

    pub(crate) fn lend(&mut self) -> Self {
        let meanwhile = Self {
            stale: Some(IdSet::default()),
            is_lent: true,
            ..Self::default()
        };
        std::mem::replace(self, meanwhile)
    }

    pub(crate) fn take_back(&mut self, index: Self, nodes: usize) {
        if self.is_lent {
            let changed = std::mem::replace(self, index).stale;
            self.outdate(changed.into_iter().flatten(), nodes);
        }
    }

    /// Whether two children of a bag have the same `id`. Forgets the repeats that have ended.
    fn has_repeat(&mut self, head: &World, tree: &Tree, list: NodeId) -> bool {
        while let Some(&repeat) = self.repeats.range((list, 0)..=(list, u64::MAX)).next() {
            let is_current = |item: &NodeId| hashed_id(head, tree, *item) == Some(repeat);
            let second = self.items_with(repeat.1).filter(is_current).nth(1);
            if second.is_some() {
                return true;
            }
            self.repeats.remove(&repeat);
        }
        false
    }
}

/// Returns the parent of a bag, and a hash of that parent and of the bag's field `id`.
fn hashed_id(head: &World, tree: &Tree, item: NodeId) -> Option<(NodeId, u64)> {
    let item = tree.node_by_id(item)?;
    let (_, id) = id_write(head, item)?;
    let list = item.parent()?.id();
    let hash = blake3::hash(format!("{list} {} {id}", id.type_name()).as_bytes());
    Some((list, u64::from_le_bytes(*hash.as_bytes().first_chunk()?)))
}
