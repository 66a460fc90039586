//! Tracks which events an author knew when it wrote an event, and whether other events have changed that event's
//! target.

use dhlrs_bag::NodeId;
use dhlrs_clock::{Dot, Stamp, VersionVector};
use dhlrs_feed::{Cell, Event, EventDot, FeedId, HomePath, OnConcurrentWrite, TreeOp};

use crate::Logged;
use crate::log::causality::Causality;
use crate::log::rank::Rank;
use crate::tree::Tree;
use crate::tree::node::Node;
use crate::tree::shares::{possible_holder, share_label};
use crate::tree::world::World;

/// The transitive causal history of each event: everything that the author knew of, directly or through other authors.
/// In contrast, an event has *seen* only its own feed and that feed's direct dependencies.
#[derive(Clone, Debug)]
pub struct Knowledge {
    pub(crate) causality: Causality,
}

impl Knowledge {
    /// Adds the dependencies of a withdrawn event, which the reducer has forgotten. Events of one feed must come in their
    /// order.
    pub fn note(&mut self, event: &Event) {
        for dep in &event.deps {
            self.causality.learn(&event.dot, &dep.dot);
        }
    }

    /// Adds to `known` an event and all events that its author knew. Costs O(feeds that these events depend on).
    pub fn add(&self, known: &mut VersionVector<FeedId>, event: EventDot) {
        let mut open = vec![event];
        while let Some(dot) = open.pop() {
            if !known.contains(&dot) {
                known.advance(dot);
                let seen = self.causality.seen_by(&dot);
                open.extend(seen.map(|(feed, seq)| Dot::new(feed, seq)));
            }
        }
    }
}

/// `op` must not be a Record.
pub(crate) fn part_changed_since(
    head: &World,
    op: &TreeOp,
    is_known: &impl Fn(&Logged) -> bool,
) -> Option<Logged> {
    let tree = &head.tree;
    let is_new = |event: &Rank| !is_known(&Logged::from(*event));
    let target = match op {
        TreeOp::Move { parent, .. } => Some(parent),
        _ => None,
    };
    let around = std::iter::once(op.node()).chain(target);
    let mut around = around.flat_map(|home| tree.way_up_from(home));
    let changed = around.find_map(|id| tree.changes(tree.nodes.get(&id)?).find(is_new));
    if let Some(changed) = changed {
        return Some(changed.into());
    }
    let rival = rival_of_set(head, op).into_iter();
    let mut rival = rival.flat_map(|node| node.cells.get(&Cell::Scalar));
    if let Some((changed, _)) = rival.find(|(rank, _)| is_new(rank)) {
        return Some((*changed).into());
    }
    let node = tree.nodes.get(&op.node().id())?;
    let places = |bag: &HomePath| {
        let places = node.orders_in(bag.id()).iter();
        places.map(|given| given.rank).find(is_new)
    };
    let changed = match op {
        TreeOp::Create { .. } | TreeOp::Record { .. } => None,
        TreeOp::Write { cell, .. } => {
            let writes = node.cells.get(cell).iter().map(|(rank, _)| *rank);
            writes.chain(kept_losers(head, node, cell)).find(is_new)
        }
        TreeOp::Rename { .. } => node.rare().renames.iter().copied().find(is_new),
        TreeOp::Reorder { parent, .. } | TreeOp::Move { parent, .. } => places(parent),
        TreeOp::Remove { .. } | TreeOp::Clear { .. } => {
            return changed_below(head, op.node().id(), is_known);
        }
    };
    changed.map(Logged::from)
}

/// Returns the losing concurrent writes of a value or attribute that were preserved across compaction. They count
/// as conflicts only as long as the winning write remains.
fn kept_losers(head: &World, node: &Node, cell: &Cell) -> impl Iterator<Item = Rank> {
    let losers = head.kept.cells.get(&(node.home.id(), cell.clone()));
    let writes = losers.into_iter().flat_map(|losers| &losers.writes);
    writes.map(|(rank, _)| *rank)
}

/// A counter starts from the plain value or the start share, whichever is later. Given a Write to one of the two,
/// returns the other.
fn rival_of_set<'a>(head: &'a World, op: &TreeOp) -> Option<&'a Node> {
    let TreeOp::Write {
        node,
        cell: Cell::Scalar,
        ..
    } = op
    else {
        return None;
    };
    let nodes = &head.tree.nodes;
    match share_label(node).zip(possible_holder(node)) {
        Some((label, holder)) => nodes.get(&holder.id()).filter(|_| label.is_start()),
        None => {
            let mut shares = nodes.get(&node.id())?.shares()?.iter();
            nodes.get(shares.find(|(_, label)| label.is_start())?.0)
        }
    }
}

/// Returns an event in the subtree of a bag node for which `is_known` is false, if any.
fn changed_below(head: &World, id: NodeId, is_known: &impl Fn(&Logged) -> bool) -> Option<Logged> {
    let tree = &head.tree;
    let mut open = vec![id];
    while let Some(node) = open.pop().and_then(|id| tree.nodes.get(&id)) {
        let losers = node.cells.iter();
        let losers = losers.flat_map(|(cell, _)| kept_losers(head, node, cell));
        let about = node.events().map(|(_, rank)| *rank).chain(losers);
        let mut about = about.chain(tree.changes(node)).map(Logged::from);
        if let Some(event) = about.find(|event| !is_known(event)) {
            return Some(event);
        }
        open.extend(tree.children_by_id(node));
    }
    None
}

/// `op` must not be a Record.
pub(crate) fn part_undone(
    head: &World,
    event: EventDot,
    op: &TreeOp,
    is_known: &impl Fn(&Logged) -> bool,
) -> Vec<TreeOp> {
    let tree = &head.tree;
    let node = tree.nodes.get(&op.node().id()).into_iter();
    let mut open: Vec<NodeId> = match op {
        TreeOp::Remove { node, .. } => vec![node.id()],
        TreeOp::Clear { .. } => node.flat_map(|node| tree.children_by_id(node)).collect(),
        TreeOp::Write { cell, .. } => {
            let mut writes = node
                .flat_map(|node| node.cells.get(cell))
                .map(|(rank, _)| *rank);
            let write = writes.find(|rank| rank.dot() == event);
            // Later writes have a greater timestamp.
            let above: Vec<_> = writes.map(Logged::from).collect();
            let is_hidden = write.is_some() && !above.is_empty() && above.iter().all(is_known);
            return is_hidden.then(|| op.clone()).into_iter().collect();
        }
        _ => Vec::new(),
    };
    let mut undone = Vec::new();
    while let Some(node) = open.pop().and_then(|id| tree.nodes.get(&id)) {
        // A Remove does not apply across a Move that its author had not seen.
        if !node.is_alive() || has_unknown_move(node, is_known) {
            continue;
        }
        match changed_below(head, node.home.id(), is_known) {
            Some(_) => open.extend(tree.children_by_id(node)),
            None => undone.push(TreeOp::Remove {
                node: node.home.clone(),
                unseen: OnConcurrentWrite::Keep,
            }),
        }
    }
    undone
}

pub(crate) fn has_unknown_move(node: &Node, is_known: impl Fn(&Logged) -> bool) -> bool {
    let last_move = node.rare().edge.as_ref();
    last_move.is_some_and(|edge| !is_known(&edge.rank.into()))
}

impl Tree {
    /// All children of a bag, dead or alive, in an order that all replicas share.
    fn children_by_id(&self, bag: &Node) -> Vec<NodeId> {
        let mut ids: Vec<NodeId> = self.nodes.child_ids(bag).collect();
        ids.sort_unstable();
        ids
    }

    /// Returns the Moves, Removes and Clears of a bag node, including Removes and Clears carried along by a Move.
    fn changes<'a>(&'a self, node: &'a Node) -> impl Iterator<Item = Rank> + 'a {
        let places = node.orders_elsewhere().copied();
        let edge = node.rare().edge.iter();
        let carried = edge.clone().flat_map(|edge| &edge.carried);
        let removes = node.rare().placed.iter().chain(carried).map(|dot| {
            let remove = self.removes.get(dot);
            Rank::new(remove.map_or(Stamp::ZERO, |remove| remove.stamp), *dot)
        });
        // A Move in place only confirms a record.
        let edge = edge.filter(|_| !node.rare().orders.is_empty());
        removes.chain(edge.map(|edge| edge.rank)).chain(places)
    }
}

impl From<Rank> for Logged {
    fn from(rank: Rank) -> Self {
        Self {
            stamp: rank.stamp,
            dot: rank.dot(),
        }
    }
}
