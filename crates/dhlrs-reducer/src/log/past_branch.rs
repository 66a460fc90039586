//! Builds one branch of an earlier tree from the events that can affect it.
//!
//! Those events give the branch all its content, and each ancestor its own events. An ancestor lacks the events of its
//! other children, so the result counts only if those children cannot change the way to the branch.

use dhlrs_bag::marks::{self, Shape};
use dhlrs_bag::{Bag, Label, NodeId};
use dhlrs_clock::Stamp;
use dhlrs_feed::{Cell, HomePath, Payload};

use crate::log::branch_filter::BranchFilter;
use crate::log::rank::Rank;
use crate::tree::child_order::Order;
use crate::tree::node::Node;
use crate::tree::world::World;
use crate::view::bag_ops::BagUpdater;
use crate::view::derived_state::DerivedState;
use crate::{EventHistory, TreeView, looks_displaced};

#[doc(hidden)]
impl EventHistory<'_> {
    /// Returns the branch at these labels in the tree of `Reducer::at`, with its ancestors but without their other
    /// children. If that tree lacks the path, returns the branch of the bag node `instead`, or else an empty tree.
    ///
    /// `None`: only the whole tree can tell. That includes each path in which a label may be a position in a list.
    #[must_use]
    pub fn branch_at(
        self,
        stamp: Stamp,
        labels: &[Label],
        instead: Option<&HomePath>,
        revision: u64,
    ) -> Option<Bag> {
        let (head, derived) = self.reduced_around(stamp, labels, instead)?;
        let tree = &head.tree;
        let mut way = vec![NodeId::ROOT];
        for label in labels {
            let bag = *way.last()?;
            // A rival that only its other children keep alive has no Create, so it loses against a bag with one.
            if bag != NodeId::ROOT && !tree.is_asserted(&head.causality, bag)
                || may_be_list(tree.nodes.get(&bag)?, label)
            {
                return None;
            }
            let Some(child) = tree.keeper(bag, label) else {
                break;
            };
            way.push(child);
        }
        if way.len() > labels.len() {
            return into_branch(head, derived, &way, revision);
        }
        // The shares of an ancestor may make it a list of scalars.
        let may_be_item = |own: &Label| marks::is_number(own) || marks::is_first_label(own);
        if labels.iter().any(may_be_item) {
            return None;
        }
        let is_alive = |id: &NodeId| tree.nodes.get(id).is_some_and(Node::is_alive);
        let Some(id) = instead.map(HomePath::id).filter(is_alive) else {
            return Some(Bag::new());
        };
        let upwards = tree
            .way_up(id)
            .filter_map(|id| tree.nodes.get(&id)?.label());
        let mut labels = Vec::from_iter(upwards);
        labels.reverse();
        let bag = self.branch_at(stamp, &labels, None, revision)?;
        bag.node_by_id(id).is_some().then_some(bag)
    }

    fn reduced_around(
        self,
        stamp: Stamp,
        labels: &[Label],
        node: Option<&HomePath>,
    ) -> Option<(World, DerivedState)> {
        // An invalid event or a cut transaction may hold back events with earlier timestamps.
        if self.base.greatest > stamp
            || labels.is_empty()
            || labels.iter().any(looks_displaced)
            || (self.head.feeds.values()).any(|progress| progress.recent.may_have_void())
            || self.end_of_transaction(stamp) != stamp
        {
            return None;
        }
        let below = |bag: HomePath, label: &Label| bag.child(label.clone(), 0);
        let mut filter = BranchFilter::of(&labels.iter().try_fold(HomePath::root(), below).ok()?);
        labels.iter().for_each(|label| filter.add_claims(label));
        node.into_iter().for_each(|node| filter.add_branch(node));
        let events = filter.connected_events(self, |event| event.stamp <= stamp)?;
        let mut head = self.base.clone();
        head.causality.clone_from(&self.head.causality);
        for event in events.into_iter().rev() {
            let opened = self.log.control.feeds.get(&event.dot.feed);
            let capability = opened.and_then(|opened| opened.capability.as_ref());
            let prefix = capability.map_or(&[][..], |capability| &capability.prefix);
            if let Payload::Tree(op) = &event.payload {
                (head.tree).apply(&head.causality, Rank::of(&event), op, prefix);
            }
        }
        let mut derived = DerivedState::default();
        derived.merged.policies = self.policies.clone();
        derived.settle(&mut head);
        Some((head, derived))
    }
}

/// Applies the events up to `stamp` that can affect a path or a bag node to the compacted snapshot.
/// Shows the bag nodes on a way from the root, and the descendants of the last one.
fn into_branch(
    mut head: World,
    mut derived: DerivedState,
    way: &[NodeId],
    revision: u64,
) -> Option<Bag> {
    let nodes = &mut head.tree.nodes;
    for (bag, child) in way.iter().zip(way.iter().skip(1)) {
        let mut order = Order::default();
        order.extend(nodes.slot(child).into_iter());
        nodes.get_mut(bag)?.inside_mut().order = order;
    }
    let changes = TreeView::new(&head, &derived).whole_view();
    let shown = changes.nodes.iter().map(|(id, _)| (*id, *id));
    derived.merged.update(&head, shown.collect());
    let mut bag = Bag::new();
    BagUpdater::new(TreeView::new(&head, &derived), &changes, &mut bag, revision).show();
    Some(bag)
}

/// Whether a list of scalars may hide the children of a bag, or the label may be a position among them.
fn may_be_list(bag: &Node, label: &Label) -> bool {
    bag.cells.iter().any(|(cell, writes)| {
        writes.iter().any(|(_, value)| match cell {
            Cell::Scalar => value.as_list().is_some(),
            Cell::Attribute(name) => {
                name.as_str() == marks::SHAPE
                    && value.as_text() == Some(Shape::List.name())
                    && marks::is_number(label)
            }
        })
    })
}
