//! The notes on values that a read does not show.

use dhlrs_bag::{BagNode, Tree, Value, marks};
use dhlrs_path::{Path, Pattern};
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
            Selection::Pattern(pattern) if rows.is_empty() => scalar_list_note(tree, pattern),
            Selection::Path(path)
                if read.view != View::Stored
                    && let Some(note) = number_note(tree, path, true) =>
            {
                Some(note)
            }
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
                let mut walk = tree.node(top)?.walk().in_list_order();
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

/// The note on a pattern that looks for records in a list of scalars.
pub(crate) fn scalar_list_note(tree: &Tree, pattern: &Pattern) -> Option<Note> {
    let path = pattern.literal_prefix();
    tree.node(&path)?.value()?.as_list()?.first()?;
    let message = format!("`{path}` is a list of scalars, which is one value and has no records");
    Some(Note::new(NoteKind::ScalarList, &path, message))
}

/// The note on a number in a path that does not name the item at that position of a list.
pub(crate) fn number_note(tree: &Tree, path: &Path<'_>, needs_item: bool) -> Option<Note> {
    path.step_texts().find(|step| marks::is_number(step))?;
    let mut bag = tree.root();
    for (depth, step) in path.steps().enumerate() {
        let Some(label) = step.label() else {
            bag = tree.node(&path.head(depth + 1))?;
            continue;
        };
        let item = bag.child(label).or_else(|| marks::by_number(bag, label));
        if marks::is_number(label) && marks::is_marked_list(bag) {
            let named = path.head(depth + 1);
            let position = label.parse().ok()?;
            let message = match item.map(marks::index_of) {
                Some(index) if index != position => {
                    Some(format!("`{named}` is the item at position {index}"))
                }
                None if needs_item && position < bag.len() => {
                    Some(format!("`{named}` is not an item of the list"))
                }
                _ => None,
            };
            if let Some(message) = message {
                let remedy =
                    format!("a number is a label: `#{label}` names the item at position {label}");
                return Some(
                    Note::new(NoteKind::NumberIsLabel, &named, message).with_remedy(remedy),
                );
            }
        }
        bag = item?;
    }
    None
}
