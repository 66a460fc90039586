//! Preserves the open conflicts of a tree across compaction.

use std::collections::BTreeSet;
use std::sync::Arc;

use dhlrs_bag::{NodeId, Value};
use dhlrs_clock::VersionVector;
use dhlrs_feed::{Cell, FeedId};

use crate::log::causality::Causality;
use crate::log::rank::Rank;
use crate::records::table::RecordTable;
use crate::tree::kept_conflicts::{KeptConflicts, Losers};
use crate::tree::world::World;
use crate::view::conflicts::{differ, is_data};

/// The candidate conflicts of a `World`, collected before the state is compacted or replaced by a checkpoint.
pub(crate) struct OpenConflicts {
    cells: Vec<OpenCell>,
    /// The bag nodes that are still alive although a Remove or Clear in the tree applied to them.
    removals: Vec<(NodeId, Rank)>,
    /// Empty if there are no removals.
    causality: Causality,
    reduced: VersionVector<FeedId>,
    kept: Arc<KeptConflicts>,
    records: RecordTable,
}

struct OpenCell {
    id: NodeId,
    cell: Cell,
    writes: Vec<(Rank, Value)>,
}

impl OpenConflicts {
    /// The tree must be settled. Costs O(bag nodes).
    pub(crate) fn of(world: &mut World, records: RecordTable) -> Self {
        let mut cells: BTreeSet<_> = world.kept.cells.keys().cloned().collect();
        let mut removals = Vec::new();
        for node in world.tree.nodes.pages.unusual() {
            let several = node.cells.iter();
            let several = several.filter(|(cell, writes)| writes.len() > 1 && is_data(cell));
            cells.extend(several.map(|(cell, _)| (node.home.id(), cell.clone())));
        }
        let slots = if world.tree.removes.is_empty() {
            0
        } else {
            world.tree.nodes.pages.slots()
        };
        for slot in 0..slots {
            world.tree.nodes.pages.pack_surplus();
            if let Some(node) = world.tree.nodes.at(slot).filter(|node| node.is_alive()) {
                removals.extend(world.removal(node).map(|removal| (node.home.id(), removal)));
            }
        }
        let cells = cells.into_iter().map(|(id, cell)| OpenCell {
            writes: world.concurrent_writes(id, &cell),
            id,
            cell,
        });
        Self {
            cells: cells.filter(|open| differ(&open.writes)).collect(),
            causality: match removals.is_empty() {
                true => Causality::default(),
                false => world.causality.clone(),
            },
            removals,
            reduced: world.reduced(),
            kept: world.kept.clone(),
            records,
        }
    }

    /// Builds the table of unresolved conflicts that compaction has removed from the tree of the new snapshot `base`.
    /// `settled` contains events that causally precede everything after the snapshot.
    pub(crate) fn table_for(self, base: &World, settled: &VersionVector<FeedId>) -> KeptConflicts {
        let undated = base.tree.removes.iter();
        let undated = undated.filter(|(dot, _)| base.recent_stamp(dot).is_none());
        let mut table = KeptConflicts {
            remove_stamps: undated.map(|(dot, remove)| (*dot, remove.stamp)).collect(),
            marked: base.reduced(),
            lacks_upto: self.kept.lacks_upto,
            dropped: self.kept.dropped,
            records: self.records.missing_from(base),
            ..KeptConflicts::default()
        };
        for OpenCell {
            id,
            cell,
            mut writes,
        } in self.cells
        {
            let left = base.tree.live_writes(&base.causality, id, &cell);
            let stays = |(rank, _): &(Rank, Value)| left.iter().any(|(other, _)| other == rank);
            writes.retain(|(rank, _)| settled.contains(&rank.dot()));
            let Some(last) = writes.iter().rposition(stays) else {
                continue;
            };
            let winner = writes[last].0;
            // If a checkpoint lacks a write that would win, an event has replaced or removed it.
            writes.truncate(last);
            writes.retain(|write| !stays(write));
            if !writes.is_empty() {
                table.cells.insert((id, cell), Losers { winner, writes });
            }
        }
        for (id, removal) in &self.kept.removals {
            if is_half_record(base, *id, |rank| !self.kept.marked.contains(&rank.dot())) {
                table.removals.insert(*id, *removal);
            }
        }
        for (id, removal) in self.removals {
            let follows = |rank: &Rank| {
                !self.reduced.contains(&rank.dot())
                    || *rank > removal && self.causality.follows(&rank.dot(), &removal.dot())
            };
            if table.marked.contains(&removal.dot()) && is_half_record(base, id, follows) {
                table.removals.insert(id, removal);
            }
        }
        table
    }
}

/// Whether a bag is the remnant of a removal that the compacted tree no longer records. A bag that was refilled after
/// the removal is not a remnant.
fn is_half_record(base: &World, id: NodeId, follows_removal: impl Fn(&Rank) -> bool) -> bool {
    base.tree.nodes.get(&id).is_some_and(|node| {
        let has_value =
            node.shares().is_some() || base.tree.value_of(&base.causality, node).is_some();
        (node.has_children() || !has_value)
            && base.removal(node).is_none()
            && !base.has_assertion(node, follows_removal)
    })
}
