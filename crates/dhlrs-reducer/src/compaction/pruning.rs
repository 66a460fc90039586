//! Pruning: at a compaction point, all replicas identically drop the history that can no longer affect the tree.

use std::collections::{BTreeMap, BTreeSet};

use dhlrs_bag::NodeId;
use dhlrs_clock::{Stamp, VersionVector};
use dhlrs_feed::{EventDot, FeedId};

use crate::fault::Fault;
use crate::log::causality::Causality;
use crate::log::rank::Rank;
use crate::tree::node::Node;
use crate::tree::{Covering, Tree};

impl Tree {
    /// Drops settled history. Every future event has seen the frontier `last`, and no future timestamp is below
    /// `quiet_below`.
    pub(crate) fn compact(
        &mut self,
        causality: &mut Causality,
        last: &VersionVector<FeedId>,
        quiet_below: Stamp,
    ) {
        self.settle(causality);
        let is_settled =
            |rank: &Rank| rank.stamp < quiet_below || self.planted.has(Fault::LogCutEarly);
        let left = Vec::from_iter(self.moves.entries.keys().copied().skip_while(is_settled));
        let dropped: BTreeSet<EventDot> = self
            .removes
            .keys()
            .filter(|remove| last.contains(remove))
            .filter(|remove| {
                self.planted.has(Fault::RemoveDroppedEarly)
                    || !(left.iter()).any(|rank| causality.are_concurrent(remove, &rank.dot()))
            })
            .copied()
            .collect();
        match self.planted.has(Fault::KillsPurgedEarly) {
            true => {
                let inside = self.removes.keys().filter(|remove| last.contains(remove));
                self.purge_killed(causality, &inside.copied().collect());
            }
            false => self.purge_killed(causality, &dropped),
        }
        self.settle_moves(&left, |remove| dropped.contains(remove));
        for dot in &dropped {
            if let Some(remove) = self.removes.remove(dot)
                && let Some(node) = self.nodes.get_mut(&remove.node)
            {
                node.rare_mut().placed.remove(dot);
                self.find_last_placed(remove.node);
            }
        }
        self.redo_moves(causality);
        self.purge_overwritten(causality, last);
        // A bag node has to leave the order of its bag before its slot is freed.
        self.settle_unread(causality);
        self.purge_blank_nodes();
        // A retained Remove still needs its causal history, to determine which compacted events it deletes.
        if !self.removes.keys().any(|remove| last.contains(remove)) {
            causality.settle(last);
        }
        self.settle(causality);
        self.find_all_overruled(causality);
    }

    /// The effect of [`Fault::EagerRemove`]: applies all Removes at once and forgets them.
    pub(crate) fn forget_removes(&mut self, causality: &Causality) {
        let all: BTreeSet<EventDot> = self.removes.keys().copied().collect();
        self.purge_killed(causality, &all);
        self.removes.clear();
        for id in Vec::from_iter(self.nodes.ids()) {
            if let Some(node) = self.nodes.get_mut(&id) {
                node.rare_mut().placed.clear();
                node.rare_mut().last_placed.clear();
                node.rare_mut()
                    .edge
                    .iter_mut()
                    .for_each(|edge| edge.carried.clear());
            }
        }
    }

    fn purge_killed(&mut self, causality: &Causality, dropped: &BTreeSet<EventDot>) {
        if dropped.is_empty() {
            return;
        }
        for slot in 0..self.nodes.pages.slots() {
            self.nodes.pages.pack_surplus();
            let Some(id) = self.nodes.id_at(slot) else {
                continue;
            };
            let mut covering = Covering::whole(self, causality, id);
            covering.restrict(|remove| dropped.contains(remove));
            if covering.is_empty() {
                continue;
            }
            let Some(mut node) = self.nodes.get(&id).cloned() else {
                continue;
            };
            if !node.rare().renames.is_empty() {
                let renames = &mut node.rare_mut().renames;
                renames.retain(|rank| !covering.kills(&rank.dot()));
            }
            node.retain_places(|rank| !covering.kills(&rank.dot()));
            node.cells
                .retain(|cell, rank| !covering.kills_in(cell, &rank.dot()));
            self.note_view(id);
            self.changed.push(id);
            self.nodes.insert(id, node);
        }
    }

    /// Drops concurrent writes that lose to a higher-ranked write. A losing write is kept only while a Remove could
    /// delete the winner without deleting the loser.
    fn purge_overwritten(&mut self, causality: &Causality, last: &VersionVector<FeedId>) {
        let kept: Vec<EventDot> = self.removes.keys().copied().collect();
        let has_several = |node: &Node| node.cells.iter().any(|(_, writes)| writes.len() > 1);
        for id in self.nodes.unusual_ids(has_several) {
            let Some(mut node) = self.nodes.get(&id).cloned() else {
                continue;
            };
            for writes in node.cells.writes_mut() {
                if writes.len() < 2 {
                    continue;
                }
                let all: Vec<_> = writes.iter().map(|(rank, _)| *rank).collect();
                writes.retain(|(rank, _)| {
                    let mut winners = all.iter().skip_while(|own| *own != rank).skip(1);
                    let is_overwritten = last.contains(&rank.dot())
                        && winners.any(|other| {
                            let outlives = |remove: &EventDot| {
                                self.would_kill(causality, remove, &other.dot())
                                    && !self.would_kill(causality, remove, &rank.dot())
                            };
                            last.contains(&other.dot()) && !kept.iter().any(outlives)
                        });
                    !is_overwritten
                });
            }
            self.nodes.insert(id, node);
        }
    }

    fn purge_blank_nodes(&mut self) {
        let targets = self.targets_of_moves();
        let mut open = self.nodes.unusual_ids(Node::is_blank);
        while let Some(id) = open.pop() {
            let Some(node) = self.nodes.get(&id) else {
                continue;
            };
            let Some(parent) = node.parent() else {
                continue;
            };
            let mut needers = targets.get(&id).into_iter().flatten();
            let is_needed = needers.any(|needer| self.nodes.contains_key(needer));
            if node.is_blank() && self.nodes.children(node).next().is_none() && !is_needed {
                let holder = self.list_share(id, None);
                self.changed.extend(holder);
                self.nodes.remove(&id);
                open.push(parent);
            }
        }
    }

    /// Returns the bags to which undoing or redoing a logged Move could give a child, each with the bag nodes that need it.
    /// The root needs the old and the new parent. A moved bag node needs its original parent.
    fn targets_of_moves(&self) -> BTreeMap<NodeId, Vec<NodeId>> {
        let mut targets: BTreeMap<NodeId, Vec<NodeId>> = BTreeMap::new();
        for entry in self.moves.entries.values() {
            let replaced = entry.replaced.iter().flatten().map(|edge| edge.parent);
            for bag in replaced.chain([entry.parent]) {
                targets.entry(bag).or_default().push(NodeId::ROOT);
            }
            if let Some(home) = self.nodes.get(&entry.node).and_then(Node::home_parent) {
                targets.entry(home).or_default().push(entry.node);
            }
        }
        targets
    }
}
