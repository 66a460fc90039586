//! Reads of a published tree that do not pass through the driver.

use dhlrs_bag::{BagNode, marks};
use dhlrs_path::Path;
use dhlrs_wire::Revision;

use crate::api::store_handle::StoreHandle;
use crate::mailbox::shared::Published;

impl StoreHandle {
    /// `None`: the store belongs to another process, or the node has stopped.
    #[doc(hidden)]
    #[must_use]
    pub fn local_tree(&self) -> Option<LocalTree> {
        let is_here = *self.address.node() == self.shared.node && !self.shared.commands.is_closed();
        let published = self
            .shared
            .published
            .get(self.address.store())
            .filter(|_| is_here)?;
        Some(LocalTree(published.borrow().clone()))
    }
}

/// The published tree of a store of this process.
#[doc(hidden)]
#[derive(Debug)]
pub struct LocalTree(Published);

/// The result of following a path through a [`LocalTree`].
#[doc(hidden)]
#[derive(Clone, Copy, Debug)]
pub enum LocalLookup<'a> {
    /// No resolver provides an ancestor, and none is bound at or below the bag node.
    Found(BagNode<'a>),
    Missing,
    /// The read may run a resolver, search a bag, or look into a list.
    NeedsStore,
}

impl LocalTree {
    /// Whether the store would answer a read from this tree. A strong store asks its quorum first, and a mirror or an
    /// opening store may refuse.
    #[must_use]
    pub const fn answers_reads(&self) -> bool {
        self.0.answers_reads
    }

    #[must_use]
    pub const fn revision(&self) -> Revision {
        self.0.revision
    }

    #[must_use]
    pub fn look_up(&self, path: &Path<'_>) -> LocalLookup<'_> {
        if path.query().is_some() || !path.labels_only() || self.is_bound(path) {
            return LocalLookup::NeedsStore;
        }
        let mut node = self.0.tree.root();
        for step in path.steps() {
            let label = step.label().unwrap_or_default();
            let is_in_list = node.value().is_some_and(|value| value.as_list().is_some())
                || marks::is_number(label) && marks::is_marked_list(node);
            if node.resolver().is_some() || is_in_list {
                return LocalLookup::NeedsStore;
            }
            match node.child(label) {
                Some(child) => node = child,
                None => return LocalLookup::Missing,
            }
        }
        LocalLookup::Found(node)
    }

    fn is_bound(&self, path: &Path<'_>) -> bool {
        self.0.bindings.iter().any(|binding| {
            let pattern = binding.pattern();
            pattern.intersects_subtree(path)
                || (0..=path.depth()).any(|depth| pattern.matches_path(&path.head(depth)))
        })
    }
}
