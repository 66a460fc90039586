//! An immutable view of a tree, unaffected by later writes to its bag.

use std::ops::Deref;

use crate::{Tree, ids::Ids};

/// A tree as it was at one moment. Cloning is O(1); later writes copy the pages that they change.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Snapshot {
    tree: Tree,
}

impl Snapshot {
    pub(crate) fn new(tree: Tree) -> Self {
        Self { tree }
    }

    /// Drops the index of ids, for a reader that follows only paths. [`Tree::node_by_id`] finds nothing in the result,
    /// and the result must not be converted into a bag.
    #[doc(hidden)]
    #[must_use]
    pub fn without_id_index(mut self) -> Self {
        self.tree.ids = Ids::new();
        self
    }

    pub(crate) fn into_tree(self) -> Tree {
        self.tree
    }
}

impl Deref for Snapshot {
    type Target = Tree;

    fn deref(&self) -> &Tree {
        &self.tree
    }
}
