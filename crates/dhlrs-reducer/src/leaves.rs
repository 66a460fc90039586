//! The leaves of new bags. They come into the view together with their bag, so no change is needed for each of them.

use dhlrs_bag::NodeId;
use dhlrs_feed::IdMap;
use smallvec::SmallVec;

use crate::causality::Causality;
use crate::node::{Node, Shows};
use crate::tree::Tree;
use crate::view::Told;

/// The children of a usual record. So many need no allocation.
pub(crate) const FEW: usize = 16;

impl Tree {
    /// Updates the views of the children of new bags that have only leaves, in a settled tree. The next `look` does not
    /// report these children, and `told` loses those Creates of theirs that follow the Create of their bag. Returns whether
    /// there were any.
    pub(crate) fn show_leaves_of_new_bags(
        &mut self,
        causality: &Causality,
        told: &mut SmallVec<[(NodeId, Told); 1]>,
    ) -> bool {
        let mut changed = std::mem::take(&mut self.changed);
        let count = changed.len();
        // For each new bag, whether its children were shown here.
        let mut bags = IdMap::<bool>::default();
        let mut last = (NodeId::ROOT, false);
        changed.retain(|id| {
            let bag = self.nodes.get(id).and_then(Node::parent);
            let Some(bag) = bag.filter(|bag| *bag != NodeId::ROOT) else {
                return true;
            };
            if bag != last.0 {
                let is_new = |bag: &Node| bag.is_alive() && !bag.shows.is_shown;
                let is_done = self.nodes.get(&bag).is_some_and(is_new)
                    && *(bags.entry(bag)).or_insert_with(|| self.show_leaves(causality, bag));
                last = (bag, is_done);
            }
            !last.1
        });
        self.changed = changed;
        let has_leaves = self.changed.len() < count;
        if has_leaves {
            self.drop_creates_of_leaves(told, &bags);
        }
        has_leaves
    }

    /// A bag is reported at its first op, so the ops that follow that one in a row add nothing.
    fn drop_creates_of_leaves(&self, told: &mut SmallVec<[(NodeId, Told); 1]>, bags: &IdMap<bool>) {
        let mut leaves = None;
        told.retain(|(id, kind)| {
            let is_create = *kind == Told::Create;
            if is_create && leaves.as_mut().and_then(Iterator::next) == Some(*id) {
                return false;
            }
            leaves = (is_create && bags.get(id) == Some(&true)).then(|| self.children(*id));
            true
        });
    }

    /// Updates the views of the children of a new bag. Returns `false` and changes nothing unless all are plain leaves.
    fn show_leaves(&mut self, causality: &Causality, bag: NodeId) -> bool {
        let Some(leaves) = self.leaves(causality, bag) else {
            return false;
        };
        for (_, slot, shows) in &leaves {
            if let Some(leaf) = self.nodes.at_mut(*slot) {
                leaf.shows = *shows;
            }
        }
        if let Some(bag) = self.nodes.get_mut(&bag) {
            let ids = leaves.iter().map(|(id, ..)| *id);
            bag.inside_mut().order.extend(ids);
        }
        true
    }

    /// The living children of a bag in their order, with their slots and how each shows. `None` unless every child is a plain
    /// leaf: it never had children, does not show yet, and has the label of its slot, which no other child can claim then.
    fn leaves(
        &self,
        causality: &Causality,
        bag: NodeId,
    ) -> Option<SmallVec<[(NodeId, u32, Shows); FEW]>> {
        let mut leaves = SmallVec::<[_; FEW]>::new();
        let bag = self.nodes.get(&bag)?;
        let mut children = self.nodes.child_slots(bag);
        // A bag that comes back may have any number of dead children.
        for (slot, child) in children
            .by_ref()
            .take(2 * bag.living_children as usize + FEW)
        {
            if child.inside().is_some() || child.shows.is_shown || !child.keeps_slot() {
                return None;
            }
            if let Some(found) = self.find(causality, child) {
                let place = (child.place_by(found.shows), child.home.id());
                leaves.push((place, slot, found.shows));
            }
        }
        if children.next().is_some() {
            return None;
        }
        // The newest child comes first, and nearly always stands last.
        leaves.sort_unstable_by(|(a, ..), (b, ..)| b.cmp(a));
        let leaves = leaves.iter().rev();
        Some(
            leaves
                .map(|((_, id), slot, shows)| (*id, *slot, *shows))
                .collect(),
        )
    }
}
