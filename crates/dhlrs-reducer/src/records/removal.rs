//! Finds the edits that the removal of a record has overruled.

use std::collections::BTreeSet;

use dhlrs_bag::{NodeId, marks};
use dhlrs_feed::{Cell, EventDot, IdSet, OnConcurrentWrite};

use crate::log::causality::Causality;
use crate::log::rank::Rank;
use crate::records::markers::{Editors, Marker};
use crate::tree::cells::is_original;
use crate::tree::node::{Node, Placed};
use crate::tree::{Covering, Tree, last_stamp};

/// The Removes of one record that delete concurrent writes too.
pub(crate) struct Removal<'a> {
    pub(super) tree: &'a Tree,
    causality: &'a Causality,
    pub(super) record: &'a Node,
    removes: Vec<EventDot>,
}

impl<'a> Removal<'a> {
    pub(crate) fn of(tree: &'a Tree, causality: &'a Causality, record: &'a Node) -> Self {
        let placed = record.rare().placed.iter().copied();
        Self {
            tree,
            causality,
            record,
            removes: placed.filter(|dot| tree.is_whole(dot)).collect(),
        }
    }

    /// Returns the latest Remove whose timestamp is known.
    pub(super) fn rank(&self) -> Option<Rank> {
        let rank = |dot: &EventDot| Some(Rank::new(self.tree.removes.get(dot)?.stamp, *dot));
        let ranks = self.removes.iter().filter_map(rank);
        ranks.filter(|rank| rank.stamp != last_stamp()).max()
    }

    /// Returns the overruled Writes and Creates. A new position alone is no edit. O(bag nodes of the record).
    pub(super) fn edits(&self) -> BTreeSet<Rank> {
        let mut edits = BTreeSet::new();
        for node in self.nodes() {
            let is_edit = |(cell, rank): &(Option<&Cell>, &Rank)| match cell {
                Some(Cell::Attribute(name)) => !marks::ALL.contains(&name.as_str()),
                Some(Cell::Scalar) => true,
                None => !node.was_moved() && node.origin.assertions().contains(rank),
            };
            let overruled = node
                .events()
                .filter(is_edit)
                .filter(|(cell, rank)| self.overrules(node, *cell, &rank.dot()));
            edits.extend(overruled.map(|(_, rank)| *rank));
        }
        for conversion in self.conversions() {
            edits.remove(conversion);
        }
        edits
    }

    /// Returns the events by which replicas have made the record from an item of a list of scalars. Each replica does that
    /// before its first change to the list, so they are no edits.
    fn conversions(&self) -> Vec<&'a Rank> {
        let writes = self.record.cells.get(&Cell::Scalar).iter();
        let mut events = Vec::from_iter(
            writes
                .filter(|(_, value)| is_original(&self.record.home, &Cell::Scalar, value))
                .map(|(rank, _)| rank),
        );
        if !events.is_empty() {
            events.extend(self.record.origin.assertions().iter());
        }
        events
    }

    fn overrules(&self, node: &Node, cell: Option<&Cell>, event: &EventDot) -> bool {
        let Self {
            tree,
            causality,
            removes,
            ..
        } = self;
        if removes.iter().all(|remove| causality.sees(remove, event)) {
            return false;
        }
        let covering = Covering::whole(tree, causality, node.home.id());
        let killers = Vec::from_iter(
            covering
                .killers(cell, event)
                .filter(|killer| removes.contains(killer)),
        );
        // The author of a later Remove has seen only the part of the record that had survived.
        let mut first = killers.iter().filter(|remove| {
            !killers
                .iter()
                .any(|earlier| causality.follows(remove, earlier))
        });
        !killers.is_empty()
            && !self
                .other_removes(node)
                .killers(cell, event)
                .any(|killer| causality.sees(killer, event))
            && !first.any(|remove| causality.follows(remove, event))
    }

    /// Returns the Removes and Clears that would apply to a bag node of the record if the record still existed.
    pub(super) fn other_removes(&self, node: &Node) -> Covering<'a> {
        let around = Covering::whole(self.tree, self.causality, self.record.home.id());
        let mut ignored = BTreeSet::from_iter(self.removes.iter().copied());
        if let Some(created) = self.record.origin.assertions().iter().max() {
            let create = created.dot();
            ignored.extend(around.killers(None, &create));
            // The author of a Remove names only the feeds of live events, so it need not have seen the dead record's Create.
            let id = self.record.home.id();
            for dot in self.tree.reaching(self.causality, id, Placed::All) {
                let remove = self.tree.removes.get(&dot);
                if !ignored.contains(&dot)
                    && remove.is_some_and(|remove| remove.stamp > created.stamp)
                    && self.causality.follows(&dot, &create)
                {
                    ignored.insert(dot);
                }
            }
        }
        let mut covering = Covering::whole(self.tree, self.causality, node.home.id());
        covering.restrict(|remove| !ignored.contains(remove));
        covering
    }

    /// The record and all bag nodes in it, dead or alive.
    pub(super) fn nodes(&self) -> impl Iterator<Item = &'a Node> {
        let mut open = vec![self.record];
        std::iter::from_fn(move || {
            let node = open.pop()?;
            open.extend(self.tree.nodes.children(node));
            Some(node)
        })
    }
}

impl Tree {
    /// Updates [`Tree::overruled`] for the records at and around these bag nodes.
    pub(crate) fn note_overruled(&mut self, causality: &Causality, ids: &[NodeId]) {
        if self.removes.is_empty() && self.overruled.is_empty() {
            return;
        }
        // Live bag nodes count too: a later write can revive a record that has an overruled edit.
        let (mut removed, mut ancestors, mut slot) = (BTreeSet::new(), IdSet::default(), None);
        for id in ids {
            slot = self.nodes.slot_after(id, slot);
            let mut next = Some((*id, slot.and_then(|slot| self.nodes.at(slot))));
            while let Some((id, node)) = next {
                if self.overruled.contains_key(&id)
                    || node.is_some_and(|node| self.has_whole_remove(node))
                {
                    removed.insert(id);
                }
                let parent = node
                    .and_then(Node::parent)
                    .filter(|parent| ancestors.insert(*parent));
                next = parent.map(|parent| (parent, self.nodes.get(&parent)));
            }
        }
        for id in removed {
            let editors = self.nodes.get(&id).map(|record| {
                let edits = Removal::of(self, causality, record).edits().into_iter();
                let editors =
                    Editors::from_iter(edits.map(|rank| (rank.dot().feed.author, rank.stamp)));
                Marker::Settled.unmarked(self, &record.home, &editors)
            });
            match editors.filter(|editors| !editors.is_empty()) {
                Some(editors) => self.overruled.insert(id, editors),
                None => self.overruled.remove(&id),
            };
        }
    }

    /// Computes all of [`Tree::overruled`] again.
    pub(crate) fn find_all_overruled(&mut self, causality: &Causality) {
        let whole = self.removes.values();
        let whole = whole.filter(|remove| remove.unseen == OnConcurrentWrite::Remove);
        let ids = Vec::from_iter(whole.map(|remove| remove.node));
        self.overruled.clear();
        self.note_overruled(causality, &ids);
    }

    /// Whether a bag node was removed whole. A new bag node must not use its creation path, because a concurrent Remove
    /// of the old record would delete the new one too.
    pub(crate) fn is_retired(&self, node: &Node) -> bool {
        self.has_whole_remove(node)
            || self
                .nodes
                .children(node)
                .any(|child| Marker::of(child).is_some())
    }

    fn has_whole_remove(&self, node: &Node) -> bool {
        let mut placed = node.rare().last_placed.iter();
        placed.any(|(_, dot)| self.is_whole(dot))
    }

    fn is_whole(&self, dot: &EventDot) -> bool {
        self.removes
            .get(dot)
            .is_some_and(|remove| !remove.is_clear && remove.unseen == OnConcurrentWrite::Remove)
    }
}
