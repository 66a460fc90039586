//! Removes deleted bag nodes from a bag, and moves the remaining nodes as soon as their destinations are free.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use dhlrs_bag::{NodeId, Op};

use crate::view::bag_ops::BagUpdater;
use crate::view::displaced_labels::{displaced_label, shown_label};

/// A bag is sorted, instead of moving each child, if it has fewer than this many children for each moved one.
const CHILDREN_PER_MOVE_MIN: u64 = 16;

/// The reason why a bag node cannot move to its new position yet.
pub(crate) enum Obstacle {
    None,
    /// The given bag node occupies the label at the destination.
    Label(NodeId),
    /// The target bag does not exist yet, or is inside the bag node.
    Place,
}

impl BagUpdater<'_> {
    /// Removes the deleted bag nodes. Returns the nodes whose removal must wait, because a descendant has to move out
    /// first or because they are inside a replaced bag.
    pub(crate) fn remove_gone(&mut self, replaced: &BTreeSet<NodeId>) -> Vec<NodeId> {
        let mut holders: BTreeSet<NodeId> = BTreeSet::new();
        for (id, old, now) in self.stayed() {
            if old.parent != now.parent
                && let Some(node) = self.bag.node_by_id(id)
            {
                for bag in node.ancestors() {
                    if !holders.insert(bag.id()) {
                        break;
                    }
                }
            }
        }
        let gone = |id: &NodeId| {
            let change = self.change(*id);
            change.is_some_and(|(old, now)| old.is_some() && now.is_none())
        };
        let mut tops: Vec<NodeId> = Vec::new();
        for (id, (old, now)) in &self.changes.nodes {
            let Some(old) = old.as_ref().filter(|_| now.is_none()) else {
                continue;
            };
            // A replaced bag node has the id of its successor by now.
            if !gone(&old.parent) && self.bag.node_by_id(*id).is_some() {
                tops.push(*id);
            }
        }
        tops.sort_by_key(|id| (self.first(*id), *id));
        let (late, now): (Vec<NodeId>, Vec<NodeId>) = tops
            .into_iter()
            .partition(|id| holders.contains(id) || self.is_within(*id, replaced));
        for id in now {
            self.apply(Op::Remove { id });
        }
        late
    }

    /// Moves and renames the bag nodes that are still visible, each as soon as its label is free in the target bag.
    pub(crate) fn move_survivors(&mut self) {
        let mut moving: Vec<NodeId> = self
            .stayed()
            .filter(|(id, old, now)| {
                old.parent != now.parent || shown_label(*id, old) != shown_label(*id, now)
            })
            .map(|(id, ..)| id)
            .collect();
        moving.sort_by_key(|id| (self.first(*id), *id));
        let mut left: BTreeSet<NodeId> = moving.iter().copied().collect();
        let mut queue: VecDeque<NodeId> = moving.into();
        // Bag nodes that wait for a label, keyed by the node that currently holds the label.
        let mut waiting: BTreeMap<NodeId, Vec<NodeId>> = BTreeMap::new();
        // Bag nodes that wait for their target bag.
        let mut later: Vec<NodeId> = Vec::new();
        loop {
            let before = left.len();
            while let Some(id) = queue.pop_front() {
                match self.obstacle(id) {
                    Obstacle::Place => later.push(id),
                    Obstacle::Label(other) if left.contains(&other) => {
                        waiting.entry(other).or_default().push(id);
                    }
                    obstacle => {
                        if let Obstacle::Label(other) = obstacle {
                            self.step_aside(other);
                        }
                        self.settle_in(id);
                        left.remove(&id);
                        queue.extend(waiting.remove(&id).unwrap_or_default());
                    }
                }
            }
            let ids = std::mem::take(&mut later);
            let made = ids.iter().filter(|id| self.make_way(**id)).count();
            if !ids.is_empty() && (made > 0 || left.len() < before) {
                queue.extend(ids);
                continue;
            }
            later = ids;
            // The bag nodes that are left wait for each other's labels, in a cycle.
            let Some((other, ids)) = waiting.pop_first() else {
                break;
            };
            self.step_aside(other);
            queue.extend(ids);
        }
    }

    /// Inserts the missing ancestors of a bag node's new position. Returns whether any were missing.
    fn make_way(&mut self, id: NodeId) -> bool {
        let mut missing = Vec::new();
        let mut at = self.view(id).map(|view| view.parent);
        while let Some(bag) = at.filter(|bag| self.bag.node_by_id(*bag).is_none()) {
            missing.push(bag);
            at = self.view(bag).map(|view| view.parent);
        }
        for bag in missing.iter().rev() {
            self.insert_one(*bag, true);
            if let Some(view) = self.view(*bag) {
                *self.entered.entry(view.parent).or_default() += 1;
            }
        }
        !missing.is_empty()
    }

    pub(crate) fn obstacle(&self, id: NodeId) -> Obstacle {
        let Some(now) = self.view(id) else {
            return Obstacle::Place;
        };
        let Some(bag) = self.bag.node_by_id(now.parent) else {
            return Obstacle::Place;
        };
        let is_inside = bag.id() == id || bag.ancestors().any(|bag| bag.id() == id);
        if is_inside {
            return Obstacle::Place;
        }
        match bag.child(&shown_label(id, &now)) {
            Some(child) if child.id() != id && !child.is_overlay() => Obstacle::Label(child.id()),
            _ => Obstacle::None,
        }
    }

    /// Renames a bag node to `label~ID`, because another node needs its label.
    pub(crate) fn step_aside(&mut self, id: NodeId) {
        let label = match self.bag.node_by_id(id) {
            Some(node) => displaced_label(id, node.label()),
            None => return,
        };
        self.apply(Op::Rename { id, label });
    }

    /// Moves or renames a bag node to its new position.
    fn settle_in(&mut self, id: NodeId) {
        let Some(now) = self.view(id) else { return };
        let (parent, label) = (now.parent, shown_label(id, &now));
        self.open(parent);
        let stands = self.parent_in_bag(id) == Some(parent);
        let old = self.change(id).and_then(|(old, _)| old.as_ref());
        let keeps_place = stands && old.is_some_and(|old| old.place == now.place);
        if keeps_place {
            self.apply(Op::Rename { id, label });
            return;
        }
        let after = self.after(id, parent);
        *self.entered.entry(parent).or_default() += 1;
        self.placed.insert(id);
        self.apply(Op::Move {
            id,
            parent,
            after,
            label,
        });
    }

    /// Moves the children that got a new position in the same bag.
    pub(crate) fn reorder(&mut self) {
        let mut bags: BTreeMap<NodeId, Vec<NodeId>> = BTreeMap::new();
        let mut arrivals: BTreeMap<NodeId, Vec<NodeId>> = BTreeMap::new();
        for (id, old, now) in self.stayed() {
            let stays = old.parent == now.parent && old.place != now.place;
            if self.placed.contains(&id) {
                arrivals.entry(now.parent).or_default().push(id);
            } else if stays && !self.covered.contains(&id) {
                bags.entry(now.parent).or_default().push(id);
            }
        }
        // A single child inserted among unmoved siblings is positioned correctly. With several, the first may be
        // misplaced.
        for (bag, entered) in &self.entered {
            if *entered > 1 {
                bags.entry(*bag).or_default();
            }
        }
        for (bag, mut ids) in bags {
            let arrived = arrivals.remove(&bag).unwrap_or_default();
            // New bags and successors can enter too. Only a sort finds them.
            let are_all_known = arrived.len() == self.entered.get(&bag).copied().unwrap_or(0);
            ids.extend(arrived);
            let children = self.bag.node_by_id(bag).map_or(0, |node| node.len());
            let are_few = ids.len() == 1 || ids.len() as u64 * CHILDREN_PER_MOVE_MIN <= children;
            if are_all_known && are_few {
                self.move_each(bag, ids);
            } else {
                self.sort(bag);
            }
        }
    }

    /// Moves children in their final order, so that each follows a sibling that is already in place.
    fn move_each(&mut self, parent: NodeId, mut ids: Vec<NodeId>) {
        ids.sort_by_cached_key(|id| self.source.head.tree.position(parent, *id, None));
        for id in ids {
            let after = self.after(id, parent);
            let Some(node) = self.bag.node_by_id(id) else {
                continue;
            };
            let label = node.label().clone();
            self.apply(Op::Move {
                id,
                parent,
                after,
                label,
            });
        }
    }

    fn sort(&mut self, bag: NodeId) {
        let Some(node) = self.bag.node_by_id(bag) else {
            return;
        };
        let stored = node.children().filter(|child| !child.is_overlay());
        let mut places: BTreeMap<NodeId, u32> = stored.map(|child| child.id()).zip(0..).collect();
        let children = self.source.children(bag);
        let mut order: Vec<u32> = children.filter_map(|id| places.remove(&id)).collect();
        let mut others: Vec<u32> = places.into_values().collect();
        others.sort_unstable();
        order.extend(others);
        self.apply(Op::Sort { id: bag, order });
    }
}
