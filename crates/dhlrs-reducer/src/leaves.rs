//! The leaves of new bags, as an import writes them: they follow the Create of their bag in a row.
//!
//! Such a leaf is added in its final state: alive, shown, and in the order of its bag. No later pass visits it, and no change
//! reports it, because it comes into the view together with its bag. If anything else happens in that bag before the next
//! report, or a reader needs every change, the leaves are *listed*: then they are like all other new bag nodes. A tree that
//! reports nothing, as the base or an image, need not list them.

use dhlrs_bag::NodeId;
use dhlrs_clock::Stamp;
use dhlrs_feed::{Cell, Event, EventId, HomePath, HomeStep, IdSet, OrderKey, Payload, TreeOp};
use smallvec::SmallVec;

use crate::causality::Causality;
use crate::few::Few;
use crate::node::{Node, Placed, Shows};
use crate::orders::Given;
use crate::rank::Rank;
use crate::tree::{Tree, write};
use crate::view::Told;

/// The children of a usual record. So many need no allocation.
pub(crate) const FEW: usize = 16;
/// The most leaves of one bag that are compared one by one with the next one.
const COMPARED_LEAVES_MAX: usize = 32;

/// The bags that got leaves in their final state since the last report.
#[derive(Clone, Debug, Default)]
pub(crate) struct NewBags {
    // Invariant: none of them shows yet, and the order of each has exactly these leaves.
    filled: Vec<NodeId>,
    /// The bag node that takes further leaves: a Create has added it, and only its Writes and its leaves have followed.
    pub(crate) open: Option<Open>,
}

/// A new bag node that takes leaves.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Open {
    pub(crate) id: NodeId,
    slot: u32,
    /// The slot of its last leaf; `None` if it has none yet.
    last: Option<u32>,
}

impl Open {
    pub(crate) const fn empty(id: NodeId, slot: u32) -> Self {
        Self {
            id,
            slot,
            last: None,
        }
    }
}

impl NewBags {
    pub(crate) fn is_empty(&self) -> bool {
        self.filled.is_empty()
    }
}

fn op_of<'a>((event, _): &(&'a Event, EventId)) -> Option<&'a TreeOp> {
    match &event.payload {
        Payload::Tree(op) => Some(op),
        _ => None,
    }
}

/// The home and the order key of a leaf in this bag, if the events begin with its Create and the Write of its scalar. Its home
/// is the first slot of its label, so no other leaf claims that label.
fn leaf_at<'a>(
    events: &[(&'a Event, EventId)],
    bag: NodeId,
) -> Option<(&'a HomePath, &'a OrderKey)> {
    let [create, write, ..] = events else {
        return None;
    };
    let TreeOp::Create { node, order } = op_of(create)? else {
        return None;
    };
    let is_at_home = matches!(
        node.home()?,
        (parent, HomeStep::Labelled { incarnation: 0, .. }) if parent.id() == bag
    );
    let is_value =
        matches!(op_of(write)?, TreeOp::Write { node: own, cell: Cell::Scalar, .. } if own == node);
    (is_at_home && is_value).then_some((node, order))
}

impl Tree {
    /// Applies the first events of a transaction's rest, as far as they append new leaves to the open bag. Returns the others.
    pub(crate) fn add_leaves<'a, 'e>(
        &mut self,
        causality: &Causality,
        events: &'a [(&'e Event, EventId)],
    ) -> &'a [(&'e Event, EventId)] {
        let Some(mut open) = self.new_bags.open else {
            return events;
        };
        let (Some(_), [(first, _), ..]) = (leaf_at(events, open.id), events) else {
            return events;
        };
        if self.may_kill_in(causality, open.id, first.stamp) {
            return events;
        }
        let was_empty = open.last.is_none();
        let last_leaf = open.last.and_then(|slot| self.nodes.at(slot));
        let known_key = last_leaf.and_then(|leaf| leaf.place().0).cloned();
        let mut last_key = known_key.as_ref();
        let is_young = self.nodes.is_young(&open.id);
        let earlier = self.children(open.id).take(COMPARED_LEAVES_MAX);
        let mut ids: SmallVec<[NodeId; FEW]> = earlier.collect();
        let known = ids.len();
        let mut rest = events;
        while let Some((home, key)) = leaf_at(rest, open.id)
            && let [(create, _), writes @ ..] = rest
            && last_key.is_none_or(|last| last < key)
            && let Some(slot) = self.create_if_new(open.slot, home, is_young.then_some(&ids))
            && let Some(leaf) = self.nodes.at_mut(slot)
        {
            leaf.begin_as_leaf(Rank::of(create), key);
            rest = writes;
            while let [stored @ (event, _), others @ ..] = rest
                && let Some(TreeOp::Write { node, cell, value }) = op_of(stored)
                && node == home
            {
                let past = causality.past_of(&event.dot);
                write(leaf, self.planted, &past, Rank::of(event), (cell, value));
                rest = others;
            }
            ids.push(home.id());
            (open.last, last_key) = (Some(slot), Some(key));
        }
        let Some(new @ [_, others @ ..]) = ids.get(known..) else {
            return events;
        };
        // `tell_parents` counts the first leaf.
        self.tell_parents(Some(open.id), true);
        if let Some(bag) = self.nodes.at_mut(open.slot) {
            bag.living_children += others.len() as u32;
            bag.inside_mut().order.extend(new.iter().copied());
        }
        self.new_bags.filled.extend(was_empty.then_some(open.id));
        self.new_bags.open = Some(open);
        rest
    }

    /// Creates a leaf in the bag in the slot `bag`, and returns its slot; `None` if the bag node exists. `earlier` are the first
    /// leaves of a young bag, which has no other children; `None` if the bag is not young. While they are few, no index is
    /// asked.
    fn create_if_new(
        &mut self,
        bag: u32,
        home: &HomePath,
        earlier: Option<&[NodeId]>,
    ) -> Option<u32> {
        match earlier.filter(|earlier| earlier.len() < COMPARED_LEAVES_MAX) {
            Some(all) => (!all.contains(&home.id())).then(|| self.nodes.create_leaf(bag, home)),
            None => self.nodes.create_in(bag, home),
        }
    }

    /// Whether a known Remove or Clear may kill events from this stamp on in a new bag. One that comes later, or comes with a
    /// later Move, makes `settle` examine the leaves like any others.
    fn may_kill_in(&self, causality: &Causality, bag: NodeId, stamp: Stamp) -> bool {
        // While Moves are undone, the bag may stand elsewhere than it will.
        let is_spared = || {
            self.moves.are_settled()
                && (self.reaching(causality, bag, Placed::Above(stamp))).is_empty()
        };
        !self.removes.is_empty() && !is_spared()
    }

    /// The leaves that are not listed.
    pub(crate) fn unlisted_leaves(&self) -> impl Iterator<Item = NodeId> {
        let bags = self.new_bags.filled.iter();
        bags.flat_map(|bag| self.children(*bag))
    }

    /// Lists the leaves of all new bags. `told` has the ops since the last report, and gets their Creates.
    pub(crate) fn list_leaves(&mut self, told: &mut SmallVec<[(NodeId, Told); 1]>) {
        self.new_bags.open = None;
        let bags = self.new_bags.filled.iter().copied().collect();
        self.list_leaves_of(bags, told);
    }

    /// Like `list_leaves`, right before the report of a settled tree, for the bags in which anything else has happened.
    pub(crate) fn list_disturbed_leaves(&mut self, told: &mut SmallVec<[(NodeId, Told); 1]>) {
        if self.new_bags.is_empty() {
            return;
        }
        let changed = self.changed.iter().filter_map(|id| self.nodes.get(id));
        let around = changed.flat_map(|node| [node.parent(), node.home_parent()]);
        let around: IdSet = around.flatten().collect();
        let bags = self.new_bags.filled.iter().copied();
        self.list_leaves_of(bags.filter(|bag| around.contains(bag)).collect(), told);
    }

    fn list_leaves_of(&mut self, mut bags: IdSet, told: &mut SmallVec<[(NodeId, Told); 1]>) {
        if bags.is_empty() {
            return;
        }
        self.nodes.index_leaves();
        let (listed, kept): (Vec<NodeId>, _) =
            (self.new_bags.filled.iter()).partition(|bag| bags.contains(bag));
        self.new_bags.filled = kept;
        for (id, kind) in std::mem::take(told) {
            told.push((id, kind));
            // The leaves have followed the op that made their bag.
            if bags.remove(&id) {
                told.extend(self.children(id).map(|leaf| (leaf, Told::Create)));
            }
        }
        for bag in listed {
            let bag = self.nodes.get_mut(&bag);
            let order = bag.map(|bag| std::mem::take(&mut bag.inside_mut().order));
            for id in order.unwrap_or_default().iter() {
                if let Some(leaf) = self.nodes.get_mut(&id) {
                    leaf.shows = Shows::default();
                }
                self.noted.remove(&id);
                self.changed.push(id);
            }
        }
    }
}

impl Node {
    /// Gives a blank bag node its Create, and the state that `settle` and `look` would derive from that.
    fn begin_as_leaf(&mut self, rank: Rank, key: &OrderKey) {
        self.assertions = Few::One(rank);
        let key = key.clone();
        self.home_orders = Few::One(Given { rank, key });
        (self.own_life, self.is_spent) = (true, false);
        self.shows = Shows {
            is_shown: true,
            place: 1,
            ..Shows::default()
        };
    }
}
