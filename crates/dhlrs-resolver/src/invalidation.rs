//! Drops the cached values that changes of the tree make invalid.

use dhlrs_bag::{Change, ChangeKind, Tree};
use dhlrs_path::Path;

use crate::{Bound, Output, Resolvers, Slot};

impl Resolvers {
    /// Takes the changes of one revision. `tree` is the newest tree, and `outputs` must be empty.
    #[doc(hidden)]
    pub fn see(
        &mut self,
        changes: &[Change],
        tree: &Tree,
        bound: Bound<'_>,
        outputs: &mut Vec<Output>,
    ) {
        let mut gone = false;
        let mut moved = Vec::new();
        // Paths that nodes have left, each with the new path of the node. `None`: the node was removed.
        let mut emptied: Vec<(Path<'static>, Option<Path<'static>>)> = Vec::new();
        for change in changes {
            let slot = Slot::Node(change.id);
            match change.kind {
                _ if change.invalidated => {
                    self.invalidate(&slot, outputs);
                    // Values of nodes that are not stored are cached by path.
                    let is_inside = |slot: &Slot| match slot {
                        Slot::Missing(path) => path.starts_with(&change.path),
                        Slot::Node(_) => false,
                    };
                    self.invalidate_where(is_inside, outputs);
                }
                ChangeKind::Resolve => {}
                // A value may have been cached for this path before the node existed. The node inherits the cached
                // value, unless the node was materialised.
                ChangeKind::Insert if bound.bindings.of(&change.path, false).is_some() => {
                    if bound.own.contains(&change.id) {
                        self.forget(&Slot::Missing(change.path.clone()), outputs);
                    } else {
                        self.adopt(&change.path, change.id, outputs);
                    }
                }
                ChangeKind::Move | ChangeKind::Rename => {
                    moved.push(change.id);
                    if let Some(old_path) = &change.old_path {
                        emptied.push((old_path.clone(), Some(change.path.clone())));
                    }
                }
                ChangeKind::Value | ChangeKind::ValueAndAttributes => {
                    self.forget(&slot, outputs);
                }
                ChangeKind::Remove | ChangeKind::Replace => {
                    gone = true;
                    emptied.push((change.path.clone(), None));
                }
                _ => {}
            }
        }
        if gone || !moved.is_empty() {
            // A node's path decides which binding covers it, and the arguments of the resolver.
            let is_over = |slot: &Slot| match slot {
                Slot::Node(id) => tree.node_by_id(*id).is_none_or(|node| {
                    let mut chain = std::iter::once(node).chain(node.ancestors());
                    !moved.is_empty() && chain.any(|node| moved.contains(&node.id()))
                }),
                Slot::Missing(path) => emptied.iter().any(|(left, _)| path.starts_with(left)),
            };
            self.forget_where(is_over, outputs);
            follow_overlays(outputs, &emptied);
        }
    }
}

/// Updates the recorded paths of overlays on unstored nodes after their enclosing bag has moved. The paths are needed
/// to remove the overlays later.
fn follow_overlays(outputs: &mut [Output], emptied: &[(Path<'static>, Option<Path<'static>>)]) {
    for output in outputs {
        let Output::Unstore {
            slot: Slot::Missing(path),
        } = output
        else {
            continue;
        };
        for (left, to) in emptied {
            let rest = path.strip_prefix(left);
            if let (Some(rest), Some(to)) = (rest, to)
                && let Ok(now_at) = to.join(&rest)
            {
                *path = now_at;
            }
        }
    }
}
