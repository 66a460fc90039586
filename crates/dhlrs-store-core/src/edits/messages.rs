//! The edits of a message between stores: their packing, and the paths that they write.

use dhlrs_bag::{Edit, GuardedEdit, Row};
use dhlrs_codec as codec;
use dhlrs_path::Path;
use dhlrs_wire::{EDITS_MAX, PAGE_BYTES_MAX};

/// Packs edits into as few messages as possible, in the same order.
pub fn packed(edits: Vec<GuardedEdit>) -> Vec<Vec<GuardedEdit>> {
    let mut messages: Vec<Vec<GuardedEdit>> = Vec::new();
    let mut bytes = 0;
    for edit in edits {
        let edit_bytes =
            codec::encode(&edit, 2 * PAGE_BYTES_MAX).map_or(PAGE_BYTES_MAX, |e| e.len());
        let fits = bytes + edit_bytes <= PAGE_BYTES_MAX
            && messages
                .last()
                .is_some_and(|message| message.len() < EDITS_MAX);
        match messages.last_mut() {
            Some(message) if fits => {
                message.push(edit);
                bytes += edit_bytes;
            }
            _ => {
                messages.push(vec![edit]);
                bytes = edit_bytes;
            }
        }
    }
    messages
}

/// Returns the path of the bag node that an edit writes. A forward creates a bag by merging one row into its parent.
pub fn written_path(edit: &Edit) -> Path<'_> {
    if let Edit::Merge { path, branch } = edit
        && let [row] = branch.rows()
        && let Ok(child) = path.child(row.label.as_str())
    {
        return child;
    }
    edit.path().borrowed()
}

/// Computes the paths of rows, one after the other.
pub struct RowPaths {
    /// A stack of paths: the node that contains the rows, then the last row's ancestors, then the last row.
    paths: Vec<Path<'static>>,
}

impl RowPaths {
    pub fn new(top: &Path<'_>) -> Self {
        Self {
            paths: vec![top.borrowed().into_owned()],
        }
    }

    /// Returns the path of the next row. `None`: the result would not be a valid path, which the limits of trees rule
    /// out.
    pub fn to(&mut self, row: &Row) -> Option<&Path<'static>> {
        let above = usize::from(row.depth) + 1;
        if self.paths.len() < above {
            return None;
        }
        self.paths.truncate(above);
        let path = self.paths.last()?.child(row.label.as_str()).ok()?;
        self.paths.push(path);
        self.paths.last()
    }
}
