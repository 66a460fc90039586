//! Lists and dismisses the values that have lost to a rival. They are alive, so compaction keeps them.

use std::collections::BTreeSet;

use dhlrs_bag::{Content, NodeId, Value};
use dhlrs_feed::{OnConcurrentWrite, TreeOp};
use dhlrs_path::Path;

use crate::log::rank::Rank;
use crate::records::markers::Editors;
use crate::records::overruled::Overruled;
use crate::records::reconstruction::Rebuilder;
use crate::records::removal::Removal;
use crate::tree::Tree;
use crate::tree::node::Node;
use crate::view::displaced_labels::label_in_bag;
use crate::{ConflictKind, TreeView};

/// Returns the hidden values at the wanted paths, each as a removed record. O(hidden values).
pub(super) fn replaced_at(
    view: TreeView<'_>,
    is_wanted: impl Fn(&Path<'_>) -> bool,
) -> Vec<(Path<'static>, Overruled)> {
    let hidden = view.head.tree.hidden_values();
    let hidden = hidden.filter(|(path, _)| is_wanted(path));
    let mut entries =
        Vec::from_iter(hidden.filter_map(|(path, node)| Some((path, entry_of(view, node)?))));
    entries.sort_by_cached_key(|(path, entry)| {
        let oldest = entry.values.first().map(|(rank, _)| *rank);
        (path.to_string(), oldest)
    });
    entries
}

/// Returns the ops that remove the hidden values at a path, or with `is_all` those at and below the path.
pub(super) fn dismissing_ops(tree: &Tree, top: &Path<'_>, is_all: bool) -> Vec<TreeOp> {
    let chosen = tree
        .hidden_values()
        .filter(|(path, _)| path == top || is_all && path.starts_with(top));
    let mut ops = Vec::new();
    for (_, node) in chosen {
        if node.shows.is_shown {
            let items = tree.nodes.children(node).filter(|item| item.is_alive());
            ops.extend(items.map(removal_of));
        } else {
            ops.push(removal_of(node));
        }
    }
    ops
}

/// Returns the kind of the conflict of a record that is gone from this path.
pub(super) fn kind_at(tree: &Tree, path: &Path<'_>) -> ConflictKind {
    let found = path.steps().try_fold(NodeId::ROOT, |bag, step| {
        tree.keeper(bag, &dhlrs_bag::Label::new(step.label()?).ok()?)
    });
    let has_won = |node: &Node| {
        node.has_predecessor()
            || node.is_shadowing()
            || node
                .slot()
                .is_some_and(|slot| !tree.rivals.losers_at(&slot).is_empty())
    };
    let found = found.and_then(|id| tree.nodes.get(&id));
    if found.is_some_and(has_won) {
        ConflictKind::Replaced
    } else {
        ConflictKind::Removed
    }
}

fn entry_of(view: TreeView<'_>, hidden: &Node) -> Option<Overruled> {
    let (tree, causality) = (&view.head.tree, &view.head.causality);
    let removal = Removal::of(tree, causality, hidden);
    let mut entry =
        Rebuilder::new(&removal, &view.merged.policies, BTreeSet::new()).build(Editors::new())?;
    let (bag, label) = hidden.slot()?;
    let winner = if hidden.shows.is_shown {
        hidden
    } else {
        tree.nodes.get(&tree.keeper(bag, &label)?)?
    };
    let lost = match &entry.record.content {
        Content::Value(value) => value.clone(),
        Content::Branch(_) => Value::Null,
    };
    let shown = view.value_of(winner).cloned().unwrap_or_default();
    let lost_at = if hidden.shows.is_shown {
        None
    } else {
        tree.bid(causality, hidden)
    };
    let values = [
        (lost_at.or_else(|| latest_below(view, hidden)), lost),
        (tree.bid(causality, winner), shown),
    ];
    let ranked = |(rank, value): (Option<Rank>, Value)| Some((rank?, value));
    entry.values = values.into_iter().filter_map(ranked).collect();
    entry.values.sort_by_key(|(rank, _)| *rank);
    Some(entry)
}

/// Returns the latest bid among the descendants of a bag node, or else its latest event.
fn latest_below(view: TreeView<'_>, top: &Node) -> Option<Rank> {
    let (tree, causality) = (&view.head.tree, &view.head.causality);
    let removal = Removal::of(tree, causality, top);
    let bids = removal.nodes().skip(1);
    let bids = bids.filter_map(|node| tree.bid(causality, node));
    bids.max()
        .or_else(|| top.events().map(|(_, rank)| *rank).max())
}

impl Tree {
    /// Returns the losers of visible labels, and the visible lists that hide their children.
    fn hidden_values(&self) -> impl Iterator<Item = (Path<'static>, &Node)> {
        let losers = self.rivals.lost.iter();
        let losers = losers.filter_map(|(id, (bag, label))| Some((self.keeper(*bag, label)?, *id)));
        let lists = self.rivals.shadowing.iter().filter(|id| self.shows(**id));
        let lists = lists.map(|id| (*id, *id));
        losers
            .chain(lists)
            .filter_map(|(shown, id)| Some((self.path_of(shown)?, self.nodes.get(&id)?)))
    }

    fn path_of(&self, id: NodeId) -> Option<Path<'static>> {
        let mut labels = Vec::from_iter(self.way_up(id).filter_map(|id| {
            let node = self.nodes.get(&id)?;
            Some(label_in_bag(id, node.label()?, node.shows.is_displaced))
        }));
        labels.reverse();
        Path::from_labels(&labels).ok()
    }
}

/// Returns the op that removes a hidden value. A concurrent edit must not leave a part of it.
pub(crate) fn removal_of(hidden: &Node) -> TreeOp {
    TreeOp::Remove {
        node: hidden.home.clone(),
        unseen: if hidden.living_children > 0 {
            OnConcurrentWrite::Remove
        } else {
            OnConcurrentWrite::Keep
        },
    }
}
