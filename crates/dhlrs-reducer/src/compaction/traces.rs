//! Evidence of individual events in a checkpoint. An author uses this evidence to find out which of its events were
//! included in the compaction.

use std::collections::BTreeMap;

use dhlrs_clock::{Dot, Stamp};
use dhlrs_feed::{Dep, Event, EventDot, EventId, FeedId, Payload, TreeOp};

use crate::EventHistory;
use crate::log::rank::Rank;
use crate::tree::Tree;
use crate::tree::cells::is_original;
use crate::tree::node::Node;
use crate::tree::world::World;

/// Lower and upper bounds on a feed's fork point, relative to the branch that the newest compaction point contains.
#[doc(hidden)]
#[derive(Clone, Copy, Debug)]
pub struct Divergence {
    /// The last event that is known to be on both branches. Its number is 0 if none is.
    pub shared: Dep,
    /// The first sequence number of the branch that is known to be missing from the compaction point.
    pub missing_from: u64,
}

#[doc(hidden)]
impl EventHistory<'_> {
    /// Compares a branch of a feed with the newest compaction point. Both are known to contain the events up to
    /// `listed`. `events` contains all of the branch's later events that have content. `ids` contains the known ids of
    /// later events. Both maps are keyed by sequence number.
    ///
    /// Reads every bag node, unless `ids` contains the feed's last event in the compaction point.
    #[must_use]
    pub fn divergence(
        self,
        listed: EventDot,
        events: &BTreeMap<u64, &Event>,
        ids: &BTreeMap<u64, EventId>,
    ) -> Divergence {
        let (feed, tree) = (listed.feed, &self.base.tree);
        let (mut shared, mut missing_from) = (listed.seq, self.base.seq(&feed) + 1);
        let progress = self.base.feeds.get(&feed);
        for (seq, id) in ids {
            match progress.and_then(|progress| progress.recent.get(*seq)) {
                Some(recent) if recent.id == *id => shared = *seq,
                Some(_) => missing_from = missing_from.min(*seq),
                None => {}
            }
        }
        if shared + 1 < missing_from {
            let mut stamps = tree.stamps_of(&feed).split_off(&(shared + 1));
            let is_same = |seq: &u64| events.get(seq).is_some_and(|event| tree.has(event));
            let differing = stamps.keys().copied().find(|seq| !is_same(seq));
            missing_from = missing_from.min(differing.unwrap_or(u64::MAX));
            // Both branches may have removed the same bag node, so only an event with a timestamp proves that the
            // branches share it.
            stamps.retain(|_, stamp| *stamp != Stamp::ZERO);
            let same = stamps.range(..missing_from).next_back();
            shared = same.map_or(shared, |(seq, _)| *seq);

            // Timestamps increase along a branch. Two events whose timestamps and sequence numbers are in opposite
            // order must therefore be on different branches.
            let recents = progress.iter().flat_map(|all| all.recent.upto(all.seq));
            stamps.extend(recents.filter_map(|(seq, recent)| Some((seq, recent.stamp?))));
            let too_late = events.range(shared + 1..).find(|(seq, event)| {
                let next = stamps.range(**seq..).next();
                next.is_some_and(|(_, stamp)| event.stamp > *stamp)
            });
            missing_from = missing_from.min(too_late.map_or(u64::MAX, |(seq, _)| *seq));
        }
        Divergence {
            shared: self.base.dep(Dot::new(feed, shared)),
            missing_from,
        }
    }

    /// Whether `event` would leave the newest compacted snapshot unchanged, because the snapshot already contains its
    /// effect or a later change.
    #[must_use]
    pub fn is_superseded(self, event: &Event) -> bool {
        matches!(&event.payload, Payload::Tree(op) if is_superseded(&self.base.tree, op, event.stamp))
    }
}

fn is_superseded(tree: &Tree, op: &TreeOp, stamp: Stamp) -> bool {
    let node = tree.nodes.get(&op.node().id());
    let is_later = |rank: &Rank| rank.stamp > stamp;
    match (op, node) {
        (TreeOp::Record { .. }, _) => op.parts().all(|part| is_superseded(tree, &part, stamp)),
        (TreeOp::Remove { .. }, _) => tree.shows_only(Vec::from_iter(node), is_later),
        (TreeOp::Clear { .. }, _) => {
            let children = node.into_iter().flat_map(|bag| tree.nodes.children(bag));
            tree.shows_only(children.collect(), is_later)
        }
        (_, None) => false,
        (TreeOp::Create { .. }, Some(node)) => node.is_alive(),
        (TreeOp::Write { cell, value, .. }, Some(node)) => {
            let is_edit = |value| !is_original(&node.home, cell, value);
            let mut writes = node.cells.get(cell).iter();
            writes.any(|(rank, other)| is_later(rank) && (is_edit(other) || !is_edit(value)))
        }
        (TreeOp::Rename { .. }, Some(node)) => node.rare().renames.iter().any(is_later),
        (TreeOp::Reorder { parent, .. }, Some(node)) => {
            let mut places = node.orders_in(parent.id()).iter();
            places.any(|given| is_later(&given.rank))
        }
        (TreeOp::Move { .. }, Some(node)) => {
            node.rare().edge.iter().any(|edge| is_later(&edge.rank))
        }
    }
}

impl World {
    /// Returns a dependency on an applied event. The id is [`EventId::NONE`] if the real id is no longer stored.
    pub(crate) fn dep(&self, dot: EventDot) -> Dep {
        let progress = self.feeds.get(&dot.feed);
        let recent = progress.and_then(|progress| progress.recent.get(dot.seq));
        let id = recent.map_or(EventId::NONE, |recent| recent.id);
        Dep { dot, id }
    }
}

impl Tree {
    /// Returns the timestamps of the feed's events that remain in the tree, keyed by sequence number. Removes and
    /// Clears have [`Stamp::ZERO`], because a checkpoint lacks their timestamps.
    fn stamps_of(&self, feed: &FeedId) -> BTreeMap<u64, Stamp> {
        let ranks = self.nodes.nodes();
        let ranks = ranks.flat_map(|node| Vec::from_iter(node.events().map(|(_, rank)| *rank)));
        let events = ranks.map(|rank| (rank.dot(), rank.stamp));
        let events = events.chain(self.removes.keys().map(|dot| (*dot, Stamp::ZERO)));
        let of_feed = events.filter(|(dot, _)| dot.feed == *feed);
        of_feed.map(|(dot, stamp)| (dot.seq, stamp)).collect()
    }

    /// Whether the tree contains an event that matches `event` in sequence number, timestamp, bag node and value.
    fn has(&self, event: &Event) -> bool {
        let rank = Rank::of(event);
        matches!(&event.payload, Payload::Tree(op) if op.parts().any(|part| self.has_part(&part, rank)))
    }

    fn has_part(&self, op: &TreeOp, rank: Rank) -> bool {
        let Some(node) = self.nodes.get(&op.node().id()) else {
            return false;
        };
        match op {
            TreeOp::Write { cell, value, .. } => {
                let mut writes = node.cells.get(cell).iter();
                writes.any(|write| write.0 == rank && write.1 == *value)
            }
            TreeOp::Remove { .. } | TreeOp::Clear { .. } => {
                node.rare().placed.contains(&rank.dot())
            }
            _ => node.events().any(|other| other == (None, &rank)),
        }
    }

    /// Whether `holds` is true for every event of the live bag nodes in the subtrees rooted at `open`.
    fn shows_only<'a>(&'a self, mut open: Vec<&'a Node>, holds: impl Fn(&Rank) -> bool) -> bool {
        while let Some(node) = open.pop() {
            if node.own_life && !node.events().all(|(_, rank)| holds(rank)) {
                return false;
            }
            open.extend(self.nodes.children(node).filter(|child| child.is_alive()));
        }
        true
    }
}
