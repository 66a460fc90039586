//! Changes of the tree. Their ids and keys mean the same on every replica.

use dhlrs_bag::{Label, Name, Value};
use serde::{Deserialize, Serialize};

use crate::{HomePath, OrderKey};

/// One change of the replicated tree.
///
/// It names the bag node that its author resolved. The reducer decides its effect beside concurrent changes.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub enum TreeOp {
    /// Asserts that the bag node exists, and gives its place in its home bag.
    Create {
        /// The bag node; not the root.
        node: HomePath,
        /// Its place among its siblings.
        order: OrderKey,
    },
    /// Writes the scalar or an attribute.
    Write {
        /// The bag node. The root has attributes and no scalar.
        node: HomePath,
        /// The scalar or an attribute.
        cell: Cell,
        /// The value. Null removes an attribute; a scalar can be Null.
        value: Value,
    },
    /// Moves the bag node into another bag, with all nodes below it.
    Move {
        /// The bag node; not the root.
        node: HomePath,
        /// The new parent.
        parent: HomePath,
        /// Its place among its new siblings.
        order: OrderKey,
    },
    /// Gives the bag node another label.
    Rename {
        /// The bag node; not the root.
        node: HomePath,
        /// The new label.
        label: Label,
    },
    /// Gives the bag node another place among its siblings, which counts while it appears in that bag.
    Reorder {
        /// The bag node; not the root.
        node: HomePath,
        /// The bag in which the place counts.
        parent: HomePath,
        /// Its new place.
        order: OrderKey,
    },
    /// Removes the bag node and all nodes below it, as far as the author has seen them.
    Remove {
        /// The bag node; not the root.
        node: HomePath,
        /// The effect on concurrent writes, which the author has not seen.
        unseen: OnConcurrentWrite,
    },
    /// Removes the content of the bag node, as far as the author has seen it: its scalar, and all nodes below it.
    Clear {
        /// The bag node.
        node: HomePath,
        /// The effect on concurrent writes, which the author has not seen.
        unseen: OnConcurrentWrite,
    },
}

impl TreeOp {
    /// The bag node that the operation changes.
    #[must_use]
    pub const fn node(&self) -> &HomePath {
        match self {
            Self::Create { node, .. }
            | Self::Write { node, .. }
            | Self::Move { node, .. }
            | Self::Rename { node, .. }
            | Self::Reorder { node, .. }
            | Self::Remove { node, .. }
            | Self::Clear { node, .. } => node,
        }
    }

    /// Whether the operation is valid for its bag node: on the root, only a Clear and a write of an attribute are.
    #[must_use]
    pub fn is_well_formed(&self) -> bool {
        !self.node().is_root()
            || matches!(
                self,
                Self::Clear { .. }
                    | Self::Write {
                        cell: Cell::Attribute(_),
                        ..
                    }
            )
    }
}

/// One of the values of a bag node.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub enum Cell {
    /// The value that the bag node holds beside its children.
    Scalar,
    /// The attribute of this name.
    Attribute(Name),
}

/// The effect of a Remove or Clear on concurrent writes, which its author has not seen.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub enum OnConcurrentWrite {
    /// The writes stay; the bag nodes around them stay as empty shells.
    Keep,
    /// The writes are removed too.
    Remove,
}
