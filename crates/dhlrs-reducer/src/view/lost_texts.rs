//! Texts of several words that have lost a conflict. They stay listed until a caller decides, because the next write is
//! usually a keystroke.
//!
//! A write that would end such a conflict copies each loser into a *marker*: a hidden attribute, whose name has the
//! timestamp and the author of the losing write. A decision writes null to the markers.

use std::collections::BTreeSet;

use dhlrs_bag::{Name, NodeId, Value};
use dhlrs_clock::Stamp;
use dhlrs_feed::{Cell, TreeOp};
use dhlrs_identity::PublicKey;
use dhlrs_policy::{Sibling, has_several_words};

use crate::TreeView;
use crate::tree::Covering;
use crate::tree::contested::{LOST_TEXT, is_lost_text};
use crate::tree::node::Node;

/// The maximum number of lost texts of one bag node. A further one replaces the oldest.
const LOST_TEXTS_MAX: usize = 32;

/// The lost texts in the current tree of a replica.
#[derive(Clone, Copy)]
pub(crate) struct LostTexts<'a> {
    pub(crate) view: TreeView<'a>,
}

impl LostTexts<'_> {
    /// Returns the bag nodes in which a text of this author has lost. Drops from `ids` those without lost texts.
    pub(crate) fn of_author(self, author: PublicKey, ids: &mut BTreeSet<NodeId>) -> Vec<NodeId> {
        let losers = |id: &NodeId| {
            let node = self.view.head.node(*id).filter(|node| node.shows.is_shown);
            node.map(|node| self.lost_texts(node)).unwrap_or_default()
        };
        ids.retain(|id| !losers(id).is_empty());
        let merged = self.view.merged.in_conflict();
        let merged = merged.filter(|id| !ids.contains(id));
        let mut own = Vec::from_iter(ids.iter().copied().chain(merged));
        own.retain(|id| losers(id).iter().any(|lost| lost.author == author));
        own.sort_unstable();
        own
    }

    /// Returns the markers for the texts that a repetition of `value` replaces without having seen them.
    pub(super) fn markers_of_overtaken(self, node: &Node, value: &Value) -> Vec<TreeOp> {
        let mut live = self.view.head.live_siblings(node, &Cell::Scalar);
        live.retain(|lost| {
            lost.value != *value && lost.value.as_text().is_some_and(has_several_words)
        });
        self.marker_ops(node, live, false)
    }

    pub(crate) fn contested_ids(self) -> impl Iterator<Item = NodeId> {
        let pages = &self.view.head.tree.nodes.pages;
        let several = pages
            .unusual()
            .filter(|node| node.cells.get(&Cell::Scalar).len() > 1);
        let marked = pages
            .with_attributes()
            .filter(|node| marker_cells(node).next().is_some());
        (several.map(|node| node.home.id()))
            .chain(marked.map(|node| node.home.id()))
            .chain(self.view.head.kept.cells.keys().map(|(id, _)| *id))
    }

    /// Adds the marked texts to the concurrent values of a bag node, which end with the winner or are empty.
    pub(super) fn with_marked_texts(self, node: &Node, mut values: Vec<Sibling>) -> Vec<Sibling> {
        let mut marked = self.marked_texts(node);
        if marked.is_empty() || node.has_children() {
            return values;
        }
        let winner = values.pop().or_else(|| self.shown_writes(node).pop());
        marked.extend(values);
        let shown = winner.as_ref().map(|winner| &winner.value);
        marked.retain(|lost| shown.is_some_and(|shown| *shown != lost.value));
        marked.sort_by_key(|lost| (lost.stamp, lost.author));
        marked.dedup();
        marked.extend(winner.filter(|_| !marked.is_empty()));
        marked
    }

    /// Returns the markers that accompany a write of a bag node's value. With `decides`, they close its conflict.
    pub(crate) fn text_marker_ops(self, node: &Node, decides: bool) -> Vec<TreeOp> {
        self.marker_ops(node, self.losing_texts(node), decides)
    }

    fn marker_ops(self, node: &Node, mut live: Vec<Sibling>, decides: bool) -> Vec<TreeOp> {
        let marked = self.marked_texts(node);
        live.retain(|lost| !marked.contains(lost));
        let surplus = (marked.len() + live.len()).saturating_sub(LOST_TEXTS_MAX);
        let closed = if decides { marked.len() } else { surplus };
        let closing = marked.iter().take(closed).map(|lost| (lost, Value::Null));
        // A null also answers the marker of a replica that has not seen the decision.
        let opening = live.iter().map(|lost| {
            let text = (!decides).then(|| lost.value.clone());
            (lost, text.unwrap_or(Value::Null))
        });
        Vec::from_iter(closing.chain(opening).filter_map(|(lost, value)| {
            Some(TreeOp::Write {
                node: node.home.clone(),
                cell: marker_of(lost)?,
                value,
            })
        }))
    }

    fn lost_texts(self, node: &Node) -> Vec<Sibling> {
        let mut lost = self.with_marked_texts(node, Vec::new());
        lost.pop();
        lost.extend(self.losing_texts(node));
        lost
    }

    /// Returns the texts that lose to a concurrent text, and that no write has replaced yet.
    fn losing_texts(self, node: &Node) -> Vec<Sibling> {
        let is_merged_text = node
            .shares()
            .is_some_and(|shares| shares.values().any(|share| share.is_text()));
        let may_have_losers = match self.view.merged.get(node.home.id()) {
            Some(merged) => is_merged_text && merged.is_in_conflict(),
            None => self.view.head.has_several_writes(node, &Cell::Scalar),
        };
        if !may_have_losers || node.has_children() {
            return Vec::new();
        }
        let mut writes = self.shown_writes(node);
        let is_text = |own: &Sibling| is_merged_text || own.value.as_text().is_some();
        let Some(winner) = writes.pop().filter(is_text) else {
            return Vec::new();
        };
        let is_kept = |text: &str| is_merged_text || has_several_words(text);
        writes
            .retain(|lost| lost.value != winner.value && lost.value.as_text().is_some_and(is_kept));
        writes
    }

    fn shown_writes(self, node: &Node) -> Vec<Sibling> {
        let head = self.view.head;
        if node.shares().is_some() {
            head.tree.live_shares(&head.causality, node).values()
        } else {
            head.live_siblings(node, &Cell::Scalar)
        }
    }

    /// Returns the texts in the open markers, oldest first.
    fn marked_texts(self, node: &Node) -> Vec<Sibling> {
        let head = self.view.head;
        let mut marked = Vec::from_iter(marker_cells(node).filter_map(|(cell, name)| {
            let covering = Covering::of(&head.tree, &head.causality, node.home.id());
            let writes = node.cells.get(cell).iter();
            let live = writes.filter(|(rank, _)| !covering.kills_in(cell, &rank.dot()));
            let (_, text) = live.min_by_key(|(_, value)| !value.is_null())?;
            let (stamp, author) = name.strip_prefix(LOST_TEXT)?.split_once('-')?;
            let stamp = Stamp::from_bits(stamp.parse().ok()?);
            (!text.is_null()).then_some(Sibling::new(text.clone(), stamp, author.parse().ok()?))
        }));
        marked.sort_by_key(|lost| (lost.stamp, lost.author));
        marked
    }
}

fn marker_cells(node: &Node) -> impl Iterator<Item = (&Cell, &str)> {
    node.cells.attributes().filter_map(|(cell, _)| match cell {
        Cell::Attribute(name) if is_lost_text(cell) => Some((cell, name.as_str())),
        _ => None,
    })
}

fn marker_of(lost: &Sibling) -> Option<Cell> {
    let name = format!("{LOST_TEXT}{}-{}", lost.stamp.to_bits(), lost.author);
    Name::new(&name).ok().map(Cell::Attribute)
}
