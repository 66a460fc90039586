//! The stored bag nodes that a forward covers.

use dhlrs_bag::Snapshot;
use dhlrs_path::{Path, Pattern};
use dhlrs_store_core::config::Forward;

/// The paths of the stored bag nodes that match a pattern, in pre-order. The iterator owns its tree, so that it can
/// pause between messages.
#[derive(Debug)]
pub(super) struct MatchingPaths {
    pattern: Pattern,
    tree: Snapshot,
    /// The path at which the walk begins. `None`: the walk has already begun.
    top: Option<Path<'static>>,
    /// The ancestors of the current position, each with the index of its next child.
    bags: Vec<(Path<'static>, i64)>,
}

impl MatchingPaths {
    pub(super) fn new(pattern: &Pattern, tree: Snapshot) -> Self {
        Self::below(pattern, tree, pattern.literal_prefix().into_owned())
    }

    /// Like [`new`](Self::new), for the bag nodes at `top` and below it.
    pub(super) fn below(pattern: &Pattern, tree: Snapshot, top: Path<'static>) -> Self {
        Self {
            top: Some(top),
            pattern: pattern.clone(),
            tree,
            bags: Vec::new(),
        }
    }

    fn next_child(&mut self) -> Option<Path<'static>> {
        loop {
            let (path, place) = self.bags.last_mut()?;
            let child = self
                .tree
                .stored_node(path)
                .and_then(|bag| bag.child_at(*place));
            *place += 1;
            match child.map(|child| path.child(child.label().as_str())) {
                Some(Ok(path)) => return Some(path),
                Some(Err(_)) => {}
                None => _ = self.bags.pop(),
            }
        }
    }
}

impl Iterator for MatchingPaths {
    type Item = Path<'static>;

    fn next(&mut self) -> Option<Path<'static>> {
        loop {
            let path = self.top.take().or_else(|| self.next_child())?;
            let Some(node) = self.tree.stored_node(&path) else {
                continue;
            };
            if node.stored_value().is_none() && self.pattern.intersects_subtree(&path) {
                self.bags.push((path.clone(), 0));
            }
            if self.pattern.matches_path(&path) {
                return Some(path);
            }
        }
    }
}

/// Whether a forward covers no value of a tree. Empty bags do not count.
pub(super) fn is_empty(forward: &Forward, tree: &Snapshot) -> bool {
    let has_value = |path: Path<'_>| {
        tree.stored_node(&path)
            .is_some_and(|node| node.stored_value().is_some())
    };
    !MatchingPaths::new(&forward.pattern, tree.clone()).any(has_value)
}
