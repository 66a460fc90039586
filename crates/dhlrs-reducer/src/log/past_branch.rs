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
use crate::{Reducer, looks_displaced};

#[doc(hidden)]
impl Reducer {
    /// Returns the last timestamp of the transactions that contain `stamp`. An earlier tree has only whole transactions.
    #[must_use]
    pub fn end_of_transaction(&self, stamp: Stamp) -> Stamp {
        let mut end = stamp;
        for (_, branch) in self.tail.iter().filter(|(feed, _)| self.head.seq(feed) > 0) {
            let mut last = 0;
            for (event, _) in branch.copies_around(stamp) {
                if event.first_stamp() <= stamp {
                    last = event.dot.seq + u64::from(event.following);
                } else if event.dot.seq > last {
                    break;
                }
                end = end.max(event.stamp);
            }
        }
        end
    }

    /// Returns the branch at these labels in the tree of [`Reducer::at`], with its ancestors but without their other
    /// children. If that tree lacks the path, returns the branch of the bag node `instead`, or else an empty tree.
    ///
    /// `None`: only the whole tree can tell. That includes each path in which a label may be a position in a list.
    #[must_use]
    pub fn branch_at(
        &self,
        stamp: Stamp,
        labels: &[Label],
        instead: Option<&HomePath>,
        revision: u64,
    ) -> Option<Bag> {
        let past = self.reduced_around(stamp, labels, instead)?;
        let tree = &past.head.tree;
        let mut way = vec![NodeId::ROOT];
        for label in labels {
            let bag = *way.last()?;
            // A rival that only its other children keep alive has no Create, so it loses against a bag with one.
            if bag != NodeId::ROOT && !past.is_asserted(bag)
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
            return past.into_branch(&way, revision);
        }
        // The shares of an ancestor may make it a list of scalars.
        if labels
            .iter()
            .any(|own| marks::is_number(own) || marks::is_first_label(own))
        {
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

    /// Applies the events up to `stamp` that can affect a path or a bag node to the compacted snapshot.
    fn reduced_around(
        &self,
        stamp: Stamp,
        labels: &[Label],
        node: Option<&HomePath>,
    ) -> Option<Self> {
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
        let events = self.connected_events(filter, |event| event.stamp <= stamp)?;
        let mut past = Self::of(self.is_rooted, self.base.clone(), self.control.clone());
        past.merged.policies = self.policies().clone();
        let head = &mut past.head;
        head.causality.clone_from(&self.head.causality);
        for event in events.into_iter().rev() {
            let opened = self.control.feeds.get(&event.dot.feed);
            let capability = opened.and_then(|opened| opened.capability.as_ref());
            let prefix = capability.map_or(&[][..], |capability| &capability.prefix);
            if let Payload::Tree(op) = &event.payload {
                (head.tree).apply(&head.causality, Rank::of(&event), op, prefix);
            }
        }
        past.settle();
        Some(past)
    }

    /// Shows the bag nodes on a way from the root, and the descendants of the last one.
    fn into_branch(mut self, way: &[NodeId], revision: u64) -> Option<Bag> {
        let nodes = &mut self.head.tree.nodes;
        for (bag, child) in way.iter().zip(way.iter().skip(1)) {
            let mut order = Order::default();
            order.extend(nodes.slot(child).into_iter());
            nodes.get_mut(bag)?.inside_mut().order = order;
        }
        let view = self.whole_view();
        let shown = view.nodes.iter().map(|(id, _)| (*id, *id));
        self.merged.update(&self.head, shown.collect());
        let mut bag = Bag::new();
        self.show(&view, &mut bag, revision);
        Some(bag)
    }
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
