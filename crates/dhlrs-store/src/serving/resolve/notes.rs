//! The notes on values that a read does not show.

use dhlrs_bag::{BagNode, Value, marks};
use dhlrs_wire::{Note, NoteKind, Read, ReadRow, Selection, View};

use super::Resolving;

impl Resolving<'_> {
    /// Examines the first page of a read, at no more than the cost of that page.
    pub(super) fn read_note(&self, read: &Read, rows: &[ReadRow]) -> Option<Note> {
        let tree = &self.state.published.tree;
        let may_lack_value = |row: &ReadRow| {
            row.value == Some(Value::Null)
                && (row.resolver.is_some() || !self.state.config.bindings.is_empty())
        };
        match &read.selection {
            Selection::Path(top) if read.view == View::Stored => {
                let path = self
                    .derivations
                    .paths()
                    .find(|path| path.starts_with(top))?;
                let message = format!("derived values are left out, such as `{path}`");
                Some(Note::new(NoteKind::DerivedLeftOut, path, message))
            }
            _ if read.view == View::Stored || !rows.iter().any(may_lack_value) => None,
            Selection::Pattern(pattern) => {
                self.unresolved_note(tree.query(pattern).take(rows.len()))
            }
            Selection::Path(top) => {
                let placed = marks::by_numbers(tree, top);
                let mut walk = tree
                    .node(placed.as_ref().unwrap_or(top))?
                    .walk()
                    .in_list_order();
                let shown = std::iter::from_fn(|| {
                    let visited = walk.next()?;
                    if visited.depth + 1 >= read.depth {
                        walk.skip_inside();
                    }
                    Some(visited.node)
                });
                self.unresolved_note(shown.take(rows.len() - 1))
            }
        }
    }

    fn unresolved_note<'t>(&self, mut shown: impl Iterator<Item = BagNode<'t>>) -> Option<Note> {
        let path = shown.find(|node| self.bound().is_unresolved(node))?.path();
        let message = format!("values that are not resolved yet show as null, such as `{path}`");
        Some(Note::new(NoteKind::Unresolved, &path, message))
    }
}
