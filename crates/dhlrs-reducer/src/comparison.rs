//! Compares an old replica with a store that the replica can no longer synchronise with.
//!
//! Compaction has dropped most events on both sides, so the trees are compared. Each value and position still records
//! the event that wrote it.

mod overlap;

use dhlrs_bag::{NodeId, Value};
use dhlrs_feed::{Cell, OnConcurrentWrite, Payload, TreeOp};

use crate::comparison::overlap::Overlap;
use crate::log::knowledge::part_changed_since;
use crate::log::rank::Rank;
use crate::records::carry_over::unshared_records;
use crate::tree::node::Node;
use crate::tree::shares::share_label;
use crate::tree::{Covering, last_stamp};
use crate::view::conflicts::{differ, is_data};
use crate::{EventHistory, Logged, Reducer, TreeView, Verdict};

/// A write that is in the old replica but missing from the new replica.
#[doc(hidden)]
#[derive(Clone, Debug)]
pub struct MissingWrite {
    /// The event of the old replica.
    pub origin: Logged,
    /// The payload that reproduces the effect in the new replica.
    pub payload: Payload,
    /// Whether the write is safe to reapply. The new history must provably never have contained the event, and the
    /// write must replace only data that its author had seen.
    pub is_safe: bool,
}

pub(crate) fn missing_writes(old: &Reducer, new: &Reducer, records: u64) -> Vec<MissingWrite> {
    let mut comparison = Comparison {
        old: old.history(),
        new: new.view(),
        overlap: Overlap::of(old.history(), new.history(), records),
        missing: Vec::new(),
    };
    comparison.compare_trees();
    comparison.list_other_events();
    let is_shared = |dot: &_| comparison.overlap.is_shared(dot);
    let unshared = unshared_records(&old.head, old.policies(), is_shared);
    comparison.missing.extend(unshared);
    comparison.missing
}

struct Comparison<'a> {
    old: EventHistory<'a>,
    new: TreeView<'a>,
    overlap: Overlap,
    missing: Vec<MissingWrite>,
}

impl Comparison<'_> {
    fn compare_trees(&mut self) {
        let old = self.old.head;
        // Each bag node is paired with a flag: whether the new history may have removed one of its ancestors.
        let mut open = Vec::from_iter(old.tree.nodes.get(&NodeId::ROOT).map(|root| (root, false)));
        while let Some((node, mut is_orphan)) = open.pop() {
            let id = node.home.id();
            let covering = Covering::of(&old.tree, &old.causality, id);
            let is_gone = id != NodeId::ROOT && self.new.is_gone(id);
            if node.is_alive() || id == NodeId::ROOT {
                is_orphan |= is_gone && self.may_have_arrived(node, &covering);
                self.compare_place(node, &covering, !is_orphan);
                self.compare_cells(node, &covering, !is_orphan);
            } else if is_gone {
                continue;
            } else if let Some(removal) = self.removal(&covering, node.events()) {
                let remove = TreeOp::Remove {
                    node: node.home.clone(),
                    unseen: OnConcurrentWrite::Keep,
                };
                self.note(removal, remove, true);
                continue;
            }
            let children = old.tree.nodes.children(node);
            open.extend(children.map(|child| (child, is_orphan)));
        }
    }

    fn may_have_arrived(&self, node: &Node, covering: &Covering<'_>) -> bool {
        node.events().any(|(cell, rank)| {
            let dot = rank.dot();
            self.overlap.may_be_shared(&dot) && covering.killers(cell, &dot).next().is_none()
        })
    }

    fn compare_place(&mut self, node: &Node, covering: &Covering<'_>, is_safe: bool) {
        let nodes = &self.old.head.tree.nodes;
        let Some(bag) = node.parent().and_then(|id| nodes.get(&id)) else {
            return;
        };
        if let Some((rank, label)) = node.rare().renamed.as_deref() {
            let rename = TreeOp::Rename {
                node: node.home.clone(),
                label: label.clone(),
            };
            self.note(*rank, rename, is_safe);
        }
        let is_live = |rank: &Rank| !covering.kills(&rank.dot());
        let places = node.present_orders().iter();
        let places = places.filter(|given| is_live(&given.rank));
        let Some(place) = places.max_by_key(|given| given.rank) else {
            return;
        };
        let assertions = node.origin.assertions();
        if let Some(edge) = &node.rare().edge {
            let shift = TreeOp::Move {
                node: node.home.clone(),
                parent: bag.home.clone(),
                order: place.key.clone(),
            };
            self.note(edge.rank, shift, is_safe);
        } else if let Some(rank) = assertions.iter().copied().filter(is_live).max() {
            let create = TreeOp::Create {
                node: node.home.clone(),
                order: place.key.clone(),
            };
            self.note(rank, create, is_safe);
        }
        if !assertions.contains(&place.rank) {
            let reorder = TreeOp::Reorder {
                node: node.home.clone(),
                parent: bag.home.clone(),
                order: place.key.clone(),
            };
            self.note(place.rank, reorder, is_safe);
        }
    }

    fn compare_cells(&mut self, node: &Node, covering: &Covering<'_>, is_safe: bool) {
        let (old, id) = (self.old.head, node.home.id());
        let write = |cell: &Cell, value: Value| TreeOp::Write {
            node: node.home.clone(),
            cell: cell.clone(),
            value,
        };
        if let Some(label) = share_label(&node.home).filter(|_| node.is_share) {
            let counting = old.tree.counting_write(&old.causality, node, Some(&label));
            if let Some((rank, value)) = counting {
                self.note(*rank, write(&Cell::Scalar, value.clone()), is_safe);
            }
            return;
        }
        for (cell, all) in node.cells.iter() {
            let mut writes = old.concurrent_writes(id, cell);
            // Rewriting the value would end a conflict that has not been resolved.
            let is_conflict = is_data(cell) && differ(&writes);
            if !is_conflict {
                writes.drain(..writes.len().saturating_sub(1));
            }
            // A replica that started from a checkpoint does not know the writes that lost a conflict, although its peer
            // still lists them. Reapplying such a write would overwrite the winner.
            let has_winner = is_conflict
                && writes.last().is_some_and(|winner| {
                    self.new.head.concurrent_writes(id, cell).contains(winner)
                });
            for (rank, value) in &writes {
                if has_winner && self.overlap.may_be_shared(&rank.dot()) {
                    continue;
                }
                self.note(*rank, write(cell, value.clone()), is_safe && !is_conflict);
            }
            if writes.is_empty()
                && !self.new.head.concurrent_writes(id, cell).is_empty()
                && let Some(removal) =
                    self.removal(covering, all.iter().map(|(rank, _)| (Some(cell), rank)))
            {
                let unset = match *cell == Cell::Scalar && node.living_children == 0 {
                    true => TreeOp::Clear {
                        node: node.home.clone(),
                        unseen: OnConcurrentWrite::Keep,
                    },
                    false => write(cell, Value::Null),
                };
                self.note(removal, unset, is_safe);
            }
        }
    }

    /// The latest Remove or Clear of the old replica that has deleted one of these events.
    fn removal<'e>(
        &self,
        covering: &Covering<'_>,
        events: impl Iterator<Item = (Option<&'e Cell>, &'e Rank)>,
    ) -> Option<Rank> {
        let removes = &self.old.head.tree.removes;
        let mut latest = None;
        for (cell, killed) in events {
            for dot in covering.killers(cell, &killed.dot()) {
                // A checkpoint has no timestamps of Removes.
                let stamp = removes.get(dot).map(|remove| remove.stamp);
                let stamp = stamp.filter(|stamp| *stamp != last_stamp());
                latest = latest.max(Some(Rank::new(stamp.unwrap_or(killed.stamp), *dot)));
            }
        }
        latest
    }

    /// Records an op as missing, unless the new history contains its event or its result.
    fn note(&mut self, origin: Rank, op: TreeOp, is_safe: bool) {
        let Self { overlap, new, .. } = &*self;
        if overlap.is_shared(&origin.dot()) || new.has_result_of(&op) {
            return;
        }
        // A counter share stores a running total. The total includes all previous totals of that share, whichever
        // author wrote them.
        let tallies = match share_label(op.node()) {
            Some(label) if label.policy().is_none() && !label.is_start() => {
                new.siblings(op.node().id(), &Cell::Scalar)
            }
            _ => Vec::new(),
        };
        let is_known = |event: &Logged| {
            overlap.is_shared(&event.dot)
                || matches!(op, TreeOp::Write { .. })
                    && tallies.iter().any(|(tally, _)| tally == event)
        };
        let is_safe = is_safe
            && !overlap.may_be_shared(&origin.dot())
            && part_changed_since(new.head, &op, &is_known).is_none();
        self.missing.push(MissingWrite {
            origin: origin.into(),
            payload: Payload::Tree(op),
            is_safe,
        });
    }

    /// Lists the stored events that are not reflected in the tree: events that are not tree ops, and events that wait
    /// for dependencies.
    fn list_other_events(&mut self) {
        let old = self.old;
        for stored in old.log.tail.keys().flat_map(|feed| old.events_of(feed, 0)) {
            let event = stored.event;
            let is_safe = match (stored.verdict, &event.payload) {
                (_, Payload::Seen) => continue,
                (Verdict::Waits, _) => false,
                (Verdict::Counts, Payload::Other { .. }) if !self.overlap.is_shared(&event.dot) => {
                    !self.overlap.may_be_shared(&event.dot)
                }
                _ => continue,
            };
            self.missing.push(MissingWrite {
                origin: Logged::of(event),
                payload: event.payload.clone(),
                is_safe,
            });
        }
    }
}
