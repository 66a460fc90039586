//! Rivals: values that compete for one label as wholes. The latest is shown, and the others are alive but hidden.
//!
//! A *replacement* is a bag node whose incarnation is in [`WHOLE_INCARNATIONS`]. It competes with every sibling that
//! has its label. A list of scalars competes with the bag into which a replica has converted an earlier list.
//!
//! Only live events decide, so compaction changes no result. Decision 0110 has the reasons.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use dhlrs_bag::{Label, List, Name, NodeId, Value};
use dhlrs_clock::Stamp;
use dhlrs_feed::{Cell, HomeStep, IdMap, IdSet};
use serde::Serialize;

use crate::log::causality::Causality;
use crate::log::rank::Rank;
use crate::tree::claims::Claims;
use crate::tree::node::Node;
use crate::tree::{Covering, Tree, keep_first};

/// The incarnations of replacements. Markers have the two that follow.
pub(crate) const WHOLE_INCARNATIONS: Range<u32> = 1 << 31..u32::MAX - 1;
/// Within [`WHOLE_INCARNATIONS`], the first incarnation of a value that has replaced another. New values have lower ones.
pub(crate) const REPLACING_INCARNATION: u32 = 3 << 30;
/// The attribute that identifies the list of scalars from which a bag was converted. Readers do not see it.
pub(crate) const OPENED: &str = "_dhlrs_opened";

/// A bag, and a label in it.
type Slot = (NodeId, Label);

/// The hidden values at the last `look`.
#[derive(Clone, Debug, Default)]
pub(crate) struct Rivals {
    /// Whether the tree has ever had a replacement or a converted list. If not, `look` skips the rivals.
    pub(crate) may_exist: bool,
    /// The bag nodes that have lost their label, by bag and label.
    // Invariant: no map and no list is empty.
    losers: BTreeMap<NodeId, BTreeMap<Label, Vec<NodeId>>>,
    /// The inverse of `losers`.
    pub(crate) lost: BTreeMap<NodeId, Slot>,
    /// The bag nodes whose list of scalars hides their children.
    pub(crate) shadowing: BTreeSet<NodeId>,
}

impl Rivals {
    pub(crate) fn hide_any(&self) -> bool {
        !self.lost.is_empty() || !self.shadowing.is_empty()
    }

    pub(crate) fn losers_at(&self, (bag, label): &Slot) -> &[NodeId] {
        let losers = self.losers.get(bag).and_then(|labels| labels.get(label));
        losers.map_or(&[], Vec::as_slice)
    }

    fn take_losers(&mut self, (bag, label): &Slot) -> Vec<NodeId> {
        let Some(labels) = self.losers.get_mut(bag) else {
            return Vec::new();
        };
        let losers = labels.remove(label).unwrap_or_default();
        if labels.is_empty() {
            self.losers.remove(bag);
        }
        for id in &losers {
            self.lost.remove(id);
        }
        losers
    }

    fn add_loser(&mut self, slot: &Slot, id: NodeId) {
        let labels = self.losers.entry(slot.0).or_default();
        labels.entry(slot.1.clone()).or_default().push(id);
        self.lost.insert(id, slot.clone());
    }
}

impl Node {
    /// Whether the bag node is a live replacement with its original parent and label.
    pub(crate) fn is_replacement(&self) -> bool {
        self.has_whole_incarnation()
            && self.own_life
            && self.rare().renamed.is_none()
            && self.parent() == self.home_parent()
    }

    /// Whether the bag node is a [replacement](Self::is_replacement) whose author had another value under the label.
    pub(crate) fn has_predecessor(&self) -> bool {
        self.is_replacement() && self.incarnation() >= REPLACING_INCARNATION
    }

    pub(crate) fn may_have_rivals(&self) -> bool {
        self.has_whole_incarnation() || self.opened().is_some()
    }

    /// Whether the bag node's list of scalars hides its children.
    pub(crate) fn is_shadowing(&self) -> bool {
        self.inside().is_some_and(|inside| inside.is_shadowing)
    }

    pub(crate) fn slot(&self) -> Option<Slot> {
        self.parent().zip(self.label())
    }

    pub(crate) fn has_whole_incarnation(&self) -> bool {
        WHOLE_INCARNATIONS.contains(&self.incarnation())
    }

    fn incarnation(&self) -> u32 {
        match self.home.home() {
            Some((_, HomeStep::Labelled { incarnation, .. })) => *incarnation,
            _ => 0,
        }
    }

    fn opened(&self) -> Option<&Cell> {
        let mut cells = self.cells.attributes().map(|(cell, _)| cell);
        cells.find(|cell| is_opened(cell))
    }
}

pub(crate) fn is_opened(cell: &Cell) -> bool {
    matches!(cell, Cell::Attribute(name) if name.as_str() == OPENED)
}

/// Returns the write of [`OPENED`] for the conversion of a list that was written at `stamp`.
pub(crate) fn opened(stamp: Stamp, list: &Value) -> Option<(Cell, Value)> {
    let parts = vec![
        Value::Int(stamp.to_bits().cast_signed()),
        Value::Int(fingerprint(list).into()),
    ];
    let cell = Cell::Attribute(Name::new(OPENED).ok()?);
    Some((cell, Value::List(List::new(parts).ok()?)))
}

/// Returns the first 4 bytes of the hash of the encoded content.
pub(crate) fn fingerprint(content: &impl Serialize) -> u32 {
    let bytes = dhlrs_codec::encode(content, usize::MAX).unwrap_or_default();
    let &[a, b, c, d, ..] = blake3::hash(&bytes).as_bytes();
    u32::from_le_bytes([a, b, c, d])
}

impl Tree {
    /// Decides between the rivals of these changed bag nodes. Appends the bag nodes that may appear or disappear.
    pub(crate) fn arbitrate(&mut self, causality: &Causality, ids: &mut Vec<NodeId>) {
        if !self.rivals.may_exist {
            return;
        }
        let hid_any = self.rivals.hide_any();
        keep_first(ids);
        for id in ids.iter() {
            self.update_shadow(causality, *id);
        }
        let contests = self.contests(ids);
        // A loser may have moved from one of these slots to another, so all are emptied first.
        for slot in contests.keys() {
            ids.extend(self.rivals.take_losers(slot));
        }
        for (slot, claimants) in contests {
            for id in self.losers_among(causality, &slot, claimants) {
                self.rivals.add_loser(&slot, id);
                ids.push(id);
            }
        }
        if hid_any || self.rivals.hide_any() {
            self.add_descendants(ids);
        }
    }

    /// Whether a bag node is in a value that has lost to a rival.
    pub(crate) fn is_hidden(&self, id: NodeId) -> bool {
        let Rivals {
            lost, shadowing, ..
        } = &self.rivals;
        self.rivals.hide_any()
            && self
                .way_up(id)
                .any(|at| lost.contains_key(&at) || at != id && shadowing.contains(&at))
    }

    /// Returns the latest live event that gives a bag node its label or its scalar.
    pub(crate) fn bid(&self, causality: &Causality, node: &Node) -> Option<Rank> {
        self.bid_despite(&Covering::of(self, causality, node.home.id()), node)
    }

    /// Like [`Tree::bid`], if only these Removes apply.
    pub(crate) fn bid_despite(&self, covering: &Covering<'_>, node: &Node) -> Option<Rank> {
        let claims = node.origin.assertions().iter().chain(&node.rare().renames);
        let live = claims.filter(|rank| !covering.kills(&rank.dot()));
        let write = self.greatest(covering, node, &Cell::Scalar);
        live.chain(write.map(|(rank, _)| rank)).max().copied()
    }

    fn update_shadow(&mut self, causality: &Causality, id: NodeId) {
        let Some(node) = self.nodes.get(&id) else {
            return;
        };
        let is_shadowing = node.living_children > 0
            && node.opened().is_some()
            && self.has_later_list(&Covering::of(self, causality, id), node) == Some(true);
        if is_shadowing == node.is_shadowing() {
            return;
        }
        if let Some(node) = self.nodes.get_mut(&id) {
            node.inside_mut().is_shadowing = is_shadowing;
        }
        if is_shadowing {
            self.rivals.shadowing.insert(id);
        } else {
            self.rivals.shadowing.remove(&id);
        }
    }

    /// Whether a converted list has been replaced by another list. `None`: the bag node is no converted list, or has no
    /// scalar.
    pub(crate) fn has_later_list(&self, covering: &Covering<'_>, node: &Node) -> Option<bool> {
        let cell = node.opened().filter(|_| node.shares().is_none())?;
        let (rank, list) = self.greatest(covering, node, &Cell::Scalar)?;
        let [stamp, converted] = self.greatest(covering, node, cell)?.1.as_list()? else {
            return None;
        };
        Some(
            list.as_list().is_some()
                && rank.stamp.to_bits() > stamp.as_int()?.cast_unsigned()
                && converted.as_int()? != i64::from(fingerprint(list)),
        )
    }

    /// Returns the slots whose winner may have changed, each with all bag nodes that may claim it.
    fn contests(&self, ids: &[NodeId]) -> BTreeMap<Slot, BTreeSet<NodeId>> {
        let changed = ids.iter().filter_map(|id| self.nodes.get(id));
        let mut slots = BTreeSet::new();
        // The claims of a bag list only visible children, so the children of these bags are examined one by one.
        let mut unlisted = BTreeSet::new();
        let is_unlisted = |bag: &NodeId| {
            *bag != NodeId::ROOT
                && self
                    .nodes
                    .get(bag)
                    .is_some_and(|bag| !bag.shows.has_children)
        };
        for node in changed.clone() {
            let id = node.home.id();
            if !self.rivals.lost.is_empty() {
                let shown_at = || self.view(id).map(|view| (view.parent, view.label.clone()));
                let left = self.rivals.lost.get(&id).cloned().or_else(shown_at);
                slots.extend(left.filter(|left| !self.rivals.losers_at(left).is_empty()));
                unlisted.extend(
                    Some(id).filter(|id| self.rivals.losers.contains_key(id) && is_unlisted(id)),
                );
            }
            let Some(slot) = node.slot() else { continue };
            unlisted.extend(Some(slot.0).filter(|bag| !node.is_share && is_unlisted(bag)));
            if node.is_replacement()
                || self.is_listed(slot.0, &slot.1)
                || !self.rivals.losers_at(&slot).is_empty()
            {
                slots.insert(slot);
            }
        }
        let bags = unlisted.iter().filter_map(|bag| self.nodes.get(bag));
        let has_others = self.has_other_children(ids);
        let bags = bags.filter(|bag| has_others(bag));
        let children = bags.flat_map(|bag| self.nodes.children(bag));
        slots.extend(
            children
                .clone()
                .filter(|child| child.is_replacement())
                .filter_map(Node::slot),
        );
        for bag in &unlisted {
            let labels = self.rivals.losers.get(bag).into_iter();
            let labels = labels.flat_map(BTreeMap::keys);
            slots.extend(labels.map(|label| (*bag, label.clone())));
        }
        let mut contests = BTreeMap::from_iter(slots.into_iter().map(|slot| {
            let known = self.known_claimants(&slot);
            (slot, known)
        }));
        if !contests.is_empty() {
            for node in changed.chain(children) {
                if let Some(claimants) = node.slot().and_then(|slot| contests.get_mut(&slot)) {
                    claimants.insert(node.home.id());
                }
            }
        }
        contests
    }

    /// Returns a test of whether a bag has live children that are not among these distinct ids. Only then is it worth
    /// passing the bag's dead children, which may be many.
    fn has_other_children(&self, ids: &[NodeId]) -> impl Fn(&Node) -> bool + use<> {
        let mut counts: IdMap<u32> = IdMap::default();
        let nodes = ids.iter().filter_map(|id| self.nodes.get(id));
        for bag in nodes
            .filter(|node| node.is_alive())
            .filter_map(Node::parent)
        {
            *counts.entry(bag).or_default() += 1;
        }
        move |bag| bag.living_children > counts.get(&bag.home.id()).copied().unwrap_or(0)
    }

    /// Returns the bag nodes that were visible or had lost at a slot at the last `look`.
    fn known_claimants(&self, slot: &Slot) -> BTreeSet<NodeId> {
        let inside = self.nodes.get(&slot.0).and_then(Node::inside);
        let claims = inside.and_then(|inside| inside.labels.get(&slot.1));
        let shown = claims.into_iter().flat_map(Claims::ids);
        let shown = shown.chain(self.keeper(slot.0, &slot.1));
        shown
            .chain(self.rivals.losers_at(slot).iter().copied())
            .collect()
    }

    fn losers_among(
        &self,
        causality: &Causality,
        slot: &Slot,
        claimants: BTreeSet<NodeId>,
    ) -> Vec<NodeId> {
        let nodes = claimants.iter().filter_map(|id| self.nodes.get(id));
        let mut rivals = Vec::from_iter(nodes.filter(|node| {
            node.is_alive() && !node.is_share && node.slot().as_ref() == Some(slot)
        }));
        if !rivals.iter().any(|node| node.is_replacement()) {
            return Vec::new();
        }
        rivals.sort_by_cached_key(|node| (self.bid(causality, node), node.home.id()));
        rivals.pop();
        Vec::from_iter(rivals.into_iter().map(|node| node.home.id()))
    }

    /// Appends the live descendants of these bag nodes that appear or disappear without an event of their own.
    fn add_descendants(&self, ids: &mut Vec<NodeId>) {
        keep_first(ids);
        let has_others = self.has_other_children(ids);
        let mut reached: IdSet = ids.iter().copied().collect();
        let mut open = ids.clone();
        while let Some(id) = open.pop() {
            let Some(bag) = self
                .nodes
                .get(&id)
                .filter(|bag| has_others(bag) && id != NodeId::ROOT)
            else {
                continue;
            };
            let shows_children = bag.has_children() && !self.is_hidden(id);
            if shows_children != bag.shows.has_children {
                let children = self.nodes.children(bag).filter(|child| child.is_alive());
                let new = children
                    .map(|child| child.home.id())
                    .filter(|child| reached.insert(*child));
                let from = open.len();
                open.extend(new);
                ids.extend_from_slice(&open[from..]);
            }
        }
    }
}
