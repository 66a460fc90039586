//! Tree operations. Their node ids and order keys have the same meaning on every replica.

use std::borrow::Cow;

use dhlrs_bag::{Label, Name, Value};
use dhlrs_path::DEPTH_MAX;
use serde::{Deserialize, Serialize};

use crate::{HomePath, OrderKey, RecordFields};

/// One change of the replicated tree.
///
/// An operation targets the bag node that was at the edited path on the author's replica. The reducer merges the
/// operation with concurrent changes.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub enum TreeOp {
    /// Asserts that the bag node exists, and sets its position in its original parent bag.
    Create {
        /// The bag node to create. Must not be the tree's root.
        node: HomePath,
        /// The bag node's position among its siblings.
        order: OrderKey,
    },
    /// Writes the scalar or an attribute.
    Write {
        /// The bag node to write to. The tree's root has attributes but no scalar.
        node: HomePath,
        /// The scalar or an attribute.
        cell: Cell,
        /// The value. Null removes an attribute; a scalar can be Null.
        value: Value,
    },
    /// Moves the bag node into another bag, with all nodes below it.
    Move {
        /// The bag node to move. Must not be the tree's root.
        node: HomePath,
        /// The new parent.
        parent: HomePath,
        /// The bag node's position among its new siblings.
        order: OrderKey,
    },
    /// Changes the label of the bag node.
    Rename {
        /// The bag node to rename. Must not be the tree's root.
        node: HomePath,
        /// The new label.
        label: Label,
    },
    /// Changes the bag node's position among its siblings. The position applies only while the node is in `parent`.
    Reorder {
        /// The bag node to reorder. Must not be the tree's root.
        node: HomePath,
        /// The bag in which the position applies.
        parent: HomePath,
        /// The bag node's new position.
        order: OrderKey,
    },
    /// Removes the bag node and all descendants that the author has seen.
    Remove {
        /// The bag node to remove. Must not be the tree's root.
        node: HomePath,
        /// The effect on concurrent writes, which the author has not seen.
        unseen: OnConcurrentWrite,
    },
    /// Removes the content of the bag node that the author has seen: its scalar and its descendants.
    Clear {
        /// The bag node.
        node: HomePath,
        /// The effect on concurrent writes, which the author has not seen.
        unseen: OnConcurrentWrite,
    },
    /// Creates a bag with values in it. The operation has the effect of its [parts](TreeOp::parts).
    Record {
        /// The bag to create. Must not be the tree's root, and must leave room for the depth of the fields.
        node: HomePath,
        /// The bag's position among its siblings.
        order: OrderKey,
        /// The values.
        fields: RecordFields,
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
            | Self::Clear { node, .. }
            | Self::Record { node, .. } => node,
        }
    }

    /// Returns the operations for which this one stands. A Record stands for the Create of its bag, followed by a Create
    /// and a Write for each field. Any other operation stands for itself.
    pub fn parts(&self) -> impl DoubleEndedIterator<Item = Cow<'_, Self>> {
        let (first, fields) = match self {
            Self::Record {
                node,
                order,
                fields,
            } => {
                let (node, order) = (node.clone(), order.clone());
                (Cow::Owned(Self::Create { node, order }), &**fields)
            }
            _ => (Cow::Borrowed(self), &[][..]),
        };
        let fields = fields.iter().filter_map(|field| {
            let node = self.node().child(field.label.clone(), 0).ok()?;
            let create = Self::Create {
                node: node.clone(),
                order: OrderKey::of_position(field.position),
            };
            let write = Self::Write {
                node,
                cell: Cell::Scalar,
                value: field.value.clone(),
            };
            Some([Cow::Owned(create), Cow::Owned(write)])
        });
        std::iter::once(first).chain(fields.flatten())
    }

    /// The number of [parts](Self::parts) of a well-formed operation.
    #[must_use]
    pub fn part_count(&self) -> usize {
        match self {
            Self::Record { fields, .. } => 1 + 2 * fields.len(),
            _ => 1,
        }
    }

    /// Whether the operation is valid for its bag node. The tree's root accepts only a Clear or an attribute write.
    #[must_use]
    pub fn is_well_formed(&self) -> bool {
        match self {
            Self::Clear { .. }
            | Self::Write {
                cell: Cell::Attribute(_),
                ..
            } => true,
            Self::Record { node, .. } => (1..DEPTH_MAX).contains(&node.depth()),
            _ => !self.node().is_root(),
        }
    }
}

/// One of the values of a bag node.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub enum Cell {
    /// The bag node's own value, as opposed to its children and attributes.
    Scalar,
    /// The attribute of this name.
    Attribute(Name),
}

/// The effect of a Remove or Clear on concurrent writes, which its author has not seen.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub enum OnConcurrentWrite {
    /// The concurrent writes survive. Their ancestor bag nodes remain, but are otherwise empty.
    Keep,
    /// The concurrent writes are removed too.
    Remove,
}
