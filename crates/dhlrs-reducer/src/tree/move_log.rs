//! The move log: Moves in their total order, undone and redone so that all replicas replay them alike.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Bound::{Excluded, Unbounded};

use dhlrs_bag::NodeId;
use dhlrs_feed::EventDot;
use serde::{Deserialize, Serialize};

use crate::fault::Fault;
use crate::log::causality::Causality;
use crate::log::rank::Rank;
use crate::tree::Tree;
use crate::tree::node::{Edge, Node, Placed};

/// The Moves, by rank. The tree is the result of applying all Moves but the pending ones in that order.
///
/// After Kleppmann et al., "A highly-available move operation for replicated trees" (2021). That algorithm undoes all Moves
/// after a late one. This log undoes only those that depend on the late Move, or on which it depends. A Move *reads* its
/// bag node, its new parent and their ancestors, and changes only its bag node.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(from = "StoredMoves", into = "StoredMoves")]
pub(crate) struct MoveLog {
    pub(crate) entries: BTreeMap<Rank, LoggedMove>,
    /// The Moves that are new or undone.
    pub(crate) pending: BTreeSet<Rank>,
    /// No applied Move has a greater rank. `None`: no Move is applied.
    latest: Option<Rank>,
    /// Each bag node with the applied Moves that have read it. It may also have pairs that an undone Move has left.
    readers: BTreeSet<(NodeId, Rank)>,
    /// The rank from which `readers` is complete. `None`: no Move has arrived late, so `readers` is not kept.
    readers_from: Option<Rank>,
    /// For each bag node moved since Moves were last replayed, the node's parent link at that replay.
    before: BTreeMap<NodeId, Option<Box<Edge>>>,
}

/// This encoding is part of checkpoints.
#[derive(Serialize, Deserialize)]
struct StoredMoves {
    entries: Vec<LoggedMove>,
    /// The number of leading entries that are applied.
    applied: usize,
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

impl From<StoredMoves> for MoveLog {
    fn from(stored: StoredMoves) -> Self {
        let mut log = Self::default();
        for (at, entry) in stored.entries.into_iter().enumerate() {
            log.insert(entry, at < stored.applied);
        }
        log
    }
}

impl From<MoveLog> for StoredMoves {
    fn from(log: MoveLog) -> Self {
        debug_assert!(log.pending.is_empty());
        Self {
            applied: log.entries.len(),
            entries: log.entries.into_values().collect(),
        }
    }
}

impl MoveLog {
    /// Whether all Moves are in effect, and `redo_moves` has reported all changed edges.
    pub(crate) fn are_settled(&self) -> bool {
        self.pending.is_empty() && self.before.is_empty()
    }

    pub(crate) fn insert(&mut self, entry: LoggedMove, is_applied: bool) {
        if is_applied {
            self.latest = self.latest.max(Some(entry.rank));
        } else {
            self.pending.insert(entry.rank);
        }
        self.entries.insert(entry.rank, entry);
    }

    /// Removes and returns the Moves after `rank` that have read a bag node.
    fn take_readers(&mut self, node: NodeId, rank: Rank) -> Vec<Rank> {
        let later = self.readers.range((Excluded((node, rank)), Unbounded));
        let ranks = Vec::from_iter(later.map_while(|(id, rank)| (*id == node).then_some(*rank)));
        for rank in &ranks {
            self.readers.remove(&(node, *rank));
        }
        ranks
    }
}

impl Tree {
    /// Inserts a Move into the log. `redo_moves` applies it.
    pub(crate) fn insert_move(&mut self, rank: Rank, node: NodeId, parent: NodeId) {
        let entry = LoggedMove {
            rank,
            node,
            parent,
            replaced: None,
        };
        self.moves.insert(entry, false);
    }

    /// Applies the pending Moves, in their order.
    pub(crate) fn redo_moves(&mut self, causality: &Causality) {
        // If no Move changes which Removes apply to its bag node, nothing changes in the moved subtrees.
        let mut keeps_removes = self.moves.before.is_empty() && self.unsettled.is_empty();
        while let Some(rank) = self.moves.pending.pop_first() {
            let Some(&LoggedMove { node, parent, .. }) = self.moves.entries.get(&rank) else {
                continue;
            };
            if self.moves.latest > Some(rank) && !self.planted.has(Fault::NoUndo) {
                let pending = self.moves.pending.len();
                self.make_way(rank, node, parent);
                keeps_removes &= self.moves.pending.len() == pending;
            }
            if self.moves.readers_from.is_some() {
                let read = Vec::from_iter(self.read_by_move(node, parent).map(|id| (id, rank)));
                self.moves.readers.extend(read);
            }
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
            if let Some(entry) = self.moves.entries.get_mut(&rank) {
                entry.replaced = replaced;
            }
            self.moves.latest = self.moves.latest.max(Some(rank));
        }
        for (id, before) in std::mem::take(&mut self.moves.before) {
            let now = self.nodes.get(&id);
            let now = now.and_then(|node| node.rare().edge.as_ref());
            match now != before.as_ref() {
                true if keeps_removes => self.touched.push(id),
                true => _ = self.unsettled.insert(id),
                false => {}
            }
        }
    }

    /// Undoes the later Moves that have changed a bag node which this Move reads, or have read its bag node.
    fn make_way(&mut self, rank: Rank, node: NodeId, parent: NodeId) {
        if self.moves.readers_from.is_none_or(|from| rank < from) {
            self.moves.readers_from = Some(rank);
            return self.undo_after(rank);
        }
        loop {
            let later = self.read_by_move(node, parent).find_map(|id| {
                let moved = self.nodes.get(&id)?.rare().edge.as_ref()?.rank;
                (moved > rank && self.moves.entries.get(&moved)?.replaced.is_some())
                    .then_some(moved)
            });
            let Some(later) = later else { break };
            self.undo_with_dependents(vec![later]);
        }
        let readers = self.moves.take_readers(node, rank);
        self.undo_with_dependents(readers);
    }

    fn read_by_move(&self, node: NodeId, parent: NodeId) -> impl Iterator<Item = NodeId> {
        let read = self.way_up(node).chain(self.way_up(parent));
        read.filter(|id| *id != NodeId::ROOT)
    }

    fn undo_with_dependents(&mut self, mut open: Vec<Rank>) {
        let mut ranks = BTreeSet::new();
        while let Some(rank) = open.pop() {
            if ranks.insert(rank)
                && let Some(entry) = self.moves.entries.get(&rank)
                && entry.replaced.is_some()
            {
                open.extend(self.moves.take_readers(entry.node, rank));
            }
        }
        ranks.into_iter().rev().for_each(|rank| self.undo(rank));
    }

    fn undo_after(&mut self, last: Rank) {
        self.moves.latest = Some(last);
        let later = self.moves.entries.range((Excluded(last), Unbounded));
        for rank in Vec::from_iter(later.rev().map(|(rank, _)| *rank)) {
            self.undo(rank);
        }
    }

    fn undo(&mut self, rank: Rank) {
        self.moves.pending.insert(rank);
        if let Some(entry) = self.moves.entries.get_mut(&rank)
            && let Some(edge) = entry.replaced.take()
        {
            let node = entry.node;
            self.put_edge(node, edge);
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
        let before = self.moves.before.entry(id);
        before.or_insert_with(|| replaced.clone());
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
                    self.notify_parents(Some(bag), stands_there);
                }
            }
        }
        replaced
    }

    /// Drops all Moves from the log but the last ones, `kept`, which are undone. The effect of the dropped Moves is permanent.
    /// Edges no longer carry the Removes for which `is_dropped` holds.
    pub(crate) fn settle_moves(&mut self, kept: &[Rank], is_dropped: impl Fn(&EventDot) -> bool) {
        kept.iter().rev().for_each(|rank| self.undo(*rank));
        let log = &mut self.moves;
        log.entries.retain(|rank, _| log.pending.contains(rank));
        log.readers.clear();
        (log.latest, log.readers_from) = (None, None);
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
    use dhlrs_process_testkit::{Random, repetitions};

    use crate::TestReplica;

    #[test]
    fn a_late_move_undoes_only_the_moves_of_its_own_card() {
        let mut early = TestReplica::new(1);
        for bag in ["todo", "doing", "done"] {
            (0..50).for_each(|card| early.set(&format!("{bag}.{bag}{card}"), 1).unwrap());
        }
        let mut late = early.fork(2);
        (0..100).for_each(|tick| late.set("clock", tick).unwrap());
        for card in 0..40 {
            let (from, to) = (format!("todo.todo{card}"), format!("done.todo{card}"));
            late.move_to(&from, &to).unwrap();
        }
        early.move_to("todo.todo49", "doing.todo49").unwrap();
        late.merge(&early);

        for (card, undone) in [(48, 0), (7, 1)] {
            let (from, to) = (format!("todo.todo{card}"), format!("doing.todo{card}"));
            early.move_to(&from, &to).unwrap();
            let (_, entry) = early
                .reducer()
                .head
                .tree
                .moves
                .entries
                .last_key_value()
                .unwrap();
            let mut tree = late.reducer().head.tree.clone();
            tree.make_way(entry.rank, entry.node, entry.parent);
            assert_eq!(tree.moves.pending.len(), undone);
            late.merge(&early);
        }
    }

    #[test]
    fn moves_that_arrive_late_have_the_effect_of_moves_in_order() {
        for seed in 0..repetitions(60, 2_000) {
            let mut random = Random::new(seed);
            let mut first = TestReplica::new(1);
            (0..8).for_each(|bag| first.set(&format!("b{bag}.v{bag}"), 1).unwrap());
            let mut replicas = [first.fork(2), first.fork(3), first];
            let mut observer = replicas[0].fork(4);
            for _ in 0..80 {
                let at = random.below(3);
                let walk = replicas[at].bag().root().stored_walk();
                let nodes = Vec::from_iter(walk.map(|visited| visited.node));
                if nodes.is_empty() {
                    break;
                }
                let [node, bag] = [(); 2].map(|()| nodes[random.below(nodes.len())]);
                let from = node.path().to_string();
                let to = bag.path().child(node.label()).unwrap().to_string();
                // A replica refuses a cycle and a move into a value.
                match random.below(20) {
                    0 => _ = replicas[at].remove(&from),
                    1 => replicas[at].merge(&observer),
                    2..10 => observer.merge(&replicas[at]),
                    _ => _ = replicas[at].move_to(&from, &to),
                }
            }
            let in_order = observer.fork(5);
            let [late, in_order] = [observer, in_order].map(|replica| {
                let mut reducer = replica.reducer().clone();
                let log = reducer.head.tree.moves.entries.clone();
                (replica.to_json(), reducer.state_hash(), log)
            });
            assert_eq!(late, in_order, "seed {seed}");
        }
    }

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
