//! Finds the records that match a pattern and that changes have touched.

use std::collections::BTreeMap;

use dhlrs_bag::{Change, ChangeKind, Changes, Meta, Shown, Tree, marks};
use dhlrs_path::{Path, Pattern, PatternStep};

/// The published tree before and after some changes.
pub(crate) type TreePair<'a> = [&'a Tree; 2];

#[derive(Debug, Default)]
pub(crate) struct Touched<'a> {
    /// The paths whose record may have been added, removed, moved or changed, keyed by their string form.
    pub(crate) records: BTreeMap<String, Path<'a>>,
    /// Whether a branch that contains records has changed as a whole, so that `records` is incomplete.
    pub(crate) is_replaced: bool,
    /// Whether an ancestor of the records was sorted, or its attributes changed. Attributes affect the order of lists.
    is_reordered: bool,
    /// The bags that are ancestors of both records and a change.
    parents: Vec<Path<'a>>,
}

impl<'a> Touched<'a> {
    pub(crate) fn by(pattern: &Pattern, changes: impl IntoIterator<Item = &'a Change>) -> Self {
        let prefix_depth = pattern.literal_prefix().depth();
        let record_depth = match pattern
            .steps()
            .any(|step| matches!(step, PatternStep::AnyDepth))
        {
            true => usize::MAX,
            false => pattern.steps().count(),
        };
        let is_around =
            |path: &Path<'_>| path.depth() < record_depth && pattern.intersects_subtree(path);
        let mut touched = Self::default();
        for change in changes {
            for path in std::iter::once(&change.path).chain(&change.old_path) {
                for depth in prefix_depth..=path.depth().min(record_depth) {
                    let head = path.head(depth);
                    if depth < path.depth()
                        && touched.parents.last() != Some(&head)
                        && is_around(&head)
                    {
                        touched.parents.push(head.clone());
                    }
                    if depth > 0
                        && !touched.records.contains_key(head.as_str())
                        && pattern.matches_path(&head)
                    {
                        touched.records.insert(head.to_string(), head);
                    }
                }
                match change.kind {
                    _ if !is_around(path) => {}
                    ChangeKind::Attributes | ChangeKind::Sort | ChangeKind::Conflict => {
                        touched.is_reordered |= path.depth() >= prefix_depth;
                    }
                    ChangeKind::Move | ChangeKind::Rename | ChangeKind::Replace => {
                        touched.is_replaced = true
                    }
                    _ => {
                        touched.is_replaced |=
                            has_children(&change.old) || has_children(&change.new)
                    }
                }
            }
        }
        touched
    }

    /// Whether the order of untouched records may have changed. A single label that is not an item label removes the list
    /// ordering.
    pub(crate) fn is_reordered(&self, trees: TreePair<'_>) -> bool {
        self.is_reordered
            || self.parents.iter().any(|path| {
                let [was, is] =
                    trees.map(|tree| tree.node(path).is_some_and(marks::is_marked_list));
                was != is
            })
    }
}

/// Returns a `Replace` for each write to a bag node that had an overlay. The change of such a write describes only the
/// stored content, but the write can also remove or reorder the records in the overlay.
pub(crate) fn replaced_overlays(before: &Tree, revisions: &[&Changes]) -> Changes {
    use ChangeKind::{Insert, Remove, Replace, Value, ValueAndAttributes};
    let list = revisions
        .iter()
        .flat_map(|changes| &changes.list)
        .filter(|change| matches!(change.kind, Insert | Remove | Value | ValueAndAttributes))
        .filter(|change| {
            before
                .node(&change.path)
                .is_some_and(|node| node.has_overlay())
        })
        .map(|change| Change {
            kind: Replace,
            ..change.clone()
        });
    Changes {
        meta: Meta::default(),
        list: list.collect(),
        transaction: false,
    }
}

/// The items of a list of scalars are records too.
fn has_children(shown: &Shown) -> bool {
    shown.is_branch() || matches!(shown, Shown::Scalar(value) if value.as_list().is_some())
}
