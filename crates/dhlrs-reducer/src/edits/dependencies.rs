//! The dependencies of the next event. "Has seen" is not transitive, so an event must list the feed of every event that
//! it replaces.

use std::collections::BTreeMap;

use dhlrs_bag::NodeId;
use dhlrs_clock::{Dot, Stamp};
use dhlrs_feed::{Dep, EventDot, FeedEnd, FeedId, OnConcurrentWrite, TreeOp};

use crate::Reducer;
use crate::log::rank::Rank;
use crate::tree::node::{Node, Placed};
use crate::tree::{Covering, Tree};

impl Reducer {
    /// Returns the last applied event of each feed, omitting events that another applied event depends on. An event
    /// that depends on these heads is delivered after everything that this replica has applied. Used in stores without
    /// a root key. Costs O(heads · log feeds).
    pub fn heads(&self) -> impl Iterator<Item = (FeedId, FeedEnd)> + '_ {
        let heads = self.head.heads.iter();
        heads.filter_map(|feed| Some((*feed, self.end_of(feed)?)))
    }

    /// Each known feed, with the sequence number of its last applied event.
    pub fn reduced_feeds(&self) -> impl ExactSizeIterator<Item = (&FeedId, u64)> {
        self.head
            .feeds
            .iter()
            .map(|(feed, reduced)| (feed, reduced.seq))
    }

    /// The last applied event of a feed; `None` if none was applied.
    #[must_use]
    pub fn end_of(&self, feed: &FeedId) -> Option<FeedEnd> {
        let progress = self
            .head
            .feeds
            .get(feed)
            .filter(|reduced| reduced.seq > 0)?;
        Some(FeedEnd {
            seq: progress.seq,
            id: progress.id,
        })
    }

    /// Returns the feed positions that the author must add as dependencies. They cover the events that the operations
    /// [act on](Self::acts_on) and that are not dependencies yet.
    #[doc(hidden)]
    pub fn ends_to_name<'a>(
        &self,
        ops: impl IntoIterator<Item = &'a TreeOp>,
        is_named: impl Fn(&EventDot) -> bool,
    ) -> Vec<(FeedId, FeedEnd)> {
        let mut found = BTreeMap::new();
        ops.into_iter().for_each(|op| self.acts_on(op, &mut found));
        found.retain(|feed, seq| !is_named(&Dot::new(*feed, *seq)));
        found
            .into_keys()
            .filter_map(|feed| Some((feed, self.end_of(&feed)?)))
            .collect()
    }

    /// Adds to `found` the last event of each feed that an operation acts on. The author must depend on each of these
    /// events, or the operation cannot replace or remove them.
    ///
    /// | operation | acts on |
    /// |---|---|
    /// | Create, Write, Rename, Reorder | the events that it replaces, dead or alive |
    /// | Remove, Clear | the live events there, and the Moves that put them there; dead events too after a Move |
    /// | Move | the events that it replaces; the Removes and Clears that took away anything in the bag node |
    /// | Record | what its parts act on |
    ///
    /// If an ancestor has a Remove or Clear that deletes concurrent writes, every operation also acts on that Remove or
    /// Clear. Costs O(the writes that the operation replaces or reaches).
    pub fn acts_on(&self, op: &TreeOp, found: &mut BTreeMap<FeedId, u64>) {
        let tree = &self.head.tree;
        if let TreeOp::Record { node, .. } = op
            && !self.is_untouched(node)
        {
            return op.parts().for_each(|part| self.acts_on(&part, found));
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
        match op {
            TreeOp::Create { .. } | TreeOp::Record { .. } => {
                note_all(
                    &mut node
                        .origin
                        .assertions()
                        .iter()
                        .chain(places(node.home_parent())),
                );
            }
            TreeOp::Write { cell, .. } => {
                note_all(&mut node.cells.get(cell).iter().map(|(rank, _)| rank));
            }
            TreeOp::Rename { .. } => note_all(&mut node.rare().renames.iter()),
            TreeOp::Reorder { parent, .. } => note_all(&mut places(Some(parent.id()))),
            TreeOp::Move { parent, .. } => {
                note_all(
                    &mut node
                        .origin
                        .assertions()
                        .iter()
                        .chain(places(Some(parent.id()))),
                );
                self.note_removals(id, &mut note);
            }
            TreeOp::Remove { .. } | TreeOp::Clear { .. } => self.note_living(id, &mut note),
        }
    }

    /// Calls `note` for each Remove or Clear that deleted anything in the subtree of a bag node.
    fn note_removals(&self, id: NodeId, note: &mut impl FnMut(&EventDot)) {
        let (tree, causality) = (&self.head.tree, &self.head.causality);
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
    fn note_living(&self, id: NodeId, note: &mut impl FnMut(&EventDot)) {
        let (tree, causality) = (&self.head.tree, &self.head.causality);
        let mut above = tree.way_up(id).filter_map(|id| tree.nodes.get(&id));
        let is_moved = above.any(Node::was_moved);
        let edges = tree
            .way_up(id)
            .filter_map(|id| tree.nodes.get(&id)?.rare().edge.as_ref());
        edges.for_each(|edge| note(&edge.rank.dot()));
        let mut above = tree.way_up(id).filter_map(|id| tree.nodes.get(&id));
        let may_be_covered = above.any(Node::has_rare_events);
        let mut open = Vec::from_iter(
            tree.nodes
                .get(&id)
                .map(|node| (node, is_moved, may_be_covered)),
        );
        while let Some((node, is_moved, may_be_covered)) = open.pop() {
            let is_moved = is_moved || node.was_moved();
            let may_be_covered = may_be_covered || node.has_rare_events();
            let children = tree.nodes.children(node);
            open.extend(children.map(|child| (child, is_moved, may_be_covered)));
            node.rare()
                .edge
                .iter()
                .for_each(|edge| note(&edge.rank.dot()));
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

    /// Returns, for each other feed, the last event seen by `event` or by an earlier event of its own feed. Omits
    /// events that are not stored.
    #[must_use]
    pub fn seen_by(&self, event: &EventDot) -> Vec<Dep> {
        let seen = self.head.causality.seen_by(event);
        let named = seen.filter_map(|(feed, seq)| {
            let stored = self.events_of(&feed, seq.saturating_sub(1)).next()?;
            (stored.event.dot.seq == seq).then_some(Dep {
                dot: Dot::new(feed, seq),
                id: stored.id,
            })
        });
        named.collect()
    }
}

impl Tree {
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
        for node in self
            .way_up_from(op.node())
            .filter_map(|id| self.nodes.get(&id))
        {
            let carried = node.rare().edge.iter().flat_map(|edge| &edge.carried);
            let reaching = node.placed_by(latest).chain(carried);
            reaching.filter(takes_unseen).for_each(&mut *note);
        }
    }
}
