//! Reports a replacement as a write of the bag node that it replaces, and not as a removal and an insert.

use std::collections::BTreeMap;

use dhlrs_bag::{ChangeKind, NodeId};

use crate::NodeView;
use crate::tree::node::Node;
use crate::view::bag_ops::BagUpdater;

impl BagUpdater<'_> {
    /// Gives each replaced bag node the id of its successor. Returns the old id for each new one.
    pub(crate) fn adopt_successors(&mut self) -> BTreeMap<NodeId, NodeId> {
        let (tree, changes) = (&self.source.head.tree, self.changes);
        let mut predecessors = BTreeMap::new();
        let gone = changes.nodes.iter().filter_map(|(id, views)| match views {
            (Some(old), None) if tree.rivals.may_exist && !old.is_displaced => Some((*id, old)),
            _ => None,
        });
        for (old, was) in gone {
            if matches!(self.change(was.parent), Some((_, None))) {
                continue;
            }
            let Some(new) = tree.keeper(was.parent, &was.label) else {
                continue;
            };
            let Some((None, Some(now))) = self.change(new) else {
                continue;
            };
            let is_rival = tree.nodes.get(&new).is_some_and(Node::is_replacement)
                || tree.rivals.lost.contains_key(&old);
            let fits_one_write = || self.source.value(new).is_some() || self.rows(new).is_some();
            if is_rival && fits_one_write() && self.bag.reidentify(old, new) {
                predecessors.insert(new, old);
                if !self.keeps_index(new, was, now) {
                    // The bag is sorted if more than one child has entered it.
                    *self.entered.entry(now.parent).or_default() += 2;
                }
            }
        }
        predecessors
    }

    /// Gives the write of each replaced bag node the id that its subscribers know.
    pub(crate) fn report_successors(&mut self, mut predecessors: BTreeMap<NodeId, NodeId>) {
        let writes = self.reported.iter_mut();
        let writes = writes.filter(|change| change.kind != ChangeKind::Conflict);
        for change in writes {
            if let Some(old) = predecessors.remove(&change.id) {
                change.old_ancestors = vec![std::mem::replace(&mut change.id, old)];
            }
        }
    }

    /// Whether a successor certainly has the position of its predecessor. Among equal keys, the later event comes last.
    fn keeps_index(&self, id: NodeId, was: &NodeView, now: &NodeView) -> bool {
        let tree = &self.source.head.tree;
        let previous = tree
            .position(now.parent, id, None)
            .and_then(|at| tree.before(now.parent, at).next());
        was.place.key == now.place.key
            && was.place.by < now.place.by
            && previous
                .is_none_or(|previous| self.source.order_key(previous) != Some(&now.place.key))
    }
}
