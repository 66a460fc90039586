//! The dependencies of the next event. "Has seen" is not transitive, so an event must list the feed of every event that
//! it replaces.

use std::collections::BTreeMap;

use dhlrs_bag::NodeId;
use dhlrs_clock::Stamp;
use dhlrs_feed::{EventDot, FeedId, HomePath, OnConcurrentWrite, TreeOp};

use crate::log::rank::Rank;
use crate::tree::node::{Node, Placed};
use crate::tree::world::World;
use crate::tree::{Covering, Tree};

pub(crate) fn acts_on(head: &World, op: &TreeOp, found: &mut BTreeMap<FeedId, u64>) {
    let tree = &head.tree;
    if let TreeOp::Record { node, .. } = op
        && !tree.is_untouched(node)
    {
        return op.parts().for_each(|part| acts_on(head, &part, found));
    }
    let mut note = |dot: &EventDot| {
        let known = found.entry(dot.feed).or_default();
        *known = dot.seq.max(*known);
    };
    let id = op.node().id();
    tree.note_whole_removals(op, &mut note);
    let Some(node) = tree.nodes.find(op.node()) else {
        return;
    };
    let mut note_all = |ranks: &mut dyn Iterator<Item = &Rank>| {
        ranks.for_each(|rank| note(&rank.dot()));
    };
    let places = |bag: Option<NodeId>| {
        let places = bag.map_or(&[][..], |bag| node.orders_in(bag));
        places.iter().map(|given| &given.rank)
    };
    let assertions = || node.origin.assertions().iter();
    match op {
        TreeOp::Create { .. } | TreeOp::Record { .. } => {
            note_all(&mut assertions().chain(places(node.home_parent())));
        }
        TreeOp::Write { cell, .. } => {
            note_all(&mut node.cells.get(cell).iter().map(|(rank, _)| rank));
        }
        TreeOp::Rename { .. } => note_all(&mut node.rare().renames.iter()),
        TreeOp::Reorder { parent, .. } => note_all(&mut places(Some(parent.id()))),
        TreeOp::Move { parent, .. } => {
            note_all(&mut assertions().chain(places(Some(parent.id()))));
            note_removals(head, id, &mut note);
        }
        TreeOp::Remove { .. } | TreeOp::Clear { .. } => note_living(head, id, &mut note),
    }
}

/// Calls `note` for each Remove or Clear that deleted anything in the subtree of a bag node.
fn note_removals(head: &World, id: NodeId, note: &mut impl FnMut(&EventDot)) {
    let (tree, causality) = (&head.tree, &head.causality);
    if tree.removes.is_empty() {
        return;
    }
    let mut open = vec![id];
    while let Some((id, node)) = open.pop().and_then(|id| Some((id, tree.nodes.get(&id)?))) {
        open.extend(tree.nodes.child_ids(node));
        let covering = Covering::of(tree, causality, id);
        for (cell, event) in node.events() {
            covering.killers(cell, &event.dot()).for_each(&mut *note);
        }
    }
}

/// Calls `note` for each live event in the subtree of a bag node, and for the Moves that determine the node's
/// position.
fn note_living(head: &World, id: NodeId, note: &mut impl FnMut(&EventDot)) {
    let (tree, causality) = (&head.tree, &head.causality);
    let above = || tree.way_up(id).filter_map(|id| tree.nodes.get(&id));
    let is_moved = above().any(Node::was_moved);
    let edges = above().filter_map(|node| node.rare().edge.as_ref());
    edges.for_each(|edge| note(&edge.rank.dot()));
    let may_be_covered = above().any(Node::has_rare_events);
    let mut open = Vec::from_iter(head.node(id).map(|node| (node, is_moved, may_be_covered)));
    while let Some((node, is_moved, may_be_covered)) = open.pop() {
        let is_moved = is_moved || node.was_moved();
        let may_be_covered = may_be_covered || node.has_rare_events();
        let children = tree.nodes.children(node);
        open.extend(children.map(|child| (child, is_moved, may_be_covered)));
        if let Some(edge) = &node.rare().edge {
            note(&edge.rank.dot());
        }
        if node.is_spent && !is_moved {
            continue;
        }
        // In a moved subtree, include deleted events too. Another Move could revive them by moving their bag node
        // out of the removed subtree.
        let covering = match is_moved || !may_be_covered {
            true => Covering::none(tree, causality),
            false => Covering::of(tree, causality, node.home.id()),
        };
        for (cell, event) in node.events() {
            if covering.killers(cell, &event.dot()).next().is_none() {
                note(&event.dot());
            }
        }
    }
}

impl Tree {
    /// Whether certainly no event has concerned a bag node or its children.
    pub(crate) fn is_untouched(&self, home: &HomePath) -> bool {
        self.nodes.knows_homes() && self.nodes.find(home).is_none()
    }

    /// Calls `note` for each Remove or Clear that covers the operation's bag node and also deletes concurrent writes.
    fn note_whole_removals(&self, op: &TreeOp, note: &mut impl FnMut(&EventDot)) {
        if self.removes.is_empty() {
            return;
        }
        let takes_unseen = |dot: &&EventDot| {
            let remove = self.removes.get(dot);
            remove.is_some_and(|remove| remove.unseen == OnConcurrentWrite::Remove)
        };
        // In `last_placed`, these Removes have the greatest possible timestamp.
        let latest = Placed::Above(Stamp::from_bits(u64::MAX - 1));
        let above = self.way_up_from(op.node());
        for node in above.filter_map(|id| self.nodes.get(&id)) {
            let carried = node.rare().edge.iter().flat_map(|edge| &edge.carried);
            let reaching = node.placed_by(latest).chain(carried);
            reaching.filter(takes_unseen).for_each(&mut *note);
        }
    }
}
