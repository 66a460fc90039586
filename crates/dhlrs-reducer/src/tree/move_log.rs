//! The move log: Moves in their total order, undone and redone so that all replicas replay them alike.

use std::collections::BTreeMap;

use dhlrs_bag::NodeId;
use dhlrs_feed::EventDot;
use serde::{Deserialize, Serialize};

use crate::fault::Fault;
use crate::log::causality::Causality;
use crate::log::rank::Rank;
use crate::tree::Tree;
use crate::tree::node::{Edge, Node, Placed};

/// The Moves, sorted by rank. The first `applied` Moves are in effect.
///
/// After Kleppmann et al., "A highly-available move operation for replicated trees" (2021).
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct MoveLog {
    pub(crate) entries: Vec<LoggedMove>,
    pub(crate) applied: usize,
    /// For each bag node moved since Moves were last replayed, the node's parent link at that replay.
    #[serde(skip)]
    before: BTreeMap<NodeId, Option<Box<Edge>>>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct LoggedMove {
    pub(crate) rank: Rank,
    pub(crate) node: NodeId,
    pub(crate) parent: NodeId,
    /// The parent link that this Move replaced. `Some(None)`: the bag node was at its original position. `None`: the
    /// Move is not applied or has no effect.
    pub(crate) replaced: Option<Option<Box<Edge>>>,
}

impl MoveLog {
    /// Whether all Moves are in effect, and `redo_moves` has reported all changed edges.
    pub(crate) fn are_settled(&self) -> bool {
        self.applied == self.entries.len() && self.before.is_empty()
    }
}

impl Tree {
    /// Inserts a Move into the log. `redo_moves` applies it.
    pub(crate) fn insert_move(&mut self, rank: Rank, node: NodeId, parent: NodeId) {
        let at = match self.planted.has(Fault::NoUndo) {
            true => self.moves.entries.len(),
            false => self
                .moves
                .entries
                .partition_point(|entry| entry.rank < rank),
        };
        self.undo_moves(at);
        self.moves.entries.insert(
            at,
            LoggedMove {
                rank,
                node,
                parent,
                replaced: None,
            },
        );
    }

    /// Undoes all Moves but the first `keep`.
    pub(crate) fn undo_moves(&mut self, keep: usize) {
        while self.moves.applied > keep {
            self.moves.applied -= 1;
            let at = self.moves.applied;
            let Some(entry) = self.moves.entries.get_mut(at) else {
                return;
            };
            let node = entry.node;
            if let Some(edge) = entry.replaced.take() {
                self.put_edge(node, edge);
            }
        }
    }

    /// Applies the Moves that are not in effect, in their order.
    pub(crate) fn redo_moves(&mut self, causality: &Causality) {
        // If no Move changes which Removes apply to its bag node, nothing changes in the moved subtrees.
        let mut keeps_removes = self.moves.before.is_empty() && self.unsettled.is_empty();
        while let Some(entry) = self.moves.entries.get(self.moves.applied) {
            let (rank, node, parent) = (entry.rank, entry.node, entry.parent);
            let is_cycle = self.stands_within(parent, node);
            let is_effective = !is_cycle || self.planted.has(Fault::NoCycleCheck);
            let replaced = is_effective.then(|| {
                let reached = self.sorted_reaching(causality, node);
                let mut carried = reached.clone();
                carried.retain(|remove| causality.sees(&rank.dot(), remove));
                if self.planted.has(Fault::CarryFiltered) {
                    carried.retain(|remove| self.may_kill_at(remove, node));
                }
                let edge = Edge {
                    parent,
                    rank,
                    carried,
                };
                let replaced = self.put_edge(node, Some(Box::new(edge)));
                // The sweep of a new Remove would miss a subtree that has been moved away.
                keeps_removes = keeps_removes
                    && (reached.is_empty() || self.swept.is_empty())
                    && reached == self.sorted_reaching(causality, node);
                replaced
            });
            if let Some(entry) = self.moves.entries.get_mut(self.moves.applied) {
                entry.replaced = replaced;
            }
            self.moves.applied += 1;
        }
        for (id, before) in std::mem::take(&mut self.moves.before) {
            let now = self
                .nodes
                .get(&id)
                .and_then(|node| node.rare().edge.as_ref());
            match now != before.as_ref() {
                true if keeps_removes => self.touched.push(id),
                true => _ = self.unsettled.insert(id),
                false => {}
            }
        }
    }

    fn sorted_reaching(&self, causality: &Causality, id: NodeId) -> Vec<EventDot> {
        let mut removes = self.reaching(causality, id, Placed::All);
        removes.sort_unstable();
        removes.dedup();
        removes
    }

    /// Whether `id` is `ancestor` or is below it.
    pub(crate) fn stands_within(&self, id: NodeId, ancestor: NodeId) -> bool {
        self.way_up(id).any(|id| id == ancestor)
    }

    fn put_edge(&mut self, id: NodeId, edge: Option<Box<Edge>>) -> Option<Box<Edge>> {
        self.note_view(id);
        let node = self.nodes.get_mut(&id)?;
        let (from, is_alive) = (node.parent(), node.is_alive());
        let replaced = std::mem::replace(&mut node.rare_mut().edge, edge);
        let to = node.parent();
        self.moves
            .before
            .entry(id)
            .or_insert_with(|| replaced.clone());
        if from != to {
            // The bag node may take an overruled edit out of a removed record.
            self.touched
                .extend(from.filter(|_| !self.overruled.is_empty()));
            for (bag, stands_there) in [(from, false), (to, true)] {
                let Some(bag) = bag else { continue };
                match stands_there {
                    true => self.nodes.enter(bag, id),
                    false => self.nodes.leave(bag, id),
                };
                if is_alive {
                    self.tell_parents(Some(bag), stands_there);
                }
            }
        }
        replaced
    }

    /// Removes the first `settled` Moves from the log; their effect is permanent. Edges no longer carry the Removes for
    /// which `is_dropped` holds.
    pub(crate) fn settle_moves(&mut self, settled: usize, is_dropped: impl Fn(&EventDot) -> bool) {
        self.undo_moves(settled);
        self.moves
            .entries
            .drain(..settled.min(self.moves.entries.len()));
        self.moves.applied = 0;
        let carries = |node: &Node| {
            let edge = node.rare().edge.iter();
            edge.flat_map(|edge| &edge.carried).any(&is_dropped)
        };
        for id in self.nodes.unusual_ids(carries) {
            let node = self.nodes.get_mut(&id);
            if let Some(edge) = node.and_then(|node| node.rare_mut().edge.as_mut()) {
                edge.carried.retain(|remove| !is_dropped(remove));
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use crate::TestReplica;

    #[test]
    fn a_move_examines_nothing_inside_its_branch() {
        let mut replica = TestReplica::new(1);
        for bin in 0..50 {
            replica.set(&format!("depot.b{bin}"), bin).unwrap();
        }
        replica.set("yard.gate", 1).unwrap();
        replica.remove("depot.b3").unwrap();
        let mut follower = replica.reducer().clone();
        _ = follower.state_hash();
        replica.move_to("depot", "yard.depot").unwrap();
        for (feed, end) in follower.frontier() {
            let events = replica.reducer().events_of(&feed, end.seq);
            let now_ms = replica.reducer().greatest_stamp().wall_ms();
            follower.reduce(
                events.map(|stored| (stored.event.clone(), stored.id)),
                [],
                now_ms,
            );
        }
        assert!((1..5).contains(&follower.unhashed_nodes()));
        assert_eq!(
            follower.state_hash(),
            replica.reducer().clone().state_hash()
        );
    }
}
