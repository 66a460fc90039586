//! Knowledge of authors: which events an author knew when it wrote, and whether other events have changed the same thing.

use dhlrs_bag::NodeId;
use dhlrs_clock::{Dot, Stamp, VersionVector};
use dhlrs_feed::{Cell, Event, EventDot, FeedId, HomePath, OnConcurrentWrite, Payload, TreeOp};

use crate::log::causality::Causality;
use crate::log::rank::Rank;
use crate::tree::Tree;
use crate::tree::node::Node;
use crate::{Logged, Reducer};

/// For each event, the events that its author knew, also through other authors. These are more than the events that it has
/// *seen*: its own chain, and the events that this chain names.
#[derive(Clone, Debug)]
pub struct Knowledge {
    causality: Causality,
}

impl Knowledge {
    /// Adds the dependencies of a withdrawn event, which the reducer has forgotten. Events of one feed must come in their
    /// order.
    pub fn note(&mut self, event: &Event) {
        for dep in &event.deps {
            self.causality.learn(&event.dot, &dep.dot);
        }
    }

    /// Adds an event to `known`, and all events that its author knew. Costs O(feeds that these events name).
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

impl Reducer {
    /// The knowledge of all authors. Makes a copy: O(feeds, and the feeds that each of them names).
    #[must_use]
    pub fn knowledge(&self) -> Knowledge {
        let causality = self.head.causality.clone();
        Knowledge { causality }
    }

    /// The events that the newest Mark at or below a control record lists. An author that had reduced the record knows them.
    #[must_use]
    pub fn marked_by(&self, control: u64) -> Option<&VersionVector<FeedId>> {
        self.control.mark_at(control).map(|mark| &mark.frontier)
    }

    /// An event that is not known and has changed the thing that an operation is about; `None` if there is none.
    ///
    /// | operation | events that change the same thing |
    /// |---|---|
    /// | Create | Removes, Clears and Moves of the bag node and the bags around it |
    /// | Write, Rename, Reorder | as for a Create; other writes of the same cell, Renames, or places in the same bag |
    /// | Move | as for a Reorder; Removes, Clears and Moves of the bags around the new place |
    /// | Remove, Clear | as for a Create; all events about the bag node and the nodes below |
    #[must_use]
    pub fn changed_since(&self, op: &TreeOp, is_known: impl Fn(&Logged) -> bool) -> Option<Logged> {
        let tree = &self.head.tree;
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
        let rival = self.rival_of_set(op).into_iter();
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
            TreeOp::Create { .. } => None,
            TreeOp::Write { cell, .. } => {
                let mut writes = node.cells.get(cell).iter().map(|(rank, _)| *rank);
                writes.find(is_new)
            }
            TreeOp::Rename { .. } => node.rare().renames.iter().copied().find(is_new),
            TreeOp::Reorder { parent, .. } | TreeOp::Move { parent, .. } => places(parent),
            TreeOp::Remove { .. } | TreeOp::Clear { .. } => {
                return self.changed_below(op.node().id(), &is_known);
            }
        };
        changed.map(Logged::from)
    }

    /// A count begins at the later one of the plain value and the start. For a Write of either, this is the other one.
    fn rival_of_set(&self, op: &TreeOp) -> Option<&Node> {
        let TreeOp::Write {
            node,
            cell: Cell::Scalar,
            ..
        } = op
        else {
            return None;
        };
        let nodes = &self.head.tree.nodes;
        match Self::as_share(node) {
            Some((label, holder)) => nodes.get(&holder.id()).filter(|_| label.is_start()),
            None => {
                let mut shares = nodes.get(&node.id())?.shares()?.iter();
                nodes.get(shares.find(|(_, label)| label.is_start())?.0)
            }
        }
    }

    /// An event about a bag node, or a node below, that is not known; `None` if there is none.
    fn changed_below(&self, id: NodeId, is_known: &impl Fn(&Logged) -> bool) -> Option<Logged> {
        let tree = &self.head.tree;
        let mut open = vec![id];
        while let Some(node) = open.pop().and_then(|id| tree.nodes.get(&id)) {
            let about = node.events().map(|(_, rank)| *rank);
            let mut about = about.chain(tree.changes(node)).map(Logged::from);
            if let Some(event) = about.find(|event| !is_known(event)) {
                return Some(event);
            }
            open.extend(tree.children_by_id(node));
        }
        None
    }

    /// The operations that restore the effect of an own event, if all events that hide or undo it are known: a Remove for
    /// each bag node that a Remove or Clear had taken away and that shows, or the Write itself if another one shows in its
    /// place.
    #[must_use]
    pub fn undone(&self, event: &Event, is_known: impl Fn(&Logged) -> bool) -> Vec<TreeOp> {
        let tree = &self.head.tree;
        let Payload::Tree(op) = &event.payload else {
            return Vec::new();
        };
        let node = tree.nodes.get(&op.node().id()).into_iter();
        let mut open: Vec<NodeId> = match op {
            TreeOp::Remove { node, .. } => vec![node.id()],
            TreeOp::Clear { .. } => node.flat_map(|node| tree.children_by_id(node)).collect(),
            TreeOp::Write { cell, .. } => {
                let mut writes = node
                    .flat_map(|node| node.cells.get(cell))
                    .map(|(rank, _)| *rank);
                let write = writes.find(|rank| rank.dot() == event.dot);
                // Later ones have a greater stamp.
                let above: Vec<_> = writes.map(Logged::from).collect();
                let is_hidden = write.is_some() && !above.is_empty() && above.iter().all(is_known);
                return is_hidden.then(|| op.clone()).into_iter().collect();
            }
            _ => Vec::new(),
        };
        let mut undone = Vec::new();
        while let Some(node) = open.pop().and_then(|id| tree.nodes.get(&id)) {
            if !node.is_alive() {
                continue;
            }
            match self.changed_below(node.home.id(), &is_known) {
                Some(_) => open.extend(tree.children_by_id(node)),
                None => undone.push(TreeOp::Remove {
                    node: node.home.clone(),
                    unseen: OnConcurrentWrite::Keep,
                }),
            }
        }
        undone
    }
}

impl Tree {
    /// All children of a bag, dead or alive, in an order that all replicas share.
    fn children_by_id(&self, bag: &Node) -> Vec<NodeId> {
        let mut ids: Vec<NodeId> = self.nodes.child_ids(bag).collect();
        ids.sort_unstable();
        ids
    }

    /// The Removes and Clears of a bag node, those that a Move carried here, and its Moves.
    fn changes<'a>(&'a self, node: &'a Node) -> impl Iterator<Item = Rank> + 'a {
        let places = node.orders_elsewhere().copied();
        let edge = node.rare().edge.iter();
        let carried = edge.clone().flat_map(|edge| &edge.carried);
        let removes = node.rare().placed.iter().chain(carried).map(|dot| {
            let remove = self.removes.get(dot);
            Rank::new(remove.map_or(Stamp::ZERO, |remove| remove.stamp), *dot)
        });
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
